"""ICMP errors (RFC 792, RFC 4443). Type and code come from the flow; the default is "destination unreachable"."""

from __future__ import annotations

from pyovn.controller.pinctrl.frame import (
    ETHERNET,
    ICMP,
    ICMPV6,
    IPV4,
    IPV6,
    Ip,
    ethernet,
    icmpv6,
    ipv4,
    parse_ip,
    with_checksum,
)
from pyovn.core.value import replace
from pyovn.openflow.action import Actions, Note
from pyovn.packet.checksum import checksum, pseudo_header

UNREACHABLE4 = 3
HOST = 1
UNREACHABLE6 = 1
ADMINISTRATIVELY = 1
MTU4, MTU6 = 576 - ETHERNET, 1280 - ETHERNET
"""Maximum lengths of errors (RFC 1812 4.3.2.3, RFC 4443 2.4); OVN counts the Ethernet header, too."""
PORT4 = 3
PORT6 = 4


def icmp_error(frame: bytes, *, port: bool = False, loopback: bool = False) -> bytes | None:
    """An ICMP error for the frame, or None if it must not get one.

    With `loopback`, source and destination are exchanged here; otherwise the flow exchanges them.
    """
    ip = parse_ip(frame)
    if ip is None or _is_error(frame, ip) or not may_be_answered(frame, ip):
        return None
    dst, src = (frame[6:12], frame[0:6]) if loopback else (frame[0:6], frame[6:12])
    sender = replace(ip, src=ip.dst, dst=ip.src) if loopback else ip
    if ip.version == 4:
        return ethernet(dst, src, IPV4, _error4(frame, sender, PORT4 if port else HOST))
    return ethernet(dst, src, IPV6, _error6(frame, sender, PORT6 if port else ADMINISTRATIVELY))


NOTE = b"ovn\0"
"""The prefix of a `note` action that carries a value for the ICMP message. The field's number, padding and the value
follow.
"""
MTUS = {0: 2, 1: 4}
"""The size in bytes of the next hop's MTU, for each kind of note that carries one (RFC 1191 4, RFC 4443 3.2)."""


def mtu_of(actions: Actions | None) -> int | None:
    """The next hop's MTU in the flow's actions; None if they have none."""
    for action in actions or ():
        if isinstance(action, Note) and action.data.startswith(NOTE) and len(action.data) >= 8:
            size = MTUS.get(int.from_bytes(action.data[4:6], "big"), 0)
            if size and len(action.data) >= 8 + size:
                return int.from_bytes(action.data[8 : 8 + size], "big")
    return None


def with_mtu(frame: bytes | None, mtu: int | None) -> bytes | None:
    """The ICMP error with `mtu` written to the second word of its ICMP header.

    The frame is unchanged if `mtu` is None.
    """
    ip = parse_ip(frame) if frame is not None and mtu is not None else None
    if frame is None or mtu is None or ip is None or ip.protocol not in (ICMP, ICMPV6):
        return frame
    partial = 0 if ip.version == 4 else pseudo_header(ip.src, ip.dst, ICMPV6, ip.end - ip.data)
    message = frame[ip.data : ip.data + 4] + (mtu & 0xFFFFFFFF).to_bytes(4, "big") + frame[ip.data + 8 :]
    return frame[: ip.data] + with_checksum(message, 2, partial)


def with_inner_source(frame: bytes, address: bytes) -> bytes | None:
    """An ICMPv4 error with the source address of its quoted packet replaced (RFC 5508, 4.2); None if it quotes no valid
    header.

    The quoted header gets a new checksum, so its one's complement sum is unchanged, and the ICMP checksum stays valid.
    """
    ip = parse_ip(frame)
    if ip is None or ip.version != 4 or len(address) != 4 or not _is_error(frame, ip) or ip.end < ip.data + 28:
        return None
    at = ip.data + 8
    end = at + (frame[at] & 0x0F) * 4
    if not at + 20 <= end <= ip.end or checksum(frame[at:end]):
        return None
    return frame[:at] + with_checksum(frame[at : at + 12] + address + frame[at + 16 : end], 10) + frame[end:]


GROUP4, GROUP6 = 0xE0000000, 0xFF << 120
"""The first multicast addresses; IPv4 addresses above are multicast or reserved."""
FRAGMENT6 = 44


def may_be_answered(frame: bytes, ip: Ip) -> bool:
    """Whether a TCP reset or ICMP error may be sent for the packet (RFC 1122 3.2.2, RFC 4443 2.4 e).

    False for multicast and broadcast, for a source address that is not a single host, and for fragments after the
    first.
    """
    group = GROUP4 if ip.version == 4 else GROUP6
    if frame[0] & 1 or ip.dst >= group or ip.src >= group or not ip.src:
        return False
    if ip.version == 4:
        return not int.from_bytes(frame[ip.at + 6 : ip.at + 8], "big") & 0x1FFF
    return ip.protocol != FRAGMENT6 or not int.from_bytes(frame[ip.data + 2 : ip.data + 4], "big") >> 3


def _is_error(frame: bytes, ip: Ip) -> bool:
    """Whether the packet is an ICMP error, which gets no error in reply (RFC 1122 3.2.2, RFC 4443 2.4).

    ICMPv6 type 0 does not count.
    """
    if ip.version == 4:
        return ip.protocol == ICMP and ip.data < ip.end and frame[ip.data] in (3, 4, 5, 11, 12)
    return ip.protocol == ICMPV6 and ip.data < ip.end and 0 < frame[ip.data] < 128


def _error4(frame: bytes, ip: Ip, code: int) -> bytes:
    quoted = frame[ip.at : ip.end][: MTU4 - 28]
    message = with_checksum(bytes((UNREACHABLE4, code, 0, 0)) + bytes(4) + quoted, 2)
    return ipv4(ip.src, ip.dst, ICMP, message)


def _error6(frame: bytes, ip: Ip, code: int) -> bytes:
    quoted = frame[ip.at : ip.end][: MTU6 - 48]
    return icmpv6(ip.src, ip.dst, bytes((UNREACHABLE6, code, 0, 0)) + bytes(4) + quoted)
