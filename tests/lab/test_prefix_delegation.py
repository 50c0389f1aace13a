"""DHCPv6 prefix delegation from a server on the physical network to a router's ports."""

from __future__ import annotations

import pytest

from pyovn.controller.pinctrl.dhcp6 import format_option, parse_options
from pyovn.controller.pinctrl.frame import UDP, ethernet, ipv6, with_checksum
from pyovn.packet.checksum import pseudo_header
from tests.lab.provider import provider_network

pytestmark = pytest.mark.long

ANSWERS = {1: 2, 3: 7, 5: 7, 6: 7}
OWN = 0xFE80 << 112 | 0x99
MAC = bytes.fromhex("020000000099")


class Server:
    """A DHCPv6 server that delegates a prefix for 100 seconds to each port, chosen by the port's MAC address."""

    def __init__(self, net, node):
        self.net = net
        self.node = net.nodes[node]
        self.asked = []
        self.answers = []
        self.node.taps.append(self.hear)

    def hear(self, device, frame):
        """Record a DHCPv6 request, and queue the reply."""
        if (
            device != "ens9"
            or frame[12:14] != b"\x86\xdd"
            or frame[20] != 17
            or frame[56:58] != (547).to_bytes(2, "big")
        ):
            return
        options = dict(parse_options(frame[66:]))
        self.asked.append((frame[62], options[1][-6:].hex()))
        prefix = bytes((0x20, 0x01, 0x0D, 0xB8, 0, options[1][-2])) + bytes(10)
        given = format_option(26, (80).to_bytes(4, "big") + (100).to_bytes(4, "big") + b"\x40" + prefix)
        association = options[25][:4] + (40).to_bytes(4, "big") + (64).to_bytes(4, "big") + given
        reply_options = {1: options[1], 2: b"\0\3\0\1me", 25: association}
        body = (
            bytes((ANSWERS[frame[62]],))
            + frame[63:66]
            + b"".join(format_option(*option) for option in reply_options.items())
        )
        to = int.from_bytes(frame[22:38], "big")
        length = 8 + len(body)
        datagram = b"\x02\x23\x02\x22" + length.to_bytes(2, "big") + b"\0\0" + body
        datagram = with_checksum(datagram, 6, pseudo_header(OWN, to, UDP, length))
        self.answers.append(ethernet(frame[6:12], MAC, 0x86DD, ipv6(OWN, to, UDP, datagram)))

    def run(self, seconds):
        """Advance simulated time, and send the queued replies every 0.2 s."""
        for _ in range(int(5 * seconds)):
            self.net.world.run(0.2)
            answers, self.answers = self.answers, []
            for frame in answers:
                self.node.inject("ens9", frame)


def prefix(net, port):
    """The `ipv6_prefix` column of a logical router port."""
    return net.must("node1", f"ovn-nbctl --bare --columns=ipv6_prefix list Logical_Router_Port {port}").strip()


@pytest.mark.essential(step=2)
@pytest.mark.parametrize("gateway", ["port", "router"])
def test_router_ports_get_delegated_prefixes_and_renew_them(gateway):
    net = provider_network()
    if gateway == "router":
        net.must(
            "node1",
            "ovn-nbctl clear logical_router_port r1-up gateway_chassis -- set logical_router r1 options:chassis=node1",
        )
    server = Server(net, "node1")
    net.must("node1", "ovn-nbctl set logical_router_port r1-up options:prefix_delegation=true options:prefix=true")
    net.must("node1", "ovn-nbctl set logical_router_port r1-net options:prefix=true")
    server.run(5)
    assert (prefix(net, "r1-up"), prefix(net, "r1-net")) == ("2001:db8:2::/64", "2001:db8:1::/64")
    assert {mac for _, mac in server.asked} == {"020000000201", "020000000101"}
    server.run(200)
    kinds = [kind for kind, mac in server.asked if mac == "020000000101"]
    assert kinds[:2] == [1, 3] and set(kinds[2:]) == {5} and len(kinds) >= 6


def test_new_gateway_chassis_requests_the_same_delegated_prefix():
    net = provider_network()
    servers = {node: Server(net, node) for node in net.nodes}
    net.must("node1", "ovn-nbctl lrp-set-gateway-chassis r1-up node2 10 -- lrp-set-gateway-chassis r1-up node1 20")
    net.must("node1", "ovn-nbctl set logical_router_port r1-up options:prefix_delegation=true options:prefix=true")
    servers["node1"].run(5)
    before = net.must("node1", "ovn-sbctl get Port_Binding r1-up options:ipv6_ra_pd_list")
    assert servers["node1"].asked and not servers["node2"].asked
    net.must("node1", "ovn-nbctl lrp-set-gateway-chassis r1-up node2 30")
    servers["node2"].run(5)
    assert [kind for kind, _ in servers["node2"].asked] == [1, 3]
    assert net.must("node1", "ovn-sbctl get Port_Binding r1-up options:ipv6_ra_pd_list") == before


def test_prefix_is_withdrawn_when_its_lease_ends_and_returns_with_the_server():
    net = provider_network()
    server = Server(net, "node1")
    net.must("node1", "ovn-nbctl set logical_router_port r1-up options:prefix_delegation=true")
    net.must("node1", "ovn-nbctl set logical_router_port r1-net options:prefix=true ipv6_ra_configs:address_mode=slaac")
    net.must("node1", "ovn-nbctl set logical_router_port r1-net ipv6_ra_configs:send_periodic=true")

    def uses() -> list[bool]:
        advertised = net.must("node1", "ovn-sbctl get Port_Binding r1-net options:ipv6_ra_prefixes")
        return ["2001:db8:1::/64" in text for text in (prefix(net, "r1-net"), advertised)]

    server.run(5)
    net.world.run(90)
    assert uses() == [True, True]
    net.world.run(10)
    assert uses() == [False, False]
    server.run(10)
    assert uses() == [True, True]
