"""The files of the northbound and southbound databases: their schema versions, conversion and backup."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cached_property
from itertools import count
from pathlib import Path

import msgspec

from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.ovsdb.bulk import gc_paused
from pyovn.ovsdb.data.schema import DatabaseSchema
from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.row import tables_for
from pyovn.ovsdb.storage.cluster_file import standalone_file
from pyovn.ovsdb.storage.database_file import converted, database_of
from pyovn.ovsdb.storage.log import CLUSTER_MAGIC, decode, records
from pyovn.replacement.writing import write_file
from pyovn.runtime.io.storage import disk_world
from pyovn.schemas import declared_schema


def is_older(schema: DatabaseSchema, other: DatabaseSchema) -> bool:
    """Compare two versions, without the third number, which counts changes that need no conversion."""
    first, second = ([int(part or 0) for part in each.version.split(".")[:2]] for each in (schema, other))
    return first < second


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
        self._world = disk_world(tables_for)

    @cached_property
    def _standalone(self) -> bytes:
        with _reading(self.path):
            data = self.path.read_bytes()
            return standalone_file(self._world, data, str(self.path)) if data.startswith(CLUSTER_MAGIC) else data

    @cached_property
    def schema(self) -> DatabaseSchema:
        with _reading(self.path):
            for record, _ in records(self._standalone, str(self.path)):
                return schema_from_json(record)
        raise CannotCheck(f"{self.path} has no schema")

    @property
    def own_schema(self) -> DatabaseSchema:
        return declared_schema(self.schema.name)

    @property
    def way_back(self) -> str:
        """The backup and its time, for a message."""
        if not self.backup.exists():
            return "a backup from before the conversion"
        written = time.gmtime(self.backup.stat().st_mtime)
        return f"{self.backup} of {time.strftime('%Y-%m-%d %H:%M UTC', written)}"

    def load(self) -> Database:
        with _reading(self.path), gc_paused():
            contents = decode(self._standalone, str(self.path), members=msgspec.Raw)
            return database_of(self._world, contents, str(self.path))

    def conversion_failure(self) -> str:
        """The reason why the rows do not fit pyovn's schema; empty if they do."""
        try:
            with gc_paused():
                converted(self.load(), self.own_schema, self._world)
        except OvsdbError as error:
            return str(error)
        return ""

    def back_up(self) -> Path:
        """Write a standalone copy beside the file, and return its path. An earlier backup gets a number."""
        backup = self.backup
        if backup.exists():
            names = (Path(f"{backup}.{number}") for number in count(1))
            backup.rename(next(name for name in names if not name.exists()))
        write_file(backup, self._standalone, like=self.path)
        return backup
