"""Incremental processing: memoized queries that record what they read, and collections that are updated by differences.

A query is a plain function of rows. The engine keeps each result in a cell (`cell.py`), with edges to the cells that it has read. A changed
row makes only its readers run again, and where a result is the same as before, the change ends. So a feature says what follows from the
rows, and has no code for insertions, updates or deletions.

A collection (`each.py`) is everything that some queries yield, for each row of a table or each item of another collection. One query for
one item is a *unit*. Units are counted by what they yield (`live.py`), so a writer can take just what was gained and lost. An index is a
collection of pairs in which other queries look keys up, and a reader depends on its key alone.

Begin with the example in `engine.py`.

Queries must read only through the engine, and change nothing. If a unit raises, the exception is logged, and the unit yields nothing
until one of its inputs changes.
"""

from pyovn.query.declared import Cross, Difference, Each, Index
from pyovn.query.each import bag, cross, deferred, each, index, some
from pyovn.query.engine import Change, Engine, Query, projection, query

__all__ = [
    "Change", "Cross", "Difference", "Each", "Engine", "Index", "Query",
    "bag", "cross", "deferred", "each", "index", "projection", "query", "some",
]  # fmt: skip
