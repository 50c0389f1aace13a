"""Prepared forms of the actions that OVN's flows use most: loading, moving, pushing and popping fields, `resubmit` and
`clone`. Those of `ct` and `set_field` are in `tracking.py` and `assignment.py`.

A flow's actions are prepared when a packet first hits the flow. The prepared forms give the same result as
`actions.py`; traces use `actions.py`, and the tests compare the two.
"""

from __future__ import annotations

from typing import Final, final

from pyovn.openflow import action as act
from pyovn.openflow.action import Action, Actions
from pyovn.openflow.fields import Need, Subfield
from pyovn.packet import slot
from pyovn.vswitch.model.frozen_state import NO_FLOW
from pyovn.vswitch.model.rule import Rule
from pyovn.vswitch.xlate.assignment import Assignment
from pyovn.vswitch.xlate.context import MAX_DEPTH, ActionFrame, OnCopy, Step, Xlate, push
from pyovn.vswitch.xlate.list_fields import ListFields
from pyovn.vswitch.xlate.loads import (
    NO_TABLE,
    Link,
    Load,
    Loads,
    is_load,
    is_port,
    link_of,
    loads_of,
    parts_of,
    table_to_resubmit_to,
)
from pyovn.vswitch.xlate.pipeline import PERFORM, begin_flow, look_up, run_apart
from pyovn.vswitch.xlate.prerequisites import has_header
from pyovn.vswitch.xlate.shortcuts import replay_segment
from pyovn.vswitch.xlate.tracking import Tracking

_MAX_CHAIN: Final = 256
"""The maximum number of look-ups in a chain: each goes to a later table, and table ids have 8 bits."""


def resubmit(xlate: Xlate, link: Link, frame: ActionFrame) -> None:
    """Execute `resubmit(,TABLE)`, and follow in one loop the chain of flows that only load registers and resubmit."""
    flow = xlate.flow
    number = link.table
    depth = frame.depth + (1 if number <= frame.table else 0)
    is_usual = xlate.events is None and not flow[slot.NW_FRAG] and not xlate.bridge.is_alone and not xlate.is_unparsed
    if not is_usual or frame.depth == NO_FLOW or depth >= MAX_DEPTH or xlate.budget < _MAX_CHAIN:
        look_up(xlate, number, flow[slot.IN_PORT], frame)
        return
    before = len(xlate.partitions)
    rule = _follow_chain(xlate, link)
    xlate.budget -= len(xlate.partitions) - before
    if rule is not None:
        begin_flow(xlate, rule, depth, frame.reason)


def _follow_chain(xlate: Xlate, link: Link) -> Rule | None:
    """Returns the first flow that does more than load registers and resubmit, or None on a miss."""
    flow = xlate.flow
    bridge = xlate.bridge
    lists = flow if isinstance(flow, ListFields) else None
    metadata = flow[slot.METADATA]
    while True:
        partition = link.partition(bridge, metadata)
        if lists is not None:
            segment = replay_segment(xlate, lists, partition)
            if segment.last is not None:
                return segment.last
            partition = segment.following
        xlate.partitions.append(partition)
        rule = flow.search(partition)
        if rule is None:
            xlate.missed.append(partition.table)
            return None
        xlate.rules.append(rule)
        link = link_of(rule)
        if link.table == NO_TABLE:
            return rule
        loads = link.loads
        if loads is not None:
            flow.load(loads)
            if loads.sets_metadata:
                metadata = flow[slot.METADATA]


@final
class _Resubmit(Step):
    def __init__(self, table: int) -> None:
        self._link = Link(None, table)

    def run(self, xlate: Xlate, frame: ActionFrame) -> None:
        resubmit(xlate, self._link, frame)


@final
class _Load(Step):
    """A run of `count` loads."""

    def __init__(self, loads: Loads, count: int) -> None:
        self._loads = loads
        self._skipped = count - 1

    def run(self, xlate: Xlate, frame: ActionFrame) -> None:
        frame.at += self._skipped
        xlate.flow.load(self._loads)


