"""A timer for each element of a collection, starting at once for new ones. The next one is found in the same time for ten or ten
thousand."""

from __future__ import annotations

from collections.abc import Hashable, Iterator
from typing import Generic, TypeVar

from pyovn.core.timer_queue import TimerQueue
from pyovn.query import Each, Engine

Key = TypeVar("Key", bound=Hashable)


class Timers(Generic[Key]):
    """The timers of a collection's elements; an element that is removed and added again starts anew."""

    def __init__(self, db: Engine, collection: Each[Key]) -> None:
        self._db, self._collection = db, collection
        self._queue: TimerQueue[Key] = TimerQueue()
        self._times: dict[Key, int] = {}
        """How often each one was due."""

    def ripe(self, now: float) -> Iterator[tuple[Key, int]]:
        """The elements that are due, each with how often it has been; its timer stops until `put_off`."""
        gained, lost = self._db.take(self._collection)
        for gone in lost:
            self._times.pop(gone, None)
            self._queue.forget(gone)
        for new in gained:
            self._times[new] = 0
            self._queue.plan(new, now)
        for key in self._queue.take_ripe(now):
            self._times[key] += 1
            yield key, self._times[key]

    def put_off(self, key: Key, until: float) -> None:
        """Set an element's timer."""
        self._queue.forget(key)
        self._queue.plan(key, until)

    def start_again(self, key: Key, now: float) -> None:
        """Treat an element as new, unless it is gone or has only just started."""
        if self._times.get(key, 0) > 1:
            self._times[key] = 0
            self.put_off(key, now)

    def due(self) -> float:
        """When the next one is due."""
        return self._queue.earliest()
