"""Prepared forms of the actions that OVN's flows use most: loading and moving registers, `resubmit` and `clone`.

A flow's actions are prepared when a packet first hits the flow. The prepared forms give the same result as `actions.py`; traces use
`actions.py`, and the tests compare the two. Most flows only load registers and resubmit to the next table, so `resubmit` follows a
chain of such flows in one loop.
"""

from __future__ import annotations

from itertools import starmap
from typing import NamedTuple, TypeAlias

from pyovn.openflow import action as act
from pyovn.openflow import ports
from pyovn.openflow.action import Action, Actions
from pyovn.openflow.fields import Subfield
from pyovn.packet import slot
from pyovn.vswitch.datapath.megaflow import UNKNOWN
from pyovn.vswitch.model.bits import REGISTERS_END, WIDTHS, packed, unpacked
from pyovn.vswitch.model.bridge import table_of
from pyovn.vswitch.model.classifier import Partition, partition_of, pipeline_terms
from pyovn.vswitch.model.frozen_state import NO_FLOW
from pyovn.vswitch.model.rule import Rule
from pyovn.vswitch.xlate.context import MAX_DEPTH, ActionFrame, OnCopy, Step, Xlate, consult_bits, parts_of
from pyovn.vswitch.xlate.pipeline import PERFORM, begin_flow, look_up, run_apart

_REGISTERS = frozenset((slot.METADATA, *range(slot.REG0, REGISTERS_END)))
_PORT_REGISTERS = (slot.REG0 + 14, slot.REG0 + 15)
"""The registers in which OVN keeps the logical input and output ports."""
_VARIED_SLOTS = (
    slot.ETH_SRC, slot.NW_SRC, slot.NW_DST, slot.IPV6_SRC, slot.IPV6_DST, slot.TP_SRC, slot.TP_DST, slot.ARP_SHA, slot.ARP_THA,
    slot.ND_TARGET, *range(slot.CT_NW_SRC, slot.CT_TP_DST + 1),
)  # fmt: skip
_VARIED_BITS = packed((at, ~(1 << 40) if at == slot.ETH_SRC else -1) for at in _VARIED_SLOTS)
"""The bits that vary too much between packets for caching. A lookup that reads one of them ends a cached run of lookups (`Segment`)."""
_MAX_CHAIN = 256
"""Maximum number of look-ups in a chain: each goes to a later table, and table IDs have 8 bits."""


class Loads(NamedTuple):
    """A merged sequence of constant loads into registers."""

    slots: tuple[tuple[int, int, int], ...]
    """The loads as (field index, mask of the bits to keep, new value of the other bits)."""
    writes: tuple[int, ...]
    """The same loads in the format of `Megaflow.writes`."""


Shortcut: TypeAlias = tuple[Loads | None, int] | list[Step]
"""The type of `Rule.shortcut`: (loads, next table) for a flow that only loads and resubmits, else a list of prepared steps."""


class Segment(NamedTuple):
    """The cached result of consecutive lookups; see `model/segments.py`."""

    partitions: tuple[Partition, ...]
    rules: tuple[Rule, ...]
    loads: Loads | None
    bits: int
    following: Partition
    """The partition of the next lookup, which is not cached."""
    last: Rule | None
    """The segment's last flow, if it does more than load and resubmit. In that case no lookup follows."""


def resubmit(xlate: Xlate, number: int, frame: ActionFrame) -> None:
    """Execute `resubmit(,TABLE)`, and follow in one loop the chain of flows that only load registers and resubmit."""
    flow, bridge = xlate.flow, xlate.bridge
    depth = frame.depth + (number <= frame.table)
    is_usual = xlate.events is None and not (flow[slot.NW_FRAG] or bridge.is_alone or xlate.is_unparsed)
    if not is_usual or frame.depth == NO_FLOW or depth >= MAX_DEPTH or xlate.budget < _MAX_CHAIN:
        look_up(xlate, number, flow[slot.IN_PORT], frame)
        return
    before = len(xlate.partitions)
    rule, bits = _follow_chain(xlate, number)
    xlate.budget -= len(xlate.partitions) - before
    if bits:
        consult_bits(xlate, bits)
    if rule is not None:
        begin_flow(xlate, rule, depth, frame.reason).steps = rule.shortcut


def _follow_chain(xlate: Xlate, number: int) -> tuple[Rule | None, int]:
    """Follow a chain of lookups, using cached segments where possible.

    Returns the first flow that does more than load registers and resubmit (None on a miss), and the bits read.
    """
    flow, bridge, by_start = xlate.flow, xlate.bridge, xlate.ofproto.segments.by_start
    tables, partitions, rules, bits = bridge.tables, xlate.partitions, xlate.rules, 0
    while True:
        table = tables[number] if number in tables else table_of(bridge, number)
        partition = table.partitions.get(flow[slot.METADATA], table.common)
        segments = by_start.get(partition)
        passed, hit, loads, read, partition, last = (segments and segments.known.get(segments.key_of(flow))) or _record(xlate, partition)
        if passed:
            partitions += passed
            rules += hit
            bits |= read
            if loads:
                _load(xlate, loads)
            if last:
                return last, bits
        partitions.append(partition)
        rule, read = partition.search(partition, flow)
        bits |= read
        if rule is None:
            xlate.missed.append(partition.table)
            return None, bits
        rules.append(rule)
        shortcut = rule.shortcut or _prepare(rule)
        if isinstance(shortcut, list):
            return rule, bits
        loads, number = shortcut
        if loads:
            _load(xlate, loads)


