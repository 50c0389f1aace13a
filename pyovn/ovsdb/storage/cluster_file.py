"""Creates and reads the files of clustered databases for `ovsdb-tool`, and converts them to standalone files
(ovsdb(5)).

The first record holds the server's identity and a snapshot; each later record with `data` is a transaction. pyovn does
not implement Raft: serving these files requires upstream's `ovsdb-server`.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from typing import Any

import msgspec

from pyovn.core.remote import RemoteError, parse_remote
from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.storage.cluster_log import ClusterLog, Record
from pyovn.ovsdb.storage.database_file import converted, database_of, write_new
from pyovn.ovsdb.storage.file_head import CLUSTER_MAGIC
from pyovn.ovsdb.storage.log import decode, encode
from pyovn.ovsdb.storage.record import snapshot
from pyovn.ovsdb.storage.world import World

Entry = tuple[Any, Any]
"""The `data` of a Raft log entry: (schema, transaction), either of which may be None."""


def create_cluster(
    world: World, path: str, data: tuple[dict[str, Any], dict[str, Any]], address: str, *, election_ms: int = 0
) -> None:
    """Create the file of a cluster's first server.

    `data` is the schema and a transaction that inserts every row; ephemeral columns are stored too. `election_ms` is
    the election timer; 0 leaves the server's default.
    """
    server = world.new_uuid()
    schema, transaction = data
    header = {
        "server_id": server,
        "local_address": address,
        "name": schema["name"],
        "cluster_id": world.new_uuid(),
        "prev_term": 1,
        "prev_index": 1,
        "prev_eid": world.new_uuid(),
        "prev_servers": {server: address},
        "prev_data": [without_ephemeral(schema), transaction],
    }
    timer = encode({"term": 1, "index": 2, "election_timer": election_ms}, CLUSTER_MAGIC) if election_ms else b""
    write_new(world.storage, path, encode(header, CLUSTER_MAGIC) + timer)


def without_ephemeral(schema: dict[str, Any]) -> dict[str, Any]:
    """Remove the `ephemeral` flag from all columns.

    A cluster stores every column, because a new leader needs all the data of the old one.
    """
    tables = {
        name: {**table, "columns": {each: _persistent(column) for each, column in table["columns"].items()}}
        for name, table in schema["tables"].items()
    }
    return {**schema, "tables": tables}


def _persistent(column: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in column.items() if name != "ephemeral"}


def check_address(address: str) -> None:
    """Raise `OvsdbError` unless the address is a valid `unix:`, `tcp:` or `ssl:` address for a cluster member."""
    scheme, colon, _ = address.partition(":")
    if not colon or scheme not in ("unix", "tcp", "ssl"):
        raise OvsdbError("ovsdb error", f'{address}: expected "tcp" or "ssl" address')
    with suppress(RemoteError):
        if scheme == "unix" or parse_remote(address, default_port=-1).port >= 0:
            return
    raise OvsdbError("ovsdb error", f"{address}: syntax error in address")


def join_cluster(world: World, path: str, name: str, address: str, *, remotes: list[str], cluster: str = "") -> None:
    """Create the file of a server that joins the cluster of the servers at `remotes`; `cluster` is the expected cluster
    id, if known.
    """
    header = {"server_id": world.new_uuid(), "local_address": address, "name": name, "remote_addresses": remotes}
    write_new(world.storage, path, encode(header | ({"cluster_id": cluster} if cluster else {}), CLUSTER_MAGIC))


def standalone_file(world: World, data: bytes, name: str) -> bytes:
    """The contents of a clustered database as a standalone file.

    As in upstream's `ovsdb-tool`, uncommitted entries are included.
    """
    return file_of_entries(world, ClusterLog(data, name).entries.values(), name)


def file_of_entries(world: World, entries: Iterable[Record], name: str) -> bytes:
    """A standalone file with the transactions of some log entries, the first of which is the snapshot."""
    parts: list[bytes] = []
    for entry in entries:
        schema, transaction = entry.get("data", (None, None))
        if schema is not None and transaction is None and parts:
            database = converted(database_in(world, b"".join(parts), name), schema_from_json(schema), world)
            parts = [snapshot(database, world.now_ms(), "converted")]
        elif schema is not None:
            # An entry with a schema and rows (a snapshot or a conversion) replaces everything before it, so start the
            # file again.
            parts = [encode(schema)]
        if transaction:
            parts.append(encode(transaction))
    if not parts:
        raise OvsdbError("ovsdb error", f"{name}: the server has not joined its cluster: there is no data")
    return b"".join(parts)


def database_in(world: World, standalone: bytes, name: str) -> Database:
    """Load a database from the bytes of a standalone file.

    Raises `OvsdbError` if the records are invalid or inconsistent.
    """
    return database_of(world, decode(standalone, name, members=msgspec.Raw), name)
