"""Operations and their results as JSON (RFC 7047 4.1.3 and 5.2): a server parses operations and writes results, a
client does the reverse.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache
from typing import Any

import msgspec

from pyovn.ovsdb.data.atom import IDENTIFIER, UUID, Resolve, syntax_error
from pyovn.ovsdb.data.batch import MIN_ROWS, encoded_values, in_batches
from pyovn.ovsdb.data.condition import (
    ALWAYS,
    EVERYWHERE,
    NEVER,
    UUID_COLUMN,
    column_of,
    compared_type,
    condition_from_json,
)
from pyovn.ovsdb.data.members import check_members, refused
from pyovn.ovsdb.data.mutation import mutation_from_json, operand_type
from pyovn.ovsdb.data.schema import Type
from pyovn.ovsdb.data.value import AS_IS, from_json, to_json, writer
from pyovn.ovsdb.engine.database import Database, Outcome
from pyovn.ovsdb.engine.tabledata import TableData
from pyovn.ovsdb.engine.transaction import Transaction
from pyovn.ovsdb.errors import error_from_json
from pyovn.ovsdb.operation import (
    Abort,
    Assert,
    Comment,
    Commit,
    Condition,
    Delete,
    Insert,
    InsertRows,
    Mutate,
    Mutation,
    Operation,
    Result,
    Select,
    Update,
    Wait,
)
from pyovn.ovsdb.row import Table, table_schema

MEMBERS: dict[str, tuple[dict[str, str], dict[str, str]]] = {
    "insert": ({"table": "id", "row": "object"}, {"uuid-name": "id", "uuid": "string"}),
    "select": ({"table": "id", "where": "array"}, {"columns": "array", "sort": "array"}),
    "update": ({"table": "id", "where": "array", "row": "object"}, {}),
    "mutate": ({"table": "id", "where": "array", "mutations": "array"}, {}),
    "delete": ({"table": "id", "where": "array"}, {}),
    "wait": (
        {"table": "id", "where": "array", "until": "string", "rows": "array"},
        {"columns": "array", "timeout": "integer"},
    ),
    "commit": ({"durable": "boolean"}, {}),
    "abort": ({}, {}),
    "comment": ({"comment": "string"}, {}),
    "assert": ({"lock": "id"}, {}),
}
"""The required and optional members of each operation, with their types."""

USUAL: dict[str, dict[str, type]] = {
    "insert": {"table": str, "row": dict},
    "update": {"table": str, "where": list, "row": dict},
    "mutate": {"table": str, "where": list, "mutations": list},
    "delete": {"table": str, "where": list},
    "select": {"table": str, "where": list, "columns": list},
    "wait": {"table": str, "where": list, "until": str, "rows": list, "columns": list, "timeout": int},
}
"""The members that each operation usually has. An operation with exactly these members (plus `uuid` or `uuid-name` for
an insertion) skips `check_members`, which is much slower.
"""


def transact_json(database: Database, operations: Sequence[Any], **session: Any) -> list[Any] | None:
    """Run the operations of a `transact` request (without the database's name) and return the result; None if it has to
    wait. `session` has the client's details for `Database.transact`: `elapsed_ms`, `holds_lock`.
    """
    total = len(operations)

    def parse(transaction: Transaction, given: Any, position: int) -> Operation:
        return operation_from_json(transaction.tables, given, transaction.resolve, (position + 1, total))

    outcome = database.transact(operations, parse=parse, **session)
    return None if outcome is None else outcome_to_json(database, operations, outcome)


def outcome_to_json(database: Database, operations: Sequence[Any], outcome: Outcome) -> list[Any]:
    """The result array of RFC 7047 4.1.3: null for operations that did not run, and one more element for an error at
    commit.
    """
    answer: list[Any] = []
    for position, result in enumerate(outcome.results):
        if result.uuid is not None:
            answer.append({"uuid": ["uuid", result.uuid]})
        elif result.count is not None:
            answer.append({"count": result.count})
        elif result.rows is not None:
            data = database.tables[operations[position]["table"]]
            answer.append({"rows": _rows_to_json(data, result.rows)})
        else:
            answer.append({})
    if outcome.error is not None:
        answer.append(outcome.error.to_json())
    answer.extend([None] * (len(operations) - len(answer)))
    return answer


def _rows_to_json(data: TableData, rows: Sequence[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """Convert rows that have the same columns to JSON.

    Large results are converted column by column, skipping columns that need no conversion.
    """
    if len(rows) < MIN_ROWS:
        return [row_to_json(data, row) for row in rows]
    converted = [*map(dict, rows)]
    for name in rows[0]:
        column = data.schema.columns.get(name)
        if column is None or not (column.type.is_scalar and column.type.key.kind in AS_IS):
            write = data.writers.get(name, _uuid_to_json)
            for row in converted:
                row[name] = write(row[name])
    return converted


def _uuid_to_json(uuid: str) -> list[str]:
    return ["uuid", uuid]


def row_to_json(data: TableData, columns: Mapping[str, Any]) -> dict[str, Any]:
    """A <row>, possibly with `_uuid` and `_version`."""
    writers = data.writers
    return {name: writers[name](value) if name in writers else ["uuid", value] for name, value in columns.items()}


# The server's side: parsing operations from JSON


def operation_from_json(
    tables: Mapping[str, TableData], given: Any, resolve: Resolve, which: tuple[int, int]
) -> Operation:
    """Parse one <operation>; `resolve` returns the uuids of named rows.

    `which` is (position from 1, number of operations), for error messages.
    """
    kind = given.get("op") if type(given) is dict else None
    if type(kind) is str and kind in USUAL and _is_usual(given, USUAL[kind]):
        data = tables.get(given["table"])
        if data is not None:
            return _PARSE[kind](given, data, resolve)
    return _checked_operation(tables, given, resolve, f"ovsdb operation {which[0]} of {which[1]}")


def _is_usual(given: dict[str, Any], members: dict[str, type]) -> bool:
    for name, type_ in members.items():
        if type(given.get(name)) is not type_:
            return False
    if len(given) == len(members) + 1:
        return True
    label = given.get("uuid-name")
    is_named = type(given.get("uuid")) is str or (type(label) is str and IDENTIFIER.match(label) is not None)
    return is_named and given["op"] == "insert" and len(given) == len(members) + 2


def _checked_operation(tables: Mapping[str, TableData], given: Any, resolve: Resolve, what: str) -> Operation:
    kind = given.get("op") if type(given) is dict else None
    if type(kind) is not str:
        check_members(given, what, {"op": "string"}, {})
    if kind not in MEMBERS:
        raise refused(given, what, f'No operation "{kind}"')
    required, optional = MEMBERS[kind]
    check_members(given, what, {"op": "string", **required}, optional)
    data = tables.get(given.get("table", ""))
    if data is None and "table" in required:
        raise refused(given, what, f"No table named {given['table']}.")
    return _PARSE[kind](given, data, resolve)


def columns_from_json(data: TableData, given: Mapping[str, Any], resolve: Resolve) -> dict[str, Any]:
    """A <row> as typed values; `_uuid` and `_version` are parsed and ignored."""
    columns: dict[str, Any] = {}
    readers = data.readers
    for name, value in given.items():
        if name in readers:
            columns[name] = readers[name](value, resolve)
        else:
            column = column_of(data.schema, name)
            if column is None:
                raise syntax_error(dict(given), f"No column {name} in table {data.schema.name}.", "unknown column")
            from_json(column.type, value, resolve)
    return columns


def column_names(data: TableData, given: list[Any]) -> tuple[str, ...]:
    """Check that a request's column names exist and are distinct, and return them."""
    if not all(type(name) is str for name in given) or len(set(given)) != len(given):
        raise syntax_error(given, "array of distinct column names expected")
    for name in given:
        if column_of(data.schema, name) is None:
            raise syntax_error(given, f"{name} is not a valid column name")
    return tuple(given)


def where_from_json(data: TableData, given: list[Any], resolve: Resolve) -> list[Condition]:
    return [condition_from_json(data.table, condition, resolve) for condition in given]


def _insert(given: dict[str, Any], data: TableData, resolve: Resolve) -> Insert:
    uuid = given.get("uuid")
    if uuid is not None:
        if not UUID.match(uuid):
            raise syntax_error(uuid, "bad uuid")
        uuid = uuid.lower()
    return Insert(data.table, columns_from_json(data, given["row"], resolve), given.get("uuid-name"), uuid)


def _select(given: dict[str, Any], data: TableData, resolve: Resolve) -> Select:
    columns = column_names(data, given["columns"]) if "columns" in given else None
    return Select(
        data.table, where_from_json(data, given["where"], resolve), columns, column_names(data, given.get("sort", []))
    )


def _update(given: dict[str, Any], data: TableData, resolve: Resolve) -> Update:
    row = columns_from_json(data, given["row"], resolve)
    if not data.immutable.isdisjoint(given["row"]):
        name = next(name for name in given["row"] if name in data.immutable)
        raise syntax_error(
            given, f"Cannot update immutable column {name} in table {data.schema.name}.", "constraint violation"
        )
    return Update(data.table, where_from_json(data, given["where"], resolve), row)


def _mutate(given: dict[str, Any], data: TableData, resolve: Resolve) -> Mutate:
    mutations = [mutation_from_json(data.table, mutation, resolve) for mutation in given["mutations"]]
    return Mutate(data.table, where_from_json(data, given["where"], resolve), mutations)


def _delete(given: dict[str, Any], data: TableData, resolve: Resolve) -> Delete:
    return Delete(data.table, where_from_json(data, given["where"], resolve))


def _wait(given: dict[str, Any], data: TableData, resolve: Resolve) -> Wait:
    if given["until"] not in ("==", "!="):
        raise syntax_error(given["until"], '"until" must be "==" or "!="')
    if given.get("timeout", 0) < 0:
        raise syntax_error(given["timeout"], "timeout must be nonnegative")
    columns = column_names(data, given["columns"]) if "columns" in given else None
    where = where_from_json(data, given["where"], resolve)
    rows = [_waited_row(data, row, resolve) for row in given["rows"]]
    return Wait(data.table, where, columns, rows, given["until"], given.get("timeout"))


def _waited_row(data: TableData, given: Any, resolve: Resolve) -> dict[str, Any]:
    if type(given) is not dict:
        raise syntax_error(given, "object expected")
    row = columns_from_json(data, given, resolve)
    if "_uuid" in given:
        row["_uuid"] = from_json(UUID_COLUMN.type, given["_uuid"], resolve)
    return row


_PARSE: dict[str, Callable[[dict[str, Any], Any, Resolve], Operation]] = {
    "insert": _insert,
    "select": _select,
    "update": _update,
    "mutate": _mutate,
    "delete": _delete,
    "wait": _wait,
    "commit": lambda given, data, resolve: Commit(given["durable"]),
    "abort": lambda given, data, resolve: Abort(),
    "comment": lambda given, data, resolve: Comment(given["comment"]),
    "assert": lambda given, data, resolve: Assert(given["lock"]),
}


# The client's side: encoding operations and parsing their results


def operations_to_json(operations: Iterable[Operation]) -> list[dict[str, Any]]:
    """Operations as a client sends them; `InsertRows` becomes one <operation> per row."""
    return [
        operation_to_json(one)
        for operation in operations
        for one in (operation.inserts() if isinstance(operation, InsertRows) else (operation,))
    ]


def encodable_operations(operations: Iterable[Operation]) -> list[Any]:
    """Like `operations_to_json`, but only for passing to the JSON encoder: each batch of an `InsertRows` becomes one
    pre-encoded element.
    """
    parts: list[Any] = []
    for operation in operations:
        if not isinstance(operation, InsertRows):
            parts.append(operation_to_json(operation))
            continue
        insertion = b'{"op":"insert","table":"%b","uuid":"%%b","row":%%b}' % operation.table.__table__.encode()
        for rows in in_batches(operation.rows):
            texts = encoded_values(operation.table, [values for _, values in rows])
            parts.append(
                msgspec.Raw(b",".join([insertion % (uuid.encode(), text) for (uuid, _), text in zip(rows, texts)]))
            )
    return parts


def operation_to_json(operation: Operation) -> dict[str, Any]:
    """One <operation> as a client sends it; a `Named` value becomes `["named-uuid", …]`."""
    match operation:
        case Insert(table, row, uuid_name, uuid):
            answer = {"op": "insert", "table": table.__table__, "row": _columns_to_json(table, row)}
            return answer | ({"uuid-name": uuid_name} if uuid_name else {}) | ({"uuid": uuid} if uuid else {})
        case Select(table, where, columns, sort):
            answer = {"op": "select", **_where(table, where)} | ({"sort": list(sort)} if sort else {})
            return answer if columns is None else answer | {"columns": list(columns)}
        case Update(table, where, row):
            return {"op": "update", **_where(table, where), "row": _columns_to_json(table, row)}
        case Mutate(table, where, mutations):
            return {
                "op": "mutate",
                **_where(table, where),
                "mutations": [_mutation_to_json(table, each) for each in mutations],
            }
        case Delete(table, where):
            return {"op": "delete", **_where(table, where)}
        case Wait():
            return _wait_to_json(operation)
        case Commit(durable):
            return {"op": "commit", "durable": durable}
        case Abort():
            return {"op": "abort"}
        case Comment(comment):
            return {"op": "comment", "comment": comment}
        case Assert(lock):
            return {"op": "assert", "lock": lock}
        case InsertRows():
            raise AssertionError("InsertRows is several operations; use operations_to_json")


def _wait_to_json(operation: Wait) -> dict[str, Any]:
    rows = [_columns_to_json(operation.table, row) for row in operation.rows]
    answer = {"op": "wait", **_where(operation.table, operation.where), "until": operation.until, "rows": rows}
    if operation.columns is not None:
        answer["columns"] = list(operation.columns)
    if operation.timeout_ms is not None:
        answer["timeout"] = operation.timeout_ms
    return answer


def _columns_to_json(table: type[Table], row: Mapping[str, Any]) -> dict[str, Any]:
    writers = _writers(table)
    return {name: writers[name](value) for name, value in row.items()}


@lru_cache(1024)
def _writers(table: type[Table]) -> dict[str, Callable[[Any], Any]]:
    return {name: writer(column.type) for name, column in {**table_schema(table).columns, **EVERYWHERE}.items()}


def _type_of(schema: Any, name: str) -> Type:
    column = column_of(schema, name)
    assert column is not None, f"no column {name} in {schema.name}"
    return column.type


def _where(table: type[Table], where: Iterable[Condition]) -> dict[str, Any]:
    return {"table": table.__table__, "where": [condition_to_json(table, condition) for condition in where]}


def condition_to_json(table: type[Table], condition: Condition) -> Any:
    """Encode a <condition>."""
    if condition in (ALWAYS, NEVER):
        return condition == ALWAYS
    if type(condition.value) is str and condition.function == "==":
        return [condition.column, "==", _atom_writer(table, condition.column)(condition.value)]
    column = column_of(table_schema(table), condition.column)
    assert column is not None, f"no column {condition.column} in {table.__table__}"
    type_ = compared_type(column, condition.function)
    value = condition.value
    if type_.is_set and not isinstance(value, tuple | list | set | frozenset):
        value = () if value is None else (value,)
    return [condition.column, condition.function, to_json(type_, tuple(value) if type_.is_set else value)]


@lru_cache(1024)
def _atom_writer(table: type[Table], column: str) -> Callable[[Any], Any]:
    return writer(Type(_type_of(table_schema(table), column).key))


def _mutation_to_json(table: type[Table], mutation: Mutation) -> list[Any]:
    column = table_schema(table).columns[mutation.column]
    type_ = operand_type(column, mutation.mutator)
    value = mutation.value
    if isinstance(value, dict):
        type_ = column.type
    elif type_.is_set and not isinstance(value, tuple | list | set | frozenset):
        value = (value,)
    return [mutation.column, mutation.mutator, to_json(type_, tuple(value) if type_.is_set else value)]


def outcome_from_json(operations: Sequence[Operation], answer: Sequence[Any]) -> Outcome:
    """Parse the result of a `transact` request. An `InsertRows` gets one result per row."""
    results: list[Result] = []
    for operation in operations:
        count = len(operation.rows) if isinstance(operation, InsertRows) else 1
        answers = answer[len(results) : len(results) + count]
        if isinstance(operation, InsertRows) and 0 < count == len(answers) and "uuid" in (answers[-1] or ()):
            # The last row was inserted, so all were. Build the results from the known uuids instead of decoding them.
            results += [Result(uuid) for uuid, _ in operation.rows]
            continue
        for result_json in answers:
            if result_json is None or "error" in result_json:
                return Outcome(results, None if result_json is None else error_from_json(result_json))
            results.append(_result_from_json(operation, result_json))
    at_commit = answer[len(results)] if len(answer) > len(results) else None
    return Outcome(results, error_from_json(at_commit) if at_commit and "error" in at_commit else None)


def _result_from_json(operation: Operation, result_json: Mapping[str, Any]) -> Result:
    if "uuid" in result_json:
        return Result(uuid=result_json["uuid"][1])
    if "count" in result_json:
        return Result(count=result_json["count"])
    if "rows" in result_json and isinstance(operation, Select):
        schema = table_schema(operation.table)
        return Result(
            rows=tuple(
                {name: from_json(_type_of(schema, name), value) for name, value in row.items()}
                for row in result_json["rows"]
            )
        )
    return Result()
