"""Copies of databases for programs that only read: from a file, or from a server."""

from __future__ import annotations

import os
import re
import sys
import zlib
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from types import ModuleType
from typing import TYPE_CHECKING

import msgspec

from pyovn.cli.client import advice_for
from pyovn.core.paths import ovs_paths
from pyovn.daemons.link import Link, remotes_of
from pyovn.diagnostics.database.versions import origin_of, recorded, root_of
from pyovn.diagnostics.network.errors import Unclear
from pyovn.ovsdb.bulk import gc_paused
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.copy import EVERYTHING, Interest
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.foreign import RECORD, Misfit, fill_unchecked, rows_in_database
from pyovn.ovsdb.row import Table, schema_of, tables_for, tables_of
from pyovn.ovsdb.storage.cluster_file import database_in, standalone_file
from pyovn.ovsdb.storage.database_file import World, database_of
from pyovn.ovsdb.storage.deferred import DeferredRows, database_without
from pyovn.ovsdb.storage.log import CLUSTER_MAGIC, MAGIC, Contents, decode, records
from pyovn.ovsdb.store import Store
from pyovn.programs.client.southbound_file import FileFlows, SouthboundFile
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.network import Network
from pyovn.runtime.io.storage import disk_world, new_uuid
from pyovn.runtime.io.tls import Tls
from pyovn.schemas import classes_for, nb, sb

if TYPE_CHECKING:
    from pyovn.diagnostics.zones.outline import Outline

SCHEMES = ("unix:", "tcp:", "ssl:")
PATIENCE_S = 30.0
GZIP_MAGIC, GZIP_WINDOW = b"\x1f\x8b", 16 + zlib.MAX_WBITS
MAX_UNPACKED = 2 << 30
OTHER_FORMATS = {
    rb"\xfd7zXZ|BZh|\x28\xb5\x2f\xfd|PK\x03\x04|.{257}ustar": "an archive, or compressed by something other than gzip: unpack it first",
    rb"\w+ table\r?\n|_uuid +:|\{.{0,200}\"caption\"": "a listing without the schema: `ovsdb-client backup` makes a file to read",
    rb"\s*\{": "JSON, such as a schema, and no database",
    rb"\Z": "empty",
}
"""Patterns for the first bytes of files that are not databases, each with the description that the error message gives."""


class CopyError(Exception):
    """A database cannot be read from its file or server; the text gives the reason."""


def is_remote(where: str) -> bool:
    """Whether `where` is a list of remotes rather than a file name."""
    return where.startswith(SCHEMES)


def read_database(module: ModuleType, path: str) -> Local:
    """Read the database in a file into this release's row classes; raises `CopyError` on failure. The rows need to meet only the
    constraints of the file's own schema. An incomplete last record is ignored with a warning.

    The flows of a southbound file are built when they are read (`SouthboundFile`).
    """
    return _store(module, path, *_read(module, path))


def read_for_queries(module: ModuleType, path: str) -> Local:
    """Like `read_database`, for a client that asks for the schema. The file of a newer release keeps its own."""
    found, flows = _read(module, path)
    return Local(found) if _origin(module, found) else _store(module, path, found, flows)


class FileSource:
    """A database in a directory or archive, as a `Source` of a zone. It is read again for each use, so that it needs no memory."""

    def __init__(self, name: str, database: str, read: Callable[[], bytes]) -> None:
        self.name, self.database, self._read = name, database, read

    @contextmanager
    def _reading(self) -> Iterator[bytes]:
        try:
            with _as_copy_error(self.name):
                yield self._read()
        except CopyError as error:
            raise Unclear(str(error)) from None

    def rows(self) -> list[Change]:
        module = nb if self.database == nb.SCHEMA else sb
        with self._reading() as data:
            # The flows of a cut southbound file may be of any age, and the northbound file can replace them.
            return _store(module, self.name, *_read(module, self.name, data, must_be_whole=module is sb)).take_changes()

    def outline(self) -> Outline:
        from pyovn.diagnostics.zones.outline import outline_of_records

        with self._reading() as data:
            try:
                return outline_of_records(_whole_records(disk_world(tables_for), data, self.name).records[1:])
            except ValueError as error:
                raise CopyError(f"{self.name}: {error}") from None

    def refers_to(self, uuids: Collection[str]) -> bool:
        with self._reading() as data:
            return any(uuid.encode() in data for uuid in uuids)


def _read(module: ModuleType, path: str, data: bytes | None = None, *, must_be_whole: bool = False) -> tuple[Database, DeferredRows | None]:
    """The database in a file, in the file's own schema, and the logical flows if they are not in that database."""
    world = disk_world(classes_for)
    with _as_copy_error(path), gc_paused():
        contents = _whole_records(world, world.storage.read(path) if data is None else data, path)
        found, flows = database_without(world, contents, path, sb.LogicalFlow.__table__)
        _require_name(found, module.SCHEMA, path)
        if flows is not None and _origin(module, found):
            # The record of the contents that do not fit into this release's rows must cover all flows.
            flows.data.add(dict(zip(flows, flows.some(flows))))
            flows = None
    if contents.warning and must_be_whole:
        raise CopyError(f"{path} is cut off, so it is not used")
    if contents.warning:
        sys.stderr.write(f"warning: {contents.warning}. The latest changes may be missing\n")
    return found, flows


