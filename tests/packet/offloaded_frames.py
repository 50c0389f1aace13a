"""Frames whose checksum or segmentation is still pending."""

from __future__ import annotations

from pyovn.packet import ipv4, tcp, udp
from pyovn.packet import ipv6 as ip6
from pyovn.packet.checksum import pseudo_header
from pyovn.packet.offload import TCP_V4, TCP_V6, UDP_SEGMENTS, Offload
from tests.packet.frames import ethernet

A = 0x0A000001
B = 0x0A000002
A6 = 0xFD00 << 112 | 1
B6 = 0xFD00 << 112 | 2
PROTOCOLS = {6: 16, 17: 6}
"""The offset of the checksum in the transport header, keyed by IP protocol."""


def packet_of(version: int, protocol: int, payload: bytes) -> tuple[bytes, int]:
    """A frame with valid checksums, and the offset of its transport header."""
    ends = (A, B) if version == 4 else (A6, B6)
    if protocol == 6:
        body = tcp.build(tcp.Tcp(80, 5, 1000, 2, 0x18, 9, payload), *ends)
    else:
        body = udp.build(udp.Udp(68, 67, payload), *ends)
    if version == 4:
        return ethernet(0x0800, ipv4.build(ipv4.Ipv4(*ends, protocol, body, ident=7, fragment=0x4000))), 34
    return ethernet(0x86DD, ip6.build(ip6.Ipv6(*ends, protocol, body))), 54


def unfinished(version: int, protocol: int, payload: bytes, size: int = 0) -> tuple[bytes, Offload]:
    """A frame with a partial checksum, as a local sender with offloads produces it, and its `Offload`."""
    frame, l4 = packet_of(version, protocol, payload)
    at = l4 + PROTOCOLS[protocol]
    ends = (A, B) if version == 4 else (A6, B6)
    partial = pseudo_header(*ends, protocol, len(frame) - l4)
    kind = 0 if not size else UDP_SEGMENTS if protocol == 17 else TCP_V4 if version == 4 else TCP_V6
    return frame[:at] + partial.to_bytes(2, "big") + frame[at + 2 :], Offload(l4, PROTOCOLS[protocol], kind, size)
