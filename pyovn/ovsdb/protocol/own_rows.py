"""A protocol extension that keeps the server from sending a client's inserted rows back to it. ovn-northd's first
transaction can insert hundreds of thousands of rows.

The request `omit_own_rows` names tables. In the update for the session's next transaction, new rows of these tables are
`{"insert": true}`. A server that does not know the request answers with an error, and sends the rows.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

import msgspec

from pyovn.ovsdb.operation import Insert, InsertRows, Mutate, Operation, Update
from pyovn.ovsdb.row import Table, make, table_schema

METHOD = "omit_own_rows"

OMITTED = msgspec.Raw(b'{"insert":true}')
"""The <row-update2> sent in place of a row that the client inserted itself."""
_AS_SENT = msgspec.Raw(b"true")

MIN_ROWS = 2000
"""The minimum number of inserted rows for which `omit_own_rows` is requested."""


def predictable_tables(operations: Sequence[Operation]) -> list[str]:
    """The tables into which the operations insert many rows that will be stored exactly as sent, because neither
    another operation nor the removal of weak references can change them.
    """
    large = {each.table: None for each in operations if isinstance(each, InsertRows) and len(each.rows) >= MIN_ROWS}
    changed = {each.table for each in operations if isinstance(each, Insert | Update | Mutate)} if large else ()
    return [table.__table__ for table in large if table not in changed and not _has_weak_references(table)]


def _has_weak_references(table: type[Table]) -> bool:
    return any(
        base and base.weak
        for column in table_schema(table).columns.values()
        for base in (column.type.key, column.type.value)
    )


def omitted_rows(operation: InsertRows, inserted: Mapping[str, msgspec.Raw]) -> Iterator[tuple[str, Table]]:
    """Rebuild, from the client's own `operation`, the rows whose contents the server omitted from an update.

    The rows share the operation's values, which saves memory.
    """
    return (
        (uuid, make(operation.table, uuid, values)) for uuid, values in operation.rows if inserted.get(uuid) == _AS_SENT
    )
