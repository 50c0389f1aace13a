"""Limits log lines that packets cause, so that a VM cannot fill its host's disk."""

from __future__ import annotations

import logging
from collections import Counter

LIMITED_MODULES = frozenset({"pinctrl"})
MAX_LINES = 100
PERIOD_S = 60.0


class LogRate:
    """Rate-limits one log destination, separately for each message format.

    The number of dropped lines is logged when the next period begins.
    """

    def __init__(self, handler: logging.Handler) -> None:
        self._handler = handler
        self._since = 0.0
        self._counts: Counter[str] = Counter()

    def admits(self, record: logging.LogRecord) -> bool:
        """Whether the line may be written. Debug lines are never limited."""
        if record.levelno <= logging.DEBUG:
            return True
        if not 0 <= record.created - self._since < PERIOD_S:
            if dropped := sum(max(0, count - MAX_LINES) for count in self._counts.values()):
                note = {"name": "vlog", "msg": "Dropped %d log messages due to excessive rate", "args": (dropped,)}
                self._handler.handle(logging.makeLogRecord(vars(record) | note))
            self._since, self._counts = record.created, Counter()
        self._counts[record.msg] += 1
        return self._counts[record.msg] <= MAX_LINES
