"""Southbound rows as queries yield them: table, natural key, and the columns that ovn-northd owns.

Columns that other clients own, such as a port's chassis or a health check's status, are left out and never written.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from typing import Any, NamedTuple

from pyovn.ovsdb.row import Table


class Key(NamedTuple):
    """A reference to a row by its natural key; the row need not exist yet."""

    table: type[Table]
    key: Hashable


class Wanted(NamedTuple):
    """A southbound row as it should be, in a hashable form."""

    table: type[Table]
    key: Hashable
    names: tuple[str, ...]
    values: tuple[Hashable, ...]
    """Values of the columns: maps as sorted pairs, sets as tuples, references as `Key`."""
    initial: tuple[tuple[str, Hashable], ...] = ()
    """Columns that are written only when the row is inserted."""

    @property
    def columns(self) -> dict[str, Hashable]:
        return dict(zip(self.names, self.values))


def wanted(table: type[Table], key: Hashable, initial: Mapping[str, Any] | None = None, /, **columns: Any) -> Wanted:
    """A wanted row from plain column values."""
    names = tuple(columns)
    first = tuple(initial.items()) if initial else ()
    return Wanted(table, key, _NAMES.setdefault(names, names), tuple(map(_frozen, columns.values())), first)


_NAMES: dict[tuple[str, ...], tuple[str, ...]] = {}
"""Interns tuples of column names, so that rows of one table share a single tuple."""


def _frozen(value: Any) -> Hashable:
    return tuple(sorted(value.items())) if type(value) is dict else value
