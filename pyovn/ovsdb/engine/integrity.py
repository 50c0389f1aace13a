"""The checks at the end of a transaction: references, unique indexes and numbers of rows (RFC 7047 3.2 and 4.1.3).

Only rows that were touched, and rows they refer to, are checked. Unreferenced rows of non-root tables are deleted, and
weak references to deleted rows are removed.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Any

from pyovn.ovsdb.data.atom import violation
from pyovn.ovsdb.data.difference import patched
from pyovn.ovsdb.data.value import format_text
from pyovn.ovsdb.engine.tabledata import Link, TableData
from pyovn.ovsdb.engine.transaction import Transaction
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.row import NO_UUID, Table, columns_of, replaced


def settle(transaction: Transaction) -> None:
    """Collect garbage, remove dangling weak references and check all constraints.

    Raises `OvsdbError`, after which the caller rolls back.
    """
    touched = _touched_tables(transaction)
    for data, rows in touched:
        _check_targets(data, rows)
    for data, rows in touched:
        _check_deleted(data, rows)
    _collect_garbage(transaction, touched)

    # Each of these steps may touch further tables.
    for data, rows in _touched_tables(transaction):
        if data.weak_sources or data.weak_links:
            _drop_dead_references(transaction, data, rows)
    for data, rows in _touched_tables(transaction):
        if transaction.again:
            _drop_unchanged(data, rows)
        _check_unique(data, rows)
        _check_max_rows(data)


def _touched_tables(transaction: Transaction) -> list[tuple[TableData, dict[str, Table | None]]]:
    """Each touched table, with the original versions of its touched rows (None for inserted rows)."""
    return [(transaction.tables[name], rows) for name, rows in transaction.before.items()]


def _drop_unchanged(data: TableData, rows: dict[str, Table | None]) -> None:
    """Remove from `rows` each row that is back in its original state, so that it is not reported as a change."""
    for uuid, old in list(rows.items()):
        new = data.rows.get(uuid)
        if old is None:
            if new is None:
                del rows[uuid]
        elif new is not None and columns_of(old) == columns_of(new):
            data.put(uuid, old)
            del rows[uuid]


def _check_targets(data: TableData, rows: dict[str, Table | None]) -> None:
    """Raise `OvsdbError` if a touched row has gained a strong reference to a row that does not exist."""
    if not data.links:
        return
    versions = [(old, new) for uuid, old in rows.items() if (new := data.rows.get(uuid)) is not None]
    inserted = [new for old, new in versions if old is None]
    modified = [(old, new) for old, new in versions if old is not None]
    for link in data.links:
        column = link.column
        gained = set(link.targets(inserted))
        for old, new in modified:
            if getattr(old, column) is not getattr(new, column):
                gained.update(link.changes(old, new)[1])
        missing = gained.difference(link.target.rows)
        if not missing:
            continue
        for _, row in versions:
            for ref in link.refs(row):
                if ref in missing:
                    raise _no_such_row(link, row.uuid, ref)


def _no_such_row(link: Link, uuid: str, ref: str) -> OvsdbError:
    return OvsdbError(
        "referential integrity violation",
        f"Table {link.source.schema.name} column {link.column} row {uuid} references nonexistent row {ref} "
        f"in table {link.target.schema.name}.",
    )


def _check_deleted(data: TableData, rows: dict[str, Table | None]) -> None:
    """Raise `OvsdbError` if a deleted row is still the target of a strong reference."""
    if not data.references:
        return
    for uuid in rows:
        if uuid not in data.rows and uuid in data.references:
            count = data.references[uuid]
            details = f"cannot delete {data.schema.name} row {uuid} because of {count} remaining reference(s)"
            raise OvsdbError("referential integrity violation", details)


def _collect_garbage(transaction: Transaction, touched: Iterable[tuple[TableData, dict[str, Table | None]]]) -> None:
    """Delete the rows of non-root tables that no longer have a strong reference."""
    for data, rows in touched:
        if not data.schema.is_root:
            for uuid in tuple(rows):
                _drop_if_unreferenced(transaction, data, uuid)
        # These rows have lost a reference. Deleting one may add the rows that it refers to.
        while data.loosened:
            target, uuid = data.loosened.pop()
            _drop_if_unreferenced(transaction, target, uuid)


def _drop_if_unreferenced(transaction: Transaction, data: TableData, uuid: str) -> None:
    if uuid in data.rows and uuid not in data.references:
        transaction.put(data, uuid, None)


def _drop_dead_references(transaction: Transaction, data: TableData, rows: dict[str, Table | None]) -> None:
    """Remove weak references to rows that do not exist; an error if the column must not become empty."""
    deleted = [uuid for uuid in rows if uuid not in data.rows]
    if deleted:
        for link in data.weak_sources:
            assert link.index is not None
            dead_by_source: dict[str, list[str]] = {}
            for uuid in deleted:
                for source in link.index.find(uuid):
                    dead_by_source.setdefault(source, []).append(uuid)
            for source, dead in dead_by_source.items():
                _drop_dead(transaction, link, source, dead)

    for link in data.weak_links:
        for uuid, old in list(rows.items()):
            new = data.rows.get(uuid)
            # Check only new references. If an old one refers to a row that was just deleted, the first loop removes it
            # when this function runs for that row's table.
            if new is None or (old is not None and getattr(old, link.column) is getattr(new, link.column)):
                continue
            _, added = link.changes(old, new)
            if not all(map(link.target.rows.__contains__, added)):
                _drop_dead(transaction, link, uuid, [ref for ref in added if ref not in link.target.rows])


def _drop_dead(transaction: Transaction, link: Link, uuid: str, dead: Collection[str]) -> None:
    """Remove these references from one column of one row."""
    row = link.source.rows[uuid]
    type_ = link.source.schema.columns[link.column].type
    old_value = getattr(row, link.column)
    new_value: Any = None
    if type_.is_map:
        unwanted = set(dead)
        new_value = {
            key: value for key, value in old_value.items() if (key if link.part == "key" else value) not in unwanted
        }
    elif type_.is_set:
        new_value = patched(type_, old_value, sorted(dead))
    if type_.min and not new_value:
        raise _must_not_be_empty(link, row, len(dead))
    transaction.put(link.source, uuid, replaced(row, {link.column: new_value}, transaction.version))


def _must_not_be_empty(link: Link, row: Table, deleted: int) -> OvsdbError:
    where = f'"{link.column}" in "{link.source.schema.name}" row {row.uuid}'
    if NO_UUID in link.refs(row):
        return violation(
            f"Weak reference column {where} (inserted within this transaction) contained all-zeros UUID (probably as "
            "the default value for this column) but deleting this value caused a constraint volation because this "
            "column is not allowed to be empty."
        )
    return violation(
        f"Deletion of {deleted} weak reference(s) to deleted (or never-existing) rows from column {where} "
        "caused this column to become empty, but constraints on this column disallow an empty column."
    )


def _check_unique(data: TableData, rows: dict[str, Table | None]) -> None:
    """No two rows of a table may have the same values in an index's columns."""
    for columns, index in data.unique.items():
        if not index.shared:
            continue
        for uuid in rows:
            row = data.rows.get(uuid)
            if row is None:
                continue
            (key,) = index.keys(row)
            sharing = index.buckets[key]
            if type(sharing) is dict:
                first = next(other for other in sharing if other != uuid)
                raise _not_unique(data, rows, columns, (first, uuid))


