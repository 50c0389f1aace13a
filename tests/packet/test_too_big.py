"""Which oversized packets get an ICMP "too big" error, and the contents of that error."""

import pytest

from pyovn.packet import ethernet, icmp4, icmp6, ipv4, ipv6
from pyovn.packet.too_big import too_big

A = 0x0A000001
B = 0x0A000002
A6 = 0xFD << 120 | 1
B6 = 0xFD << 120 | 2
DONT_FRAGMENT = 0x4000


def over_ipv4(vlan=None, mac=4, **changes):
    packet = ipv4.Ipv4(A, B, ipv4.UDP, bytes(1480), fragment=DONT_FRAGMENT)._replace(**changes)
    return ethernet.build(ethernet.Ethernet(mac, 2, ethernet.TYPE_IPV4, ipv4.build(packet), vlan))


def over_ipv6(**changes):
    packet = ipv6.Ipv6(A6, B6, ipv6.UDP, bytes(1460))._replace(**changes)
    return ethernet.build(ethernet.Ethernet(4, 2, ethernet.TYPE_IPV6, ipv6.build(packet)))


@pytest.mark.parametrize(("vlan", "mtu"), [(None, 1442), (7, 1438)])
def test_ipv4_gets_fragmentation_needed(vlan, mtu):
    frame = over_ipv4(vlan)
    link = ethernet.parse(too_big(frame, 1456))
    packet = ipv4.parse(link.payload)
    assert (link.dst, link.src, link.vlan, packet.src, packet.dst, len(link.payload)) == (2, 4, vlan, B, A, 576)
    assert icmp4.parse(packet.payload) == (3, 4, mtu, ethernet.parse(frame).payload[:548])


def test_ipv6_gets_packet_too_big():
    frame = over_ipv6()
    packet = ipv6.parse(ethernet.parse(too_big(frame, 1456)).payload)
    assert (packet.src, packet.dst) == (B6, A6) and icmp6.verify(packet.payload, B6, A6)
    assert icmp6.parse(packet.payload) == (2, 0, 1442, frame[14 : 14 + 1232])


UNANSWERED = {
    "may be fragmented": (over_ipv4(fragment=0), 1456),
    "a fragment": (over_ipv4(fragment=DONT_FRAGMENT | 0x2000), 1456),
    "an ICMP error": (over_ipv4(proto=ipv4.ICMP, payload=b"\3" + bytes(1479)), 1456),
    "an ICMPv6 error": (over_ipv6(proto=ipv6.ICMPV6, payload=b"\1" + bytes(1459)), 1456),
    "to a multicast address": (over_ipv4(dst=0xE0000005), 1456),
    "to the broadcast address": (over_ipv4(dst=0xFFFFFFFF), 1456),
    "to the Ethernet broadcast address": (over_ipv4(mac=ethernet.BROADCAST), 1456),
    "from the unspecified address": (over_ipv6(src=0), 1456),
    "below the minimum of IPv4": (over_ipv4(), 14 + 575),
    "below the minimum of IPv6": (over_ipv6(), 14 + 1279),
    "truncated": (over_ipv4()[:-1], 1456),
    "not IP": (bytes(12) + b"\x88\xb5" + bytes(1500), 1456),
}


@pytest.mark.parametrize(("frame", "longest"), UNANSWERED.values(), ids=UNANSWERED)
def test_exempt_packets_get_no_icmp_error(frame, longest):
    assert too_big(frame, longest) is None
