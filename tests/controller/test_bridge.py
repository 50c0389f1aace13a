"""Tests that the integration bridge keeps networks isolated when it is reconfigured while ovn-controller runs."""

from __future__ import annotations

import pytest

from pyovn.lab import Network
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Named, Update, by_uuid
from pyovn.schemas import vswitch
from tests.controller.host import Host
from tests.controller.small_network import sane_network

A = "02:00:00:00:00:01"
B = "02:00:00:00:00:02"


def bridge_of(host):
    (bridge,) = host.ovs.find(vswitch.Bridge, "name", "br-int")
    return bridge


def take_note(host):
    """Set `cur_cfg` to `next_cfg`, as ovs-vswitchd does when it has applied its configuration."""
    (row,) = host.ovs.rows(vswitch.OpenvSwitch).values()
    host.configure(Update(vswitch.OpenvSwitch, by_uuid(row.uuid), {"cur_cfg": row.next_cfg}))


@pytest.mark.parametrize("mode", [None, "standalone"])
def test_standalone_bridge_is_made_secure_and_gets_all_flows_again(mode):
    host = Host()
    host.run()
    sane_network(host)
    host.run(1.0)
    host.configure(Update(vswitch.Bridge, by_uuid(bridge_of(host).uuid), {"fail_mode": mode}))
    host.run()
    assert bridge_of(host).fail_mode == "secure"
    message_count = len(host.switch.heard)
    host.run(1.0)
    assert len(host.switch.heard) == message_count, "ovs-vswitchd may still be about to add a flow of its own"
    take_note(host)
    host.run()
    assert len(host.switch.heard) > message_count + len(host.switch.rules)


def test_existing_integration_bridge_gets_fail_mode_secure():
    host = Host()
    (row,) = host.ovs.rows(vswitch.OpenvSwitch).values()
    columns = {"name": "br-int", "datapath_type": "netdev", "ports": (Named("p"),)}
    host.configure(
        Insert(vswitch.Interface, {"name": "br-int", "type": "internal"}, uuid_name="i"),
        Insert(vswitch.Port, {"name": "br-int", "interfaces": (Named("i"),)}, uuid_name="p"),
        Insert(vswitch.Bridge, columns, uuid_name="b"),
        Mutate(vswitch.OpenvSwitch, by_uuid(row.uuid), [Mutation("bridges", "insert", (Named("b"),))]),
    )
    host.run()
    assert (bridge_of(host).fail_mode, bridge_of(host).datapath_type) == ("secure", "netdev")


def test_flow_restore_wait_of_an_older_release_is_cleared():
    host = Host()
    (row,) = host.ovs.rows(vswitch.OpenvSwitch).values()
    columns = {
        "external_ids": {**row.external_ids, "ovn-managed-flow-restore-wait": "true"},
        "other_config": {"flow-restore-wait": "true"},
    }
    host.configure(Update(vswitch.OpenvSwitch, by_uuid(row.uuid), columns))
    host.run()
    (row,) = host.ovs.rows(vswitch.OpenvSwitch).values()
    assert "flow-restore-wait" not in row.other_config
    assert "ovn-managed-flow-restore-wait" not in row.external_ids


def apart():
    """Two VMs on one host, on different logical switches."""
    net = Network()
    net.node("n1", "192.168.0.1", central=True)
    net.overlay()
    for number, mac in ((1, A), (2, B)):
        net.must("n1", f"ovn-nbctl ls-add net{number} -- lsp-add net{number} p{number}")
        net.must("n1", f"ovn-nbctl lsp-set-addresses p{number} '{mac} 10.0.0.{number}'")
        net.guest("n1", f"vm{number}", mac, f"10.0.0.{number}/24", port=f"p{number}")
    net.must("n1", "ovn-nbctl --wait=hv sync")
    return net


def hears(net, sender, receiver):
    """Whether a frame from the VM `sender` reaches the VM `receiver`."""
    node = net.nodes["n1"]
    devices = []
    node.taps.append(lambda device, frame: devices.append(device))
    node.inject(sender, bytes.fromhex((B + A).replace(":", "")) + b"\x88\xb5hello")
    net.world.run(0.5)
    return receiver in devices


@pytest.mark.parametrize("command", ["set-fail-mode br-int standalone", "del-fail-mode br-int"])
def test_networks_stay_isolated_when_fail_mode_is_cleared(command):
    net = apart()
    assert not hears(net, "vm1", "vm2")
    net.must("n1", f"ovs-vsctl {command}")
    net.world.run(1)
    assert not hears(net, "vm1", "vm2")
    assert net.must("n1", "ovs-vsctl get-fail-mode br-int") == "secure\n"


@pytest.mark.parametrize(
    "remake", ["del-br br-int", "del-br br-int -- add-br br-int", "set open . external_ids:ovn-bridge=br-new"]
)
def test_ports_come_up_after_the_integration_bridge_is_recreated_or_renamed(remake):
    net = apart()
    net.must("n1", f"ovs-vsctl {remake}")
    net.world.run(1)
    bridge = "br-new" if "br-new" in remake else "br-int"
    for number, mac in ((3, "02:00:00:00:00:03"), (4, "02:00:00:00:00:04")):
        net.must("n1", f"ovn-nbctl lsp-add net1 p{number} -- lsp-set-addresses p{number} '{mac} 10.0.0.{number}'")
        net.must(
            "n1",
            f"ovs-vsctl add-port {bridge} vm{number} "
            f"-- set interface vm{number} type=internal external_ids:iface-id=p{number}",
        )
        net.must("n1", f"ip link set vm{number} address {mac} up; ip addr add 10.0.0.{number}/24 dev vm{number}")
    net.must("n1", "ovn-nbctl --wait=hv sync")
    assert net.must("n1", "ovn-nbctl lsp-get-up p3") == "up\n"


def test_vlan_limit_is_reset_to_0_after_an_administrator_sets_it():
    net = apart()
    net.must("n1", "ovs-vsctl set open . other_config:vlan-limit=1")
    net.world.run(1)
    assert net.must("n1", "ovs-vsctl get open . other_config:vlan-limit") == '"0"\n'
