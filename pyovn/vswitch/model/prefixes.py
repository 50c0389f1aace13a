"""Prefix tracking, with which a look-up reads only the leading bits of an address or a port that no flow has."""

from __future__ import annotations

from bisect import bisect, insort
from typing import final


@final
class Prefixes:
    """The values that a subtable's flows match in one field, kept sorted for prefix lookups.

    A prefix grows by `step` bits.
    """

    __slots__ = ("_sorted", "_step", "at", "counts", "mask")

    def __init__(self, at: int, mask: int, step: int) -> None:
        self.at = at
        self.mask = mask
        self._step = step
        self._sorted: list[int] = []
        self.counts: dict[int, int] = {}

    def count(self, value: int, step: int) -> None:
        """Record that a key with this value was added (`step` 1) or deleted (-1)."""
        before = self.counts.get(value, 0)
        self.counts[value] = before + step
        if not before:
            insort(self._sorted, value)
        elif not before + step:
            del self.counts[value]
            del self._sorted[bisect(self._sorted, value) - 1]

    def distinguishing_bits(self, absent: int) -> int:
        """The shortest prefix mask that distinguishes `absent` from all stored values.

        Only its two neighbors in sorted order are compared, because they share the longest prefixes with it.
        """
        values = self._sorted
        index = bisect(values, absent)
        below = absent ^ values[index - 1]
        above = absent ^ values[index % len(values)]
        first_difference = (below if below < above else above).bit_length() - 1
        unread = first_difference - first_difference % self._step
        return self.mask >> unread << unread