def _not_unique(
    data: TableData, touched: dict[str, Table | None], columns: tuple[str, ...], pair: tuple[str, str]
) -> OvsdbError:
    first, second = pair
    names = _join_words([f'"{column}"' for column in columns])
    noun = "column" if len(columns) == 1 else "columns"
    key = _key_text(data, data.rows[second], columns)
    return violation(
        f'Transaction causes multiple rows in "{data.schema.name}" table to have identical values ({key}) '
        f"for index on {noun} {names}.  First row, with UUID {first}, {_history(data, touched, columns, first)}  "
        f"Second row, with UUID {second}, {_history(data, touched, columns, second)}"
    )


def _join_words(words: list[str]) -> str:
    """`a`, `a and b`, `a, b, and c`."""
    if len(words) < 3:
        return " and ".join(words)
    return f"{', '.join(words[:-1])}, and {words[-1]}"


def _key_text(data: TableData, row: Table, columns: tuple[str, ...]) -> str:
    return _join_words([format_text(data.schema.columns[column].type, getattr(row, column)) for column in columns])


def _history(data: TableData, touched: dict[str, Table | None], columns: tuple[str, ...], uuid: str) -> str:
    """Describe for an error message whether a row that violates an index was inserted, modified or already present."""
    if uuid not in touched:
        return "existed in the database before this transaction and was not modified by the transaction."
    old = touched[uuid]
    if old is None:
        return "was inserted by this transaction."
    if _key_text(data, old, columns) == _key_text(data, data.rows[uuid], columns):
        return (
            "existed in the database before this transaction, which modified some of the row's columns but not any "
            "columns in this index."
        )
    return f"had the following index values before the transaction: {_key_text(data, old, columns)}."


def _check_max_rows(data: TableData) -> None:
    """A table may not exceed its schema's `maxRows`."""
    limit = data.schema.max_rows
    if limit is not None and len(data.rows) > limit:
        raise violation(
            f'transaction causes "{data.schema.name}" table to contain {len(data.rows)} rows, '
            f"greater than the schema-defined limit of {limit} row(s)"
        )
