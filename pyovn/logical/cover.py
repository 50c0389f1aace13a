"""Tests whether a set of matches covers another match, that is, selects every packet that it selects.

A match is represented as a list of boxes. A box gives the allowed ranges of values for each field.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from hashlib import blake2b

from pyovn.logical.expression import And, Compare, Expression, Resident, Truth
from pyovn.logical.sets import Range, common, complement, contains, merge, top_of
from pyovn.logical.simplify import simplify

type Box = dict[tuple[str, int], tuple[Range, ...]]
"""The merged ranges of allowed values, keyed by (field name, width in bits). A missing field may have any value."""

MAX_BOXES = 2000
NAME_BITS = 128


class TooComplex(Exception):
    """There would be more than `MAX_BOXES` boxes."""


def boxes_of(expression: Expression) -> list[Box]:
    """The boxes of the packets that match an annotated expression. Raises `TooComplex`.

    A comparison whose mask is not a prefix is treated as a separate one-bit field. This may miss a cover, but never
    reports a false one.
    """
    if isinstance(expression, Truth):
        return [{}] if expression.value else []
    if isinstance(expression, Resident):
        return [_box(f"is_chassis_resident({expression.port})", 1, (1, 1), is_negated=expression.negated)]
    if isinstance(expression, Compare):
        return _compared(expression)
    parts = map(boxes_of, expression.parts)
    if not isinstance(expression, And):
        return _joined(box for part in parts for box in part)
    boxes: list[Box] = [{}]
    for part in parts:
        boxes = _limited([both for one in boxes for other in part if (both := _both(one, other)) is not None])
    return boxes


def _compared(compare: Compare) -> list[Box]:
    symbol, operator, value, mask = compare
    if operator not in ("==", "!="):
        return boxes_of(simplify(compare, lambda port: False))
    if isinstance(value, str):
        number = int.from_bytes(blake2b(value.encode(), digest_size=NAME_BITS // 8).digest())
        box = _box(symbol.name, NAME_BITS, (number, number), is_negated=operator == "!=")
    elif not mask or top_of(mask) == symbol.bits:
        box = _box(symbol.name, symbol.bits, (value & mask, value | symbol.full & ~mask), is_negated=operator == "!=")
    else:
        box = _box(f"{symbol.name} == {value}/{mask}", 1, (1, 1), is_negated=operator == "!=")
    return [box] if all(box.values()) else []


def _box(name: str, bits: int, values: Range, *, is_negated: bool) -> Box:
    return {(name, bits): complement([values], bits) if is_negated else (values,)}


def _joined(boxes: Iterable[Box]) -> list[Box]:
    """The union of `boxes`, in which all boxes that test only the same single field are merged."""
    single: dict[tuple[str, int], list[Range]] = {}
    others = []
    for box in boxes:
        if len(box) == 1:
            ((field, ranges),) = box.items()
            single.setdefault(field, []).extend(ranges)
        else:
            others.append(box)
    return _limited([*({field: merge(ranges)} for field, ranges in single.items()), *others])


def _limited(boxes: list[Box]) -> list[Box]:
    if len(boxes) > MAX_BOXES:
        raise TooComplex
    return boxes


def _both(one: Box, other: Box) -> Box | None:
    """The intersection of two boxes; None if it is empty."""
    both = one | other
    for field in one.keys() & other.keys():
        both[field] = common(one[field], other[field])
        if not both[field]:
            return None
    return both


def has_gap(boxes: list[Box], others: Iterable[Box]) -> bool:
    """A cheap test for incomplete coverage.

    Returns True if, for some box, the packet with the highest value in every field is in none of `others`.
    """
    for other in others:
        boxes = [box for box in boxes if not _has_highest(other, box)]
    return bool(boxes)


def _has_highest(other: Box, box: Box) -> bool:
    return all(
        contains(ranges, box[field][-1][1] if field in box else (1 << field[1]) - 1) for field, ranges in other.items()
    )


def uncovered(boxes: list[Box], others: Iterable[Box]) -> list[Box]:
    """Subtract `others` from `boxes`. Returns the same list object if they do not overlap. Raises `TooComplex`."""
    for other in others:
        if any(_both(box, other) is not None for box in boxes):
            boxes = _limited([rest for box in boxes for rest in _outside(box, other)])
    return boxes


def _outside(box: Box, other: Box) -> Iterator[Box]:
    if _both(box, other) is None:
        yield box
        return
    for field, ranges in other.items():
        own = box.get(field, ((0, (1 << field[1]) - 1),))
        if rest := common(own, complement(ranges, field[1])):
            yield box | {field: rest}
        box = box | {field: common(own, ranges)}
