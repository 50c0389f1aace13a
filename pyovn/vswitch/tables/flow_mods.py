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
from pyovn.vswitch.model.rule import FlowChange, Rule, Use, leads_to, uses_of
from pyovn.vswitch.tables.transaction import Transaction

_SEND_FLOW_REM, _CHECK_OVERLAP, _RESET_COUNTS = map(
    int, (FlowFlag.SEND_FLOW_REM, FlowFlag.CHECK_OVERLAP, FlowFlag.RESET_COUNTS)
)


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
        for rule in _matching_flows(transaction, command):
            if rule is not None and leads_to(rule.actions, command.out_port, command.out_group):
                take_out(transaction, rule, RemovedReason.DELETE)
            yield
    else:
        yield from _modify_all(transaction, command)


def check_table(command: FlowMod) -> None:
    """Raise `OpenFlowError` if a command names an invalid table, or has a `goto_table` that does not lead to a later
    table.
    """
    if command.table == TABLES:
        raise OpenFlowError(Fault.OFPBRC_EPERM, f"table {TABLES} is reserved for the switch")
    if command.table == ALL_TABLES and command.command is FlowCommand.ADD:
        raise OpenFlowError(Fault.OFPFMFC_BAD_TABLE_ID, "a flow cannot be added to all tables; name one table")
    last = command.actions[-1] if command.actions else None
    # goto_table may only lead to later tables, which guarantees that the pipeline terminates (OpenFlow 1.5.1, 5.5).
    if isinstance(last, GotoTable) and (last.table >= TABLES or last.table <= command.table != ALL_TABLES):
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
    for rule in select(transaction.bridge, Match(), command.table):
        if (
            rule
            and rule.priority == command.priority
            and transaction.has(rule)
            and classifier.overlap(rule.match, command.match)
        ):
            raise OpenFlowError(Fault.OFPFMFC_OVERLAP, "the flow overlaps another flow with the same priority")
        yield


def _add(transaction: Transaction, command: FlowMod) -> None:
    table = table_of(transaction.bridge, command.table)
    flags = int(command.flags)
    now = transaction.now
    rule = Rule(command.table, command.match, command.priority, command.actions, command.cookie, now=now)
    _take_settings(rule, command)
    rule.uses = checked_uses(transaction, command.actions)
    old = next(filter(transaction.has, classifier.find(table, command.match, command.priority)), None)
    if old is not None:
        # Pass on the counters: a flow that replaces another inherits them (OpenFlow 1.3.5, 6.4).
        rule.used = old.used
        transaction.remove(old, None if flags & _RESET_COUNTS else rule)
    elif table.settings.limit is not None and transaction.count(command.table) >= table.settings.limit:
        _evict(transaction, command.table)
    transaction.add(rule)
    if transaction.bridge.is_monitored:
        transaction.journal.append(FlowChange(FlowEvent.ADDED, rule))


def _take_settings(rule: Rule, source: FlowMod | Rule) -> None:
    rule.idle_timeout = source.idle_timeout
    rule.hard_timeout = source.hard_timeout
    rule.flags = int(source.flags)
    rule.importance = source.importance


def _evict(transaction: Transaction, table: int) -> None:
    # With many megaflows, choose by the flows' counters as of the last revalidator round that updated them.
    if has_few_megaflows(transaction.ofproto):
        credit_all(transaction.ofproto)
    rule = to_evict(transaction.bridge.tables[table], transaction.has)
    if rule is None:
        raise OpenFlowError(
            Fault.OFPFMFC_TABLE_FULL,
            f"table {table} is full with {transaction.count(table)} flows, and none can be evicted",
        )
    take_out(transaction, rule, RemovedReason.EVICTION)


def configure_table(ofproto: Ofproto, bridge: Bridge, number: int, settings: TableSettings, now: float) -> None:
    """Apply a row of `Flow_Table`; flows beyond a new limit are evicted if that is allowed."""
    table = table_of(bridge, number)
    if settings != table.settings:
        table.settings, table.given_name = settings, "" if settings.name else table.given_name
        transaction = Transaction(ofproto, bridge, now)
        with suppress(OpenFlowError):
            while settings.limit is not None and transaction.count(number) > settings.limit:
                _evict(transaction, number)
        finish(transaction.run())


