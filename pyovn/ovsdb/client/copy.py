"""The client's copy of a database.

It applies a server's updates and returns the resulting row changes. Columns that are not monitored, or that the server
lacks, hold their default values.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache, partial
from typing import Any, Protocol

import msgspec

from pyovn.core.value import replace as with_fields
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.initial import InitialRows
from pyovn.ovsdb.data.batch import ReadColumn
from pyovn.ovsdb.data.condition import VERSION_COLUMN, column_of
from pyovn.ovsdb.data.difference import diff_type, patched
from pyovn.ovsdb.data.schema import BaseType, DatabaseSchema, TableSchema, Type
from pyovn.ovsdb.data.value import AS_IS, PYTHON_TYPES, TEXT_MAP, Reader, from_json, reader, sharing
from pyovn.ovsdb.engine.tabledata import TableData, tables_data
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.foreign import holds, value_or_default
from pyovn.ovsdb.operation import Condition, InsertRows
from pyovn.ovsdb.protocol.own_rows import omitted_rows
from pyovn.ovsdb.protocol.wire import condition_to_json
from pyovn.ovsdb.row import NO_UUID, Table, columns_of, make, replaced, table_schema


@dataclass(frozen=True, slots=True)
class Interest:
    """The columns (None: all) and the conditions (None: all rows) to monitor in a table.

    A row must meet one of the conditions.
    """

    columns: tuple[str, ...] | None = None
    where: tuple[Condition, ...] | None = None
    by_uuid: bool = False
    """Whether later conditions may test `_uuid`. The first request then does so too, so that the server never has to
    add that column.
    """
    by_reference: str = ""
    """The same for a column of references that is not monitored."""

    def where_for(self, theirs: TableSchema) -> tuple[Condition, ...] | None:
        """The conditions to send, given the server's schema of the table.

        None (all rows) if a condition uses a column that the server lacks.
        """
        named = {condition.column for condition in self.where or ()} - {""}
        return self.where if all(column_of(theirs, name) for name in named) else None


EVERYTHING = Interest()


@dataclass(frozen=True, slots=True)
class CopiedColumn:
    """How to decode a column's value, or an `update2` difference, from a monitor update.

    JSON values of the Python type `plain` need no conversion.
    """

    type: Type
    plain: Any
    read: Reader
    read_difference: Reader


Updates = Mapping[str, Mapping[str, Any]]
"""Row updates by table and uuid."""


class Copying(Protocol):
    """The interface of the storage into which a `Replica` writes: a client's `Copy`, or the database of a backup or
    relay server (`Followed`). A failed update changes nothing.
    """

    name: str
    interests: dict[str, Interest]

    @property
    def tables(self) -> Mapping[str, TableData]:
        """The data of each table, keyed by table name."""

    def requests(self, schema: DatabaseSchema, *, conditional: bool) -> dict[str, list[dict[str, Any]]]:
        """The <monitor-requests> for the tables and columns that are wanted and that the server has."""

    def conditions(self, name: str, where: Sequence[Condition]) -> list[Any]:
        """Encode the conditions on the table `name` as the JSON of a monitor request's `where`."""

    def replace_all(self, updates: Updates | msgspec.Raw, *, form: str, transaction_id: str) -> list[Change]:
        """Make the copy equal to a complete set of initial rows, which may still be encoded."""

    def apply(self, updates: Updates, *, form: str, transaction_id: str) -> list[Change]:
        """Apply an update. `form` is the notification's method: `update`, `update2` or `update3`."""


ReadRow = Callable[[str, Mapping[str, Any]], Table]
"""A function that builds a row from its uuid and its row update."""


