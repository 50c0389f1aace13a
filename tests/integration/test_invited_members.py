"""Clusters that invitations build, on machines in network namespaces: the guide as written, refusals, interruptions.

`tests/clients/test_cluster.py` has the life of such a cluster under systemd.
"""

import os
import re
import shlex

import pytest

from tests.docs.pages import blocks
from tests.docs.steps import play
from tests.integration import readers
from tests.integration.needs import OVSDB_SERVER, closed_folders, need
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

PAGE = "docs/guides/clusters.md"
SERVER = f"--cluster-server={OVSDB_SERVER}"
REMOTE = "ovs-vsctl get Open_vSwitch . external_ids:ovn-remote"
SYNC = "ovn-nbctl --wait=hv --timeout=60 sync"
KILL = "kill -9 $(cat /run/ovn/*.pid)"
AS_CLIENT = "-p /etc/ovn/{0}-privkey.pem -c /etc/ovn/{0}-cert.pem -C /etc/ovn/{1}-cacert.pem"
CUT_OFF = """nft 'add table ip cut; add chain ip cut in {type filter hook input priority 0;}
    add rule ip cut in ip saddr {192.0.2.1, 192.0.2.2} drop'"""


class Site:
    """Machines without systemd, with the addresses from 192.0.2.1 up."""

    def __init__(self, network):
        self.network = network
        self.token = ""

    def run(self, machine, script):
        """Run a script that must succeed; returns its output and errors. TOKEN is the last token that was printed."""
        script = script.replace("/etc/ovn", "$OVN_SYSCONFDIR/ovn").replace("/var/run/ovn", "/run/ovn")
        script = script.replace("--enable join", f"{SERVER} join").replace("--central", f"--central {SERVER}")
        printed = readers.run(self.network, machine, "exec 2>&1\n" + script.replace("TOKEN", self.token))
        self.token = [self.token, *re.findall(r"^ovn1\.\S+", printed, re.M)][-1]
        return printed

    def follow(self, *headings):
        return play(lambda step: self.run(step.host, step.command), PAGE, *headings)

    def until(self, machine, script):
        eventually(lambda: "SUCCEEDED" in self.run(machine, f"if {script}; then echo SUCCEEDED; fi"))

    def begin(self):
        self.run("central1", "ovn-ctl start_northd --no-monitor; ovn-nbctl --wait=sb ls-add net0")

    def invite_host(self, host, member="central1"):
        self.run(member, f"ovn-ctl invite {host} --db-sb-addr=192.0.2.{member[-1]}")
        self.run(host, "ovn-ctl join TOKEN")

    def invite_member(self, name):
        self.run("central1", f"ovn-ctl invite --central --no-monitor --db-sb-addr=192.0.2.1 {name}")

    def add_member(self, name, options=""):
        self.invite_member(name)
        return self.run(name, f"ovn-ctl --enable join --no-monitor {options} TOKEN")

    def await_remotes(self, host, *numbers):
        wanted = ",".join(f"ssl:192.0.2.{number}:6642" for number in numbers)
        eventually(lambda: self.run(host, REMOTE).strip() == f'"{wanted}"')


@pytest.fixture
def site():
    need(OVSDB_SERVER)
    with readers.machines("central1", "central2", "central3", "relay", "host1") as network:
        made = Site(network)
        made.begin()
        yield made


def grow(site):
    site.add_member("central2")
    site.add_member("central3")