def _modify_all(transaction: Transaction, command: FlowMod) -> Steps:
    matched: list[Rule] = []
    for rule in _matching_flows(transaction, command):
        matched += () if rule is None else (rule,)
        yield
    if not matched and command.may_add and not command.cookie_mask:
        table = 0 if command.table == ALL_TABLES else command.table
        cookie = command.new_cookie or command.cookie
        yield from flow_mod(transaction, replace_value(command, command=FlowCommand.ADD, table=table, cookie=cookie))
        return
    uses = checked_uses(transaction, command.actions)
    for rule in filter(transaction.has, matched):
        _modify(transaction, rule, command, uses)
        yield


def _modify(transaction: Transaction, old: Rule, command: FlowMod, uses: tuple[Use, ...]) -> None:
    cookie = old.cookie if command.new_cookie is None else command.new_cookie
    new = Rule(old.table, old.match, old.priority, command.actions, cookie, now=transaction.now)
    _take_settings(new, old)
    new.uses = uses
    new.created = old.created
    new.used = old.used
    if transaction.bridge.is_monitored and (new.actions, new.cookie) != (old.actions, old.cookie):
        transaction.journal.append(FlowChange(FlowEvent.MODIFIED, new, old_actions=old.actions))
    transaction.remove(old, None if int(command.flags) & _RESET_COUNTS else new)
    transaction.add(new)


def take_out(transaction: Transaction, rule: Rule, reason: RemovedReason) -> None:
    """Remove a flow, and journal the removal if a flow monitor or a flow-removed message needs it."""
    transaction.remove(rule)
    if transaction.bridge.is_monitored or rule.flags & _SEND_FLOW_REM:
        transaction.journal.append(FlowChange(FlowEvent.DELETED, rule, reason))


def _matching_flows(transaction: Transaction, command: FlowMod) -> Iterator[Rule | None]:
    """The flows that a modify or delete command matches; see `select`."""
    priority = command.priority if command.command in (FlowCommand.MODIFY_STRICT, FlowCommand.DELETE_STRICT) else None
    for rule in select(
        transaction.bridge,
        command.match,
        command.table,
        priority=priority,
        cookie=(command.cookie, command.cookie_mask),
    ):
        yield rule if rule is not None and transaction.has(rule) else None


def select(
    bridge: Bridge, match: Match, table: int, *, priority: int | None = None, cookie: tuple[int, int] = (0, 0)
) -> Iterator[Rule | None]:
    """The flows of one table or of all tables, visible or not.

    With `priority`, only flows with exactly this match and priority are selected; otherwise all flows that are at least
    as specific. Yields None for each examined flow that is not selected, so that the caller can pause.
    """
    if priority is None and _ETHERNET in match.terms:
        # Also select flows that match on any header field, because such a match implies the Ethernet packet type.
        for rule in select(
            bridge, Match(tuple(term for term in match.terms if term != _ETHERNET)), table, cookie=cookie
        ):
            yield rule if rule and any(term == _ETHERNET or is_header(term[0]) for term in rule.match.terms) else None
        return
    wanted, mask = cookie
    if mask == _WHOLE_COOKIE and priority is None:
        for rule in tuple(bridge.by_cookie.get(wanted, ())):
            yield rule if table in (ALL_TABLES, rule.table) and is_within(rule.match, match) else None
        return
    for number in sorted(bridge.tables) if table == ALL_TABLES else [table] if table in bridge.tables else []:
        flows = bridge.tables[number]
        found: Iterable[Rule | None] = (
            classifier.within(flows, match) if priority is None else classifier.find(flows, match, priority)
        )
        for rule in found:
            yield rule if rule and (rule.cookie ^ wanted) & mask == 0 else None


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
