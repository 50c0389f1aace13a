"""Sends changes to a database, and keeps rows that it refuses from delaying the others.

New changes go in one transaction, after all earlier ones have been answered. A refused transaction is split again and
again until the invalid rows are found. All parts are sent at once, so the search takes only a few round trips, however
many rows are invalid. Valid rows may then be committed out of order. Each invalid row is retried in its own
transaction, less and less often.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass
from itertools import chain
from math import ceil
from typing import NamedTuple

from pyovn.core.machine import NEVER
from pyovn.ovsdb.client.missing_columns import MissingColumns
from pyovn.ovsdb.operation import Delete, Insert, Mutate, Operation, Update
from pyovn.ovsdb.store import Pending, Store

RETRY_S = 1.0
RETRY_MAX_S = 8.0
PARTS = 8
"""The number of parts into which a refused transaction is split."""
NOT_SENT = "not connected"
UNREACHABLE = (NOT_SENT, "disconnected")
"""Errors that are not caused by the transaction."""

Unit = Sequence[Operation]
"""Operations that must be committed in the same transaction."""


class Key(NamedTuple):
    """Identifies one indivisible change (a *unit*): a description of its row, and a `part` that distinguishes changes
    of the same row.
    """

    row: str
    part: Hashable


class Units[U](NamedTuple):
    """The functions by which a `Writer` handles its type of *unit*: a change that is written completely or
    not at all.
    """

    operations: Callable[[Sequence[U]], Iterable[Operation]]
    """The operations of a transaction with these units."""
    key: Callable[[U], Key]
    is_wanted: Callable[[U], bool] = lambda unit: True
    """Returns whether a change from a refused transaction is still needed, and so worth resending."""


@dataclass(slots=True)
class Refusal:
    """The reason why the database refused a change, and the time of the next retry."""

    reason: str
    again_at: float
    retry_s: float = RETRY_S


class Writer[U]:
    """Writes to one database."""

    def __init__(self, name: str, store: Store, units: Units[U], log: logging.Logger) -> None:
        self.name = name
        self.store = store
        self._units = units
        self._log = log
        self._missing_columns = MissingColumns()
        self.count = 0
        """The number of transactions sent."""
        self._sent: list[tuple[Pending, Sequence[U]]] = []
        """The transactions whose results have not been read yet."""
        self._refused: dict[Key, Refusal] = {}
        self._again_at = 0.0
        self._retry_s = RETRY_S
        self._reached = False
        """Whether the server was connected at the last check."""
        self._is_lost = False
        self._awaits_server = False
        """Whether to retry as soon as the server reconnects. False after a transaction that may itself have caused the
        disconnection.
        """

    @property
    def answered(self) -> bool:
        """Whether the latest transactions were answered."""
        return bool(self._sent) and not self.is_waiting

    @property
    def idle(self) -> bool:
        """Whether no transaction is in progress."""
        return not self.is_waiting

    @property
    def is_waiting(self) -> bool:
        """Whether a transaction has yet to be answered."""
        return bool(self._sent) and not all(pending.done for pending, _ in reversed(self._sent))

    @property
    def has_failed(self) -> bool:
        """Whether a change waits for its retry, or a transaction has ended with an error that `ready` has yet to
        handle.
        """
        return bool(self._refused or (self._sent and any(pending.error for pending, _ in self._sent)))

    @property
    def left_out(self) -> list[str]:
        """A log line for each change that the database refuses."""
        return [f"{self.name} refuses {key.row}: {refusal.reason}" for key, refusal in self._refused.items()]

    def ready(self, now: float) -> bool:
        """Whether the next transaction can be sent."""
        if self._reached and not self.store.connected:
            self._log.info("%s commit failed: not connected; changes are written after reconnecting", self.name)
        self._reached = self.store.connected
        if self._sent:
            if self.is_waiting:
                return False
            for part in self._read_results(now):
                self._transact(list(filter(self._units.is_wanted, part)))
        if self._awaits_server and self.store.connected:
            self._again_at = 0.0
            self._awaits_server = False
        return not self._sent and now >= self._again_at

    def take_loss(self) -> bool:
        """Whether, since the last call, a transaction got no reply or a change was refused for the first time.

        In either case another host may have written the same row first.
        """
        is_lost, self._is_lost = self._is_lost, False
        return is_lost

    def send(self, units: Iterable[U], now: float) -> bool:
        """Send the changes in `units` as one transaction.

        A change that was refused before goes in a separate transaction once its retry is due. Returns whether anything
        was sent.
        """
        wanted = [unit for unit in units if unit]
        retried: list[U] = []
        if self._refused:
            named = {self._units.key(unit): unit for unit in wanted}
            self._refused = {name: refusal for name, refusal in self._refused.items() if name in named}
            retried = [named[name] for name, refusal in self._refused.items() if refusal.again_at <= now]
            wanted = [unit for name, unit in named.items() if name not in self._refused]
        count_before = self.count
        self._transact(wanted)
        for unit in retried:
            self._transact([unit])
        return self.count != count_before

    def due(self, now: float) -> float:
        """The time of the next retry; `NEVER` while a transaction is in progress or no retry is planned."""
        if self._sent:
            return NEVER
        times = (self._again_at, *(refusal.again_at for refusal in self._refused.values()))
        return min((at for at in times if at > now), default=NEVER)

    def _transact(self, units: Sequence[U]) -> None:
        if not units:
            return
        operations = self._missing_columns.leave_out(self._units.operations(units), self.store.schema)
        if operations:
            self._sent.append((self.store.transact(operations), units))
            self.count += 1

    def _read_results(self, now: float) -> list[Sequence[U]]:
        """Process the replies.

        A refused transaction with several changes is split, and its parts are returned for resending.
        """
        sent, self._sent = self._sent, []
        parts: list[Sequence[U]] = []
        for pending, units in sent:
            if pending.error is None:
                self._accept(units)
            elif pending.error.tag in UNREACHABLE:
                self._wait(now)
                self._awaits_server = pending.error.tag == NOT_SENT and not self.store.connected
                return []
            elif len(units) == 1:
                self._note_refusal(self._units.key(units[0]), str(pending.error), now)
            else:
                size = ceil(len(units) / PARTS)
                parts += [units[start : start + size] for start in range(0, len(units), size)]
        return parts

    def _accept(self, units: Sequence[U]) -> None:
        self._again_at = 0.0
        self._retry_s = RETRY_S
        if self._refused:
            for unit in units:
                self._refused.pop(self._units.key(unit), None)

    def _wait(self, now: float) -> None:
        """Back off because the server was unreachable. The operations are computed again for the next attempt."""
        self._is_lost = True
        self._again_at, self._retry_s = now + self._retry_s, min(2 * self._retry_s, RETRY_MAX_S)

    def _note_refusal(self, key: Key, reason: str, now: float) -> None:
        before = self._refused.get(key)
        self._is_lost |= before is None
        if before is None or before.reason != reason:
            self._log.warning("%s commit failed, %s: %s", self.name, key.row, reason, extra={"quotes_rows": True})
        retry_s = min(2 * before.retry_s, RETRY_MAX_S) if before else RETRY_S
        self._refused[key] = Refusal(reason, now + retry_s, retry_s)


def key_of(unit: Unit) -> Key:
    """The `Key` for a list of operations: the row of the first operation, and the columns that this
    operation writes.
    """
    first = unit[0]
    if isinstance(first, Mutate):
        return Key(subject(unit), tuple(mutation.column for mutation in first.mutations))
    return Key(subject(unit), tuple(first.row) if isinstance(first, (Insert, Update)) else ())


def subject(unit: Unit) -> str:
    """Describe the row of the first operation, for messages: a new row by its unique columns, an existing row by its
    UUID.
    """
    first = unit[0]
    if isinstance(first, Insert):
        keys = first.table.__indexes__[0] if first.table.__indexes__ else tuple(first.row)
        return f"new {first.table.__table__} {' '.join(str(first.row.get(key, '')) for key in keys)}"
    if isinstance(first, (Update, Mutate, Delete)):
        return f"{first.table.__table__} {' '.join(str(condition.value) for condition in first.where)}"
    return type(first).__name__


OPERATIONS = Units[Unit](chain.from_iterable, key_of)
"""The `Units` functions for writers whose units are plain lists of operations."""
