"""Assigns numbers to OpenFlow groups and meters.

A number stays assigned while a flow refers to it, and is then reused.
"""

from __future__ import annotations

from collections.abc import Hashable
from heapq import heappop, heappush

from msgspec import Struct, field


class Numbers[K: Hashable](Struct, eq=False):
    """The assigned numbers, starting at 1, and the released numbers that can be reused."""

    of: dict[K, int] = field(default_factory=dict)
    things: dict[int, K] = field(default_factory=dict)
    free: list[int] = field(default_factory=list)


def number_of[K: Hashable](numbers: Numbers[K], thing: K) -> int:
    """The number of a group or meter. If it has none yet, it gets the lowest free number."""
    number = numbers.of.get(thing)
    if number is None:
        number = heappop(numbers.free) if numbers.free else len(numbers.of) + 1
        numbers.of[thing] = number
        numbers.things[number] = thing
    return number


def release_number[K: Hashable](numbers: Numbers[K], number: int) -> None:
    """Release a number that no flow refers to."""
    if number in numbers.things:
        thing = numbers.things.pop(number)
        del numbers.of[thing]
        heappush(numbers.free, number)
