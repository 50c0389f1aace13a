"""Sets of packets as boxes. A box is a Cartesian product: it has a set of values for each dimension, stored as the bits of an integer.

A set of packets is a list of disjoint boxes. A condition on one dimension splits a box in two. No other operation is needed, so every
answer is exact. A set of L4 ports that includes 65535 also includes all higher numbers, which makes it a short negative integer.

The packets of ordinary senders have five dimensions. Spoofed packets have more (`headers.py`), and the wide ones use a `RangeSet` instead
of an integer.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache
from itertools import cycle
from operator import and_, itemgetter
from typing import Any, TypeAlias

from pyovn.logical.sets import Range

SENDER, TARGET, PROTOCOL, SOURCE_PORT, PORT = range(5)
"""The dimensions in which ordinary packets differ."""
LAST = 0xFFFF

Box: TypeAlias = tuple[Any, ...]
"""A tuple with a nonempty set of values for each dimension. It stands for every combination of these values."""
Divided: TypeAlias = tuple[list[Box], list[Box]]
"""The packets for which a condition holds, and the others."""


def numbers(ranges: Iterable[Range]) -> int:
    """The bit set of the L4 ports or protocols in the inclusive `ranges`."""
    found = 0
    for first, last in ranges:
        found |= -1 << first if last >= LAST else (2 << last) - (1 << first)
    return found


def ranges_of(values: int) -> Iterator[Range]:
    """A set of ports or protocols as ranges."""
    length = values.bit_length() + 1
    for ones in re.finditer("1+", f"{values & (1 << length) - 1:b}"[::-1]):
        yield ones.start(), LAST if ones.end() == length else ones.end() - 1


def lowest(values: int) -> int:
    """The smallest element of a set."""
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
    inside, outside = [], []
    for box in boxes:
        inner = box[dimension] & allowed
        if not inner:
            outside.append(box)
        elif inner == box[dimension]:
            inside.append(box)
        else:
            before, after = box[:dimension], box[dimension + 1 :]
            inside.append((*before, inner, *after))
            outside.append((*before, box[dimension] ^ inner, *after))
    return inside, outside


def tidy(boxes: list[Box]) -> list[Box]:
    """The same set with fewer boxes: boxes that differ in only one dimension are merged."""
    if len(boxes) < 2:
        return boxes
    varying = [dimension for dimension, values in enumerate(zip(*boxes)) if values.count(values[0]) < len(boxes)] or [SENDER]
    untried = len(varying)
    for dimension in cycle(reversed(varying)):
        joined = _joined(boxes, dimension)
        # After a merge, all other dimensions must be tried again.
        untried = (untried if joined is boxes else len(varying)) - 1
        boxes = joined
        if not untried or len(boxes) < 2:
            break
    return boxes


def _joined(boxes: list[Box], dimension: int) -> list[Box]:
    """Merge the boxes that are equal in all other dimensions. Returns the same list object if there are none."""
    others = _all_but(dimension, len(boxes[0]))
    alike: dict[Box, Box] = {}
    for key, box in zip(map(others, boxes), boxes):
        known = alike.setdefault(key, box)
        if known is not box:
            alike[key] = (*box[:dimension], known[dimension] | box[dimension], *box[dimension + 1 :])
    return boxes if len(alike) == len(boxes) else list(alike.values())


@cache
def _all_but(dimension: int, dimensions: int) -> Callable[[Box], Box]:
    return itemgetter(*(each for each in range(dimensions) if each != dimension))


def subtract(boxes: list[Box], others: Iterable[Box]) -> list[Box]:
    """The packets of the first set that are not in the second."""
    for other in others:
        if not boxes:
            break
        remaining: list[Box] = []
        inside: list[Box] = []
        for box in boxes:
            (inside if box[TARGET] & other[TARGET] and all(map(and_, box, other)) else remaining).append(box)
        for dimension, values in enumerate(other) if inside else ():
            inside, outside = divide(inside, dimension, values)
            remaining += outside
        boxes = remaining
    return boxes


def is_to_itself(box: Box) -> bool:
    """Whether all packets of a `Box` go from one endpoint to that same endpoint."""
    return bool(box[SENDER] == box[TARGET] and box[SENDER].bit_count() == 1)


def holds(boxes: Iterable[Box], point: Sequence[int]) -> bool:
    """Whether a packet is in the set."""
    alone = [1 << value for value in point]
    return any(all(map(and_, box, alone)) for box in boxes if box[TARGET] & alone[TARGET])
