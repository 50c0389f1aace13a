"""The entry points of `pyovn why`, `check` and `outside`, and their access to this machine."""

from __future__ import annotations

import gc
import os
import sys

from pyovn.cli.client import CommandError
from pyovn.cli.why.host_access import HostAccess
from pyovn.cli.why.invocation import QuestionRun
from pyovn.command_io import blocking, compiler
from pyovn.command_io.ctl import connect, read_file
from pyovn.command_io.ctl_client import time_of_day
from pyovn.command_io.lab_shell import is_directed_to_lab, refusal_in_lab
from pyovn.core.printable import printable
from pyovn.core.role import reach_packages

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from types import ModuleType

    from pyovn.diagnostics.model.network.provenance import Copy
    from pyovn.diagnostics.model.zones.source import Source
    from pyovn.diagnostics.tools.doctor.system import System
    from pyovn.ovsdb.client.local import Local
    from pyovn.ovsdb.engine.database import Database
    from pyovn.ovsdb.storage.log import Contents

INTERRUPTED = 130
"""The exit status as shells show it for SIGINT."""
NO_ANSWER = 2
DAEMON_TIMEOUT_S = 5
MAX_PROGRESS = 79
"""A longer line might wrap, and could then not be erased."""


class ThisHost(HostAccess):
    """The files and daemons of this machine."""

    patience_s = 0

    def read(self, name: str) -> str:
        if name.startswith("/sys/") and is_directed_to_lab():
            raise CommandError(f"{name} does not describe a simulated host")
        return read_file(name)

    def open_file(self, schema: ModuleType, name: str) -> tuple[Local, Copy]:
        from pyovn.command_io.file_records import CopyError, FileRecords
        from pyovn.command_io.sources import open_file

        try:
            return open_file(schema, FileRecords(name))
        except CopyError as error:
            raise CommandError(str(error)) from None

    def records(self, database: str, name: str) -> tuple[Database, Contents]:
        from pyovn.command_io.database_copy import CopyError, read_records

        try:
            return read_records(database, name)
        except CopyError as error:
            raise CommandError(str(error)) from None

    def is_bundle(self, name: str) -> bool:
        reach_packages()
        from pyovn.command_io.archives import is_bundle

        return is_bundle(name)

    def sources(self, schema: ModuleType, name: str, note: Callable[[str], None]) -> list[Source]:
        from pyovn.command_io.file_records import CopyError
        from pyovn.command_io.sources import sources_in

        try:
            return sources_in(schema, name, note, self.progress)
        except CopyError as error:
            raise CommandError(str(error)) from None

    def progress(self, text: str) -> None:
        if sys.stderr.isatty():
            print(f"\r{printable(text)[:MAX_PROGRESS]}\x1b[K", end="", file=sys.stderr, flush=True)

    def system(self) -> System | None:
        if is_directed_to_lab():
            return None
        reach_packages()
        from pyovn.command_io.local_system import LocalSystem

        return LocalSystem(DAEMON_TIMEOUT_S)

    def now(self) -> float:
        return time_of_day()

    def is_hung(self, remote: str) -> bool:
        try:
            client = blocking.connect(remote)
            try:
                client.call("echo", [], DAEMON_TIMEOUT_S)
            finally:
                client.close()
        except (TimeoutError, blocking.ConnectError, blocking.CallError) as error:
            return isinstance(error, TimeoutError)
        return False

    def ask_compiler(self, request: str) -> str | None:
        return compiler.ask("pyovn/why", request)

    def have_fix_tested(self, request: str) -> str | None:
        return compiler.ask("pyovn/test-fix", request, is_long=True)


def question_run() -> QuestionRun:
    """The access of other commands to directories, archives and several zones."""
    return QuestionRun(os.environ, sys.stdout, sys.stderr, connect, ThisHost())


def main(words: list[str]) -> int:
    """Run `pyovn why`; returns the exit status."""
    from pyovn.cli.why.ask import run

    if {"--probe", "--capture"} & set(words) and is_directed_to_lab():
        sys.stderr.write(refusal_in_lab(["why", *words]))
        return NO_ANSWER
    return _run(run, words)


def check(words: list[str]) -> int:
    """Run `pyovn check`; returns the exit status."""
    from pyovn.cli.why.check import run

    return _run(run, words)


def outside(words: list[str]) -> int:
    """Run `pyovn outside`; returns the exit status."""
    from pyovn.cli.why.outside import run

    return _run(run, words)


class _Flushed:
    """The standard output, flushed after each write so that reports appear at once even in a pipe."""

    def write(self, text: str) -> None:
        print(text, end="", flush=True)


def _run(command: Callable[..., int], words: list[str]) -> int:
    # Rows and results are long-lived and have no cycles, so frequent garbage collection would only cause pauses.
    # A command that keeps running collects sooner, to keep its pauses short.
    gc.set_threshold(100_000 if "--watch" in (word.partition("=")[0] for word in words) else 3_000_000, 50, 100)
    try:
        return command(words, os.environ, out=_Flushed(), err=sys.stderr, connect=connect, host=ThisHost())
    except KeyboardInterrupt:
        return INTERRUPTED
