"""Requests about flow tables: their configuration, names, features and counters."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.openflow import message as of
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.message import ALL_TABLES, Message
from pyovn.openflow.messages.tables import EVICTION, VACANCY_EVENTS
from pyovn.vswitch.model.bridge import TABLES, Bridge, table_of
from pyovn.vswitch.model.changes import invalidate_all
from pyovn.vswitch.model.flow_table import OpenFlowTable
from pyovn.vswitch.sessions.session import Call, Handlers

EVICTION_FLAGS = 0b111
"""Flows are evicted by their group, importance and lifetime."""

NOMINAL_SIZE = 1_000_000
"""The size that a table without a limit reports."""

_UNUSED = OpenFlowTable()


def _every(bridge: Bridge) -> Iterator[tuple[int, OpenFlowTable]]:
    return ((number, bridge.tables.get(number, _UNUSED)) for number in range(TABLES))


def _size(table: OpenFlowTable) -> int:
    return NOMINAL_SIZE if table.settings.limit is None else min(table.settings.limit, NOMINAL_SIZE)


def describe_table(number: int, table: OpenFlowTable) -> of.TableDesc:
    """The part of a table's configuration that controllers can set."""
    config = EVICTION * table.may_evict | VACANCY_EVENTS * bool(table.thresholds)
    return of.TableDesc(
        number, config, EVICTION_FLAGS, (*table.thresholds, table.vacancy) if table.thresholds else None
    )


def _configure(call: Call, message: of.TableMod) -> None:
    call.refuse_secondary()
    if message.table == TABLES:
        raise OpenFlowError(Fault.OFPTMFC_BAD_TABLE, f"table {TABLES} is reserved for the switch")
    if message.eviction_flags not in (None, EVICTION_FLAGS):
        raise OpenFlowError(Fault.OFPTMFC_BAD_CONFIG, "the eviction criteria of a table cannot be changed")
    for number in range(TABLES) if message.table == ALL_TABLES else (message.table,):
        table = table_of(call.bridge, number)
        table.miss = table.miss if message.miss is None else message.miss
        if message.config is not None:
            table.may_evict = bool(message.config & EVICTION)
            table.thresholds = message.vacancy[:2] if message.vacancy and message.config & VACANCY_EVENTS else None
            is_low = table.thresholds and table.vacancy < table.thresholds[1]
            table.next_event = of.TableReason.VACANCY_UP if is_low else of.TableReason.VACANCY_DOWN
    call.bridge.with_thresholds = {number for number, table in call.bridge.tables.items() if table.thresholds}
    invalidate_all(call.ofproto.changes)


def _statistics(call: Call, message: object) -> Message:
    entries = []
    for number, table in _every(call.bridge):
        counts = table.count, table.lookups, table.lookups - table.misses
        entries.append(of.TableStats(number, *counts, table.name, _size(table), table.miss or 0))
    return of.TableStatsReply(tuple(entries))


def _features(call: Call, message: of.TableFeaturesRequest) -> Message | None:
    """Handle a table features request. Only table names can be changed."""
    wanted = call.session.table_features | {features.table: features for features in message.tables}
    call.session.table_features = wanted if message.more else {}
    if message.more:
        return None
    for number, features in wanted.items():
        call.refuse_secondary()
        table = call.bridge.tables.get(number, _UNUSED)
        if number >= TABLES:
            raise OpenFlowError(Fault.OFPTFFC_BAD_TABLE, f"table {number} is out of range")
        if table.settings.name not in ("", features.name):
            raise OpenFlowError(
                Fault.OFPTFFC_EPERM, f"table {number} cannot be renamed, because the database sets its name"
            )
        if features.max_entries != _size(table):
            raise OpenFlowError(
                Fault.OFPTFFC_BAD_MAX_ENT, f"table {number} cannot be resized, because only the database sets its size"
            )
    for number, features in wanted.items():
        table = table_of(call.bridge, number)
        table.given_name = "" if table.settings.name else features.name
    every = (of.TableFeatures(number, table.name, max_entries=_size(table)) for number, table in _every(call.bridge))
    return of.TableFeaturesReply(tuple(every))


HANDLERS: Handlers = {
    of.TableMod: _configure,
    of.TableDescRequest: lambda call, message: of.TableDescReply(
        tuple(describe_table(*each) for each in _every(call.bridge))
    ),
    of.TableStatsRequest: _statistics,
    of.TableFeaturesRequest: _features,
}
