"""A served database that mirrors another server's database: a relay or an active-backup copy.

A `Replica` applies the updates. Each update becomes one commit with the other server's transaction id.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

import msgspec

from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.copy import Interest, Updates
from pyovn.ovsdb.data.batch import UNUSUAL
from pyovn.ovsdb.data.schema import DatabaseSchema, canonical
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.engine.history import NO_TRANSACTION
from pyovn.ovsdb.engine.insertions import checking_reader
from pyovn.ovsdb.engine.tabledata import TableData
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Condition
from pyovn.ovsdb.row import Table, columns_of, make
from pyovn.ovsdb.storage.record import row_from_json

log = logging.getLogger("replication")

Accept = Callable[[DatabaseSchema], Database]
Put = tuple[TableData, str, Table | None]


class Followed:
    """The storage (`Copying`) through which a relay or backup writes its source's rows into a served database.

    `accept` returns the database for the source's schema, or raises `OvsdbError`. The tables in `exclude` are not
    touched.
    """

    def __init__(self, name: str, accept: Accept, exclude: frozenset[str] = frozenset()) -> None:
        self.name = name
        self.interests: dict[str, Interest] = {}
        self.database: Database | None = None
        self._accept = accept
        self._exclude = exclude
        self._copied: tuple[str, ...] = ()
        self._is_whole = True
        """Whether all tables are copied. Only then does a transaction id identify the same state as at the source."""

    @property
    def tables(self) -> Mapping[str, TableData]:
        """The data of each table. Empty until the source's schema has arrived."""
        return {} if self.database is None else self.database.tables

    def requests(self, schema: DatabaseSchema, *, conditional: bool) -> dict[str, list[dict[str, Any]]]:
        """The <monitor-requests> for all tables and columns that both sides have."""
        self.database = self._accept(schema)
        ours = self.database.tables
        self._copied = tuple(name for name in schema.tables if name in ours and name not in self._exclude)
        self._is_whole = len(self._copied) == len(ours)
        return {
            name: [
                {"columns": [column for column in schema.tables[name].columns if column in ours[name].schema.columns]}
            ]
            for name in self._copied
        }

    def conditions(self, name: str, where: Sequence[Condition]) -> list[Any]:
        """No conditions: everything is copied."""
        return []

    def replace_all(self, updates: Updates | msgspec.Raw, *, form: str, transaction_id: str) -> list[Change]:
        """Make the database equal to a complete set of rows."""
        tables: Mapping[str, Any] = (
            updates if isinstance(updates, Mapping) else msgspec.json.decode(updates, type=dict[str, msgspec.Raw])
        )
        puts: list[Put] = []
        for name in self._copied:
            data = self.tables[name]
            rows = _initial_rows(data, tables.get(name, {}), transaction_id)
            puts += [(data, uuid, None) for uuid in data.rows if uuid not in rows]
            puts += [(data, uuid, row) for uuid, row in rows.items() if _differs(data.rows.get(uuid), row)]
        return self._commit(puts, transaction_id)

    def apply(self, updates: Updates, *, form: str, transaction_id: str) -> list[Change]:
        return self._commit(list(self._puts(updates, transaction_id)), transaction_id)

    def _commit(self, puts: list[Put], transaction_id: str) -> list[Change]:
        """Commit the rows and notify the listeners."""
        assert self.database is not None
        known = transaction_id if self._is_whole and transaction_id != NO_TRANSACTION else ""
        if puts:
            self.database.apply(puts, known)
        elif known:
            self.database.last_transaction_id = known
        return []

    def _puts(self, updates: Updates, version: str) -> Iterator[Put]:
        for name, rows in updates.items():
            data = self.tables[name]
            for uuid, update in rows.items():
                old = data.rows.get(uuid)
                new = _row_after(data, uuid, old, update, version)
                if _differs(old, new):
                    yield data, uuid, new


class _Initial(msgspec.Struct, gc=False):
    initial: msgspec.Raw


def _initial_rows(data: TableData, table_update: Any, version: str) -> Mapping[str, Table | None]:
    """Decode a table's initial rows from its row updates.

    Updates that are still encoded are read in batches if possible.
    """
    if isinstance(table_update, msgspec.Raw):
        with suppress(*UNUSUAL):
            updates = msgspec.json.decode(table_update, type=dict[str, _Initial])
            values = checking_reader(data).read([update.initial for update in updates.values()])
            return {uuid: make(data.table, uuid, row, version) for uuid, row in zip(updates, values)}
        table_update = msgspec.json.decode(table_update)
    return {uuid: _row_after(data, uuid, None, update, version) for uuid, update in table_update.items()}


def _row_after(data: TableData, uuid: str, old: Table | None, update: Mapping[str, Any], version: str) -> Table | None:
    """Apply a row update in any format to `old`. Returns the new row, or None for a deletion."""
    for event in ("new", "initial", "insert"):
        if event in update:
            return row_from_json(data, (uuid, old), update[event], is_diff=False, version=version)
    if "modify" in update:
        if old is None:
            raise OvsdbError(
                "ovsdb error", f"row {uuid} of table {data.schema.name} is modified by an update, but does not exist"
            )
        return row_from_json(data, (uuid, old), update["modify"], is_diff=True, version=version)
    return None


def _differs(old: Table | None, new: Table | None) -> bool:
    return old is None or new is None or columns_of(old) != columns_of(new)


def check_replicable(database: str, ours: DatabaseSchema, theirs: DatabaseSchema) -> None:
    """Raise unless this schema has every table and column of the other server's, with the same types."""
    is_different = canonical(ours) != canonical(theirs)
    if is_different:
        log.info("Schema version mismatch, checking if %s can still be replicated or not.", database)
    for table, their_table in theirs.tables.items():
        known = {} if table not in ours.tables else ours.tables[table].columns
        if not known or any(
            name not in known or known[name].type != column.type for name, column in their_table.columns.items()
        ):
            log.warning("%s cannot be replicated until this server has the active server's schema", database)
            raise OvsdbError("ovsdb error", f"table {table} of the active server does not fit the local schema")
    if is_different:
        log.info("%s can be replicated", database)
