"""Incremental processing: memoized queries that record what they read, and collections that are updated by differences."""

from pyovn.query.declared import Cross, Difference, Each, Index
from pyovn.query.each import bag, cross, deferred, each, index, some
from pyovn.query.engine import Change, Engine, Query, projection, query

__all__ = [
    "Change", "Cross", "Difference", "Each", "Engine", "Index", "Query",
    "bag", "cross", "deferred", "each", "index", "projection", "query", "some",
]  # fmt: skip
