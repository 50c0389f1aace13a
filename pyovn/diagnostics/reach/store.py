"""Lets the reachability analysis fetch rows from a database `Store` in this process instead of from a server."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import chain, islice, repeat
from operator import attrgetter
from typing import Any

from pyovn.diagnostics.reach.memory import RowListCache
from pyovn.diagnostics.reach.rows import Fetch
from pyovn.diagnostics.trace.network import Row
from pyovn.ovsdb.data.condition import ATTRIBUTE
from pyovn.ovsdb.data.plain import plain
from pyovn.ovsdb.row import Table, table_schema
from pyovn.ovsdb.store import Store

MANY_CONDITIONS = 50
"""The results of a request with more conditions than this are cached as one entry, because each condition selects only a few rows."""


def fetch_in(store: Store, tables: Mapping[str, type[Table]], kept_rows: int = 0) -> Fetch:
    """Fetch rows from a store. `tables` has its row classes by name. Up to `kept_rows` rows are cached."""
    kept = RowListCache(kept_rows)

    def fetch(name: str, conditions: Sequence[list[Any]], columns: Sequence[str]) -> list[list[Row]]:
        batches = [conditions] if len(conditions) > MANY_CONDITIONS or not kept_rows else [[condition] for condition in conditions]
        return [rows for batch in batches for rows in select(tables[name], batch, columns)]

    def select(table: type[Table], conditions: Sequence[list[Any]], columns: Sequence[str]) -> list[list[Row]]:
        key, version = (table, str(conditions), *columns), store.version(table)
        results: list[list[Row]] | None = kept.at_version(key, version)
        if results is None:
            found = [_meeting(store, table, condition) for condition in conditions]
            rows = list(chain.from_iterable(found))
            results = kept.get(key, rows, lambda: _regrouped(plain_rows(table, rows, columns), found), version)
        return results

    return fetch


def _regrouped(rows: list[Row], groups: list[list[Table]]) -> list[list[Row]]:
    """Split `rows` into lists with the lengths of `groups`."""
    remaining = iter(rows)
    return [list(islice(remaining, len(group))) for group in groups]


def _meeting(store: Store, table: type[Table], condition: list[Any]) -> list[Table]:
    rows = store.rows(table)
    if not condition:
        return list(rows.values())
    column, function, value = condition[0], condition[1], plain(condition[2])
    if column == "_uuid":
        return [rows[value]] if value in rows else []
    if function == "includes":
        return [row for row in rows.values() if value in getattr(row, column)]
    return list(store.find(table, column, value))


def plain_rows(table: type[Table], rows: Collection[Table], columns: Sequence[str]) -> list[Row]:
    """Rows as a server returns them, without the protocol's tags."""
    if len(rows) < 2:
        return [{column: _plain(getattr(row, ATTRIBUTE.get(column, column))) for column in columns} for row in rows]
    values = [_values(table, rows, column) for column in columns]
    return list(map(dict, map(zip, repeat(columns), zip(*values))))


def _values(table: type[Table], rows: Iterable[Table], column: str) -> Iterable[Any]:
    values = map(attrgetter(ATTRIBUTE.get(column, column)), rows)
    return values if column in ATTRIBUTE or table_schema(table).columns[column].type.is_scalar else map(_plain, values)


def _plain(value: Any) -> Any:
    """Convert sets and missing values to lists."""
    return [] if value is None else list(value) if isinstance(value, tuple) else value