def _store(module: ModuleType, path: str, found: Database, flows: DeferredRows | None) -> Local:
    database = _of_this_release(module, found)
    return Local(database) if flows is None else SouthboundFile(database, FileFlows(flows, path))


def database_from(module: ModuleType, backup: bytes, name: str) -> Local:
    """The database in the output of `ovsdb-client backup`."""
    return Local(_of_this_release(module, database_in(disk_world(classes_for), backup, name)))


def _of_this_release(module: ModuleType, found: Database) -> Database:
    classes = tables_of(module)
    origin = _origin(module, found)
    if not origin and all(classes.get(name) is data.table for name, data in found.tables.items()):
        return found
    copy = Database(schema_of(module), {**classes, **RECORD}, new_uuid)
    fill_unchecked(copy, [*origin, *(row for row in rows_in_database(classes, found) if origin or row.table is not Misfit)])
    return copy


def _origin(module: ModuleType, found: Database) -> list[Change]:
    if module not in (nb, sb):
        return []
    root = found.tables.get(root_of(module.SCHEMA).__table__)
    options = [getattr(row, "options", {}) for row in root.rows.values()] if root else []
    return recorded(module.SCHEMA, origin_of(found.schema.version, options))


def read_records(name: str, path: str, data: bytes | None = None) -> tuple[Database, Contents]:
    """The database of this name in a standalone or clustered file, which may be gzipped, and its records; `CopyError` if there is none.
    `data` is the file's content, if it has already been read.
    """
    world = disk_world(tables_for)
    with _as_copy_error(path):
        contents = _whole_records(world, world.storage.read(path) if data is None else data, path)
        database = database_of(world, contents, path)
    _require_name(database, name, path)
    return database, contents


def _require_name(database: Database, name: str, path: str) -> None:
    if database.schema.name != name:
        raise CopyError(f"{path} is a database {database.schema.name}; {name} is needed here")


@contextmanager
def _as_copy_error(path: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise CopyError(f"{path}: {error.strerror}") from None
    except OvsdbError as error:
        raise CopyError(error.details or str(error)) from None


def _whole_records(world: World, data: bytes, path: str) -> Contents:
    contents = _contents(world, data, path)
    if len(contents.records) < 2 and contents.warning:
        raise CopyError(f"{path}: the file is cut off in its first record of rows")
    return contents


def _contents(world: World, data: bytes, path: str) -> Contents:
    """Decode the complete records of a file, which may be gzipped or clustered, as those of a standalone file."""
    data, warning = _unpacked(data, path) if data.startswith(GZIP_MAGIC) else (data, None)
    if not data.startswith((MAGIC, CLUSTER_MAGIC)):
        kinds = (kind for start, kind in OTHER_FORMATS.items() if re.match(start, data, re.DOTALL))
        raise CopyError(warning or f"{path} is {next(kinds, 'no database: unexpected file format')}")
    if data.startswith(CLUSTER_MAGIC):
        end = max((end for _, end in records(data, path, msgspec.Raw, CLUSTER_MAGIC)), default=0)
        warning = f"{path}: the last record, at offset {end}, was cut short" if end < len(data) else warning
        data = standalone_file(world, data, path) if end else b""
    contents = decode(data, path, members=msgspec.Raw) if data else Contents([], 0, 0)
    return replace(contents, warning=contents.warning or warning)


def _unpacked(data: bytes, path: str) -> tuple[bytes, str | None]:
    """The decompressed gzip members, and a warning if the last one is truncated."""
    parts: list[bytes] = []
    while data.startswith(GZIP_MAGIC):
        unpacker, room = zlib.decompressobj(GZIP_WINDOW), MAX_UNPACKED - sum(map(len, parts))
        try:
            parts.append(unpacker.decompress(data, room + 1))
        except zlib.error as error:
            raise CopyError(f"{path}: the compressed data is damaged ({error})") from None
        if len(parts[-1]) > room:
            raise CopyError(f"{path} unpacks to more than {MAX_UNPACKED >> 30} GiB")
        data = unpacker.unused_data
    return b"".join(parts), None if unpacker.eof else f"{path}: the compressed data is cut short"


def fetch(module: ModuleType, where: str, tables: Mapping[type[Table], Interest] | None, tls: Tls) -> Store:
    """A copy of these tables (None: all) from a file or from the first server that answers; `CopyError` if there is none."""
    if not is_remote(where):
        store = read_database(module, where)
        needs_flows = tables is None or sb.LogicalFlow in tables
        return store if needs_flows else Local(store.database)
    loop, replica = Loop(), Replica(module, remotes_of(where, new_uuid()), tables=tables)
    link = Link(Network(loop, ovs_paths(os.environ).rundir, tls), replica)
    loop.add(link)
    loop.run(lambda: replica.synced or bool(replica.refusal) or replica.reconnect.failures >= len(replica.reconnect.remotes), PATIENCE_S)
    link.close()
    if not replica.synced:
        raise CopyError(replica.refusal or f"{where}: no connection to the database {replica.name}{advice_for(where)}")
    return replica


def only(*tables: type[Table]) -> dict[type[Table], Interest]:
    """The `tables` argument of `Replica` or `fetch` that selects all rows and columns of these tables."""
    return dict.fromkeys(tables, EVERYTHING)
