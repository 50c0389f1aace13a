"""A transaction: runs operations one after the other on the live rows, and commits or rolls back all of them.

Rows are replaced in place and their original versions are remembered. So a transaction reads its own writes at no cost,
and both commit and rollback take time in proportion to the rows touched.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from itertools import repeat
from typing import TYPE_CHECKING, Any

from pyovn.ovsdb.data.condition import ATTRIBUTE, settle_condition
from pyovn.ovsdb.data.mutation import mutable_column, mutated, settle_mutation
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import (
    NOTHING,
    Abort,
    Assert,
    Comment,
    Commit,
    Condition,
    Delete,
    Insert,
    InsertRows,
    Mutate,
    Operation,
    Result,
    Select,
    Update,
    Wait,
)
from pyovn.ovsdb.row import Table, fetcher, make, replaced

if TYPE_CHECKING:
    from pyovn.ovsdb.engine.tabledata import TableData


class MustWait(Exception):
    """Raised when the condition of a `Wait` operation is not yet met.

    The caller rolls back, and retries the transaction after the next commit.
    """


def _holds_none(lock: str) -> bool:
    return False


class Transaction:
    """A running transaction.

    `elapsed_ms` is the time since the first attempt, and `holds_lock` tells whether the client holds a lock.
    `from_json` means that the operations were validated when they were parsed. `again` is set if a row was replaced
    more than once, and so may be back in its original state.
    """

    def __init__(
        self,
        tables: Mapping[str, TableData],
        new_uuid: Callable[[], str],
        version: str,
        *,
        elapsed_ms: float = float("inf"),
        holds_lock: Callable[[str], bool] = _holds_none,
        from_json: bool = False,
        again: bool = False,
    ) -> None:
        self.tables = tables
        self.new_uuid = new_uuid
        self.version = version
        self.elapsed_ms = elapsed_ms
        self.holds_lock = holds_lock
        self.from_json = from_json
        self.again = again
        self.before: dict[str, dict[str, Table | None]] = {}
        """The original version of each touched row, by table and uuid; None if the row is new."""
        self.names: dict[str, str] = {}
        """The uuid for each `uuid-name` that an operation has mentioned."""
        self.named: set[str] = set()
        """The names whose rows have been inserted."""
        self.comments: list[str] = []
        self.durable = False

    def resolve(self, name: str) -> str:
        """The uuid of a named row, which may be inserted later in the transaction."""
        uuid = self.names.get(name)
        if uuid is None:
            uuid = self.names[name] = self.new_uuid()
        return uuid

    def data(self, table: type[Table]) -> TableData:
        return self.tables[table.__table__]

    def put(self, data: TableData, uuid: str, new: Table | None) -> None:
        """Replace a row and remember its original version."""
        old = data.put(uuid, new)
        touched = self.before.get(data.schema.name)
        if touched is None:
            touched = self.before[data.schema.name] = {}
        if uuid in touched:
            self.again = True
        else:
            touched[uuid] = old

    def add(self, data: TableData, made: dict[str, Table]) -> None:
        """Insert rows whose uuids are new."""
        data.add(made)
        self.before.setdefault(data.schema.name, {}).update(dict.fromkeys(made))

    def undo(self) -> None:
        """Roll back: restore every touched row."""
        for name, rows in reversed(self.before.items()):
            data = self.tables[name]
            for uuid, old in reversed(rows.items()):
                if data.rows.get(uuid) is not old:
                    data.put(uuid, old)
            data.loosened.clear()
        self.before.clear()


def execute(transaction: Transaction, operation: Operation) -> Result:
    """Run one operation. Raises `OvsdbError` if it fails and `MustWait` if it has to wait; the caller rolls back."""
    return _EXECUTE[type(operation)](transaction, operation)


def _insert(transaction: Transaction, operation: Insert) -> Result:
    data = transaction.data(operation.table)
    uuid = _uuid_of_insert(transaction, data, operation)
    columns = _validate_columns(transaction, data, operation.row)
    for name, error in data.unfit_defaults.items():
        if name not in columns:
            raise error
    values = {**data.defaults, **columns}
    row = make(data.table, uuid, values.values(), transaction.version)
    transaction.put(data, uuid, row)
    return Result(uuid=uuid)


def _uuid_of_insert(transaction: Transaction, data: TableData, operation: Insert) -> str:
    name = operation.uuid_name
    uuid = operation.uuid
    if uuid is not None:
        _must_be_new(transaction, data, uuid)
    if name is None:
        return uuid or transaction.new_uuid()
    if name in transaction.named:
        details = 'This "uuid-name" appeared on an earlier "insert" operation.'
        raise OvsdbError("duplicate uuid-name", details, syntax=f'"{name}"')
    transaction.named.add(name)
    if uuid is not None:
        transaction.names[name] = uuid
    return transaction.resolve(name)


def _must_be_new(transaction: Transaction, data: TableData, uuid: str) -> None:
    if uuid in data.rows or uuid in transaction.before.get(data.schema.name, ()):
        details = (
            "This UUID would duplicate a UUID already present within the table or deleted within the same transaction."
        )
        raise OvsdbError("duplicate uuid", details, syntax=f'"{uuid}"')


def _insert_rows(transaction: Transaction, operation: InsertRows) -> Result:
    table = operation.table
    version = transaction.version
    data = transaction.data(table)
    rows = {uuid: make(table, uuid, values, version) for uuid, values in operation.rows}
    touched = transaction.before.get(data.schema.name, {})
    duplicates = (rows.keys() & data.rows.keys()) | (rows.keys() & touched.keys())
    if duplicates:
        _must_be_new(transaction, data, min(duplicates))
    assert len(rows) == len(operation.rows), "each row has a uuid of its own"
    transaction.add(data, rows)
    return Result(count=len(rows))


def _validate_columns(transaction: Transaction, data: TableData, columns: Mapping[str, Any]) -> Mapping[str, Any]:
    """Validate an operation's column values and resolve their named uuids, unless parsing the JSON has done that."""
    if transaction.from_json:
        return columns
    plain = data.plain
    settlers = data.settlers
    resolve = transaction.resolve
    settled = dict(columns)
    for name, value in columns.items():
        if type(value) is not plain.get(name):
            if name not in settlers:
                raise OvsdbError("unknown column", f"No column {name} in table {data.schema.name}.")
            settled[name] = settlers[name](value, resolve)
    return settled


