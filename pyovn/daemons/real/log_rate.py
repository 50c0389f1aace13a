"""Limits repeated log messages, so that neither a VM nor a long outage can fill a host's disk."""

from __future__ import annotations

import logging
import re
from collections import Counter

MAX_LINES = 100
"""The lines of one kind that are written in one period."""
MAX_KINDS = 4000
"""The kinds that are counted in one period. Lines of further kinds are not limited until the next period."""
PACKET_PERIOD_S = 60.0
REPEAT_PERIOD_S = 3600.0
PACKET_MODULE = "pinctrl"
NEVER_LIMITED = ("acl_log", "vlog")
"""The beginnings of module names. ACL logs are a record of traffic, which the user limits with meters."""

_CONNECTION_NUMBER = re.compile(r"(?<=[\d\]]):\d+(?=: )|(?<=unix)#\d+")
"""The part of a peer's name that differs for each of its connections, as in `ssl:192.0.2.1:40312: ` or `unix#7`."""


class LogRate:
    """Rate-limits one log destination.

    - Packets can cause any text, so their messages are of one kind if they have the same format.
    - Other messages are of one kind if they have the same text. Such a message repeats while a fault lasts, and tells
      nothing new. So after a period in which it exceeded the limit, it is written only once.
    """

    def __init__(self, handler: logging.Handler) -> None:
        self._packets = _Limit(handler, PACKET_PERIOD_S, lines_after_excess=MAX_LINES)
        self._repeats = _Limit(handler, REPEAT_PERIOD_S, lines_after_excess=1)

    def admits(self, module: str, record: logging.LogRecord) -> bool:
        """Whether the line may be written. Debug lines are never limited."""
        if record.levelno <= logging.DEBUG or module.startswith(NEVER_LIMITED):
            return True
        if module == PACKET_MODULE:
            return self._packets.admits(hash(record.msg), record)
        try:
            text = record.getMessage()
        except (TypeError, ValueError):
            # The handler reports arguments that do not fit the format.
            return True
        return self._repeats.admits(hash(_CONNECTION_NUMBER.sub("", text)), record)


class _Limit:
    """Counts lines by kind. The number of dropped lines is logged when the next period begins."""

    def __init__(self, handler: logging.Handler, period_s: float, *, lines_after_excess: int) -> None:
        self._handler = handler
        self._period_s = period_s
        self._lines_after_excess = lines_after_excess
        self._since = 0.0
        self._counts: Counter[int] = Counter()
        self._excessive: set[int] = set()
        """The kinds that had more than `MAX_LINES` in the previous period."""
        self._dropped = 0

    def admits(self, kind: int, record: logging.LogRecord) -> bool:
        if not 0 <= record.created - self._since < self._period_s:
            self._begin_period(record)
        if kind in self._counts or len(self._counts) < MAX_KINDS:
            self._counts[kind] += 1
        allowed = self._lines_after_excess if kind in self._excessive else MAX_LINES
        if self._counts[kind] <= allowed:
            return True
        self._dropped += 1
        return False

    def _begin_period(self, record: logging.LogRecord) -> None:
        self._excessive.clear()
        if record.created - self._since < 2 * self._period_s:
            self._excessive.update(kind for kind, count in self._counts.items() if count > MAX_LINES)
        self._counts.clear()
        self._since = record.created
        dropped, self._dropped = self._dropped, 0
        if dropped:
            note = {"name": "vlog", "msg": "Dropped %d log messages due to excessive rate", "args": (dropped,)}
            self._handler.handle(logging.makeLogRecord(vars(record) | note | {"exc_info": None, "exc_text": None}))
