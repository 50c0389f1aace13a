"""The environment of a stored database, and what can be read from its file without the database engine."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from pyovn.ovsdb.data.schema import DatabaseSchema
from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.row import Table, tables_for
from pyovn.ovsdb.storage.log import Storage, records

Classes = Mapping[str, type[Table]]
FindClasses = Callable[[DatabaseSchema], Classes]
"""Returns the row classes for a schema."""


@dataclass(frozen=True, slots=True)
class World:
    """The environment that a stored database depends on: the file system, a uuid generator, a clock in milliseconds,
    and row classes.
    """

    storage: Storage
    new_uuid: Callable[[], str]
    now_ms: Callable[[], int]
    classes: FindClasses = lambda schema: tables_for(schema)


def read_schema(storage: Storage, path: str) -> DatabaseSchema:
    """Read only the schema of a file, so that damage in later records does not matter."""
    for record, _ in records(read_bytes(storage, path), path):
        return schema_from_json(record)
    raise OvsdbError("ovsdb error", f"{path}: the file has no schema record")


def read_bytes(storage: Storage, path: str) -> bytes:
    try:
        return storage.read(path)
    except OSError as error:
        raise io_error(path, "open failed", error) from None


def io_error(path: str, what: str, error: OSError) -> OvsdbError:
    """An `OSError` as an `OvsdbError`."""
    return OvsdbError("I/O error", f"{path}: {what}", io_error=error.strerror or str(error))
