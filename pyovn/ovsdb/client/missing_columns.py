"""Lets a daemon write to a server whose schema is of an older release.

A replica holds the default value in a column that its server lacks. So a daemon finds a difference there for ever, and
the server would refuse the whole row. Here the column is left out of the write instead. A write with no other column
is left out altogether, so that the lasting difference causes no transactions.

Conditions are never changed, because a write would then reach other rows. The server refuses those that it cannot
evaluate, and also the writes to a table that it lacks.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable

from pyovn.ovsdb.data.schema import DatabaseSchema
from pyovn.ovsdb.operation import Insert, Mutate, Operation, Update

log = logging.getLogger("ovsdb_idl")


class MissingColumns:
    """Filters the writes to one database, and logs each missing column once."""

    def __init__(self) -> None:
        self._logged: set[tuple[str, str]] = set()

    def leave_out(self, operations: Iterable[Operation], schema: DatabaseSchema | None) -> list[Operation]:
        """The operations without the columns that the server's schema lacks."""
        if schema is None:
            return list(operations)
        remaining = (self._remainder(operation, schema) for operation in operations)
        return [operation for operation in remaining if operation is not None]

    def _remainder(self, operation: Operation, schema: DatabaseSchema) -> Operation | None:
        if not isinstance(operation, (Insert, Update, Mutate)):
            return operation
        missing = _missing_in(operation, schema)
        if not missing:
            return operation
        for column in missing:
            self._log_once(schema.name, operation.table.__table__, column)

        if isinstance(operation, Mutate):
            mutations = [mutation for mutation in operation.mutations if mutation.column not in missing]
            return operation._replace(mutations=mutations) if mutations else None
        row = {column: value for column, value in operation.row.items() if column not in missing}
        if isinstance(operation, Update) and not row:
            return None
        return operation._replace(row=row)

    def _log_once(self, database: str, table: str, column: str) -> None:
        if (table, column) not in self._logged:
            self._logged.add((table, column))
            log.warning("%s table in %s database lacks %s column, so it is not written", table, database, column)


def _missing_in(write: Insert | Update | Mutate, schema: DatabaseSchema) -> list[str]:
    table = schema.tables.get(write.table.__table__)
    if table is None:
        return []
    written = [mutation.column for mutation in write.mutations] if isinstance(write, Mutate) else write.row
    return [column for column in written if column not in table.columns]
