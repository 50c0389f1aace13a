"""Hosts that join with a token from `ovn-ctl invite` can bind ports under RBAC and forward packets."""

import re
import shlex
from contextlib import closing

import pytest

from pyovn.lab.real.real_network import RealNetwork
from tests.docs.pages import blocks
from tests.docs.steps import play
from tests.integration.central_nodes import SLOW_ELECTIONS
from tests.integration.needs import OVSDB_SERVER, need
from tests.integration.readers import run
from tests.integration.tutorial_hosts import FIRST, SECOND
from tests.integration.tutorial_hosts import hosts as hosts
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

VM = """
ip netns add vm{0}
ip link add vm{0} up type veth peer name eth0 address 02:00:00:00:00:0{0} netns vm{0}
ip -n vm{0} address add 10.0.0.{0}/24 dev eth0
ip -n vm{0} link set eth0 up
ovs-vsctl add-port br-int vm{0} -- set interface vm{0} external_ids:iface-id=vm{0}
"""


def test_invited_hosts_bind_their_ports(hosts):
    run(hosts, FIRST, "ip route add default via 192.0.2.2; ovn-ctl start_northd; ovn-nbctl --wait=sb ls-add net0")
    for number, host in enumerate((FIRST, SECOND), 1):
        token = run(hosts, FIRST, f"ovn-ctl invite compute{number} 2>/dev/null").strip()
        run(hosts, host, f"echo {token} | ovn-ctl join - {VM.format(number)}")
        run(
            hosts,
            FIRST,
            f"ovn-nbctl lsp-add net0 vm{number} -- lsp-set-addresses vm{number} '02:00:00:00:00:0{number} "
            f"10.0.0.{number}'",
        )
        run(hosts, FIRST, f"ovn-nbctl wait-until Logical_Switch_Port vm{number} up=true")
    run(hosts, FIRST, f"ovn-nbctl --wait=hv sync; ip netns exec vm1 ping -c 1 -w {PATIENCE_S} 10.0.0.2")
    assert sorted(run(hosts, FIRST, "ovn-sbctl --bare --columns=name list Chassis").split()) == ["compute1", "compute2"]
    assert run(hosts, FIRST, "ovn-sbctl get-connection").strip() == 'read-write role="ovn-controller" pssl:6642'

    token = run(hosts, FIRST, "ovn-ctl invite compute3 2>/dev/null").strip()
    refusal = run(hosts, SECOND, f"! ovn-ctl join {token} 2>&1")
    assert "this host is the chassis compute2" in refusal and "--ovn-controller-system-id=compute3" in refusal
    run(hosts, SECOND, "ovs-ctl restart; ovn-ctl join")
    kept = run(hosts, SECOND, "ovs-vsctl get open_vswitch . external_ids:system-id external_ids:ovn-remote")
    assert kept.split() == ["compute2", '"ssl:192.0.2.1:6642"']


MEMBERS = {f"central{number}": f"192.0.2.{number}" for number in (1, 2, 3)}
COPIED = ("central-privkey.pem", "central-cert.pem", "pki/switchca/cacert.pem")


def remotes(method, port):
    return ",".join(f"{method}:{address}:{port}" for address in MEMBERS.values())


def options(member):
    each = [f"cluster-local-addr={MEMBERS[member]}", "create-insecure-remote=yes"]
    each += [] if member == "central1" else ["cluster-remote-addr=192.0.2.1"]
    return f"--cluster-server={OVSDB_SERVER} " + " ".join(
        f"--db-{database}-{option}" for database in ("nb", "sb") for option in each
    )


def copy(cluster, member, files):
    """Copy files in /etc/ovn from central2, which has the CAs, to another member."""
    for file in files:
        path = f"$OVN_SYSCONFDIR/ovn/{file}"
        text = shlex.quote(run(cluster, "central2", f"cat {path}"))
        run(cluster, member, f"mkdir -p $(dirname {path}); printf %s {text} >{path}")


@pytest.fixture
def cluster():
    """Three central nodes as clusters_by_options.md starts them, with ovn-northd on the last, and two machines with
    nothing running.
    """
    need("unshare", "nsenter", OVSDB_SERVER)
    with closing(RealNetwork(uses_own=True)) as network:
        machines = MEMBERS | {"relay": "192.0.2.4", FIRST: "192.0.2.11"}
        for name in machines:
            network.machine(name)
        network.lan("lan", *((name, "eth0") for name in machines))
        for name, address in machines.items():
            network.must(name, f"ip address add {address}/24 dev eth0; ip route add default via 192.0.2.254")
        for name in MEMBERS:
            run(network, name, f"ovn-ctl {SLOW_ELECTIONS} {options(name)}")
        databases = f"--ovn-northd-nb-db={remotes('tcp', 6641)} --ovn-northd-sb-db={remotes('tcp', 6642)}"
        run(network, "central3", f"ovn-ctl start_northd --ovn-manage-ovsdb=no {databases}")
        yield network


