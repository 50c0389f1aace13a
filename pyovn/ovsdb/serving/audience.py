"""Indexes a database's monitors by their conditions, so that the cost of a commit is proportional to the number of clients that
it affects."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from pyovn.ovsdb.change import Change
from pyovn.ovsdb.serving.clauses import EVERY_ROW, Clauses, Probe, without
from pyovn.ovsdb.serving.monitor import View
from pyovn.ovsdb.serving.session import Session, Watch

Watches = dict[Watch, None]


class Audience:
    """An index from rows to the monitors (`Watch`) whose conditions select them. It is keyed by table, then by `Probe` (a column and a
    kind of comparison), then by the compared value.
    """

    def __init__(self) -> None:
        self.sessions: dict[Watch, Session] = {}
        self._watches: dict[str, dict[Probe, dict[Any, Watches]]] = {}

    def join(self, watch: Watch, session: Session) -> None:
        """Add a monitor."""
        self.sessions[watch] = session
        for name, table in watch.view.tables.items():
            self._add(watch, name, table.clauses)

    def leave(self, watch: Watch) -> None:
        """Remove a monitor."""
        del self.sessions[watch]
        for name, table in watch.view.tables.items():
            self._remove(watch, name, table.clauses)

    def change(self, watch: Watch, view: View) -> None:
        """Replace a monitor's view by one with different conditions, and update the index."""
        for name, table in view.tables.items():
            before = watch.view.tables[name].clauses
            if before is not table.clauses:
                self._remove(watch, name, without(before, table.clauses))
                self._add(watch, name, without(table.clauses, before))
        watch.view = view

    def _add(self, watch: Watch, table: str, clauses: Clauses) -> None:
        for probe, keys in clauses.items():
            by_key = self._watches.setdefault(table, {}).setdefault(probe, {})
            for key in keys:
                by_key.setdefault(key, {})[watch] = None

    def _remove(self, watch: Watch, table: str, clauses: Clauses) -> None:
        for probe, keys in clauses.items():
            by_key = self._watches[table][probe]
            for key in keys:
                del by_key[key][watch]
                if not by_key[key]:
                    del by_key[key]
            if not by_key:
                del self._watches[table][probe]

    def shares(self, changes: Iterable[Change]) -> dict[Watch, list[list[Change]]]:
        """Distribute changes to the monitors that select the old or the new row. Each monitor gets several lists of changes, which may
        overlap and may be shared with other monitors.
        """
        by_table: dict[type, list[Change]] = {}
        for change in changes if self.sessions else ():
            by_table.setdefault(change.table, []).append(change)
        shares: dict[Watch, list[list[Change]]] = {}
        for changed in by_table.values():
            for watches, share in self._shares_of_table(changed):
                for watch in watches:
                    shares.setdefault(watch, []).append(share)
        return shares

    def _shares_of_table(self, changes: list[Change]) -> Iterator[tuple[Watches, list[Change]]]:
        for probe, by_key in self._watches.get(changes[0].table.__table__, {}).items():
            if probe in EVERY_ROW:
                yield by_key[True], changes
                continue
            changes_by_key: dict[Any, list[Change]] = {}
            for change in changes:
                for key in filter(by_key.__contains__, _keys(probe, change)):
                    changes_by_key.setdefault(key, []).append(change)
            yield from ((by_key[key], share) for key, share in changes_by_key.items())


def _keys(probe: Probe, change: Change) -> Iterable[Any]:
    if change.old is None or change.new is None:
        return probe.keys(change.old or change.new)
    return dict.fromkeys((*probe.keys(change.old), *probe.keys(change.new)))
