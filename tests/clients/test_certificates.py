"""The parts of the TLS guide that are too slow for `.ci/run`, on machines without systemd."""

import shlex

import pytest

from pyovn.core.mistake import Failed
from tests.docs import pages
from tests.integration import readers
from tests.integration.needs import OVSDB_SERVER, need
from tests.integration.readers import follow, machines
from tests.waiting import eventually

TLS = "docs/guides/tls.md"
CONNECTED = "ovn-appctl -t ovn-controller connection-status"


def with_own_files(script):
    """Redirect /etc/ovn in a script to the machine's own directory, because these machines share /etc."""
    return script.replace("/etc/ovn", "$OVN_SYSCONFDIR/ovn")


def run(hosts, host, script):
    return readers.run(hosts, host, with_own_files(script))


def blocks(page, heading):
    return [with_own_files(block) for block in pages.blocks(page, heading)]


def chassis(hosts):
    return sorted(run(hosts, "host1", "ovn-sbctl --bare --columns=name list Chassis").split())


def join(hosts, host, name):
    run(hosts, host, "ovn-ctl join " + run(hosts, "host1", f"ovn-ctl invite --db-sb-addr=192.0.2.1 {name} 2>/dev/null"))


def test_the_northbound_database_follows_revocations_and_lists_expiring_certificates():
    with machines("host1", "host2") as hosts:
        run(hosts, "host1", "ovn-ctl start_northd; ovn-nbctl ls-add net0")
        join(hosts, "host2", "host2")
        assert "host9: valid until" in follow(hosts, blocks(TLS, "List and cancel invitations"))
        invite, use = blocks(TLS, "Invite a northbound client")
        assert "(net0)" in follow(hosts, [invite, use])
        check = use.replace("ovn-ctl join TOKEN", "")

        own = shlex.quote(
            run(hosts, "host2", "openssl x509 -x509toreq -in /etc/ovn/host-cert.pem -signkey /etc/ovn/host-privkey.pem")
        )
        signer = "-CA /etc/ovn/pki/switchca/cacert.pem -CAkey /etc/ovn/pki/switchca/private/cakey.pem"
        short = shlex.quote(run(hosts, "host1", f"printf %s {own} | openssl x509 -req {signer} -set_serial 1 -days 29"))
        run(hosts, "host2", f"printf %s {short} >/etc/ovn/host-cert.pem")
        eventually(lambda: "host-cert.pem expires at" in run(hosts, "host1", "ovn-nbctl problems || true"))
        assert "host-cert.pem expires at" in run(hosts, "host2", "ovn-ctl status_controller")
        follow(hosts, blocks(TLS, "Renew certificates"))
        eventually(lambda: "expires" not in run(hosts, "host1", "ovn-nbctl problems || true"))

        run(hosts, "host1", "ovn-ctl remove-host host2")
        with pytest.raises(Failed, match=r"database connection failed|closed|reset"):
            follow(hosts, [check])


def test_a_new_ca_excludes_a_host_from_the_upstream_server():
    need(OVSDB_SERVER)
    options = f"--cluster-server={OVSDB_SERVER} --db-sb-cluster-local-addr=192.0.2.1"
    with machines("host1", "host2", "host3") as hosts:
        run(hosts, "host1", f"ovn-ctl start_northd {options}")
        join(hosts, "host2", "compute1")
        join(hosts, "host3", "compute2")
        run(hosts, "host1", "ovn-ctl renew-central")
        run(hosts, "host2", "ovn-ctl renew-host")
        served = "openssl s_client -connect 192.0.2.1:6642 </dev/null 2>/dev/null | openssl x509"
        eventually(lambda: run(hosts, "host1", served) == run(hosts, "host1", "cat /etc/ovn/central-cert.pem"))
        assert "ignores revocations" in run(hosts, "host1", "ovn-ctl remove-host compute2 2>&1")
        eventually(lambda: chassis(hosts) == ["compute1", "compute2"])

        (block,) = blocks("tests/integration/clusters_by_options.md", "Excluding a host from the upstream server")
        token = run(hosts, "host1", f"exec 2>/dev/null; {block}")
        run(hosts, "host1", f"ovn-ctl restart_sb_ovsdb {options}")
        run(hosts, "host2", f"ovn-ctl join {token}")
        run(hosts, "host1", "ovn-ctl remove-host compute2")
        assert "no connection to the southbound" in run(
            hosts, "host3", "ovn-ctl restart_controller; ! ovn-ctl join --timeout=10 2>&1"
        )
        assert chassis(hosts) == ["compute1"] and run(hosts, "host2", CONNECTED).strip() == "connected"


def test_ovn_ctl_join_keeps_the_chassis_name_across_restarts():
    with machines("host1") as hosts:
        run(hosts, "host1", "ovn-ctl start_northd; ovn-ctl join; ovn-ctl join --ovn-controller-system-id=compute1")
        run(hosts, "host1", "ovn-ctl stop_controller; ovs-ctl restart; ovn-ctl join")
        assert chassis(hosts) == ["compute1"]


def test_a_second_machine_with_the_same_name_claims_no_ports():
    with machines("host1", "host2", "host3") as hosts:
        run(hosts, "host1", "ovn-ctl start_northd; ovn-nbctl ls-add net0 -- lsp-add net0 vm1 -- lsp-add net0 vm2")
        join(hosts, "host2", "compute1")
        run(
            hosts, "host2", "ovs-vsctl add-port br-int vm1 -- set interface vm1 type=internal external_ids:iface-id=vm1"
        )
        run(hosts, "host1", "ovn-nbctl wait-until Logical_Switch_Port vm1 up=true")
        before = run(hosts, "host1", "ovn-sbctl show")
        names = "host-privkey.pem", "host-cert.pem", "central-cacert.pem"
        for name in names:
            run(
                hosts,
                "host3",
                f"mkdir -p /etc/ovn; printf %s {shlex.quote(run(hosts, 'host2', f'cat /etc/ovn/{name}'))} "
                f">/etc/ovn/{name}",
            )
        run(hosts, "host3", "ovs-ctl start; ovs-vsctl set-ssl " + " ".join(f"/etc/ovn/{name}" for name in names))
        reason = "another machine uses the chassis name compute1 (host2 at 192.0.2.2)"
        assert reason in run(
            hosts, "host3", "! ovn-ctl join --ovn-controller-system-id=compute1 ssl:192.0.2.1:6642 2>&1"
        )
        assert reason in run(hosts, "host3", "ovn-ctl status_controller")
        assert run(hosts, "host1", "ovn-sbctl show") == before

        token = run(hosts, "host1", "ovn-ctl invite compute2 2>/dev/null")
        run(hosts, "host3", f"ovn-ctl join --ovn-controller-system-id=compute2 {token}")
        assert chassis(hosts) == ["compute1", "compute2"]
        run(hosts, "host1", "ovn-nbctl wait-until Logical_Switch_Port vm1 up=true")
