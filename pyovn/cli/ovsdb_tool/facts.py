"""The commands of `ovsdb-tool` that read only a file's first record or a schema.

Start scripts and health probes call them often, so they do not import the database engine.
"""

from __future__ import annotations

import operator
from collections.abc import Callable, Sequence
from typing import Any

from pyovn.cli.ovsdb_tool.invocation import (
    Invocation,
    NotKnownYet,
    UsageError,
    db_of,
    file_data,
    print_line,
    schema_at,
    schema_of,
)
from pyovn.ovsdb.data.schema import DatabaseSchema, canonical
from pyovn.ovsdb.data.schema_json import VERSION
from pyovn.ovsdb.storage.cluster_log import read_header
from pyovn.ovsdb.storage.log import CLUSTER_MAGIC


def needs_conversion(invocation: Invocation, operands: Sequence[str]) -> int:
    """Print whether a database's schema differs from the one in a file."""
    held = schema_of(invocation, db_of(invocation, operands))
    same = canonical(held) == canonical(schema_at(invocation, operands, 1))
    return print_line(invocation, "no" if same else "yes")


def about_db(what: Callable[[DatabaseSchema], str]) -> Callable[[Invocation, Sequence[str]], int]:
    return lambda invocation, operands: print_line(invocation, what(schema_of(invocation, db_of(invocation, operands))))


def about_schema(what: Callable[[DatabaseSchema], str]) -> Callable[[Invocation, Sequence[str]], int]:
    return lambda invocation, operands: print_line(invocation, what(schema_at(invocation, operands, 0)))


def has_magic(magic: bytes) -> Callable[[Invocation, Sequence[str]], int]:
    """Build a command that exits with status 0 if the file begins with `magic`, and with 2 if it has the other database
    format.
    """

    def check(invocation: Invocation, operands: Sequence[str]) -> int:
        data = file_data(invocation, operands[0])
        return 0 if data.startswith(magic) else 2

    return check


def db_name(invocation: Invocation, operands: Sequence[str]) -> int:
    """Print the name of a standalone or clustered database."""
    path = db_of(invocation, operands)
    data = file_data(invocation, path)
    clustered = data.startswith(CLUSTER_MAGIC)
    return print_line(
        invocation, str(read_header(data, path)["name"]) if clustered else schema_of(invocation, path).name
    )


def about_cluster(member: str) -> Callable[[Invocation, Sequence[str]], int]:
    """Build a command that prints a field of a clustered database's header, and exits with status 2 if the field is not
    known yet.
    """

    def show(invocation: Invocation, operands: Sequence[str]) -> int:
        (path,) = operands
        data = file_data(invocation, path)
        if not data.startswith(CLUSTER_MAGIC):
            raise UsageError(f"{path}: not a clustered database")
        header = read_header(data, path)
        if member not in header:
            raise NotKnownYet(f"{path}: cluster ID not yet known")
        return print_line(invocation, str(header[member]))

    return show


OPERATORS: dict[str, Callable[[Any, Any], bool]] = {
    "<": operator.lt,
    "<=": operator.le,
    "==": operator.eq,
    ">=": operator.ge,
    ">": operator.gt,
    "!=": operator.ne,
}


def compare_versions(invocation: Invocation, operands: Sequence[str]) -> int:
    """Exit with status 0 if the comparison of two schema versions holds, and with 2 otherwise."""
    left, function, right = operands
    for version in (left, right):
        if not VERSION.match(version):
            raise UsageError(f"{version}: not an OVSDB version number in format x.y.z")
    if function not in OPERATORS:
        raise UsageError(f"{function}: not a relational operator")
    numbers = [tuple(int(part) for part in version.split(".")) for version in (left, right)]
    return 0 if OPERATORS[function](*numbers) else 2
