"""The sources that a symbolic field value can refer to: a dimension of the packet set, such as the L4 port, or an
attribute of each sender or target, such as its address.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import lru_cache

from pyovn.diagnostics.engine.reach.space import LAST, numbers
from pyovn.diagnostics.model.network.ranges import RangeSet, matching
from pyovn.logical.sets import Range, contains


class BitSource:
    """A source whose value is the dimension's element itself, such as the protocol number or the L4 port."""

    def __init__(self, dimension: int, bits: int) -> None:
        self.dimension = dimension
        self.bits = bits

    def at(self, element: int) -> int:
        """The value that this source has for one element of the dimension."""
        return element

    def having(self, value: int, mask: int) -> int | RangeSet:
        """The set of elements whose value equals `value` under `mask`."""
        return _numbers_with(value, mask, self.bits)

    def within(self, ranges: Sequence[Range]) -> int | RangeSet:
        """The set of elements whose value is in one of the ranges."""
        return numbers(ranges)


@lru_cache(maxsize=1 << 10)
def _numbers_with(value: int, mask: int, bits: int) -> int:
    """The bit set of the numbers that equal `value` under `mask`. For 0b100 under 0b110, those are 4 and 5."""
    found = 1 << value
    for bit in range(bits):
        is_free = not (mask >> bit) & 1
        if is_free:
            # Shifting a bit set by N adds N to each of its numbers.
            found |= found << (1 << bit)
    has_last_port = found >> LAST
    return found | (-1 << LAST) if has_last_port else found


class WideSource(BitSource):
    """A source for a dimension whose sets are `RangeSet`s, such as addresses."""

    def having(self, value: int, mask: int) -> RangeSet:
        return matching(value, mask, self.bits)

    def within(self, ranges: Sequence[Range]) -> RangeSet:
        return RangeSet.of(ranges)


class Tabulated(BitSource):
    """A source with a table that maps each element of a dimension to a number."""

    def __init__(self, dimension: int, bits: int, values: Mapping[int, int]) -> None:
        super().__init__(dimension, bits)
        self._values = values
        self._by_mask: dict[int, dict[int, int]] = {}
        self._within: dict[int, tuple[Sequence[Range], int]] = {}

    def at(self, element: int) -> int:
        return self._values[element]

    def having(self, value: int, mask: int) -> int:
        found = self._by_mask.get(mask)
        if found is None:
            found = self._by_mask[mask] = {}
            for element, own in self._values.items():
                found[own & mask] = found.get(own & mask, 0) | 1 << element
        return found.get(value, 0)

    def within(self, ranges: Sequence[Range]) -> int:
        if id(ranges) not in self._within:
            # Cache by identity, because address sets are too long to hash on each call. Keeping a reference ensures
            # that the id is not reused.
            self._within[id(ranges)] = ranges, self._find(ranges)
        return self._within[id(ranges)][1]

    def _find(self, ranges: Sequence[Range]) -> int:
        """Look up each number of the ranges, or test each element, whichever are fewer."""
        count = len(self._values)
        elements = 0
        if len(ranges) < count and sum(last - first for first, last in ranges) < count:
            all_bits = (1 << self.bits) - 1
            for first, last in ranges:
                for value in range(first, last + 1):
                    elements += self.having(value, all_bits)
            return elements
        for element, value in self._values.items():
            if contains(ranges, value):
                elements |= 1 << element
        return elements
