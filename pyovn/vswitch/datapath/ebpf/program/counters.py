"""Why packets go to the daemon, are dropped or are invalid, and evictions. Each reason is a counter of `coverage/show`."""

from __future__ import annotations

from enum import IntEnum, auto

from pyovn.ebpf.language import Array, Atomic


class Reason(IntEnum):
    """The name of a counter, after `ebpf_`."""

    UPCALL_MISS = 0
    UPCALL_USERSPACE = auto()
    UPCALL_PROTOCOL = auto()
    """For BFD, LACP or a spanning tree."""
    UPCALL_FRAGMENT = auto()
    """A datagram is complete, but the frame of its last fragment cannot become its head."""
    UPCALL_REFRAGMENT = auto()
    """A reassembled packet that came from the daemon must be fragmented again."""
    UPCALL_SCTP_CHECKSUM = auto()
    UPCALL_TUNNEL = auto()
    """The daemon's sockets must send the datagram."""
    UPCALL_TAP = auto()
    LOST_OVER_BUDGET = auto()
    LOST_QUEUE_FULL = auto()
    DROP_RUNT = auto()
    DROP_INHERITED_MISS = auto()
    """A previous daemon's flow has led to a recirculation without a flow."""
    DROP_NO_PORT = auto()
    DROP_TOO_LONG = auto()
    DROP_TUNNEL_OPTIONS = auto()
    """The packet has more Geneve options than the key has room for."""
    DROP_REWRITE_FAILED = auto()
    DROP_TOO_MANY_TAGS = auto()
    DROP_TOO_MANY_COPIES = auto()
    DROP_TOO_MANY_ACTIONS = auto()
    DROP_METER = auto()
    DROP_CONNTRACK_FULL = auto()
    DROP_ZONE_FULL = auto()
    DROP_NAT_EXHAUSTED = auto()
    DROP_FRAGMENT_INVALID = auto()
    """Also counts duplicates, and all fragments of a datagram with an overlap."""
    DROP_FRAGMENT_NO_ROOM = auto()
    DROP_FRAGMENT_EXPIRED = auto()
    """Counted when the fragment's slot is reused."""
    CONNTRACK_EVICTED = auto()
    CONNTRACK_BAD_CHECKSUM = auto()


COUNTERS = Array("counters", Atomic, 64)

STOP, GO_ON, AGAIN, REDIRECT, REDIRECT_NEIGHBOR = range(5)
"""The outcomes of an action: this copy of the packet ends; it continues; the action must be retried; the frame itself leaves by
`Packet.device`, unchanged or to the host's next hop."""


def count(reason: int) -> None:
    """Count a packet."""
    COUNTERS[reason].add(1)


def drop(reason: int) -> int:
    """The outcome of an action that drops its packet."""
    count(reason)
    return STOP