def test_host_invited_by_one_cluster_member_can_use_all_members(cluster):
    nbctl = f"ovn-nbctl --db={remotes('tcp', 6641)}"
    invite = f"ovn-ctl invite compute1 --db-sb-port=6652 --invite-remote={remotes('ssl', 6652)}"
    token = run(cluster, "central2", f"{invite} 2>/dev/null").strip()
    for name in ("central1", "central3"):
        copy(cluster, name, COPIED)
        run(cluster, name, f"ovn-ctl restart_sb_ovsdb {options(name)}")
    run(cluster, FIRST, f"ovn-ctl join {token} {VM.format(1)}")
    files = (
        "-p $OVN_SYSCONFDIR/ovn/host-privkey.pem -c $OVN_SYSCONFDIR/ovn/host-cert.pem -C "
        "$OVN_SYSCONFDIR/ovn/central-cacert.pem"
    )
    for remote in remotes("ssl", 6652).split(","):
        write = f"! ovn-sbctl --no-leader-only --db={remote} {files} set SB_Global . nb_cfg=7 2>&1"
        eventually(lambda write=write: "permission error" in run(cluster, FIRST, write))
    run(cluster, "central2", "ovn-ctl stop_ovsdb")
    run(
        cluster,
        "central3",
        f"{nbctl} ls-add net0 -- lsp-add net0 vm1; {nbctl} wait-until Logical_Switch_Port vm1 up=true",
    )


def test_invitation_for_a_cluster_warns_if_only_one_member_can_use_the_listener(cluster):
    invite = f"ovn-ctl invite compute1 --db-sb-port=6652 --invite-remote={remotes('ssl', 6652)} 2>&1"
    warning = "does not listen for hosts at ssl:192.0.2.1:6652, ssl:192.0.2.3:6652."
    assert warning in run(cluster, "central2", f"{invite} --db-sb-addr=192.0.2.2")
    sbctl = "ovn-sbctl --no-leader-only"
    listener = run(cluster, "central2", f"{sbctl} --bare --columns=_uuid find Connection role=ovn-controller").strip()
    run(cluster, "central2", f"""{sbctl} set Connection {listener} 'target="pssl:6652"'; ip route del default""")
    printed = run(cluster, "central2", invite)
    assert "does not listen" not in printed and "port 6649 of 192.0.2.2" in printed


def test_invitation_for_a_cluster_names_all_members_by_default_and_warns_of_their_ports_without_tls(cluster):
    invite = "ovn-ctl invite compute1 2>&1"
    printed = run(cluster, "central2", invite)
    assert f"and then to {remotes('ssl', 6652)}." in printed and "does not listen" not in printed
    assert "OVN_Northbound accepts anybody at ptcp:6643:192.0.2.2" in printed and "at ptcp:6644:192.0.2.2" in printed
    assert f"and then to {remotes('ssl', 6652)}." in run(cluster, "central2", f"ip route del default; {invite}")
    assert "only this member" not in printed

    printed = run(cluster, "central2", f"ip address add 198.51.100.2/24 dev eth0; {invite} --db-sb-addr=198.51.100.2")
    assert "and then to ssl:198.51.100.2:6652." in printed and "compute1 will use only this member" in printed


@pytest.mark.parametrize(("existing", "port"), [("", 6642), ("pssl:6642", 6652)])
def test_host_joins_a_cluster_that_has_only_ipv6_addresses(hosts, existing, port):
    need(OVSDB_SERVER)
    for number, host in enumerate((FIRST, SECOND), 1):
        device = "$(ip -o address show to 192.0.2.0/24 | cut -d' ' -f2)"
        run(
            hosts, host, f"nic={device}; ip address flush dev $nic; ip address add 2001:db8::{number}/64 dev $nic nodad"
        )
    addresses = "--db-nb-cluster-local-addr=2001:db8::1 --db-sb-cluster-local-addr=2001:db8::1"
    run(hosts, FIRST, f"ovn-ctl start_northd --cluster-server={OVSDB_SERVER} {addresses}")
    if existing:
        run(
            hosts,
            FIRST,
            "ovn-ctl invite compute2 2>&1; ovn-sbctl del-connection; until ! ss -ltn | grep -q :6642; "
            "do sleep 0.1; done",
        )
        run(
            hosts,
            FIRST,
            f"ovn-sbctl set-connection role=ovn-controller {existing}; until ss -ltn | grep -q :6642; "
            "do sleep 0.1; done",
        )
    token = run(hosts, FIRST, "ovn-ctl invite compute1 2>/dev/null").strip()
    assert f"pssl:{port}:[::]" in run(hosts, FIRST, "ovn-sbctl get-connection")
    run(hosts, SECOND, f"ovn-ctl join {token}")
    assert "is not a remote" in run(hosts, SECOND, f"! ovn-ctl join ssl:2001:db8::1:{port} 2>&1")
    assert (
        run(hosts, SECOND, "ovs-vsctl get open_vswitch . external_ids:ovn-remote").strip()
        == f'"ssl:[2001:db8::1]:{port}"'
    )


