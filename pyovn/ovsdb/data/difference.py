"""Differences between two values of a column, as they appear in database files and in `update2` notifications
(ovsdb-server(7), <row-update2>).

For a column of at most one element the difference is the new value. For a set it is the elements that were added or
removed. For a map it is the added and removed pairs, and the new pairs of keys whose value changed.
"""

from __future__ import annotations

from bisect import bisect_left
from typing import Any, NamedTuple

from pyovn.core.value import replace as with_fields
from pyovn.ovsdb.data.schema import Type

FEW = 64
"""Up to this many changes are applied to a sorted set by binary search. For more, the set is sorted again."""
MAX_RECENT = 4


class _Toggle(NamedTuple):
    """A large set before and after the elements of `diff` were added or removed."""

    old: tuple[Any, ...]
    diff: tuple[Any, ...]
    new: tuple[Any, ...]


_recent: list[_Toggle] = []
"""The last results of `toggled`. The indexes, the reference counts, the file and the monitors all ask what a mutation
has changed, and `set_changes` finds the answer here.
"""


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
    """The removed and the added elements of a tuple without duplicates."""
    for toggle in _recent:
        if toggle.old is old and toggle.new is new:
            removed = {atom for atom in toggle.diff if has(old, atom)}
            return removed, set(toggle.diff) - removed

    old_part, new_part = changed_parts(old, new)
    before = set(old_part)
    after = set(new_part)
    return before - after, after - before


def changed_parts(old: Any, new: Any) -> tuple[Any, Any]:
    """Two tuples without most of their common beginning and end.

    A large set usually changes in one place. Comparing slices is much faster than hashing their elements.
    """
    first = 0
    old_end = len(old)
    new_end = len(new)
    while first + FEW <= min(old_end, new_end) and old[first : first + FEW] == new[first : first + FEW]:
        first += FEW
    while first + FEW <= min(old_end, new_end) and old[old_end - FEW : old_end] == new[new_end - FEW : new_end]:
        old_end -= FEW
        new_end -= FEW
    return old[first:old_end], new[first:new_end]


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
    if len(old) <= FEW or not isinstance(old[0], str):
        return _toggled(old, diff)
    for toggle in _recent:
        if toggle.diff == diff and toggle.old == old:
            new = toggle.new
            break
    else:
        new = _toggled(old, diff)
    _recent[:] = [_Toggle(old, diff, new), *_recent[: MAX_RECENT - 1]]
    return new


def _toggled(old: tuple[Any, ...], diff: tuple[Any, ...]) -> tuple[Any, ...]:
    members = list(old)
    for atom in diff:
        place = bisect_left(members, atom)
        if members[place : place + 1] == [atom]:
            del members[place]
        else:
            members.insert(place, atom)
    return tuple(members)


def has(members: tuple[Any, ...], atom: Any) -> bool:
    """Whether a sorted set has this element."""
    place = bisect_left(members, atom)
    return members[place : place + 1] == (atom,)
