"""Parses a frame into its key, like `pyovn.packet.flow`: a protocol layer is parsed only if its length field fits in
the frame.

The frame is only read. Its headers are not even linearized, which would break a GSO buffer that is segmented along its
fragment list.
"""

from __future__ import annotations

from pyovn.ebpf.language import Struct, clear, i64, separate, sizeof, swap16, view
from pyovn.packet import flow
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, ETH_QINQ, ETH_VLAN, ICMP, ICMPV6, IGMP, SCTP, TCP, UDP
from pyovn.packet.slot import FRAG_ANY, FRAG_LATER, VLAN_PRESENT
from pyovn.vswitch.datapath.ebpf.program.headers import (
    Arp,
    Ethernet,
    Extension,
    Icmp,
    Ipv4,
    Ipv6,
    NdOption,
    Number,
    Ports,
    Snap,
    Tcp,
    Vlan,
)
from pyovn.vswitch.datapath.ebpf.program.key import Layers, Mac, Neighbor, Packet, Tag, Tuple
from pyovn.vswitch.datapath.ebpf.program.settings import SETTINGS
from pyovn.vswitch.datapath.ebpf.program.skb import Skb
from pyovn.vswitch.datapath.ebpf.program.tuples import NO_TYPE, counterpart, has_ports, is_error, is_icmp

_HOP_BY_HOP = 0
_ROUTING = 43
FRAGMENT = 44
_AUTHENTICATION = 51
_DESTINATION_OPTIONS = 60

# The limits for extension headers and ND options; more do not fit into 1,500 bytes. A packet with more extension
# headers counts as having no valid IP header.
_MAX_EXTENSIONS = 192
_MAX_ND_OPTIONS = 192

_MIN_ETH_TYPE = 0x600
_BOTTOM_OF_STACK = 0x100
_NEXT_HEADER_AT = 6
_SOLICITATION = 135
_ADVERTISEMENT = 136


class Cursor(Struct):
    """A position in a chain of headers or options."""

    at: i64
    end: i64
    protocol: i64
    frag: i64


@separate
def parse(skb: Skb, packet: Packet) -> bool:
    """Fill in the header fields of the current key, which must be zero, for the frame at `layers.l2`.

    False for a runt.
    """
    headers = packet.current.key.headers
    if skb.load_bytes(packet.layers.l2, headers, sizeof(Ethernet)):
        return False
    packet.layers.l3 = sizeof(Ethernet)
    packet.length = skb.length + packet.layers.rest - packet.layers.l2
    if skb.vlan_present or headers.eth_type < _MIN_ETH_TYPE or headers.eth_type in (ETH_VLAN, ETH_QINQ):
        _tags_and_snap(skb, packet)
    eth_type = headers.eth_type
    if eth_type == ETH_IPV4:
        _ipv4(skb, packet)
    elif eth_type == ETH_IPV6:
        _ipv6(skb, packet)
    elif eth_type in (flow.ETH_ARP, flow.ETH_RARP):
        _arp(skb, packet)
    elif eth_type in (flow.ETH_MPLS, flow.ETH_MPLS_MULTICAST):
        _mpls(skb, packet)
    if packet.layers.l4:
        _transport(skb, packet)
    packet.wire = headers
    return True


def parse_again(skb: Skb, packet: Packet) -> bool:
    """Like `parse`, for a frame that `fragments.become_head` has turned from a fragment into the start of the
    reassembled packet.
    """
    key = packet.current.key
    rest = packet.layers.rest
    key.frag = 0
    key.nd_options_type = 0
    clear(key.headers)
    clear(key.neighbor)
    clear(packet.current.quote)
    clear(packet.layers)
    packet.layers.rest = rest
    packet.validity = 0
    return parse(skb, packet)


def l3_of(layers: Layers) -> int:
    """The offset of the network header in the buffer."""
    return layers.l2 + layers.l3