def test_guide_grows_shrinks_and_recovers_a_cluster_whose_host_follows(site):
    site.invite_host("host1")
    rows = "ovn-nbctl ls-list; ovn-sbctl --bare --columns=_uuid,tunnel_key list Datapath_Binding"
    before = site.run("central1", rows)
    site.run("central1", "ovn-ctl restart_northd")
    assert site.follow("Add members").count("two members are less safe than one") == 1
    site.follow("Check the result", "Upgrading a cluster")
    site.await_remotes("host1", 1, 2, 3)
    for member in ("central1", "central2", "central3"):
        assert site.run(member, rows) == before
        site.until(member, "pyovn doctor")

    for daemon in ("ovn-member", "/run/ovn/ovnsb_relay_db.ctl"):
        site.run("central2", f"ovn-appctl -t {daemon} exit")
    assert site.run("central2", "! pyovn doctor").count("a daemon of this member does not answer") == 2
    site.run("central2", "ovn-ctl restart_northd")
    site.until("central2", "pyovn doctor")

    assert "less safe" in site.follow("Replacing a member")
    site.await_remotes("host1", 1, 2)
    site.until("central3", "! ls /run/ovn/*.pid")
    assert "no longer a member" in site.run("central3", "! ovn-ctl start_northd")
    assert "only two members" in site.run("central1", "! pyovn doctor")
    assert "still has a majority" in site.run("central1", "! ovn-ctl recover-cluster")

    site.run("central2", "ovn-ctl stop_northd")
    site.until("central1", "ovn-ctl list-members | grep 'central1.*absent'")
    assert "has no majority" in site.run("central1", "! ovn-ctl remove-member central2")
    assert "its data may be old" in site.run("central1", "! ovn-ctl backup /run/old.backup")
    site.run("central1", "test ! -e /run/old.backup; ovn-ctl backup --force /run/old.backup")
    site.follow("Recovering without a majority")
    site.await_remotes("host1", 1)
    assert site.run("central1", f"{SYNC}; {rows}") == before

    site.run("central1", "ovn-ctl restart_northd --no-monitor")
    grow(site)
    site.await_remotes("host1", 1, 2, 3)
    site.run("central3", SYNC)


def test_certificates_of_hosts_and_clients_open_only_their_own_ports_and_are_revoked_everywhere(site):
    site.run("central1", "ovn-ctl invite --northbound --db-sb-addr=192.0.2.1 host1")
    site.run("host1", "ovn-ctl join TOKEN")
    grow(site)
    site.invite_host("host1", "central2")
    host, client = AS_CLIENT.format("host", "central"), AS_CLIENT.format("northbound", "northbound")

    def served(files):
        """The ports of all members that answer to a certificate, or do not refuse it."""
        listening = site.run("central2", "ss -Hltn")
        found = set()
        for port in set(re.findall(r":(\d+) ", listening)) - {"6649"}:
            for number in (1, 2, 3):
                # A Raft port does not answer this request, so there a time-out shows that the certificate passed.
                ask = f"ovsdb-client --timeout=3 {files} list-dbs ssl:192.0.2.{number}:{port}"
                if re.search("OVN_|Alarm", site.run("host1", f"{ask} || true")):
                    found.add((number, int(port)))
        return found

    def everywhere(*ports):
        return {(number, port) for number in (1, 2, 3) for port in ports}

    assert served(host) == everywhere(6642)
    assert everywhere(6641) <= served(client) <= everywhere(6641, 6643, 16643)
    write = f"! ovn-sbctl --db=ssl:192.0.2.3:6642 {host} set SB_Global . external_ids:ovn-remotes=x"
    assert "permission error" in site.run("host1", write)
    assert "host1: valid until" in site.run("central3", "ovn-ctl list-certificates")

    monitor = f"ovsdb-client {client} monitor ssl:192.0.2.2:6641 OVN_Northbound Logical_Switch"
    site.run("host1", f"({monitor} >/run/monitored 2>&1 || touch /run/ended) >/dev/null 2>&1 &")
    site.until("host1", "grep net0 /run/monitored")
    site.run("central2", "ovn-ctl invite host1; sleep 1")
    site.run("central1", "ovn-ctl stop_northd")
    assert "can come back" not in site.run("central3", "ovn-ctl remove-host host1")
    site.until("host1", "test -e /run/ended")
    site.run("central1", "ovn-ctl start_northd")
    eventually(lambda: not served(host) | served(client))
    site.until("central1", 'test -z "$(ovn-sbctl list Chassis)"')
    assert site.run("central2", "ovn-ctl list-invitations") == ""

    site.invite_host("host1", "central3")
    eventually(lambda: served(host) == everywhere(6642))


