"""Reads the databases in files, for programs that do not change them."""

from __future__ import annotations

import sys
from types import ModuleType

from pyovn.command_io.file_records import CopyError as CopyError
from pyovn.command_io.file_records import FileRecords, as_copy_error
from pyovn.command_io.southbound_file import FileFlows, SouthboundFile
from pyovn.diagnostics.model.database.versions import origin_of, recorded, root_of
from pyovn.ovsdb.bulk import gc_paused
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.copy import EVERYTHING, Interest
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.foreign import RECORD, Misfit, fill_unchecked, rows_in_database
from pyovn.ovsdb.row import Table, schema_of, tables_for, tables_of
from pyovn.ovsdb.storage.cluster_file import database_in
from pyovn.ovsdb.storage.database_file import database_of
from pyovn.ovsdb.storage.deferred import DeferredRows, database_without
from pyovn.ovsdb.storage.log import Contents
from pyovn.runtime.io.storage import disk_world, new_uuid
from pyovn.schemas import classes_for, nb, sb


def read_database(module: ModuleType, path: str) -> Local:
    """Read the database in a file into this release's row classes; raises `CopyError` on failure. The rows need to meet
    only the constraints of the file's own schema. An incomplete last record is ignored with a warning.

    The flows of a southbound file are built when they are read (`SouthboundFile`).
    """
    return store_of(module, FileRecords(path))


def store_of(module: ModuleType, file: FileRecords) -> Local:
    """Like `read_database`, for a file that has been read."""
    return _store(module, file.path, *_read(module, file))


def read_for_queries(module: ModuleType, path: str) -> Local:
    """Like `read_database`, for a client that asks for the schema. The file of a newer release keeps its own."""
    found, flows = _read(module, FileRecords(path))
    return Local(found) if _origin(module, found) else _store(module, path, found, flows)


def _read(module: ModuleType, file: FileRecords) -> tuple[Database, DeferredRows | None]:
    """The database in a file, in the file's own schema, and the logical flows if they are not in that database."""
    world = disk_world(classes_for)
    path = file.path
    with as_copy_error(path), gc_paused():
        found, flows = database_without(world, file.contents, path, sb.LogicalFlow.__table__)
        _require_name(found, module.SCHEMA, path)
        if flows is not None and _origin(module, found):
            # The record of the contents that do not fit into this release's rows must cover all flows.
            flows.data.add(dict(zip(flows, flows.some(flows))))
            flows = None
    if file.warning:
        sys.stderr.write(f"warning: {file.warning}. The latest changes may be missing\n")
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
    fill_unchecked(
        copy, [*origin, *(row for row in rows_in_database(classes, found) if origin or row.table is not Misfit)]
    )
    return copy


def _origin(module: ModuleType, found: Database) -> list[Change]:
    if module not in (nb, sb):
        return []
    root = found.tables.get(root_of(module.SCHEMA).__table__)
    options = [getattr(row, "options", {}) for row in root.rows.values()] if root else []
    return recorded(module.SCHEMA, origin_of(found.schema.version, options))


def read_records(name: str, path: str) -> tuple[Database, Contents]:
    """The database of this name in a standalone or clustered file, which may be gzipped, and its records; `CopyError`
    if there is none.
    """
    file = FileRecords(path)
    return database_in_file(name, path, file.contents), file.contents_with_warning()


def database_in_file(name: str, path: str, contents: Contents) -> Database:
    """The database of this name in a file's records, in the file's own schema; `CopyError` if there is none."""
    with as_copy_error(path):
        database = database_of(disk_world(tables_for), contents, path)
    _require_name(database, name, path)
    return database


def _require_name(database: Database, name: str, path: str) -> None:
    if database.schema.name != name:
        raise CopyError(f"{path} is a database {database.schema.name}; {name} is needed here")


def only(*tables: type[Table]) -> dict[type[Table], Interest]:
    """The `tables` argument of `Replica` that selects all rows and columns of these tables."""
    return dict.fromkeys(tables, EVERYTHING)
