"""Tries a transaction on copies of both databases, with an ovn-northd between them."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

from pyovn.diagnostics.reach.memory import KEPT_ROWS, RowListCache
from pyovn.diagnostics.reach.network import ReadNetwork
from pyovn.diagnostics.reach.rows import Fetch
from pyovn.diagnostics.reach.store import fetch_in, plain_rows
from pyovn.diagnostics.trace.network import Row, as_list
from pyovn.northd.flow import Problem
from pyovn.northd.northd import Northd
from pyovn.northd.problems.contents import SHOWN
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.data.plain import plain
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.ovsdb.row import Table, table_schema, tables_of
from pyovn.schemas import nb, sb


class Preview:
    """Two in-process databases and an ovn-northd that compiles each transaction immediately."""

    def __init__(self, northbound: Local, southbound: Local, compiler: Northd | None = None) -> None:
        """If given, `compiler` is an existing ovn-northd that has already compiled this southbound database. It is reconnected to the
        given stores.
        """
        if compiler is not None:
            compiler.move_to(northbound, southbound)
        self.compiler = compiler or Northd(northbound, southbound)
        self.compiler.tick(0.0)
        self.stores = northbound, southbound
        """The northbound and southbound copies. Callers may only read them, and only ovn-northd may call their `take_changes()`."""
        self.fetches = fetch_in(northbound, tables_of(nb)), fetch_in(southbound, tables_of(sb), KEPT_ROWS)
        self.rows: list[Change] = []
        """The northbound changes that the transactions have made, without those that ovn-northd has made in response."""
        self.northbound: list[Change] = []
        self.southbound: list[Change] = []
        """Unlike `rows`, `northbound` and `southbound` also include the changes made by ovn-northd."""
        northbound.database.listeners.append(lambda committed: self.northbound.extend(committed.changes))
        southbound.database.listeners.append(lambda committed: self.southbound.extend(committed.changes))

    def transact(self, operations: Sequence[Any]) -> Any:
        """Commit operations to the northbound copy, and compile them. Returns the error that a server would reply with, or None."""
        before = len(self.northbound)
        results = transact_json(self.stores[0].database, operations) or []
        self.rows = _net([*self.rows, *self.northbound[before:]])
        self.compiler.tick(0.0)
        self.northbound, self.southbound = _net(self.northbound), _net(self.southbound)
        return next((result for result in results if result and "error" in result), None)

    def problems(self) -> set[Problem]:
        """The findings of `ovn-nbctl problems`."""
        return {*self.compiler.problems, *self.compiler.db.items(SHOWN)}

    def networks(self) -> tuple[ReadNetwork, ReadNetwork]:
        """The networks before and after the transactions. Both number the endpoints in the same way."""
        indexes = RowListCache(KEPT_ROWS)
        before = ReadNetwork(_undone(self.fetches[0], self.northbound), _undone(self.fetches[1], self.southbound), indexes=indexes)
        after = ReadNetwork(*self.fetches, indexes=indexes)
        after.end_number, after.spoofer_number = before.end_number, before.spoofer_number
        return before, after


def _net(changes: Iterable[Change]) -> list[Change]:
    """Combine the changes into one for each row."""
    found: dict[tuple[type[Table], str], Change] = {}
    for change in changes:
        first = found.get((change.table, change.uuid), change)
        found[change.table, change.uuid] = Change(change.table, change.uuid, first.old, change.new)
    return [change for change in found.values() if change.old is not change.new]


def _undone(fetch: Fetch, changes: list[Change]) -> Fetch:
    """A `Fetch` function for the database as it was before these changes."""
    changed: dict[str, dict[str, list[Row]]] = {}
    for change in changes:
        columns = ("_uuid", *table_schema(change.table).columns)
        changed.setdefault(change.table.__table__, {})[change.uuid] = plain_rows(change.table, [change.old] if change.old else [], columns)

    def fetch_old(table: str, conditions: Sequence[list[Any]], columns: Sequence[str]) -> list[list[Row]]:
        old = changed.get(table, {})
        return [
            [row for row in rows if row["_uuid"] not in old]
            + [row for some in old.values() for row in some if not condition or plain(condition[2]) in as_list(row[condition[0]])]
            for condition, rows in zip(conditions, fetch(table, conditions, columns))
        ]

    return fetch_old
