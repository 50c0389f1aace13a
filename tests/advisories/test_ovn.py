"""Vulnerabilities of OVN, tried by a VM in the lab."""

from __future__ import annotations

import re
from ipaddress import IPv4Address, IPv6Address

import pytest

from pyovn.controller.pinctrl.dispatch import PACKET_INS
from pyovn.controller.pinctrl.icmp import icmp_error
from pyovn.lab.network import Network
from pyovn.packet import bfd, ethernet, ipv4, ipv6, udp
from pyovn.packet.ethernet import Ethernet
from pyovn.packet.ipv4 import Ipv4
from pyovn.packet.ipv6 import Ipv6
from pyovn.packet.udp import Udp
from tests.lab.provider import provider_network, settle

VM1_MAC = 0x020000000001
VM2_MAC = 0x020000000002
ROUTER_MAC = 0x020000000101
VM1 = int(IPv4Address("10.0.0.1"))
VM2 = int(IPv4Address("10.0.0.2"))
VM1_IPV6 = int(IPv6Address("fd00::1"))
TCP = 6
UDP = 17


@pytest.fixture
def net() -> Network:
    """`vm1` on node1 and `vm2` on node2 share the switch `net`."""
    return provider_network()


def nbctl(net: Network, line: str) -> None:
    net.must("node1", f"ovn-nbctl {line}")
    settle(net)


def send(net: Network, *frames: bytes, to: int = 1) -> list[bytes]:
    """Let vm1 send frames, and return the frames that OVN then delivers to the VM with the number `to`."""
    heard = []

    def tap(device: str, frame: bytes) -> None:
        if device == f"vm{to}" and ethernet.parse(frame).src != VM1_MAC + to - 1:
            heard.append(frame)

    taps = net.nodes[f"node{to}"].taps
    taps.append(tap)
    for frame in frames:
        net.nodes["node1"].inject("vm1", frame)
    net.world.run(0.05)
    taps.remove(tap)
    return heard


def udp4(datagram: Udp, *, mac: int = VM2_MAC, destination: int = VM2, ttl: int = 64) -> bytes:
    packet = Ipv4(VM1, destination, UDP, udp.build(datagram, VM1, destination), ttl=ttl)
    return ethernet.build(Ethernet(mac, VM1_MAC, ethernet.TYPE_IPV4, ipv4.build(packet)))


def udp6(datagram: Udp, *, mac: int, destination: str, hops: int = 64) -> bytes:
    number = int(IPv6Address(destination))
    packet = Ipv6(VM1_IPV6, number, UDP, udp.build(datagram, VM1_IPV6, number), hops=hops)
    return ethernet.build(Ethernet(mac, VM1_MAC, ethernet.TYPE_IPV6, ipv6.build(packet)))


def test_cve_2023_3153_control_plane_protection_limits_packets_to_the_service_monitor(net):
    """No meter could limit the packets that a VM sent to ovn-controller through the health checks' MAC address."""
    mac = net.must("node1", "ovn-nbctl get NB_Global . options:svc_monitor_mac").strip('"\n')
    segment = Ipv4(VM1, VM2, TCP, bytes(12) + b"\x50\x12" + bytes(6))
    frame = ethernet.build(Ethernet(int(mac.replace(":", ""), 16), VM1_MAC, ethernet.TYPE_IPV4, ipv4.build(segment)))

    def received_of_100() -> int:
        before = PACKET_INS.count
        send(net, *[frame] * 100)
        return PACKET_INS.count - before

    assert received_of_100() == 100
    nbctl(net, "meter-add slow drop 5 pktps 5 -- copp-add policy svc-monitor slow -- ls-copp-add policy net")
    assert 0 < received_of_100() <= 10


def test_cve_2024_2182_vm_cannot_end_the_bfd_session_between_two_hosts(net):
    """The receiving host took a VM's BFD packet for one of the tunnel's own session, and gateways failed over."""
    nbctl(net, "lrp-set-gateway-chassis r1-up node2 1")
    net.world.run(5)

    def session() -> str:
        return net.must("node2", "ovs-appctl bfd/show")

    assert "Local Session State: up" in session()
    discriminator = int(re.search(r"Local Discriminator: (\w+)", session())[1], 16)
    control = bfd.build(bfd.Bfd(bfd.DOWN, 3, 1, discriminator, 100_000, 100_000))
    frame = udp4(Udp(49152, bfd.PORT, control), ttl=255)
    assert frame in send(net, frame, to=2)
    assert "Local Session State: up" in session()


def test_cve_2025_0650_udp_from_port_53_does_not_pass_the_acls_of_a_switch_with_dns_records(net):
    """The flow that lets OVN's own DNS replies pass the `to-lport` ACLs matched any datagram from port 53."""
    nbctl(net, "-- --id=@dns create DNS records:web=10.0.0.9 -- add Logical_Switch net dns_records @dns")
    frame = udp4(Udp(53, 5000, b"data"))
    assert frame in send(net, frame, to=2)

    nbctl(net, "acl-add net to-lport 1000 udp drop")
    assert frame not in send(net, frame, to=2)
    query = bytes.fromhex("123401000001000000000000") + b"\3web\0\0\1\0\1"
    replies = send(net, udp4(Udp(5000, 53, query)))
    assert any(reply.endswith(IPv4Address("10.0.0.9").packed) for reply in replies)


EXPIRING = {
    "IPv4": (udp4(Udp(1, 2, b"data"), mac=ROUTER_MAC, destination=int(IPv4Address("192.0.2.1")), ttl=1), 16),
    "IPv6": (udp6(Udp(1, 2, b"data"), mac=ROUTER_MAC, destination="2001:db8:1::1", hops=1), 18),
}
"""A packet whose TTL ends at the router, and the offset of its IP length."""


@pytest.mark.parametrize("version", EXPIRING)
def test_cve_2026_5265_icmp_error_quotes_only_bytes_that_the_vm_sent(net, version):
    """An ICMP error quoted as many bytes as the IP header claimed, and so revealed ovn-controller's memory."""
    frame, length_at = EXPIRING[version]
    (error,) = send(net, frame)
    assert error.endswith(frame[14:])

    too_long = frame[:length_at] + (500).to_bytes(2) + frame[length_at + 2 :]
    assert not send(net, too_long)
    # The switch may drop that frame already, so ovn-controller gets it directly too.
    assert icmp_error(frame) is not None
    assert icmp_error(too_long) is None


def test_cve_2026_5367_dhcpv6_reply_repeats_only_bytes_that_the_vm_sent(net):
    """The reply repeated as many bytes of the client ID as the option claimed, and so revealed the same memory."""
    nbctl(
        net,
        """-- --id=@dhcp create DHCP_Options 'cidr="fd00::/64"' 'options:server_id="02:00:00:00:01:01"' """
        "-- set Logical_Switch_Port p1 dhcpv6_options=@dhcp",
    )
    client_id = bytes.fromhex("00030001020000000001")

    def replies_to_solicit(claimed_length: int) -> list[bytes]:
        message = b"\1abc" + b"\0\1" + claimed_length.to_bytes(2) + client_id
        frames = send(net, udp6(Udp(546, 547, message), mac=0x333300010002, destination="ff02::1:2"))
        return [frame for frame in frames if frame[54:56] == (547).to_bytes(2)]

    (reply,) = replies_to_solicit(len(client_id))
    assert client_id in reply
    assert not replies_to_solicit(500)
    assert replies_to_solicit(len(client_id)) == [reply]
