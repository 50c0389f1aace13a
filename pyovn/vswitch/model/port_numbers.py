"""Assigns OpenFlow port numbers.

The number of a deleted port is reused only if no other number is free, because flows may still refer to it.
"""

from __future__ import annotations

from collections.abc import Container
from dataclasses import dataclass, field
from itertools import chain

HIGHEST_GIVEN = 0x7FFF
"""The highest number that is assigned automatically. Higher numbers are left for ports that request one."""


@dataclass(slots=True, eq=False)
class PortNumbers:
    """The state of a bridge's port number allocation."""

    last: int = 0
    """The highest number that was assigned automatically, or skipped."""
    skipped: dict[int, None] = field(default_factory=dict)
    """The numbers up to `last` that were taken or reserved at their turn, and that no port has left since."""
    left: dict[int, None] = field(default_factory=dict)
    """The numbers of deleted ports, oldest first."""


def choose(numbers: PortNumbers, taken: Container[int], reserved: Container[int | None]) -> int | None:
    """The next free number; None if there is none."""
    while numbers.last < HIGHEST_GIVEN:
        numbers.last += 1
        number = numbers.last
        if number in numbers.left:
            continue
        if number not in taken and number not in reserved:
            return number
        numbers.skipped[number] = None
    for number in chain(numbers.skipped, numbers.left):
        if number <= HIGHEST_GIVEN and number not in taken and number not in reserved:
            return number
    return None


def leave(numbers: PortNumbers, number: int) -> None:
    """Release a port's number."""
    numbers.skipped.pop(number, None)
    numbers.left.pop(number, None)
    numbers.left[number] = None
