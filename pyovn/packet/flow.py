"""Extracts the fields that OpenFlow matches on from a frame, as Open vSwitch does.

Malformed headers yield no fields: a layer is parsed only if the frame has all the bytes that its header announces. All
fields above an invalid layer are zero.
"""

from __future__ import annotations

from struct import Struct
from typing import Final, NamedTuple

from pyovn.packet import slot

type PacketFields = list[int]
"""A packet's fields, often called a flow: one integer for each index ("slot") that `slot.py` defines. A field that the
packet lacks is 0.
"""

ETH_IPV4: Final = 0x0800
ETH_ARP: Final = 0x0806
ETH_VLAN: Final = 0x8100
ETH_RARP: Final = 0x8035
ETH_IPV6: Final = 0x86DD
ETH_MPLS: Final = 0x8847
ETH_MPLS_MULTICAST: Final = 0x8848
ETH_QINQ: Final = 0x88A8
ETH_NONE: Final = 0x05FF
"""The Ethernet type of an 802.3 frame without a SNAP header."""

ICMP: Final = 1
IGMP: Final = 2
TCP: Final = 6
UDP: Final = 17
ICMPV6: Final = 58
SCTP: Final = 132
_HOP_BY_HOP = 0
_ROUTING = 43
_FRAGMENT = 44
_AUTHENTICATION = 51
_DESTINATION_OPTIONS = 60

_MIN_ETH_TYPE = 0x600
"""A smaller number in the place of the Ethernet type is the length of an 802.3 frame."""
_SNAP = b"\xaa\xaa\x03\0\0\0"
_BOTTOM_OF_STACK = 0x100
_IPV4_OFFSET = 0x1FFF
_IPV4_MORE_OR_OFFSET = 0x3FFF
_IPV6_OFFSET = 0xFFF8
_NEIGHBOR_DISCOVERY = (135, 136)
"""The ICMPv6 types of a neighbor solicitation and advertisement."""
_SOURCE_LINK_ADDRESS = 1
_TARGET_LINK_ADDRESS = 2

_ETHERNET = Struct(">QIH")
_TAG = Struct(">HH")
_IPV4 = Struct(">BBH2xHBB2xII")
_IPV6 = Struct(">IHBBQQQQ")
_ARP = Struct(">HHBBHHIIHII")
_TWO_SHORTS = Struct(">HH")
_TCP = Struct(">HH8xH")
_TWO_BYTES = Struct(">BB")
_WORD = Struct(">I")

TAGS = (slot.VLAN_TCI, slot.VLAN_TCI1)
LABELS = (slot.MPLS_LSE, slot.MPLS_LSE1, slot.MPLS_LSE2)
"""The slots of VLAN tags and of MPLS labels, outermost first."""

_EMPTY: PacketFields = [0] * slot.SLOTS


class Layers(NamedTuple):
    """The offsets of a frame's layers in bytes; -1 if missing. `end` is the end of the IP packet."""

    l3: int = -1
    l4: int = -1
    end: int = -1


_NO_LAYERS = Layers()


def empty_flow() -> PacketFields:
    """A flow whose fields are all zero."""
    return _EMPTY.copy()


def parse_flow(frame: bytes, in_port: int = 0, vlan_limit: int = 1) -> PacketFields:
    """Extract the fields of an Ethernet frame; never raises.

    At most `vlan_limit` (1 or 2) VLAN tags are parsed, and a further tag's TPID becomes the Ethernet type.
    """
    flow = _EMPTY.copy()
    flow[slot.IN_PORT] = in_port
    dissect(frame, flow, vlan_limit)
    return flow


def dissect(frame: bytes, flow: PacketFields, vlan_limit: int = 1) -> Layers:
    """Parse the frame's headers into `flow`, whose header fields must be zero. Returns the offsets of the layers."""
    if len(frame) < 14:
        return _NO_LAYERS
    # The two addresses are read as eight and four bytes, because `struct` has no integer of six.
    high, low, eth_type = _ETHERNET.unpack_from(frame)
    flow[slot.ETH_DST] = high >> 16
    flow[slot.ETH_SRC] = (high & 0xFFFF) << 32 | low

    at = 14
    if eth_type in (ETH_VLAN, ETH_QINQ):
        at, eth_type = _parse_vlan_tags(frame, flow, vlan_limit)
    if eth_type < _MIN_ETH_TYPE:
        at, eth_type = _parse_snap(frame, at)
    flow[slot.ETH_TYPE] = eth_type

    if eth_type == ETH_IPV4:
        return _parse_ipv4(frame, flow, at)
    if eth_type == ETH_IPV6:
        return _parse_ipv6(frame, flow, at)
    if eth_type in (ETH_ARP, ETH_RARP):
        _parse_arp(frame, flow, at)
    elif eth_type in (ETH_MPLS, ETH_MPLS_MULTICAST):
        _parse_mpls(frame, flow, at)
    return Layers(at)


