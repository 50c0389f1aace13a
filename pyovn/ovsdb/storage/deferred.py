"""Reads a file without building the rows of one large table, to which no other table refers. A row is built when it is
first read.

The types and references of all rows are checked at once, which takes a small part of the time and no memory.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Literal

import msgspec

from pyovn.ovsdb.bulk import gc_paused
from pyovn.ovsdb.data.atom import UUID
from pyovn.ovsdb.data.batch import UNUSUAL, plain_type
from pyovn.ovsdb.data.schema import Type
from pyovn.ovsdb.data.value import is_free
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.engine.tabledata import Link, TableData
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.row import Table
from pyovn.ovsdb.storage.database_file import BATCH, empty_database, new_rows, replay_row, replayed
from pyovn.ovsdb.storage.log import Contents
from pyovn.ovsdb.storage.world import World

_OPTIONAL_REFERENCE = tuple[Literal["uuid", "set"], str | tuple[()]]
_OPTIONAL_STRING = str | tuple[Literal["set"], tuple[()]]
_NO_REFERENCE = ("set", ())
_MAP_OF_STRINGS = tuple[Literal["map"], list[tuple[str, str]]]


def _usual_json(type_: Type) -> Any:
    """The msgspec type of the JSON in which servers write a column.

    `UnsetType` admits no value, so that the row is built at once.
    """
    if plain := plain_type(type_):
        return plain
    bases = [base for base in (type_.key, type_.value) if base is not None]
    has_only_strings = all(base.kind == "string" and is_free(base) for base in bases)
    if type_.is_map:
        is_unlimited = type_.min == 0 and type_.max is None
        return _MAP_OF_STRINGS if has_only_strings and is_unlimited else msgspec.UnsetType
    if type_.is_optional and type_.key.ref_table:
        return _OPTIONAL_REFERENCE
    return _OPTIONAL_STRING if type_.is_optional and has_only_strings else msgspec.UnsetType


def _checker(data: TableData) -> Callable[[msgspec.Raw], Any]:
    """A function that decodes the JSON of a usual new row to a struct, and raises one of `UNUSUAL` for any other."""
    fields = []
    for name, column in data.schema.columns.items():
        default = msgspec.NODEFAULT if name in data.unfit_defaults else None
        fields.append((name, _usual_json(column.type), default))
    struct = msgspec.defstruct("Row", fields, kw_only=True, forbid_unknown_fields=True, gc=False)
    return msgspec.json.Decoder(struct).decode


class DeferredRows(Mapping[str, Table]):
    """The rows of a table, by UUID.

    Reading one raises `OvsdbError` if it has a map with a repeated key, which is not checked earlier.
    """

    def __init__(self, data: TableData, version: str) -> None:
        self.data = data
        self._version = version
        self._texts: dict[str, msgspec.Raw] = {}
        """The JSON with which each row was inserted."""
        self._rows: dict[str, Table] = {}
        """The rows that have been built. They include all that a later record has modified."""
        self.referrers: dict[str, dict[str, list[str]]] = {link.column: {} for link in data.links}
        """For each column with a reference, the UUIDs of the rows that have each value."""

    def replay(self, changes: msgspec.Raw, *, is_diff: bool) -> None:
        """Apply the table's part of a record."""
        for uuid, text in msgspec.json.decode(changes, type=dict[str, msgspec.Raw]).items():
            is_known = uuid in self._texts
            is_deleted = len(text) == len("null") and bytes(text) == b"null"
            if is_known and is_deleted:
                del self._texts[uuid]
                self._rows.pop(uuid, None)
            elif is_known or is_deleted or not UUID.match(uuid):
                if is_known:
                    self.some([uuid])
                replay_row(self.data, self._rows, uuid, msgspec.json.decode(text), (is_diff, self._version))
            else:
                self._texts[uuid] = text

    def check(self) -> None:
        """Check the types of all rows after the last record, and fill `referrers`."""
        decode = _checker(self.data)
        for uuid, text in self._texts.items():
            try:
                struct = None if uuid in self._rows else decode(text)
            except UNUSUAL:
                struct = None
            for column, referrers in self.referrers.items():
                reference = struct and getattr(struct, column)
                if struct and reference in (None, _NO_REFERENCE):
                    continue
                if reference and reference[0] == "uuid" and reference[1]:
                    target = reference[1].lower()
                else:
                    target = getattr(self[uuid], column)
                if target is not None:
                    referrers.setdefault(target, []).append(uuid)

    def some(self, uuids: Iterable[str]) -> list[Table]:
        """The rows with these UUIDs, which must exist."""
        wanted = list(uuids)
        missing = {uuid: self._texts[uuid] for uuid in wanted if uuid not in self._rows}
        if len(missing) > BATCH:
            with gc_paused():
                self._rows |= new_rows(self.data, missing, self._version)
        for uuid, text in missing.items():
            if uuid not in self._rows:
                replay_row(self.data, self._rows, uuid, msgspec.json.decode(text), (False, self._version))
        return [self._rows[uuid] for uuid in wanted]

    def __getitem__(self, uuid: str) -> Table:
        return self._rows.get(uuid) or self.some([uuid])[0]

    def __contains__(self, uuid: object) -> bool:
        return uuid in self._texts

    def __iter__(self) -> Iterator[str]:
        return iter(self._texts)

    def __len__(self) -> int:
        return len(self._texts)


def _can_be_deferred(data: TableData) -> bool:
    """Whether a table's only ties to other rows are its own single, strong references."""
    is_independent = data.schema.is_root and not (data.schema.indexes or data.weak_links or data.weak_sources)
    has_plain_names = all(name.isidentifier() for name in data.schema.columns)
    return is_independent and has_plain_names and all(link.is_single for link in data.links)


def database_without(world: World, contents: Contents, path: str, table: str) -> tuple[Database, DeferredRows | None]:
    """Like `database_of`, but returns the rows of `table` separately.

    If the schema does not allow that, the database has them.
    """
    database = empty_database(contents, path, world.classes, world.new_uuid)
    records = contents.records[1:]
    data = database.tables.get(table)
    is_referred_to = any(link.target is data for each in database.tables.values() for link in each.links)
    if data is None or is_referred_to or not _can_be_deferred(data):
        database.fill(replayed(database, records, path))
        return database, None

    rest = [{name: member for name, member in record.items() if name != table} for record in records]
    rows = replayed(database, rest, path)
    deferred = DeferredRows(data, database.new_uuid())
    try:
        for record in records:
            if table in record:
                deferred.replay(record[table], is_diff=bytes(record.get("_is_diff", b"")) == b"true")
        deferred.check()
    except UNUSUAL as error:
        raise OvsdbError("syntax error", f"{path}: table {table}: {error}") from None
    for link in data.links:
        _count_references(link, deferred.referrers[link.column], rows[link.target.schema.name], path)
    database.fill(rows)
    return database, deferred


def _count_references(link: Link, referrers: Mapping[str, list[str]], targets: Mapping[str, Table], path: str) -> None:
    """Keep the rows that only the deferred table refers to. Raises `OvsdbError` if one does not exist."""
    counts = link.target.references
    for target, uuids in referrers.items():
        if target not in targets:
            place = f"{path}: table {link.source.schema.name} column {link.column} row {uuids[0]}"
            raise OvsdbError("referential integrity violation", f"{place} references nonexistent row {target}")
        counts[target] = counts.get(target, 0) + len(uuids)
