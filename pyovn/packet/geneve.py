"""Geneve headers with options (RFC 8926). OVN's option has class 0x0102, type 0x80 and four bytes."""

from __future__ import annotations

from collections.abc import Iterator
from struct import Struct
from typing import NamedTuple

from pyovn.packet.malformed import Malformed

PORT = 6081
ETHERNET = 0x6558
"""The Geneve protocol type of an encapsulated Ethernet frame."""
OAM = 0x80
CRITICAL = 0x40
_HEADER = Struct("!BBHI")
_OPTION = Struct("!HBB")


class Option(NamedTuple):
    """A Geneve option.

    The top bit of `type` marks it as critical, and the length of `value` is a multiple of four bytes.
    """

    option_class: int
    type: int
    value: bytes


class Geneve(NamedTuple):
    """A Geneve header and the encapsulated payload."""

    vni: int
    payload: bytes
    options: tuple[Option, ...] = ()
    flags: int = 0
    protocol: int = ETHERNET


def parse(data: bytes) -> Geneve:
    """Parse a datagram's payload; `Malformed` for a wrong length or version."""
    if len(data) < _HEADER.size:
        raise Malformed("geneve", f"{len(data)} bytes are too short for a Geneve header")
    first, flags, protocol, word = _HEADER.unpack_from(data)
    end = _HEADER.size + (first & 0x3F) * 4
    if first >> 6 or end > len(data):
        raise Malformed(
            "geneve", f"bad version or length: version {first >> 6}, header length {end}, {len(data)} bytes received"
        )
    return Geneve(word >> 8, data[end:], tuple(_options(data[_HEADER.size : end])), flags & (OAM | CRITICAL), protocol)


def _options(data: bytes) -> Iterator[Option]:
    at = 0
    while at < len(data):
        option_class, kind, units = _OPTION.unpack_from(data, at)
        end = at + 4 + (units & 0x1F) * 4
        if end > len(data):
            raise Malformed("geneve", f"an option is cut off: it needs {end} bytes, but there are {len(data)}")
        yield Option(option_class, kind, data[at + 4 : end])
        at = end


def build(packet: Geneve) -> bytes:
    """Encode a Geneve packet as a UDP payload."""
    options = b"".join(_OPTION.pack(o.option_class, o.type, len(o.value) // 4) + o.value for o in packet.options)
    assert len(options) % 4 == 0 and len(options) <= 252, "options fill whole words"
    return _HEADER.pack(len(options) // 4, packet.flags, packet.protocol, packet.vni << 8) + options + packet.payload
