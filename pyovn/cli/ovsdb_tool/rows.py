"""The commands of `ovsdb-tool` that read or write a database's rows."""

from __future__ import annotations

import contextlib
import logging
from collections.abc import Callable, Sequence
from typing import Any

from pyovn.cli.ovsdb_log import cluster_log_lines, log_lines
from pyovn.cli.ovsdb_tool.files import file_data, schema_at
from pyovn.cli.ovsdb_tool.invocation import PROGRAM, RELEASE, Invocation, UsageError, db_of, print_line
from pyovn.ovsdb.data.atom import compact as compact_json
from pyovn.ovsdb.data.atom import syntax_error
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.engine.transaction import Transaction
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Operation
from pyovn.ovsdb.protocol.nesting import parse_limited
from pyovn.ovsdb.protocol.wire import operation_from_json, outcome_to_json
from pyovn.ovsdb.serving.rbac import Actor, check_allowed
from pyovn.ovsdb.storage.cluster_log import cluster_records
from pyovn.ovsdb.storage.database_file import (
    converted,
    create_file,
    load,
    lock_file,
    open_file,
    write_over,
)
from pyovn.ovsdb.storage.file_head import CLUSTER_MAGIC
from pyovn.ovsdb.storage.log import records
from pyovn.ovsdb.storage.record import snapshot

log = logging.getLogger("ovsdb_tool")


def loaded(invocation: Invocation, path: str) -> Database:
    database, contents = load(invocation.world, path)
    _warn(contents.warning)
    return database


def _warn(warning: str | None) -> None:
    """Log the warning, if any, that an incomplete record at the end of the file is ignored. No server can have
    acknowledged that record.
    """
    if warning:
        log.warning("%s", warning)


def create(invocation: Invocation, operands: Sequence[str]) -> int:
    """Create an empty database."""
    create_file(invocation.world, db_of(invocation, operands), schema_at(invocation, operands, 1))
    return 0


def compact(invocation: Invocation, operands: Sequence[str]) -> int:
    """Compact a database in place or to another file."""
    return _rewrite(invocation, db_of(invocation, operands), operands[1:], lambda database: (database, "compacted"))


def convert(invocation: Invocation, operands: Sequence[str]) -> int:
    """Convert a database to another schema, in place or to another file."""
    schema = schema_at(invocation, operands, 1)
    return _rewrite(
        invocation,
        db_of(invocation, operands),
        operands[2:],
        lambda database: (converted(database, schema, invocation.world), "converted"),
    )


def _rewrite(
    invocation: Invocation, path: str, target: Sequence[str], change: Callable[[Database], tuple[Database, str]]
) -> int:
    world = invocation.world
    with contextlib.ExitStack() as stack:
        file = open_file(world, path)
        stack.callback(file.close)
        _warn(file.warning)
        database, done = change(file.database)
        data = snapshot(database, world.now_ms(), f"{done} by {PROGRAM} {RELEASE}")
        other = world.storage.real_path(target[0]) if target else file.path
        if other != file.path:
            stack.callback(lock_file(world.storage, other))
        write_over(world.storage, other, data)
    return 0


def query(invocation: Invocation, operands: Sequence[str]) -> int:
    """Run a transaction and print its results without changing the file."""
    request = _request(operands[-1])
    database = loaded(invocation, db_of(invocation, operands[:-1]))
    return print_line(invocation, _answer(database, request, invocation.role))


def transact(invocation: Invocation, operands: Sequence[str]) -> int:
    """Run a transaction, print its results and write its changes."""
    request = _request(operands[-1])
    file = open_file(invocation.world, db_of(invocation, operands[:-1]))
    try:
        _warn(file.warning)
        answer = _answer(file.database, request, invocation.role)
        file.log.sync()
    finally:
        file.close()
    return print_line(invocation, answer)


def _request(text: str) -> Any:
    try:
        return parse_limited(text)
    except ValueError as error:
        raise UsageError(f'"{text}": {error}') from None


def _answer(database: Database, request: Any, role: str) -> str:
    """The results of a transaction run with this RBAC role ("" for none), as a line of JSON."""
    if type(request) is not list:
        return compact_json(syntax_error(request, "array expected").to_json())
    if not request or request[0] != database.schema.name:
        return compact_json(syntax_error(request, "database name expected as first parameter").to_json())
    operations = request[1:]
    actor = Actor(role=role)

    def parse(transaction: Transaction, given: Any, position: int) -> Operation:
        operation = operation_from_json(transaction.tables, given, transaction.resolve, (position + 1, len(operations)))
        check_allowed(transaction.tables, operation, actor)
        return operation

    outcome = database.transact(operations, parse=parse, elapsed_ms=0)
    if outcome is None:
        return compact_json([OvsdbError("not supported", "triggers not supported").to_json()])
    return compact_json(outcome_to_json(database, operations, outcome))


def show_log(invocation: Invocation, operands: Sequence[str]) -> int:
    """Print the records of a file."""
    path = db_of(invocation, operands)
    data = file_data(invocation, path)
    if data.startswith(CLUSTER_MAGIC):
        lines = cluster_log_lines(cluster_records(data, path), invocation.more)
    else:
        lines = log_lines((record for record, _ in records(data, path)), invocation.more)
    for line in lines:
        invocation.out.write(f"{line}\n")
    return 0
