"""A database in memory: tables, transactions, listeners.

A commit is checked, then passed to the `journal` callback (which writes the database file), then reported to listeners.
If a check or the callback fails, the transaction is rolled back.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from pyovn.ovsdb.bulk import BULK, gc_paused
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.data.schema import DatabaseSchema
from pyovn.ovsdb.engine.integrity import settle
from pyovn.ovsdb.engine.tabledata import TableData, tables_data
from pyovn.ovsdb.engine.transaction import MustWait, Transaction, execute
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Operation, Result
from pyovn.ovsdb.row import Table


class Committed(NamedTuple):
    """A committed transaction: its row changes, its id, its comments, and whether it asked to be durable."""

    changes: list[Change]
    transaction_id: str
    comment: str = ""
    durable: bool = False


class Outcome(NamedTuple):
    """The outcome of a transaction: a result for each operation that ran, and the error if it was rolled back.

    The error belongs to operation `len(results)`, or to the commit itself if all operations ran.
    """

    results: list[Result]
    error: OvsdbError | None = None


Listener = Callable[[Committed], None]
Journal = Callable[[Committed], None]
Verify = Callable[[Transaction], None]
Parse = Callable[[Transaction, Any, int], Operation]


@dataclass(slots=True, eq=False)
class Database:
    """The tables of one database.

    `new_uuid` generates uuids. `journal` makes a commit durable, or raises `OvsdbError`. All rows that a transaction
    touches get the same `_version`, which is also the transaction's id. `untold` queues the commits that listeners have
    not received yet, and `telling` is set while listeners are being called, or while commits are withheld from them.
    """

    schema: DatabaseSchema
    classes: Mapping[str, type[Table]]
    new_uuid: Callable[[], str]
    journal: Journal | None = None
    listeners: list[Listener] = field(default_factory=list)
    tables: dict[str, TableData] = field(init=False)
    last_transaction_id: str = ""
    untold: list[Committed] = field(default_factory=list)
    telling: bool = False
    before_transaction: Callable[[], None] | None = None
    _id_before_withheld: str = ""

    def __post_init__(self) -> None:
        self.tables = tables_data(self.classes)

    def transact(
        self,
        operations: Sequence[Any],
        *,
        parse: Parse | None = None,
        verify: Verify | None = None,
        elapsed_ms: float = float("inf"),
        holds_lock: Callable[[str], bool] = lambda name: False,
    ) -> Outcome | None:
        """Run operations as one transaction.

        Returns None if a `Wait` must block; `elapsed_ms` is the time since the first attempt. `parse` converts each
        operation just before it runs; without `parse`, the operations must be `Operation` objects. `verify` sees
        the result of all operations, and can prevent the commit by raising `OvsdbError`.
        """
        if self.before_transaction is not None:
            self.before_transaction()
        transaction = Transaction(
            self.tables,
            self.new_uuid,
            self.new_uuid(),
            elapsed_ms=elapsed_ms,
            holds_lock=holds_lock,
            from_json=parse is not None,
        )
        if len(operations) < BULK:
            return self._run(transaction, operations, parse, verify)
        with gc_paused():
            return self._run(transaction, operations, parse, verify)

    def _run(
        self, transaction: Transaction, operations: Sequence[Any], parse: Parse | None, verify: Verify | None
    ) -> Outcome | None:
        results: list[Result] = []
        try:
            for position, operation in enumerate(operations):
                typed = operation if parse is None else parse(transaction, operation, position)
                results.append(execute(transaction, typed))
            if verify is not None:
                verify(transaction)
            self._finish(transaction)
        except MustWait:
            transaction.undo()
            return None
        except OvsdbError as error:
            transaction.undo()
            return Outcome(results, error)
        except BaseException:
            transaction.undo()
            raise
        return Outcome(results)

    def apply(self, changes: Iterable[tuple[TableData, str, Table | None]], transaction_id: str = "") -> None:
        """Commit rows that come from a database file or another server, under `transaction_id` if one is given.

        Raises `OvsdbError` if the result violates integrity.
        """
        if self.before_transaction is not None:
            self.before_transaction()
        transaction = Transaction(self.tables, self.new_uuid, transaction_id or self.new_uuid(), again=True)
        try:
            for data, uuid, row in changes:
                transaction.put(data, uuid, row)
            self._finish(transaction)
        except BaseException:
            transaction.undo()
            raise

    def fill(self, tables: Mapping[str, dict[str, Table]]) -> None:
        """Load a file's rows, keyed by table and uuid, into an empty database.

        Raises like `apply`, but does not roll back, so the database must then be discarded.
        """
        transaction = Transaction(self.tables, self.new_uuid, self.new_uuid())
        for name, rows in tables.items():
            transaction.add(self.tables[name], rows)
        self._finish(transaction)

    def _finish(self, transaction: Transaction) -> None:
        settle(transaction)
        changes: list[Change] = []
        for name, before in transaction.before.items():
            table = self.tables[name].table
            rows = self.tables[name].rows
            changes += [Change(table, uuid, old, rows.get(uuid)) for uuid, old in before.items()]
        committed = Committed(changes, transaction.version, "\n".join(transaction.comments), transaction.durable)
        if self.journal is not None and (changes or committed.comment or committed.durable):
            self.journal(committed)
        transaction.before.clear()
        if changes:
            self.last_transaction_id = committed.transaction_id
            self._notify_listeners(committed)

    def _notify_listeners(self, committed: Committed) -> None:
        """Report commits to every listener, in order, even if a listener commits from its callback."""
        self.untold.append(committed)
        if not self.telling:
            self.announce_all()

    def announce(self, count: int) -> None:
        """Report the oldest of the commits that listeners have not received."""
        for _ in range(count):
            committed = self.untold.pop(0)
            for listener in tuple(self.listeners):
                listener(committed)

    def announce_all(self) -> None:
        """Report all such commits, and withhold no further ones."""
        self.telling = True
        try:
            while self.untold:
                self.announce(1)
        finally:
            self.telling = False

    # Commits that are not on disk yet

    def withhold(self) -> None:
        """Keep the commit that is being made, and all later ones, from the listeners until `announce_all`."""
        self.telling = True
        self._id_before_withheld = self.last_transaction_id

    def take_back(self) -> None:
        """Return the rows to their state before the withheld commits."""
        for committed in reversed(self.untold):
            self._put_rows((change.table, change.uuid, change.old) for change in reversed(committed.changes))
        self.last_transaction_id = self._id_before_withheld

    def put_back(self) -> None:
        """Undo `take_back`."""
        for committed in self.untold:
            self._put_rows((change.table, change.uuid, change.new) for change in committed.changes)
            self.last_transaction_id = committed.transaction_id

    def forget_withheld(self) -> None:
        """Drop the commits that have been taken back."""
        self.untold.clear()

    def _put_rows(self, rows: Iterable[tuple[type[Table], str, Table | None]]) -> None:
        """Go to a state that has been checked before, so that no garbage needs to be collected."""
        for table, uuid, row in rows:
            data = self.tables[table.__table__]
            if data.rows.get(uuid) is not row:
                data.put(uuid, row)
            data.loosened.clear()
