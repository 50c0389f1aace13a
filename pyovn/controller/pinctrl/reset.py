"""Replies to rejected packets, as if from their destination: TCP reset (RFC 9293 3.10.7), SCTP abort (RFC 9260 8.4), or
ICMP error.
"""

from __future__ import annotations

from pyovn.controller.pinctrl.frame import IPV4, IPV6, TCP, UDP, Ip, ethernet, ipv4, ipv6, parse_ip, with_checksum
from pyovn.controller.pinctrl.icmp import icmp_error, may_be_answered
from pyovn.core.value import replace
from pyovn.packet import sctp
from pyovn.packet.checksum import pseudo_header

FIN = 0x01
SYN = 0x02
RST = 0x04
ACK = 0x10
TTL = 63
SCTP = 132
INIT, ABORT, REFLECTED = 1, 6, 1
"""SCTP chunk types, and the flag of an abort with a reflected verification tag."""


def tcp_reset(frame: bytes, *, loopback: bool = False) -> bytes | None:
    """The TCP reset for a segment; None for a reset or an incomplete TCP header.

    `loopback` works as in `icmp_error`.
    """
    ip = parse_ip(frame)
    if ip is None or ip.protocol != TCP or ip.end - ip.data < 20 or not may_be_answered(frame, ip):
        return None
    header = frame[ip.data : ip.data + 20]
    offset = (header[12] >> 4) * 4
    flags = header[13]
    if flags & RST or not 20 <= offset <= ip.end - ip.data:
        return None
    if flags & ACK:
        sequence = header[8:12]
        acknowledged = bytes(4)
        answer = RST
    else:
        length = ip.end - ip.data - offset + bool(flags & SYN) + bool(flags & FIN)
        next_expected = (int.from_bytes(header[4:8], "big") + length) & 0xFFFFFFFF
        sequence = bytes(4)
        acknowledged = next_expected.to_bytes(4, "big")
        answer = RST | ACK
    segment = header[2:4] + header[0:2] + sequence + acknowledged + bytes((0x50, answer)) + bytes(6)
    segment = with_checksum(segment, 16, pseudo_header(ip.src, ip.dst, TCP, len(segment)))
    return _reply(frame, ip, TCP, segment, loopback=loopback)


def sctp_abort(frame: bytes, *, loopback: bool = False) -> bytes | None:
    """The ABORT for an SCTP packet; None if the packet is an ABORT or has no complete first chunk.

    `loopback` works as in `icmp_error`.
    """
    ip = parse_ip(frame)
    if ip is None or ip.protocol != SCTP or ip.end - ip.data < 16 or not may_be_answered(frame, ip):
        return None
    # If a chunk exceeds the IP packet, the rest is read from the frame, as OVN 26.03 does.
    packet = sctp.parse(frame[ip.data :])
    kind = packet.chunks[0]
    tag = packet.tag
    flags = REFLECTED
    if kind == ABORT:
        return None
    if kind == INIT and not tag:
        # An INIT contains the verification tag for its reply.
        if len(packet.chunks) < 20:
            return None
        tag = int.from_bytes(packet.chunks[4:8], "big")
        flags = 0
    answer = sctp.build(sctp.Sctp(packet.dst, packet.src, tag, bytes((ABORT, flags, 0, 4))))
    return _reply(frame, ip, SCTP, answer, loopback=loopback)


def _reply(frame: bytes, ip: Ip, protocol: int, payload: bytes, *, loopback: bool) -> bytes:
    """A packet that replies to the one in a frame; with `loopback`, its addresses are exchanged."""
    sender = replace(ip, src=ip.dst, dst=ip.src) if loopback else ip
    dst, src = (frame[6:12], frame[0:6]) if loopback else (frame[0:6], frame[6:12])
    if ip.version == 4:
        return ethernet(dst, src, IPV4, ipv4(sender.src, sender.dst, protocol, payload, ttl=TTL))
    return ethernet(dst, src, IPV6, ipv6(sender.src, sender.dst, protocol, payload, hops=TTL))


def refusal(frame: bytes) -> bytes | None:
    """The reply for `reject`: a reset for TCP, an abort for SCTP, port unreachable for UDP, another ICMP error for the
    rest.
    """
    ip = parse_ip(frame)
    if ip is None:
        return None
    if ip.protocol == SCTP:
        return sctp_abort(frame, loopback=True)
    return (
        tcp_reset(frame, loopback=True)
        if ip.protocol == TCP
        else icmp_error(frame, port=ip.protocol == UDP, loopback=True)
    )
