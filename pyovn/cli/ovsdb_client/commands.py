"""The request and the output of each `ovsdb-client` command."""

from __future__ import annotations

from pyovn.cli import operations as ops
from pyovn.cli.client import CommandError
from pyovn.cli.ovsdb_client.job import json_in
from pyovn.cli.ovsdb_client.watch import cell, monitor, monitor_cond, monitor_cond_since
from pyovn.cli.table import Cell, Grid, json_text, word
from pyovn.ovsdb.data.types import Column, column_of_json

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import Any

    from pyovn.cli.ovsdb_client.job import Job, RpcClient

    Run = Callable[[Job], None]

MANY = 1000
LOCK_POLL_S = 3600.0
ABORTED = {"error": "aborted", "details": "aborted by request"}


def database_names(client: RpcClient) -> list[str]:
    """The databases of a server."""
    names = client.call("list_dbs", [])
    assert isinstance(names, list)
    return [str(name) for name in names]


def _list_dbs(job: Job) -> None:
    job.console.write("".join(f"{name}\n" for name in database_names(job.client)))


def _get_schema(job: Job) -> None:
    job.console.write(json_text(job.schema(), job.style.pretty) + "\n")


def _get_schema_version(job: Job) -> None:
    job.console.write(f"{job.schema().get('version', '')}\n")


def _get_schema_cksum(job: Job) -> None:
    job.console.write(f"{job.schema().get('cksum', '')}\n")


def _list_tables(job: Job) -> None:
    job.print(Grid(["Table"], [[word(name)] for name in sorted(job.schema()["tables"])]))


def _list_columns(job: Job) -> None:
    tables = job.schema()["tables"]
    chosen = job.words[:1] or sorted(tables)
    rows = []
    for table in chosen:
        columns = (
            {"_uuid": {"type": "uuid"}, "_version": {"type": "uuid"}, **tables[table]["columns"]}
            if table in tables
            else {}
        )
        for name, column in sorted(columns.items()):
            kind = column["type"]
            words = ([] if job.words else [table]) + [name]
            rows.append([*map(word, words), Cell(json_text(kind), json_text(kind), kind)])
    job.print(Grid([*([] if job.words else ["Table"]), "Column", "Type"], rows))


def _transact(job: Job) -> None:
    transaction = _transaction(job)
    job.request_db_change_notifications()
    asked = job.client.ask("transact", transaction)
    job.console.ready()
    answer = job.client.answer(asked)
    job.console.write(json_text(answer, job.style.pretty) + "\n")


def _query(job: Job) -> None:
    """Run a transaction with an `abort` appended, which rolls everything back. The result of the `abort` is not
    printed.
    """
    operations = _transaction(job)
    if not isinstance(operations[0], str):
        raise CommandError("not a valid OVSDB query")
    results = job.client.call("transact", [*operations, {"op": "abort"}])
    assert isinstance(results, list)
    if results[-1] == ABORTED:
        del results[-1]
    job.console.write(json_text(results, job.style.pretty) + "\n")


def _transaction(job: Job) -> list[Any]:
    transaction = json_in(job.words[0])
    if not isinstance(transaction, list) or not transaction:
        raise CommandError("not a valid OVSDB query")
    return transaction


def _dump(job: Job) -> None:
    tables = job.schema()["tables"]
    if job.words and job.words[0] not in tables:
        raise CommandError(f'No table "{job.words[0]}" found.')
    chosen = job.words[:1] or sorted(tables)
    for column in job.words[1:]:
        if column not in tables[chosen[0]]["columns"] and column not in ("_uuid", "_version"):
            raise CommandError(f'Table "{chosen[0]}" has no column {column}.')
    wanted = {name: sorted(job.words[1:] or ["_uuid", *tables[name]["columns"]]) for name in chosen}
    for name, found in job.select(wanted).items():
        columns = wanted[name]
        known = {
            column: column_of_json(column, tables[name]["columns"].get(column, {"type": "uuid"})) for column in columns
        }
        by_column = [_cells(known[column], [row[column] for row in found]) for column in columns]
        rows = list(map(list, zip(*by_column)))
        # Rows are sorted by their ordinary columns first, and only then by `_uuid` and `_version`.
        order = sorted(range(len(columns)), key=lambda place: columns[place].startswith("_"))
        rows.sort(key=lambda row: [row[place].string for place in order])
        job.print(Grid(columns, rows), f"{name} table", first=name == chosen[0])


def _cells(column: Column, values: list[Any]) -> list[Cell]:
    """Most columns have the same value in most rows, so a value that repeats is formatted once."""
    cells: list[Cell] = []
    for value in values:
        cells.append(cells[-1] if cells and cells[-1].json == value else cell(column, value))
    return cells


def _backup(job: Job) -> None:
    from pyovn.cli.ovsdb_client.backup import backup

    backup(job)


def _restore(job: Job) -> None:
    from pyovn.cli.ovsdb_client.backup import restore

    restore(job)


def _needs_conversion(job: Job) -> None:
    schema = _schema_file(job)
    job.console.write("no\n" if job.client.call("get_schema", [schema["name"]]) == schema else "yes\n")


def _convert(job: Job) -> None:
    schema = _schema_file(job)
    # Declare this session change-aware, or the server would disconnect it when the database is converted.
    job.client.call("set_db_change_aware", [True])
    job.client.call("convert", [schema["name"], schema])


