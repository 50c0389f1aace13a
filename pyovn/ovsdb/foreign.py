"""Fits the rows of a database with another schema into this release's row classes, and records the contents that do not
fit.

No row is left out, and ranges, enumerations and references are not checked. The record is in two further tables of the
copy, so it goes wherever the rows go.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import lru_cache
from typing import Any

from pyovn.ovsdb.change import Change
from pyovn.ovsdb.data.plain import plain
from pyovn.ovsdb.data.types import BaseType, Type
from pyovn.ovsdb.data.value import Reader, Resolve, reader
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.engine.tabledata import TableData
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.row import NO_UUID, Table, column_type, default_of, defaults_of, make
from pyovn.ovsdb.store import Store

Classes = Mapping[str, type[Table]]


class Origin(Table, table="_Origin", root=True):
    """The database that a copy was made from. A copy has at most one such row."""

    schema_version: str
    writer_version: str
    """The version that the program which writes the database has recorded in it."""
    fork: str
    """The fork of that program whose patches are missing in the copy, because pyovn has computed its rows."""
    lacks_southbound: bool
    """Whether those rows were computed because the real ones were not given."""


class Misfit(Table, table="_Misfit", root=True):
    """The columns that the row with the same uuid has lost in the copy.

    A table that the copy lacks has one entry for each row.
    """

    table: str
    phrases: tuple[str, ...]


RECORD: Classes = {table.__table__: table for table in (Origin, Misfit)}


def shape(type_: Type) -> Type:
    """A type without the constraints that do not change how a row stores its values."""
    value = type_.value and BaseType(type_.value.kind)
    if type_.is_scalar or type_.is_optional:
        return Type(BaseType(type_.key.kind), None, type_.min, 1)
    return Type(BaseType(type_.key.kind), value, 0, None)


@lru_cache(maxsize=512)
def _reader(type_: Type) -> Reader:
    return reader(shape(type_))


def value_or_default(type_: Type, given: Any, resolve: Resolve = None) -> Any:
    """Read a value in JSON; the default of the type if the type cannot hold it."""
    try:
        return _reader(type_)(given, resolve)
    except OvsdbError:
        return default_of(type_)


def fitted(table: type[Table], columns: Mapping[str, Any]) -> tuple[dict[str, Any], tuple[str, ...]]:
    """Read columns in JSON.

    Returns the values that the class can hold, and a phrase for each of the others unless it is a default.
    """
    values = {}
    phrases = []
    for name, given in columns.items():
        if name in table.__columns__:
            try:
                values[name] = _reader(column_type(table, name))(given, None)
            except OvsdbError:
                phrases.append(f"an empty {name}" if plain(given) in ([], {}) else f"the value of {name}")
        elif not name.startswith("_") and plain(given) and plain(given) != NO_UUID:
            phrases.append(f"column {name}")
    return values, tuple(sorted(phrases))


def _insertions(
    table: type[Table], uuid: str, values: Mapping[str, Any], phrases: tuple[str, ...], version: str
) -> Iterator[Change]:
    yield Change(table, uuid, None, make(table, uuid, values.values(), version))
    if phrases:
        yield Change(Misfit, uuid, None, Misfit(uuid, table=table.__table__, phrases=phrases))


def _of_unknown_table(name: str, uuids: Iterable[str]) -> Iterator[Change]:
    return (Change(Misfit, uuid, None, Misfit(uuid, table=name, phrases=(f"table {name}",))) for uuid in uuids)


def rows_in_json(classes: Classes, tables: Mapping[str, list[Any]]) -> Iterator[Change]:
    """The results of `select` operations, by table, as insertions of rows of these classes and of `Misfit`."""
    for name, rows in tables.items():
        if name not in classes:
            yield from _of_unknown_table(name, (plain(row["_uuid"]) for row in rows))
            continue
        defaults = defaults_of(classes[name])
        for row in rows:
            values, phrases = fitted(classes[name], row)
            yield from _insertions(
                classes[name], plain(row["_uuid"]), defaults | values, phrases, plain(row.get("_version", ""))
            )


def rows_in_database(classes: Classes, database: Database) -> Iterator[Change]:
    """The rows of a database with any schema, as insertions of rows of these classes and of `Misfit`."""
    for data in database.tables.values():
        fit = row_fitter(classes, data)
        for row in data.rows.values():
            yield from fit(row)


def row_fitter(classes: Classes, data: TableData) -> Callable[[Table], Iterator[Change]]:
    """A function that converts a row of a table with any schema to insertions of rows of these classes and
    of `Misfit`.
    """
    name = data.schema.name
    if name not in classes:
        return lambda row: _of_unknown_table(name, [row.uuid])
    table = classes[name]
    defaults = defaults_of(classes[name])
    different = [column for column, each in data.schema.columns.items() if not holds(table, column, each.type)]
    alike = [column for column in data.schema.columns if column not in different]

    def fit(row: Table) -> Iterator[Change]:
        values, phrases = fitted(table, {column: data.writers[column](getattr(row, column)) for column in different})
        values |= {column: getattr(row, column) for column in alike}
        return _insertions(table, row.uuid, defaults | values, phrases, row.version)

    return fit


def holds(table: type[Table], column: str, theirs: Type) -> bool:
    """Whether a class has a column that stores its values as one of another type does."""
    return column in table.__columns__ and shape(column_type(table, column)) == shape(theirs)


def foreign_columns(classes: Classes, table: str, types: Mapping[str, Type]) -> list[str]:
    """The columns to select from a table with these column types, so that `rows_in_json` finds all contents that do not
    fit.
    """
    if table not in classes:
        return ["_uuid"]
    different = [column for column, type_ in types.items() if not holds(classes[table], column, type_)]
    return ["_uuid", *different] if different else []


def record_in(store: Store, table: type[Table]) -> list[Any]:
    """The rows of a table of `RECORD`. A store that has none is its own origin."""
    try:
        rows = list(store.rows(table).values())
    except KeyError:
        rows = []
    return [Origin(schema_version=store.schema.version)] if table is Origin and not rows and store.schema else rows


def fill_unchecked(database: Database, rows: Iterable[Change]) -> None:
    """Put rows into an empty database, whatever constraints they violate."""
    by_table: dict[str, dict[str, Any]] = {}
    for row in rows:
        by_table.setdefault(row.table.__table__, {})[row.uuid] = row.new
    for name, some in by_table.items():
        database.tables[name].add(some)