class Copy:
    """The in-memory tables of a client's replica, with the `Interest` that selects the monitored columns and rows of
    each.
    """

    def __init__(self, name: str, classes: Mapping[str, type[Table]], interests: Mapping[str, Interest]) -> None:
        self.name = name
        self.tables: dict[str, TableData] = tables_data(classes)
        self.interests = dict(interests)
        self._columns: dict[str, dict[str, CopiedColumn]] = {}
        self._read_row: dict[str, ReadRow] = {}
        for name, data in self.tables.items():
            # Drop the reference tracking, because the server guarantees referential integrity. Keep only the schema's
            # unique indexes.
            data.links.clear()
            data.extra.clear()
            data.indexes[:] = data.unique.values()
            columns = self._columns[name] = _copied_columns(data.table)
            self._read_row[name] = _row_reader(data, columns)

    def requests(self, schema: DatabaseSchema, *, conditional: bool) -> dict[str, list[dict[str, Any]]]:
        """The <monitor-requests> for the tables and columns that are wanted and that the server has."""
        requests = {}
        for name, interest in self.interests.items():
            theirs = schema.tables.get(name)
            if theirs is None:
                continue
            self._accept(name, theirs)
            ours = self.tables[name].schema.columns if interest.columns is None else interest.columns
            request: dict[str, Any] = {"columns": [column for column in ours if column in theirs.columns]}
            if conditional and (where := interest.where_for(theirs)) is not None:
                request["where"] = self.conditions(name, where)
            if conditional and interest.by_uuid:
                request["where"] = [*request.get("where", [True]), ["_uuid", "==", ["uuid", NO_UUID]]]
            if conditional and interest.by_reference in theirs.columns:
                request["where"] = [
                    *request.get("where", [True]),
                    [interest.by_reference, "includes", ["uuid", NO_UUID]],
                ]
            requests[name] = [request]
        return requests

    def _accept(self, name: str, theirs: TableSchema) -> None:
        """Read a value as the default if the server's type allows it, but the row's class cannot hold it."""
        data = self.tables[name]
        columns = dict(_copied_columns(data.table))
        for column, each in theirs.columns.items():
            if column in columns and each.type != columns[column].type and not holds(data.table, column, each.type):
                read = partial(value_or_default, columns[column].type)
                columns[column] = CopiedColumn(columns[column].type, None, read, read)
        if columns != self._columns[name]:
            self._columns[name], self._read_row[name] = columns, _row_reader(data, columns)

    def conditions(self, name: str, where: Sequence[Condition]) -> list[Any]:
        """The conditions as JSON; an empty list matches no row."""
        table = self.tables[name].table
        return [condition_to_json(table, condition) for condition in where] or [False]

    def replace_all(self, updates: Updates | msgspec.Raw, *, form: str, transaction_id: str = "") -> list[Change]:
        """Make the copy equal to a complete set of initial rows. Only real differences are reported as changes."""
        return self._all_or_none(
            self._replacing(_split_by_table(updates) if isinstance(updates, msgspec.Raw) else updates, form)
        )

    def _all_or_none(self, made: Iterator[Change]) -> list[Change]:
        """Collect the changes that an iterator applies. If the iterator raises an exception, they are rolled back."""
        changes: list[Change] = []
        try:
            for change in made:
                changes.append(change)
        except Exception:
            for change in reversed(changes):
                self.tables[change.table.__table__].put(change.uuid, change.old)
            raise
        return changes

    def _replacing(self, tables: Mapping[str, Any], form: str) -> Iterator[Change]:
        for name, data in self.tables.items():
            encoded, rows = self._read_table(name, tables.get(name, {}), "new" if form == "update" else "initial")
            for uuid in [uuid for uuid in data.rows if uuid not in encoded]:
                yield _put(data, uuid, None)
            for uuid, row in rows:
                known = data.rows.get(uuid)
                if known is None or columns_of(known) != columns_of(row):
                    yield _put(data, uuid, row)

    def _read_table(self, name: str, encoded: Any, event: str) -> tuple[Mapping[str, Any], Iterable[tuple[str, Table]]]:
        """Decode a table's initial rows.

        Returns the row updates keyed by uuid, and the (uuid, row) pairs built from them. Uses the faster `InitialRows`
        if it can decode the JSON.
        """
        if isinstance(encoded, msgspec.Raw) and event == "initial":
            with contextlib.suppress(msgspec.DecodeError):
                initial = self._initial_rows(name)
                decoded = initial.decode(encoded)
                return decoded, initial.rows(decoded)
        updates: Mapping[str, Any] = msgspec.json.decode(encoded) if isinstance(encoded, msgspec.Raw) else encoded
        read_row = self._read_row[name]
        return updates, ((uuid, read_row(uuid, update[event])) for uuid, update in updates.items())

    def _initial_rows(self, name: str) -> InitialRows:
        data = self.tables[name]
        columns = self._columns[name]
        how = []
        for each, default in data.defaults.items():
            column = columns[each]
            how.append(ReadColumn(each, column.plain, column.read, default, column.type == TEXT_MAP))
        return InitialRows(data.table, how)

    def apply(self, updates: Updates, *, form: str, transaction_id: str = "") -> list[Change]:
        """Apply an `update` or `update2`.

        An insertion of a known row replaces it, and a deletion of an unknown row is ignored. An `update2` that modifies
        an unknown row raises `OvsdbError`.
        """
        return self._all_or_none(self._applying(updates, form))

    def apply_encoded(self, updates: msgspec.Raw, inserting: Sequence[InsertRows]) -> list[Change]:
        """Like `apply`, for an `update2` that is still encoded.

        The update may omit the contents of rows that this client is `inserting`; see `own_rows`.
        """
        return self._all_or_none(self._applying_encoded(_split_by_table(updates), inserting))

    def _applying_encoded(self, tables: Mapping[str, msgspec.Raw], inserting: Sequence[InsertRows]) -> Iterator[Change]:
        for name in [name for name in tables if name in self.tables]:
            data = self.tables[name]
            encoded = _decode_updates(tables[name])
            new = {uuid: update.insert for uuid, update in encoded.items() if update.insert and uuid not in data.rows}
            inserted: dict[str, Table] = {}
            for operation in inserting:
                inserted.update(omitted_rows(operation, new) if operation.table is data.table else ())
            with contextlib.suppress(msgspec.DecodeError):
                inserted |= self._initial_rows(name).inserted(
                    {uuid: text for uuid, text in new.items() if uuid not in inserted}
                )
            data.add(inserted)
            yield from [Change(data.table, uuid, None, row) for uuid, row in inserted.items()]
            for uuid in [uuid for uuid in encoded if uuid not in inserted]:
                yield from self._apply_update2(name, uuid, encoded[uuid].decoded())

    def _applying(self, updates: Updates, form: str) -> Iterator[Change]:
        one = self._apply_update if form == "update" else self._apply_update2
        for name, rows in updates.items():
            if name in self.tables:
                for uuid, update in rows.items():
                    yield from one(name, uuid, update)

    def _apply_update(self, name: str, uuid: str, update: Mapping[str, Any]) -> Iterable[Change]:
        data = self.tables[name]
        new = update.get("new")
        if new is None:
            return () if uuid not in data.rows else (_put(data, uuid, None),)
        known = data.rows.get(uuid)
        if known is None:
            return (_put(data, uuid, self._read_row[name](uuid, new)),)
        columns = self._columns[name]
        values = {column: columns[column].read(value, None) for column, value in new.items() if column in columns}
        return (_put(data, uuid, replaced(known, values, known.version)),)

    def _apply_update2(self, name: str, uuid: str, update: Mapping[str, Any]) -> Iterable[Change]:
        data = self.tables[name]
        known = data.rows.get(uuid)
        if "delete" in update:
            return () if known is None else (_put(data, uuid, None),)
        if "modify" in update:
            if known is None:
                raise OvsdbError(
                    "inconsistent update", f"the server has modified row {uuid} of {name}, which the copy lacks"
                )
            return (_put(data, uuid, self._modified(name, known, update["modify"])),)
        row = update["insert"] if "insert" in update else update["initial"]
        return (_put(data, uuid, self._read_row[name](uuid, row)),)

    def _modified(self, name: str, known: Table, encoded: Mapping[str, Any]) -> Table:
        columns = self._columns[name]
        values = {}
        for column, difference in encoded.items():
            if column in columns:
                how = columns[column]
                values[column] = patched(how.type, getattr(known, column), how.read_difference(difference, None))
        return replaced(known, values, _version(encoded) or known.version)


