"""Syncs a server's commits to disk in groups, before anybody hears of them, and without stalling the server.

The server runs the transactions that have arrived together. Their records are appended to the file, but the database
tells no listener, and the server holds their replies back. One sync then covers them all:

    Stage        The rows in memory            The server
    IDLE         are on disk                   answers everything
    COLLECTING   have the group's changes      runs further writes; anything else ends this stage
    SYNCING      are as before the group       answers reads and probes; writes wait

A sync usually ends within `PATIENCE_S`, and the group then goes from COLLECTING straight back to IDLE. Only on a slow
disk are its changes taken out of memory for the time of the sync. If the sync fails, they stay out.

A compaction's work on the disk uses the stage SYNCING too, with no changes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from enum import Enum
from typing import Protocol

from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.errors import OvsdbError

PATIENCE_S = 0.01
"""How long the server waits for a sync before it goes on serving."""


class Running(Protocol):
    """A call in another thread, such as a `concurrent.futures.Future`."""

    def result(self, timeout: float | None = None) -> object:
        """Wait for the call, and raise its exception. Raises `TimeoutError` if it has not ended by then."""

    def done(self) -> bool: ...


InBackground = Callable[[Callable[[], None]], Running]
"""Starts a call in another thread, and wakes the event loop when it ends."""


class Stage(Enum):
    IDLE = "idle"
    COLLECTING = "collecting"
    SYNCING = "syncing"


class GroupCommit:
    """The commits of one database that wait for a sync.

    `sync` syncs the file. `discard` removes the group's records after that has failed.
    """

    def __init__(self, database: Database, sync: Callable[[], None], discard: Callable[[], None]) -> None:
        self.stage = Stage.IDLE
        self.in_background: InBackground | None = None
        """Without it, a sync blocks."""
        self.on_end: Callable[[OvsdbError | None], None] = lambda error: None
        """Gets the result of each sync. If there is no error, it may have the database announce some of the commits."""
        self.is_served = False
        """Set while the server runs a transaction. Any other commit is not grouped, because its caller cannot wait."""
        self._database = database
        self._sync = sync
        self._discard = discard
        self._running: Running | None = None
        database.before_transaction = self._before_transaction

    def _before_transaction(self) -> None:
        if not self.is_served:
            self.finish()

    def require_sync(self) -> None:
        """Sync the commit that is being made, now or with its group."""
        if not self.is_served:
            self._sync()
        elif self.stage is Stage.IDLE:
            self.stage = Stage.COLLECTING
            self._database.withhold()

    def advance(self) -> None:
        """Sync the group that has been collected, or end the one whose sync is done. This waits only briefly."""
        if self.stage is Stage.COLLECTING and self.in_background is not None:
            self._running = self.in_background(self._sync)
            with suppress(TimeoutError, OvsdbError):
                self._running.result(PATIENCE_S)
            if not self._running.done():
                self._database.take_back()
                self.stage = Stage.SYNCING
        if self._running is None or self._running.done():
            self.finish()

    def run_between_groups(self, work: Callable[[], None]) -> Iterator[None]:
        """Do work on the disk while writes wait, and raise its exception. Take each step only in the stage IDLE."""
        if self.in_background is None:
            work()
            return
        errors: list[Exception] = []

        def attempt() -> None:
            try:
                work()
            except Exception as error:
                errors.append(error)

        running = self.in_background(attempt)
        with suppress(TimeoutError):
            running.result(PATIENCE_S)
        if not running.done():
            self._running = running
            self.stage = Stage.SYNCING
            yield
            self.finish()
            # Let the writes that have waited go before the next work.
            yield
        if errors:
            raise errors.pop()

    def finish(self) -> None:
        """End the group, however long its sync takes."""
        if self.stage is Stage.IDLE:
            return
        error = self._wait_for_sync()
        is_in_memory = self.stage is Stage.COLLECTING
        self.stage = Stage.IDLE
        if error is None and not is_in_memory:
            self._database.put_back()
        if error is not None:
            if is_in_memory:
                self._database.take_back()
            self._database.forget_withheld()
            self._discard()
        try:
            self.on_end(error)
        finally:
            self._database.announce_all()

    def _wait_for_sync(self) -> OvsdbError | None:
        running, self._running = self._running, None
        try:
            if running is None:
                self._sync()
            else:
                running.result()
        except OvsdbError as error:
            return error
        return None