def test_member_that_has_missed_a_revocation_opens_no_port_before_it_has_caught_up(site):
    site.run("central1", "ovn-ctl invite --northbound --db-sb-addr=192.0.2.1 host1")
    site.run("host1", "ovn-ctl join TOKEN")
    grow(site)
    site.invite_host("host1")
    site.run("central3", "ovn-ctl stop_northd")
    site.until("central1", "ovn-ctl remove-host host1")

    site.run("central3", "ovn-ctl start_ovsdb; ovn-ctl start_sb_relay_ovsdb")
    site.until("central3", "ovn-ctl list-members | grep 'central3.*present'")
    assert not re.search(":664[12] ", site.run("central3", "ss -Hltn"))
    site.run("central3", "ovn-ctl start_northd")
    for port, files in ((6641, ("northbound", "northbound")), (6642, ("host", "central"))):
        site.until("central3", f"ss -Hltn | grep ':{port} '")
        site.run("host1", f"! ovsdb-client --timeout=10 {AS_CLIENT.format(*files)} list-dbs ssl:192.0.2.3:{port}")


def test_member_that_has_just_been_cut_off_neither_revokes_nor_invites(site):
    grow(site)
    site.invite_host("host1")
    site.until("central3", "ovn-ctl list-certificates | grep host1")
    for command in ("remove-host host1", "invite host2"):
        site.until("central3", SYNC)
        site.run("central3", CUT_OFF)
        assert "no majority" in site.run("central3", f"! ovn-ctl {command}")
        site.run("central3", "nft delete table ip cut")
    site.until("central3", SYNC)
    assert "host1: valid until" in site.run("central3", "ovn-ctl list-certificates")
    assert site.run("central3", "ovn-ctl list-invitations") == ""


def test_member_refuses_a_plain_listener_on_the_port_of_its_relay(site):
    site.invite_host("host1")
    site.add_member("central2")
    restart = "! ovn-ctl restart_northd --db-sb-create-insecure-remote=yes"
    assert "two listeners on port 6642" in site.run("central2", restart)
    site.run("central2", SYNC)


def test_all_members_renew_and_a_remote_that_was_set_by_hand_stays(site):
    site.invite_host("host1")
    site.run("host1", "ovn-ctl join ssl:192.0.2.1:6642")
    grow(site)
    served = "openssl s_client -connect 192.0.2.{}:{} </dev/null 2>/dev/null | openssl x509 -noout -serial"

    def serials():
        return {site.run("host1", served.format(number, port)) for number in (1, 2, 3) for port in (6642, 16644)}

    before = serials()
    site.run("central3", "sleep 1; ovn-ctl renew-central")
    eventually(lambda: not serials() & before)
    site.run("host1", "ovn-ctl renew-host --db-sb-addr=192.0.2.3")

    ca = "/etc/ovn/pki/controllerca"
    shorten = (
        "openssl x509 -x509toreq -in /etc/ovn/central-cert.pem -signkey /etc/ovn/central-privkey.pem | "
        f"openssl x509 -req -CA {ca}/cacert.pem -CAkey {ca}/private/cakey.pem -set_serial 1 -days 60 >/run/short; "
        "cp /run/short /etc/ovn/short; mv /etc/ovn/short /etc/ovn/central-cert.pem"
    )
    site.run("central2", shorten)
    site.until("central2", f"openssl x509 -in /etc/ovn/central-cert.pem -checkend {365 * 86400}")
    site.run("central2", SYNC)
    site.await_remotes("host1", 1)


