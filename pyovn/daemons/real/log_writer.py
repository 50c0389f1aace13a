"""Writes the log in a thread, so that a slow disk or a full pipe does not stop a daemon's packets."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from queue import SimpleQueue

MAX_WAITING = 10_000
"""The number of waiting lines above which further lines are dropped."""
EXIT_LIMIT_S = 5.0


class LogWriter:
    """Makes calls in order: at once until `start`, and then in its thread."""

    def __init__(self) -> None:
        self._calls: SimpleQueue[Callable[[], object] | None] = SimpleQueue()
        self._thread: threading.Thread | None = None
        self._dropped: dict[logging.Handler, int] = {}

    @property
    def has_thread(self) -> bool:
        return self._thread is not None

    def start(self) -> None:
        """Start the thread. The process must not fork afterwards."""
        self._thread = threading.Thread(target=self._run, name="log", daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """Wait for the remaining lines, but at most `EXIT_LIMIT_S`."""
        if self._thread is not None:
            self._calls.put(None)
            self._thread.join(EXIT_LIMIT_S)
            self._thread = self._thread if self._thread.is_alive() else None

    def submit(self, call: Callable[[], object]) -> None:
        if self._thread is None:
            call()
        else:
            self._calls.put(call)

    def write(self, handler: logging.Handler, record: logging.LogRecord) -> None:
        """Queue a line for the thread. The next line after a gap tells how many were dropped."""
        if self._calls.qsize() >= MAX_WAITING:
            self._dropped[handler] = self._dropped.get(handler, 0) + 1
            return
        if dropped := self._dropped.pop(handler, 0):
            note = {"name": "vlog", "levelno": logging.WARNING, "exc_info": None, "args": None}
            text = f"Dropped {dropped} log messages because the log could not be written fast enough"
            self.submit(partial(handler.emit, logging.makeLogRecord(vars(record) | note | {"msg": text})))
        # Format the message now, because its arguments may change.
        self.submit(
            partial(handler.emit, logging.makeLogRecord(vars(record) | {"msg": record.getMessage(), "args": None}))
        )

    def _run(self) -> None:
        for call in iter(self._calls.get, None):
            with suppress(OSError):
                call()


class Deferring(logging.Handler):
    """A handler that leaves the writing to a `LogWriter`."""

    writer: LogWriter

    def handle(self, record: logging.LogRecord) -> bool:
        if not self.writer.has_thread:
            return bool(super().handle(record))
        # Do not take the handler's lock, because the thread holds it while it writes.
        is_wanted = bool(self.filter(record))
        try:
            if is_wanted:
                self.writer.write(self, record)
        except Exception:
            self.handleError(record)
        return is_wanted
