"""Adds permission checks to the transaction of a client with an RBAC role, so that a relay can forward it safely.

The relay's source server runs the transaction later, with the relay's permissions, and on rows that the relay may not
have seen. So each change is preceded by guards: `wait` operations that fail unless, at that moment, the role has the
permission and the client owns the rows.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from pyovn.ovsdb.engine.tabledata import TableData, elements
from pyovn.ovsdb.engine.transaction import picked
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.protocol.wire import row_to_json
from pyovn.ovsdb.serving.pinned_ports import guard_of_binding
from pyovn.ovsdb.serving.rbac import OPERATIONS, PERMISSIONS, ROLES, Actor, denial, permission_of

RULES = ("authorization", "insert_delete", "update")


class Guarded:
    """A transaction that passed the relay's own permission check, with `wait` guards inserted.

    `operations` is the list to forward.
    """

    def __init__(self, tables: Mapping[str, TableData], operations: Sequence[Any], actor: Actor) -> None:
        self.operations: list[Any] = []
        self._denials: list[OvsdbError | None] = []
        """For each entry of `operations`: the permission error to report if the entry is a guard and fails, or None for
        the client's own operations.
        """
        for given in operations:
            for guard in _guards(tables, given, actor):
                self.operations.append({"op": "wait", "timeout": 0, **guard})
                self._denials.append(denial(actor, OPERATIONS[given["op"]], given["table"]))
            self.operations.append(given)
            self._denials.append(None)

    def results(self, answered: Sequence[Any]) -> list[Any]:
        """Remove the guards' results from the source's reply.

        A failed guard becomes a permission error of the operation that it protects.
        """
        results = []
        failure = None
        for error, result in zip(self._denials, answered):
            if error is None:
                results.append(failure or result)
                failure = None
            elif result is not None and "error" in result:
                failure = error.to_json()
        return [*results, *answered[len(self._denials) :]]


def _guards(tables: Mapping[str, TableData], given: Any, actor: Actor) -> Iterator[dict[str, Any]]:
    if given["op"] not in OPERATIONS or ROLES not in tables or given.get("mutations") == []:
        return
    table = given["table"]
    permission = permission_of(tables, actor.role, table)
    reference = ["uuid", permission.uuid]
    granted = [["name", "==", actor.role], ["permissions", "includes", ["map", [[table, reference]]]]]
    yield {"table": ROLES, "where": granted, "columns": ["name"], "until": "!=", "rows": []}
    rules = row_to_json(tables[PERMISSIONS], picked(permission, RULES))
    yield {
        "table": PERMISSIONS,
        "where": [["_uuid", "==", reference]],
        "columns": list(RULES),
        "until": "==",
        "rows": [rules],
    }
    if guard := guard_of_binding(tables, given):
        yield guard
    words = tuple(elements(permission.authorization))
    if given["op"] != "insert" and "" not in words:
        foreign = [condition for word in words for condition in _not_owned(tables[table], word, actor.name)]
        yield {"table": table, "where": [*given["where"], *foreign], "columns": ["_uuid"], "until": "==", "rows": []}


def _not_owned(data: TableData, word: str, name: str) -> Iterator[list[Any]]:
    """Yield a condition that matches the rows that client `name` does not own according to one `authorization` entry.

    Yields nothing if the entry cannot name an owner.
    """
    column, _, key = word.partition(":")
    if column in data.schema.columns:
        type_ = data.schema.columns[column].type
        if type_.is_map == bool(key) and all(
            base.kind == "string" for base in (type_.key, type_.value) if base is not None
        ):
            yield [column, "excludes", ["map", [[key, name]]] if key else name]
