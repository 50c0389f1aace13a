"""A heap of timers, so that finding the earliest deadline does not scan all timers."""

from __future__ import annotations

from collections.abc import Hashable
from heapq import heappop, heappush

from pyovn.core.machine import NEVER


class TimerQueue[Key: Hashable]:
    """Keys ordered by deadline; keys with equal deadlines keep the order in which they were added."""

    def __init__(self) -> None:
        self._heap: list[tuple[float, int, Key]] = []
        self._planned: dict[Key, float] = {}
        self._count = 0

    def plan(self, key: Key, due: float) -> None:
        """Set a key's deadline, unless the key already has an earlier one."""
        if due < self._planned.get(key, NEVER):
            self._planned[key] = due
            self._count += 1
            heappush(self._heap, (due, self._count, key))

    def forget(self, key: Key) -> None:
        """Stop a key's timer."""
        self._planned.pop(key, None)

    def earliest(self) -> float:
        heap = self._heap
        while heap and self._planned.get(heap[0][2]) != heap[0][0]:
            heappop(heap)
        return heap[0][0] if heap else NEVER

    def pop_expired(self, now: float) -> list[Key]:
        """Remove and return the keys whose deadlines are at or before `now`."""
        expired = []
        while self.earliest() <= now:
            key = heappop(self._heap)[2]
            del self._planned[key]
            expired.append(key)
        return expired