def _tags_and_snap(skb: Skb, packet: Packet) -> None:
    headers = packet.current.key.headers
    if skb.vlan_present:
        headers.outer_tag = Tag(swap16(skb.vlan_proto), skb.vlan_tci | VLAN_PRESENT)
        packet.length += sizeof(Vlan)
        vlan = Vlan()
        has_second = SETTINGS[0].vlan_limit > 1 and headers.eth_type in (ETH_VLAN, ETH_QINQ)
        if has_second and not skb.load_bytes(l3_of(packet.layers), vlan, sizeof(vlan)):
            headers.inner_tag = Tag(headers.eth_type, vlan.tci | VLAN_PRESENT)
            headers.eth_type = vlan.type
            packet.layers.l3 += sizeof(vlan)
    if headers.eth_type < _MIN_ETH_TYPE:
        headers.eth_type = flow.ETH_NONE
        snap = Snap()
        skb.load_bytes(l3_of(packet.layers), snap, sizeof(snap))
        if snap.first == 0xAAAA0300 and not snap.rest and snap.type >= _MIN_ETH_TYPE:
            headers.eth_type = snap.type
            packet.layers.l3 += sizeof(snap)


def _mpls(skb: Skb, packet: Packet) -> None:
    entry = Number()
    for index in range(3):
        skb.load_bytes(l3_of(packet.layers) + index * sizeof(entry), entry, sizeof(entry))
        packet.current.key.mpls[index] = entry.value
        if entry.value & _BOTTOM_OF_STACK:
            break


def _arp(skb: Skb, packet: Packet) -> None:
    key = packet.current.key
    arp = Arp()
    skb.load_bytes(l3_of(packet.layers), arp, sizeof(arp))
    if arp.hardware == 1 and arp.protocol == ETH_IPV4 and arp.sizes == 0x0604:
        key.headers.ends.src.low = arp.spa_high << 16 | arp.spa_low
        key.headers.ends.dst.low = arp.tpa
        key.headers.ends.protocol = arp.operation if arp.operation <= 0xFF else 0
        key.neighbor.sha = arp.sha
        key.neighbor.tha = arp.tha


def _ipv4(skb: Skb, packet: Packet) -> None:
    key = packet.current.key
    at = l3_of(packet.layers)
    ip = Ipv4()
    skb.load_bytes(at, ip, sizeof(ip))
    size = (ip.version & 0xF) * 4
    # With BIG TCP, the length field is 0.
    length = ip.length if ip.length or not skb.gso_size else skb.length - at
    if size < sizeof(ip) or size > length or at + length > skb.length + packet.layers.rest:
        return
    _take_ipv4(key.headers.ends, ip)
    key.headers.tos = ip.tos
    key.headers.ttl = ip.ttl
    packet.layers.end = length
    if ip.fragment & 0x1FFF:
        key.frag = FRAG_ANY | FRAG_LATER
        return
    if ip.fragment & 0x2000:
        key.frag = FRAG_ANY
    packet.layers.l4 = size


def _take_ipv4(ends: Tuple, ip: Ipv4) -> None:
    ends.src.low = ip.src
    ends.dst.low = ip.dst
    ends.protocol = ip.protocol
    ends.family = 4


@separate
def _ipv6(skb: Skb, packet: Packet) -> None:
    key = packet.current.key
    at = l3_of(packet.layers)
    ip = Ipv6()
    skb.load_bytes(at, ip, sizeof(ip))
    length = sizeof(ip) + ip.length if ip.length or not skb.gso_size else skb.length - at
    if at + length > skb.length + packet.layers.rest:
        return
    key.headers.ends.src = ip.src
    key.headers.ends.dst = ip.dst
    cursor = Cursor(at + sizeof(ip), at + length, ip.protocol)
    if _is_extension(ip.protocol) and not _skip_extensions(skb, cursor):
        return
    key.headers.ends.protocol = cursor.protocol
    key.headers.ends.family = 6
    key.headers.ipv6_label = ip.first & 0xFFFFF
    key.headers.tos = ip.first >> 20
    key.headers.ttl = ip.ttl
    key.frag = cursor.frag
    packet.layers.end = length
    if not cursor.frag & FRAG_LATER:
        packet.layers.l4 = cursor.at - at


