"""Queues that serve their senders round-robin, so that a flood from one sender neither delays nor displaces the items
of the others.
"""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Hashable, Iterator


class RoundRobin[Item]:
    """One first-in, first-out queue for each key. `popleft` serves the keys round-robin."""

    __slots__ = ("_length", "_queues")

    def __init__(self) -> None:
        self._queues: OrderedDict[Hashable, deque[Item]] = OrderedDict()
        self._length = 0

    def __len__(self) -> int:
        return self._length

    def __iter__(self) -> Iterator[Item]:
        return (item for queue in self._queues.values() for item in queue)

    def count(self, key: Hashable) -> int:
        return len(self._queues.get(key, ()))

    def append(self, key: Hashable, item: Item) -> None:
        """Add an item at the end of its key's queue."""
        if key not in self._queues:
            self._queues[key] = deque()
        self._queues[key].append(item)
        self._length += 1

    def appendleft(self, key: Hashable, item: Item) -> None:
        """Add an item at the front of its key's queue."""
        self.append(key, item)
        self._queues[key].rotate()

    def popleft(self) -> Item:
        """Remove and return the oldest item of the next key in round-robin order."""
        key = next(iter(self._queues))
        self._queues.move_to_end(key)
        return self._remove(key)

    def pop_longest(self) -> Item:
        """Remove and return the oldest item of the longest queue."""
        return self._remove(max(self._queues, key=self.count))

    def _remove(self, key: Hashable) -> Item:
        queue = self._queues[key]
        if len(queue) == 1:
            del self._queues[key]
        self._length -= 1
        return queue.popleft()

    def clear(self) -> None:
        self._queues.clear()
        self._length = 0


class FairQueue[Item]:
    """A queue of at most `limit` items, served round-robin by port and, within a port, by destination.

    A port therefore cannot get a larger share by sending to more destinations.
    """

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._length = 0
        self._ports: OrderedDict[Hashable, RoundRobin[Item]] = OrderedDict()

    def __len__(self) -> int:
        return self._length

    def append(self, port: Hashable, destination: Hashable, item: Item) -> Item | None:
        """Add an item.

        If the queue was full, drop and return the oldest item for the busiest destination of the busiest port.
        """
        if port not in self._ports:
            self._ports[port] = RoundRobin()
        self._ports[port].append(destination, item)
        if self._length < self._limit:
            self._length += 1
            return None
        busiest = max(self._ports, key=lambda each: len(self._ports[each]))
        dropped = self._ports[busiest].pop_longest()
        if not self._ports[busiest]:
            del self._ports[busiest]
        return dropped

    def popleft(self) -> Item:
        """Remove and return the next item in round-robin order."""
        port, queue = self._ports.popitem(last=False)
        item = queue.popleft()
        if queue:
            self._ports[port] = queue
        self._length -= 1
        return item

    def clear(self) -> None:
        self._ports.clear()
        self._length = 0
