"""Formats changes of rows for people: `+` for a new row, `-` for a deleted one, `~` for the differences in a changed
one.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from pyovn.core.printable import printable
from pyovn.ovsdb.change import Change, changed_columns
from pyovn.ovsdb.data.text import format_text
from pyovn.ovsdb.row import Table, defaults_of, table_schema


def row_title(row: Table) -> str:
    """The row's table, and its name or the beginning of its uuid."""
    return printable(f"{row.__table__} {getattr(row, 'name', '') or row.uuid[:8]}")


def row_values(row: Table) -> str:
    """The columns that do not hold their defaults, without the name."""
    return printable(" ".join(_columns(Change(type(row), row.uuid, None, row))))


def change_title(change: Change) -> str:
    """The sign of a change (`+`, `-` or `~`), followed by the title of its row."""
    row = change.new or change.old
    assert row is not None
    if change.old is None:
        sign = "+"
    elif change.new is None:
        sign = "-"
    else:
        sign = "~"
    return f"{sign} {row_title(row)}"


def change_lines(changes: Sequence[Change]) -> Iterator[str]:
    """Format a line for each row, with its columns."""
    for change in sorted(changes, key=change_title):
        yield f"{change_title(change)}  {printable(' '.join(_columns(change)))}".rstrip()


def _columns(change: Change) -> Iterator[str]:
    columns = table_schema(change.table).columns
    defaults = defaults_of(change.table)
    for name in changed_columns(change):
        kind = columns[name].type
        if change.old is None or change.new is None:
            value = getattr(change.old or change.new, name)
            if name != "name" and value != defaults[name]:
                yield f"{name}={format_text(kind, value)}"
            continue
        old = getattr(change.old, name)
        new = getattr(change.new, name)
        if kind.max == 1 and not kind.is_map:
            yield f"{name}={format_text(kind, new)} (was {format_text(kind, old)})"
            continue
        for sign, more, fewer in (("-", old, new), ("+", new, old)):
            only = (
                dict(sorted(more.items() - fewer.items()))
                if isinstance(more, dict)
                else tuple(sorted({*more} - {*fewer}))
            )
            if only:
                yield f"{name}{sign}={format_text(kind, only)}"
