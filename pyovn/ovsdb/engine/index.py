"""A hash index: from column values to the uuids of rows, updated row by row."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass, field
from operator import attrgetter
from typing import Any

from pyovn.ovsdb.data.difference import set_changes

Keys = Callable[[Any], Collection[Any]]

FEW = 8
"""If a changed row has at most this many old and new keys, re-indexing all of them is faster than computing the
difference.
"""


@dataclass(slots=True)
class Index:
    """A hash index on one table.

    `keys` returns a row's keys. A bucket with one row holds just its uuid instead of a dict, which halves the memory.
    `shared` counts the keys that have more than one row.
    """

    keys: Keys
    buckets: dict[Any, Any] = field(default_factory=dict)
    shared: int = 0

    def add(self, row: Any) -> None:
        self._add(row.uuid, self.keys(row))

    def add_all(self, rows: Iterable[Any]) -> None:
        keys = self.keys
        for row in rows:
            if found := keys(row):
                self._add(row.uuid, found)

    def remove(self, row: Any) -> None:
        self._remove(row.uuid, self.keys(row))

    def replace(self, old: Any, new: Any) -> None:
        """Replace a row by its new version; either may be None."""
        before = () if old is None else self.keys(old)
        after = () if new is None else self.keys(new)
        if before == after:
            return
        uuid = new.uuid if old is None else old.uuid
        if before and after and len(before) + len(after) > FEW:
            # For a large set, re-index only the added and removed elements, because most elements are unchanged.
            removed, added = set_changes(tuple(before), tuple(after))
            self._remove(uuid, removed)
            self._add(uuid, added)
        else:
            self._remove(uuid, before)
            self._add(uuid, after)

    def _add(self, uuid: str, keys: Iterable[Any]) -> None:
        buckets = self.buckets
        for key in keys:
            held = buckets.setdefault(key, uuid)
            if held is uuid:
                continue
            if type(held) is dict:
                held[uuid] = None
            else:
                buckets[key] = {held: None, uuid: None}
                self.shared += 1

    def _remove(self, uuid: str, keys: Iterable[Any]) -> None:
        buckets = self.buckets
        for key in keys:
            held = buckets[key]
            if type(held) is not dict:
                del buckets[key]
                continue
            del held[uuid]
            if len(held) == 1:
                buckets[key] = next(iter(held))
                self.shared -= 1

    def find(self, key: Any) -> tuple[str, ...]:
        """The uuids of the rows with this key."""
        held = self.buckets.get(key)
        if held is None:
            return ()
        return tuple(held) if type(held) is dict else (held,)


def hashable(value: Any) -> Any:
    """A column's value as a dict key: maps become tuples of pairs."""
    return tuple(value.items()) if type(value) is dict else value


def keys_of_columns(columns: tuple[str, ...]) -> Keys:
    """A key function that gives each row one key: the value of the column, or a tuple of values for several columns."""
    get: Callable[[Any], Any] = attrgetter(*columns)
    if len(columns) == 1:
        return lambda row: (hashable(get(row)),)

    def keys(row: Any) -> tuple[Any, ...]:
        key = get(row)
        return (key if dict not in map(type, key) else tuple(map(hashable, key)),)

    return keys
