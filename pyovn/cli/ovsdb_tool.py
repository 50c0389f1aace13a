"""`ovsdb-tool`: create, inspect, change, compact and convert database files (ovsdb-tool(1)).

It works on files without a server; files in use by a server can be read but not written.
"""

from __future__ import annotations

import contextlib
import json
import logging
import operator
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, TextIO

from pyovn.cli.options import LOGGING, Option
from pyovn.cli.ovsdb_log import cluster_log_lines, log_lines
from pyovn.ovsdb.data.atom import IDENTIFIER, UUID, syntax_error
from pyovn.ovsdb.data.atom import compact as compact_json
from pyovn.ovsdb.data.schema import DatabaseSchema, canonical
from pyovn.ovsdb.data.schema_json import VERSION, schema_from_json
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.engine.transaction import Transaction
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Operation
from pyovn.ovsdb.protocol.wire import operation_from_json, outcome_to_json
from pyovn.ovsdb.serving.rbac import Actor, check_allowed
from pyovn.ovsdb.storage.cluster_file import (
    check_address,
    create_cluster,
    database_in,
    join_cluster,
    read_header,
    standalone_file,
)
from pyovn.ovsdb.storage.cluster_log import ClusterLog, cluster_records, contradictions
from pyovn.ovsdb.storage.database_file import (
    World,
    converted,
    create_file,
    io_error,
    load,
    lock_file,
    open_file,
    read_schema,
    write_new,
    write_over,
)
from pyovn.ovsdb.storage.log import CLUSTER_MAGIC, MAGIC, decode, records
from pyovn.ovsdb.storage.record import snapshot

log = logging.getLogger("ovsdb_tool")

MIN_ELECTION_MS = 100
MAX_ELECTION_MS = 600_000

PROGRAM = "ovsdb-tool"
RELEASE = "3.7.0"


class UsageError(Exception):
    """The command line, or a file that it names, is invalid. The exception's text is the complete message."""


class _NotKnownYet(Exception):
    """The requested value is not in the file yet, because the server has not joined its cluster."""


@dataclass(frozen=True, slots=True)
class Invocation:
    """The context of a command: storage, output, default files and options (detail of `show-log`, cluster id, RBAC
    role, election timer).
    """

    world: World
    out: TextIO
    default_db: str
    default_schema: str
    schemas: Callable[[str], DatabaseSchema | None]
    more: int = 0
    cluster: str = ""
    role: str = ""
    election_timer: str = ""


@dataclass(frozen=True, slots=True)
class Command:
    """A command: its function, which returns the exit status, and its operands for the help text."""

    run: Callable[[Invocation, Sequence[str]], int]
    usage: str
    min_args: int
    max_args: int
    help: str = ""


def run(argv: Sequence[str], invocation: Invocation, err: TextIO) -> int:
    """Run a command line without options; returns the exit status."""
    try:
        if not argv:
            raise UsageError("missing command name; use --help for help")
        name, operands = argv[0], argv[1:]
        command = COMMANDS.get(name)
        if command is None:
            raise UsageError(f"unknown command '{name}'; use --help for help")
        if len(operands) < command.min_args:
            raise UsageError(f"'{name}' command requires at least {command.min_args} arguments")
        if len(operands) > command.max_args:
            raise UsageError(f"'{name}' command takes at most {command.max_args} arguments")
        return command.run(invocation, operands)
    except _NotKnownYet as error:
        err.write(f"{error}\n")
        return 2
    except (UsageError, OvsdbError) as error:
        err.write(f"{PROGRAM}: {error}\n")
        return 1


def _db(invocation: Invocation, operands: Sequence[str]) -> str:
    return operands[0] if operands else invocation.default_db


def _read_schema(invocation: Invocation, path: str) -> DatabaseSchema:
    """The schema in a file; if the file does not exist, the built-in schema with that file name."""
    try:
        text = invocation.world.storage.read(path)
    except OSError as error:
        known = invocation.schemas(path)
        if isinstance(error, FileNotFoundError) and known is not None:
            return known
        raise UsageError(
            f'failed to read schema: "{path}" could not be read as JSON (error opening "{path}": {error.strerror})'
        ) from None
    try:
        given = json.loads(text)
    except (ValueError, RecursionError) as error:
        raise UsageError(f'failed to read schema: "{path}" could not be read as JSON ({error})') from None
    try:
        return schema_from_json(given)
    except OvsdbError as error:
        raise OvsdbError(
            error.tag, f'failed to parse "{path}" as ovsdb schema: {error.details}', syntax=error.syntax
        ) from None