@final
class _Part:
    """The bits of a subfield in one entry of `PacketFields`.

    They begin at bit `offset` there, and at bit `position` of the subfield.
    """

    def __init__(self, load: Load, position: int) -> None:
        self.at = load.at
        self.mask = load.mask
        self.offset = (load.mask & -load.mask).bit_length() - 1
        self.position = position


def _parts(bits: Subfield) -> list[_Part]:
    parts = []
    position = 0
    for load in reversed(parts_of(bits.field, 0, bits.mask)):
        parts.append(_Part(load, position))
        position += load.mask.bit_count()
    return parts


def _read(xlate: Xlate, parts: list[_Part]) -> int:
    value = 0
    for part in parts:
        xlate.flow.consult(part.at, part.mask)
        if bits := xlate.flow[part.at] & part.mask:
            value |= bits >> part.offset << part.position
    return value


def _write(xlate: Xlate, parts: list[_Part], value: int) -> None:
    for part in parts:
        xlate.flow.store(part.at, value >> part.position << part.offset if value else 0, part.mask)


@final
class _Move(Step):
    def __init__(self, action: act.Move) -> None:
        self._source = _parts(action.source)
        self._target = _parts(action.target)
        self._in_headers = [bits.field for bits in (action.source, action.target) if bits.field.need is not Need.NONE]

    def run(self, xlate: Xlate, frame: ActionFrame) -> None:
        for field in self._in_headers:
            if not has_header(xlate, field):
                return
        _write(xlate, self._target, _read(xlate, self._source))


@final
class _Push(Step):
    def __init__(self, action: act.Push) -> None:
        self._source = _parts(action.source)
        self._bits = action.source.bits

    def run(self, xlate: Xlate, frame: ActionFrame) -> None:
        push(xlate, _read(xlate, self._source), self._bits)


@final
class _Pop(Step):
    def __init__(self, action: act.Pop) -> None:
        self._target = _parts(action.target)
        self._underflow = _Other(action)

    def run(self, xlate: Xlate, frame: ActionFrame) -> None:
        if xlate.stack:
            _write(xlate, self._target, xlate.stack.pop()[0])
        else:
            self._underflow.run(xlate, frame)


@final
class _Clone(Step):
    def __init__(self, actions: Actions) -> None:
        self._actions = actions
        self._steps = prepare(actions)

    def run(self, xlate: Xlate, frame: ActionFrame) -> None:
        nested = frame.nested(self._actions)
        nested.steps = self._steps
        with OnCopy(xlate):
            run_apart(xlate, nested)


@final
class _Other(Step):
    """An action without a prepared form."""

    def __init__(self, action: Action) -> None:
        self._action = action
        self._perform = PERFORM[type(action)]

    def run(self, xlate: Xlate, frame: ActionFrame) -> None:
        perform = self._perform
        perform(xlate, self._action, frame)


def prepare(actions: Actions) -> list[Step]:
    """Prepare one step for each action. In a run of loads, the first step does them all and skips the rest."""
    steps: list[Step] = [_Other(action) if is_load(action) else _step(action) for action in actions]
    start = 0
    while start < len(actions):
        end = start
        while end < len(actions) and is_load(actions[end]):
            end += 1
        if end > start:
            steps[start] = _Load(loads_of(actions[start:end]), end - start)
        start = end + 1
    return steps


def _step(action: Action) -> Step:
    table = table_to_resubmit_to(action)
    if table != NO_TABLE:
        return _Resubmit(table)
    if type(action) is act.Clone:
        return _Clone(action.actions)
    if type(action) is act.Ct:
        return Tracking(action)
    if isinstance(action, act.SetField):
        return Assignment(action)
    if type(action) is act.Move and _is_plain(action.source) and _is_plain(action.target):
        return _Move(action)
    if type(action) is act.Push and _is_plain(action.source):
        return _Push(action)
    if type(action) is act.Pop and _is_plain(action.target):
        return _Pop(action)
    return _Other(action)


def _is_plain(bits: Subfield) -> bool:
    """Whether the bits are stored as they are.

    Port numbers are converted, and writing a VLAN tag also marks it as present.
    """
    field = bits.field
    return field.slot != slot.VLAN_TCI and not (is_port(field.slot) and field.bits != 16)
