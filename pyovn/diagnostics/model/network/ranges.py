"""Sets of wide numbers, such as addresses, stored as ranges.

They support the same operators as the integers that serve as bit sets.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable
from functools import lru_cache

from pyovn.logical.sets import Range, merge

SHORT = 700
"""Many results of set operations are cached if the two sets together have fewer range bounds than this, and else only a
few. The set of unicast MAC addresses has 256.
"""
FEW = 32
"""Combining a long set with one that has fewer bounds than this costs less than a look-up in a cache."""
MAX_SCATTER = 12
"""The maximum number of wildcard bits above a mask's lowest set bit. Each doubles the number of ranges."""


class Undecidable(Exception):
    """The packets cannot be analyzed. The message gives the reason."""


class RangeSet(tuple[int, ...]):
    """The bounds of half-open ranges in ascending order: `(2, 5, 9, 10)` is 2, 3, 4 and 9."""

    __slots__ = ()

    @staticmethod
    def of(ranges: Iterable[Range]) -> RangeSet:
        """The union of inclusive ranges."""
        return RangeSet([bound for first, last in merge(ranges) for bound in (first, last + 1)])

    def ranges(self) -> list[Range]:
        """The first and last number of each range."""
        return [(first, end - 1) for first, end in zip(self[::2], self[1::2])]

    def has(self, number: int) -> bool:
        """Whether a number is in the set."""
        # Each bound opens or closes a range, so a number is inside if an odd number of bounds are at or below it.
        return bisect_right(self, number) % 2 == 1

    def nearest(self, number: int) -> int:
        """`number` if it is in the set; otherwise the next higher element, or the highest element if there is none."""
        at = bisect_right(self, number)
        if at % 2:
            return number
        if at < len(self):
            return self[at]
        return self[-1] - 1

    def __and__(self, other: RangeSet) -> RangeSet:
        if self is other:
            return self
        if len(self) + len(other) < SHORT:
            return _kept_common(self, other)
        return _common(self, other) if min(len(self), len(other)) < FEW else _last_common(self, other)

    def __xor__(self, other: RangeSet) -> RangeSet:
        if len(self) + len(other) < SHORT:
            return _kept_either(self, other)
        short, long = (self, other) if len(self) < len(other) else (other, self)
        return _toggled(long, short) if len(short) < FEW else _last_either(self, other)

    def __or__(self, other: RangeSet) -> RangeSet:
        return self ^ (other - self)

    def __sub__(self, other: RangeSet) -> RangeSet:
        return self ^ (self & other)


def _common(one: RangeSet, other: RangeSet) -> RangeSet:
    short, long = (one, other) if len(one) < len(other) else (other, one)
    bounds: list[int] = []
    for first, end in zip(short[::2], short[1::2]):
        low = bisect_right(long, first)
        high = bisect_left(long, end)
        if low % 2:
            bounds.append(first)
        bounds += long[low:high]
        if high % 2:
            bounds.append(end)
    return RangeSet(bounds)


def _either(one: RangeSet, other: RangeSet) -> RangeSet:
    """The numbers in exactly one of the sets. A bound that both have opens or closes a range in both, so it cancels."""
    return RangeSet(sorted(set(one).symmetric_difference(other)))


def _toggled(long: RangeSet, short: RangeSet) -> RangeSet:
    """Like `_either`, without sorting the long set again."""
    bounds = list(long)
    for bound in short:
        at = bisect_left(bounds, bound)
        if bounds[at : at + 1] == [bound]:
            del bounds[at]
        else:
            bounds.insert(at, bound)
    return RangeSet(bounds)


_kept_common = lru_cache(maxsize=1 << 12)(_common)
_kept_either = lru_cache(maxsize=1 << 12)(_either)
_last_common = lru_cache(maxsize=128)(_common)
_last_either = lru_cache(maxsize=128)(_either)
NOTHING = RangeSet()


def exactly(numbers: Iterable[int]) -> RangeSet:
    return RangeSet.of((number, number) for number in numbers)


@lru_cache(maxsize=1 << 14)
def matching(value: int, mask: int, bits: int) -> RangeSet:
    """The numbers of this width with `number & mask == value`. Raises `Undecidable` if they form too many ranges."""
    # The bits below the mask's lowest one are free, and make up one range. Each free bit above it doubles the ranges.
    # The mask 0b1010 gives two ranges of two numbers.
    lowest_mask_bit = mask & -mask
    size = lowest_mask_bit or 1 << bits
    open_bits = ((1 << bits) - size) & ~mask
    if open_bits.bit_count() > MAX_SCATTER:
        raise Undecidable(
            f"a flow tests scattered bits of an address (mask {mask:#x}), which can be analyzed only for single packets"
        )
    firsts = [value & mask]
    for position in range(open_bits.bit_length()):
        if bit := open_bits & (1 << position):
            firsts += [first | bit for first in firsts]
    return RangeSet.of((first, first + size - 1) for first in firsts)
