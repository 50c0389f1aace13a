"""The commands of `ovsdb-tool` that create, convert and check the files of a cluster."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from pyovn.cli.ovsdb_tool.files import file_data, schema_in
from pyovn.cli.ovsdb_tool.invocation import Invocation, UsageError, print_line
from pyovn.cli.ovsdb_tool.rows import loaded
from pyovn.ovsdb.data.atom import IDENTIFIER, UUID
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.storage.cluster_file import (
    check_address,
    create_cluster,
    database_in,
    join_cluster,
    standalone_file,
)
from pyovn.ovsdb.storage.cluster_log import ClusterLog, contradictions
from pyovn.ovsdb.storage.database_file import (
    write_new,
)
from pyovn.ovsdb.storage.file_head import CLUSTER_MAGIC, MAGIC
from pyovn.ovsdb.storage.log import decode
from pyovn.ovsdb.storage.record import snapshot
from pyovn.ovsdb.storage.world import io_error

MIN_ELECTION_MS = 100
MAX_ELECTION_MS = 600_000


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
        return schema_in(invocation, path).to_json(), {}
    schema, rows = decode(snapshot(loaded(invocation, path), world.now_ms(), f"created from {path}"), path).records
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
    data = file_data(invocation, path)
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
            print_line(invocation, f"{path} has not joined the cluster, omitting")
    if not joined:
        raise UsageError("all logs are empty")
    for problem in contradictions(joined):
        raise UsageError(problem)
    return 0