def _schema_file(job: Job) -> dict[str, Any]:
    """Read the schema file, or use the built-in schema of that name if the file is missing. For a clustered database,
    ephemeral columns are made persistent, because a cluster does not support them.
    """
    from pyovn.ovsdb.data.schema_json import schema_from_json
    from pyovn.ovsdb.errors import OvsdbError
    from pyovn.ovsdb.protocol.nesting import parse_limited
    from pyovn.ovsdb.storage.cluster_file import without_ephemeral
    from pyovn.schemas import schema_of_file

    path = job.words[0]
    try:
        schema = schema_from_json(parse_limited(job.console.read(path)))
    except OSError as error:
        built_in = schema_of_file(path) if isinstance(error, FileNotFoundError) else None
        if built_in is None:
            raise CommandError(f"{path}: {error.strerror}") from None
        schema = built_in
    except (ValueError, OvsdbError) as error:
        raise CommandError(f"{path}: {error}") from None
    return (
        without_ephemeral(schema.to_json())
        if job.state_of(schema.name).get("model") == "clustered"
        else schema.to_json()
    )


def _wait(job: Job) -> None:
    """Wait until the server's `_Server` database reports that a database is added, connected or removed."""
    database, state = job.words
    if state not in ("added", "connected", "removed"):
        raise CommandError(f"{state}: unknown state")
    job.request_db_change_notifications()
    job.client.call("monitor_cond", ["_Server", None, {"Database": [{"columns": ["name", "connected"]}]}])
    job.console.ready()
    select = ops.select("Database", [["name", "==", database]], ["connected"])
    while True:
        answer = job.client.call("transact", ["_Server", select])
        assert isinstance(answer, list)
        rows = answer[0]["rows"]
        if (state == "removed" and not rows) or (
            rows and (state == "added" or (state == "connected" and rows[0]["connected"]))
        ):
            return
        job.client.wait(LOCK_POLL_S)
        job.client.notifications.clear()


def _lock(method: str) -> Run:
    def call(job: Job) -> None:
        from functools import partial

        job.request_db_change_notifications()
        _send_lock_request(job, method, job.words)
        if method == "unlock":
            job.console.ready()
        else:
            commands = {name: (partial(_send_lock_request, job, name), 1) for name in ("lock", "steal", "unlock")}
            job.console.follow(partial(_print_notification, job), commands)

    return call


def _send_lock_request(job: Job, method: str, words: Sequence[str]) -> str:
    job.console.write(json_text(job.client.call(method, [words[0]])) + "\n")
    return ""


def _print_notification(job: Job, method: str, params: Any) -> None:
    job.console.write(f"{method}\n{json_text(params)}\n")


COMMANDS: dict[str, tuple[Run, bool, int, int]] = {
    "list-dbs": (_list_dbs, False, 0, 0),
    "get-schema": (_get_schema, True, 0, 0),
    "get-schema-version": (_get_schema_version, True, 0, 0),
    "get-schema-cksum": (_get_schema_cksum, True, 0, 0),
    "list-tables": (_list_tables, True, 0, 0),
    "list-columns": (_list_columns, True, 0, 1),
    "transact": (_transact, False, 1, 1),
    "query": (_query, False, 1, 1),
    "monitor": (monitor, True, 1, MANY),
    "monitor-cond": (monitor_cond, True, 2, MANY),
    "monitor-cond-since": (monitor_cond_since, True, 2, MANY),
    "wait": (_wait, False, 2, 2),
    "dump": (_dump, True, 0, MANY),
    "backup": (_backup, True, 0, 0),
    "restore": (_restore, True, 0, 0),
    "convert": (_convert, False, 1, 1),
    "needs-conversion": (_needs_conversion, False, 1, 1),
    "lock": (_lock("lock"), False, 1, 1),
    "steal": (_lock("steal"), False, 1, 1),
    "unlock": (_lock("unlock"), False, 1, 1),
}

HELP = {
    "list-dbs": ("", "list the server's databases"),
    "get-schema": ("[DATABASE]", "print the schema as JSON"),
    "get-schema-version": ("[DATABASE]", "print the schema's version"),
    "get-schema-cksum": ("[DATABASE]", "print the schema's checksum"),
    "list-tables": ("[DATABASE]", "list the tables"),
    "list-columns": ("[DATABASE] [TABLE]", "list the columns of a table, or of all tables"),
    "transact": ("TRANSACTION", "run a transaction given as JSON, and print its results"),
    "query": ("TRANSACTION", "run a transaction without committing it, and print its results"),
    "monitor": (
        "[DATABASE] TABLE [COLUMN,...]...",
        "print rows and their changes as they happen; ALL means every table",
    ),
    "monitor-cond": ("[DATABASE] CONDITIONS TABLE [COLUMN,...]...", "like monitor, for rows that meet conditions"),
    "monitor-cond-since": (
        "[DATABASE] [LASTID] CONDITIONS TABLE [COLUMN,...]...",
        "like monitor-cond, since transaction LASTID",
    ),
    "wait": ("DATABASE STATE", "return when the database is added, connected or removed"),
    "dump": ("[DATABASE] [TABLE [COLUMN]...]", "print all rows as tables"),
    "backup": ("[DATABASE]", "write a snapshot of the database to standard output"),
    "restore": ("[DATABASE]", "replace all rows with a backup from standard input"),
    "convert": ("SCHEMA", "convert the database to the schema in a file"),
    "needs-conversion": ("SCHEMA", "print yes if the database's schema differs from the file's"),
    "lock": ("NAME", "request a lock, and report when it is granted"),
    "steal": ("NAME", "take a lock from its current owner"),
    "unlock": ("NAME", "release a lock"),
}
"""For each command, its operands after SERVER and its description, as --help shows them."""