def test_removal_keeps_the_majority_and_a_relay_serves_hosts(site):
    grow(site)
    certify, start = blocks(PAGE, "Relays with TLS")
    site.run("central1", certify)
    for file in re.findall(r"=(/etc/ovn/\S+\.pem)", start):
        text = shlex.quote(site.run("central1", f"cat {file}"))
        site.run("relay", f"mkdir -p $(dirname {file}); printf %s {text} >{file}")
    site.run("relay", start)
    site.run("central2", "ovn-ctl invite host1 --invite-remote=ssl:192.0.2.4:6642")
    site.run("host1", "ovn-ctl join TOKEN")

    site.run("central3", KILL)
    site.until("central1", "ovn-nbctl --timeout=5 --may-exist ls-add net1")
    assert "would have no majority" in site.run("central1", "! ovn-ctl remove-member central2")
    assert "exactly one member" in site.run("central1", "! ovn-ctl remove-member central4")
    assert "remove-member 192.0.2.3" in site.run("central1", "! pyovn doctor")
    site.invite_member("central3")
    assert "remove-member 192.0.2.3" in site.run("central3", "! ovn-ctl --enable join TOKEN")
    site.run("central2", "ovn-ctl remove-member 192.0.2.3")
    site.run("central3", "ovn-ctl --enable join TOKEN")
    site.run("central1", "ovs-appctl -t /run/ovn/ovnnb_db.ctl cluster/leave OVN_Northbound")
    site.until("central1", "! ovs-appctl -t /run/ovn/ovnnb_db.ctl ovsdb-server/list-dbs | grep OVN_Northbound")
    site.run("central1", "ovn-ctl remove-member central1")
    assert site.run("central3", "ovn-ctl list-members").count(": present") == 2
    site.run("central3", SYNC)
    site.await_remotes("host1", 4)


def test_refusals_change_nothing_and_a_failed_join_leaves_the_first_node_working(site):
    need("nft")
    files = "find /run/ovn/ovn /run/ovn/*.db -type f"
    before = site.run("central1", files)
    missing = readers.run(
        site.network, "central1", "! ovn-ctl invite --central --cluster-server=/missing central2 2>&1"
    )
    assert "openvswitch-common" in missing and site.run("central1", files) == before

    site.run("central1", "ovn-ctl restart_northd --rotate=1M")
    assert "would lose --rotate=1M" in site.run("central1", "! ovn-ctl invite --central central2")
    site.run("central1", "ovn-ctl restart_northd --no-monitor --db-nb-create-insecure-remote=yes")
    site.invite_member("central2")
    assert "openvswitch-common" in site.run("central2", "! ovn-ctl join --cluster-server=/missing TOKEN")
    site.run("central2", "ovn-ctl start_northd; ovn-nbctl ls-add own")
    assert "a network of its own" in site.run("central2", "! ovn-ctl --enable join TOKEN")
    site.run("central1", "test ! -e /etc/ovn/cluster-member.json")

    block = "nft add table inet f; nft add chain inet f in '{ type filter hook input priority 0; }'"
    site.run("central1", f"{block}; nft add rule inet f in tcp dport 6644 reject")
    assert "port 6644" in site.run("central2", "! ovn-ctl --enable join --force --timeout=20 TOKEN")
    assert "own" in site.run("central2", "ovn-nbctl ls-list")
    site.run("central3", "ovn-nbctl --db=tcp:192.0.2.1:6641 --wait=sb --timeout=60 ls-add net1")
    assert "has been used" in site.run("central3", "! ovn-ctl --enable join TOKEN")
    site.run("central1", "nft delete table inet f")
    site.run("central2", "ovn-ctl --enable join --force TOKEN")
    assert "net1" in site.run("central2", "ovn-nbctl ls-list")


def test_member_that_reaches_only_one_database_withdraws_so_that_the_first_node_keeps_its_majority(site):
    site.invite_member("central2")
    deaf = f'#!/bin/sh\ncase "$*" in *ovnsb_db.db*) apart="unshare --net";; esac\nexec $apart {OVSDB_SERVER} "$@"\n'
    site.run("central2", f"printf %s {shlex.quote(deaf)} >/run/server; chmod +x /run/server")
    join = "ovn-ctl join --no-db-cluster-schema-upgrade --timeout=45"
    assert "has not joined" in site.run("central2", f"! {join} --cluster-server=/run/server TOKEN")
    site.run("central1", "ovn-nbctl --wait=sb --timeout=60 ls-add net1")
    site.run("central2", f"{join} {SERVER} TOKEN")


