"""One state of a northbound database, and the references between its rows."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache
from typing import NamedTuple

from pyovn.diagnostics.model.database.fetch import elements
from pyovn.ovsdb.row import Table, table_schema, tables_of
from pyovn.schemas import nb

type Key = tuple[type[Table], str]
"""A row's table and uuid."""
type Rows = dict[Key, Table]


class Reference(NamedTuple):
    """A column that refers to rows."""

    target: type[Table]
    is_set: bool
    owns: bool
    """Whether the target exists only as long as such a column refers to it."""


def is_root(table: type[Table]) -> bool:
    return table_schema(table).is_root


@cache
def references(table: type[Table]) -> dict[str, Reference]:
    """The columns of a table that refer to rows."""
    found = {}
    for name, column in table_schema(table).columns.items():
        if column.type.key.ref_table:
            target = tables_of(nb)[column.type.key.ref_table]
            found[name] = Reference(target, column.type.is_set, column.type.key.is_strong and not is_root(target))
    return found


def children(row: Table) -> Iterator[Key]:
    """The rows that exist because this row refers to them."""
    for column, reference in references(type(row)).items():
        if reference.owns:
            yield from ((reference.target, uuid) for uuid in elements(row, column))


def parents(rows: Rows) -> dict[Key, Key]:
    """For each row that is no root, a row that has it."""
    return {child: key for key, row in rows.items() for child in children(row)}


def name_of(row: Table) -> str:
    return getattr(row, "name", None) or ""
