"""Operations on sets of numbers, represented as cubes or as ranges.

A cube is a (value, mask) pair whose value has no bits outside its mask. Ranges are (first, last) pairs, ascending,
disjoint and not adjacent. Cubes with prefix masks can be converted to ranges, which are intersected in linear time
instead of pair by pair.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence

type Cube = tuple[int, int]
type Range = tuple[int, int]

MANY = 64
"""The number of cube pairs above which converting to ranges is faster than intersecting every pair."""


def top_of(mask: int) -> int:
    """The index of the mask's highest 1-bit plus one, if its 1-bits are contiguous; otherwise -1."""
    return mask.bit_length() if mask + (mask & -mask) == 1 << mask.bit_length() else -1


def merge(ranges: Iterable[Range]) -> tuple[Range, ...]:
    """The union, in order and without overlap."""
    merged: list[Range] = []
    for first, last in sorted(ranges):
        if merged and first <= merged[-1][1] + 1:
            merged[-1] = (merged[-1][0], max(last, merged[-1][1]))
        else:
            merged.append((first, last))
    return tuple(merged)


def complement(ranges: Sequence[Range], bits: int) -> tuple[Range, ...]:
    """The numbers of `bits` bits outside the (merged) ranges."""
    gaps: list[Range] = []
    start = 0
    for first, last in ranges:
        if first > start:
            gaps.append((start, first - 1))
        start = last + 1
    if start < 1 << bits:
        gaps.append((start, (1 << bits) - 1))
    return tuple(gaps)


def contains(ranges: Sequence[Range], value: int) -> bool:
    """Whether a number is in one of the merged ranges."""
    at = bisect_right(ranges, (value + 1, 0)) - 1
    return at >= 0 and ranges[at][1] >= value


def common(left: Sequence[Range], right: Sequence[Range]) -> tuple[Range, ...]:
    """The numbers in both (merged) sequences."""
    both: list[Range] = []
    i = j = 0
    while i < len(left) and j < len(right):
        first = max(left[i][0], right[j][0])
        last = min(left[i][1], right[j][1])
        if first <= last:
            both.append((first, last))
        if left[i][1] < right[j][1]:
            i += 1
        else:
            j += 1
    return tuple(both)


def _prefixes(first: int, last: int, bits: int) -> Iterator[Cube]:
    """Split a range into the fewest (value, prefix mask) pairs."""
    ones = (1 << bits) - 1
    while first <= last:
        size = first & -first or 1 << bits
        while first + size - 1 > last:
            size >>= 1
        yield first, ones & ~(size - 1)
        first += size


def to_cubes(ranges: Iterable[Range], bits: int) -> tuple[Cube, ...]:
    """Convert ranges of `bits`-bit numbers to the fewest (value, prefix mask) pairs, longest prefix first."""
    cubes = [cube for first, last in ranges for cube in _prefixes(first, last, bits)]
    cubes.sort(key=lambda cube: (-cube[1], cube[0]))
    return tuple(cubes)


def to_ranges(cubes: Iterable[Cube], bits: int) -> tuple[Range, ...]:
    """The ranges of cubes with prefix masks of `bits` bits."""
    ones = (1 << bits) - 1
    return merge((value, value | ones & ~mask) for value, mask in cubes)


def _within(cubes: Iterable[Cube], bits: int) -> set[Cube]:
    """The cubes that are contained in another cube.

    All masks must be prefixes, so that two cubes are either disjoint or nested.
    """
    ones = (1 << bits) - 1
    nested: set[Cube] = set()
    last = -1
    for cube in sorted(cubes):
        end = cube[0] | ones & ~cube[1]
        if end <= last:
            nested.add(cube)
        else:
            last = end
    return nested


def absorb(cubes: Iterable[Cube]) -> tuple[Cube, ...]:
    """Remove each (value, mask) pair that another pair covers. The set of matching numbers stays the same."""
    distinct = dict.fromkeys(cubes)
    masks = {mask for _, mask in distinct}
    if len(masks) == 1:
        return tuple(distinct)
    tops = {top_of(mask) for mask in masks}
    if len(tops) == 1 and -1 not in tops:
        inner = _within(distinct, tops.pop())
        return tuple(cube for cube in distinct if cube not in inner) if inner else tuple(distinct)
    wider = {mask: [other for other in masks if other != mask and other & mask == other] for mask in masks}
    return tuple(
        (value, mask)
        for value, mask in distinct
        if not any((value & other, other) in distinct for other in wider[mask])
    )


def _cross(left: Sequence[Cube], right: Sequence[Cube]) -> tuple[Cube, ...]:
    """Intersect two sets by intersecting every pair of cubes."""
    return absorb((v1 | v2, m1 | m2) for v1, m1 in left for v2, m2 in right if not (v1 ^ v2) & m1 & m2)


def _shared_top(left: Sequence[Cube], right: Sequence[Cube]) -> int:
    """The `top_of` value that all masks share; -1 if they differ or a mask is not contiguous."""
    tops = {top_of(mask) for _, mask in (*left, *right)}
    return tops.pop() if len(tops) == 1 else -1


def intersect(left: Sequence[Cube], right: Sequence[Cube]) -> tuple[Cube, ...]:
    """The intersection of two sets of cubes."""
    if len(left) == 1 and len(right) == 1:
        v1, m1 = left[0]
        v2, m2 = right[0]
        return () if (v1 ^ v2) & m1 & m2 else ((v1 | v2, m1 | m2),)
    if len(left) * len(right) >= MANY:
        bits = _shared_top(left, right)
        if bits > 0:
            return to_cubes(common(to_ranges(left, bits), to_ranges(right, bits)), bits)
    return _cross(left, right)


def except_cube(value: int, mask: int) -> tuple[Cube, ...]:
    """The complement of a cube with an arbitrary mask, as one disjoint cube for each bit of the mask."""
    cubes: list[Cube] = []
    above = mask
    while above:
        lowest = above & -above
        cubes.append((value & above ^ lowest, above))
        above ^= lowest
    return tuple(cubes)
