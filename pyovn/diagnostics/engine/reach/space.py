"""Sets of packets as boxes. A box is a Cartesian product: it has a set of values for each dimension, stored as the bits
of an integer.

Bit N of such an integer says whether the set has N. With the senders vm1 and vm2 as elements 0 and 1, and the target db
as element 0, the box for "either VM to db, TCP port 22 or 80, from any port" is:

    (0b11, 0b1, 1 << 6, -1, 1 << 22 | 1 << 80)

`divide([box], PORT, 1 << 22)` returns one box for port 22, and one for port 80.

A set of packets is a list of disjoint boxes. A condition on one dimension splits a box in two. No other operation is
needed, so every answer is exact. A set of L4 ports that includes 65535 also includes all higher numbers, which makes it
a short negative integer.

The packets of ordinary senders have five dimensions. Spoofed packets have more (`headers.py`), and the wide ones use a
`RangeSet` instead of an integer.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache, reduce
from itertools import cycle
from operator import and_, itemgetter, or_
from typing import Any

from pyovn.logical.sets import Range

SENDER, TARGET, PROTOCOL, SOURCE_PORT, PORT = range(5)
"""The dimensions in which ordinary packets differ."""
LAST = 0xFFFF

type Box = tuple[Any, ...]
"""A tuple with a nonempty set of values for each dimension. It stands for every combination of these values."""
type Divided = tuple[list[Box], list[Box]]
"""The packets for which a condition holds, and the others."""


def numbers(ranges: Iterable[Range]) -> int:
    """The bit set of the L4 ports or protocols in the inclusive `ranges`."""
    found = 0
    for first, last in ranges:
        if last >= LAST:
            # A negative integer has infinitely many leading ones.
            found |= -1 << first
        else:
            # Ones from bit `first` to bit `last`.
            found |= (2 << last) - (1 << first)
    return found


def ranges_of(values: int) -> Iterator[Range]:
    """A set of ports or protocols as ranges."""
    # One more bit than the number needs, which is set only if it is negative.
    length = values.bit_length() + 1
    digits = f"{values & ((1 << length) - 1):b}"
    lowest_first = digits[::-1]
    for ones in re.finditer("1+", lowest_first):
        is_endless = ones.end() == length
        yield ones.start(), LAST if is_endless else ones.end() - 1


def lowest(values: int) -> int:
    """The smallest element of a set."""
    # Negation flips all bits above the lowest one that is set, so only that one remains.
    return (values & -values).bit_length() - 1


def members(values: int) -> Iterator[int]:
    """The elements of a set of senders or targets, the highest first."""
    while values:
        highest = values.bit_length() - 1
        yield highest
        values ^= 1 << highest


def spread(boxes: Iterable[Box], dimension: int) -> int:
    """All values that a dimension has in a set of packets."""
    found = 0
    for box in boxes:
        found |= box[dimension]
    return found


def divide(boxes: list[Box], dimension: int, allowed: Any) -> Divided:
    """Split `boxes` into the packets whose value in `dimension` is in the set `allowed`, and the others."""
    inside = []
    outside = []
    for box in boxes:
        inner = box[dimension] & allowed
        if not inner:
            outside.append(box)
        elif inner == box[dimension]:
            inside.append(box)
        else:
            before = box[:dimension]
            after = box[dimension + 1 :]
            inside.append((*before, inner, *after))
            outside.append((*before, box[dimension] ^ inner, *after))
    return inside, outside


def tidy(boxes: list[Box]) -> list[Box]:
    """The same set with fewer boxes: boxes that differ in only one dimension are merged."""
    if len(boxes) < 2:
        return boxes
    count = len(boxes)
    varying = [dimension for dimension, values in enumerate(zip(*boxes)) if values.count(values[0]) < count]
    if len(varying) < 2:
        return [_union(boxes, varying[0]) if varying else boxes[0]]
    untried = len(varying)
    for dimension, others in cycle(_keys(*varying)):
        if len(set(map(others, boxes))) < len(boxes):
            # After a merge, all other dimensions must be tried again.
            boxes = _joined(boxes, dimension, others)
            untried = len(varying)
        untried -= 1
        if not untried or len(boxes) < 2:
            break
    return boxes


def _union(boxes: list[Box], dimension: int) -> Box:
    """The one box that stands for boxes that differ only in this dimension."""
    first = boxes[0]
    return (*first[:dimension], reduce(or_, map(itemgetter(dimension), boxes)), *first[dimension + 1 :])


def _joined(boxes: list[Box], dimension: int, others: Callable[[Box], object]) -> list[Box]:
    """Merge the boxes for which `others` gives the same key."""
    alike: dict[object, list[Box]] = {}
    for key, box in zip(map(others, boxes), boxes):
        alike.setdefault(key, []).append(box)
    return [_union(some, dimension) if len(some) > 1 else some[0] for some in alike.values()]


@cache
def _keys(*varying: int) -> list[tuple[int, Callable[[Box], object]]]:
    """Each of these dimensions, the last first, with a function that gives a box's values in the others."""
    return [
        (dimension, itemgetter(*(each for each in varying if each != dimension))) for dimension in reversed(varying)
    ]


def subtract(boxes: list[Box], others: Iterable[Box]) -> list[Box]:
    """The packets of the first set that are not in the second."""
    for other in others:
        if not boxes:
            break
        remaining: list[Box] = []
        inside: list[Box] = []
        for box in boxes:
            # Two boxes overlap if they do in every dimension. Most differ in their targets, so test those first.
            if box[TARGET] & other[TARGET] and all(map(and_, box, other)):
                inside.append(box)
            else:
                remaining.append(box)
        if inside:
            for dimension, values in enumerate(other):
                inside, outside = divide(inside, dimension, values)
                remaining += outside
        boxes = remaining
    return boxes


def subtract_similar(boxes: list[Box], others: list[Box]) -> list[Box]:
    """`subtract` for sets that have most of their `Box` values in common."""
    common = set(others)
    return subtract([box for box in boxes if box not in common], others)


def intersect(boxes: list[Box], others: Iterable[Box]) -> list[Box]:
    """The packets of the first set that are also in the second."""
    return subtract(boxes, subtract(boxes, others))


def is_to_itself(box: Box) -> bool:
    """Whether all packets of a `Box` go from one endpoint to that same endpoint."""
    return bool(box[SENDER] == box[TARGET] and box[SENDER].bit_count() == 1)


def to_others(boxes: Iterable[Box]) -> list[Box]:
    """The boxes without those that only have packets from an endpoint to itself."""
    return [box for box in boxes if not is_to_itself(box)]


def holds(boxes: Iterable[Box], point: Sequence[int]) -> bool:
    """Whether a packet is in the set."""
    alone = [1 << value for value in point]
    return any(all(map(and_, box, alone)) for box in boxes if box[TARGET] & alone[TARGET])