def _matching_rows(transaction: Transaction, data: TableData, where: Sequence[Condition]) -> list[Table]:
    if transaction.from_json:
        return data.matching(where)
    return data.matching([settle_condition(data.table, condition, transaction.resolve) for condition in where])


def _select(transaction: Transaction, operation: Select) -> Result:
    data = transaction.data(operation.table)
    columns = ("_uuid", "_version", *data.schema.columns) if operation.columns is None else operation.columns
    rows = _matching_rows(transaction, data, operation.where)
    if operation.sort:
        rows = sorted(rows, key=lambda row: [sort_key(value) for value in picked(row, operation.sort).values()])
    values = fetcher([ATTRIBUTE.get(name, name) for name in columns])
    # The same as `dict(zip(columns, values(row)))` for each row, but the loop runs in C.
    selected = [*map(dict, map(zip, repeat(columns), map(values, rows)))]
    if operation.columns is not None and "_uuid" not in columns:
        # Rows that are equal in the requested columns are returned once (RFC 7047 5.2.2).
        selected = [*{repr(row): row for row in selected}.values()]
    return Result(rows=tuple(selected))


def sort_key(value: Any) -> Any:
    """A sort key for a column's values: smaller sets and maps first, then by their elements."""
    if isinstance(value, dict):
        return len(value), tuple(value.items())
    if isinstance(value, tuple):
        return len(value), value
    return (0, ()) if value is None else (1, (value,))


def picked(row: Table, columns: Sequence[str]) -> dict[str, Any]:
    """These columns of a row, which may include `_uuid` and `_version`."""
    return {name: getattr(row, ATTRIBUTE.get(name, name)) for name in columns}


def _update(transaction: Transaction, operation: Update) -> Result:
    data = transaction.data(operation.table)
    if not data.immutable.isdisjoint(operation.row):
        name = next(name for name in operation.row if name in data.immutable)
        raise OvsdbError("constraint violation", f"Cannot update immutable column {name} in table {data.schema.name}.")
    columns = _validate_columns(transaction, data, operation.row)
    rows = _matching_rows(transaction, data, operation.where)
    for row in rows:
        _change(transaction, data, row, columns)
    return Result(count=len(rows))


