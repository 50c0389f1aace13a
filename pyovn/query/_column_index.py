"""The index of a column: from its values, or their elements, to rows."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any


def keys_of(value: Any) -> Collection[Any]:
    """The keys of a column's value in the column's index: elements of a set, (key, value) pairs of a map."""
    if isinstance(value, tuple):
        return value
    if type(value) is not str and isinstance(value, Mapping):
        return value.items()
    return (value,)


def changed_keys(column: str, old: Any, new: Any) -> tuple[Collection[Any], Collection[Any]]:
    """The keys that a row loses and gains, in order; either row may be None."""
    was = keys_of(getattr(old, column)) if old is not None else ()
    now = keys_of(getattr(new, column)) if new is not None else ()
    if was == now:
        return (), ()
    if len(was) < 2 and len(now) < 2:
        return was, now
    return sorted(set(was).difference(now)), sorted(set(now).difference(was))


Buckets = dict[Any, tuple[str] | dict[str, None]]
"""Row references by key. Most keys have one row, which is kept in a tuple, since that takes a quarter of a dict's
memory.
"""


def join(buckets: Buckets, key: Any, ref: str) -> None:
    """Add the row `ref` to the bucket of `key`."""
    held = buckets.get(key)
    if isinstance(held, dict):
        held[ref] = None
    else:
        buckets[key] = (ref,) if held is None else {held[0]: None, ref: None}


def leave(buckets: Buckets, key: Any, ref: str) -> None:
    """Remove the row `ref` from the bucket of `key`, and delete the bucket if it becomes empty."""
    held = buckets[key]
    if isinstance(held, dict) and len(held) > 1:
        del held[ref]
    else:
        del buckets[key]
