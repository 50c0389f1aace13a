"""Flow commands: add, modify and delete flows. Each can be undone, so that a failing bundle leaves the tables unchanged."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any

from pyovn.openflow.action import Actions, GotoTable, Group, Meter
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.match import Match
from pyovn.openflow.message import ALL_TABLES, FlowCommand, FlowEvent, FlowFlag, FlowMod, RemovedReason
from pyovn.packet import slot
from pyovn.value import replace as replace_value
from pyovn.vswitch.datapath.counters import settle
from pyovn.vswitch.model import classifier
from pyovn.vswitch.model.bridge import TABLES, Bridge, cookie_of, table_of
from pyovn.vswitch.model.changes import invalidate, rule_change
from pyovn.vswitch.model.flow_table import OpenFlowTable, TableSettings, to_evict
from pyovn.vswitch.model.frozen_state import is_header
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.model.rule import FlowChange, LearnedFlows, Rule, Use, conjunctions_of, leads_to, uses_of

Undo = Callable[[], None]

_SEND_FLOW_REM, _CHECK_OVERLAP = int(FlowFlag.SEND_FLOW_REM), int(FlowFlag.CHECK_OVERLAP)


def change_flows(ofproto: Ofproto, bridge: Bridge, command: FlowMod, now: float) -> list[Undo]:
    """Carry out a command; returns the functions that undo it, in order. Raises `OpenFlowError` without having changed anything."""
    check_table(command)
    if command.command is FlowCommand.ADD:
        return _add(ofproto, bridge, command, now)
    meant = list(_meant(bridge, command))
    if command.command in (FlowCommand.DELETE, FlowCommand.DELETE_STRICT):
        return [take_out(ofproto, bridge, rule, RemovedReason.DELETE) for rule in meant][::-1]
    if not meant and command.may_add and not command.cookie_mask:
        table = 0 if command.table == ALL_TABLES else command.table
        return _add(ofproto, bridge, replace_value(command, table=table, cookie=command.new_cookie or command.cookie), now)
    uses = checked_uses(bridge, command.actions)
    return [_modify(ofproto, bridge, rule, command, uses, now=now) for rule in meant]


def check_table(command: FlowMod) -> None:
    """Refuse a command for a table that cannot have its flow."""
    if command.table == TABLES:
        raise OpenFlowError(Fault.OFPBRC_EPERM, f"table {TABLES} is reserved for the switch")
    if command.table == ALL_TABLES and command.command is FlowCommand.ADD:
        raise OpenFlowError(Fault.OFPFMFC_BAD_TABLE_ID, "a flow is added to one table")
    last = command.actions[-1] if command.actions else None
    # goto_table only goes to later tables, so that packets come to an end (OpenFlow 1.5.1, 5.5).
    if isinstance(last, GotoTable) and (last.table >= TABLES or last.table <= command.table != ALL_TABLES):
        raise OpenFlowError(Fault.OFPBIC_BAD_TABLE_ID, f"table {command.table} goes on to table {last.table}, which is not later")


def checked_uses(bridge: Bridge, actions: Actions) -> tuple[Use, ...]:
    """What actions refer to; their groups and meters must exist."""
    uses = uses_of(actions)
    for use in uses:
        if isinstance(use, Group) and use.group_id not in bridge.groups:
            raise OpenFlowError(Fault.OFPBAC_BAD_OUT_GROUP, f"group {use.group_id} does not exist")
        if isinstance(use, Meter) and use.meter_id not in bridge.meters:
            raise OpenFlowError(Fault.OFPMMFC_INVALID_METER, f"meter {use.meter_id} does not exist")
    return uses


def _add(ofproto: Ofproto, bridge: Bridge, command: FlowMod, now: float) -> list[Undo]:
    table, flags = table_of(bridge, command.table), int(command.flags)
    if flags & _CHECK_OVERLAP and any(classifier.overlapping(table, command.match, command.priority)):
        raise OpenFlowError(Fault.OFPFMFC_OVERLAP, "another flow of that priority overlaps")
    rule = Rule(
        command.table, command.match, command.priority, command.actions, command.cookie,
        command.idle_timeout, command.hard_timeout, flags, command.importance,
        created=now, modified=now, used=now, conjunctions=conjunctions_of(command.actions), uses=checked_uses(bridge, command.actions),
    )  # fmt: skip
    undo: list[Undo] = [partial(_discard, ofproto, bridge, rule)]
    old = classifier.find(table, command.match, command.priority)
    if old is not None:
        # A flow that replaces another keeps its counters (OpenFlow 1.3.5, 6.4).
        settle(ofproto)
        rule.used = old.used
        if not flags & FlowFlag.RESET_COUNTS:
            rule.packets, rule.bytes, old.heir = old.packets, old.bytes, rule
        _discard(ofproto, bridge, old)
        undo.append(partial(_put_in, ofproto, bridge, old))
    elif table.settings.limit is not None and table.count >= table.settings.limit:
        undo.append(_evict(ofproto, bridge, table))
    _put_in(ofproto, bridge, rule)
    if bridge.is_monitored:
        bridge.journal.append(FlowChange(FlowEvent.ADDED, rule))
    return undo


def _evict(ofproto: Ofproto, bridge: Bridge, table: OpenFlowTable) -> Undo:
    settle(ofproto)
    rule = to_evict(table)
    if rule is None:
        raise OpenFlowError(Fault.OFPFMFC_TABLE_FULL, f"the table has {table.count} flows")
    return take_out(ofproto, bridge, rule, RemovedReason.EVICTION)


def configure_table(ofproto: Ofproto, bridge: Bridge, number: int, settings: TableSettings) -> None:
    """Apply a row of `Flow_Table`; flows beyond a new limit are evicted if that is allowed."""
    table = table_of(bridge, number)
    if settings != table.settings:
        table.settings, table.given_name = settings, "" if settings.name else table.given_name
        with suppress(OpenFlowError):
            while settings.limit is not None and table.count > settings.limit:
                _evict(ofproto, bridge, table)


def _modify(ofproto: Ofproto, bridge: Bridge, old: Rule, command: FlowMod, uses: tuple[Use, ...], *, now: float) -> Undo:
    settle(ofproto)
    cookie = old.cookie if command.new_cookie is None else command.new_cookie
    new = replace(old, actions=command.actions, conjunctions=conjunctions_of(command.actions), uses=uses, cookie=cookie, modified=now)
    if command.flags & FlowFlag.RESET_COUNTS:
        new.packets = new.bytes = 0
    else:
        old.heir = new
    if bridge.is_monitored and (new.actions, new.cookie) != (old.actions, old.cookie):
        bridge.journal.append(FlowChange(FlowEvent.MODIFIED, new, old_actions=old.actions))
    _exchange(ofproto, bridge, old, new)
    return partial(_exchange, ofproto, bridge, new, old)


def _exchange(ofproto: Ofproto, bridge: Bridge, old: Rule, new: Rule) -> None:
    _discard(ofproto, bridge, old)
    _put_in(ofproto, bridge, new)


def _put_in(ofproto: Ofproto, bridge: Bridge, rule: Rule) -> None:
    rule.removed, rule.heir = False, None
    classifier.insert(table_of(bridge, rule.table), rule)
    bridge.by_cookie.setdefault(rule.cookie, set()).add(rule)
    for use in rule.uses:
        bridge.users.setdefault(use, set()).add(rule)
    if rule.idle_timeout or rule.hard_timeout:
        start_timer(ofproto, bridge, rule)
    _touch(ofproto, bridge, rule)


def start_timer(ofproto: Ofproto, bridge: Bridge, rule: Rule) -> None:
    """A flow has a new timeout."""
    bridge.timed.add(rule)
    ofproto.rules_at = min(ofproto.rules_at, rule.expires)


def _discard(ofproto: Ofproto, bridge: Bridge, rule: Rule) -> None:
    rule.removed = True
    classifier.remove(bridge.tables[rule.table], rule)
    _unlist(bridge.by_cookie, rule.cookie, rule)
    for use in rule.uses:
        _unlist(bridge.users, use, rule)
        if isinstance(use, LearnedFlows) and use not in bridge.users:
            bridge.unused.add(use)
    bridge.timed.discard(rule)
    _touch(ofproto, bridge, rule)


def _unlist(index: dict[Any, set[Rule]], key: object, rule: Rule) -> None:
    index[key].discard(rule)
    if not index[key]:
        del index[key]


def _touch(ofproto: Ofproto, bridge: Bridge, rule: Rule) -> None:
    invalidate(ofproto.changes, rule_change(bridge.name, rule.table, rule.match))
    if rule.cookie in bridge.counted_cookies:
        invalidate(ofproto.changes, cookie_of(bridge, rule.cookie))


def take_out(ofproto: Ofproto, bridge: Bridge, rule: Rule, reason: RemovedReason) -> Undo:
    """Remove a flow; returns a function that restores it."""
    _discard(ofproto, bridge, rule)
    if bridge.is_monitored or rule.flags & _SEND_FLOW_REM:
        bridge.journal.append(FlowChange(FlowEvent.DELETED, rule, reason))
    return partial(_put_in, ofproto, bridge, rule)


def _meant(bridge: Bridge, command: FlowMod) -> Iterator[Rule]:
    """The flows that a modify or delete command matches."""
    strict = command.command in (FlowCommand.MODIFY_STRICT, FlowCommand.DELETE_STRICT)
    deletes = command.command in (FlowCommand.DELETE, FlowCommand.DELETE_STRICT)
    priority = command.priority if strict else None
    for rule in select(bridge, command.match, command.table, priority=priority, cookie=(command.cookie, command.cookie_mask)):
        if not deletes or leads_to(rule.actions, command.out_port, command.out_group):
            yield rule


def select(bridge: Bridge, match: Match, table: int, *, priority: int | None = None, cookie: tuple[int, int] = (0, 0)) -> Iterator[Rule]:
    """The flows of one table or all: with a priority, the one with exactly this match; else all that are at least as specific."""
    if priority is None and _ETHERNET in match.terms:
        # A flow that matches on a header implies this packet type.
        others = select(bridge, Match(tuple(term for term in match.terms if term != _ETHERNET)), table, cookie=cookie)
        yield from (rule for rule in others if any(term == _ETHERNET or is_header(term[0]) for term in rule.match.terms))
        return
    wanted, mask = cookie
    if mask == _WHOLE_COOKIE and priority is None:
        same = bridge.by_cookie.get(wanted, ())
        yield from (rule for rule in tuple(same) if table in (ALL_TABLES, rule.table) and is_within(rule.match, match))
        return
    numbers = sorted(bridge.tables) if table == ALL_TABLES else [table] if table in bridge.tables else []
    for number in numbers:
        if priority is None:
            found: Iterable[Rule] = classifier.within(bridge.tables[number], match)
        else:
            exact = classifier.find(bridge.tables[number], match, priority)
            found = () if exact is None else (exact,)
        yield from [rule for rule in found if (rule.cookie ^ wanted) & mask == 0]


_WHOLE_COOKIE = 0xFFFFFFFFFFFFFFFF
_ETHERNET = (slot.PACKET_TYPE, 0, 0xFFFFFFFF)


def is_within(match: Match, other: Match) -> bool:
    """Whether `other` matches all packets that `match` does."""
    own = {at: (value, mask) for at, value, mask in match.terms}
    for at, value, mask in other.terms:
        own_value, own_mask = own.get(at, (0, 0))
        if own_mask & mask != mask or own_value & mask != value:
            return False
    return True
