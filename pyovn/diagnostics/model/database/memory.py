"""Caches the results of the analysis. With `watching`, it also records their dependencies, so that a change invalidates
only the affected results.

The query engine (`pyovn.query`) does the same for rows that are pushed into it. Here, rows are fetched when a packet
needs them.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Sequence
from functools import wraps
from typing import Any, cast

ROWS_PER_ENTRY = 4
"""The memory that an entry of a `RowListCache` needs apart from its rows, in rows."""
KEPT_ROWS = 60_000
"""The capacity of a `RowListCache`, in rows: enough for the flows of a large router and a few switches."""


_MISSING = object()


class ResultCache:
    """Cached results by key. A key can also name an input that results depend on, such as a row look-up."""

    def __init__(self, *, watching: bool = False) -> None:
        self.watching = watching
        self.results: dict[Hashable, Any] = {}
        self.current: Hashable = None
        """The key of the result that is being computed. Always None unless `watching` is set."""
        self.walks: set[Hashable] = set()
        """The keys of the results that follow packets through logical flows, and so must be tested against each changed
        flow.
        """
        self._readers: dict[Hashable, set[Hashable]] = {}
        self._read: dict[Hashable, set[Hashable]] = {}
        self._released: set[Hashable] = set()

    def read(self, key: Hashable) -> None:
        """Record that the result being computed depends on `key`."""
        if self.current is not None:
            self._readers.setdefault(key, set()).add(self.current)
            self._read.setdefault(self.current, set()).add(key)

    def note_walk(self) -> None:
        """Record that the result being computed follows packets through logical flows."""
        if self.current is not None:
            self.walks.add(self.current)

    def on_behalf(self, key: Hashable, function: Callable[..., Any], *arguments: Any) -> Any:
        """Call a function, and record its reads as dependencies of the result with this key."""
        outer, self.current = self.current, key if self.watching else None
        try:
            return function(*arguments)
        finally:
            self.current = outer

    def forget(self, keys: Iterable[Hashable]) -> None:
        """Drop the results with these keys, and every result that was computed from them."""
        left = list(keys)
        while left:
            key = left.pop()
            self.results.pop(key, None)
            self.walks.discard(key)
            left += self._readers.pop(key, ())
            for source in self._read.pop(key, ()):
                self._readers.get(source, set()).discard(key)
                self._released.add(source)

    def collect(self) -> None:
        """Drop the results that no remaining result depends on.

        Call this after the invalidated results have been recomputed.
        """
        while self._released:
            key = self._released.pop()
            if not self._readers.get(key):
                self.forget([key])


def remembered[F: Callable[..., Any]](function: F) -> F:
    """Cache a function in the `memory` of its first argument."""

    @wraps(function)
    def recall(owner: Any, *arguments: Hashable) -> Any:
        memory = owner.memory
        key = (function, arguments)
        if memory.current is not None:
            memory.read(key)
        found = memory.results.get(key, _MISSING)
        if found is _MISSING:
            if memory.watching:
                found = memory.on_behalf(key, function, owner, *arguments)
            else:
                found = function(owner, *arguments)
            memory.results[key] = found
        return found

    return cast("F", recall)


class RowListCache:
    """An LRU cache of values that were computed from lists of rows. An entry is valid while its rows are unchanged."""

    def __init__(self, max_rows: int = 0) -> None:
        self._capacity = self._room = max_rows
        self._made: dict[Hashable, tuple[Sequence[Any], Any, object]] = {}

    def at_version(self, key: Hashable, version: object) -> Any:
        """The cached value if the rows' table still has the version that was given to `get`, or else None."""
        entry = self._made.get(key)
        if entry is None or entry[2] is not version:
            return None
        self._made[key] = self._made.pop(key)
        return entry[1]

    def get[T](self, key: Hashable, rows: Sequence[Any], make: Callable[[], T], version: object = None) -> T:
        """The cached value for these rows, or else the result of `make`."""
        old, kept = self._remove(key) if key in self._made else (None, None)
        value = cast("T", kept) if old is rows or old == rows else make()
        if len(rows) + ROWS_PER_ENTRY <= self._capacity:
            self._made[key] = rows, value, version
            self._room -= len(rows) + ROWS_PER_ENTRY
            while self._room < 0:
                self._remove(next(iter(self._made)))
        return value

    def _remove(self, key: Hashable) -> tuple[Sequence[Any], Any]:
        """Remove an entry, and return its rows and its value."""
        rows, value, _ = self._made.pop(key)
        self._room += len(rows) + ROWS_PER_ENTRY
        return rows, value