def _is_extension(protocol: int) -> bool:
    return protocol in (_HOP_BY_HOP, _ROUTING, FRAGMENT, _AUTHENTICATION, _DESTINATION_OPTIONS)


_INVALID, _DONE, _MORE = range(3)


@separate
def _skip_extensions(skb: Skb, cursor: Cursor) -> bool:
    """Skip the extension headers; False if they are truncated."""
    for _ in range(_MAX_EXTENSIONS):
        outcome = _skip_extension(skb, cursor)
        if outcome != _MORE:
            return outcome == _DONE
    return False


@separate
def find_fragment_header(skb: Skb, cursor: Cursor) -> int:
    """Advance `cursor` from an IPv6 header to its first fragment header.

    Returns the offset of the Next Header byte that points to the fragment header, or 0 if there is none.
    """
    named_at = cursor.at + _NEXT_HEADER_AT
    first = Extension()
    skb.load_bytes(named_at, first, sizeof(first))
    cursor.protocol = first.protocol
    cursor.at += sizeof(Ipv6)
    for _ in range(_MAX_EXTENSIONS):
        if cursor.protocol == FRAGMENT:
            return named_at
        named_at = cursor.at
        if _skip_extension(skb, cursor) != _MORE:
            break
    return 0


@separate
def _skip_extension(skb: Skb, cursor: Cursor) -> int:
    header = Extension()
    if cursor.at + 8 > cursor.end or skb.load_bytes(cursor.at, header, sizeof(header)):
        return _INVALID
    if cursor.protocol != FRAGMENT:
        cursor.at += (header.length + 2) * 4 if cursor.protocol == _AUTHENTICATION else (header.length + 1) * 8
    elif header.fragment & 0xFFF8:
        cursor.frag = FRAG_ANY | FRAG_LATER
        return _DONE
    else:
        cursor.at += 8
        # An atomic fragment is a whole packet (RFC 6946).
        if header.fragment:
            cursor.frag = FRAG_ANY
    cursor.protocol = header.protocol
    if cursor.at > cursor.end:
        return _INVALID
    return _MORE if _is_extension(header.protocol) else _DONE


def _transport(skb: Skb, packet: Packet) -> None:
    headers = packet.current.key.headers
    layers = packet.layers
    protocol = headers.ends.protocol
    room = layers.end - layers.l4
    tcp = Tcp()
    if protocol == TCP:
        skb.load_bytes(l3_of(layers) + layers.l4, tcp, sizeof(tcp))
        size = (tcp.flags >> 12) * 4
        if 20 <= size <= room:
            _take_ports(headers.ends, tcp.ports)
            headers.tcp_flags = tcp.flags & 0xFFF
            layers.payload = layers.l4 + size
    elif protocol in (UDP, SCTP):
        size = 8 if protocol == UDP else 12
        if size <= room and not skb.load_bytes(l3_of(layers) + layers.l4, tcp.ports, sizeof(Ports)):
            _take_ports(headers.ends, tcp.ports)
            layers.payload = layers.l4 + size
    elif protocol in (ICMP, IGMP, ICMPV6) and room >= sizeof(Icmp):
        _icmp(skb, packet)


def _take_ports(ends: Tuple, ports: Ports) -> None:
    ends.sport = ports.src
    ends.dport = ports.dst


