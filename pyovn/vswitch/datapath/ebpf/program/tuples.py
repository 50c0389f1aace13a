"""Helpers for conntrack tuples: protocol classes, ICMP type pairs, and the inversion of a tuple."""

from __future__ import annotations

from pyovn.packet.flow import ICMP, ICMPV6, SCTP, TCP, UDP
from pyovn.vswitch.datapath.ebpf.program.key import Tuple

_ECHO_REPLY = 0
_ECHO = 8
_TIMESTAMP = 13
_MASK_REPLY = 18
_ECHO_6 = 128
_ECHO_REPLY_6 = 129

NO_TYPE = -1


def has_ports(protocol: int) -> bool:
    """Whether the transport header begins with two ports."""
    return protocol in (TCP, UDP, SCTP)


def is_icmp(protocol: int) -> bool:
    """Whether the protocol is ICMP or ICMPv6."""
    return protocol in (ICMP, ICMPV6)


def is_error(protocol: int, kind: int) -> bool:
    """Whether an ICMP message of this type quotes a packet."""
    return 1 <= kind <= 4 if protocol == ICMPV6 else protocol == ICMP and kind in (3, 4, 5, 11, 12)


def is_request(protocol: int, kind: int) -> bool:
    """Whether an ICMP message of this type begins a connection."""
    return kind == _ECHO_6 if protocol == ICMPV6 else kind in (_ECHO, 13, 15, 17)


def counterpart(protocol: int, kind: int) -> int:
    """The reply type for an ICMP request type, and the request type for a reply type. NO_TYPE for other messages."""
    if protocol == ICMPV6:
        return kind ^ 1 if kind in (_ECHO_6, _ECHO_REPLY_6) else NO_TYPE
    if kind in (_ECHO, _ECHO_REPLY):
        return kind ^ _ECHO
    return (kind - 1 ^ 1) + 1 if _TIMESTAMP <= kind <= _MASK_REPLY else NO_TYPE


def invert(into: Tuple, other: Tuple) -> None:
    """Set `into` to the tuple of the direction opposite to `other`."""
    into.src = other.dst
    into.dst = other.src
    into.protocol = other.protocol
    into.family = other.family
    into.zone = other.zone
    if is_icmp(other.protocol):
        into.sport = other.sport
        into.dport = counterpart(other.protocol, other.dport)
    else:
        into.sport = other.dport
        into.dport = other.sport
