"""The context of an `ovsdb-tool` command, and how it reads the files that its operands name."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TextIO

from pyovn.ovsdb.data.schema import DatabaseSchema
from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.storage.log import CLUSTER_MAGIC, MAGIC
from pyovn.ovsdb.storage.world import World, read_schema

PROGRAM = "ovsdb-tool"
RELEASE = "3.7.0"


class UsageError(Exception):
    """The command line, or a file that it names, is invalid. The exception's text is the complete message."""


class NotKnownYet(Exception):
    """The requested value is not in the file yet, because the server has not joined its cluster."""


@dataclass(frozen=True, slots=True)
class Invocation:
    """The context of a command: storage, output, default files and options (detail of `show-log`, cluster id, RBAC
    role, election timer).
    """

    world: World
    out: TextIO
    default_db: str
    default_schema: str
    schemas: Callable[[str], DatabaseSchema | None]
    more: int = 0
    cluster: str = ""
    role: str = ""
    election_timer: str = ""


def db_of(invocation: Invocation, operands: Sequence[str]) -> str:
    return operands[0] if operands else invocation.default_db


def schema_in(invocation: Invocation, path: str) -> DatabaseSchema:
    """The schema in a file; if the file does not exist, the built-in schema with that file name."""
    try:
        text = invocation.world.storage.read(path)
    except OSError as error:
        known = invocation.schemas(path)
        if isinstance(error, FileNotFoundError) and known is not None:
            return known
        raise UsageError(
            f'failed to read schema: "{path}" could not be read as JSON (error opening "{path}": {error.strerror})'
        ) from None
    try:
        given = json.loads(text)
    except (ValueError, RecursionError) as error:
        raise UsageError(f'failed to read schema: "{path}" could not be read as JSON ({error})') from None
    try:
        return schema_from_json(given)
    except OvsdbError as error:
        raise OvsdbError(
            error.tag, f'failed to parse "{path}" as ovsdb schema: {error.details}', syntax=error.syntax
        ) from None


def schema_at(invocation: Invocation, operands: Sequence[str], position: int) -> DatabaseSchema:
    return schema_in(invocation, operands[position] if len(operands) > position else invocation.default_schema)


def schema_of(invocation: Invocation, path: str) -> DatabaseSchema:
    """The schema of a database file."""
    return read_schema(invocation.world.storage, path)


def print_line(invocation: Invocation, line: str) -> int:
    invocation.out.write(f"{line}\n")
    return 0


def file_data(invocation: Invocation, path: str) -> bytes:
    try:
        data = invocation.world.storage.read(path)
    except OSError as error:
        raise OvsdbError("I/O error", f"{path}: open failed", io_error=error.strerror) from None
    if not data.startswith((MAGIC, CLUSTER_MAGIC)):
        raise OvsdbError("ovsdb error", f"{path}: unexpected file format")
    return data
