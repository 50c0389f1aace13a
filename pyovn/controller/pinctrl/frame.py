"""Helpers to parse and build the Ethernet, IP and UDP headers of the packets that ovn-controller answers or sends."""

from __future__ import annotations

from pyovn.core.value import Value
from pyovn.packet.checksum import checksum, pseudo_header

ETHERNET = 14
ARP = 0x0806
IPV4 = 0x0800
IPV6 = 0x86DD
ICMP = 1
TCP = 6
UDP = 17
ICMPV6 = 58


class Ip(Value, frozen=True):
    """The parts of an IP packet in a frame: its header is at `at`, its payload from `data` to `end`."""

    version: int
    at: int
    data: int
    end: int
    protocol: int
    src: int
    dst: int


def ethernet_type(frame: bytes) -> int:
    """The Ethernet type of an untagged frame; 0 if it is too short."""
    return int.from_bytes(frame[12:14], "big") if len(frame) >= ETHERNET else 0


def parse_ip(frame: bytes) -> Ip | None:
    """Parse the IP packet in a frame; None if there is none or its lengths are inconsistent (RFC 791, RFC 8200)."""
    kind = ethernet_type(frame)
    if kind == IPV4 and len(frame) >= ETHERNET + 20:
        head = (frame[ETHERNET] & 0x0F) * 4
        total = int.from_bytes(frame[16:18], "big")
        if frame[ETHERNET] >> 4 != 4 or not 20 <= head <= total <= len(frame) - ETHERNET:
            return None
        src = int.from_bytes(frame[26:30], "big")
        dst = int.from_bytes(frame[30:34], "big")
        return Ip(4, ETHERNET, ETHERNET + head, ETHERNET + total, frame[23], src, dst)
    if kind == IPV6 and len(frame) >= ETHERNET + 40 and frame[ETHERNET] >> 4 == 6:
        end = ETHERNET + 40 + int.from_bytes(frame[18:20], "big")
        if end > len(frame):
            return None
        src = int.from_bytes(frame[22:38], "big")
        dst = int.from_bytes(frame[38:54], "big")
        return Ip(6, ETHERNET, ETHERNET + 40, end, frame[20], src, dst)
    return None


def ethernet(dst: bytes, src: bytes, kind: int, payload: bytes) -> bytes:
    return dst + src + kind.to_bytes(2, "big") + payload


def ipv4(src: int, dst: int, protocol: int, payload: bytes, *, ttl: int = 255, tos: int = 0) -> bytes:
    """An IPv4 packet without options and with DF set (RFC 791)."""
    head = (
        bytes((0x45, tos))
        + (20 + len(payload)).to_bytes(2, "big")
        + b"\0\0\x40\0"
        + bytes((ttl, protocol, 0, 0))
        + src.to_bytes(4, "big")
        + dst.to_bytes(4, "big")
    )
    return head[:10] + checksum(head).to_bytes(2, "big") + head[12:] + payload


def ipv6(src: int, dst: int, protocol: int, payload: bytes, *, hops: int = 255) -> bytes:
    """An IPv6 packet without extension headers (RFC 8200)."""
    head = b"\x60\0\0\0" + len(payload).to_bytes(2, "big") + bytes((protocol, hops))
    return head + src.to_bytes(16, "big") + dst.to_bytes(16, "big") + payload


def with_checksum(payload: bytes, at: int, partial: int = 0) -> bytes:
    """The payload with its Internet checksum at `at`."""
    empty = payload[:at] + b"\0\0" + payload[at + 2 :]
    return empty[:at] + checksum(empty, partial).to_bytes(2, "big") + empty[at + 2 :]


def icmpv6(src: int, dst: int, payload: bytes) -> bytes:
    """An ICMPv6 message with its checksum in an IPv6 packet with hop limit 255."""
    return ipv6(src, dst, ICMPV6, with_checksum(payload, 2, pseudo_header(src, dst, ICMPV6, len(payload))))


def with_udp_payload(frame: bytes, ip: Ip, payload: bytes) -> bytes:
    """The frame with another UDP payload; lengths and checksums are updated (IPv4 needs none, RFC 768)."""
    length = 8 + len(payload)
    udp = frame[ip.data : ip.data + 4] + length.to_bytes(2, "big") + b"\0\0" + payload
    if ip.version == 6:
        udp = with_checksum(udp, 6, pseudo_header(ip.src, ip.dst, UDP, length))
        return (
            frame[: ip.at + 4] + (ip.data - ip.at - 40 + length).to_bytes(2, "big") + frame[ip.at + 6 : ip.data] + udp
        )
    head = frame[ip.at : ip.at + 2] + (ip.data - ip.at + length).to_bytes(2, "big") + frame[ip.at + 4 : ip.data]
    return frame[: ip.at] + with_checksum(head, 10) + udp
