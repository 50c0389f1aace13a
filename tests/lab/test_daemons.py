"""The lab's daemons are set up like the real programs: they obey the same settings and commands, and keep their
databases in files.
"""

from __future__ import annotations

import gc

import pytest

from pyovn.lab import load
from pyovn.schemas import nb, sb

pytestmark = pytest.mark.long

MAX_GROWTH = 10
"""The allowed growth in Python objects per create-and-delete cycle, in all daemons together."""


@pytest.fixture
def net():
    return load('hosts = 2\n[switch.web]\nsubnet = "10.0.1.0/24"\nvms = ["vm1", "vm2"]\n')


@pytest.mark.parametrize(("cleanup", "left"), [("true", ["node1"]), ("false", ["node1", "node2"])])
def test_controller_cleanup_on_exit_follows_its_setting(net, cleanup, left):
    net.must("node2", f"ovs-vsctl set open . external_ids:ovn-cleanup-on-exit={cleanup} && ovn-appctl exit")
    assert sorted(row.name for row in net.rows(sb.Chassis)) == left
    assert net.sh("node2", "ovn-ctl status_controller").status == 1


def test_controller_uses_the_chassis_specific_ovn_remote_setting(net):
    remote = net.must("node2", "ovs-vsctl get open . external_ids:ovn-remote").strip()
    net.must("node2", "ovs-vsctl remove open . external_ids ovn-remote")
    assert net.must("node2", "ovn-appctl connection-status") == "not connected\n"
    net.must("node2", f"ovs-vsctl set open . external_ids:ovn-remote-node2={remote}")
    assert net.must("node2", "ovn-appctl connection-status") == "connected\n"


def test_controller_replicates_only_the_flows_of_its_datapaths(net):
    net.must("node1", "ovn-nbctl --wait=hv lr-add elsewhere -- lrp-add elsewhere p 02:00:00:00:00:01 10.9.0.1/24")
    assert 0 < len(net.nodes["node2"].sb.rows(sb.LogicalFlow)) < len(net.rows(sb.LogicalFlow))


def test_standby_northd_on_another_host_takes_over(net):
    net.must("node1", "ovn-nbctl set-connection ptcp:6641")
    net.must("node2", "ovn-northd --ovnnb-db=tcp:node1:6641 --ovnsb-db=tcp:node1:6642")
    assert net.must("node2", "ovn-appctl -t ovn-northd status") == "Status: standby\n"
    net.stop("node1", "ovn-northd")
    assert net.must("node2", "ovn-appctl -t ovn-northd status") == "Status: active\n"
    net.must("node2", "ovn-appctl -t ovn-northd inc-engine/recompute")
    assert net.sync()


def test_northd_releases_the_lock_when_it_loses_the_northbound_database(net):
    net.must("node1", "ovn-nbctl set-connection ptcp:6641")
    net.must("node2", "ovn-northd --ovnnb-db=tcp:node1:6641 --ovnsb-db=tcp:node1:6642")
    net.must("node1", "ovn-ctl restart_northd")
    assert net.must("node2", "ovn-appctl -t ovn-northd status") == "Status: active\n"
    net.underlay.filtered.add((net.nodes["node2"].address, 6641))
    net.nbctl("--timeout=15", "--wait=sb", "sync")
    assert net.must("node1", "ovn-appctl -t ovn-northd status") == "Status: active\n"


@pytest.mark.parametrize(
    "deletion", ["{}", "{}; ovn-ctl restart_northd", "ovn-ctl stop_northd; {}; ovn-ctl start_northd"]
)
def test_host_with_a_stopped_controller_cannot_reach_a_newly_created_switch(net, deletion):
    sender = net.vms["vm2"]
    assert sender.ping(net.vms["vm1"])
    net.stop(sender.host, "ovn-controller")
    net.must("node1", deletion.format("ovs-vsctl del-port vm1; ovn-nbctl ls-del web"))
    net.switch("blue", "10.0.1.0/24")
    with net.vm("blue1", "blue", host="node1").capture("udp") as frames:
        sender.send("udp.dst == 9", to=net.vms["vm1"])
    assert not frames
    assert [row.tunnel_key for row in net.rows(sb.DatapathBinding)] == [2]


def test_controllers_are_distributed_over_the_servers_listed_in_ovn_remote():
    net = load("hosts = 12")
    net.must("node1", "ovn-sbctl set-connection ptcp:7001 ptcp:7002 ptcp:7003")
    for host in net.hosts():
        net.must(
            host, "ovs-vsctl set open . external_ids:ovn-remote='\"tcp:node1:7001,tcp:node1:7002,tcp:node1:7003\"'"
        )
    assert net.sync()
    assert all(row.is_connected for row in net.rows(sb.Connection))


def test_database_server_restarts_from_its_compacted_file(net):
    disk = net.nodes["node1"].disk
    net.must("node1", "ovn-appctl -t ovnnb_db ovsdb-server/compact")
    assert disk.read("/var/lib/ovn/ovnnb_db.db").count(b"OVSDB JSON") == 2
    net.must("node1", "ovn-appctl -t ovnnb_db exit")
    assert "database connection failed" in net.sh("node1", "ovn-nbctl show").err
    net.must("node1", "ovn-ctl start_northd")
    assert net.vms["vm1"].ping(net.vms["vm2"])


def test_switch_tries_to_reach_its_database_every_second(net, caplog):
    """A restarted database lacks the ephemeral columns, and ovn-controller answers no packet until the switch has
    written them again.
    """
    caplog.set_level("INFO", "reconnect")
    net.stop("node2", "ovn-controller")
    net.must("node2", "ovs-appctl -t ovsdb-server ovsdb-server/remove-remote punix:db.sock")
    net.wait(20)
    assert caplog.text.count("db.sock: connection attempt failed") >= 20


def test_power_cut_loses_no_acknowledged_commit(net):
    net.must("node1", "ovn-nbctl ls-add kept")
    net.stop("node1")
    net.nodes["node1"].disk.cut_power(min)
    net.start("node1")
    assert sorted(row.name for row in net.rows(nb.LogicalSwitch)) == ["kept", "web"]


def test_transaction_fails_while_the_disk_is_full(net):
    net.nodes["node1"].disk.is_full = True
    assert "No space left on device" in net.sh("node1", "ovn-nbctl ls-add more").err
    net.nodes["node1"].disk.is_full = False
    net.nbctl("ls-add", "more")


def test_frozen_controller_is_disconnected_and_catches_up(net):
    controller = net.nodes["node2"].ovn_controller
    controller.freeze()
    assert not net.sync()
    net.wait(20)
    assert "n_connections" not in net.rows(sb.Connection)[0].status
    controller.freeze(frozen=False)
    assert net.sync()


def test_memory_does_not_grow_over_create_and_delete_cycles(net):
    def objects_after(cycles):
        for number in cycles:
            net.must(
                "node1", f"ovn-nbctl ls-add s{number} -- lsp-add s{number} p{number} -- pg-add g{number} p{number}"
            )
            net.must("node1", f"ovn-nbctl acl-add g{number} to-lport 1 ip drop")
            net.must(
                "node2", f"ovs-vsctl add-port br-int p -- set interface p type=internal external_ids:iface-id=p{number}"
            )
            assert net.sync()
            net.must("node2", "ovs-vsctl del-port p")
            net.nbctl("--wait=hv", "pg-del", f"g{number}", "--", "ls-del", f"s{number}")
            net.wait(20)
        gc.collect()
        return len(gc.get_objects())

    warm = objects_after(range(5))
    assert objects_after(range(5, 15)) - warm < 10 * MAX_GROWTH
