"""Assigns OpenFlow port numbers. The number of a deleted port is reused only if no other number is free, because flows may still refer
to it.
"""

from __future__ import annotations

from collections.abc import Container
from dataclasses import dataclass, field

HIGHEST_GIVEN = 0x7FFF
"""The highest number that is assigned automatically. Higher numbers are left for ports that request one."""


@dataclass(slots=True, eq=False)
class PortNumbers:
    """The state of a bridge's port number allocation."""

    last: int = 0
    """The latest number that was assigned automatically."""
    left: dict[int, None] = field(default_factory=dict)
    """The numbers of deleted ports, oldest first."""


def choose(numbers: PortNumbers, taken: Container[int], reserved: Container[int | None]) -> int | None:
    """The next free number; None if there is none."""
    for step in range(HIGHEST_GIVEN):
        number = (numbers.last + step) % HIGHEST_GIVEN + 1
        if number not in taken and number not in reserved and number not in numbers.left:
            numbers.last = number
            return number
    return next((number for number in numbers.left if number <= HIGHEST_GIVEN and number not in taken and number not in reserved), None)


def leave(numbers: PortNumbers, number: int) -> None:
    """Release a port's number."""
    numbers.left.pop(number, None)
    numbers.left[number] = None
