"""A state machine that reads the changes of several databases, and writes the edits that queries derive from them.

`ovn-ic` and `ovn-controller-vtep` keep several databases consistent with each other. A program that remembers what it
has written goes wrong after a restart, or when somebody else changes a row. So an editor keeps no record of its writes:
its queries compare the rows that should exist with those that do, and yield the differences as edits (`values.py`).

For example, a transit switch `ts1` appears in the interconnection database. A query finds no such logical switch in the
northbound database, and yields a `New` for it. The editor sends that insert. The new row comes back as a change, the
query runs again, and yields nothing. If an operator deletes the switch, the same edit appears again.

Invariant: consistent databases give no edits. So an instance that takes over from another has nothing to write.

It writes only while it is connected to all databases and holds their locks. An edit that a database refuses is left
out, and delays no other edit (`writer.py`).
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Mapping
from typing import Any, NamedTuple

from pyovn.core.machine import NEVER
from pyovn.ovsdb.store import Store
from pyovn.query import Each, Engine
from pyovn.query.edits.values import Edit, New, Remove, operations
from pyovn.query.edits.writer import Key, Units, Writer, subject

MAX_ROUNDS = 64
"""The maximum number of rounds in one tick. A tick repeats while its transactions are answered immediately."""


class Fed(NamedTuple):
    """A change of an internal row, which exists only in the query engine."""

    table: type[Any]
    uuid: str
    old: Any
    new: Any


def key_of(edit: Edit) -> Key:
    """The `Key` by which the `Writer` tracks an edit.

    It describes the edit's last operation, since earlier ones only insert rows that it refers to.
    """
    *_, own = operations([edit if isinstance(edit, New) else Remove(edit.table, edit.row)])
    return Key(subject([own]), edit)


class Editor:
    """Reads the `tables` of `stores`, and writes the edits in the collection `edits`. Both mappings are keyed by the
    name of the schema module.

    Once `edits` is empty, the edits of the first non-empty collection in `later` are written.
    """

    def __init__(
        self,
        stores: Mapping[str, Store],
        tables: Mapping[str, tuple[type, ...]],
        edits: Each[Edit],
        *later: Each[Edit],
        log: logging.Logger,
    ) -> None:
        self.stores = stores
        self.paused = False
        self.db = Engine()
        self._tables = tables
        self._edits = (edits, *later)
        units = Units[Edit](operations, key_of, lambda edit: edit in self._wanted)
        self._writers = {
            module: Writer(module.rpartition(".")[2].upper(), store, units, log) for module, store in stores.items()
        }
        self._wanted: dict[Edit, None] = {}
        self._has_changes = True
        """A database has changed since the edits were read."""
        self._now = 0.0

    # The `Machine` interface

    def receive(self, port: Any, data: Any, now: float) -> None:
        """Does nothing, because changes arrive through the stores."""

    def due(self) -> float:
        """The next retry of a failed edit; all other work is triggered by database changes."""
        return min(writer.due(self._now) for writer in self._writers.values()) if self._may_write else NEVER

    def take(self) -> list[Any]:
        """No effects: transactions go through the stores."""
        return []

    def tick(self, now: float) -> None:
        """Read the databases' changes, and write the edits that are still needed."""
        self._now = now
        for _ in range(MAX_ROUNDS):
            self._read_changes()
            before = self.transactions
            if self._may_write:
                self._write(now)
            if self.transactions == before:
                return

    @property
    def transactions(self) -> int:
        """The number of transactions sent."""
        return sum(writer.count for writer in self._writers.values())

    @property
    def is_active(self) -> bool:
        """All databases are connected, and their locks, if any, are held."""
        return all(store.connected and store.has_lock for store in self.stores.values())

    @property
    def left_out(self) -> list[str]:
        """A line for each edit that a database refuses."""
        return [line for writer in self._writers.values() for line in writer.left_out] if self._may_write else []

    @property
    def _may_write(self) -> bool:
        return self.is_active and not self.paused

    def _read_changes(self) -> None:
        for module, store in self.stores.items():
            changes = store.take_changes() if store.synced else []
            self._has_changes = self._has_changes or bool(changes)
            self.db.feed(change for change in changes if change.table in self._tables[module])

    # Writing edits to the databases

    def remember(self) -> None:
        """A hook called before edits are read, in which a subclass can feed its own state to the engine as rows."""

    def missing(self) -> Collection[Edit]:
        """The edits to write."""
        return next((found for found in map(self.db.items, self._edits) if found), ())

    def _write(self, now: float) -> None:
        """Write the pending edits once all databases have replied, because an edit of one database may depend on a
        change in another.
        """
        if any(writer.is_waiting for writer in self._writers.values()):
            return
        if self._has_changes:
            self.remember()
            self._has_changes, self._wanted = False, dict.fromkeys(self.missing())
        for module, writer in self._writers.items():
            if writer.ready(now):
                writer.send((edit for edit in self._wanted if edit.table.__module__ == module), now)