def _record(xlate: Xlate, start: Partition) -> Segment:
    """Compute and cache the packet's run of lookups from partition `start`, without changing the packet. Nothing is cached for the
    common partition.
    """
    if start.metadata is None:
        return Segment((), (), None, 0, start, None)
    flow, partition, last, bits = xlate.flow.copy(), start, None, 0
    passed: dict[Partition, Rule] = {}
    loaded: dict[int, tuple[int, int]] = {}
    depends: dict[int, int] = {}
    writes: list[int] = []
    while last is None:
        rule, read = partition.search(partition, flow)
        if rule is None or read & _VARIED_BITS:
            break
        registers = [(at, mask & ~loaded[at][1] if at in loaded else mask) for at, mask in pipeline_terms(partition)]
        if any(starmap(_may_hold_address, registers)):
            break
        shortcut = rule.shortcut or _prepare(rule)
        loads = shortcut[0].slots if isinstance(shortcut, tuple) and shortcut[0] else ()
        if any(at == slot.METADATA for at, _, _ in loads):
            break
        passed[partition], bits = rule, bits | read
        for at, mask in (*registers, *unpacked(read)):
            depends[at] = depends.get(at, 0) | mask
        for at, keep, value in loads:
            flow[at] = flow[at] & keep | value
            _add_load(loaded, at, value, ~keep)
        writes += shortcut[0].writes if isinstance(shortcut, tuple) and shortcut[0] else ()
        if isinstance(shortcut, tuple):
            partition = partition_of(table_of(xlate.bridge, shortcut[1]), flow)
        else:
            last = rule
    # Record the loads of each flow, and not only the last value of a register, because the tables in between have seen them.
    merged = _as_loads(loaded)._replace(writes=tuple(writes)) if loaded else None
    segment = Segment(tuple(passed), tuple(passed.values()), merged, bits, partition, last)
    xlate.ofproto.segments.add(start, xlate.flow, depends, (each.table for each in (*passed, partition)), segment)
    return segment


def _may_hold_address(at: int, mask: int) -> bool:
    return at >= slot.REG0 and mask.bit_count() > 16 and at not in _PORT_REGISTERS


def _prepare(rule: Rule) -> Shortcut:
    steps = _steps(rule.actions)
    loads = steps[0][1] if steps and steps[0][0] is _load else None
    rest = steps[steps[0][2] :] if loads else steps
    if len(rest) == 1 and rest[0][0] is resubmit and rest[0][1] > rule.table:
        rule.shortcut = loads, rest[0][1]
    else:
        rule.shortcut = steps
    shortcut: Shortcut = rule.shortcut
    return shortcut


def _steps(actions: Actions) -> list[Step]:
    """Prepare one step for each action. In a run of loads, the first step does them all and skips the rest."""
    steps = [_step(action, following) for following, action in enumerate(actions, 1)]
    start = 0
    while start < len(actions):
        end = start
        while end < len(actions) and _is_load(actions[end]):
            end += 1
        if end > start:
            steps[start] = _load, _loads(actions[start:end]), end
        start = end + 1
    return steps


def _step(action: Action, following: int) -> Step:
    if type(action) is act.Resubmit and action.port == ports.IN_PORT and action.table != act.THIS_TABLE and not action.ct:
        return resubmit, action.table, following
    if type(action) is act.Clone:
        return _clone, (action.actions, _steps(action.actions)), following
    if type(action) is act.Move and (source := _in_one_register(action.source)) and (target := _in_one_register(action.target)):
        return _move, (*source, *target), following
    return PERFORM[type(action)], action, following


def _is_load(action: Action) -> bool:
    return type(action) is act.SetField and action.field.slot in _REGISTERS


def _loads(actions: Actions) -> Loads:
    slots: dict[int, tuple[int, int]] = {}
    for action in actions:
        assert isinstance(action, act.SetField)
        for at, value, mask in parts_of(action.field, action.value, action.mask):
            _add_load(slots, at, value, mask)
    return _as_loads(slots)


def _add_load(slots: dict[int, tuple[int, int]], at: int, value: int, mask: int) -> None:
    old_value, old_mask = slots.get(at, (0, 0))
    slots[at] = old_value & ~mask | value & mask, old_mask | mask


def _as_loads(slots: dict[int, tuple[int, int]]) -> Loads:
    # Omit registers that are cleared, because `datapath/overlap.py` always assumes that a field may have been 0.
    writes = [(at, value if mask == WIDTHS[at] else UNKNOWN) for at, (value, mask) in slots.items() if value or mask != WIDTHS[at]]
    return Loads(tuple((at, ~mask, value) for at, (value, mask) in slots.items()), tuple(word for write in writes for word in write))


def _in_one_register(bits: Subfield) -> tuple[int, int, int] | None:
    """The field index, mask and offset of a subfield; None unless it lies within one register."""
    (at, _, mask), *others = parts_of(bits.field, 0, bits.mask)
    return (at, mask, (mask & -mask).bit_length() - 1) if at in _REGISTERS and not others else None


def _load(xlate: Xlate, loads: Loads, frame: ActionFrame | None = None) -> None:
    flow, (slots, writes) = xlate.flow, loads
    xlate.writes += writes
    for at, keep, value in slots:
        flow[at] = flow[at] & keep | value


def _move(xlate: Xlate, places: tuple[int, ...], frame: ActionFrame) -> None:
    flow, (source, source_mask, source_offset, target, mask, offset) = xlate.flow, places
    flow[target] = value = flow[target] & ~mask | (flow[source] & source_mask) >> source_offset << offset & mask
    xlate.writes += target, value


def _clone(xlate: Xlate, inner: tuple[Actions, list[Step]], frame: ActionFrame) -> None:
    nested = frame.nested(inner[0])
    nested.steps = inner[1]
    with OnCopy(xlate):
        run_apart(xlate, nested)
