"""The pipeline: carries out action lists one action at a time, and looks packets up in flow tables."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, Final

from pyovn.openflow import ports
from pyovn.openflow.action import Action, Output
from pyovn.openflow.match import Match
from pyovn.openflow.message import PacketInReason, PortConfig, TableMiss
from pyovn.packet import slot
from pyovn.packet.flow import PacketFields
from pyovn.vswitch.datapath.actions import IMPLICIT_MISS
from pyovn.vswitch.model import classifier
from pyovn.vswitch.model.action_set import in_order
from pyovn.vswitch.model.bridge import TABLES, FragmentMode, table_of
from pyovn.vswitch.model.flow_table import OpenFlowTable
from pyovn.vswitch.model.frozen_state import FROM_THE_START, NO_FLOW
from pyovn.vswitch.model.rule import Rule
from pyovn.vswitch.xlate.context import (
    MAX_DEPTH,
    WIDE,
    ActionFrame,
    Branch,
    Did,
    Excess,
    Hit,
    Xlate,
    allow_copies,
    exceed,
    recirculate,
)
from pyovn.vswitch.xlate.tags import needs_headers

type Perform = Callable[[Xlate, Any, ActionFrame], None]

PERFORM: Final[dict[type[object], Perform]] = {}
"""The function for each class of actions; filled by `actions`."""


def performs(kind: type[object]) -> Callable[[Perform], Perform]:
    """Register the function for actions of class `kind`."""

    def register(function: Perform) -> Perform:
        PERFORM[kind] = function
        return function

    return register


def run(xlate: Xlate) -> None:
    """Carry out the action lists on `xlate.frames`, and then the action set."""
    if not xlate.frames and xlate.action_set:
        _run_action_set(xlate, ActionFrame(()))
    frames = xlate.frames
    while frames and not xlate.failed:
        frame = frames[-1]
        if frame.at >= len(frame.actions):
            frames.pop()
            if not frames and xlate.action_set:
                _run_action_set(xlate, frame)
        elif xlate.is_unparsed and needs_headers(xlate, frame.actions[frame.at]):
            recirculate(xlate)
            return
        elif frame.steps is not None:
            frame.at += 1
            frame.steps[frame.at - 1].run(xlate, frame)
        else:
            action = frame.actions[frame.at]
            frame.at += 1
            if xlate.events is not None:
                _explain(xlate, action, frame)
            PERFORM[type(action)](xlate, action, frame)


def _explain(xlate: Xlate, action: Action, frame: ActionFrame) -> None:
    xlate.explain_depth = frame.explain_depth
    if xlate.events is not None and frame.depth != NO_FLOW and frame.actions is not FROM_THE_START[0].actions:
        xlate.events.append(Did(frame.explain_depth, action))


def _run_action_set(xlate: Xlate, last: ActionFrame) -> None:
    actions = in_order(xlate.action_set)
    xlate.action_set.clear()
    if xlate.events is not None:
        xlate.events.append(Branch(last.explain_depth, "--. Executing action set:"))
    frame = ActionFrame(actions, last.table, last.cookie, last.depth + 1, reason=PacketInReason.ACTION_SET)
    frame.explain_depth = last.explain_depth + 1
    xlate.frames.append(frame)


def run_apart(xlate: Xlate, frame: ActionFrame) -> None:
    """Execute `frame` to its end, with its own action set.

    Changes to the packet persist, but the caller's remaining actions do not run.
    """
    outer = xlate.frames, xlate.action_set, xlate.explain_depth
    xlate.frames = [frame]
    xlate.action_set = []
    run(xlate)
    xlate.frames, xlate.action_set, xlate.explain_depth = outer


def look_up(xlate: Xlate, number: int, in_port: int, frame: ActionFrame) -> bool:
    """Look up the packet in a table with input port `in_port`, and carry out the flow's actions next; False if no flow
    matches.
    """
    if frame.depth >= MAX_DEPTH or xlate.budget <= 0:
        exceed(xlate, Excess.DEPTH if frame.depth >= MAX_DEPTH else Excess.RESUBMITS)
        return True
    xlate.budget -= 1
    flow = xlate.flow
    bridge = xlate.bridge
    if flow[slot.NW_FRAG] and bridge.fragments is FragmentMode.DROP:
        if xlate.events is not None:
            xlate.events.append(
                Hit(
                    xlate.explain_depth,
                    number,
                    None,
                    'Packets are IP fragments and the fragment handling mode is "drop".',
                )
            )
        return True
    table = table_of(bridge, number)
    partition = classifier.partition_of(table, flow[slot.METADATA])
    xlate.partitions.append(partition)
    saved = _show_to_tables(xlate, in_port) if in_port != flow[slot.IN_PORT] or flow[slot.NW_FRAG] else None
    rule = ALONE if bridge.is_alone and number == 0 else flow.search(partition)
    if xlate.events is not None:
        xlate.events.append(
            Hit(xlate.explain_depth, number, rule, clauses=tuple(_clauses(table, rule, flow.span(0, slot.SLOTS))))
        )
    if saved is not None:
        flow.restore(saved)
    if rule is None:
        xlate.missed.append(table)
        return False
    xlate.rules.append(rule)
    # A jump to a later table cannot loop, so it does not count towards the depth limit (ovs-actions(7), resubmit).
    deeper = frame.depth + (number <= frame.table or frame.depth == NO_FLOW)
    begin_flow(xlate, rule, deeper, frame.reason)
    return True


def begin_flow(xlate: Xlate, rule: Rule, depth: int, reason: int) -> None:
    """Execute the actions of a flow next."""
    frame = ActionFrame(
        rule.actions, rule.table, rule.cookie, depth, explain_depth=xlate.explain_depth + 1, reason=reason
    )
    frame.rule = rule
    if xlate.prepare is not None:
        if rule.steps is None:
            rule.steps = xlate.prepare(rule.actions)
        frame.steps = rule.steps
    xlate.frames.append(frame)
    if len(frame.actions) > WIDE:
        allow_copies(xlate, rule, len(frame.actions))


def _show_to_tables(xlate: Xlate, in_port: int) -> object:
    """Give the packet another input port, and hide a fragment's L4 ports.

    Returns the fields that the caller must restore.
    """
    flow = xlate.flow
    saved = flow.save()
    flow.store(slot.IN_PORT, in_port, -1)
    if flow[slot.NW_FRAG] and xlate.bridge.fragments is FragmentMode.NORMAL and not xlate.was_tracked:
        flow[slot.TP_SRC] = flow[slot.TP_DST] = 0
    return saved


def _clauses(table: OpenFlowTable, rule: Rule | None, flow: PacketFields) -> Iterator[Rule]:
    """The clause flows through which a packet satisfies a flow's conjunctive match."""
    conj_id = rule.match.at(slot.CONJ_ID) if rule else 0
    if not conj_id:
        return
    for part in classifier.every_rule(table):
        if any(clause.conj_id == conj_id for clause in part.conjunctions) and part.match.matches(flow):
            yield part


def go_to(xlate: Xlate, first: int, frame: ActionFrame) -> None:
    """Look up the packet as `goto_table` does: if no flow matches, the table's miss configuration applies."""
    in_port = xlate.flow[slot.IN_PORT]
    bridge = xlate.bridge
    for number in range(first, TABLES):
        if look_up(xlate, number, in_port, frame):
            return
        miss = bridge.tables[number].miss
        if miss is TableMiss.CONTINUE and number < TABLES - 1:
            continue
        port = bridge.ports.get(in_port)
        is_wanted = bridge.wants_misses if miss is None else miss is not TableMiss.DROP
        if is_wanted and not (port and port.config & PortConfig.NO_PACKET_IN):
            reason = IMPLICIT_MISS if miss is None else PacketInReason.NO_MATCH
            xlate.frames.append(
                ActionFrame(
                    (Output(ports.CONTROLLER, 0xFFFF),), number, explain_depth=xlate.explain_depth + 1, reason=reason
                )
            )
        return


ALONE = Rule(0, Match(), 0xF0F0F0, (Output(ports.NORMAL),))
"""The NORMAL flow of a bridge in fail-open mode. It outranks all priorities, and is in no table."""
