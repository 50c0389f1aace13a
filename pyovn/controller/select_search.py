"""The search of `lookahead.py` for a server without the extension, as one transaction of selects for each link.

That saves no round trips. But upstream's server answers a select far more cheaply than a change of monitor conditions,
for which it examines every row of each changed table.
"""

from __future__ import annotations

from collections.abc import Callable

from pyovn.ovsdb.operation import Condition, Select
from pyovn.ovsdb.protocol.lookahead import Lookup, Search, next_starts
from pyovn.ovsdb.row import Table, defaults_of, make, table_schema, tables_of
from pyovn.ovsdb.store import Pending, Store
from pyovn.schemas import sb

Start = tuple[int, str]
"""An index into `Search.lookups`, and a value."""

MAX_STEPS = 6
"""Enough to get from a port through its switch and router to the router's other switches."""


class SelectSearch:
    """A search in progress. It leaves out the starts for which `is_needed` is false.

    It ends early if a step would need more than `Search.many` selects, because each may read a whole table.
    """

    def __init__(self, store: Store, search: Search, is_needed: Callable[[Lookup, str], bool]) -> None:
        self.rows: dict[str, Table] = {}
        """The rows found so far, by uuid."""
        self.steps = 0
        self._store = store
        self._search = search
        self._is_needed = is_needed
        self._seen: set[Start] = set()
        self._starts: list[Start] = []
        self._pending: Pending | None = None
        self._send(list(search.starts))

    @property
    def is_done(self) -> bool:
        return self._pending is None

    def advance(self) -> None:
        """If the server has answered, take the next step."""
        pending = self._pending
        if pending is None or not pending.done:
            return
        self._pending = None
        following: list[Start] = []
        for (number, value), result in zip(self._starts, pending.results):
            lookup = self._search.lookups[number]
            rows = [self._row(lookup, value, dict(columns)) for columns in result.rows or ()]
            if lookup.only:
                column, values = lookup.only
                rows = [row for row in rows if getattr(row, column) in values]
            for row in rows[: self._search.many + 1]:
                self._keep(lookup, row)
                if len(rows) <= self._search.many:
                    following += next_starts(self._search, lookup.table, row)
        self._send(following)

    def _keep(self, lookup: Lookup, row: Table) -> None:
        self.rows[row.uuid] = row
        # Do not look up a row again by a name that only it can have.
        unique_columns = [columns[0] for columns in table_schema(type(row)).indexes if len(columns) == 1]
        for number, other in enumerate(self._search.lookups):
            if other.table == lookup.table and other.column in unique_columns:
                self._seen.add((number, getattr(row, other.column)))

    def _send(self, starts: list[Start]) -> None:
        lookups = self._search.lookups
        new = [start for start in dict.fromkeys(starts) if start not in self._seen]
        self._seen.update(new)
        self._starts = [(number, value) for number, value in new if self._is_needed(lookups[number], value)]
        if 0 < len(self._starts) <= self._search.many and self.steps < MAX_STEPS:
            self.steps += 1
            self._pending = self._store.transact(
                [self._select(lookups[number], value) for number, value in self._starts]
            )

    def _select(self, lookup: Lookup, value: str) -> Select:
        table = tables_of(sb)[lookup.table]
        columns = ["_uuid", *self._search.columns[lookup.table]]
        if _is_set(table, lookup.column):
            # The set may be large, and only this element is of interest.
            columns.remove(lookup.column)
            return Select(table, [Condition(lookup.column, "includes", (value,))], columns)
        where = [Condition(lookup.column, "==", value)]
        if lookup.only and "" not in lookup.only[1]:
            # All conditions of a select must hold, so they cannot list the values. But most rows have the default.
            where.append(Condition(lookup.only[0], "!=", ""))
        return Select(table, where, columns)

    def _row(self, lookup: Lookup, value: str, columns: dict[str, object]) -> Table:
        table = tables_of(sb)[lookup.table]
        uuid = str(columns.pop("_uuid"))
        if _is_set(table, lookup.column):
            earlier = getattr(self.rows.get(uuid), lookup.column, ())
            columns[lookup.column] = tuple(sorted({*earlier, value}))
        return make(table, uuid, (defaults_of(table) | columns).values())


def _is_set(table: type[Table], column: str) -> bool:
    return table_schema(table).columns[column].type.max != 1
