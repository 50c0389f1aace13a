"""The files of the northbound and southbound databases: their schema versions, conversion and backup."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path

import msgspec

from pyovn.catalogue.releases import is_older_version
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.ovsdb.bulk import gc_paused
from pyovn.ovsdb.data.schema import DatabaseSchema
from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Mutate, Mutation
from pyovn.ovsdb.row import tables_for
from pyovn.ovsdb.storage.cluster_file import standalone_file
from pyovn.ovsdb.storage.database_file import converted, database_of
from pyovn.ovsdb.storage.file_head import CLUSTER_MAGIC
from pyovn.ovsdb.storage.log import decode, records
from pyovn.ovsdb.storage.record import snapshot
from pyovn.replacement.clustered import is_clustered
from pyovn.replacement.writing import set_aside, write_file
from pyovn.runtime.io.storage import disk_world
from pyovn.schemas import declared_schema, nb
from pyovn.schemas.nb_settings import GlobalOptions

WORLD = disk_world(tables_for)


def is_older(schema: DatabaseSchema, other: DatabaseSchema) -> bool:
    """Compare two versions, without the third number, which counts changes that need no conversion."""
    return is_older_version(schema.version, other.version)


@contextmanager
def _reading(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise CannotCheck(f"{path}: {error.strerror}") from None
    except (OvsdbError, ValueError) as error:
        raise CannotCheck(f"{path} cannot be read: {error}") from None


def schema_in(path: Path) -> DatabaseSchema:
    with _reading(path):
        return schema_from_json(json.loads(path.read_bytes()))


class StoredDatabase:
    """A standalone or clustered file, which is read once. Its server may run, because that only appends to it."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.backup = Path(f"{path}.before-pyovn")

    @cached_property
    def _standalone(self) -> bytes:
        with _reading(self.path):
            data = self.path.read_bytes()
            return standalone_file(WORLD, data, str(self.path)) if data.startswith(CLUSTER_MAGIC) else data

    @cached_property
    def schema(self) -> DatabaseSchema:
        with _reading(self.path):
            for record, _ in records(self._standalone, str(self.path)):
                return schema_from_json(record)
        raise CannotCheck(f"{self.path} has no schema")

    @property
    def is_clustered(self) -> bool:
        return is_clustered(str(self.path))

    @property
    def own_schema(self) -> DatabaseSchema:
        return declared_schema(self.schema.name)

    @property
    def backup_text(self) -> str:
        """The backup and its time, for a message."""
        if not self.backup.exists():
            return "a backup from before the conversion"
        written = time.gmtime(self.backup.stat().st_mtime)
        return f"{self.backup} of {time.strftime('%Y-%m-%d %H:%M UTC', written)}"

    def load(self) -> Database:
        with _reading(self.path), gc_paused():
            contents = decode(self._standalone, str(self.path), members=msgspec.Raw)
            return database_of(WORLD, contents, str(self.path))

    def conversion_failure(self) -> str:
        """The reason why the rows do not fit pyovn's schema; empty if they do."""
        try:
            with gc_paused():
                converted(self.load(), self.own_schema, WORLD)
        except OvsdbError as error:
            return str(error)
        return ""

    @cached_property
    def without_override(self) -> bytes | None:
        """A standalone copy without `ignore_old_chassis`, if that option is set."""
        if self.schema.name != nb.SCHEMA or GlobalOptions.ignore_old_chassis.encode() not in self._standalone:
            return None
        database = self.load()
        return file_of(database) if end_override(database) else None

    @property
    def _for_backup(self) -> bytes:
        """After a return to the backup, `ignore_old_chassis` would let the next upgrade cut off the old hosts."""
        return self.without_override or self._standalone

    @property
    def lacks_backup(self) -> bool:
        """Whether no backup has the present contents."""
        with _reading(self.backup):
            return not self.backup.exists() or self.backup.read_bytes() != self._for_backup

    def back_up(self) -> Path:
        """Write a standalone copy beside the file, and return its path. An earlier backup gets a number."""
        set_aside(self.backup)
        write_file(self.backup, self._for_backup, like=self.path)
        return self.backup


def end_override(northbound: Database) -> bool:
    """Remove the option `ignore_old_chassis`; returns whether it was set."""
    data = northbound.tables[nb.NBGlobal.__table__]
    key = str(GlobalOptions.ignore_old_chassis)
    is_set = any(key in getattr(row, "options", ()) for row in data.rows.values())
    if is_set:
        northbound.transact([Mutate(data.table, (), [Mutation("options", "delete", (key,))])])
    return is_set


def file_of(database: Database) -> bytes:
    """A standalone file. It has no time, so the same rows give the same bytes."""
    return snapshot(database, 0, "written by pyovn replace")
