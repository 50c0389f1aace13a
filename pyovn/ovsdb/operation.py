"""The operations of a transaction (RFC 7047 5.2), one class each; a server parses JSON into these once.

`table` is the row class. `row` is a dict from column name to value, with the Python types of `pyovn.ovsdb.row`. `where`
is a list of conditions that must all hold. `Named("x")` refers to a row inserted by the same transaction. A dict given
here may become part of a row, so it must not be changed afterwards.

The frequent operations are NamedTuples, which are created in a third of the time of a frozen dataclass.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from pyovn.core.value import Value
from pyovn.ovsdb.row import Table, defaults_of


class Named(str):
    """A reference to a row that the same transaction inserts with this `uuid_name`."""

    __slots__ = ()


class Condition(NamedTuple):
    """`column function value`; functions are == != < <= > >= includes excludes (RFC 7047 5.1).

    Column may be `_uuid`.
    """

    column: str
    function: str
    value: Any


class Mutation(NamedTuple):
    """`column mutator value`; mutators are += -= *= /= %= insert delete (RFC 7047 5.1)."""

    column: str
    mutator: str
    value: Any


Where = Sequence[Condition]


class Insert(NamedTuple):
    """Insert a row; columns that are not named hold their defaults.

    `uuid` sets the row's uuid, otherwise the database generates one.
    """

    table: type[Table]
    row: Mapping[str, Any]
    uuid_name: str | None = None
    uuid: str | None = None


class InsertRows(NamedTuple):
    """Insert many rows whose values are known to be valid: typed, sorted, within the schema's limits, and without named
    uuids. A database in this process stores them unchecked, at a quarter of the cost; references and unique indexes are
    still checked. Over the network each row is an `Insert` with its own result.
    """

    table: type[Table]
    rows: Sequence[tuple[str, tuple[Any, ...]]]
    """(uuid, values) for each row, with the values in the order of the table's columns."""

    def inserts(self) -> list[Insert]:
        """Convert to one `Insert` per row, omitting columns that hold their defaults."""
        defaults = defaults_of(self.table)
        return [
            Insert(
                self.table,
                {name: value for (name, default), value in zip(defaults.items(), values) if value != default},
                uuid=uuid,
            )
            for uuid, values in self.rows
        ]


class Select(NamedTuple):
    """Read `columns` (None: all) of the matching rows, sorted by the columns `sort` (an extension in
    ovsdb-server(7)).
    """

    table: type[Table]
    where: Where
    columns: Sequence[str] | None = None
    sort: Sequence[str] = ()


class Update(NamedTuple):
    """Set columns of the matching rows."""

    table: type[Table]
    where: Where
    row: Mapping[str, Any]


class Mutate(NamedTuple):
    """Mutate columns of the matching rows."""

    table: type[Table]
    where: Where
    mutations: Sequence[Mutation]


class Delete(NamedTuple):
    """Delete the matching rows."""

    table: type[Table]
    where: Where


class Wait(NamedTuple):
    """Wait until the matching rows, reduced to `columns`, equal these rows (`until` "==") or differ from
    them ("!=").
    """

    table: type[Table]
    where: Where
    columns: Sequence[str] | None
    rows: Sequence[Mapping[str, Any]]
    until: str = "=="
    timeout_ms: int | None = None


class Commit(Value, frozen=True):
    """With `durable`, reply only after the transaction is on disk."""

    durable: bool = False


class Abort(Value, frozen=True):
    """Fail the transaction, which rolls back all its changes."""


class Comment(Value, frozen=True):
    """A comment that is stored with the transaction in the database file."""

    comment: str


class Assert(Value, frozen=True):
    """Fail unless the client holds this lock."""

    lock: str


Operation = Insert | InsertRows | Select | Update | Mutate | Delete | Wait | Commit | Abort | Comment | Assert


@dataclass(slots=True)
class Result:
    """The result of one operation: `uuid` for an insert, `rows` for a select, and `count`, the number of matching rows,
    for an update, mutate or delete. Results are never changed, but making the class frozen would treble the time to
    create one.
    """

    uuid: str | None = None
    rows: tuple[Mapping[str, Any], ...] | None = None
    count: int | None = None


NOTHING = Result()


def by_uuid(uuid: str) -> list[Condition]:
    """The condition that matches one row."""
    return [Condition("_uuid", "==", uuid)]


EVERY: list[Condition] = []
"""The condition that matches every row."""
