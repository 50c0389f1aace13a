"""The kinds of collections, as the engine sees them; `each.py` has the functions that declare them."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol

Source = Any
"""The input of a collection. Its items are the row UUIDs of a table or of a `Some` filter, the answers of an `Each`, or
the keys of an `Index`.
"""


DEFERRED = 1 << 32
"""The offset that is added to the order of a deferred collection."""


class Change(Protocol):
    """A row that was inserted (`old` is None), modified, or deleted (`new` is None)."""

    @property
    def table(self) -> type[Any]:
        """The row's class."""

    @property
    def uuid(self) -> str:
        """The row's UUID."""

    @property
    def old(self) -> Any:
        """The row before, or None."""

    @property
    def new(self) -> Any:
        """The row now, or None."""


class Buckets(Protocol):
    """The part of the engine's interface that reads indexes."""

    def bucket[K: Hashable, V: Hashable](self, declared: Index[K, V], key: K) -> tuple[V, ...]:
        """The values of an index under `key`, sorted."""


@dataclass(frozen=True, eq=False)
class Some:
    """A source for a collection: the rows of `table` that pass `test`, which may read only the row.

    No query runs for the other rows.
    """

    table: type[Any]
    test: Callable[[Any], bool]


@dataclass(frozen=True, eq=False)
class Each[I]:
    """The set of answers that the queries of `parts` yield for the items of their sources. A query applied to one item
    is a *unit*.

    The queries may only read collections that were declared earlier.
    """

    parts: tuple[tuple[Source, Callable[[Any, Any], Iterable[I]]], ...]
    order: int
    counted: bool = True
    """False for a bag, which reports an answer once for each unit that yields it. A bag cannot be the source of another
    collection.
    """


@dataclass(frozen=True, eq=False)
class Index[K: Hashable, V: Hashable]:
    """A collection of (key, value) pairs.

    `index(db, key)` returns the sorted values for one key, and records the dependency.
    """

    parts: tuple[tuple[Source, Callable[[Any, Any], Iterable[tuple[K, V]]]], ...]
    order: int

    def __call__(self, db: Buckets, key: K) -> tuple[V, ...]:
        """The values under `key`, sorted; empty if there are none."""
        return db.bucket(self, key)


@dataclass(frozen=True, eq=False)
class Cross[I]:
    """A cross product: the results of a pure function for each pair of values that have the same key in two indexes.

    No cell is kept for a pair: a new value is combined with the values of the other index, and the results of a removed
    value are withdrawn. An answer that several pairs yield is reported once for each of them.
    """

    left: Index[Any, Any]
    right: Index[Any, Any]
    function: Callable[[Any, Any], Iterable[I]]
    order: int

    @property
    def parts(self) -> tuple[()]:
        """Empty, because a cross product has no per-item queries."""
        return ()


Declared = Each[Any] | Index[Any, Any] | Cross[Any]


class Difference[I](NamedTuple):
    """The answers that a collection has gained and lost since the last `take`."""

    gained: tuple[I, ...]
    lost: tuple[I, ...]
