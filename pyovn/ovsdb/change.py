"""The change of one row by a commit. Databases, stores, monitors and queries all exchange these."""

from __future__ import annotations

from itertools import compress
from operator import ne
from typing import NamedTuple

from pyovn.ovsdb.row import Table, columns_of


class Change(NamedTuple):
    """One row before and after a commit; `old` is None for an insertion, `new` for a deletion, never both."""

    table: type[Table]
    uuid: str
    old: Table | None
    new: Table | None


def changed_columns(change: Change) -> tuple[str, ...]:
    """The columns whose values differ; all columns for an insertion or deletion."""
    old = change.old
    new = change.new
    columns = change.table.__columns__
    if old is None or new is None:
        return columns
    return tuple(compress(columns, map(ne, columns_of(old), columns_of(new))))
