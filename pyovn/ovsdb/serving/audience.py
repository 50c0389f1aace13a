"""Indexes a database's monitors by their conditions, so that the cost of a commit is proportional to the number of
clients that it affects.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from pyovn.ovsdb.change import Change
from pyovn.ovsdb.data.difference import set_difference
from pyovn.ovsdb.row import Table
from pyovn.ovsdb.serving.clauses import EVERY_ROW, HOLDS, Clauses, Probe, without
from pyovn.ovsdb.serving.monitor import View, WatchedColumn, WatchedTable, is_invisible
from pyovn.ovsdb.serving.session import Session, Watch

Watches = dict[Watch, None]
Probes = dict[Probe, dict[Any, Watches]]
Selection = tuple[tuple[WatchedColumn, ...], frozenset[str]]
"""The columns and events that a monitor selects in a table."""


class Audience:
    """An index from rows to the monitors (`Watch`) whose conditions select them.

    It is keyed by table, then by `Selection`, then by `Probe` (a column and a kind of comparison), then by the compared
    value.
    """

    def __init__(self) -> None:
        self.sessions: dict[Watch, Session] = {}
        self._watches: dict[str, dict[Selection, Probes]] = {}

    def join(self, watch: Watch, session: Session) -> None:
        """Add a monitor."""
        self.sessions[watch] = session
        for table in watch.view.tables.values():
            self._add(watch, table, table.clauses)

    def leave(self, watch: Watch) -> None:
        """Remove a monitor."""
        del self.sessions[watch]
        for table in watch.view.tables.values():
            self._remove(watch, table, table.clauses)

    def change(self, watch: Watch, view: View) -> None:
        """Replace a monitor's view by one with different conditions, and update the index."""
        for name, table in view.tables.items():
            before = watch.view.tables[name].clauses
            if before is not table.clauses:
                self._remove(watch, table, without(before, table.clauses))
                self._add(watch, table, without(table.clauses, before))
        watch.view = view

    def _add(self, watch: Watch, table: WatchedTable, clauses: Clauses) -> None:
        if not clauses:
            return
        probes = self._watches.setdefault(table.data.schema.name, {}).setdefault(_selection(table), {})
        for probe, keys in clauses.items():
            by_key = probes.setdefault(probe, {})
            for key in keys:
                by_key.setdefault(key, {})[watch] = None

    def _remove(self, watch: Watch, table: WatchedTable, clauses: Clauses) -> None:
        if not clauses:
            return
        selections = self._watches[table.data.schema.name]
        probes = selections[_selection(table)]
        for probe, keys in clauses.items():
            by_key = probes[probe]
            for key in keys:
                del by_key[key][watch]
                if not by_key[key]:
                    del by_key[key]
            if not by_key:
                del probes[probe]
        if not probes:
            del selections[_selection(table)]

    def shares(self, changes: Iterable[Change]) -> dict[Watch, list[list[Change]]]:
        """Distribute changes to the monitors that select the old or the new row. Each monitor gets several lists of
        changes, which may overlap and may be shared with other monitors of the same `Selection`.

        A change of other columns reaches only the monitors whose clauses it enters or leaves.
        """
        if not self.sessions:
            return {}
        by_table: dict[type[Table], list[Change]] = {}
        for change in changes:
            by_table.setdefault(change.table, []).append(change)
        shares: dict[Watch, list[list[Change]]] = {}
        for table, changed in by_table.items():
            for (columns, _), probes in self._watches.get(table.__table__, {}).items():
                _distribute(changed, columns, probes, shares)
        return shares


def _selection(table: WatchedTable) -> Selection:
    return table.columns, table.events


def _distribute(
    changes: list[Change], columns: tuple[WatchedColumn, ...], probes: Probes, shares: dict[Watch, list[list[Change]]]
) -> None:
    visible: list[Change] = []
    invisible: list[Change] = []
    for change in changes:
        (invisible if is_invisible(columns, change) else visible).append(change)
    for probe, by_key in probes.items():
        for key, share in _changes_by_key(probe, by_key, visible, invisible).items():
            for watch in by_key[key]:
                shares.setdefault(watch, []).append(share)


def _changes_by_key(
    probe: Probe, wanted: dict[Any, Watches], visible: list[Change], invisible: list[Change]
) -> dict[Any, list[Change]]:
    if probe in EVERY_ROW:
        return {True: visible} if visible else {}
    by_key: dict[Any, list[Change]] = {}
    for changes, keys_of in ((visible, _all_keys), (invisible, _changed_keys)):
        for change in changes:
            for key in filter(wanted.__contains__, keys_of(probe, change)):
                by_key.setdefault(key, []).append(change)
    return by_key


def _all_keys(probe: Probe, change: Change) -> Iterable[Any]:
    if change.old is None or change.new is None:
        return probe.keys(change.old or change.new)
    return dict.fromkeys((*probe.keys(change.old), *probe.keys(change.new)))


def _changed_keys(probe: Probe, change: Change) -> Iterable[Any]:
    before = probe.keys(change.old)
    after = probe.keys(change.new)
    if before is after or before == after:
        return ()
    return set_difference(before, after) if probe.how == HOLDS else sorted(set(before) ^ set(after), key=repr)
