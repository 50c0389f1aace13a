"""The commands of `ovsdb-tool` that check a whole schema or a cluster's header, and how all commands read the files
that their operands name.
"""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.cli.ovsdb_tool.invocation import (
    Invocation,
    NotKnownYet,
    UsageError,
    check_format,
    db_of,
    open_failed,
    print_line,
)
from pyovn.ovsdb.data.schema import DatabaseSchema, canonical
from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.protocol.nesting import parse_limited
from pyovn.ovsdb.storage.cluster_log import read_header
from pyovn.ovsdb.storage.file_head import CLUSTER_MAGIC
from pyovn.ovsdb.storage.world import read_schema


def needs_conversion(invocation: Invocation, operands: Sequence[str]) -> int:
    """Print whether a database's schema differs from the one in a file."""
    held = schema_of(invocation, db_of(invocation, operands))
    same = canonical(held) == canonical(schema_at(invocation, operands, 1))
    return print_line(invocation, "no" if same else "yes")


def about_schema(invocation: Invocation, operands: Sequence[str], member: str) -> int:
    return print_line(invocation, getattr(schema_at(invocation, operands, 0), member))


def about_db(invocation: Invocation, operands: Sequence[str], member: str) -> int:
    """Print a member of a database's schema. A clustered database has only its name in its header."""
    path = db_of(invocation, operands)
    if member == "name" and (data := file_data(invocation, path)).startswith(CLUSTER_MAGIC):
        return print_line(invocation, str(read_header(data, path)["name"]))
    return print_line(invocation, getattr(schema_of(invocation, path), member))


def about_cluster(invocation: Invocation, operands: Sequence[str], member: str) -> int:
    """Print a member of a clustered database's header. Exit with status 2 if it is not known yet."""
    (path,) = operands
    data = file_data(invocation, path)
    if not data.startswith(CLUSTER_MAGIC):
        raise UsageError(f"{path}: not a clustered database")
    header = read_header(data, path)
    if member not in header:
        raise NotKnownYet(f"{path}: cluster ID not yet known")
    return print_line(invocation, str(header[member]))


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
        given = parse_limited(text)
    except ValueError as error:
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


def file_data(invocation: Invocation, path: str) -> bytes:
    try:
        data = invocation.world.storage.read(path)
    except OSError as error:
        raise open_failed(path, error) from None
    check_format(data, path)
    return data
