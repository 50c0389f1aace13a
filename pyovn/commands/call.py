"""Runs a command of `pyovn`: loads its module, prints its help, and turns each error into one line."""

from __future__ import annotations

import sys

from pyovn.cli.client import CommandError, ServerError, TimedOut, Unreachable, advice_for
from pyovn.commands import COMMANDS
from pyovn.commands.databases import Databases
from pyovn.commands.invocation import Invocation
from pyovn.commands.syntax import help_text
from pyovn.core.printable import printable
from pyovn.diagnostics.model.network.errors import CannotCheck, Unclear

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from typing import Protocol

    from pyovn.cli.client import Writer
    from pyovn.commands.host import Host
    from pyovn.commands.syntax import Syntax

    class CommandModule(Protocol):
        SYNTAX: Syntax
        run: Callable[[Call], int]


ERRORS = (CommandError, Unclear, CannotCheck, ServerError, Unreachable, TimedOut)
"""The errors that end a command with one line."""


def module_of(command: str) -> CommandModule:
    name = f"{COMMANDS[command].package}.{command}"
    # `importlib` itself would take a while to import.
    __import__(name)
    return sys.modules[name]


def run_command(
    command: str, words: Sequence[str], env: Mapping[str, str], *, out: Writer, err: Writer, host: Host
) -> int:
    """Run `pyovn COMMAND WORDS…`; returns the exit status."""
    module = module_of(command)
    try:
        call = Call(command, words, env, out=out, err=err, host=host)
        if "help" in call.options:
            out.write(help_text(module.SYNTAX))
            return 0
        try:
            return module.run(call)
        finally:
            call.close()
    except ERRORS as error:
        host.progress("")
        err.write(f"pyovn {command}: {printable(reason_of(error))}\n")
        return module.SYNTAX.error_status


def reason_of(error: Exception) -> str:
    """The message for one of `ERRORS`."""
    if isinstance(error, Unreachable):
        details = "".join(f"; {text}" for _, _, text in error.log)
        return f"{error.remote}: database connection failed ({error}){details}{advice_for(error.remote)}"
    if isinstance(error, TimedOut):
        return "the database did not answer in time"
    if isinstance(error, ServerError) and isinstance(error.error, dict):
        reason = str(error.error.get("details") or error.error.get("error"))
        is_other_database = error.error.get("error") == "unknown database"
        return f"{reason}; check that --nb and --sb are not swapped" if is_other_database else reason
    return str(error)


class Call(Invocation):
    """The argument of a command's `run`."""

    def __init__(
        self, command: str, words: Sequence[str], env: Mapping[str, str], *, out: Writer, err: Writer, host: Host
    ) -> None:
        super().__init__(module_of(command).SYNTAX, [command, *words], env, out=out, err=err, host=host)
        self._databases: Databases | None = None

    @property
    def databases(self) -> Databases:
        """The databases that the command line and the environment name. None is opened before it is used."""
        if self._databases is None:
            if self.syntax.finds_installation:
                self.host.find_installation()
            if not self.syntax.keeps_running:
                self.host.postpone_garbage_collection()
            self._databases = Databases(self)
        return self._databases

    def close(self) -> None:
        if self._databases is not None:
            self._databases.close()
