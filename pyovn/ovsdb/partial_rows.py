"""Turns the results of `select` operations, which have only some columns, into instances of the schema classes."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import repeat
from typing import Any, NoReturn

from pyovn.ovsdb.row import Table, column_type, default_of, make


class _NotFetched:
    """The value of a column that was not requested.

    Any use raises an error, because a default value would give a wrong answer.
    """

    def _refuse(self, *arguments: object) -> NoReturn:
        raise TypeError("this column was not fetched")

    __bool__ = __eq__ = __hash__ = __str__ = _refuse


def typed_rows[T: Table](table: type[T], rows: Sequence[Mapping[str, Any]]) -> list[T]:
    """Convert rows that have the same columns, with sets as lists or as their only element."""
    if not rows:
        return []
    columns: list[Iterable[object]] = []
    for name in table.__columns__:
        if name not in rows[0]:
            columns.append(repeat(_NotFetched()))
            continue
        values = [row[name] for row in rows]
        default = default_of(column_type(table, name))
        if isinstance(default, tuple):
            values = [tuple(value) if type(value) is list else (value,) for value in values]
        elif default is None or list in map(type, values):
            # A column that an older server lacks is empty too, and a newer server may make a column optional.
            for position, value in enumerate(values):
                if type(value) is list:
                    values[position] = value[0] if value else default
        columns.append(values)
    return [make(table, row.get("_uuid", ""), values) for row, values in zip(rows, zip(*columns))]
