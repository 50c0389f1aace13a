"""`Local`: a store directly on a `Database` in the same process, without serialization.

Several stores and a server may share a database; `Locks` is shared with the server too.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, cast

from pyovn.ovsdb.change import Change
from pyovn.ovsdb.data.schema import DatabaseSchema
from pyovn.ovsdb.engine.database import Committed, Database
from pyovn.ovsdb.engine.lock import Locks
from pyovn.ovsdb.operation import Condition, Operation
from pyovn.ovsdb.row import Ref, Table
from pyovn.ovsdb.store import Pending


class Local:
    """A `Store` for one user of a database.

    Changes are queued until `take_changes`. A transaction whose `Wait` is not satisfied is retried after each commit.
    This store has no clock, so only a timeout of 0 expires.
    """

    synced = True
    connected = True

    def __init__(self, database: Database, locks: Locks | None = None, lock: str | None = None) -> None:
        self.database = database
        self.locks = locks or Locks()
        self.lock = lock
        self._changes = [
            Change(data.table, uuid, None, row) for data in database.tables.values() for uuid, row in data.rows.items()
        ]
        self._waiting: list[tuple[Sequence[Operation], Pending]] = []
        database.listeners.append(self._committed)
        if lock is not None:
            self.locks.request(lock, self)

    @property
    def has_lock(self) -> bool:
        """Whether the requested lock is held."""
        return self.lock is None or self.locks.owner(self.lock) is self

    def close(self) -> None:
        """Stop receiving the database's changes, and release this store's locks."""
        self.database.listeners.remove(self._committed)
        self.locks.forget(self)

    @property
    def schema(self) -> DatabaseSchema | None:
        return self.database.schema

    def rows[T: Table](self, table: type[T]) -> Mapping[Ref[T], T]:
        return cast("Mapping[Ref[T], T]", self.database.tables[table.__table__].rows)

    def find[T: Table](self, table: type[T], column: str, value: Any) -> Iterable[T]:
        data = self.database.tables[table.__table__]
        return cast("list[T]", [data.rows[uuid] for uuid in data.find(column, value)])

    def version(self, table: type[Table]) -> object:
        return self.database.tables[table.__table__].version()

    def take_changes(self) -> list[Change]:
        """Return the row changes committed since the last call."""
        taken, self._changes = self._changes, []
        return taken

    def transact(self, operations: Sequence[Operation]) -> Pending:
        """Run the operations immediately; the result is pending only if a `Wait` has to wait."""
        pending = Pending()
        if not self._attempt(operations, pending):
            self._waiting.append((operations, pending))
        return pending

    def set_conditions(self, table: type[Table], where: Sequence[Condition] | None) -> None:
        """Does nothing, because a local store always has all rows."""

    @property
    def conditions_applied(self) -> bool:
        return True

    def _attempt(self, operations: Sequence[Operation], pending: Pending) -> bool:
        outcome = self.database.transact(operations, elapsed_ms=0, holds_lock=self._holds)
        if outcome is None:
            return False
        pending.done, pending.results, pending.error = True, outcome.results, outcome.error
        return True

    def _holds(self, lock: str) -> bool:
        return self.locks.owner(lock) is self

    def _committed(self, committed: Committed) -> None:
        self._changes.extend(committed.changes)
        waiting, self._waiting = self._waiting, []
        self._waiting += [
            (operations, pending) for operations, pending in waiting if not self._attempt(operations, pending)
        ]
