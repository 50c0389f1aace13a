"""The interface through which programs use a database: read rows, take changes, send operations.

It is the same for a database in this process (`Local`) and on a server (`Replica`).
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol

from pyovn.ovsdb.change import Change
from pyovn.ovsdb.data.schema import DatabaseSchema
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Condition, Operation, Result
from pyovn.ovsdb.row import Ref, Table, columns_of


@dataclass(slots=True)
class Pending:
    """A transaction in flight: `done` when the reply has arrived, `error` None if it was committed.

    `results` has an element for each operation that ran.
    """

    done: bool = False
    results: list[Result] = field(default_factory=list)
    error: OvsdbError | None = None


class Store(Hashable, Protocol):
    """A database as seen by one client."""

    @property
    def synced(self) -> bool:
        """Whether the first complete copy has arrived."""

    @property
    def connected(self) -> bool:
        """Whether the database is reachable; always true in the same process."""

    @property
    def has_lock(self) -> bool:
        """Whether the requested lock is held; true for a store that requested none.

        If false while connected, another client holds it.
        """

    @property
    def schema(self) -> DatabaseSchema | None:
        """The server's schema, which may be of another release; None until it is known."""

    def rows[T: Table](self, table: type[T]) -> Mapping[Ref[T], T]:
        """All rows of the table by uuid: a live view that must not be changed or kept across commits."""

    def find[T: Table](self, table: type[T], column: str, value: Any) -> Iterable[T]:
        """The rows whose column equals the value, found by an index."""

    def version(self, table: type[Table]) -> object:
        """A token that stays the same object until a row of the table changes."""

    def take_changes(self) -> list[Change]:
        """Return the row changes that any client has committed since the last call.

        The first call returns every row as inserted.
        """

    def transact(self, operations: Sequence[Operation]) -> Pending:
        """Send the operations as one transaction."""

    def set_conditions(self, table: type[Table], where: Sequence[Condition] | None) -> None:
        """Restrict the store to the rows of the table that meet any of these conditions (None: all rows).

        The store may still contain other rows.
        """

    @property
    def conditions_applied(self) -> bool:
        """Whether all rows that match the latest conditions have arrived."""


def differences(before: Store, after: Store, tables: Iterable[type[Table]]) -> Iterator[Change]:
    """The changes that lead from the rows of one store to those of another, in some tables."""
    for table in tables:
        old = before.rows(table)
        new = after.rows(table)
        yield from (Change(table, uuid, row, None) for uuid, row in old.items() if uuid not in new)
        for uuid, row in new.items():
            if uuid not in old or columns_of(old[uuid]) != columns_of(row):
                yield Change(table, uuid, old.get(uuid), row)
