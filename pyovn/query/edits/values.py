"""Edits: the changes that a database still needs, as values.

A query compares a row's current columns with the desired ones, and yields the difference. Edits must be hashable, so
maps are sorted pairs and sets are tuples. A `New` used as a column value is a reference to the row that it inserts.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator
from dataclasses import dataclass
from itertools import count
from typing import Any

from pyovn.ovsdb.operation import Condition, Delete, Insert, Mutate, Mutation, Named, Operation, Update, Wait, by_uuid
from pyovn.ovsdb.row import Table, table_schema


@dataclass(frozen=True, slots=True)
class New:
    """An edit that inserts a row. The insert fails if another client has inserted a row with the same value in one of
    the columns in `alone`.

    With `shared`, equal `New` values in one transaction become one row.
    """

    table: type[Table]
    columns: tuple[tuple[str, Hashable], ...]
    alone: tuple[str, ...] = ()
    shared: bool = False


@dataclass(frozen=True, slots=True)
class Put:
    """Set a column."""

    table: type[Table]
    row: str
    column: str
    value: Hashable


@dataclass(frozen=True, slots=True)
class PutKey:
    """Set a key in a map column, or remove the key if `value` is None."""

    table: type[Table]
    row: str
    column: str
    key: str
    value: str | None


@dataclass(frozen=True, slots=True)
class Join:
    """Add a reference to a set."""

    table: type[Table]
    row: str
    column: str
    member: str | New


@dataclass(frozen=True, slots=True)
class Part:
    """Remove a reference from a set."""

    table: type[Table]
    row: str
    column: str
    member: str


@dataclass(frozen=True, slots=True)
class Remove:
    """Delete a row."""

    table: type[Table]
    row: str


Edit = New | Put | PutKey | Join | Part | Remove


def new(table: type[Table], alone: tuple[str, ...] = (), /, **columns: Any) -> New:
    """A `New` from plain column values."""
    return New(table, tuple((name, frozen(value)) for name, value in columns.items()), alone)


def frozen(value: Any) -> Hashable:
    """A column's value in hashable form: a map becomes a sorted tuple of pairs."""
    return tuple(sorted(value.items())) if isinstance(value, dict) else value


def differing(row: Any, **columns: Any) -> Iterator[Put]:
    """Yields a `Put` for each of `columns` whose value in the row is different."""
    for column, value in columns.items():
        if getattr(row, column) != value:
            yield Put(type(row), row.uuid, column, frozen(value))


def differing_key(row: Any, column: str, key: str, value: str | None) -> Iterator[PutKey]:
    """Yields a `PutKey` if the key in the row's map does not have `value`. None means that the key should be absent."""
    if getattr(row, column).get(key) != value:
        yield PutKey(type(row), row.uuid, column, key, value)


class _Names(Iterator[str]):
    """The `uuid-name`s of the rows that a transaction inserts, including shared rows."""

    def __init__(self) -> None:
        self._numbers = count()
        self.shared: dict[New, str] = {}

    def __next__(self) -> str:
        return f"new{next(self._numbers)}"


def operations(edits: Iterable[Edit]) -> Iterator[Operation]:
    """The operations of one transaction with all edits."""
    names = _Names()
    for edit in edits:
        if isinstance(edit, New):
            yield from _insertion(edit, next(names), names)
        elif isinstance(edit, Put):
            value, made = _value(edit.table, edit.column, edit.value, names)
            yield from made
            yield Update(edit.table, by_uuid(edit.row), {edit.column: value})
        elif isinstance(edit, Join):
            member, made = _reference(edit.member, names)
            yield from made
            yield Mutate(edit.table, by_uuid(edit.row), [Mutation(edit.column, "insert", (member,))])
        elif isinstance(edit, Part):
            yield Mutate(edit.table, by_uuid(edit.row), [Mutation(edit.column, "delete", (edit.member,))])
        elif isinstance(edit, PutKey):
            yield Mutate(edit.table, by_uuid(edit.row), list(_mutations(edit)))
        else:
            yield Delete(edit.table, by_uuid(edit.row))


def _mutations(edit: PutKey) -> Iterator[Mutation]:
    yield Mutation(edit.column, "delete", (edit.key,))
    if edit.value is not None:
        yield Mutation(edit.column, "insert", {edit.key: edit.value})


def _insertion(row: New, name: str, names: _Names) -> Iterator[Operation]:
    columns: dict[str, Any] = {}
    for column, value in row.columns:
        columns[column], made = _value(row.table, column, value, names)
        yield from made
    for column in row.alone:
        yield Wait(row.table, [Condition(column, "==", columns[column])], (column,), (), "==", 0)
    yield Insert(row.table, columns, uuid_name=name)


def _value(table: type[Table], column: str, value: Any, names: _Names) -> tuple[Any, list[Operation]]:
    """A column's value in an operation, with the operations that insert rows it refers to."""
    if table_schema(table).columns[column].type.is_map:
        return dict(value), []
    if isinstance(value, tuple):
        members = [_reference(member, names) for member in value]
        return tuple(member for member, _ in members), [operation for _, made in members for operation in made]
    return _reference(value, names)


def _reference(value: Any, names: _Names) -> tuple[Any, list[Operation]]:
    if not isinstance(value, New):
        return value, []
    if value in names.shared:
        return Named(names.shared[value]), []
    name = next(names)
    if value.shared:
        names.shared[value] = name
    return Named(name), list(_insertion(value, name, names))
