"""Finds the database rows from which an answer of a collection was derived, by following each collection back to its
sources.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from pyovn.query.declared import Cross, Declared, Each, Index, Some, Source
from pyovn.query.engine import Engine
from pyovn.query.live import pair_answers

RowKey = tuple[type[Any], str]
"""A row's table and uuid."""


class Provenance:
    """Traces answers back to rows.

    An instance is valid until the engine changes; it indexes each collection on first use.
    """

    def __init__(self, db: Engine) -> None:
        self._db = db
        self._causes: dict[Declared, dict[Any, list[tuple[Source, Any]]]] = {}

    def rows(self, collection: Declared, answer: Any) -> Iterator[RowKey]:
        """The table rows from which an answer was derived. For an index, `answer` is a (key, value) pair."""
        if collection not in self._causes:
            causes = self._causes[collection] = {}
            for found, source, item in self._steps(collection):
                causes.setdefault(found, []).append((source, item))
        for source, item in self._causes[collection].get(answer, ()):
            if isinstance(source, Each | Index):
                yield from self.rows(source, item)
            else:
                yield source.table if isinstance(source, Some) else source, item

    def _steps(self, collection: Declared) -> Iterator[tuple[Any, Source, Any]]:
        """Yields (answer, source, item of the source that the answer comes from)."""
        if isinstance(collection, Cross):
            yield from self._meetings(collection)
        for source, item, answers in self._db.units(collection):
            items = [(item, value) for value in source(self._db, item)] if isinstance(source, Index) else [item]
            yield from ((answer, source, each) for answer in answers for each in items)

    def _meetings(self, product: Cross[Any]) -> Iterator[tuple[Any, Source, Any]]:
        for key, one in self._db.items(product.left):
            for other in product.right(self._db, key):
                for answer in pair_answers(product.function, one, other):
                    yield answer, product.left, (key, one)
                    yield answer, product.right, (key, other)
