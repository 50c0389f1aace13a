"""A VM gets its address from a DHCP server on the physical network, with its router as the relay."""

from __future__ import annotations

import pytest

from pyovn.packet import dhcp4, ethernet, ipv4, udp
from pyovn.packet.dhcp4 import Dhcp4
from pyovn.packet.ethernet import Ethernet
from pyovn.packet.ipv4 import Ipv4
from pyovn.packet.udp import Udp
from tests.lab.provider import provider_network, settle

SERVER = 0xC0000201
RELAY = 0x0A0000FE
GIVEN = 0x0A000042
ROUTER = 0x020000000201


class Server:
    """A DHCP server at 192.0.2.1 that offers 10.0.0.66."""

    def __init__(self, node):
        self.node = node
        self.asked = []
        self.answers = []
        node.taps.append(self.hear)

    def hear(self, device, frame):
        """Record a relayed DHCP message, and queue the reply."""
        if (
            device != "ens9"
            or frame[12:14] != b"\x08\0"
            or frame[23] != 17
            or frame[30:34] != SERVER.to_bytes(4, "big")
        ):
            return
        message = dhcp4.parse(frame[42:])
        self.asked.append((frame[26:30], frame[34:38], message.message_type, message.giaddr, message.hops))
        kind = {1: b"\2", 3: b"\5"}[message.message_type]
        options = {
            53: kind,
            54: SERVER.to_bytes(4, "big"),
            1: b"\xff\xff\xff\0",
            51: b"\0\0\x0e\x10",
            3: RELAY.to_bytes(4, "big"),
        }
        reply = dhcp4.build(Dhcp4(2, message.xid, message.chaddr, options, yiaddr=GIVEN, giaddr=message.giaddr))
        packet = ipv4.build(Ipv4(SERVER, RELAY, 17, udp.build(Udp(67, 67, reply), SERVER, RELAY)))
        self.answers.append(
            ethernet.build(Ethernet(ROUTER, int.from_bytes(frame[:6], "big"), ethernet.TYPE_IPV4, packet))
        )

    def tick(self):
        """Send the queued replies."""
        answers, self.answers = self.answers, []
        for frame in answers:
            self.node.inject("ens9", frame)


@pytest.mark.parametrize("node", ["node1", "node2"])
def test_vm_gets_its_address_from_a_relayed_server(node):
    net = provider_network()
    server = Server(net.nodes["node1"])
    vm = {"node1": "vm1", "node2": "vm2"}[node]
    net.must("node1", "ovn-nbctl set logical_switch net other_config:dhcp_relay_port=net-r1")
    net.must(
        "node1",
        "ovn-nbctl -- --id=@r create DHCP_Relay name=far servers=192.0.2.1 "
        "-- set logical_router_port r1-net dhcp_relay=@r",
    )
    settle(net)
    client = net.nodes[node].guests[vm].start_dhcp()
    for _ in range(50):
        net.world.run(0.2)
        server.tick()
    assert client.lease is not None and str(client.lease.interface) == "10.0.0.66/24"
    assert server.asked == [(RELAY.to_bytes(4, "big"), b"\0\x43\0\x43", kind, RELAY, 1) for kind in (1, 3)]
