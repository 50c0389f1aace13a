"""Collections of what queries yield for each row of a table (or item of another collection), updated incrementally.

No query loops over a large collection: it says what one item contributes, and the engine runs it for items that appear
or whose reads changed. An `Each` is a set of answers, an `Index` a set of (key, value) answers that queries read by key.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable
from dataclasses import replace
from itertools import count
from typing import Any, TypeVar

from pyovn import forward
from pyovn.query.declared import DEFERRED, Cross, Each, Index, Some, Source
from pyovn.query.engine import Engine

T = TypeVar("T")
I = TypeVar("I")  # noqa: E741 - item
K = TypeVar("K", bound=Hashable)
V = TypeVar("V", bound=Hashable)
W = TypeVar("W", bound=Hashable)
D = TypeVar("D", Each[Any], Index[Any, Any], Cross[Any])

_orders = count()


def cross(left: Index[Any, V], right: Index[Any, W], function: Callable[[V, W], Iterable[I]]) -> Cross[I]:
    """Declare the collection of all that `function`, which reads nothing, yields for values of two indexes with the same key."""
    return Cross(left, right, function, next(_orders))


def some(table: type[T], test: Callable[[T], bool]) -> Some:
    """Declare a source: the rows of `table` that pass `test`."""
    return Some(table, test)


def each(*parts: tuple[Source, Callable[[Engine, Any], Iterable[I]]]) -> Each[I]:
    """Declare the collection of all that `query` yields for every item of `source`, for each (source, query) given."""
    return Each(parts, next(_orders))


def bag(*parts: tuple[Source, Callable[[Engine, Any], Iterable[I]]]) -> Each[I]:
    """Like `each`, but without counting equal answers: for very many answers, or where the reader counts."""
    return Each(parts, next(_orders), counted=False)


def index(*parts: tuple[Source, Callable[[Engine, Any], Iterable[tuple[K, V]]]]) -> Index[K, V]:
    """Declare the index of all (key, value) pairs that `query` yields for every item of `source`, for each (source, query) given."""
    return Index(parts, next(_orders))


def deferred(declared: D) -> D:
    """Declare a collection that the answers of queries do not wait for, so that `Engine.advance` can compute it a little at a time. Only
    deferred collections may read it."""
    return replace(declared, order=declared.order + DEFERRED)


forward(__name__, Difference="pyovn.query.declared:Difference")