def _change(transaction: Transaction, data: TableData, row: Table, columns: Mapping[str, Any]) -> None:
    """Replace the row if a column differs; unchanged columns keep their objects."""
    different = {name: value for name, value in columns.items() if getattr(row, name) != value}
    if different:
        transaction.put(data, row.uuid, replaced(row, different, transaction.version))


def _mutate(transaction: Transaction, operation: Mutate) -> Result:
    data = transaction.data(operation.table)
    mutations = operation.mutations
    if not transaction.from_json:
        mutations = [settle_mutation(data.table, mutation, transaction.resolve) for mutation in mutations]
    types = {mutation.column: mutable_column(data.table, mutation.column).type for mutation in mutations}
    rows = _matching_rows(transaction, data, operation.where)
    for row in rows:
        columns: dict[str, Any] = {}
        for mutation in mutations:
            name = mutation.column
            value = columns[name] if name in columns else getattr(row, name)
            columns[name] = mutated(types[name], value, mutation)
        _change(transaction, data, row, columns)
    return Result(count=len(rows))


def _delete(transaction: Transaction, operation: Delete) -> Result:
    data = transaction.data(operation.table)
    rows = _matching_rows(transaction, data, operation.where)
    for row in rows:
        transaction.put(data, row.uuid, None)
    return Result(count=len(rows))


def _wait(transaction: Transaction, operation: Wait) -> Result:
    data = transaction.data(operation.table)
    columns = tuple(data.schema.columns) if operation.columns is None else operation.columns
    actual = [picked(row, columns) for row in _matching_rows(transaction, data, operation.where)]
    expected = [_expected_row(transaction, data, row, columns) for row in operation.rows]
    # Compare as sets, so that rows that are equal in these columns count once, as in a `select`.
    are_equal = set(map(_hashable, actual)) == set(map(_hashable, expected))
    must_be_equal = operation.until == "=="
    if are_equal == must_be_equal:
        return NOTHING

    if operation.timeout_ms is None or transaction.elapsed_ms < operation.timeout_ms:
        raise MustWait
    if not operation.timeout_ms:
        raise OvsdbError("timed out", '"where" clause test failed')
    waited_ms = operation.timeout_ms if transaction.elapsed_ms == float("inf") else int(transaction.elapsed_ms)
    raise OvsdbError("timed out", f'"wait" timed out after {waited_ms} ms')


def _expected_row(
    transaction: Transaction, data: TableData, row: Mapping[str, Any], columns: Sequence[str]
) -> dict[str, Any]:
    """The `columns` of a row in a `wait` operation. Missing ones have their defaults, except `_uuid` and `_version`."""
    ordinary = {name: value for name, value in row.items() if name not in ATTRIBUTE}
    values = {**data.defaults, **_validate_columns(transaction, data, ordinary)}
    return {name: row.get(name) if name in ATTRIBUTE else values[name] for name in columns}


def _hashable(row: Mapping[str, Any]) -> tuple[Any, ...]:
    return tuple(frozenset(value.items()) if isinstance(value, dict) else value for value in row.values())


def _commit(transaction: Transaction, operation: Commit) -> Result:
    transaction.durable = transaction.durable or operation.durable
    return NOTHING


def _abort(transaction: Transaction, operation: Abort) -> Result:
    raise OvsdbError("aborted", "aborted by request")


def _comment(transaction: Transaction, operation: Comment) -> Result:
    transaction.comments.append(operation.comment)
    return NOTHING


def _assert(transaction: Transaction, operation: Assert) -> Result:
    if not transaction.holds_lock(operation.lock):
        raise OvsdbError("not owner", f"Asserted lock {operation.lock} not held.")
    return NOTHING


_EXECUTE: dict[type, Callable[[Transaction, Any], Result]] = {
    Insert: _insert, InsertRows: _insert_rows, Select: _select, Update: _update, Mutate: _mutate, Delete: _delete,
    Wait: _wait, Commit: _commit, Abort: _abort, Comment: _comment, Assert: _assert,
}  # fmt: skip