def _schema_at(invocation: Invocation, operands: Sequence[str], position: int) -> DatabaseSchema:
    return _read_schema(invocation, operands[position] if len(operands) > position else invocation.default_schema)


def _schema_of(invocation: Invocation, path: str) -> DatabaseSchema:
    """The schema of a database file."""
    return read_schema(invocation.world.storage, path)


def _loaded(invocation: Invocation, path: str) -> Database:
    database, contents = load(invocation.world, path)
    _warn(contents.warning)
    return database


def _warn(warning: str | None) -> None:
    """Log the warning, if any, that an incomplete record at the end of the file is ignored. No server can have
    acknowledged that record.
    """
    if warning:
        log.warning("%s", warning)


def _print(invocation: Invocation, line: str) -> int:
    invocation.out.write(f"{line}\n")
    return 0


def create(invocation: Invocation, operands: Sequence[str]) -> int:
    """Create an empty database."""
    create_file(invocation.world, _db(invocation, operands), _schema_at(invocation, operands, 1))
    return 0


def compact(invocation: Invocation, operands: Sequence[str]) -> int:
    """Compact a database in place or to another file."""
    return _rewrite(invocation, _db(invocation, operands), operands[1:], lambda database: (database, "compacted"))


def convert(invocation: Invocation, operands: Sequence[str]) -> int:
    """Convert a database to another schema, in place or to another file."""
    schema = _schema_at(invocation, operands, 1)
    return _rewrite(
        invocation,
        _db(invocation, operands),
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


def needs_conversion(invocation: Invocation, operands: Sequence[str]) -> int:
    """Print whether a database's schema differs from the one in a file."""
    held = _schema_of(invocation, _db(invocation, operands))
    same = canonical(held) == canonical(_schema_at(invocation, operands, 1))
    return _print(invocation, "no" if same else "yes")


def _about_db(what: Callable[[DatabaseSchema], str]) -> Callable[[Invocation, Sequence[str]], int]:
    return lambda invocation, operands: _print(invocation, what(_schema_of(invocation, _db(invocation, operands))))


def _about_schema(what: Callable[[DatabaseSchema], str]) -> Callable[[Invocation, Sequence[str]], int]:
    return lambda invocation, operands: _print(invocation, what(_schema_at(invocation, operands, 0)))


def _is(magic: bytes) -> Callable[[Invocation, Sequence[str]], int]:
    """Build a command that exits with status 0 if the file begins with `magic`, and with 2 if it has the other database
    format.
    """

    def check(invocation: Invocation, operands: Sequence[str]) -> int:
        data = _first_bytes(invocation, operands[0])
        return 0 if data.startswith(magic) else 2

    return check


def _first_bytes(invocation: Invocation, path: str) -> bytes:
    try:
        data = invocation.world.storage.read(path)
    except OSError as error:
        raise OvsdbError("I/O error", f"{path}: open failed", io_error=error.strerror) from None
    if not data.startswith((MAGIC, CLUSTER_MAGIC)):
        raise OvsdbError("ovsdb error", f"{path}: unexpected file format")
    return data


def db_name(invocation: Invocation, operands: Sequence[str]) -> int:
    """Print the name of a standalone or clustered database."""
    path = _db(invocation, operands)
    data = _first_bytes(invocation, path)
    clustered = data.startswith(CLUSTER_MAGIC)
    return _print(invocation, str(read_header(data, path)["name"]) if clustered else _schema_of(invocation, path).name)


def _about_cluster(member: str) -> Callable[[Invocation, Sequence[str]], int]:
    """Build a command that prints a field of a clustered database's header, and exits with status 2 if the field is not
    known yet.
    """

    def show(invocation: Invocation, operands: Sequence[str]) -> int:
        (path,) = operands
        data = _first_bytes(invocation, path)
        if not data.startswith(CLUSTER_MAGIC):
            raise UsageError(f"{path}: not a clustered database")
        header = read_header(data, path)
        if member not in header:
            raise _NotKnownYet(f"{path}: cluster ID not yet known")
        return _print(invocation, str(header[member]))

    return show


def create_first(invocation: Invocation, operands: Sequence[str]) -> int:
    """Create the file of a cluster's first server from a schema or a database."""
    path, contents, address = operands
    election_ms = 0
    if invocation.election_timer:
        election_ms = int(invocation.election_timer) if invocation.election_timer.isdecimal() else 0
        if not MIN_ELECTION_MS <= election_ms <= MAX_ELECTION_MS:
            range_ = f"between {MIN_ELECTION_MS} and {MAX_ELECTION_MS}"
            raise OvsdbError("ovsdb error", f"election timer must be {range_}, in msec.")
    data = _schema_and_rows(invocation, contents)
    check_address(address)
    create_cluster(invocation.world, path, data, address, election_ms=election_ms)
    return 0


def _schema_and_rows(invocation: Invocation, path: str) -> tuple[dict[str, Any], dict[str, Any]]:
    """The schema and rows to start with, from a schema file or a database file."""
    world = invocation.world
    try:
        holds_database = world.storage.read(path).startswith(MAGIC)
    except OSError as error:
        if invocation.schemas(path) is None:
            raise io_error(path, "open failed", error) from None
        holds_database = False
    if not holds_database:
        return _read_schema(invocation, path).to_json(), {}
    schema, rows = decode(snapshot(_loaded(invocation, path), world.now_ms(), f"created from {path}"), path).records
    return schema, {**rows, "_is_diff": True}


def join(invocation: Invocation, operands: Sequence[str]) -> int:
    """Create the file of a server that joins a cluster."""
    path, name, address, *remotes = operands
    if not IDENTIFIER.match(name):
        raise UsageError(f'{name}: not a valid schema name (use "schema-name" command to find the correct name)')
    if invocation.cluster and not UUID.match(invocation.cluster):
        raise UsageError(f"{invocation.cluster}: not a valid UUID")
    for each in (address, *remotes):
        check_address(each)
    if address in remotes:
        raise OvsdbError("ovsdb error", "remote addresses cannot be the same as the local address")
    join_cluster(invocation.world, path, name, address, remotes=remotes, cluster=invocation.cluster)
    return 0


def to_standalone(invocation: Invocation, operands: Sequence[str]) -> int:
    """Convert a clustered database to a standalone one."""
    path, clustered = operands
    data = standalone_file(invocation.world, _clustered(invocation, clustered), clustered)
    database_in(invocation.world, data, clustered)
    write_new(invocation.world.storage, path, data)
    return 0


def _clustered(invocation: Invocation, path: str) -> bytes:
    data = _first_bytes(invocation, path)
    if not data.startswith(CLUSTER_MAGIC):
        raise OvsdbError("ovsdb error", f"{path}: not a clustered database")
    return data


def check_cluster(invocation: Invocation, operands: Sequence[str]) -> int:
    """Check that each server's file is valid, and that the files of the cluster agree with each other."""
    joined = []
    for path in operands:
        data = _clustered(invocation, path)
        cluster_log = ClusterLog(data, path)
        if cluster_log.entries:
            database_in(invocation.world, standalone_file(invocation.world, data, path), path)
            joined.append(cluster_log)
        else:
            _print(invocation, f"{path} has not joined the cluster, omitting")
    if not joined:
        raise UsageError("all logs are empty")
    for problem in contradictions(joined):
        raise UsageError(problem)
    return 0


OPERATORS: dict[str, Callable[[Any, Any], bool]] = {
    "<": operator.lt,
    "<=": operator.le,
    "==": operator.eq,
    ">=": operator.ge,
    ">": operator.gt,
    "!=": operator.ne,
}


def compare_versions(invocation: Invocation, operands: Sequence[str]) -> int:
    """Exit with status 0 if the comparison of two schema versions holds, and with 2 otherwise."""
    left, function, right = operands
    for version in (left, right):
        if not VERSION.match(version):
            raise UsageError(f"{version}: not an OVSDB version number in format x.y.z")
    if function not in OPERATORS:
        raise UsageError(f"{function}: not a relational operator")
    numbers = [tuple(int(part) for part in version.split(".")) for version in (left, right)]
    return 0 if OPERATORS[function](*numbers) else 2


def query(invocation: Invocation, operands: Sequence[str]) -> int:
    """Run a transaction and print its results without changing the file."""
    request = _request(operands[-1])
    database = _loaded(invocation, _db(invocation, operands[:-1]))
    return _print(invocation, _answer(database, request, invocation.role))


def transact(invocation: Invocation, operands: Sequence[str]) -> int:
    """Run a transaction, print its results and write its changes."""
    request = _request(operands[-1])
    file = open_file(invocation.world, _db(invocation, operands[:-1]))
    try:
        _warn(file.warning)
        answer = _answer(file.database, request, invocation.role)
        file.log.sync()
    finally:
        file.close()
    return _print(invocation, answer)


def _request(text: str) -> Any:
    try:
        return json.loads(text)
    except (ValueError, RecursionError) as error:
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
    path = _db(invocation, operands)
    data = _first_bytes(invocation, path)
    if data.startswith(CLUSTER_MAGIC):
        lines = cluster_log_lines(cluster_records(data, path), invocation.more)
    else:
        lines = log_lines((record for record, _ in records(data, path)), invocation.more)
    for line in lines:
        invocation.out.write(f"{line}\n")
    return 0


def list_commands(invocation: Invocation, operands: Sequence[str]) -> int:
    """Print the commands and their operands."""
    _print(invocation, "The available commands are:")
    for name, command in COMMANDS.items():
        _print(invocation, f"  {name:<23} {command.usage}")
    return 0


def usage(invocation: Invocation, operands: Sequence[str]) -> int:
    """Print the help text."""
    invocation.out.write(
        f"{PROGRAM}: Open vSwitch database management utility\nusage: {PROGRAM} [OPTIONS] COMMAND [ARG...]\n"
    )
    for name, command in COMMANDS.items():
        _print(invocation, f"  {name} {command.usage.upper()}".ljust(46) + f" {command.help}")
    _print(
        invocation, f"The default DB is {invocation.default_db}.\nThe default SCHEMA is {invocation.default_schema}."
    )
    _print(invocation, "\nOptions:\n  -m, --more     with show-log, print rows; given twice, also print columns")
    _print(invocation, "  -h, --help     display this help message")
    return _print(invocation, "  -V, --version  display version information")


COMMANDS: Mapping[str, Command] = {
    "create": Command(create, "[db [schema]]", 0, 2, "create an empty database"),
    "create-cluster": Command(
        create_first, "db contents local", 3, 3, "create the database file of a cluster's first server"
    ),
    "join-cluster": Command(
        join, "db name local remote...", 4, 1000, "create the database file of a server that joins a cluster"
    ),
    "compact": Command(compact, "[db [dst]]", 0, 2, "rewrite a database without its history"),
    "convert": Command(convert, "[db [schema [dst]]]", 0, 3, "convert a database to another schema"),
    "needs-conversion": Command(
        needs_conversion, "", 0, 2, "print yes if a database's schema differs from a schema file"
    ),
    "db-name": Command(db_name, "[db]", 0, 1, "print a database's name"),
    "db-version": Command(_about_db(lambda schema: schema.version), "[db]", 0, 1, "print a database's schema version"),
    "db-cksum": Command(_about_db(lambda schema: schema.cksum), "[db]", 0, 1, "print a database's schema checksum"),
    "db-cid": Command(_about_cluster("cluster_id"), "db", 1, 1, "print a clustered database's cluster id"),
    "db-sid": Command(_about_cluster("server_id"), "db", 1, 1, "print a clustered database's server id"),
    "db-local-address": Command(
        _about_cluster("local_address"), "db", 1, 1, "print this server's address in the cluster"
    ),
    "db-is-clustered": Command(_is(CLUSTER_MAGIC), "db", 1, 1, "exit with 0 if the database is clustered, else with 2"),
    "db-is-standalone": Command(_is(MAGIC), "db", 1, 1, "exit with 0 if the database is standalone, else with 2"),
    "schema-name": Command(_about_schema(lambda schema: schema.name), "[schema]", 0, 1, "print a schema's name"),
    "schema-version": Command(
        _about_schema(lambda schema: schema.version), "[schema]", 0, 1, "print a schema's version"
    ),
    "schema-cksum": Command(_about_schema(lambda schema: schema.cksum), "[schema]", 0, 1, "print a schema's checksum"),
    "query": Command(query, "[db] trns", 1, 2, "run a transaction given as JSON on a file, without saving its changes"),
    "transact": Command(transact, "[db] trns", 1, 2, "run a transaction given as JSON on a file, and save its changes"),
    "show-log": Command(show_log, "[db]", 0, 1, "print the transactions in the file"),
    "check-cluster": Command(
        check_cluster, "db...", 1, 1000, "check that the files of a cluster's servers are consistent"
    ),
    "compare-versions": Command(
        compare_versions, "a op b", 3, 3, "exit with 0 if version A is OP (such as <=) B, else with 2"
    ),
    "help": Command(usage, "", 0, 1000, "display this help message"),
    "list-commands": Command(list_commands, "", 0, 1000, "list the commands and their arguments"),
    "cluster-to-standalone": Command(
        to_standalone, "db clusterdb", 2, 2, "convert a clustered database file to a standalone one"
    ),
}

OPTIONS = (
    Option("more", short="m"),
    *(Option(name, "required") for name in ("rbac-role", "cid", "election-timer")),
    *LOGGING[:1],
    Option("help", short="h"),
    Option("option", short="o"),
    Option("version", short="V"),
)
