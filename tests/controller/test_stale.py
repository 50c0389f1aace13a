"""Tests that ovn-controller does not act on an outdated replica, and does not undo another client's write."""

import pytest

from pyovn.lab import load
from pyovn.ovsdb.operation import Update, by_uuid
from pyovn.schemas import sb
from tests.controller.host import Host, database
from tests.controller.small_network import network, port

pytestmark = pytest.mark.long


def test_late_release_by_the_old_host_does_not_unbind_a_port_from_its_new_host(monkeypatch):
    southbound = database(sb, 1)
    old = Host("hv1", southbound)
    new = Host("hv2", southbound, "192.0.2.2")
    (uuid,) = network(old)
    for host in (old, new):
        host.run()
    old.plug("tap1", "p1", 5)
    old.run()
    (chassis,) = new.sb.find(sb.Chassis, "name", "hv2")
    transact = old.agent.sb.store.transact

    def overtaken(operations):
        new.network(Update(sb.PortBinding, by_uuid(uuid), {"chassis": chassis.uuid, "up": True}))
        monkeypatch.undo()
        return transact(operations)

    monkeypatch.setattr(old.agent.sb.store, "transact", overtaken)
    old.unplug("tap1")
    old.run()
    assert (port(old).chassis, port(old).up) == (chassis.uuid, True)


def test_no_port_is_claimed_while_the_host_database_is_disconnected():
    host = Host()
    host.run()
    host.plug("tap1", "p1", 5)
    host.run()
    host.agent.ovs.store.connected = False
    network(host)
    host.run(10)
    assert port(host).chassis is None
    host.agent.ovs.store.connected = True
    host.run()
    assert port(host).chassis is not None


FLOATING = """
hosts: 3
switch: {a: {subnet: 10.0.1.0/24}, b: {subnet: 10.0.2.0/24}, c: {subnet: 10.0.3.0/24}}
vm: {old: {switch: a, host: node1}, new: {switch: b, host: node1}, client: {switch: c, host: node1}}
router:
  ra: {switches: [a], outside: 172.16.0.10/24, gateway: node3}
  rb: {switches: [b], outside: 172.16.0.20/24, gateway: node1}
  rc: {switches: [c], outside: 172.16.0.30/24, gateway: node1}
commands:
  - node1 ovn-nbctl lrp-set-gateway-chassis ra-outside node2 9
  - node1 ovn-nbctl lrp-set-gateway-chassis rc-outside node1 9 -- lrp-set-gateway-chassis rc-outside node2 1
  - node1 ovn-nbctl lrp-set-gateway-chassis rc-outside node3 2
  - node1 ovn-nbctl set logical_switch_port outside-ra options:nat-addresses=router
  - node1 ovn-nbctl set logical_switch_port outside-rb options:nat-addresses=router
  - node1 ovn-nbctl lr-nat-add ra dnat_and_snat 172.16.0.100 10.0.1.2
"""


def test_reconnected_gateway_sends_no_garp_for_a_nat_address_that_has_moved():
    net = load(FLOATING)

    def next_hop():
        assert net.vms["client"].ping("172.16.0.100", 3, sync=False).received
        return net.must(
            "node1", "ovn-sbctl --bare --columns=mac find mac_binding logical_port=rc-outside ip=172.16.0.100"
        )

    net.wait(20)
    old = next_hop()
    net.cable("node2", "down")
    net.wait(5)
    net.must("node1", "ovn-nbctl lr-nat-del ra dnat_and_snat -- lr-nat-add rb dnat_and_snat 172.16.0.100 10.0.2.2")
    net.wait(30)
    new = next_hop()
    # Restore node2's tunnel to the other gateway before its connection to the database.
    net.underlay.cut.add(frozenset(net.nodes[host].address for host in ("node1", "node2")))
    net.cable("node2", "up")
    net.wait(12)
    net.underlay.cut.clear()
    net.wait(120)
    assert old != new == next_hop()
