"""A southbound database recorded from OVN 26.03.2, with that release's ovn-trace output for packets in it."""

from __future__ import annotations

import json
import shlex
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from pyovn.ovsdb.row import schema_of
from pyovn.schemas import sb

if TYPE_CHECKING:
    from pyovn.cli.client import Client, Target

DATA = Path(__file__).parent / "data"


class Case(NamedTuple):
    """A command line and its whole output."""

    name: str
    argv: list[str]
    output: str


def cases() -> list[Case]:
    """Every recorded trace."""
    found = []
    for path in sorted(DATA.glob("*.txt")):
        command, _, output = path.read_text().partition("\n")
        found.append(Case(path.stem, shlex.split(command), output))
    return found


def _members(value: Any) -> list[Any]:
    return value[1] if isinstance(value, list) and value[:1] == ["set"] else [value]


def _holds(row: dict[str, Any], column: str, function: str, value: Any) -> bool:
    if function == "includes":
        return value in _members(row[column])
    assert function == "=="
    return bool(row[column] == value)


class Recorded:
    """The recorded database, answering `select` as a server would (RFC 7047 5.2.2)."""

    def __init__(self) -> None:
        self.tables: dict[str, list[dict[str, Any]]] = json.loads((DATA / "southbound.json").read_text())
        self.asked: list[str] = []
        """The tables read, in order."""

    def call(self, method: str, params: list[Any], /) -> Any:
        """Handle a `transact` request that has only `select` operations, or `get_schema`."""
        if method == "get_schema":
            return schema_of(sb).to_json()
        assert method == "transact"
        return [self._select(operation) for operation in params[1:]]

    def _select(self, operation: dict[str, Any]) -> dict[str, Any]:
        table = operation["table"]
        self.asked.append(table)
        found = [
            row
            for row in self.tables.get(table, ())
            if all(_holds(row, *condition) for condition in operation["where"])
        ]
        return {"rows": [{column: row.get(column, ["set", []]) for column in operation["columns"]} for row in found]}

    def wait(self, seconds: float | None, /) -> None:
        """Do nothing, because the recorded database never changes."""

    def close(self) -> None:
        """Do nothing, because there is no connection."""

    def connect(self, target: Target) -> Client:
        """Return this database as the client for any target."""
        return self
