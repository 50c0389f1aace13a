"""In-process databases for testing command lines, without sockets or a clock."""

from __future__ import annotations

from collections.abc import Mapping
from importlib import import_module
from io import StringIO
from itertools import count
from types import ModuleType
from typing import TYPE_CHECKING, Any, NamedTuple

from pyovn.cli.client import ServerError, Target
from pyovn.cli.ctl.session import run
from pyovn.command_io.ctl import open_switch
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.ovsdb.row import schema_of, tables_of
from pyovn.schemas import ic_nb, ic_sb, nb, sb, vswitch, vtep

if TYPE_CHECKING:
    from pyovn.cli.client import Client

PROGRAMS = {
    "ovn-nbctl": "pyovn.cli.nbctl",
    "ovn-sbctl": "pyovn.cli.sbctl",
    "ovn-ic-nbctl": "pyovn.cli.icnbctl",
    "ovn-ic-sbctl": "pyovn.cli.icsbctl",
    "ovs-vsctl": "pyovn.cli.vsctl",
    "vtep-ctl": "pyovn.cli.vtepctl",
}


class Result(NamedTuple):
    """The exit status and output of a command line."""

    status: int
    out: str
    err: str


class Direct:
    """A `Client` that runs transactions directly on in-process databases, and records the methods called."""

    def __init__(self, databases: Mapping[str, Database]) -> None:
        self.databases = databases
        self.calls: list[str] = []

    def call(self, method: str, params: list[Any], /) -> Any:
        self.calls.append(method)
        database = self.databases[params[0]]
        if method == "get_schema":
            return database.schema.to_json()
        if method == "monitor":
            return {}
        if method == "list_watched":
            raise ServerError("unknown method")
        result = transact_json(database, params[1:])
        if result is None:
            raise ServerError({"error": "timed out"})
        return result

    def wait(self, seconds: float | None, /) -> None:
        """Fail the test: these databases send no notifications, so a command that waits would hang."""
        raise AssertionError("a command waits for a notification, but these databases send none")

    def close(self) -> None:
        """Nothing to close."""


class Bench:
    """Empty databases and the programs that edit them."""

    def __init__(self) -> None:
        numbers = count(1)

        def new_uuid() -> str:
            return f"{next(numbers):08x}-0000-4000-8001-000000000000"

        modules: tuple[ModuleType, ...] = (nb, sb, ic_nb, ic_sb, vswitch, vtep)
        made = [Database(schema_of(module), tables_of(module), new_uuid) for module in modules]
        self.client = Direct({database.schema.name: database for database in made})

    def connect(self, target: Target) -> Client:
        """The `Connect` function for the programs: every target gets the same client."""
        return self.client

    def run(self, program: str, *words: str, env: Mapping[str, str] | None = None) -> Result:
        out = StringIO()
        err = StringIO()
        described = import_module(PROGRAMS[program]).PROGRAM
        status = run(described, list(words), env or {}, out=out, err=err, connect=self.connect, open_switch=open_switch)
        return Result(status, out.getvalue(), err.getvalue())
