"""ICMPv6 (RFC 4443) and neighbor discovery with its options (RFC 4861)."""

from __future__ import annotations

from collections.abc import Iterator
from struct import Struct
from typing import NamedTuple

from pyovn.packet.checksum import checksum, pseudo_header
from pyovn.packet.malformed import Malformed

PROTOCOL = 58
UNREACHABLE = 1
TOO_BIG = 2
TIME_EXCEEDED = 3
PARAMETER_PROBLEM = 4
ECHO_REQUEST = 128
ECHO_REPLY = 129
ROUTER_SOLICIT = 133
ROUTER_ADVERT = 134
NEIGHBOR_SOLICIT = 135
NEIGHBOR_ADVERT = 136
REDIRECT = 137
SOURCE_LINK, TARGET_LINK, PREFIX, REDIRECTED, MTU, RDNSS, DNSSL = 1, 2, 3, 4, 5, 25, 31
"""The types of neighbor discovery options."""
ROUTER, SOLICITED, OVERRIDE = 1 << 31, 1 << 30, 1 << 29
"""The flags of a neighbor advertisement."""
_HEADER = Struct("!BBHI")


class Icmp6(NamedTuple):
    """An ICMPv6 message. `rest` is the header's second 32-bit word: an echo's identifier and sequence number, or an
    advertisement's flags."""

    type: int
    code: int
    rest: int
    payload: bytes = b""


class Neighbor(NamedTuple):
    """The target and options of a solicitation or advertisement; options are (type, bytes after the length)."""

    target: int
    options: tuple[tuple[int, bytes], ...] = ()


def parse(data: bytes) -> Icmp6:
    """Parse a message; `Malformed` if it is truncated. `verify` checks the checksum."""
    if len(data) < _HEADER.size:
        raise Malformed("icmp6", f"{len(data)} bytes are too short for an ICMPv6 message")
    kind, code, _, rest = _HEADER.unpack_from(data)
    return Icmp6(kind, code, rest, data[_HEADER.size :])


def verify(data: bytes, src: int, dst: int) -> bool:
    """Whether the checksum is right for these addresses."""
    return checksum(data, pseudo_header(src, dst, PROTOCOL, len(data))) == 0


def build(message: Icmp6, src: int, dst: int) -> bytes:
    """The bytes of a message between two addresses, with its checksum."""
    kind, code, rest, payload = message
    blank = _HEADER.pack(kind, code, 0, rest) + payload
    return _HEADER.pack(kind, code, checksum(blank, pseudo_header(src, dst, PROTOCOL, len(blank))), rest) + payload


def parse_options(data: bytes) -> tuple[tuple[int, bytes], ...]:
    """Parse options; `Malformed` for one with length zero or beyond the end, as RFC 4861, 4.6 requires."""
    return tuple(_options(data))


def _options(data: bytes) -> Iterator[tuple[int, bytes]]:
    at = 0
    while at < len(data):
        size = data[at + 1] * 8 if at + 2 <= len(data) else 0
        if size == 0 or at + size > len(data):
            raise Malformed("nd", f"bad option length {size}, with {len(data) - at} bytes left")
        yield data[at], data[at + 2 : at + size]
        at += size


def build_options(options: tuple[tuple[int, bytes], ...]) -> bytes:
    """Options, each padded with zeros to a multiple of 8 bytes."""
    out = b""
    for kind, payload in options:
        units = (len(payload) + 9) // 8
        out += bytes((kind, units)) + payload.ljust(units * 8 - 2, b"\0")
    return out


def parse_neighbor(payload: bytes) -> Neighbor:
    """Parse the payload of a solicitation or advertisement; `Malformed` if it is invalid."""
    if len(payload) < 16:
        raise Malformed("nd", f"{len(payload)} bytes are too short for a target address")
    return Neighbor(int.from_bytes(payload[:16], "big"), parse_options(payload[16:]))


def build_neighbor(neighbor: Neighbor) -> bytes:
    """The payload of a solicitation or advertisement."""
    return neighbor.target.to_bytes(16, "big") + build_options(neighbor.options)
