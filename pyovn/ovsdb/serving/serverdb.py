"""Rows of the `_Server` database, which describes the databases that a server offers (ovsdb-server(5))."""

from __future__ import annotations

from pyovn.ovsdb.data.schema import DatabaseSchema
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.operation import Condition, Delete, Insert, Operation, Update

NAME = "_Server"


def record(
    own: Database, name: str, schema: DatabaseSchema | None, *, model: str = "standalone", connected: bool = True
) -> None:
    """Insert or replace a database's row in `own`, the `_Server` database.

    A relay has no `schema` until its source has sent it.
    """
    row = {
        "name": name,
        "model": model,
        "connected": connected,
        "leader": model != "relay",
        "schema": None if schema is None else schema.text,
    }
    known = any(getattr(each, "name", "") == name for each in own.tables["Database"].rows.values())
    where = [Condition("name", "==", name)]
    table = own.classes["Database"]
    _transact(own, [Update(table, where, row) if known else Insert(table, row)])


def set_connected(own: Database, name: str, connected: bool) -> None:
    """Set a database's `connected` column. A relay is connected while it has a connection to its source."""
    _transact(own, [Update(own.classes["Database"], [Condition("name", "==", name)], {"connected": connected})])


def forget(own: Database, name: str) -> None:
    """Delete a database's row."""
    _transact(own, [Delete(own.classes["Database"], [Condition("name", "==", name)])])


def _transact(own: Database, operations: list[Operation]) -> None:
    outcome = own.transact(operations)
    assert outcome is not None and outcome.error is None, outcome
