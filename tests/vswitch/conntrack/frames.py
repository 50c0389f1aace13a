"""Builds frames between hosts 1 to 255 of 10.0.0.0/24 or fc00::/120, so that one test can cover both
address families.
"""

from __future__ import annotations

from struct import pack

from pyovn.packet.checksum import checksum, pseudo_header
from tests.vswitch.board import ethernet

NETWORK = {4: 0x0A000000, 6: 0xFC00 << 112}
ECHO = {4: 8, 6: 128}
ECHO_REPLY = {4: 0, 6: 129}
HEADER, ADDRESS = {4: 20, 6: 40}, {4: 4, 6: 16}
"""The size in bytes of an IP header and of an address, by IP version."""


def ip(family: int, src: int, dst: int, protocol: int, payload: bytes) -> bytes:
    """An Ethernet frame with an IP packet between two host numbers."""
    ends = b"".join((NETWORK[family] | host).to_bytes(ADDRESS[family], "big") for host in (src, dst))
    if family == 6:
        return ethernet(2, 4, 0x86DD, pack(">IHBB", 6 << 28, len(payload), protocol, 64) + ends + payload)
    header = pack(">BBHHHBBH", 0x45, 0, 20 + len(payload), 7, 0, 64, protocol, 0) + ends
    return ethernet(2, 4, 0x0800, header[:10] + checksum(header).to_bytes(2, "big") + ends + payload)


def _whole(family: int, src: int, dst: int, protocol: int, payload: bytes, *, at: int) -> bytes:
    """Like `ip`, but fill in the transport checksum at offset `at` of the payload."""
    covered = (
        pseudo_header(NETWORK[family] | src, NETWORK[family] | dst, protocol, len(payload)) if protocol != 1 else 0
    )
    payload = payload[:at] + checksum(payload, covered).to_bytes(2, "big") + payload[at + 2 :]
    return ip(family, src, dst, protocol, payload)


def udp(family: int, src: int, dst: int, sport: int, dport: int) -> bytes:
    """A frame with a UDP datagram that has 20 bytes of payload."""
    return _whole(family, src, dst, 17, pack(">HHHH", sport, dport, 28, 0) + bytes(range(20)), at=6)


def tcp(
    family: int, src: int, dst: int, ports: tuple[int, int], flags: int, *, seq: int = 1, ack: int = 1, size: int = 0
) -> bytes:
    """A frame with a TCP segment that has `size` bytes of payload."""
    return _whole(
        family, src, dst, 6, pack(">HHIIBBHHH", *ports, seq, ack, 0x50, flags, 60000, 0, 0) + bytes(size), at=16
    )


def icmp(family: int, src: int, dst: int, kind: tuple[int, int], rest: bytes) -> bytes:
    """An ICMP message of this type and code."""
    return _whole(family, src, dst, 1 if family == 4 else 58, bytes((*kind, 0, 0)) + rest, at=2)