def _parse_vlan_tags(frame: bytes, flow: PacketFields, limit: int) -> tuple[int, int]:
    """Read up to `limit` VLAN tags into `flow`; returns the start of the payload and its Ethernet type."""
    at = 14
    # The caller has seen ETH_VLAN or ETH_QINQ. This stands for either, so the early return reads the frame's own type.
    eth_type = ETH_VLAN
    for place in TAGS[:limit]:
        if eth_type not in (ETH_VLAN, ETH_QINQ) or len(frame) < at + 4:
            return at, int.from_bytes(frame[at - 2 : at], "big")
        tci, eth_type = _TAG.unpack_from(frame, at)
        flow[place] = tci | slot.VLAN_PRESENT
        at += 4
    return at, eth_type


def _parse_snap(frame: bytes, at: int) -> tuple[int, int]:
    """Return the payload offset and Ethernet type of an 802.3 frame, from its SNAP header.

    Without one, the type is `ETH_NONE`.
    """
    if frame[at : at + 6] == _SNAP and len(frame) >= at + 8:
        eth_type = int.from_bytes(frame[at + 6 : at + 8], "big")
        if eth_type >= _MIN_ETH_TYPE:
            return at + 8, eth_type
    return at, ETH_NONE


def _parse_mpls(frame: bytes, flow: PacketFields, at: int) -> None:
    """Extract the first three entries of an MPLS label stack."""
    for place in LABELS:
        if len(frame) < at + 4:
            return
        (entry,) = _WORD.unpack_from(frame, at)
        flow[place] = entry
        at += 4
        if entry & _BOTTOM_OF_STACK:
            return


def labels_of(flow: PacketFields) -> list[int]:
    """The MPLS label stack entries in `flow`, outermost first. At most three are parsed."""
    if flow[slot.ETH_TYPE] not in (ETH_MPLS, ETH_MPLS_MULTICAST):
        return []
    entries = []
    for at in LABELS:
        entries.append(flow[at])
        if flow[at] & _BOTTOM_OF_STACK:
            break
    return entries


def _parse_arp(frame: bytes, flow: PacketFields, at: int) -> None:
    """ARP for IPv4 over Ethernet (RFC 826); anything else has no fields."""
    if len(frame) < at + 28:
        return
    hardware, protocol, mac_size, ip_size, op, sha, sha_low, spa, tha, tha_low, tpa = _ARP.unpack_from(frame, at)
    if (hardware, protocol, mac_size, ip_size) != (1, ETH_IPV4, 6, 4):
        return
    flow[slot.NW_SRC] = spa
    flow[slot.NW_DST] = tpa
    flow[slot.NW_PROTO] = op if op <= 0xFF else 0
    flow[slot.ARP_SHA] = sha << 32 | sha_low
    flow[slot.ARP_THA] = tha << 32 | tha_low


def _parse_ipv4(frame: bytes, flow: PacketFields, at: int) -> Layers:
    """Extract the IPv4 fields (RFC 791), if the header length and total length are consistent and fit in the frame."""
    if len(frame) < at + 20:
        return Layers(at)
    version, tos, total, fragment, ttl, protocol, src, dst = _IPV4.unpack_from(frame, at)
    header_size = (version & 0xF) * 4
    end = at + total
    if header_size < 20 or header_size > total or end > len(frame):
        return Layers(at)

    flow[slot.NW_SRC] = src
    flow[slot.NW_DST] = dst
    flow[slot.NW_TOS] = tos
    flow[slot.NW_TTL] = ttl
    flow[slot.NW_PROTO] = protocol
    if fragment & _IPV4_MORE_OR_OFFSET:
        if fragment & _IPV4_OFFSET:
            flow[slot.NW_FRAG] = slot.FRAG_ANY | slot.FRAG_LATER
            return Layers(at, -1, end)
        flow[slot.NW_FRAG] = slot.FRAG_ANY

    l4 = at + header_size
    _parse_transport(frame, flow, l4, end, protocol)
    return Layers(at, l4, end)


def _parse_ipv6(frame: bytes, flow: PacketFields, at: int) -> Layers:
    """Extract the IPv6 fields (RFC 8200), if the frame has the whole payload."""
    if len(frame) < at + 40:
        return Layers(at)
    word, length, protocol, hops, src, src_low, dst, dst_low = _IPV6.unpack_from(frame, at)
    l4 = at + 40
    end = l4 + length
    if end > len(frame):
        return Layers(at)

    flow[slot.IPV6_SRC] = src << 64 | src_low
    flow[slot.IPV6_DST] = dst << 64 | dst_low
    if protocol in _EXTENSIONS:
        l4, protocol, flow[slot.NW_FRAG] = _skip_extensions(frame, l4, end, protocol)
        if l4 < 0:
            return Layers(at)

    flow[slot.IPV6_LABEL] = word & 0xFFFFF
    flow[slot.NW_TOS] = word >> 20 & 0xFF
    flow[slot.NW_TTL] = hops
    flow[slot.NW_PROTO] = protocol
    if flow[slot.NW_FRAG] & slot.FRAG_LATER:
        return Layers(at, -1, end)
    _parse_transport(frame, flow, l4, end, protocol)
    return Layers(at, l4, end)


