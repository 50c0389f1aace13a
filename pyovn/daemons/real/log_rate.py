"""Limits repeated log messages, so that neither a VM nor a long outage can fill a host's disk."""

from __future__ import annotations

import logging
import re
from collections import Counter

MAX_LINES = 100
"""The lines of one kind that are written in one period."""
RARE = 10
"""A message is rare if it has come at most this often in the period."""
LINES_AFTER_NEWS = 10
MAX_KINDS = 4000
"""The kinds that are counted in one period. Lines of further kinds are not limited until the next period."""
PACKET_PERIOD_S = 60.0
REPEAT_PERIOD_S = 3600.0
PACKET_MODULE = "pinctrl"
NEVER_LIMITED = ("acl_log", "vlog")
"""The beginnings of module names. ACL logs are a record of traffic, which the user limits with meters."""

_CONNECTION_NUMBER = re.compile(r"(?<=[\d\]]):[3-6]\d{4}(?=: )|(?<=unix)#\d+")
"""The part of a peer's name that differs for each of its connections, as in `ssl:192.0.2.1:40312: ` or `unix#7`.

Lower ports are those of servers, which tell two databases on one machine apart.
"""
_UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class LogRate:
    """Rate-limits one log destination.

    - Packets can cause any text, so their messages are of one kind if they have the same format. So are those
      with the attribute `quotes_rows`, because packets can create rows.
    - Other messages are of one kind if they have the same text, apart from UUIDs. Such a message repeats while a fault
      lasts, and tells nothing new. So after a period in which it exceeded the limit, it is written only once.
    - A rare message of the same module may mean that the fault has ended, as "connected" does. A few further lines are
      then written, so that the next fault shows.
    """

    def __init__(self, handler: logging.Handler) -> None:
        self._packets = _Limit(handler, PACKET_PERIOD_S, lines_after_excess=MAX_LINES)
        self._repeats = _Limit(handler, REPEAT_PERIOD_S, lines_after_excess=1)
        self._extra_lines: dict[str, int] = {}
        """For each module that has had a line dropped, how many may pass the limit now."""

    def admits(self, module: str, record: logging.LogRecord) -> bool:
        """Whether the line may be written. Debug lines are never limited."""
        if record.levelno <= logging.DEBUG or module.startswith(NEVER_LIMITED):
            return True
        if module == PACKET_MODULE:
            return self._admits_packet(hash(record.msg), record)
        if hasattr(record, "quotes_rows"):
            return self._admits_text(module, hash(record.msg), record)
        try:
            text = record.getMessage()
        except TypeError, ValueError:
            # The handler reports arguments that do not fit the format.
            return True
        kind = _UUID.sub("", _CONNECTION_NUMBER.sub("", text))
        return self._admits_text(module, hash(kind), record)

    def _admits_packet(self, kind: int, record: logging.LogRecord) -> bool:
        is_admitted = self._packets.admits(kind, record)
        if not is_admitted:
            self._packets.dropped += 1
        return is_admitted

    def _admits_text(self, module: str, kind: int, record: logging.LogRecord) -> bool:
        if self._repeats.admits(kind, record):
            if self._repeats.is_rare(kind) and module in self._extra_lines:
                self._extra_lines[module] = LINES_AFTER_NEWS
            return True
        if self._extra_lines.setdefault(module, 0):
            self._extra_lines[module] -= 1
            return True
        self._repeats.dropped += 1
        self._repeats.announce_if_first(kind, record)
        return False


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
        self.dropped = 0

    def admits(self, kind: int, record: logging.LogRecord) -> bool:
        if not 0 <= record.created - self._since < self._period_s:
            self._begin_period(record)
        if kind in self._counts or len(self._counts) < MAX_KINDS:
            self._counts[kind] += 1
        allowed = self._lines_after_excess if kind in self._excessive else MAX_LINES
        return self._counts[kind] <= allowed

    def is_rare(self, kind: int) -> bool:
        return kind not in self._excessive and self._counts[kind] <= RARE

    def announce_if_first(self, kind: int, record: logging.LogRecord) -> None:
        """Say that a line is dropped, if it is the first of its kind."""
        if self._counts[kind] == MAX_LINES + 1 and kind not in self._excessive:
            self._note(record, "A message of %s repeats often, so it is written less from now on", record.name)

    def _begin_period(self, record: logging.LogRecord) -> None:
        self._excessive.clear()
        if record.created - self._since < 2 * self._period_s:
            self._excessive.update(kind for kind, count in self._counts.items() if count > MAX_LINES)
        self._counts.clear()
        self._since = record.created
        dropped, self.dropped = self.dropped, 0
        if dropped:
            self._note(record, "Dropped %d log messages due to excessive rate", dropped)

    def _note(self, record: logging.LogRecord, message: str, argument: object) -> None:
        note = {"name": "vlog", "msg": message, "args": (argument,), "exc_info": None, "exc_text": None}
        self._handler.handle(logging.makeLogRecord(vars(record) | note))
