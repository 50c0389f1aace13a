"""A timer for each element of a collection, starting at once for new ones. The next one is found in the same time for ten or ten
thousand."""

from __future__ import annotations

from collections.abc import Hashable, Iterator
from heapq import heappop, heappush
from itertools import count
from typing import Generic, TypeVar

from pyovn.core.machine import NEVER
from pyovn.query import Each, Engine

Key = TypeVar("Key", bound=Hashable)


class Timers(Generic[Key]):
    """The timers of a collection's elements; an element that is removed and added again starts anew."""

    def __init__(self, db: Engine, collection: Each[Key]) -> None:
        self._db, self._collection = db, collection
        self._taken: dict[Key, tuple[float, int]] = {}
        """When each one is due next, and how often it was due."""
        self._heap: list[tuple[float, int, Key]] = []
        self._order = count()

    def ripe(self, now: float) -> Iterator[tuple[Key, int]]:
        """An element that is due, and how often it was before; its timer stops until `put_off`."""
        gained, lost = self._db.take(self._collection)
        for gone in lost:
            self._taken.pop(gone, None)
        for new in gained:
            self._plan(new, now, 0)
        while self.due() <= now:
            _, _, key = heappop(self._heap)
            had = self._taken[key][1] + 1
            self._taken[key] = NEVER, had
            yield key, had

    def put_off(self, key: Key, until: float) -> None:
        """Set an element's timer."""
        self._plan(key, until, self._taken[key][1])

    def due(self) -> float:
        """When the next one is due."""
        heap = self._heap
        while heap and self._taken.get(heap[0][2], (NEVER, 0))[0] != heap[0][0]:
            heappop(heap)
        return heap[0][0] if heap else NEVER

    def _plan(self, key: Key, at: float, had: int) -> None:
        self._taken[key] = at, had
        if at != NEVER:
            heappush(self._heap, (at, next(self._order), key))
