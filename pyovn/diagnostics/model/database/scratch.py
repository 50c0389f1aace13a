"""Databases in this process's memory, on which the tools compile flows and try changes."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import count
from types import ModuleType
from typing import TYPE_CHECKING

from pyovn.diagnostics.model.database.versions import recorded
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.foreign import RECORD, Misfit, Origin, fill_unchecked, record_in
from pyovn.ovsdb.row import schema_of, tables_of
from pyovn.schemas import sb

if TYPE_CHECKING:
    from pyovn.ovsdb.store import Store


def rows_without_flows(store: Local) -> list[Change]:
    """All rows of a file except logical flows, as insertions. No flow is decoded for this."""
    tables = [data for data in store.database.tables.values() if data.table is not sb.LogicalFlow]
    return [Change(data.table, uuid, None, row) for data in tables for uuid, row in data.rows.items()]


def _empty(module: ModuleType) -> Database:
    return Database(
        schema_of(module),
        {**tables_of(module), **RECORD},
        map("{:08x}-0000-4000-8000-c0b1e5000000".format, count(1)).__next__,
    )


def scratch(module: ModuleType, rows: Iterable[Change] = ()) -> Local:
    """A database in memory with these rows. Rows of another release need not meet the constraints of this one."""
    database = _empty(module)
    rows = list(rows)
    try:
        database.apply((database.tables[row.table.__table__], row.uuid, row.new) for row in rows)
    except OvsdbError:
        return unchecked(module, rows)
    return Local(database)


def unchecked(module: ModuleType, rows: Iterable[Change]) -> Local:
    """Like `scratch`, for a database that is only read. No constraint is checked."""
    database = _empty(module)
    fill_unchecked(database, rows)
    return Local(database)


def rows_of(module: ModuleType, store: Store) -> list[Change]:
    """All rows of a store, as insertions."""
    rows = [
        Change(table, row.uuid, None, row) for table in tables_of(module).values() for row in store.rows(table).values()
    ]
    rows += [Change(Misfit, row.uuid, None, row) for row in record_in(store, Misfit)]
    return rows + [change for origin in record_in(store, Origin) for change in recorded(module.SCHEMA, origin)]


def copy_of(module: ModuleType, store: Store) -> Local:
    """An in-memory database with all rows of a store. The rows are copied without constraint checks and without change
    notifications.
    """
    copy = Local(_empty(module))
    for name, table in tables_of(module).items():
        copy.database.tables[name].add(dict(store.rows(table).items()))
    return copy
