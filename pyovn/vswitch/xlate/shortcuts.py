"""Records and replays segments (`model/segments.py`), which save uncompiled translation most of its look-ups."""

from __future__ import annotations

from itertools import starmap
from typing import Final, final

from pyovn.packet import slot
from pyovn.vswitch.model.bits import packed, unpacked
from pyovn.vswitch.model.bridge import table_of
from pyovn.vswitch.model.classifier import Partition, partition_of, pipeline_terms
from pyovn.vswitch.model.rule import Rule
from pyovn.vswitch.xlate.context import Xlate
from pyovn.vswitch.xlate.list_fields import ListFields
from pyovn.vswitch.xlate.loads import NO_TABLE, Load, Loads, link_of

_PORT_REGISTERS: Final = (slot.REG0 + 14, slot.REG0 + 15)
"""The registers in which OVN keeps the logical input and output ports."""
_VARIED_SLOTS = (
    slot.ETH_SRC, slot.NW_SRC, slot.NW_DST, slot.IPV6_SRC, slot.IPV6_DST, slot.TP_SRC, slot.TP_DST, slot.ARP_SHA,
    slot.ARP_THA, slot.ND_TARGET, *range(slot.CT_NW_SRC, slot.CT_TP_DST + 1),
)  # fmt: skip
_VARIED_BITS = packed((at, ~(1 << 40) if at == slot.ETH_SRC else -1) for at in _VARIED_SLOTS)
"""The bits that vary too much between packets for caching. A look-up that reads one of them ends a segment."""


@final
class Segment:
    """The cached result of consecutive look-ups."""

    def __init__(self, start: Partition) -> None:
        self.partitions: list[Partition] = []
        self.rules: list[Rule] = []
        self.loads: Loads | None = None
        self.bits = 0
        self.following = start
        """The partition of the next look-up, which is not cached."""
        self.last: Rule | None = None
        """The segment's last flow, if it does more than load and resubmit. In that case no look-up follows."""


def replay_segment(xlate: Xlate, flow: ListFields, start: Partition) -> Segment:
    """Apply the packet's segment that begins in a partition. It may be empty."""
    segments = xlate.ofproto.segments.by_start.get(start)
    segment: Segment | None = None if segments is None else segments.known.get(segments.key_of(flow.values))
    if segment is None:
        segment = _record(xlate, flow, start)
    if segment.rules:
        xlate.partitions += segment.partitions
        xlate.rules += segment.rules
        if segment.bits:
            flow.consult_bits(segment.bits)
        if segment.loads is not None:
            flow.load(segment.loads)
    return segment


def _record(xlate: Xlate, flow: ListFields, start: Partition) -> Segment:
    """Compute and cache a segment, without changing the packet. Nothing is cached for the common partition."""
    segment = Segment(start)
    if start.metadata is None:
        return segment
    values = flow.values.copy()
    loads: list[Load] = []
    writes: list[int] = []
    loaded: dict[int, int] = {}
    depends: dict[int, int] = {}
    while segment.last is None:
        partition = segment.following
        rule, read = partition.search(partition, values)
        if rule is None or read & _VARIED_BITS:
            break
        registers = [(at, mask & ~loaded.get(at, 0)) for at, mask in pipeline_terms(partition)]
        link = link_of(rule)
        own_loads = [] if link.loads is None else link.loads.items
        if any(starmap(_may_hold_address, registers)) or (link.loads is not None and link.loads.sets_metadata):
            break
        segment.partitions.append(partition)
        segment.rules.append(rule)
        segment.bits |= read
        for at, mask in (*registers, *unpacked(read)):
            depends[at] = depends.get(at, 0) | mask
        for load in own_loads:
            values[load.at] = values[load.at] & ~load.mask | load.value
            loaded[load.at] = loaded.get(load.at, 0) | load.mask
        loads += own_loads
        if link.loads is not None:
            writes += link.loads.writes
        if link.table == NO_TABLE:
            segment.last = rule
        else:
            segment.following = partition_of(table_of(xlate.bridge, link.table), values[slot.METADATA])
    if loads:
        segment.loads = Loads(loads)
        # Record the loads of each flow, and not only the last value of a register, because the tables in between have
        # seen them.
        segment.loads.writes = writes
    xlate.ofproto.segments.add(
        start, flow.values, depends, [each.table for each in (*segment.partitions, segment.following)], segment
    )
    return segment


def _may_hold_address(at: int, mask: int) -> bool:
    return at >= slot.REG0 and mask.bit_count() > 16 and at not in _PORT_REGISTERS
