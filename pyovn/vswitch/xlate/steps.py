"""Prepared forms of the actions that OVN's flows use most: loading and moving registers, `resubmit` and `clone`.

A flow's actions are prepared when a packet first hits the flow. The prepared forms give the same result as `actions.py`; traces use
`actions.py`, and the tests compare the two.
"""

from __future__ import annotations

from typing import Final, final

from pyovn.openflow import action as act
from pyovn.openflow.action import Action, Actions
from pyovn.openflow.fields import Subfield
from pyovn.packet import slot
from pyovn.vswitch.model.bridge import table_of
from pyovn.vswitch.model.classifier import partition_of
from pyovn.vswitch.model.frozen_state import NO_FLOW
from pyovn.vswitch.model.rule import Rule
from pyovn.vswitch.xlate.context import MAX_DEPTH, ActionFrame, OnCopy, Step, Xlate
from pyovn.vswitch.xlate.list_fields import ListFields
from pyovn.vswitch.xlate.loads import NO_TABLE, Load, Loads, is_load, is_register, link_of, loads_of, parts_of, table_to_resubmit_to
from pyovn.vswitch.xlate.pipeline import PERFORM, begin_flow, look_up, run_apart
from pyovn.vswitch.xlate.shortcuts import replay_segment

_MAX_CHAIN: Final = 256
"""The maximum number of look-ups in a chain: each goes to a later table, and table ids have 8 bits."""


def resubmit(xlate: Xlate, number: int, frame: ActionFrame) -> None:
    """Execute `resubmit(,TABLE)`, and follow in one loop the chain of flows that only load registers and resubmit."""
    flow = xlate.flow
    depth = frame.depth + (1 if number <= frame.table else 0)
    is_usual = xlate.events is None and not flow[slot.NW_FRAG] and not xlate.bridge.is_alone and not xlate.is_unparsed
    if not is_usual or frame.depth == NO_FLOW or depth >= MAX_DEPTH or xlate.budget < _MAX_CHAIN:
        look_up(xlate, number, flow[slot.IN_PORT], frame)
        return
    before = len(xlate.partitions)
    rule = _follow_chain(xlate, number)
    xlate.budget -= len(xlate.partitions) - before
    if rule is not None:
        begin_flow(xlate, rule, depth, frame.reason)


def _follow_chain(xlate: Xlate, number: int) -> Rule | None:
    """Returns the first flow that does more than load registers and resubmit, or None on a miss."""
    flow, bridge = xlate.flow, xlate.bridge
    while True:
        partition = partition_of(table_of(bridge, number), flow[slot.METADATA])
        if isinstance(flow, ListFields):
            segment = replay_segment(xlate, flow, partition)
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
        if link.loads is not None:
            flow.load(link.loads)
        number = link.table


@final
class _Resubmit(Step):
    def __init__(self, table: int) -> None:
        self._table = table

    def run(self, xlate: Xlate, frame: ActionFrame) -> None:
        resubmit(xlate, self._table, frame)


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
class _Move(Step):
    """A move from a part of one register to a part of another."""

    def __init__(self, source: Load, target: Load) -> None:
        self._source = source
        self._source_offset = (source.mask & -source.mask).bit_length() - 1
        self._target = target
        self._target_offset = (target.mask & -target.mask).bit_length() - 1

    def run(self, xlate: Xlate, frame: ActionFrame) -> None:
        value = (xlate.flow[self._source.at] & self._source.mask) >> self._source_offset
        xlate.flow.store(self._target.at, value << self._target_offset, self._target.mask)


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
    steps = [_step(action) for action in actions]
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
    if type(action) is act.Move:
        source, target = _in_one_register(action.source), _in_one_register(action.target)
        if source is not None and target is not None:
            return _Move(source, target)
    return _Other(action)


def _in_one_register(bits: Subfield) -> Load | None:
    """The field index and mask of a subfield; None unless it lies within one register."""
    parts = parts_of(bits.field, 0, bits.mask)
    return parts[0] if len(parts) == 1 and is_register(parts[0].at) else None
