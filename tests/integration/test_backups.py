"""`ovn-ctl backup` and `restore` on machines in network namespaces, and the names that `join` gives to chassis."""

import sys

import pytest

from tests.docs.pages import ROOT
from tests.integration.readers import machines, run
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

NAMES = "ovn-sbctl --bare --columns=name list Chassis"
ROWS = "ovn-nbctl ls-list; ovn-sbctl --bare --columns=_uuid,tunnel_key list Datapath_Binding; ovn-sbctl get-connection"
SETTINGS = "ovs-vsctl get Open_vSwitch . external_ids:system-id external_ids:ovn-cms-options external_ids:ovn-encap-ip"
GATEWAY = """
ovn-ctl join --encap-ip=192.0.2.1 --ovn-controller-system-id=gateway1
ovs-vsctl set Open_vSwitch . external_ids:ovn-bridge-mappings=public:br-ex
ovs-vsctl set Open_vSwitch . 'external_ids:ovn-cms-options="enable-chassis-as-gw,availability-zones=a:b"'
"""
UPLINK = (
    "ip link add eth1 up type veth peer name far; ip link set far up; ovs-vsctl add-br br-ex -- add-port br-ex eth1"
)


def invite(hosts, name):
    run(hosts, name, "ovn-ctl join " + run(hosts, "old", f"ovn-ctl invite --db-sb-addr=192.0.2.1 {name} 2>/dev/null"))


def test_interrupted_restore_rebuilds_a_gateway_and_central_node_whose_hosts_return(tmp_path):
    with machines("old", "new", "host1", "host2") as hosts:
        run(hosts, "old", f"ovn-ctl start_northd --db-nb-create-insecure-remote=yes {GATEWAY}{UPLINK}")
        invite(hosts, "host1")
        invite(hosts, "host2")
        run(hosts, "old", "ovn-ctl remove-host host2; ovn-nbctl --wait=hv ls-add net0")
        before = run(hosts, "old", f"{ROWS}; {SETTINGS}")
        load = "while [ ! -e /run/done ]; do ovn-nbctl set Logical_Switch net0 external_ids:n=$((n += 1)); done"
        run(hosts, "old", f"n=0; ({load}) & ovn-ctl backup {tmp_path}/backup; touch /run/done; wait")
        assert (tmp_path / "backup").stat().st_mode & 0o777 == 0o600
        run(hosts, "old", "ip link set eth0 down")

        run(hosts, "new", "ovn-ctl start_northd; ovn-nbctl ls-add mine; ip address add 192.0.2.1/24 dev eth0")
        (tmp_path / "cut").write_bytes((tmp_path / "backup").read_bytes()[:-1000])
        assert "damaged" in run(hosts, "new", f"! ovn-ctl restore {tmp_path}/cut 2>&1")
        assert "mine" in run(hosts, "new", "ovn-nbctl ls-list")
        printed = hosts.must(
            "new", f"{sys.executable} {ROOT}/tests/integration/interrupted.py restore {tmp_path}/backup 2>&1"
        )
        assert int(printed.split()[-1]) > 10 and "Create br-ex with the uplink" in printed
        assert run(hosts, "new", f"{ROWS}; {SETTINGS}") == before
        run(hosts, "new", "grep -q mine /run/ovn/ovnnb_db.db.replaced; test ! -e /run/ovn/ovn-controller.pid")

        run(hosts, "new", f"{UPLINK}; {printed.rpartition('and then run: ')[2].splitlines()[0]}")
        run(hosts, "host1", "ip neighbour flush all; ovn-nbctl --db=tcp:192.0.2.1:6641 --wait=hv --timeout=90 sync")
        run(hosts, "host2", "ip neighbour flush all")
        eventually(lambda: "host2 has been revoked" in run(hosts, "new", "cat /run/ovn/ovsdb-server-sb.log"))
        assert sorted(run(hosts, "new", NAMES).split()) == ["gateway1", "host1"]

        run(hosts, "new", f"ovn-ctl remove-host host1; ovn-ctl restore {tmp_path}/backup")
        assert "host1: revoked" in run(hosts, "new", "ovn-ctl list-certificates")


def test_stored_backup_is_restored():
    with machines("new") as hosts:
        run(hosts, "new", f"ovn-ctl restore {ROOT}/tests/api/data/central-1.backup")
        assert "(net0)" in run(hosts, "new", "ovn-nbctl --wait=hv --timeout=60 sync; ovn-nbctl ls-list")
        assert run(hosts, "new", NAMES) == "central1\n"


def test_new_chassis_is_named_after_its_hostname_if_that_is_free_and_existing_names_stay():
    with machines("host1", "host2", "host3", "host4", "host5") as hosts:
        join = (
            "ovn-ctl join tcp:192.0.2.1:6642 >/dev/null; ovs-ctl restart >/dev/null; "
            + SETTINGS.partition(" external_ids:ovn-cms")[0]
        )
        run(
            hosts, "host1", "ovn-ctl start_northd --db-sb-create-insecure-remote=yes; ovn-ctl join --encap-ip=192.0.2.1"
        )
        assert run(hosts, "host1", NAMES) == "host1\n"
        run(hosts, "host2", "ovs-ctl start")
        assert run(hosts, "host2", join) == "host2\n"
        assert run(hosts, "host2", f"hostname renamed; {join}") == "host2\n"
        assert run(hosts, "host3", f"hostname host2; {join}").count("-") == 4
        chosen = "5d0bc1af-09d2-4298-aa34-f6a4c20029de"
        assert chosen in run(hosts, "host4", f"echo {chosen} >/run/openvswitch/openvswitch/system-id.conf; {join}")
        run(hosts, "host5", "ovs-ctl start; ovs-vsctl set Open_vSwitch . external_ids:system-id=compute5")
        assert run(hosts, "host5", join) == "compute5\n"


def test_listener_without_tls_on_the_port_of_the_invited_hosts_is_refused_before_anything_stops():
    with machines("old") as hosts:
        run(hosts, "old", "ovn-ctl start_northd; ovn-ctl invite --db-sb-addr=192.0.2.1 host1 2>&1")
        option = "--db-sb-create-insecure-remote=yes"
        assert "two listeners on port 6642" in run(hosts, "old", f"! ovn-ctl restart_northd {option} 2>&1")
        run(hosts, "old", "ovn-ctl status_sb_ovsdb; ovn-ctl stop_northd")
        assert "two listeners on port 6642" in run(hosts, "old", f"! ovn-ctl start_northd {option} 2>&1")
        run(hosts, "old", f"ovn-ctl start_northd {option} --db-sb-port=6652")

        run(hosts, "old", "ovn-nbctl set-connection ptcp:6642")
        assert "northbound database cannot listen at ptcp:6642" in run(hosts, "old", "! pyovn doctor")
