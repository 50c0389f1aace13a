"""Sends `ovn-northd`'s transactions to one database, one at a time, and isolates the rows that it refuses.

A transaction ends in one of three ways:

- It is accepted. Its rows arrive as updates, and so drop out of the next difference.
- It fails for a reason that no row causes, such as a full disk. It is retried with exponential backoff.
- It is refused. `ovn-northd` first recomputes everything, in case its state was stale. If that yields the same
  transaction, or one that is refused too, `faults.blame` finds the bad row, and the rest is sent without it.

A refused transaction is never repeated unchanged without a reason: rows that are left out are retried when a relevant
row changes, or with the next change after `OLD_FAULT_S`. Until a transaction is accepted, faults are only added, so the
search for them always ends.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from pyovn.core.machine import NEVER
from pyovn.northd.faults import RETRY_S, Operations, RefusedOperations, Write, blame, by_subject, split
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Operation
from pyovn.ovsdb.store import Pending, Store

log = logging.getLogger("northd")

MAX_RETRY_S = 8.0
"""The maximum retry delay, in seconds. The delay doubles with each failure."""

OLD_FAULT_S = 60.0
"""After this many seconds, a refused row is retried with the next database change, because ovn-northd may be unable to
see that the cause is gone.
"""

UNAVAILABLE = frozenset(
    (
        "I/O error",
        "resources exhausted",
        "not allowed",
        "not owner",
        "not connected",
        "disconnected",
        "canceled",
        "cluster error",
    )
)
"""Error tags that mean the database is unavailable, not that a row is at fault."""

NO_EFFECT = OvsdbError("a transaction was accepted and changed nothing")

Complete = Callable[[list[Operation], Sequence[Write]], list[Operation]]
"""A function that builds the final transaction from the kept operations and those that are left out."""


@dataclass(slots=True)
class Attempt:
    """A transaction that was sent."""

    offered: list[Operation]
    """All operations that the database needed."""
    kept: list[Operation]
    """`offered` without the operations that were left out."""
    sent: list[Operation]
    pending: Pending
    changes_since: list[Change] = field(default_factory=list)
    """The changes of the database since the transaction was sent."""

    def is_like(self, kept: list[Operation], sent: list[Operation]) -> bool:
        """Whether another transaction is the same, apart from timestamps and omitted progress updates."""
        return by_subject(kept) == by_subject(self.kept) or by_subject(sent) == by_subject(self.sent)


class Writer:
    """Sends the transactions for one database during one period in which ovn-northd is active.

    `name` is the database's name in log messages.
    """

    def __init__(self, store: Store, name: str) -> None:
        self._store = store
        self._name = name
        self._in_flight: Attempt | None = None
        self._idle: Attempt | None = None
        """The last transaction, if it was accepted but the database has reported no change since."""
        self._refused: Attempt | None = None
        """The last transaction, if it was refused."""
        self._refusals = 0
        """The number of consecutive refused transactions."""
        self._faults: list[RefusedOperations] = []
        self._total: RefusedOperations | None = None
        """The fault of a transaction that was refused as a whole, because no single row could be blamed."""
        self._retried: list[RefusedOperations] = []
        """Faults whose rows are being tried again."""
        self._offered: Operations = {}
        """The operations offered last time; kept only while there are faults."""
        self._failure: OvsdbError | None = None
        """The error that currently prevents all writes to the database."""
        self._pause_s = 0.0
        self._not_before = NEVER

    @property
    def is_busy(self) -> bool:
        """Whether a transaction is waiting for its reply."""
        return self._in_flight is not None and not self._in_flight.pending.done

    @property
    def left_out(self) -> list[str]:
        """A line for each row that is left out."""
        lines = [line for fault in (*self._standing(), *self._retried) for line in fault.lines]
        if self._failure:
            lines.append(f"everything is left out: {self._failure}")
        return [f"{self._name} database: {line}" for line in dict.fromkeys(lines)]

    def _standing(self) -> list[RefusedOperations]:
        return [*self._faults, self._total] if self._total else self._faults

    def due(self) -> float:
        """The time of the next retry."""
        if self._not_before < NEVER:
            return self._not_before
        return min((fault.retry_at for fault in self._standing()), default=NEVER)

    def saw(self, changes: list[Change]) -> None:
        """Take note of database changes, which may make a refused row worth retrying."""
        for attempt in (self._in_flight, self._refused):
            if attempt is not None:
                attempt.changes_since += changes
        for fault in self._standing():
            fault.saw(changes)
        if changes:
            self._idle = None

    def conclude(self, now: float) -> bool:
        """Process the reply to the transaction in flight, if any.

        Returns True if ovn-northd must do a full recompute.
        """
        attempt, self._in_flight = self._in_flight, None
        if attempt is None:
            return False
        error = attempt.pending.error
        self._refused = None
        if error is not None and error.tag in UNAVAILABLE:
            self._pause(error, now)
            return False
        if error is None:
            self._refusals = 0
            self._retried = []
            self._idle = None if attempt.changes_since else attempt
            self._resume(has_changed=bool(attempt.changes_since))
            return False
        self._refusals += 1
        self._resume(has_changed=True)
        if self._refusals > 1 or self._retried:
            self._leave_out(attempt, now)
            return False
        log.warning("%s transaction rejected; recomputing: %s", self._name, error)
        self._refused = attempt
        return True

    def write(self, offered: list[Operation], now: float, complete: Complete) -> bool:
        """Send the offered operations, except those that are left out; returns whether anything was sent."""
        if now < self._not_before < NEVER:
            return False
        self._not_before = NEVER
        if self._faults:
            self._review(by_subject(offered), now)
        kept, left_out = self._split(offered)
        sent = complete(kept, left_out)
        refused, self._refused = self._refused, None
        if refused is not None and refused.is_like(kept, sent):
            self._leave_out(refused, now)
            kept, left_out = self._split(offered)
            sent = complete(kept, left_out)
        if self._is_barred(sent, now):
            self._refusals = 0
            return False
        idle, self._idle = self._idle, None
        if not sent:
            self._refusals = 0
            self._retried = []
            self._resume(has_changed=True)
        elif idle is not None and idle.kept == kept:
            self._pause(NO_EFFECT, now)
        else:
            self._in_flight = Attempt(offered, kept, sent, self._store.transact(sent))
        return self._in_flight is not None

    def _is_barred(self, sent: list[Operation], now: float) -> bool:
        """Whether this transaction must wait, because the last transaction was refused as a whole and no retry is due
        yet.
        """
        fault = self._total
        if fault is not None:
            fault.is_outdated = by_subject(sent) != fault.operations
            if not sent or now >= fault.retry_at:
                self._retried.append(fault)
                self._total = None
        return self._total is not None

    def _split(self, offered: list[Operation]) -> tuple[list[Operation], list[Write]]:
        if not self._faults:
            return offered, []
        return split(
            by_subject(offered), {subject for fault in self._faults for subject in fault.operations}, self._store
        )

    def _review(self, offered: Operations, now: float) -> None:
        """Forget the faults of rows that no longer need a change.

        When a retry is due, all remaining faulty rows are retried together, because one may block another.
        """
        is_news = offered != self._offered
        self._offered = offered
        for fault in self._faults:
            fault.is_outdated = not fault.applies_to(offered) or (is_news and now >= fault.since + OLD_FAULT_S)
        if self._refusals:
            # Until a transaction is accepted, the set of refused rows only grows. This guarantees that the search for
            # them ends.
            return
        self._faults = [fault for fault in self._faults if any(subject in offered for subject in fault.operations)]
        if any(now >= fault.retry_at for fault in self._faults):
            self._retried += self._faults
            self._faults = []

    def _leave_out(self, attempt: Attempt, now: float) -> None:
        known = self.left_out
        self._offered = by_subject(attempt.offered)
        fault = blame(attempt.sent, attempt.pending, self._offered, self._faults, self._store)
        fault.since = now
        fault.saw(attempt.changes_since)
        if fault.is_total:
            self._total = fault
        else:
            self._faults.append(fault)
        self._retried = [other for other in self._retried if other.operations.keys().isdisjoint(fault.operations)]
        for line in sorted(set(self.left_out).difference(known)):
            log.warning("%s", line)

    def _pause(self, error: OvsdbError, now: float) -> None:
        self._pause_s = min(max(2 * self._pause_s, RETRY_S), MAX_RETRY_S)
        self._failure = error
        self._not_before = now + self._pause_s
        log.warning("%s transaction failed, retrying in %g s: %s", self._name, self._pause_s, error)

    def _resume(self, *, has_changed: bool) -> None:
        if has_changed:
            self._failure = None
            self._pause_s = 0.0
