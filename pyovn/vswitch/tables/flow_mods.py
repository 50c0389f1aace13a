"""Flow commands: add, modify and delete flows, within a transaction."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress

from pyovn.core.budget import Steps, finish
from pyovn.core.value import replace as replace_value
from pyovn.openflow.action import Actions, GotoTable, Group, Meter
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.match import Match
from pyovn.openflow.message import ALL_TABLES, FlowCommand, FlowEvent, FlowFlag, FlowMod, RemovedReason
from pyovn.packet import slot
from pyovn.vswitch.datapath.counters import credit_all
from pyovn.vswitch.model import classifier
from pyovn.vswitch.model.bridge import TABLES, Bridge, table_of
from pyovn.vswitch.model.flow_table import TableSettings, to_evict
from pyovn.vswitch.model.frozen_state import is_header
from pyovn.vswitch.model.ofproto import Ofproto, has_few_megaflows
from pyovn.vswitch.model.rule import FlowChange, Rule, Use, leading_to, uses_of
from pyovn.vswitch.tables.transaction import Transaction

# Plain integers, because operations on a flag enum are too slow to run for each flow.
_SEND_FLOW_REM = int(FlowFlag.SEND_FLOW_REM)
_CHECK_OVERLAP = int(FlowFlag.CHECK_OVERLAP)
_RESET_COUNTS = int(FlowFlag.RESET_COUNTS)

_WHOLE_COOKIE = 0xFFFFFFFFFFFFFFFF
_ETHERNET = (slot.PACKET_TYPE, 0, 0xFFFFFFFF)
"""The match term for the packet type Ethernet."""


def change_flows(ofproto: Ofproto, bridge: Bridge, command: FlowMod, now: float) -> None:
    """Carry out a command at once. Raises `OpenFlowError` without having changed anything."""
    transaction = Transaction(ofproto, bridge, now)
    finish(transaction.run(flow_mod(transaction, command)))


def flow_mod(transaction: Transaction, command: FlowMod) -> Steps:
    """Carry out a command, or raise `OpenFlowError`."""
    check_table(command)
    if command.command is FlowCommand.ADD:
        if int(command.flags) & _CHECK_OVERLAP:
            yield from _refuse_overlap(transaction, command)
        _add(transaction, command)
    elif command.command in (FlowCommand.DELETE, FlowCommand.DELETE_STRICT):
        yield from _delete_all(transaction, command)
    else:
        yield from _modify_all(transaction, command)


def check_table(command: FlowMod) -> None:
    """Raise `OpenFlowError` if the table of a command, or of its `goto_table`, is invalid."""
    if command.table == TABLES:
        raise OpenFlowError(Fault.OFPBRC_EPERM, f"table {TABLES} is reserved for the switch")
    if command.table == ALL_TABLES and command.command is FlowCommand.ADD:
        raise OpenFlowError(Fault.OFPFMFC_BAD_TABLE_ID, "a flow cannot be added to all tables; name one table")

    last = command.actions[-1] if command.actions else None
    if not isinstance(last, GotoTable):
        return
    # goto_table may only lead to later tables, which guarantees that the pipeline terminates (OpenFlow 1.5.1, 5.5).
    leads_back = command.table != ALL_TABLES and last.table <= command.table
    if leads_back or last.table >= TABLES:
        raise OpenFlowError(
            Fault.OFPBIC_BAD_TABLE_ID,
            f"goto_table:{last.table} must name an existing table after table {command.table}",
        )


def checked_uses(transaction: Transaction, actions: Actions) -> tuple[Use, ...]:
    """The groups, meters and learned flows that actions refer to.

    Raises `OpenFlowError` if a group or meter does not exist.
    """
    uses = uses_of(actions)
    for use in uses:
        if isinstance(use, Group) and transaction.group(use.group_id) is None:
            raise OpenFlowError(Fault.OFPBAC_BAD_OUT_GROUP, f"group {use.group_id} does not exist")
        if isinstance(use, Meter) and transaction.meter(use.meter_id) is None:
            raise OpenFlowError(Fault.OFPMMFC_INVALID_METER, f"meter {use.meter_id} does not exist")
    return uses


def _refuse_overlap(transaction: Transaction, command: FlowMod) -> Steps:
    table = table_of(transaction.bridge, command.table)
    for rules in classifier.overlapping(table, command.match, command.priority):
        if any(map(transaction.has, rules)):
            raise OpenFlowError(Fault.OFPFMFC_OVERLAP, "the flow overlaps another flow with the same priority")
        yield


def _add(transaction: Transaction, command: FlowMod) -> None:
    """Add a flow. It replaces the one with the same match and priority, or else evicts one if the table is full."""
    table = table_of(transaction.bridge, command.table)
    rule = Rule(command.table, command.match, command.priority, command.actions, command.cookie, now=transaction.now)
    _copy_settings(rule, command)
    rule.uses = checked_uses(transaction, command.actions)

    duplicates = classifier.find(table, command.match, command.priority)
    old = next(filter(transaction.has, duplicates), None)
    if old is not None:
        # A flow that replaces another inherits its counters (OpenFlow 1.3.5, 6.4).
        rule.used = old.used
        resets_counters = rule.flags & _RESET_COUNTS
        transaction.remove(old, None if resets_counters else rule)
    elif table.settings.limit is not None and transaction.count(command.table) >= table.settings.limit:
        _evict(transaction, command.table)

    transaction.add(rule)
    if transaction.bridge.is_monitored:
        transaction.journal.append(FlowChange(FlowEvent.ADDED, rule))


def _copy_settings(rule: Rule, source: FlowMod | Rule) -> None:
    rule.idle_timeout = source.idle_timeout
    rule.hard_timeout = source.hard_timeout
    rule.flags = int(source.flags)
    rule.importance = source.importance


def _evict(transaction: Transaction, table: int) -> None:
    """Remove one flow from a full table, or raise `OpenFlowError`."""
    # With many megaflows, choose by the flows' counters as of the last revalidator round that updated them.
    if has_few_megaflows(transaction.ofproto):
        credit_all(transaction.ofproto)
    rule = to_evict(transaction.bridge.tables[table], transaction.has)
    if rule is None:
        raise OpenFlowError(
            Fault.OFPFMFC_TABLE_FULL,
            f"table {table} is full with {transaction.count(table)} flows, and none can be evicted",
        )
    remove_flow(transaction, rule, RemovedReason.EVICTION)


def configure_table(ofproto: Ofproto, bridge: Bridge, number: int, settings: TableSettings, now: float) -> None:
    """Apply a row of `Flow_Table`; flows beyond a new limit are evicted if that is allowed."""
    table = table_of(bridge, number)
    if settings == table.settings:
        return
    table.settings = settings
    if settings.name:
        table.given_name = ""

    transaction = Transaction(ofproto, bridge, now)
    with suppress(OpenFlowError):
        while settings.limit is not None and transaction.count(number) > settings.limit:
            _evict(transaction, number)
    finish(transaction.run())


def _delete_all(transaction: Transaction, command: FlowMod) -> Steps:
    for rules in _matching_flows(transaction, command):
        for rule in leading_to(rules, command.out_port, command.out_group):
            if transaction.has(rule):
                remove_flow(transaction, rule, RemovedReason.DELETE)
                yield
        yield


def _modify_all(transaction: Transaction, command: FlowMod) -> Steps:
    """Modify the matching flows. If there are none, add the flow, provided that the command allows it."""
    matched: list[Rule] = []
    for rules in _matching_flows(transaction, command):
        matched += filter(transaction.has, rules)
        yield

    if not matched and command.may_add and not command.cookie_mask:
        table = 0 if command.table == ALL_TABLES else command.table
        cookie = command.new_cookie or command.cookie
        addition = replace_value(command, command=FlowCommand.ADD, table=table, cookie=cookie)
        yield from flow_mod(transaction, addition)
        return

    uses = checked_uses(transaction, command.actions)
    for rule in filter(transaction.has, matched):
        _modify(transaction, rule, command, uses)
        yield


def _modify(transaction: Transaction, old: Rule, command: FlowMod, uses: tuple[Use, ...]) -> None:
    """Replace a flow by a copy with the command's actions. Packets use the old flow until the commit."""
    cookie = old.cookie if command.new_cookie is None else command.new_cookie
    new = Rule(old.table, old.match, old.priority, command.actions, cookie, now=transaction.now)
    _copy_settings(new, old)
    new.uses = uses
    new.created = old.created
    new.used = old.used
    if transaction.bridge.is_monitored and (new.actions, new.cookie) != (old.actions, old.cookie):
        transaction.journal.append(FlowChange(FlowEvent.MODIFIED, new, old_actions=old.actions))

    resets_counters = int(command.flags) & _RESET_COUNTS
    transaction.remove(old, None if resets_counters else new)
    transaction.add(new)


