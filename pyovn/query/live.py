"""The state of a declared collection in one engine.

A *unit* is one of the collection's queries applied to one item of that query's source. The values that it yields are
its *answers*. `Live` keeps the answers in one of four ways, which the declaration chooses:

- `each` counts the units that yield each answer. An answer is gained with its first unit, and lost with its last.
- `index` does the same for (key, value) pairs, and also groups the values by key.
- `bag` counts nothing, and only lists the answers that were gained and lost.
- `cross` has no units. It joins two indexes by key, and lists the answers for each pair of values as a bag does.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import partial
from heapq import heappush
from typing import Any, Final

from pyovn.core.failure import log_skipped
from pyovn.query.cell import DEAD, DIRTY, Cell
from pyovn.query.declared import Cross, Declared, Difference, Each, Index

NO_DIFFERENCE = Difference[Any]((), ())

# The sides of a cross product.
LEFT: Final = 0
RIGHT: Final = 1


def _net_difference(gained: Sequence[Any], lost: Sequence[Any]) -> Difference[Any]:
    """The net difference: an item that was both added and removed cancels out."""
    if not gained or not lost:
        return Difference(tuple(gained), tuple(lost))
    net_lost = Counter(lost)
    net_gained = []
    for item in gained:
        if net_lost.get(item):
            net_lost[item] -= 1
        else:
            net_gained.append(item)
    return Difference(tuple(net_gained), tuple(net_lost.elements()))


def pair_answers(function: Callable[[Any, Any], Iterable[Any]], one: Any, other: Any) -> Sequence[Any]:
    """The results of a cross product's `function` for one pair of values.

    If it raises, the exception is logged and there are no results.
    """
    try:
        return tuple(function(one, other))
    except Exception as error:
        log_skipped(f"{function.__name__} of {one} and {other}", error)
        return ()


def _update_bucket(buckets: dict[Any, dict[Any, None]], key: Any, value: Any, was_added: bool) -> None:
    """Add or remove a value under a key. No empty bucket remains."""
    bucket = buckets.setdefault(key, {})
    if was_added:
        bucket[value] = None
        return
    del bucket[value]
    if not bucket:
        del buckets[key]


class Live:
    """A collection's units, its answers and its pending work."""

    __slots__ = (
        "buckets",
        "changed",
        "counts",
        "declared",
        "difference",
        "draining",
        "followers",
        "gained",
        "heap",
        "is_read",
        "is_scheduled",
        "lost",
        "pending",
        "products",
        "side_changes",
        "sides",
        "units",
    )

    def __init__(self, declared: Declared, restless: list[tuple[int, Live]], followers: list[tuple[Live, int]]) -> None:
        self.declared = declared
        self.followers = followers
        """The collections that use this one as a source, as (collection, index into its `parts`)."""
        self.units: tuple[dict[Any, Cell], ...] = tuple({} for _ in declared.parts)
        """For each of the collection's `parts`, the cell that runs the part's query for each source item."""
        self.pending: list[Cell] = []
        """The units that are new or may be out of date."""
        self.draining = False
        """Whether the engine is running those units."""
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
        self.difference: dict[Any, bool] | None = None
        """Since the last `take`: True for an answer gained, False for one lost; None before the first `take`."""
        self.products: list[tuple[Live, int]] = []
        """For an index: the cross products that have it as their `LEFT` or `RIGHT` side."""
        self.side_changes: deque[tuple[int, Any, Any, bool]] = deque()
        """For a cross product: the pending changes of its sides, as (side, key, value, was added)."""
        self.sides: tuple[dict[Any, dict[Any, None]], dict[Any, dict[Any, None]]] = ({}, {})
        """For a cross product: the values of its left and right side, by key."""
        self.heap = restless
        """The engine's heap of collections with pending work."""
        self.is_scheduled = False
        """Whether this collection is in the engine's heap of pending collections."""

    def schedule(self) -> None:
        """Add this collection to the engine's heap of pending work."""
        if not self.is_scheduled:
            self.is_scheduled = True
            heappush(self.heap, (self.declared.order, self))

    def wait(self, unit: Cell) -> None:
        """Queue a unit to run."""
        self.pending.append(unit)
        if not self.is_scheduled:
            self.schedule()

    def gain_source(self, part: int, item: Any) -> None:
        """Create and queue a unit for a new item in the source of a part."""
        _, function = self.declared.parts[part]
        unit = Cell((function, item), DIRTY, self)
        self.units[part][item] = unit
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
        count = self.counts.get(item)
        if count is not None:
            self.counts[item] = count + 1
            return False
        self.counts[item] = 1
        self._record_answer(item, True)
        return True

    def decref(self, item: Any) -> bool:
        """Count one fewer unit that yields `item`; true if that was the last one, always false for a bag."""
        if self.counts is None:
            self.lost.append(item)
            return False
        count = self.counts[item] - 1
        if count:
            self.counts[item] = count
            return False
        del self.counts[item]
        self._record_answer(item, False)
        return True

    def _record_answer(self, item: Any, gained: bool) -> None:
        """Record that an answer was gained or lost: for `take`, and in an index also for its readers."""
        if self.difference is not None:
            # Gains and losses of an answer alternate, so a second change cancels the first.
            earlier_change = self.difference.pop(item, None)
            if earlier_change is None:
                self.difference[item] = gained
        if self.buckets is None:
            return

        key, value = item
        _update_bucket(self.buckets, key, value, gained)
        if self.is_read:
            self.changed.append(key)
            self.schedule()
        for product, side in self.products:
            product.record_change(side, key, value, gained)

    def record_change(self, side: int, key: Any, value: Any, came: bool) -> None:
        """Record that a value was added to, or removed from, a side of this cross product."""
        self.side_changes.append((side, key, value, came))
        self.schedule()

    def multiply(self, limit: float = float("inf")) -> int:
        """Update a cross product: add the answers for new values, and withdraw those for removed values.

        Stops once at least `limit` pairs have been processed, and returns the number of pairs.
        """
        if not isinstance(self.declared, Cross):
            return 0
        pairs = 0
        answers_for = partial(pair_answers, self.declared.function)
        while self.side_changes and pairs < limit:
            side, key, value, was_added = self.side_changes.popleft()
            _update_bucket(self.sides[side], key, value, was_added)

            answers = self.gained if was_added else self.lost
            other_side = RIGHT if side == LEFT else LEFT
            others = self.sides[other_side].get(key, ())
            for other in others:
                answers += answers_for(value, other) if side == LEFT else answers_for(other, value)
            pairs += len(others) or 1
        return pairs

    def items(self) -> Collection[Any]:
        """All answers. A cross product does not store them, and computes them again."""
        if self.counts is not None:
            return self.counts.keys()
        if isinstance(self.declared, Cross):
            answers_for = partial(pair_answers, self.declared.function)
            left, right = self.sides
            return [
                answer
                for key in left
                for one in left[key]
                for other in right.get(key, ())
                for answer in answers_for(one, other)
            ]
        return [answer for units in self.units for unit in units.values() for answer in unit.value or ()]

    def rewind(self) -> None:
        """The next `take` reports everything as gained."""
        self.difference = None
        if self.counts is None:
            self.gained = list(self.items())
            self.lost = []

    def take(self) -> Difference[Any]:
        """The answers gained and lost since the last call. The first call reports all as gained."""
        if self.counts is None:
            gained, self.gained = self.gained, []
            lost, self.lost = self.lost, []
            return _net_difference(gained, lost)
        if self.difference is None:
            self.difference = {}
            return Difference(tuple(self.counts), ())
        difference = self.difference
        if not difference:
            return NO_DIFFERENCE
        self.difference = {}
        gained = [item for item, is_new in difference.items() if is_new]
        lost = [item for item, is_new in difference.items() if not is_new]
        return Difference(tuple(gained), tuple(lost))
