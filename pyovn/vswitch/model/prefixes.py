"""Prefix tracking, with which a look-up reads only the leading bits of an address or a port that no flow has."""

from __future__ import annotations

from bisect import bisect, insort
from typing import final

MAX_CHUNK = 1024
"""The maximum number of values in one sorted list. An insertion or a deletion moves the later values of its list."""


@final
class Prefixes:
    """The values that a subtable's flows match in one field, kept sorted for prefix lookups.

    A prefix grows by `step` bits.
    """

    __slots__ = ("_chunks", "_firsts", "_step", "at", "counts", "mask")

    def __init__(self, at: int, mask: int, step: int) -> None:
        self.at = at
        self.mask = mask
        self._step = step
        self._chunks: list[list[int]] = []
        """The values in ascending order, divided into lists that are not empty."""
        self._firsts: list[int] = []
        """The first value of each chunk."""
        self.counts: dict[int, int] = {}

    def count(self, value: int, step: int) -> None:
        """Record that a key with this value was added (`step` 1) or deleted (-1)."""
        before = self.counts.get(value, 0)
        self.counts[value] = before + step
        if not before:
            self._insert(value)
        elif not before + step:
            del self.counts[value]
            self._delete(value)

    def _place_of(self, value: int) -> int:
        """The index of the chunk to which a value belongs."""
        return bisect(self._firsts, value, 1) - 1

    def _insert(self, value: int) -> None:
        if not self._chunks:
            self._chunks.append([value])
            self._firsts.append(value)
            return
        place = self._place_of(value)
        chunk = self._chunks[place]
        insort(chunk, value)
        self._firsts[place] = chunk[0]
        if len(chunk) > MAX_CHUNK:
            upper_half = chunk[MAX_CHUNK // 2 :]
            del chunk[MAX_CHUNK // 2 :]
            self._chunks.insert(place + 1, upper_half)
            self._firsts.insert(place + 1, upper_half[0])

    def _delete(self, value: int) -> None:
        place = self._place_of(value)
        chunk = self._chunks[place]
        del chunk[bisect(chunk, value) - 1]
        if chunk:
            self._firsts[place] = chunk[0]
        else:
            del self._chunks[place]
            del self._firsts[place]

    def distinguishing_bits(self, absent: int) -> int:
        """The shortest prefix mask that distinguishes `absent` from all stored values.

        Only its two neighbors in sorted order are compared, because they share the longest prefixes with it.
        """
        firsts = self._firsts
        place = self._place_of(absent) if len(firsts) > 1 else 0
        chunk = self._chunks[place]
        index = bisect(chunk, absent)
        # Where a neighbor is missing, the indexes wrap around. Any other stored value may stand in for it.
        below = absent ^ chunk[index - 1]
        above = absent ^ (chunk[index] if index < len(chunk) else firsts[(place + 1) % len(firsts)])
        first_difference = (below if below < above else above).bit_length() - 1
        unread = first_difference - first_difference % self._step
        return self.mask >> unread << unread
