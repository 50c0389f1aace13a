"""OVSDB operations as JSON values (RFC 7047, section 5.2), for command-line tools.

Daemons use the typed operations of `pyovn.ovsdb.operation`. The tools use JSON instead, because they must work with any
schema and start without importing the table classes.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

    Json = dict[str, Any]
    Where = Iterable[Any]
    """Conditions, each as `[column, function, value]`. An empty list selects all rows."""


def select(table: str, where: Where = (), columns: Iterable[str] | None = None) -> Json:
    """A `select` operation. Without `columns`, the server returns all columns."""
    operation = {"op": "select", "table": table, "where": list(where)}
    return operation if columns is None else {**operation, "columns": list(columns)}


def insert(table: str, row: Json, *, name: str = "", uuid: str = "") -> Json:
    """An `insert` operation. The transaction can refer to the row as `["named-uuid", name]`. Without a name, `uuid`
    becomes the row's uuid.
    """
    return {"op": "insert", "table": table, **({"uuid-name": name} if name else {"uuid": uuid}), "row": row}


def update(table: str, where: Where, row: Json) -> Json:
    return {"op": "update", "table": table, "where": list(where), "row": row}


def mutate(table: str, where: Where, *mutations: Any) -> Json:
    """A `mutate` operation; each mutation is `[column, mutator, value]`."""
    return {"op": "mutate", "table": table, "where": list(where), "mutations": list(mutations)}


def delete(table: str, where: Where = ()) -> Json:
    return {"op": "delete", "table": table, "where": list(where)}


def wait(table: str, where: Where, columns: list[str], rows: list[Any], timeout_ms: int = 0) -> Json:
    """A `wait` operation: the transaction blocks until the selected rows equal `rows`, and fails after the timeout."""
    return {
        "op": "wait",
        "table": table,
        "where": list(where),
        "columns": columns,
        "rows": rows,
        "until": "==",
        "timeout": timeout_ms,
    }
