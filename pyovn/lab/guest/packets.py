"""A common representation of guests' IPv4 and IPv6 packets, with fragmentation."""

from __future__ import annotations

from ipaddress import IPv4Address, IPv6Address, ip_address
from struct import Struct
from typing import NamedTuple

from pyovn.packet import ethernet, icmp6, ipv4, ipv6, tcp, udp
from pyovn.packet.checksum import checksum, pseudo_header
from pyovn.packet.malformed import Malformed

type Address = IPv4Address | IPv6Address

ICMP = ipv4.ICMP
ICMP6 = icmp6.PROTOCOL
HEADER = {4: 20, 6: 40}
"""Bytes of a header without options, by IP version."""
SMALLEST_MTU = {4: 576, 6: 1280}
_MORE = 0x2000
_WHOLE = 0x4000
_FRAGMENT = Struct("!BBHI")
_SUMMED = (tcp.PROTOCOL, udp.PROTOCOL, ICMP6)
"""Protocols whose checksum covers a pseudo-header."""


class Part(NamedTuple):
    """A fragment's offset and its "more fragments" flag."""

    offset: int
    more: bool


class Packet(NamedTuple):
    """A packet, or a fragment of one."""

    src: Address
    dst: Address
    proto: int
    payload: bytes
    ttl: int = 64
    ident: int = 0
    """The IP identification, which all fragments of a packet share."""
    part: Part | None = None
    whole: bool = True
    """IPv4's "don't fragment" bit."""
    fragment_size: int = 0
    """The longest payload among the fragments of a reassembled packet. A router keeps to it, because the sender knows
    the path's MTU.
    """


class TooLong(Exception):
    """The packet exceeds the MTU and must not be fragmented."""

    def __init__(self, mtu: int) -> None:
        super().__init__(f"message too long, mtu={mtu}")
        self.mtu = mtu


def is_bound(bound: Address | None, destination: Address) -> bool:
    """Whether a socket receives packets for `destination`: it is unbound, or bound to that address or to its family's
    wildcard address.
    """
    return bound in (None, destination) or (
        bound is not None and bound.is_unspecified and bound.version == destination.version
    )


def parse(kind: int, data: bytes, *, checked: bool = True) -> Packet:
    """Parse the IP packet in an Ethernet frame of type `kind`.

    Raises `Malformed` for invalid headers and, if `checked`, for a wrong L4 checksum.
    """
    packet = _parse4(data) if kind == ethernet.TYPE_IPV4 else _parse6(data)
    if checked and packet.part is None:
        verify(packet)
    return packet


def verify(packet: Packet) -> None:
    """Raise `Malformed` if the TCP, UDP or ICMPv6 checksum of an unfragmented packet is wrong.

    A UDP checksum of 0 is accepted.
    """
    src, dst, proto, payload = packet[:4]
    if proto not in _SUMMED or (proto == udp.PROTOCOL and payload[6:8] == b"\0\0"):
        return
    if checksum(payload, pseudo_header(int(src), int(dst), proto, len(payload))):
        raise Malformed(f"protocol {proto}", "the checksum is wrong")


def _parse4(data: bytes) -> Packet:
    packet = ipv4.parse(data)
    offset = (packet.fragment & 0x1FFF) * 8
    more = bool(packet.fragment & _MORE)
    part = Part(offset, more) if offset or more else None
    ends = IPv4Address(packet.src), IPv4Address(packet.dst)
    return Packet(*ends, packet.proto, packet.payload, packet.ttl, packet.ident, part, bool(packet.fragment & _WHOLE))


def _parse6(data: bytes) -> Packet:
    packet = ipv6.parse(data)
    ends = IPv6Address(packet.src), IPv6Address(packet.dst)
    at = 0
    kind = packet.first
    while kind in ipv6.EXTENSIONS and kind != ipv6.FRAGMENT and at < len(packet.extensions):
        kind = packet.extensions[at]
        at = at + packet.extensions[at + 1] * 8 + 8
    if kind != ipv6.FRAGMENT or at + _FRAGMENT.size > len(packet.extensions):
        return Packet(*ends, packet.proto, packet.payload, packet.hops)
    _, _, place, ident = _FRAGMENT.unpack_from(packet.extensions, at)
    return Packet(*ends, packet.proto, packet.payload, packet.hops, ident, Part(place & 0xFFF8, bool(place & 1)))


def build(packet: Packet, mtu: int, *, must_fit: bool = False) -> list[bytes]:
    """Encode a packet, and fragment it if it exceeds the MTU.

    With `must_fit`, raises `TooLong` instead of fragmenting.
    """
    version = packet.dst.version
    room = mtu - HEADER[version]
    if len(packet.payload) <= room and not packet.fragment_size:
        return [_build4(packet) if version == 4 else _build6(packet)]
    if must_fit:
        raise TooLong(mtu)
    step = (room if version == 4 else room - _FRAGMENT.size) & ~7
    if packet.fragment_size >= 8:
        step = min(step, packet.fragment_size & ~7)
    ends = [min(at + step, len(packet.payload)) for at in range(0, len(packet.payload), step)]
    pieces = [
        (at, packet.payload[at:end], end < len(packet.payload)) for at, end in zip([0, *ends], ends, strict=False)
    ]
    make = _build4 if version == 4 else _build6
    return [make(packet._replace(payload=payload, part=Part(at, more), whole=False)) for at, payload, more in pieces]


def _build4(packet: Packet) -> bytes:
    fragment = _WHOLE if packet.whole else 0
    if packet.part is not None:
        fragment = packet.part.offset // 8 | (_MORE if packet.part.more else 0)
    ends = int(packet.src), int(packet.dst)
    return ipv4.build(
        ipv4.Ipv4(*ends, packet.proto, packet.payload, packet.ttl, ident=packet.ident & 0xFFFF, fragment=fragment)
    )


def _build6(packet: Packet) -> bytes:
    whole = ipv6.Ipv6(int(packet.src), int(packet.dst), packet.proto, packet.payload, packet.ttl)
    if packet.part is not None:
        header = _FRAGMENT.pack(packet.proto, 0, packet.part.offset | packet.part.more, packet.ident)
        whole = whole._replace(first=ipv6.FRAGMENT, extensions=header)
    return ipv6.build(whole)


def address(text: str) -> Address:
    """Parse an IP address, ignoring a zone such as the `%vm1` of `fe80::1%vm1`. Raises ValueError if it is invalid."""
    return ip_address(text.partition("%")[0])
