"""The counters of `coverage/show` for upcalls, drops, invalid packets and evictions, and the outcomes of actions."""

from __future__ import annotations

from enum import IntEnum, auto

from pyovn.ebpf.language import Array, Atomic


class Reason(IntEnum):
    """The reason for which a packet is counted. The counter's name is `ebpf_` plus the member's name in lower case."""

    UPCALL_MISS = 0
    UPCALL_USERSPACE = auto()
    UPCALL_PROTOCOL = auto()
    """A packet for BFD, LACP or a spanning tree protocol."""
    UPCALL_FRAGMENT = auto()
    """A datagram is complete, but the eBPF program cannot turn its last fragment into the reassembled packet, so
    ovs-vswitchd does.
    """
    UPCALL_REFRAGMENT = auto()
    """A reassembled packet that came from ovs-vswitchd must be fragmented again."""
    UPCALL_SCTP_CHECKSUM = auto()
    UPCALL_TUNNEL = auto()
    """The eBPF program cannot encapsulate the packet, so ovs-vswitchd sends it through a tunnel socket."""
    UPCALL_TAP = auto()
    LOST_OVER_BUDGET = auto()
    LOST_QUEUE_FULL = auto()
    DROP_RUNT = auto()
    DROP_INHERITED_MISS = auto()
    """A flow of the previous ovs-vswitchd recirculated the packet, and none of that process's flows matched
    afterwards.
    """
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
    """A malformed or duplicate fragment, or any fragment of a datagram with an overlap."""
    DROP_FRAGMENT_NO_ROOM = auto()
    DROP_FRAGMENT_EXPIRED = auto()
    """A fragment whose datagram was not completed in time. It is counted when its reassembly buffer is reused."""
    CONNTRACK_EVICTED = auto()
    CONNTRACK_BAD_CHECKSUM = auto()
    UPCALL_OFFLOAD = auto()
    """The offloads of a frame are unusual, so ovs-vswitchd finishes them before any flow sees the frame."""
    DROP_OFFLOAD = auto()
    """A frame's checksum would overwrite a header, or its segments would be too small."""


COUNTERS = Array("counters", Atomic, 64)

STOP, GO_ON, AGAIN, REDIRECT, REDIRECT_NEIGHBOR = range(5)
"""The outcomes of an action.

STOP ends this copy of the packet, GO_ON continues it, and AGAIN retries the action. REDIRECT sends the frame itself out
of `Packet.device`; REDIRECT_NEIGHBOR also lets the kernel resolve the next hop.
"""


def count(reason: int) -> None:
    """Increment the counter of a `Reason`."""
    COUNTERS[reason].add(1)


def drop(reason: int) -> int:
    """Count a dropped packet, and return the outcome STOP."""
    count(reason)
    return STOP
