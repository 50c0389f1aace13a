"""One timer for each element of a query collection.

A new element's timer expires at once. Finding the next expiry takes constant time.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator

from pyovn.core.timer_queue import TimerQueue
from pyovn.query import Each, Engine


class Timers[Key: Hashable]:
    """The timers of a collection's elements; an element that is removed and added again starts anew.

    All timers start anew when the result of `schedule_setting` changes, including those that have stopped.
    """

    def __init__(
        self, db: Engine, collection: Each[Key], schedule_setting: Callable[[Engine], object] = lambda _: None
    ) -> None:
        self._db = db
        self._collection = collection
        self._read_setting = schedule_setting
        self._setting: object = None
        self._queue: TimerQueue[Key] = TimerQueue()
        self._times: dict[Key, int] = {}
        """The number of times that each timer has expired."""

    def pop_expired(self, now: float) -> Iterator[tuple[Key, int]]:
        """The elements whose timers have expired, each with its number of expiries.

        A timer then stops until `schedule`.
        """
        gained, lost = self._db.take(self._collection)
        for gone in lost:
            self._times.pop(gone, None)
            self._queue.forget(gone)
        before, self._setting = self._setting, self._read_setting(self._db)
        if self._setting != before:
            for key in self._times:
                self.start_again(key, now)
        for new in gained:
            self._times[new] = 0
            self._queue.plan(new, now)
        for key in self._queue.pop_expired(now):
            self._times[key] += 1
            yield key, self._times[key]

    def schedule(self, key: Key, until: float) -> None:
        """Make the element's timer expire at the time `until`."""
        self._queue.forget(key)
        self._queue.plan(key, until)

    def start_again(self, key: Key, now: float) -> bool:
        """Reset an element's timer and expiry count, so that it expires now.

        Does nothing, and returns False, if the element is gone or has expired at most once.
        """
        if self._times.get(key, 0) <= 1:
            return False
        self._times[key] = 0
        self.schedule(key, now)
        return True

    def __contains__(self, key: Key) -> bool:
        return key in self._times

    def due(self) -> float:
        return self._queue.earliest()
