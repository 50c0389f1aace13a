"""Reverts commits that are still in a database's file, with one new transaction.

Later commits are kept: in a set or map, only the elements that the commit touched are restored. If a later commit has
changed the same value, nothing is reverted.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from hashlib import sha1
from typing import Any, NamedTuple

import msgspec

from pyovn.ovsdb.change import Change, changed_columns
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.operation import Delete, Insert, Operation, Update, Wait, by_uuid
from pyovn.ovsdb.row import Table, replaced, table_schema
from pyovn.ovsdb.storage.log import Contents
from pyovn.ovsdb.storage.record import row_from_json

Columns = Mapping[str, Collection[str]]
"""Column names, or `COLUMN:KEY` for one key of a map, keyed by table name."""


class PastCommit(NamedTuple):
    """A commit that is recorded in the database file."""

    name: str
    """The commit's id: a prefix of its record's hash. The position in the file would not do, because compaction changes
    it.
    """
    date_ms: int
    comment: str
    changes: tuple[Change, ...]


class UndoConflict(Exception):
    """A later commit has changed a row that was to be reverted.

    `column` is empty if the later commit inserted or deleted the row.
    """

    def __init__(self, commit: PastCommit, change: Change, column: str) -> None:
        super().__init__(commit.name)
        self.commit = commit
        self.change = change
        self.column = column


def past_commits(database: Database, contents: Contents) -> list[PastCommit]:
    """The commits in the file from which `database` was read, oldest first.

    The first commit is left out, because after a compaction it holds all rows.
    """
    rows: dict[tuple[str, str], Table | None] = {}
    commits = []
    for raw in map(msgspec.json.encode, contents.records[1:]):
        record = msgspec.json.decode(raw)
        changes = []
        is_diff = record.get("_is_diff") is True
        for name in sorted(record.keys() & database.tables.keys()):
            data = database.tables[name]
            for uuid, columns in record[name].items():
                old = rows.get((name, uuid))
                rows[name, uuid] = new = (
                    None if columns is None else row_from_json(data, (uuid, old), columns, is_diff=is_diff, version="")
                )
                changes.append(Change(data.table, uuid, old, new))
        commits.append(
            PastCommit(
                sha1(raw).hexdigest()[:8], record.get("_date", 0), str(record.get("_comment", "")), tuple(changes)
            )
        )
    return commits[1:]


def reverted(database: Database, commits: Sequence[PastCommit], status: Columns) -> list[Change]:
    """The changes that revert these commits; `UndoConflict` if a later commit conflicts.

    `status` are the columns that daemons write; a later change in them does not prevent deleting a row.
    """
    planned: dict[tuple[str, str], Change] = {}
    for commit in reversed(commits):
        for change in commit.changes:
            key = change.table.__table__, change.uuid
            stored = database.tables[key[0]].rows.get(change.uuid)
            row = planned[key].new if key in planned else stored
            planned[key] = Change(
                change.table, change.uuid, stored, _row_before(commit, change, row, status.get(key[0], ()))
            )
    return [change for change in planned.values() if change.old is not change.new and changed_columns(change)]


def configured_columns(change: Change, status: Collection[str]) -> list[str]:
    """The changed columns, without those in which only the `status` that daemons write has changed."""
    found = []
    for column in changed_columns(change):
        old: Any = getattr(change.old, column, None)
        new: Any = getattr(change.new, column, None)
        is_map = isinstance(old, dict) and isinstance(new, dict)
        if column not in status and not (
            is_map and all(f"{column}:{key}" in status for key, _ in old.items() ^ new.items())
        ):
            found.append(column)
    return found


def _row_before(commit: PastCommit, change: Change, row: Table | None, status: Collection[str]) -> Table | None:
    """The row as it would be without this change."""
    if (row is None) != (change.new is None):
        raise UndoConflict(commit, change, "")
    if row is None:
        return change.old
    if change.old is None:
        if columns := configured_columns(change._replace(old=row), status):
            raise UndoConflict(commit, change, columns[0])
        return None
    values = {}
    for column in changed_columns(change):
        fits, values[column] = _value_before(*(getattr(each, column) for each in (change.old, change.new, row)))
        if not fits:
            raise UndoConflict(commit, change, column)
    return replaced(row, values, "")


def _value_before(old: Any, new: Any, now: Any) -> tuple[bool, Any]:
    """Whether `now` still contains the change from `old` to `new`, and the value with that change reverted."""
    if isinstance(now, tuple):
        fits, members = _value_before(*(dict.fromkeys(each, True) for each in (old, new, now)))
        return fits, tuple(members)
    if not isinstance(now, dict):
        return now == new, old
    touched = {key for key, _ in old.items() ^ new.items()}
    pairs = [
        *(pair for pair in now.items() if pair[0] not in touched),
        *(pair for pair in old.items() if pair[0] in touched),
    ]
    return all(now.get(key) == new.get(key) for key in touched), dict(sorted(pairs))


def guarded_operations(changes: Sequence[Change], status: Columns) -> Iterator[Operation]:
    """Yield operations that make these changes.

    Their `Wait` operations fail the transaction if the server's rows differ from the rows read from the file.
    """
    for change in changes:
        table = change.table
        where = by_uuid(change.uuid)
        schema = table_schema(change.table)
        columns = [name for name in changed_columns(change) if not schema.columns[name].ephemeral]
        if change.old is not None:
            seen = {
                name: getattr(change.old, name)
                for name in columns
                if change.new or name not in status.get(schema.name, ())
            }
            yield Wait(table, where, list(seen), [seen], timeout_ms=0)
        if change.new is None:
            yield Delete(table, where)
        else:
            values = {name: getattr(change.new, name) for name in columns}
            yield Insert(table, values, uuid=change.uuid) if change.old is None else Update(table, where, values)