def remove_flow(transaction: Transaction, rule: Rule, reason: RemovedReason) -> None:
    """Remove a flow, and journal the removal if a flow monitor or a flow-removed message needs it."""
    transaction.remove(rule)
    if transaction.bridge.is_monitored or rule.flags & _SEND_FLOW_REM:
        transaction.journal.append(FlowChange(FlowEvent.DELETED, rule, reason))


def _matching_flows(transaction: Transaction, command: FlowMod) -> Iterator[list[Rule]]:
    """The flows that a modify or delete command matches; see `select`."""
    is_strict = command.command in (FlowCommand.MODIFY_STRICT, FlowCommand.DELETE_STRICT)
    priority = command.priority if is_strict else None
    cookie = (command.cookie, command.cookie_mask)
    return select(transaction.bridge, command.match, command.table, priority=priority, cookie=cookie)


def select(
    bridge: Bridge, match: Match, table: int, *, priority: int | None = None, cookie: tuple[int, int] = (0, 0)
) -> Iterator[list[Rule]]:
    """The flows of one table or of all tables, visible or not.

    With `priority`, only flows with exactly this match and priority are selected; otherwise all flows that are at least
    as specific. They come in short lists, which may be empty, so that the caller can pause after each.
    """
    if priority is None and _ETHERNET in match.terms:
        other_terms = tuple(term for term in match.terms if term != _ETHERNET)
        for rules in select(bridge, Match(other_terms), table, cookie=cookie):
            yield [rule for rule in rules if _implies_ethernet(rule.match)]
        return

    cookie_value, cookie_mask = cookie
    if priority is None and cookie_mask == _WHOLE_COOKIE:
        # The index of cookies saves a scan of the tables.
        for rules in classifier.in_steps(list(bridge.by_cookie.get(cookie_value, ()))):
            yield [rule for rule in rules if table in (ALL_TABLES, rule.table) and is_within(rule.match, match)]
        return

    if table == ALL_TABLES:
        numbers = sorted(bridge.tables)
    elif table in bridge.tables:
        numbers = [table]
    else:
        return

    for number in numbers:
        candidates: Iterable[list[Rule]]
        if priority is None:
            candidates = classifier.within(bridge.tables[number], match)
        else:
            candidates = [classifier.find(bridge.tables[number], match, priority)]
        for rules in candidates:
            yield [rule for rule in rules if (rule.cookie ^ cookie_value) & cookie_mask == 0] if cookie_mask else rules


def _implies_ethernet(match: Match) -> bool:
    """Whether a match names the packet type Ethernet, or a header field, which requires that type."""
    return _ETHERNET in match.terms or any(is_header(at) for at, _, _ in match.terms)


def is_within(match: Match, other: Match) -> bool:
    """Whether `other` matches all packets that `match` does."""
    own = {at: (value, mask) for at, value, mask in match.terms}
    for at, value, mask in other.terms:
        own_value, own_mask = own.get(at, (0, 0))
        if own_mask & mask != mask or own_value & mask != value:
            return False
    return True
