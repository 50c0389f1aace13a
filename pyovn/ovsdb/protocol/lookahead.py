"""A protocol extension that follows a chain of rows in one round trip. RFC 7047 has no joins, so each link would take a
round trip.

The parameters of the request `look_ahead` are a database's name and a `Search`. The result has a <row> for each row
found, by table and uuid. It may be incomplete, so a client can use it only to choose its monitor conditions. Other
servers answer with an error.
"""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from pyovn.ovsdb.row import Table

METHOD = "look_ahead"


class Source(Struct, frozen=True, omit_defaults=True):
    """Where a lookup takes its values from: a column, or a `key` of a map, in each row found in `table`."""

    table: str
    column: str
    key: str = ""
    unless: tuple[tuple[str, str], ...] = ()
    """A row is skipped if it has one of these keys, each given as (map column, key)."""


class Lookup(Struct, frozen=True, omit_defaults=True):
    """Finds the rows whose `column` has a given string or uuid.

    Of a set, the result has only the elements that were looked up.
    """

    table: str
    column: str
    sources: tuple[Source, ...] = ()
    only: tuple[str, tuple[str, ...]] | None = None
    """Another column, and the values that it may have."""


class Search(Struct, frozen=True):
    """A breadth-first search. Each start is an index into `lookups`, and a value."""

    lookups: tuple[Lookup, ...]
    starts: tuple[tuple[int, str], ...]
    columns: dict[str, tuple[str, ...]]
    """The columns to return, by table."""
    many: int
    """If a lookup finds more rows than this for one value, the result has `many + 1` of them, and the search does not
    follow them.
    """


def next_starts(search: Search, table: str, row: Table) -> Iterator[tuple[int, str]]:
    """The lookups that follow from a row, each as an index into `lookups` and a value."""
    for number, lookup in enumerate(search.lookups):
        for source in lookup.sources:
            if source.table == table and (value := _value_of(source, row)):
                yield number, value


def _value_of(source: Source, row: Table) -> str:
    if any(key in getattr(row, column) for column, key in source.unless):
        return ""
    value = getattr(row, source.column).get(source.key) if source.key else getattr(row, source.column)
    return value if isinstance(value, str) else ""
