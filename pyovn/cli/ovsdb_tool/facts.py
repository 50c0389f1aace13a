"""The commands of `ovsdb-tool` that read at most a file's first record.

Start scripts and health probes call them often, so this module avoids slow imports.
"""

from __future__ import annotations

from pyovn.cli.ovsdb_tool.invocation import (
    Deferred,
    Invocation,
    UsageError,
    check_format,
    db_of,
    open_failed,
    print_line,
)
from pyovn.ovsdb.data.types import is_version
from pyovn.ovsdb.storage.file_head import MAX_HEADER, intact_schema

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    type Version = tuple[int, ...]


def about_db(member: str) -> Callable[[Invocation, Sequence[str]], int]:
    """Build a command that prints a member of a database's schema, which was checked when the file was written."""

    def show(invocation: Invocation, operands: Sequence[str]) -> int:
        path = db_of(invocation, operands)
        try:
            with invocation.open_file(path) as file:
                schema = intact_schema(file)
        except OSError as error:
            raise open_failed(path, error) from None
        if schema is None:
            return Deferred("files", "about_db", (member,))(invocation, operands)
        return print_line(invocation, schema.get(member, ""))

    return show


def has_magic(magic: bytes) -> Callable[[Invocation, Sequence[str]], int]:
    """Build a command that exits with status 0 if the file begins with `magic`, and with 2 if it has the other database
    format.
    """

    def check(invocation: Invocation, operands: Sequence[str]) -> int:
        (path,) = operands
        try:
            with invocation.open_file(path) as file:
                head = file.read(MAX_HEADER)
        except OSError as error:
            raise open_failed(path, error) from None
        check_format(head, path)
        return 0 if head.startswith(magic) else 2

    return check


OPERATORS: dict[str, Callable[[Version, Version], bool]] = {
    "<": tuple.__lt__,
    "<=": tuple.__le__,
    "==": tuple.__eq__,
    ">=": tuple.__ge__,
    ">": tuple.__gt__,
    "!=": tuple.__ne__,
}


def compare_versions(invocation: Invocation, operands: Sequence[str]) -> int:
    """Exit with status 0 if the comparison of two schema versions holds, and with 2 otherwise."""
    left, function, right = operands
    for version in (left, right):
        if not is_version(version):
            raise UsageError(f"{version}: not an OVSDB version number in format x.y.z")
    if function not in OPERATORS:
        raise UsageError(f"{function}: not a relational operator")
    numbers = [tuple(int(part) for part in version.split(".")) for version in (left, right)]
    return 0 if OPERATORS[function](*numbers) else 2
