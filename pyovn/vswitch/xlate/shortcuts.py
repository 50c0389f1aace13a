"""Prepared forms of the actions that OVN's flows use most: loading and moving registers, `resubmit` and `clone`.

A flow's actions are prepared when a packet first hits it. They then give the same result as `actions.py`, which traces use and which the
tests compare them with. Most flows only load registers and go on to the next table: `resubmit` follows a chain of these in one loop.
"""

from __future__ import annotations

from typing import NamedTuple, TypeAlias

from pyovn.openflow import action as act
from pyovn.openflow import ports
from pyovn.openflow.action import Action, Actions
from pyovn.openflow.fields import Subfield
from pyovn.packet import slot
from pyovn.vswitch.datapath.megaflow import UNKNOWN
from pyovn.vswitch.model.bits import REGISTERS_END, WIDTHS
from pyovn.vswitch.model.bridge import table_of
from pyovn.vswitch.model.frozen_state import NO_FLOW
from pyovn.vswitch.model.rule import Rule
from pyovn.vswitch.xlate.context import MAX_DEPTH, ActionFrame, Step, Xlate, consult_bits, on_a_copy, parts_of, slots_of
from pyovn.vswitch.xlate.pipeline import PERFORM, begin_flow, look_up, run_apart

_REGISTERS = frozenset((slot.METADATA, *range(slot.REG0, REGISTERS_END)))
_MAX_CHAIN = 256
"""A chain goes only to later tables, so it is never longer."""


class Loads(NamedTuple):
    """Constants for registers."""

    slots: tuple[tuple[int, int, int], ...]
    """(slot, bits to keep, value of the others)."""
    writes: tuple[int, ...]
    """The same for `Megaflow.writes`."""


Shortcut: TypeAlias = int | tuple[Loads, int] | list[Step]
"""`Rule.shortcut`: a later table to go on to, with or without loads; or any other actions."""


def resubmit(xlate: Xlate, number: int, frame: ActionFrame) -> None:
    """Look the packet up in a table with its own input port, and in those that the flows go on to."""
    flow, bridge = xlate.flow, xlate.bridge
    depth = frame.depth + (number <= frame.table)
    is_usual = xlate.events is None and not (flow[slot.NW_FRAG] or bridge.is_alone or xlate.is_unparsed)
    if not is_usual or frame.depth == NO_FLOW or depth >= MAX_DEPTH or xlate.budget < _MAX_CHAIN:
        look_up(xlate, number, flow[slot.IN_PORT], frame)
        return
    tables, partitions, rules = bridge.tables, xlate.partitions, xlate.rules
    metadata, bits, before = flow[slot.METADATA], 0, len(partitions)
    while True:
        table = tables[number] if number in tables else table_of(bridge, number)
        partition = table.partitions.get(metadata, table.common)
        partitions.append(partition)
        rule, read = partition.search(partition, flow)
        bits |= read
        if rule is None:
            xlate.tallies.append(table.missed)
            break
        rules.append(rule)
        shortcut = rule.shortcut or _prepare(rule)
        if type(shortcut) is int:
            number = shortcut
        elif type(shortcut) is tuple:
            loads, number = shortcut
            _load(xlate, loads, frame)
            metadata = flow[slot.METADATA]
        else:
            begin_flow(xlate, ActionFrame(rule.actions, 0, number, rule.cookie, depth, 0, frame.reason, rule, shortcut))  # type: ignore[arg-type]
            break
    xlate.budget -= len(partitions) - before
    if bits:
        consult_bits(xlate, bits)


def _prepare(rule: Rule) -> Shortcut:
    steps = _steps(rule.actions)
    loads = steps[0][1] if steps and steps[0][0] is _load else None
    rest = steps[steps[0][2] :] if loads else steps
    if len(rest) == 1 and rest[0][0] is resubmit and rest[0][1] > rule.table:
        rule.shortcut = (loads, rest[0][1]) if loads else rest[0][1]
    else:
        rule.shortcut = steps
    shortcut: Shortcut = rule.shortcut
    return shortcut


def _steps(actions: Actions) -> list[Step]:
    """One step for each action. The first of several loads does them all."""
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
            old_value, old_mask = slots.get(at, (0, 0))
            slots[at] = old_value & ~mask | value & mask, old_mask | mask
    # A cleared register needs no record.
    writes = [(at, value if mask == WIDTHS[at] else UNKNOWN) for at, (value, mask) in slots.items() if value or mask != WIDTHS[at]]
    return Loads(tuple((at, ~mask, value) for at, (value, mask) in slots.items()), tuple(word for write in writes for word in write))


def _in_one_register(bits: Subfield) -> tuple[int, int, int] | None:
    """The slot, mask and offset of some bits, if they are part of one register."""
    (at, mask), *others = slots_of(bits)
    return (at, mask, (mask & -mask).bit_length() - 1) if at in _REGISTERS and not others else None


def _load(xlate: Xlate, loads: Loads, frame: ActionFrame) -> None:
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
    with on_a_copy(xlate):
        run_apart(xlate, nested)
