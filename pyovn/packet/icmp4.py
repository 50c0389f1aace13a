"""ICMP for IPv4 (RFC 792): echoes and errors."""

from __future__ import annotations

from struct import Struct
from typing import NamedTuple

from pyovn.packet.checksum import checksum
from pyovn.packet.malformed import Malformed

ECHO_REPLY = 0
UNREACHABLE = 3
ECHO_REQUEST = 8
TIME_EXCEEDED = 11
_HEADER = Struct("!BBHI")


class Icmp4(NamedTuple):
    """An ICMP message.

    `rest` is the header's second 32-bit word: an echo's identifier and sequence number, or an error's MTU or 0.
    """

    type: int
    code: int
    rest: int
    payload: bytes


def echo(kind: int, ident: int, sequence: int, payload: bytes) -> Icmp4:
    """An echo request or reply."""
    return Icmp4(kind, 0, ident << 16 | sequence, payload)


def parse(data: bytes) -> Icmp4:
    """Parse a message; `Malformed` if it is truncated or its checksum is wrong."""
    if len(data) < _HEADER.size:
        raise Malformed("icmp", f"{len(data)} bytes are too short for an ICMP message")
    if checksum(data):
        raise Malformed("icmp", "the checksum is wrong")
    kind, code, _, rest = _HEADER.unpack_from(data)
    return Icmp4(kind, code, rest, data[_HEADER.size :])


def build(message: Icmp4) -> bytes:
    kind, code, rest, payload = message
    return _HEADER.pack(kind, code, checksum(_HEADER.pack(kind, code, 0, rest) + payload), rest) + payload
