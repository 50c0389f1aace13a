"""A timer queue for sessions: finding the earliest deadline costs the same with ten sessions as with ten thousand.

An entry may be too early, never too late: a session taken too early is planned again.
"""

from __future__ import annotations

from heapq import heappop, heappush

from pyovn.core.machine import NEVER


class Agenda:
    """Session numbers by deadline."""

    def __init__(self) -> None:
        self._heap: list[tuple[float, int]] = []
        self._planned: dict[int, float] = {}

    def plan(self, number: int, due: float) -> None:
        """Schedule a session for `due`, unless it is scheduled earlier already."""
        if due < self._planned.get(number, NEVER):
            self._planned[number] = due
            heappush(self._heap, (due, number))

    def forget(self, number: int) -> None:
        """Remove a session that ended."""
        self._planned.pop(number, None)

    def earliest(self) -> float:
        """The earliest planned time."""
        heap = self._heap
        while heap and self._planned.get(heap[0][1]) != heap[0][0]:
            heappop(heap)
        return heap[0][0] if heap else NEVER

    def take_ripe(self, now: float) -> list[int]:
        """Remove and return the sessions planned up to `now`."""
        ripe = []
        while self.earliest() <= now:
            _, number = heappop(self._heap)
            del self._planned[number]
            ripe.append(number)
        return ripe
