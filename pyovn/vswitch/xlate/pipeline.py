"""The pipeline: carries out action lists one action at a time, and looks packets up in flow tables."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, TypeAlias

from pyovn.openflow import ports
from pyovn.openflow.action import Output
from pyovn.openflow.match import Match
from pyovn.openflow.match_text import format_match
from pyovn.openflow.message import PacketInReason, PortConfig, TableMiss
from pyovn.packet import slot
from pyovn.packet.flow import Flow
from pyovn.vswitch.datapath.actions import IMPLICIT_MISS
from pyovn.vswitch.model import classifier
from pyovn.vswitch.model.action_set import in_order
from pyovn.vswitch.model.bridge import TABLES, FragmentMode, table_of
from pyovn.vswitch.model.changes import lookup_dependencies
from pyovn.vswitch.model.flow_table import OpenFlowTable
from pyovn.vswitch.model.frozen_state import FROM_THE_START, NO_FLOW
from pyovn.vswitch.model.rule import Rule
from pyovn.vswitch.xlate.context import MOST_DEPTH, MOST_RESUBMITS, Branch, Did, Excess, Frame, Hit, Remark, Walk, exceed, recirculate
from pyovn.vswitch.xlate.tags import needs_headers

Perform: TypeAlias = Callable[[Walk, Any, Frame], None]

PERFORM: dict[type[object], Perform] = {}
"""The function for each class of actions; filled by `actions`."""


def performs(kind: type[object]) -> Callable[[Perform], Perform]:
    """Register the function for actions of class `kind`."""

    def register(function: Perform) -> Perform:
        PERFORM[kind] = function
        return function

    return register


def run(walk: Walk) -> None:
    """Carry out the action lists on `walk.frames`, and then the action set."""
    if not walk.frames and walk.action_set:
        _run_action_set(walk, Frame(()))
    while walk.frames and not walk.failed:
        frame = walk.frames[-1]
        if frame.at < len(frame.actions):
            action = frame.actions[frame.at]
            if walk.is_unparsed and needs_headers(walk, action):
                recirculate(walk)
                return
            frame.at += 1
            walk.explain_depth = frame.explain_depth
            if walk.events is not None and frame.depth != NO_FLOW and frame.actions is not FROM_THE_START[0].actions:
                walk.events.append(Did(frame.explain_depth, action))
            PERFORM[type(action)](walk, action, frame)
            continue
        walk.frames.pop()
        if not walk.frames and walk.action_set:
            _run_action_set(walk, frame)


def _run_action_set(walk: Walk, last: Frame) -> None:
    actions = in_order(walk.action_set)
    walk.action_set.clear()
    if walk.events is not None:
        walk.events.append(Branch(last.explain_depth, "--. Executing action set:"))
    walk.frames.append(Frame(actions, 0, last.table, last.cookie, last.depth + 1, last.explain_depth + 1, PacketInReason.ACTION_SET))


def run_apart(walk: Walk, frame: Frame) -> None:
    """Carry out `frame` with its effects on the packet, separately from the remaining actions."""
    outer = walk.frames, walk.action_set, walk.explain_depth
    walk.frames, walk.action_set = [frame], []
    run(walk)
    walk.frames, walk.action_set, walk.explain_depth = outer


def look_up(walk: Walk, number: int, in_port: int, frame: Frame) -> bool:
    """Look up the packet in a table with input port `in_port`, and carry out the flow's actions next; False if no flow matches."""
    if frame.depth >= MOST_DEPTH or walk.resubmits >= MOST_RESUBMITS:
        exceed(walk, Excess.DEPTH if frame.depth >= MOST_DEPTH else Excess.RESUBMITS)
        return True
    walk.resubmits += 1
    flow, bridge = walk.flow, walk.bridge
    if flow[slot.NW_FRAG] and bridge.fragments is FragmentMode.DROP:
        if walk.events is not None:
            walk.events.append(Hit(walk.explain_depth, number, None, 'Packets are IP fragments and the fragment handling mode is "drop".'))
        return True
    table = bridge.tables.get(number) or table_of(bridge, number)
    walk.dependencies.update(lookup_dependencies(bridge.name, number, flow[slot.METADATA]))
    if in_port != flow[slot.IN_PORT] or flow[slot.NW_FRAG]:
        flow = _as_tables_see(walk, in_port)
    rule = ALONE if bridge.is_alone and number == 0 else classifier.lookup(table, flow, walk.known, walk.consulted)
    if walk.events is not None:
        walk.events.append(Hit(walk.explain_depth, number, rule))
        walk.events += (Remark(walk.explain_depth + 1, f" -> conj. {text}") for text in _clauses(table, rule, flow))
    if rule is None:
        walk.tallies.append(table.missed)
        return False
    walk.tallies.append(table.matched)
    walk.rules.append(rule)
    # goto_table always ends, so it does not count towards the limit (ovs-actions(7), resubmit).
    deeper = frame.depth + (number <= frame.table or frame.depth == NO_FLOW)
    walk.frames.append(Frame(rule.actions, 0, number, rule.cookie, deeper, walk.explain_depth + 1, frame.reason, rule))
    return True


def _as_tables_see(walk: Walk, in_port: int) -> Flow:
    flow = walk.flow.copy()
    flow[slot.IN_PORT] = in_port
    if flow[slot.NW_FRAG] and walk.bridge.fragments is FragmentMode.NORMAL and not walk.was_tracked:
        flow[slot.TP_SRC] = flow[slot.TP_DST] = 0
    return flow


def _clauses(table: OpenFlowTable, rule: Rule | None, flow: Flow) -> Iterator[str]:
    """The matches by which a packet fulfills the conjunctive match of a flow."""
    conj_id = rule.match.at(slot.CONJ_ID) if rule else 0
    for part in classifier.every_rule(table) if conj_id else ():
        if any(clause.conj_id == conj_id for clause in part.conjunctions) and part.match.matches(flow):
            yield format_match(part.match, part.priority)


def go_to(walk: Walk, first: int, frame: Frame) -> None:
    """A look-up in which the table's configuration decides about a packet that matches no flow."""
    in_port, bridge = walk.flow[slot.IN_PORT], walk.bridge
    for number in range(first, TABLES):
        if look_up(walk, number, in_port, frame):
            return
        miss = bridge.tables[number].miss
        if miss is TableMiss.CONTINUE and number < TABLES - 1:
            continue
        port = bridge.ports.get(in_port)
        is_wanted = bridge.wants_misses if miss is None else miss is not TableMiss.DROP
        if is_wanted and not (port and port.config & PortConfig.NO_PACKET_IN):
            reason = IMPLICIT_MISS if miss is None else PacketInReason.NO_MATCH
            walk.frames.append(Frame((Output(ports.CONTROLLER, 0xFFFF),), 0, number, 0, 0, walk.explain_depth + 1, reason))
        return


ALONE = Rule(0, Match(), 0xF0F0F0, (Output(ports.NORMAL),))
"""The flow of a bridge without controllers: above all priorities, and in no table."""