def test_doctor_and_metrics_report_a_cluster_without_a_majority(cluster):
    connected = "pyovn metrics | grep ^ovn_database_connected"
    eventually(lambda: run(cluster, "central3", connected).split()[1::2] == ["1", "1"])
    for name in ("central1", "central2"):
        run(cluster, name, "ovn-ctl stop_nb_ovsdb")
    eventually(lambda: 'Northbound"} 0' in run(cluster, "central3", connected))
    assert 'Southbound"} 1' in run(cluster, "central3", connected)
    printed = run(cluster, "central3", "! pyovn doctor")
    assert "server of OVN_Northbound is not connected to its cluster" in printed and "--ovn-northd-nb-db" not in printed


def test_northd_reaches_a_cluster_with_tls_as_the_guide_describes(cluster):
    page = "tests/integration/clusters_by_options.md"
    heading = "ovn-northd in a cluster"
    folder = ("/etc/ovn", "$OVN_SYSCONFDIR/ovn")
    (commands,) = blocks(page, heading)
    (added,) = blocks(page, heading, language="text")
    added = " ".join(added.replace(*folder).replace("IP", "192.0.2.").split())
    run(cluster, "central3", "ovn-ctl stop_northd --ovn-manage-ovsdb=no")
    run(cluster, "central2", f"ovn-ctl invite compute1 2>&1; {commands.replace(*folder)}")
    for name in ("central1", "central3"):
        copy(cluster, name, (*COPIED, "northd-privkey.pem", "northd-cert.pem", "pki/controllerca/cacert.pem"))
    for name in MEMBERS:
        run(
            cluster, name, f"ovn-ctl restart_ovsdb {options(name).replace('insecure-remote=yes', 'insecure-remote=no')}"
        )
    run(cluster, "central3", f"ovn-ctl start_northd --ovn-manage-ovsdb=no {added}")
    play(lambda step: run(cluster, step.host, step.command), page, "Check the result")


def test_relay_has_tls_on_both_sides_and_refuses_a_revoked_host_that_the_members_accept(cluster):
    page = "tests/integration/clusters_by_options.md"

    def on(host, commands):
        commands = commands.replace("/etc/ovn", "$OVN_SYSCONFDIR/ovn").replace("/var/run/ovn", "$OVN_RUNDIR")
        return run(cluster, host, commands)

    token = on("central2", "ovn-ctl invite compute1 --invite-remote=ssl:192.0.2.4:6642 2>/dev/null").strip()
    on("central2", *blocks(page, "ovn-northd in a cluster"))
    for name in ("central1", "central3"):
        copy(cluster, name, COPIED)
        on(name, f"ovn-ctl restart_sb_ovsdb {options(name)}")
    certify, start = blocks(page, "Relays with TLS")
    on("central2", certify)
    copy(cluster, "relay", re.findall(r"=/etc/ovn/(\S+\.pem)", start))
    on("relay", start)
    assert re.findall(r":(\d+) ", on("relay", "ss -Hltn")) == ["6642"]
    assert "relay-client-cert.pem" in on("relay", "pyovn doctor; pyovn metrics")

    on(FIRST, f"ovn-ctl join {token} {VM.format(1)}")
    nbctl = f"ovn-nbctl --db={remotes('tcp', 6641)}"
    on("central3", f"{nbctl} ls-add net0 -- lsp-add net0 vm1; {nbctl} wait-until Logical_Switch_Port vm1 up=true")

    def as_host(remote, words):
        files = "-p /etc/ovn/host-privkey.pem -c /etc/ovn/host-cert.pem -C /etc/ovn/central-cacert.pem"
        return on(FIRST, f"ovn-sbctl --no-leader-only --timeout=10 --db={remote} {files} {words} 2>&1 || true")

    assert "permission error" in as_host("ssl:192.0.2.4:6642", "set SB_Global . nb_cfg=7")

    on("central2", "ovn-ctl remove-host compute1 2>&1")
    copy(cluster, "relay", ("pki/switchca/cacert.pem.revoked", "pki/switchca/cacert.pem.has-revocations"))
    eventually(lambda: on(FIRST, "ovn-appctl -t ovn-controller connection-status").strip() == "not connected")
    on("central2", "ovn-ctl remove-host compute1 2>&1")
    assert "vm1" not in as_host("ssl:192.0.2.4:6642", "list Port_Binding")
    assert "compute1" not in on("central2", "ovn-sbctl --no-leader-only list Chassis")
    eventually(lambda: "vm1" in as_host("ssl:192.0.2.2:6652", "list Port_Binding"))
