"""`ovsdb-client backup` and `restore`.

Each is a single transaction, so a backup is a consistent snapshot and a restore is atomic.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import msgspec

from pyovn.cli import operations as ops
from pyovn.cli.client import CommandError
from pyovn.cli.ovsdb_client.job import Job
from pyovn.cli.table import json_text
from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.engine.history import NO_TRANSACTION
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.row import tables_for
from pyovn.ovsdb.storage.cluster_file import without_ephemeral
from pyovn.ovsdb.storage.database_file import copy_rows, database_of_records
from pyovn.ovsdb.storage.log import decode, encode
from pyovn.ovsdb.storage.record import snapshot_pieces


def backup(job: Job) -> None:
    """Print the schema and one record with all rows, in the standalone file format (ovsdb(5)). Ephemeral columns are
    left out.
    """
    state = job.state_of(job.database)
    if state.get("model") == "standalone" and not state["connected"]:
        raise CommandError(
            f"{job.remote}: {job.database} is a backup that has not been copied from its active server yet"
        )
    if not state.get("connected", True) and "force" not in job.options:
        raise CommandError(
            f"{job.remote}: {job.database} is cut off from its cluster or source, so its data may be old; "
            "use another server, or add --force"
        )
    schema = job.schema()
    wanted = {
        name: [
            "_uuid",
            *(column for column, column_json in table["columns"].items() if not column_json.get("ephemeral")),
        ]
        for name, table in sorted(schema["tables"].items())
    }
    record: dict[str, Any] = {
        "_date": int(job.console.wall_s() * 1000),
        "_comment": 'produced by "ovsdb-client backup"',
    }
    record |= {name: {row.pop("_uuid")[1]: row for row in rows} for name, rows in job.select(wanted).items() if rows}
    job.console.write((encode(schema) + encode(record)).decode())


def restore(job: Job) -> None:
    """Replace all rows with the rows of the standalone database file on standard input. Rows get new uuids, and
    references are updated to match.
    """
    try:
        database = _in_schema_of_server(job, _read(job.console.read("-"), force="force" in job.options))
    except OvsdbError as error:
        raise CommandError(str(error)) from None
    record = msgspec.json.decode(b"".join(snapshot_pieces(database, 0, "")))
    rows = [(table, uuid, row) for table in database.tables for uuid, row in record.get(table, {}).items()]
    names = {uuid: "row" + uuid.replace("-", "_") for _, uuid, _ in rows}
    operations = [
        *(ops.delete(table) for table in database.tables),
        *(ops.insert(table, _named(row, names), name=names[uuid]) for table, uuid, row in rows),
        {"op": "commit", "durable": True},
    ]
    results = job.client.call("transact", [job.database, *operations])
    assert isinstance(results, list)
    failed = [each for each in results if each is not None and "error" in each]
    if failed:
        raise CommandError(f"restore failed: {json_text(failed[0])}")


def _read(data: bytes, *, force: bool) -> Database:
    contents = decode(data, "stdin", members=msgspec.Raw)
    if contents.warning or not contents.records:
        raise CommandError(f"the backup is cut off or damaged at offset {contents.end}; nothing was restored")
    if len(contents.records) == 1 and not force:
        raise CommandError("the backup ends after its schema, so it may be cut off; use --force to empty the database")
    return database_of_records(contents, "stdin", lambda: NO_TRANSACTION)


def _in_schema_of_server(job: Job, database: Database) -> Database:
    wanted = schema_from_json(job.schema())
    # A clustered database has no ephemeral columns, so they are ignored in the comparison.
    if without_ephemeral(database.schema.to_json()) == without_ephemeral(wanted.to_json()):
        return database
    if database.schema.name != wanted.name and database.tables.keys() != wanted.tables.keys():
        raise CommandError(f"the backup is of {database.schema.name}, not of {wanted.name}")
    if "force" not in job.options:
        raise CommandError("backup schema and database schema differ; use --force to restore anyway")
    return copy_rows(database, Database(wanted, tables_for(wanted), database.new_uuid))


def _named(value: Any, names: Mapping[str, str]) -> Any:
    """Replace the uuids of inserted rows in a JSON value with `named-uuid` references."""
    if isinstance(value, dict):
        return {key: _named(each, names) for key, each in value.items()}
    if not isinstance(value, list):
        return value
    if len(value) == 2 and value[0] == "uuid" and isinstance(value[1], str) and value[1] in names:
        return ["named-uuid", names[value[1]]]
    return [_named(each, names) for each in value]