class _Update(msgspec.Struct, gc=False):
    """A <row-update2>, still encoded."""

    initial: msgspec.Raw = msgspec.Raw()
    insert: msgspec.Raw = msgspec.Raw()
    modify: msgspec.Raw = msgspec.Raw()
    delete: msgspec.Raw = msgspec.Raw()

    def decoded(self) -> dict[str, Any]:
        return {event: msgspec.json.decode(text) for event, text in msgspec.structs.asdict(self).items() if text}


_decode_updates = msgspec.json.Decoder(dict[str, _Update]).decode


def _split_by_table(updates: msgspec.Raw) -> dict[str, msgspec.Raw]:
    return msgspec.json.decode(updates, type=dict[str, msgspec.Raw])


@lru_cache(maxsize=512)
def _copied_columns(table: type[Table]) -> dict[str, CopiedColumn]:
    return {column.name: _copied(column.type) for column in table_schema(table).columns.values()}


@lru_cache(maxsize=512)
def _copied(type_: Type) -> CopiedColumn:
    """The `CopiedColumn` for a column type.

    Ranges and enumerations are not checked: a newer server may allow more than this schema.
    """
    value = None if type_.value is None else BaseType(type_.value.kind)
    free = with_fields(type_, key=BaseType(type_.key.kind), value=value, min=min(type_.min, 1))
    is_as_is = type_.max == 1 and not type_.is_map and type_.key.kind in AS_IS and type_.key.enum is None
    return CopiedColumn(
        type_, PYTHON_TYPES[type_.key.kind] if is_as_is else None, sharing(free), reader(diff_type(free))
    )


REMEMBERED = 1024


def _row_reader(data: TableData, columns: Mapping[str, CopiedColumn]) -> ReadRow:
    """Return a function that builds a row from its uuid and row update.

    For each combination of column names, that function caches the columns' positions and decoders.
    """
    table = data.table
    defaults = tuple(data.defaults.values())
    places = {name: place for place, name in enumerate(data.defaults)}
    nowhere = (len(defaults), None, lambda value, resolve: None)
    plans: dict[tuple[str, ...], list[Any]] = {}

    def plan(names: tuple[str, ...]) -> list[Any]:
        made = [
            (places[name], columns[name].plain, columns[name].read) if name in places else nowhere for name in names
        ]
        if len(plans) < REMEMBERED:
            plans[names] = made
        return made

    def read(uuid: str, encoded: Mapping[str, Any]) -> Table:
        names = tuple(encoded)
        values = [*defaults, None]
        for (place, plain, read_value), value in zip(plans.get(names) or plan(names), encoded.values()):
            values[place] = value if type(value) is plain else read_value(value, None)
        del values[-1]
        return make(table, uuid, values, _version(encoded))

    return read


def _put(data: TableData, uuid: str, row: Table | None) -> Change:
    return Change(data.table, uuid, data.put(uuid, row), row)


def _version(encoded: Mapping[str, Any]) -> str:
    return str(from_json(VERSION_COLUMN.type, encoded["_version"])) if "_version" in encoded else ""
