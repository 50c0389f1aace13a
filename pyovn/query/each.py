"""Declares collections: the values that queries yield for each row of a table, or for each item of another collection.

No query loops over a large collection. It computes the contribution of one item, and the engine runs it for items that
are new or whose inputs have changed. An `Each` is a set of answers; an `Index` is a set of (key, value) answers that
queries read by key.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable
from dataclasses import replace
from itertools import count
from typing import Any

from pyovn.query.declared import DEFERRED, Cross, Each, Index, Some, Source
from pyovn.query.engine import Engine

_orders = count()


def cross[V: Hashable, W: Hashable, I](
    left: Index[Any, V], right: Index[Any, W], function: Callable[[V, W], Iterable[I]]
) -> Cross[I]:
    """Declare a collection of the results of `function` for each pair of values that share a key in two indexes.

    It must be pure.
    """
    return Cross(left, right, function, next(_orders))


def some[T](table: type[T], test: Callable[[T], bool]) -> Some:
    """Declare a source: the rows of `table` that pass `test`."""
    return Some(table, test)


def each[I](*parts: tuple[Source, Callable[[Engine, Any], Iterable[I]]]) -> Each[I]:
    """Declare a collection.

    For each (source, query) in `parts`, it holds everything that the query yields for each item of the source.
    """
    return Each(parts, next(_orders))


def bag[I](*parts: tuple[Source, Callable[[Engine, Any], Iterable[I]]]) -> Each[I]:
    """Like `each`, but equal answers are not merged.

    This saves memory when there are very many, or when the reader counts them itself.
    """
    return Each(parts, next(_orders), counted=False)


def index[K: Hashable, V: Hashable](
    *parts: tuple[Source, Callable[[Engine, Any], Iterable[tuple[K, V]]]],
) -> Index[K, V]:
    """Declare an index.

    For each (source, query) in `parts`, it holds the (key, value) pairs that the query yields for each item.
    """
    return Index(parts, next(_orders))


def deferred[D: (Each[Any], Index[Any, Any], Cross[Any])](declared: D) -> D:
    """Mark a collection as deferred: queries do not wait for it, so `Engine.advance` can compute it a little at a time.

    Only other deferred collections may read it.
    """
    return replace(declared, order=declared.order + DEFERRED)
