"""`pyovn.ovsdb.agenda` of earlier releases."""

from __future__ import annotations

from pyovn.core.timer_queue import TimerQueue


class Agenda:
    """A `TimerQueue` of numbers."""

    def __init__(self) -> None:
        self._queue = TimerQueue[int]()

    def plan(self, number: int, due: float) -> None:
        self._queue.plan(number, due)

    def forget(self, number: int) -> None:
        self._queue.forget(number)

    def earliest(self) -> float:
        return self._queue.earliest()

    def take_ripe(self, now: float) -> list[int]:
        return self._queue.pop_expired(now)