def test_first_node_returns_to_its_own_server_if_upstreams_does_not_start(site):
    broken = f'#!/bin/sh\n[ "$1" = --version ] && exec {OVSDB_SERVER} "$@"\necho broken >&2; exit 1\n'
    site.run("central1", f"printf %s {shlex.quote(broken)} >/run/server; chmod +x /run/server")
    site.run("central1", "ovn-ctl invite --db-sb-addr=192.0.2.1 host1")
    assert "broken" in site.run("central1", "! ovn-ctl create-cluster --cluster-server=/run/server 192.0.2.1")
    site.run("host1", "ovn-ctl join TOKEN")
    assert "net0" in site.run("central1", f"{SYNC}; ovn-nbctl ls-list")


def test_hosts_keep_their_northbound_access_until_the_operator_ends_it(site):
    site.invite_host("host1")
    files = "/etc/ovn/central-privkey.pem /etc/ovn/central-cert.pem /etc/ovn/pki/switchca/cacert.pem"
    site.run("central1", f"ovn-nbctl set-ssl {files} -- set-connection pssl:6641")
    show = "ovn-nbctl --timeout=10 --db=ssl:192.0.2.1:6641 {} ls-list"
    as_host = show.format(AS_CLIENT.format("host", "central"))
    assert "--northbound" in site.run("central1", "! ovn-ctl invite --central --no-monitor central2")
    assert "still accepts every host" in site.run("central1", "ovn-ctl invite --northbound host1")
    site.run("host1", f"ovn-ctl join TOKEN; {as_host}")

    site.run("central1", "ovn-ctl invite --central --force central2")
    site.run("central2", "ovn-ctl --enable join TOKEN")
    site.run("host1", as_host)
    site.run("central2", "ovn-ctl remove-host all-hosts")
    site.until("host1", f"! {as_host}")
    site.run("host1", show.format(AS_CLIENT.format("northbound", "northbound")))


def test_two_members_join_at_once_with_ipv6_another_user_and_any_release_of_the_server(site):
    """With `PYOVN_REFERENCE`, the new members run that release's server."""
    if closed_folders():
        pytest.skip("needs a Python that other users can read")
    reference = os.environ.get("PYOVN_REFERENCE")
    server = f"--cluster-server={reference}/sbin/ovsdb-server" if reference else SERVER
    for number, name in enumerate(("central1", "central2", "central3", "host1"), 1):
        site.run(name, f"ip address flush dev eth0; ip address add 2001:db8::{number}/64 dev eth0 nodad")
    site.run("central1", "ovn-ctl restart_northd --ovn-user=nobody")
    joins = {}
    for name in ("central2", "central3"):
        site.run("central1", f"ovn-ctl invite --central --ovn-user=nobody --db-sb-addr=2001:db8::1 {name}")
        joins[name] = f"(ovn-ctl join {server} --ovn-user=nobody {site.token}; echo ended: $?) >/run/joined 2>&1 &"
    for name, join in joins.items():
        site.run(name, f"set +e; {join}")
    for name in joins:
        site.until(name, "grep ended /run/joined")
        assert "ended: 0" in site.run(name, "cat /run/joined")
    site.run("central3", "ovn-ctl invite host1")
    site.run("host1", "ovn-ctl join TOKEN")
    assert site.run("host1", REMOTE).count("ssl:[2001:db8::") == 3
    assert site.run("central2", f"{SYNC}; ovn-ctl list-members").count(": present") == 3


def test_cluster_that_is_configured_by_options_can_be_converted(site):
    def options(number):
        each = [f"cluster-local-addr=192.0.2.{number}", *(["cluster-remote-addr=192.0.2.1"] if number > 1 else [])]
        return " ".join((SERVER, *(f"--db-{name}-{option}" for name in ("nb", "sb") for option in each)))

    site.invite_host("host1")
    site.run("central1", f"ovn-ctl restart_northd {options(1)}")
    site.run("central2", f"ovn-ctl start_ovsdb {options(2)}")
    assert "configured by options" in site.run("central1", "! ovn-ctl invite --central central3")
    site.run("central2", "ovn-ctl stop_northd")
    site.run("central1", f"ovn-ctl recover-cluster --force {options(1)}")
    site.add_member("central2", "--force")
    site.run("host1", "ovn-ctl restart_controller")
    site.await_remotes("host1", 1, 2)
    assert "net0" in site.run("central2", f"{SYNC}; ovn-nbctl ls-list")
