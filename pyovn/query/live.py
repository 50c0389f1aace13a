"""The state of a declared collection in one engine: its *units* (one query applied to one item), its answers, and its
pending changes.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import partial
from heapq import heappush
from typing import Any

from pyovn import forward_members
from pyovn.core.failure import log_skipped
from pyovn.query.cell import DEAD, DIRTY, Cell
from pyovn.query.declared import Cross, Declared, Difference, Each, Index

NO_DIFFERENCE = Difference[Any]((), ())


def _net(gained: Sequence[Any], lost: Sequence[Any]) -> Difference[Any]:
    """The net difference: an item that was both added and removed cancels out."""
    if not gained or not lost:
        return Difference(tuple(gained), tuple(lost))
    left = Counter(lost)
    stayed = []
    for item in gained:
        if left.get(item):
            left[item] -= 1
        else:
            stayed.append(item)
    return Difference(tuple(stayed), tuple(left.elements()))


def pair_answers(function: Callable[[Any, Any], Iterable[Any]], one: Any, other: Any) -> Sequence[Any]:
    """The results of a cross product's `function` for one pair of values.

    If it raises, the exception is logged and there are no results.
    """
    try:
        return tuple(function(one, other))
    except Exception as error:
        log_skipped(f"{function.__name__} of {one} and {other}", error)
        return ()


class Live:
    """The state of a collection in one engine: its units, those that are queued to run, and how many units yield each
    answer.
    """

    __slots__ = (
        "buckets", "changed", "counts", "crossings", "declared", "draining", "followers", "gained", "is_read", "lost",
        "news", "pending", "restless", "sides", "stirred", "taken", "units",
    )  # fmt: skip

    def __init__(self, declared: Declared, restless: list[tuple[int, Live]], followers: list[tuple[Live, int]]) -> None:
        self.declared = declared
        self.followers = followers
        """The collections that use this one as a source, as (collection, index into its `parts`)."""
        self.units: tuple[dict[Any, Cell], ...] = tuple({} for _ in declared.parts)
        """For each of the collection's `parts`, the cell that runs the part's query for each source item."""
        self.pending: list[Cell] = []
        self.draining = False
        is_bag = isinstance(declared, Cross) or (isinstance(declared, Each) and not declared.counted)
        self.counts: dict[Any, int] | None = None if is_bag else {}
        """For each answer, the number of items that yield it. None for a `bag` or a cross product, which do not merge
        equal answers.
        """
        self.gained: list[Any] = []
        """For a bag: the answers added since the last `take`."""
        self.lost: list[Any] = []
        self.buckets: dict[Any, dict[Any, None]] | None = {} if isinstance(declared, Index) else None
        self.changed: list[Any] = []
        """For an index: the keys whose values have changed, and whose readers the engine has yet to invalidate."""
        self.is_read = False
        """Whether any bucket has been read. Until then, changed keys need not be tracked."""
        self.taken: dict[Any, bool] | None = None
        """Since the last `take`: True for an answer gained, False for one lost; None before the first `take`."""
        self.crossings: list[tuple[Live, int]] = []
        """For an index: the cross products that have it as their left (0) or right (1) side."""
        self.news: deque[tuple[int, Any, Any, bool]] = deque()
        """For a cross product: the pending changes of its sides, as (side, key, value, was added)."""
        self.sides: tuple[dict[Any, dict[Any, None]], dict[Any, dict[Any, None]]] = ({}, {})
        """For a cross product: the values of its left and right side, by key."""
        self.restless = restless
        """The engine's heap of collections with pending work."""
        self.stirred = False
        """Whether this collection is in the engine's heap of pending collections."""

    def schedule(self) -> None:
        """Add this collection to the engine's heap of pending work."""
        if not self.stirred:
            self.stirred = True
            heappush(self.restless, (self.declared.order, self))

    def wait(self, unit: Cell) -> None:
        """Queue a unit to run."""
        self.pending.append(unit)
        if not self.stirred:
            self.schedule()

    def gain_source(self, part: int, item: Any) -> None:
        """Create and queue a unit for a new item in the source of a part."""
        unit = self.units[part][item] = Cell((self.declared.parts[part][1], item), DIRTY, self)
        self.wait(unit)

    def lose_source(self, part: int, item: Any) -> Cell:
        """Remove the unit of an item that has left the source of a part.

        Returns the unit, so that the caller can forget its reads.
        """
        unit = self.units[part].pop(item)
        unit.state = DEAD
        return unit

    def incref(self, item: Any) -> bool:
        """Count one more unit that yields `item`; true if the item is new, always false for a bag."""
        if self.counts is None:
            self.gained.append(item)
            return False
        held = self.counts.get(item)
        if held is not None:
            self.counts[item] = held + 1
            return False
        self.counts[item] = 1
        self._note(item, True)
        return True

    def decref(self, item: Any) -> bool:
        """Count one fewer unit that yields `item`; true if that was the last one, always false for a bag."""
        if self.counts is None:
            self.lost.append(item)
            return False
        held = self.counts[item] - 1
        if held:
            self.counts[item] = held
            return False
        del self.counts[item]
        self._note(item, False)
        return True

    def _note(self, item: Any, gained: bool) -> None:
        if self.taken is not None and self.taken.pop(item, gained) is gained:
            self.taken[item] = gained
        if self.buckets is None:
            return
        key, value = item
        bucket = self.buckets.setdefault(key, {})
        if gained:
            bucket[value] = None
        else:
            del bucket[value]
            if not bucket:
                del self.buckets[key]
        if self.is_read:
            self.changed.append(key)
            self.schedule()
        for product, side in self.crossings:
            product.record_change(side, key, value, gained)

    def record_change(self, side: int, key: Any, value: Any, came: bool) -> None:
        """Record that a value was added to, or removed from, a side of this cross product."""
        self.news.append((side, key, value, came))
        self.schedule()

    def multiply(self, limit: float = float("inf")) -> int:
        """Update a cross product: add the answers for new values, and withdraw those for removed values.

        Stops once at least `limit` pairs have been processed, and returns the number of pairs.
        """
        if not isinstance(self.declared, Cross):
            return 0
        pairs = 0
        meet = partial(pair_answers, self.declared.function)
        while self.news and pairs < limit:
            side, key, value, came = self.news.popleft()
            mine = self.sides[side].setdefault(key, {})
            if came:
                mine[value] = None
            else:
                del mine[value]
                if not mine:
                    del self.sides[side][key]
            answers = self.gained if came else self.lost
            others = self.sides[1 - side].get(key, ())
            for other in others:
                answers += meet(other, value) if side else meet(value, other)
            pairs += len(others) or 1
        return pairs

    def items(self) -> Collection[Any]:
        if self.counts is not None:
            return self.counts.keys()
        if isinstance(self.declared, Cross):
            meet = partial(pair_answers, self.declared.function)
            left, right = self.sides
            return [
                answer
                for key in left
                for one in left[key]
                for other in right.get(key, ())
                for answer in meet(one, other)
            ]
        return [answer for units in self.units for unit in units.values() for answer in unit.value or ()]

    def rewind(self) -> None:
        """The next `take` reports everything as gained."""
        self.taken = None
        if self.counts is None:
            self.gained = list(self.items())
            self.lost = []

    def take(self) -> Difference[Any]:
        """The answers gained and lost since the last call. The first call reports all as gained."""
        if self.counts is None:
            gained, self.gained = self.gained, []
            lost, self.lost = self.lost, []
            return _net(gained, lost)
        if self.taken is None:
            self.taken = {}
            return Difference(tuple(self.counts), ())
        taken = self.taken
        if not taken:
            return NO_DIFFERENCE
        self.taken = {}
        return Difference(
            tuple(item for item, is_new in taken.items() if is_new),
            tuple(item for item, is_new in taken.items() if not is_new),
        )


forward_members(Live, hear="record_change", stir="schedule", vouch="incref", withdraw="decref")
