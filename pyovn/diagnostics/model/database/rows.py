"""The cache of database rows for `why`, `doctor` and `ovn-trace`.

Rows are fetched on first use, and updated from reported changes. `where(sb.PortBinding, "datapath", uuid)` makes one
request, and keeps the result in the `_Lookups` for that table, column and selection of columns. A caller that asks for
very many values is cheaper to serve from the whole table, so `prefetch` then switches to that.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import Any

from pyovn.diagnostics.model.database.fetch import Fetch, elements
from pyovn.diagnostics.model.database.memory import ResultCache
from pyovn.ovsdb.row import Table, column_type
from pyovn.schemas import sb

type RowChange = tuple[type[Table], Any, Any]
"""A table, and one of its rows before and after a change."""

MANY = 400
"""The whole table is fetched instead if one request has more look-ups than this, or more than `FEW` requests have
cached this many.
"""
FEW = 25
"""The limit that replaces `MANY` for `SHORT_TABLES`, and for tables that are already cached."""
SHORT_TABLES = (sb.Chassis, sb.ChassisPrivate, sb.DatapathBinding, sb.Encap, sb.LogicalDPGroup)
"""The tables that grow only with the number of hosts, switches and routers."""


class _Lookups:
    """Cached rows of a table, keyed by the value of one column. Without a column, all rows have the key `""`."""

    __slots__ = ("column", "columns", "found", "is_complete", "requests")

    def __init__(self, column: str, columns: str) -> None:
        self.column = column
        self.columns = ("_uuid", *columns.split())
        self.found: dict[Any, dict[str, Any]] = {}
        """For each value, its rows by UUID."""
        self.is_complete = False
        """Whether `found` has all rows of the table, so that a missing value needs no request."""
        self.requests = 0

    def values(self, row: Table | None) -> set[Any]:
        """The keys under which a row is cached: one for each element of the column, or None if it is empty."""
        if row is None:
            return set()
        if not self.column:
            return {""}
        return set(elements(row, self.column) or [None])

    def change(self, old: Table | None, new: Table | None) -> Iterator[Any]:
        """Apply the change of a row, and yield the keys whose results have changed."""
        before = self.values(old)
        after = self.values(new)
        is_alike = old and new and all(getattr(old, column) == getattr(new, column) for column in self.columns[1:])
        # If the cached columns are the same, only the keys that the row has gained or lost have another result.
        affected = before ^ after if is_alike else before | after
        for value in affected:
            rows = self.found.setdefault(value, {}) if self.is_complete else self.found.get(value, {})
            if new and value in after:
                rows[new.uuid] = new
            elif old:
                rows.pop(old.uuid, None)
            yield value

    def drop(self, row: Table) -> list[Any]:
        """Forget the results that a change of this row may affect, because the change lacks some of their columns.

        Returns their keys.
        """
        keys = [row.uuid] if self.column == "_uuid" else list(self.found)
        for key in keys:
            self.found.pop(key, None)
        self.is_complete = False
        return keys


def conditions_for(table: type[Table], column: str, values: list[Any]) -> list[list[Any]]:
    """The OVSDB condition that selects the rows for each value. For a map, the values are pairs."""
    if not column:
        return [[]]
    if column == "_uuid":
        return [[column, "==", ["uuid", value]] for value in values]
    kind = column_type(table, column)
    if kind.is_map:
        return [[column, "includes", ["map", [list(pair)]]] for pair in values]
    function = "==" if kind.max == 1 else "includes"
    conditions: list[list[Any]] = []
    for value in values:
        if value is None:
            conditions.append([column, "==", ["set", []]])
        elif kind.key.ref_table:
            conditions.append([column, function, ["uuid", value]])
        else:
            conditions.append([column, function, value])
    return conditions


class FetchedRows:
    """The cached rows of one database.

    The methods' `columns` argument selects fewer columns, to avoid fetching large ones.
    """

    def __init__(self, fetch: Fetch, tables: dict[type[Table], str], memory: ResultCache | None = None) -> None:
        self.fetch = fetch
        self._tables = tables
        self._memory = memory or ResultCache()
        self._lookups: dict[type[Table], dict[tuple[str, str | None], _Lookups]] = defaultdict(dict)

    def where[T: Table](
        self, table: type[T], column: str = "", value: Any = "", *, columns: str | None = None
    ) -> list[T]:
        """The rows whose `column` equals or includes `value`, or is empty if that is None.

        Without a column, all rows.
        """
        lookups = self._lookups[table].get((column, columns))
        if lookups is None or value not in lookups.found:
            lookups = self.prefetch(table, column, (value,), columns=columns)
        self._memory.read((lookups, value))
        return list(lookups.found.get(value, {}).values())

    def among[T: Table](
        self, table: type[T], column: str, values: Sequence[Any], *, columns: str | None = None
    ) -> list[T]:
        """Like `where`, for several values in one request."""
        lookups = self.prefetch(table, column, values, columns=columns)
        for value in values:
            self._memory.read((lookups, value))
        return [row for value in values for row in lookups.found.get(value, {}).values()]

    def prefetch[T: Table](
        self, table: type[T], column: str, values: Iterable[Any], *, columns: str | None = None
    ) -> _Lookups:
        """Fetch the rows for several values in one request, without recording a dependency."""
        lookups = self._lookups_for(table, column, columns)
        missing = [] if lookups.is_complete else [value for value in values if value not in lookups.found]
        if not missing:
            return lookups

        # A look-up with the table's usual columns may have these rows already.
        usual = self._lookups[table].get((column, None))
        if usual and usual.found.keys() >= set(missing) and set(usual.columns) >= set(lookups.columns):
            lookups.found |= {value: dict(usual.found[value]) for value in missing}
            return lookups
        lookups.requests += 1
        if whole := self._whole_table_if_cheaper(table, lookups, len(missing), columns):
            lookups.is_complete = True
            self._file(lookups, whole.found[""].values())
            return lookups
        for value, rows in zip(missing, self.fetch(table, conditions_for(table, column, missing), lookups.columns)):
            lookups.found[value] = {row.uuid: row for row in rows}
        return lookups

    def _whole_table_if_cheaper[T: Table](
        self, table: type[T], lookups: _Lookups, missing: int, columns: str | None
    ) -> _Lookups | None:
        """All rows of a table, if that costs less than fetching the `missing` values of a look-up."""
        size = missing
        if lookups.requests > FEW:
            size += len(lookups.found)
        if size <= FEW:
            return None
        if cached := self._whole(table, {lookups.column, *lookups.columns}):
            return cached
        if table not in SHORT_TABLES and size <= MANY:
            return None
        if lookups.column not in lookups.columns:
            columns = " ".join((*lookups.columns[1:], lookups.column))
        return self.prefetch(table, "", [""], columns=columns)

    def _whole[T: Table](self, table: type[T], columns: set[str]) -> _Lookups | None:
        """All rows of a table, if they have already been fetched with these columns."""
        cached = (each for each in self._lookups[table].values() if not each.column and each.found)
        return next((each for each in cached if columns.issubset(each.columns)), None)

    def note[T: Table](self, table: type[T], column: str, rows: Iterable[T]) -> None:
        """Cache rows that were already fetched under their values of `column`, which must be unique, so that later
        look-ups need no request.
        """
        self._file(self._lookups_for(table, column, None), rows)

    def _file[T: Table](self, lookups: _Lookups, rows: Iterable[T]) -> None:
        for row in rows:
            for value in elements(row, lookups.column) or [None]:
                lookups.found.setdefault(value, {})[row.uuid] = row

    def _lookups_for[T: Table](self, table: type[T], column: str, columns: str | None) -> _Lookups:
        known = self._lookups[table]
        if (column, columns) not in known:
            known[column, columns] = _Lookups(column, self._tables[table] if columns is None else columns)
        return known[column, columns]

    def one[T: Table](self, table: type[T], column: str, value: Any) -> T | None:
        """The first row whose `column` equals or includes `value`, or None."""
        return next(iter(self.where(table, column, value)), None)

    def named[T: Table](self, table: type[T], name: str) -> T | None:
        return self.one(table, "name", name)

    def row[T: Table](self, table: type[T], uuid: str) -> T | None:
        return self.one(table, "_uuid", uuid)

    def hinted[T: Table](self, table: type[T], hint: str) -> T | None:
        """The row whose uuid begins with the digits of a flow's stage hint."""
        rows = self.where(table, columns="") if hint else ()
        return next((self.row(table, row.uuid) for row in rows if row.uuid.startswith(hint)), None)

    def take(self, changes: Iterable[RowChange]) -> None:
        """Apply row changes, and invalidate the results that depend on these rows.

        The rows need only their table's usual columns.
        """
        stale: list[Hashable] = []
        for table, old, new in changes:
            for lookups in self._lookups[table].values():
                reported = {"", "_uuid", *self._tables.get(table, "").split()}
                values: Iterable[Any]
                if table not in self._tables or reported >= {lookups.column, *lookups.columns}:
                    values = lookups.change(old, new)
                else:
                    values = lookups.drop(old or new)
                stale += ((lookups, value) for value in values)
        self._memory.forget(stale)
