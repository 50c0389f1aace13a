"""Differences between two values of a column, as they appear in database files and in `update2` notifications
(ovsdb-server(7), <row-update2>).

For a column of at most one element the difference is the new value. For a set it is the elements that were added or
removed. For a map it is the added and removed pairs, and the new pairs of keys whose value changed.
"""

from __future__ import annotations

from bisect import bisect_left
from functools import lru_cache
from typing import Any

from pyovn.core.value import replace as with_fields
from pyovn.ovsdb.data.schema import Type

FEW = 64
"""Up to this many changes are applied to a sorted set by binary search. For more, the set is sorted again."""


def diff_type(type_: Type) -> Type:
    """The type of a difference: the column's type without limits on its size."""
    return type_ if type_.max == 1 else with_fields(type_, min=0, max=None)


def difference(type_: Type, old: Any, new: Any) -> Any:
    """The difference that turns `old` into `new`."""
    if type_.max == 1:
        return new
    if type_.is_map:
        removed = {key: value for key, value in old.items() if key not in new}
        added = {key: value for key, value in new.items() if key not in old or old[key] != value}
        return dict(sorted((removed | added).items()))
    return set_difference(old, new)


def set_difference(old: Any, new: Any) -> tuple[Any, ...]:
    """The elements that are in only one of two sorted tuples."""
    removed, added = set_changes(old, new)
    return tuple(sorted(removed | added))


def set_changes(old: Any, new: Any) -> tuple[set[Any], set[Any]]:
    """The removed and the added elements of a tuple without duplicates.

    A large set usually changes in one place. The equal parts before and after it are skipped by comparing slices, which
    is much faster than hashing their elements.
    """
    first = 0
    old_end = len(old)
    new_end = len(new)
    while first + FEW <= min(old_end, new_end) and old[first : first + FEW] == new[first : first + FEW]:
        first += FEW
    while first + FEW <= min(old_end, new_end) and old[old_end - FEW : old_end] == new[new_end - FEW : new_end]:
        old_end -= FEW
        new_end -= FEW
    before = set(old[first:old_end])
    after = set(new[first:new_end])
    return before - after, after - before


def patched(type_: Type, old: Any, diff: Any) -> Any:
    """`old` with a difference applied."""
    if type_.max == 1:
        return diff
    if type_.is_map:
        kept = {key: value for key, value in old.items() if key not in diff}
        added = {key: value for key, value in diff.items() if key not in old or old[key] != value}
        return dict(sorted((kept | added).items()))
    if len(diff) > FEW:
        return tuple(sorted(set(old) ^ set(diff)))
    return toggled(old, tuple(diff))


def toggled(old: tuple[Any, ...], diff: tuple[Any, ...]) -> tuple[Any, ...]:
    """A sorted set with a few elements added or removed.

    Many rows may have the same large set and get the same change, as all HA chassis groups do for a new host. They then
    share the result.
    """
    return _toggled_recently(old, diff) if len(old) > FEW and type(old[0]) is str else _toggled(old, diff)


def _toggled(old: tuple[Any, ...], diff: tuple[Any, ...]) -> tuple[Any, ...]:
    members = list(old)
    for atom in diff:
        place = bisect_left(members, atom)
        if members[place : place + 1] == [atom]:
            del members[place]
        else:
            members.insert(place, atom)
    return tuple(members)


_toggled_recently = lru_cache(4)(_toggled)
