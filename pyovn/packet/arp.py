"""ARP for IPv4 over Ethernet (RFC 826)."""

from __future__ import annotations

from struct import Struct
from typing import NamedTuple

from pyovn.packet.malformed import Malformed

REQUEST = 1
REPLY = 2
_HEADER = Struct("!HHBBH6s4s6s4s")


class Arp(NamedTuple):
    """An ARP message; hardware addresses (48 bits) and protocol addresses (32 bits) are numbers."""

    op: int
    sha: int
    spa: int
    tha: int
    tpa: int


def parse(data: bytes) -> Arp:
    """Parse an ARP message; padding is ignored. Raises `Malformed` if it is truncated or not for IPv4 over Ethernet."""
    if len(data) < _HEADER.size:
        raise Malformed("arp", f"{len(data)} bytes are too short for an ARP message")
    hardware, protocol, hardware_len, protocol_len, op, sha, spa, tha, tpa = _HEADER.unpack_from(data)
    if (hardware, protocol, hardware_len, protocol_len) != (1, 0x0800, 6, 4):
        raise Malformed("arp", "the ARP message is not for IPv4 over Ethernet")
    return Arp(op, *(int.from_bytes(address, "big") for address in (sha, spa, tha, tpa)))


def build(message: Arp) -> bytes:
    op, sha, spa, tha, tpa = message
    return _HEADER.pack(
        1,
        0x0800,
        6,
        4,
        op,
        sha.to_bytes(6, "big"),
        spa.to_bytes(4, "big"),
        tha.to_bytes(6, "big"),
        tpa.to_bytes(4, "big"),
    )
