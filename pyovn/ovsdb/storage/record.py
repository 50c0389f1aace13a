"""Converts commits and whole databases to records of a file (ovsdb(5)) and back.

A changed set or map is written as its difference, as Open vSwitch does since 2.15.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby
from operator import itemgetter
from typing import Any

import msgspec

from pyovn.ovsdb.data.batch import MIN_ROWS, encoded_rows
from pyovn.ovsdb.data.difference import diff_type, difference, patched
from pyovn.ovsdb.data.value import from_json
from pyovn.ovsdb.engine.database import Committed, Database
from pyovn.ovsdb.engine.tabledata import TableData
from pyovn.ovsdb.row import Table, make, replaced
from pyovn.ovsdb.storage.log import Total, encode

PIECE_ROWS = 250
"""The number of rows in one piece of a snapshot's JSON, chosen so that encoding a piece takes a few milliseconds."""

WRITTEN_PIECES = 8
"""The number of snapshot pieces that are written and synced in one step."""


def record_of(database: Database, committed: Committed, *, encoded: bool = False) -> dict[str, Any]:
    """Convert a commit to a record without `_date`.

    It is empty if no stored column changed. With `encoded`, inserted rows may be pre-encoded JSON.
    """
    record: dict[str, Any] = {}
    for table, run in groupby(committed.changes, itemgetter(0)):
        data = database.tables[table.__table__]
        changes = list(run)
        new = [change.new for change in changes if change.old is None and change.new is not None] if encoded else []
        if len(new) >= MIN_ROWS:
            record.setdefault(data.schema.name, {}).update(_inserted(data, new))
            changes = [change for change in changes if change.old is not None]
        for change in changes:
            columns = None if change.new is None else _written(data, change.old, change.new)
            if columns is None or columns or change.old is None:
                record.setdefault(data.schema.name, {})[change.uuid] = columns
    if record and committed.comment:
        record["_comment"] = committed.comment
    return record


def _inserted(data: TableData, rows: Sequence[Table]) -> dict[str, msgspec.Raw]:
    texts = encoded_rows(rows, tuple(column.name for column in data.kept))
    return {row.uuid: msgspec.Raw(text) for row, text in zip(rows, texts)}


def _written(data: TableData, old: Table | None, new: Table) -> dict[str, Any]:
    """The JSON of a row's stored columns: the non-default values of a new row, or the differences of a modified row."""
    if old is None:
        return {
            name: value if write is None else write(value)
            for (name, default, write, _, _), value in zip(data.kept, data.fetch_kept(new))
            if value is not default and value != default
        }
    written = {}
    for (name, _, _, type_, write), before, after in zip(data.kept, data.fetch_kept(old), data.fetch_kept(new)):
        if before is not after and before != after:
            diff = difference(type_, before, after)
            written[name] = diff if write is None else write(diff)
    return written


def row_from_json(
    data: TableData, known: tuple[str, Table | None], columns: dict[str, Any], *, is_diff: bool, version: str
) -> Table:
    """Build a row from a record's `columns`.

    `known` is (uuid, current row or None). For an existing row, the columns are differences if `is_diff`, and new
    values otherwise.
    """
    uuid, old = known
    if old is None:
        values = {name: data.readers[name](value, None) for name, value in columns.items()}
        return make(data.table, uuid, (data.defaults | values).values(), version)
    if not is_diff:
        return replaced(old, {name: data.readers[name](value, None) for name, value in columns.items()}, version)
    types = {name: data.schema.columns[name].type for name in columns}
    changed = {
        name: patched(types[name], getattr(old, name), from_json(diff_type(types[name]), columns[name]))
        for name in columns
    }
    return replaced(old, changed, version)


def snapshot(database: Database, now_ms: int, comment: str) -> bytes:
    """A whole file: the schema and one record that inserts every row."""
    pieces = list(snapshot_pieces(database, now_ms, comment))
    total = Total()
    for piece in pieces:
        total.add(piece)
    return b"".join(pieces_of_file(database, pieces, total))


def snapshot_pieces(database: Database, now_ms: int, comment: str) -> Iterator[bytes]:
    """Yield the JSON of a record that inserts every row, in pieces that each take a few milliseconds to encode.

    The record has the rows that existed when the first piece was requested.
    """
    tables = [(data, tuple(data.rows.values())) for data in database.tables.values() if data.rows]
    yield msgspec.json.encode({"_date": now_ms, "_comment": comment})[:-1]
    for data, rows in tables:
        before = b",%b:{" % msgspec.json.encode(data.schema.name)
        for first in range(0, len(rows), PIECE_ROWS):
            yield before + msgspec.json.encode(_inserted(data, rows[first : first + PIECE_ROWS]))[1:-1]
            before = b","
        yield b"}"
    yield b"}\n"


def pieces_of_file(database: Database, pieces: Sequence[bytes], total: Total) -> Iterator[bytes]:
    """Yield a snapshot file in chunks: the schema and the record header from `total`, then `WRITTEN_PIECES` pieces at a
    time.
    """
    yield encode(database.schema.to_json()) + total.header()
    for first in range(0, len(pieces), WRITTEN_PIECES):
        yield b"".join(pieces[first : first + WRITTEN_PIECES])
