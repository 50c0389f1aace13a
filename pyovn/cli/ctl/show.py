"""`show`: a tree of rows with their name, non-default columns, and the rows they refer to (ovs-vsctl(8),
vtep-ctl(8)).
"""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.ctl.datum import default, keys
from pyovn.cli.ctl.datum_text import text
from pyovn.cli.ctl.records import find_table
from pyovn.ovsdb.data.atom_text import format_atom

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from pyovn.cli.ctl.rows import Row, Rows
    from pyovn.ovsdb.data.types import Column

INDENT = 4
NOBODY = '"<null>"'
"""Shown in place of the name of a deleted row."""


class Shown:
    """How `show` prints the rows of one table: the name column, the further columns in order, and optionally another
    table whose referring rows are listed.
    """

    __slots__ = ("columns", "name", "referrers")

    def __init__(self, name: str, columns: tuple[str, ...], referrers: tuple[str, str, str] | None = None) -> None:
        self.name = name
        self.columns = columns
        self.referrers = referrers
        """The rows that refer to a shown row: (their table, their column to show, their column with the reference)."""


def tree(db: Rows, root: str, tables: dict[str, Shown], filter_text: str | None) -> str:
    """The rows of `root` with everything below them."""
    filters = filters_of(db, root, filter_text or "")
    rows = db.all(root, *wanted(tables[root]))
    ahead(db, rows, root, tables)
    return "".join(branch(Context(db, tables, filters), row, root, 0) for row in rows)


class Context:
    """The inputs of one `show`: the database, the layout of each table, and the filter strings by table. A row is shown
    if its output contains one of its table's strings.
    """

    __slots__ = ("db", "filters", "tables")

    def __init__(self, db: Rows, tables: dict[str, Shown], filters: dict[str, set[str]]) -> None:
        self.db = db
        self.tables = tables
        self.filters = filters


def filters_of(db: Rows, root: str, given: str) -> dict[str, set[str]]:
    """Parse --filter=TABLE(WORD|WORD),… into filter strings by table; a rule without a table applies to `root`."""
    filters: dict[str, set[str]] = {}
    for rule in filter(None, given.split(",")):
        name, bracket, words = rule.partition("(")
        if bracket and not words.endswith(")"):
            raise CommandError("Malformed filter: missing closing ')'")
        table = find_table(db.schema, name).name if bracket else root
        filters.setdefault(table, set()).update(filter(None, words[:-1].split("|") if bracket else name.split("|")))
    return filters


def wanted(shown: Shown) -> list[str]:
    """The columns that are needed to show a row."""
    return [*([shown.name] if shown.name else []), *shown.columns]


def target_of(column: Column, tables: dict[str, Shown]) -> str:
    """The table that a column (or a map's values) refers to; empty unless that table is in `tables`."""
    target = (column.type.value or column.type.key).ref_table or ""
    return target if target in tables else ""


def referred(column: Column, value: Any) -> list[str]:
    """The uuids that a column's value refers to."""
    return list(value.values()) if column.type.value is not None else keys(column, value)


def ahead(db: Rows, rows: list[Row], table: str, tables: dict[str, Shown]) -> None:
    """Prefetch, recursively, the rows that `rows` refer to, so that each table takes one round trip."""
    for name in tables[table].columns:
        column = db.schema.tables[table].column(name)
        target = target_of(column, tables)
        if target and rows:
            found = db.rows(
                target, (uuid for row in rows for uuid in referred(column, row[name])), *wanted(tables[target])
            )
            ahead(db, found, target, tables)


def branch(context: Context, row: Row, table: str, level: int) -> str:
    """Format a row and the rows that it refers to; empty if the table's filter does not match."""
    shown = context.tables[table]
    margin = " " * (INDENT * level)
    pieces = [
        f"{margin}{f'{table} {text(row.table.column(shown.name), row[shown.name])}' if shown.name else row.uuid}\n"
    ]
    for name in shown.columns:
        pieces += leaves(context, row, row.table.column(name), level + 1)
    if shown.referrers is not None:
        pieces += [f"{margin}{' ' * INDENT}{line}\n" for line in referring(context.db, row, shown.referrers)]
    drawn = "".join(pieces)
    words = context.filters.get(table)
    return "" if words is not None and not any(word.lower() in drawn.lower() for word in words) else drawn


def leaves(context: Context, row: Row, column: Column, level: int) -> list[str]:
    """Format one column of a row: the rows it refers to, the names of rows in a map, or its value unless that is the
    default.
    """
    margin = " " * (INDENT * level)
    target = target_of(column, context.tables)
    value = row[column.name]
    if not target:
        return [] if value == default(column) else [f"{margin}{column.name}: {text(column, value)}\n"]
    shown = context.tables[target]
    if column.type.value is None:
        children = context.db.rows(target, sorted(keys(column, value)), *wanted(shown))
        return [branch(context, child, target, level) for child in children]
    others = context.db.rows(target, value.values(), shown.name)
    names = {other.uuid: text(other.table.column(shown.name), other[shown.name]) for other in others}
    lines = [
        f"{margin}{' ' * INDENT}{format_atom(column.type.key.kind, key)}={names.get(uuid, NOBODY)}\n"
        for key, uuid in value.items()
    ]
    return [f"{margin}{column.name}:\n", *lines]


def referring(db: Rows, row: Row, referrers: tuple[str, str, str]) -> list[str]:
    """One line for each row that refers to `row`, with its table and name."""
    table, name, reference = referrers
    column = db.schema.tables[table].column(name)
    return [f"{table} {text(column, other[name])}" for other in db.holding(table, reference, row.uuid, name)]
