"""A queue of the connections that have changed, from which a gateway learns what to copy.

The queue is a ring that the programs overwrite without waiting for its reader. Each event has a serial number, and its
*stamp* shows the reader whether the event is complete, or has been overwritten. Nothing is queued without a reader.
"""

from __future__ import annotations

from pyovn.ebpf.language import Array, Atomic, Struct, coarse_ns, i64, separate
from pyovn.vswitch.datapath.ebpf.program.key import Tuple
from pyovn.vswitch.datapath.ebpf.program.stages import concerns_copies, is_open

LENGTH = 1 << 15


class Queue(Struct):
    count: Atomic
    """The number of events ever queued."""
    read_until: i64
    """The time at which the reader counts as gone, unless it reads again."""


QUEUE = Array("ct_queue", Queue, 1)
KEYS = Array("ct_keys", Tuple, LENGTH)
"""The original tuples."""
STAMPS = Array("ct_stamps", Atomic, LENGTH)
"""Twice the event's serial number, which begins at 1. The low bit says that the connection has ended."""


@separate
def note(original: Tuple, before: int, after: int) -> None:
    """Queue an event for a connection that has had a reply, if its copy may have to change."""
    queue = QUEUE[0]
    if queue.read_until and concerns_copies(before, after) and coarse_ns() < queue.read_until:
        position = queue.count.fetch_add(1)
        key = KEYS[position & LENGTH - 1]
        key.src = original.src
        key.dst = original.dst
        key.sport = original.sport
        key.dport = original.dport
        key.protocol = original.protocol
        key.family = original.family
        key.zone = original.zone
        stamp = STAMPS[position & LENGTH - 1]
        stamp.change(stamp.value, 2 * (position + 1) + (not is_open(after)))
