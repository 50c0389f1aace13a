"""Role-based access control: the changes that the tables `RBAC_Role` and `RBAC_Permission` allow a client
(ovsdb-server(7), ovn-sb(5)).

A role's permission for a table says whether rows may be inserted and deleted, which columns may be updated, and which
column (or `COLUMN:KEY` of a map) must contain the client's name for the client to own a row. Reading is always allowed.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from pyovn.ovsdb.engine.tabledata import TableData, elements
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Delete, Insert, Mutate, Operation, Update

ROLES = "RBAC_Role"
PERMISSIONS = "RBAC_Permission"

WORDS: dict[type, str] = {
    Insert: "row insertion into",
    Delete: "row deletion from",
    Update: "modification of",
    Mutate: "mutate operation on",
}
"""The description of each operation in a permission error."""

OPERATIONS: dict[str, type] = {"insert": Insert, "delete": Delete, "update": Update, "mutate": Mutate}
"""The classes of the operations that change rows, keyed by their `op` in JSON."""


@dataclass(frozen=True, slots=True)
class Actor:
    """A client's identity for RBAC.

    `name` is from its certificate ("" without one). `role` is the role of its remote ("" allows everything). If the
    role came from a row such as `Connection`, `database` names the database of that row.
    """

    name: str = ""
    role: str = ""
    database: str = ""


ANYBODY = Actor()

NOBODY = "(null)"
"""The name that error messages use for a client without a certificate."""


def check_allowed(tables: Mapping[str, TableData], operation: Operation, actor: Actor) -> None:
    """Raise `permission error` unless the client may run the operation on the rows as they are now."""
    if not actor.role or type(operation) not in WORDS or ROLES not in tables or not _changes(operation):
        return
    assert isinstance(operation, Insert | Delete | Update | Mutate)
    data = tables[operation.table.__table__]
    permission = permission_of(tables, actor.role, data.schema.name)
    if (
        permission is None
        or not actor.name
        or not _may(permission, operation)
        or not _owns_all(permission, data, operation, actor.name)
    ):
        raise denial(actor, type(operation), data.schema.name)


def denial(actor: Actor, kind: type, table: str) -> OvsdbError:
    """The error for an operation of this class that the client may not run."""
    what = f'RBAC rules for client "{actor.name or NOBODY}" role "{actor.role}" prohibit {WORDS[kind]} table "{table}".'
    return OvsdbError("permission error", what)


def _changes(operation: Operation) -> bool:
    """Whether the operation changes anything: a mutate without mutations only counts rows."""
    return not isinstance(operation, Mutate) or bool(operation.mutations)


def permission_of(tables: Mapping[str, TableData], role: str, table: str) -> Any:
    """The role's permission for a table; None if it may not change the table."""
    for row in tables[ROLES].rows.values():
        columns: Any = row
        if columns.name == role and table in columns.permissions:
            return tables[PERMISSIONS].rows.get(columns.permissions[table]) if PERMISSIONS in tables else None
    return None


def _may(permission: Any, operation: Insert | Delete | Update | Mutate) -> bool:
    """Whether the permission allows this kind of change to these columns, regardless of row ownership."""
    if isinstance(operation, Insert | Delete):
        return bool(permission.insert_delete)
    columns = operation.row if isinstance(operation, Update) else [mutation.column for mutation in operation.mutations]
    return set(columns) <= set(elements(permission.update))


def _owns_all(permission: Any, data: TableData, operation: Insert | Delete | Update | Mutate, name: str) -> bool:
    """Whether the client owns every row the operation matches."""
    if isinstance(operation, Insert):
        rows: Iterable[Mapping[str, Any]] = [{**data.defaults, **operation.row}]
    else:
        rows = [
            {column: getattr(row, column) for column in data.schema.columns} for row in data.matching(operation.where)
        ]
    words = tuple(elements(permission.authorization))
    return all(any(_owns(word, row, name) for word in words) for row in rows)


def _owns(word: str, row: Mapping[str, Any], name: str) -> bool:
    """Whether the client `name` owns the row according to `word`, one entry of the permission's `authorization`.

    An empty entry makes every client an owner.
    """
    if not word:
        return True
    column, _, key = word.partition(":")
    value = row.get(column)
    if isinstance(value, dict):
        return bool(key) and value.get(key) == name
    return not key and name in elements(value)