_EXTENSIONS = frozenset((_HOP_BY_HOP, _ROUTING, _FRAGMENT, _AUTHENTICATION, _DESTINATION_OPTIONS))


def _extension_size(protocol: int, length: int) -> int:
    """The length of an extension header in bytes."""
    if protocol == _FRAGMENT:
        return 8
    if protocol == _AUTHENTICATION:
        return (length + 2) * 4
    return (length + 1) * 8


def _skip_extensions(frame: bytes, at: int, end: int, protocol: int) -> tuple[int, int, int]:
    """Skip extension headers.

    Returns the start of the transport header (-1 if truncated), its protocol and the fragment bits.
    """
    fragment = 0
    while protocol in _EXTENSIONS:
        if at + 8 > end:
            return -1, 0, 0
        next_header = frame[at]
        size = _extension_size(protocol, frame[at + 1])
        if protocol == _FRAGMENT:
            offset_and_flags = int.from_bytes(frame[at + 2 : at + 4], "big")
            if offset_and_flags & _IPV6_OFFSET:
                return at + 8, _FRAGMENT, slot.FRAG_ANY | slot.FRAG_LATER
            # Do not mark an atomic fragment (offset 0, no more fragments) as a fragment, because it is a whole packet
            # (RFC 6946).
            if offset_and_flags:
                fragment = slot.FRAG_ANY
        at += size
        protocol = next_header
        if at > end:
            return -1, 0, 0
    return at, protocol, fragment


def fragment_header(frame: bytes, layers: Layers) -> int:
    """The offset of an IPv6 packet's fragment header; -1 if it has none."""
    at = layers.l3 + 40
    protocol = frame[layers.l3 + 6]
    while protocol in _EXTENSIONS and protocol != _FRAGMENT:
        size = _extension_size(protocol, frame[at + 1])
        protocol = frame[at]
        at += size
    return at if protocol == _FRAGMENT else -1


def _parse_transport(frame: bytes, flow: PacketFields, at: int, end: int, protocol: int) -> None:
    """Extract the transport ports, or the ICMP or IGMP type and code, if the header is complete."""
    size = end - at
    if protocol == TCP:
        if size >= 20:
            src, dst, flags = _TCP.unpack_from(frame, at)
            header_size = (flags >> 12) * 4
            if 20 <= header_size <= size:
                flow[slot.TP_SRC] = src
                flow[slot.TP_DST] = dst
                flow[slot.TCP_FLAGS] = flags & 0xFFF
    elif protocol == UDP:
        if size >= 8:
            flow[slot.TP_SRC], flow[slot.TP_DST] = _TWO_SHORTS.unpack_from(frame, at)
    elif protocol == SCTP:
        if size >= 12:
            flow[slot.TP_SRC], flow[slot.TP_DST] = _TWO_SHORTS.unpack_from(frame, at)
    elif size >= 8 and protocol in (ICMP, IGMP, ICMPV6):
        kind, code = _TWO_BYTES.unpack_from(frame, at)
        flow[slot.TP_SRC] = kind
        flow[slot.TP_DST] = code
        if protocol == ICMPV6 and code == 0 and kind in _NEIGHBOR_DISCOVERY:
            flow[slot.ND_RESERVED] = _WORD.unpack_from(frame, at + 4)[0]
            _parse_neighbor_discovery(frame, flow, at + 8, end)


def _parse_neighbor_discovery(frame: bytes, flow: PacketFields, at: int, end: int) -> None:
    """A neighbor solicitation's or advertisement's target and link-layer addresses (RFC 4861, 4.3 and 4.4)."""
    if end - at < 16:
        return
    target = int.from_bytes(frame[at : at + 16], "big")

    addresses = {_SOURCE_LINK_ADDRESS: 0, _TARGET_LINK_ADDRESS: 0}
    option = at + 16
    while option + 8 <= end:
        kind = frame[option]
        size = frame[option + 1] * 8
        if size == 0 or option + size > end:
            break
        if size == 8 and kind in addresses:
            if addresses[kind]:
                return  # Leave the target and addresses zero: a duplicate option invalidates them.
            addresses[kind] = int.from_bytes(frame[option + 2 : option + 8], "big")
            if not flow[slot.ND_OPTIONS_TYPE]:
                flow[slot.ND_OPTIONS_TYPE] = kind
        option += size

    flow[slot.ND_TARGET] = target
    flow[slot.ARP_SHA] = addresses[_SOURCE_LINK_ADDRESS]
    flow[slot.ARP_THA] = addresses[_TARGET_LINK_ADDRESS]
