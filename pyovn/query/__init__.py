"""Incremental processing: memoized queries that record their reads, and collections that are updated by differences.

A query is a plain function of rows. The engine keeps each result in a cell (`cell.py`), with edges to the cells that it
has read. A changed row reruns only its readers, and propagation stops at any result that is unchanged. So a feature
only computes its output from the rows, and needs no code for insertions, updates or deletions.

A collection (`each.py`) holds all values that some queries yield, for each row of a table or each item of another
collection. One query applied to one item is a *unit*, and the yielded values are its *answers*. Each answer is
reference-counted (`live.py`), so a writer can take just the answers that were gained and lost. An index is a collection
of (key, value) pairs; a query that looks up a key depends on that key alone.

Begin with the example in `engine.py`.

Queries must read only through the engine, and change nothing. If a unit raises, the exception is logged, and the unit
yields nothing until one of its inputs changes.
"""

from pyovn.query.declared import Change, Cross, Difference, Each, Index
from pyovn.query.each import bag, cross, deferred, each, index, some
from pyovn.query.engine import Engine, Query, projection, query

__all__ = [
    "Change", "Cross", "Difference", "Each", "Engine", "Index", "Query",
    "bag", "cross", "deferred", "each", "index", "projection", "query", "some",
]  # fmt: skip
