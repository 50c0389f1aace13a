"""The context of an `ovsdb-tool` command. Every call imports this module, so it avoids slow imports."""

from __future__ import annotations

lazy from importlib import import_module

from pyovn.core.role import reach_packages
from pyovn.core.value import Value
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.storage.file_head import CLUSTER_MAGIC, MAGIC

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from typing import BinaryIO, TextIO

    from pyovn.ovsdb.data.schema import DatabaseSchema
    from pyovn.ovsdb.storage.world import World

PROGRAM = "ovsdb-tool"
RELEASE = "3.7.0"


class UsageError(Exception):
    """The command line, or a file that it names, is invalid. The exception's text is the complete message."""


class NotKnownYet(Exception):
    """The requested value is not in the file yet, because the server has not joined its cluster."""


class Invocation(Value, frozen=True):
    """The context of a command: storage, output, default files and options (detail of `show-log`, cluster id, RBAC
    role, election timer).
    """

    make_world: Callable[[], World]
    open_file: Callable[[str], BinaryIO]
    """Opens a file for the commands that need only its beginning, and so no `World`."""
    out: TextIO
    default_db: str
    default_schema: str
    schemas: Callable[[str], DatabaseSchema | None]
    more: int = 0
    cluster: str = ""
    role: str = ""
    election_timer: str = ""

    @property
    def world(self) -> World:
        return self.make_world()


class Deferred(Value, frozen=True):
    """A command's function in a module that is slow to import, and so is imported only when the command runs."""

    module: str
    function: str
    arguments: tuple[str, ...] = ()
    """The function's arguments after the operands."""

    def __call__(self, invocation: Invocation, operands: Sequence[str]) -> int:
        reach_packages()
        function = getattr(import_module(f"{__package__}.{self.module}"), self.function)
        status: int = function(invocation, operands, *self.arguments)
        return status


def db_of(invocation: Invocation, operands: Sequence[str]) -> str:
    return operands[0] if operands else invocation.default_db


def print_line(invocation: Invocation, line: str) -> int:
    invocation.out.write(f"{line}\n")
    return 0


def open_failed(path: str, error: OSError) -> OvsdbError:
    return OvsdbError("I/O error", f"{path}: open failed", io_error=error.strerror)


def check_format(head: bytes, path: str) -> None:
    """Raise `OvsdbError` unless a file begins as a standalone or a clustered database does."""
    if not head.startswith((MAGIC, CLUSTER_MAGIC)):
        raise OvsdbError("ovsdb error", f"{path}: unexpected file format")
