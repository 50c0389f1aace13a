"""Transactions that add switches and ports through a replica."""

from __future__ import annotations

from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.operation import Insert, Named, Operation
from pyovn.schemas import nb

SWITCH = nb.LogicalSwitch
PORT = nb.LogicalSwitchPort


def commit(database: Database, *operations: Operation) -> None:
    outcome = database.transact(list(operations))
    assert outcome is not None and outcome.error is None, outcome


def switch_with_port(name: str) -> list[Operation]:
    return [
        Insert(PORT, {"name": f"{name}-1", "addresses": ("unknown",), "options": {"a": "1", "b": "2"}}, uuid_name="p"),
        Insert(SWITCH, {"name": name, "ports": (Named("p"),)}),
    ]
