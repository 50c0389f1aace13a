"""Builds and runs OVSDB transactions as JSON values (RFC 7047, section 5.2).

The CNI plugin uses only a few known columns, so it does not fetch the schemas.
"""

from __future__ import annotations

from pyovn.cli import operations as ops
from pyovn.cli.client import ServerError, Target, TimedOut, Unreachable
from pyovn.cli.containers.errors import REFUSED, TRY_AGAIN_LATER, CniError, ConditionUnmet
from pyovn.core.json_values import text_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from pyovn.cli.client import Client, Connect

    Json = dict[str, Any]


class Database:
    """A database client that connects on first use, and reconnects after a failure."""

    def __init__(self, connect: Connect, target: Target) -> None:
        self._connect = connect
        self._target = target
        self._client: Client | None = None

    def transact(self, *operations: Json, if_late: str = "") -> list[list[Json]]:
        """Run a transaction; returns the rows of each operation. `if_late` is the text of the error if a `wait` times
        out.
        """
        name = self._target.database
        client, self._client = self._client, None
        try:
            client = client or self._connect(self._target)
            results = client.call("transact", [name, *operations])
        except (Unreachable, TimedOut) as error:
            raise CniError(TRY_AGAIN_LATER, f"{name} at {self._target.remotes}: {str(error) or 'no answer'}") from None
        except ServerError as error:
            raise CniError(REFUSED, f"{name} at {self._target.remotes}: {text_of(error.error)}") from None
        self._client = client
        for result in results:
            if result.get("error") == "timed out":
                raise ConditionUnmet(TRY_AGAIN_LATER, if_late)
            if "error" in result:
                raise CniError(REFUSED, f"{name} refuses a transaction: {result['error']}: {result.get('details', '')}")
        return [result.get("rows", []) for result in results]

    def rows(self, table: str, columns: str, *where: list[Any]) -> list[Json]:
        """Select these columns (separated by spaces) of the rows that meet the conditions."""
        return self.transact(select(table, columns, *where))[0]

    def close(self) -> None:
        if self._client:
            self._client.close()


def select(table: str, columns: str, *where: list[Any]) -> Json:
    """A `select` operation; `columns` is a space-separated list."""
    return ops.select(table, where, columns.split())


def insert(table: str, row: Json) -> Json:
    """An `insert` operation; later operations refer to the new row as `inserted(table)`."""
    return ops.insert(table, row, name=table)


def inserted(table: str) -> list[str]:
    """A reference to the row that this transaction inserts into `table`."""
    return ["named-uuid", table]


def change_ports(table: str, mutator: str, port: list[str], *where: list[Any]) -> Json:
    """The operation that inserts a port into the `ports` column of a logical switch or bridge, or deletes it from
    there. ovsdb-server garbage-collects a removed port.
    """
    return ops.mutate(table, where, ["ports", mutator, port])


def without_port(table: str, port: list[str]) -> Json:
    """The operation that deletes a port from its logical switch or bridge."""
    return change_ports(table, "delete", port, ["ports", "includes", port])


def wait_for_row(table: str, name: str, condition: list[Any], timeout_s: int) -> Json:
    """The operation that waits until the row of this name meets a condition."""
    where = [named(name), condition]
    rows = [{"name": name}]
    return ops.wait(table, where, ["name"], rows, 1000 * timeout_s)


def wait_for_none(table: str, timeout_s: int, *where: list[Any]) -> Json:
    """The operation that waits until no row meets these conditions."""
    return ops.wait(table, where, ["name"], [], 1000 * timeout_s)


def named(name: str) -> list[Any]:
    """The condition that a row has this name."""
    return ["name", "==", name]


def with_uuid(uuid: list[str]) -> list[Any]:
    """The condition that selects the row with this value of `_uuid`."""
    return ["_uuid", "==", uuid]


def having(ids: Mapping[str, str]) -> list[Any]:
    """The condition that a row has these external ids."""
    return ["external_ids", "includes", as_map(ids)]


def as_map(pairs: Mapping[str, str]) -> list[Any]:
    """The OVSDB JSON encoding of a map."""
    return ["map", [list(pair) for pair in pairs.items()]]