@separate
def _icmp(skb: Skb, packet: Packet) -> None:
    key = packet.current.key
    layers = packet.layers
    icmp = Icmp()
    skb.load_bytes(l3_of(layers) + layers.l4, icmp, sizeof(icmp))
    key.headers.ends.sport = icmp.type
    key.headers.ends.dport = icmp.code
    key.headers.identifier = icmp.rest >> 16
    layers.payload = layers.l4 + sizeof(icmp)
    if is_error(key.headers.ends.protocol, icmp.type):
        if not _quote(skb, packet):
            clear(packet.current.quote)
        packet.wire_quote = packet.current.quote
    elif key.headers.ends.protocol == ICMPV6 and icmp.type in (_SOLICITATION, _ADVERTISEMENT) and not icmp.code:
        key.neighbor.reserved = icmp.rest
        _neighbor_discovery(skb, packet)


def _neighbor_discovery(skb: Skb, packet: Packet) -> None:
    """Parse the target and link-layer options of a neighbor solicitation or advertisement (RFC 4861, 4.3 and 4.4)."""
    key = packet.current.key
    start = l3_of(packet.layers) + packet.layers.payload
    cursor = Cursor(start + sizeof(key.neighbor.target), l3_of(packet.layers) + packet.layers.end)
    if cursor.at > cursor.end:
        return
    skb.load_bytes(start, key.neighbor.target, sizeof(key.neighbor.target))
    for _ in range(_MAX_ND_OPTIONS):
        if _nd_option(skb, cursor, key.neighbor) != _MORE:
            break
    key.nd_options_type = cursor.protocol


@separate
def _nd_option(skb: Skb, cursor: Cursor, neighbor: Neighbor) -> int:
    option = NdOption()
    skb.load_bytes(cursor.at, option, sizeof(option))
    cursor.at += option.units * 8
    if not option.units or cursor.at > cursor.end:
        return _DONE
    if option.units != 1 or option.type not in (1, 2):
        return _MORE
    if (neighbor.sha if option.type == 1 else neighbor.tha) != Mac():
        # Clear all ND fields, because a duplicate option makes them invalid.
        neighbor.sha = Mac()
        neighbor.tha = Mac()
        clear(neighbor.target)
        return _INVALID
    if option.type == 1:
        neighbor.sha = option.address
    else:
        neighbor.tha = option.address
    if not cursor.protocol:
        cursor.protocol = option.type
    return _MORE


@separate
def _quote(skb: Skb, packet: Packet) -> bool:
    """Parse the packet quoted in an ICMP error.

    Returns False if it lacks the first 8 transport bytes (RFC 1122, 3.2.2).
    """
    quote = packet.current.quote
    l3 = l3_of(packet.layers)
    cursor = Cursor(l3 + packet.layers.payload, l3 + packet.layers.end)
    ip = Ipv6()
    if packet.current.key.headers.ends.family == 4:
        ip4 = view(ip, Ipv4)
        skb.load_bytes(cursor.at, ip4, sizeof(ip4))
        if ip4.version & 0xF < 5 or ip4.fragment & 0x1FFF:
            return False
        _take_ipv4(quote, ip4)
        cursor.at += (ip4.version & 0xF) * 4
    else:
        skb.load_bytes(cursor.at, ip, sizeof(ip))
        cursor.at += sizeof(ip)
        cursor.protocol = ip.protocol
        if (_is_extension(ip.protocol) and not _skip_extensions(skb, cursor)) or cursor.frag & FRAG_LATER:
            return False
        quote.src = ip.src
        quote.dst = ip.dst
        quote.protocol = cursor.protocol
        quote.family = 6
    packet.layers.quote_l4 = cursor.at - l3
    icmp = view(ip, Icmp)
    if cursor.at + sizeof(icmp) > cursor.end or skb.load_bytes(cursor.at, icmp, sizeof(icmp)):
        return False
    if has_ports(quote.protocol):
        _take_ports(quote, view(icmp, Ports))
    elif is_icmp(quote.protocol):
        quote.sport = icmp.rest >> 16
        quote.dport = icmp.type
        return counterpart(quote.protocol, icmp.type) != NO_TYPE
    return True
