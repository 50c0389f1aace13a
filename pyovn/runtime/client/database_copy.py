"""Copies of databases for programs that only read: from a file, or from a server."""

from __future__ import annotations

import os
from collections.abc import Mapping
from types import ModuleType

import msgspec

from pyovn.daemons.link import Link, remotes_of
from pyovn.daemons.paths import ovs_paths
from pyovn.ovsdb.cluster_file import standalone_file
from pyovn.ovsdb.copy import EVERYTHING, Interest
from pyovn.ovsdb.database import Database
from pyovn.ovsdb.database_file import converted, database_of
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.local import Local
from pyovn.ovsdb.log import CLUSTER_MAGIC, Contents, decode
from pyovn.ovsdb.replica import Replica
from pyovn.ovsdb.row import Table, schema_of, tables_for, tables_of
from pyovn.ovsdb.store import Store
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.network import Network
from pyovn.runtime.io.storage import disk_world, new_uuid
from pyovn.runtime.io.tls import Tls

SCHEMES = ("unix:", "tcp:", "ssl:")
PATIENCE_S = 30.0


class CopyError(Exception):
    """There is no copy; the text says why."""


def is_remote(where: str) -> bool:
    """Whether this names servers and not a file."""
    return where.startswith(SCHEMES)


def read_database(module: ModuleType, path: str) -> Local:
    """The database in a file; `CopyError` if there is none. Files of other releases are converted in memory."""
    schema = schema_of(module)
    found, _ = read_records(schema.name, path)
    try:
        return Local(converted(found, schema, disk_world(lambda _: tables_of(module))))
    except OvsdbError as error:
        raise CopyError(error.details or str(error)) from None


def read_records(name: str, path: str) -> tuple[Database, Contents]:
    """The database of this name in a standalone or clustered file, and its records; `CopyError` if there is none."""
    world = disk_world(tables_for)
    try:
        data = world.storage.read(path)
        if data.startswith(CLUSTER_MAGIC):
            data = standalone_file(world, data, path)
        contents = decode(data, path, members=msgspec.Raw)
        if not contents.records:
            raise CopyError(f"{path}: the file holds no schema")
        found = database_of(world, contents, path)
        if found.schema.name != name:
            raise CopyError(f"{path} is a database {found.schema.name}; {name} is needed here")
        return found, contents
    except OSError as error:
        raise CopyError(f"{path}: {error.strerror}") from None
    except OvsdbError as error:
        raise CopyError(error.details or str(error)) from None


def fetch(module: ModuleType, where: str, tables: Mapping[type[Table], Interest] | None, tls: Tls) -> Store:
    """A copy of these tables (None: all) from a file or from the first server that answers; `CopyError` if there is none."""
    if not is_remote(where):
        return read_database(module, where)
    loop, replica = Loop(), Replica(module, remotes_of(where, new_uuid()), tables=tables)
    link = Link(Network(loop, ovs_paths(os.environ).rundir, tls), replica)
    loop.add(link)
    loop.run(lambda: replica.synced or bool(replica.refusal) or replica.reconnect.failures >= len(replica.reconnect.remotes), PATIENCE_S)
    link.close()
    if not replica.synced:
        raise CopyError(replica.refusal or f"{where}: no connection to the database {replica.name}")
    return replica


def only(*tables: type[Table]) -> dict[type[Table], Interest]:
    """Whole tables, as `Replica` and `fetch` take them."""
    return dict.fromkeys(tables, EVERYTHING)
