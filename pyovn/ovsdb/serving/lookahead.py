"""Answers the request `look_ahead` (`protocol/lookahead.py`) with a bounded amount of work."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Mapping
from typing import Any

import msgspec

from pyovn.ovsdb.data.schema import Type
from pyovn.ovsdb.engine.tabledata import TableData
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.protocol.lookahead import METHOD, Lookup, Search, next_starts
from pyovn.ovsdb.protocol.wire import row_to_json
from pyovn.ovsdb.row import Table

MAX_ROWS = 5_000
MAX_STEPS = 100_000
"""A search ends when it has found `MAX_ROWS` rows, or has made this many lookups and comparisons."""
MAX_PARTS = 64
"""The most columns and values that a search may name, apart from its starts."""


def look_ahead(tables: Mapping[str, TableData], given: Any) -> dict[str, dict[str, Any]]:
    """The result for the JSON of a `Search`. Raises `OvsdbError` if that is invalid."""
    search = _parsed(tables, given)
    found: dict[tuple[str, str], dict[str, Any]] = {}
    for lookup, value, row in _visited(tables, search):
        columns = found.setdefault((lookup.table, row.uuid), {})
        for name in search.columns.get(lookup.table, ()):
            whole = getattr(row, name)
            columns[name] = (
                tuple(sorted({*columns.get(name, ()), value}))
                if name == lookup.column and type(whole) is tuple
                else whole
            )
        if len(found) >= MAX_ROWS:
            break
    result: dict[str, dict[str, Any]] = {}
    for (table, uuid), columns in found.items():
        result.setdefault(table, {})[uuid] = row_to_json(tables[table], columns)
    return result


def _visited(tables: Mapping[str, TableData], search: Search) -> Iterator[tuple[Lookup, str, Table]]:
    seen = dict.fromkeys(search.starts)
    queue = deque(seen)
    steps = 0
    while queue and steps < MAX_STEPS:
        number, value = queue.popleft()
        lookup = search.lookups[number]
        data = tables[lookup.table]
        find = data.find_holding if data.schema.columns[lookup.column].type.is_set else data.find
        rows: list[Table] = []
        steps += 1
        for uuid in find(lookup.column, value):
            steps += 1
            if lookup.only is None or getattr(data.rows[uuid], lookup.only[0]) in lookup.only[1]:
                rows.append(data.rows[uuid])
            if len(rows) > search.many:
                break
        for row in rows:
            yield lookup, value, row
            if len(rows) <= search.many:
                new = {start: None for start in next_starts(search, lookup.table, row) if start not in seen}
                seen |= new
                queue += new


def _parsed(tables: Mapping[str, TableData], given: Any) -> Search:
    try:
        search = msgspec.convert(given, Search)
    except msgspec.ValidationError as error:
        raise _invalid(str(error)) from None
    if not all(0 <= number < len(search.lookups) for number, _ in search.starts):
        raise _invalid("a start names no lookup")
    named = list(_named_columns(search))
    if len(named) + sum(len(lookup.only[1]) for lookup in search.lookups if lookup.only) > MAX_PARTS:
        raise _invalid(f"more than {MAX_PARTS} columns and values")
    for table, column, must_be_map in named:
        if not _type_of(tables, table, column).is_map and must_be_map:
            raise _invalid(f"column {column} of table {table} is not a map")
    return search


def _named_columns(search: Search) -> Iterator[tuple[str, str, bool]]:
    """Each table and column in a search, and whether the column must be a map."""
    for table, columns in search.columns.items():
        yield from ((table, column, False) for column in columns)
    for lookup in search.lookups:
        yield lookup.table, lookup.column, False
        if lookup.only:
            yield lookup.table, lookup.only[0], False
        for source in lookup.sources:
            yield source.table, source.column, bool(source.key)
            yield from ((source.table, column, True) for column, _ in source.unless)


def _type_of(tables: Mapping[str, TableData], table: str, column: str) -> Type:
    if table not in tables or column not in tables[table].schema.columns:
        raise _invalid(f"no column {column} in a table {table}")
    return tables[table].schema.columns[column].type


def _invalid(fact: str) -> OvsdbError:
    return OvsdbError("syntax error", f"{METHOD}: {fact}")
