"""`ovsdb-server`: serves databases from files and from other servers (ovsdb-server(1))."""

from __future__ import annotations

import logging
import os
import sys
from dataclasses import replace as with_fields
from pathlib import Path

from pyovn.cli.options import Option
from pyovn.cli.version import version_text
from pyovn.ovsdb.configuration import Configuration, DatabaseConfig, excluded_tables, relay_operand
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.remotes import PLAIN, RemoteSpecError
from pyovn.programs.ovsdb_server_commands import Desk, register
from pyovn.runtime.daemon.program import MANY, Process, Program, ProgramError, run_program, run_until_child_ends
from pyovn.runtime.daemon.restart_state import Memory
from pyovn.runtime.io import replay
from pyovn.runtime.ovsdb.dbserver import DatabaseServer

OPTIONS = (
    Option("remote", "required", help="where clients are served, or db:DATABASE,TABLE,COLUMN for a column that says so"),
    Option("run", "required", help="run a command once the server listens, and end with it"),
    Option("no-dbs", help="start without a database, where others are added later"),
    Option("config-file", "required", help="read databases and remotes from a JSON file, again on ovsdb-server/reload"),
    Option("sync-from", "required", help="be a backup of the server at this remote"),
    Option("sync-exclude-tables", "required", help="tables that a backup does without, as DATABASE:TABLE,..."),
    Option("active", help="serve at once in spite of --sync-from"),
    Option("keep-history", help="remember changes, so that clients that come back hear only what they missed"),
    *replay.OPTIONS,
)  # fmt: skip

log = logging.getLogger("ovsdb_server")


def main() -> None:
    """Entry point."""
    # Changes made at run time are kept in memory shared with the monitor process, so they survive a crash.
    memory = Memory()
    sys.exit(run_program(with_fields(PROGRAM, setup=lambda process: setup(process, memory))))


def setup(process: Process, memory: Memory) -> None:
    """Open the databases and remotes of the command line; after a crash, those in use when the previous process ended."""
    if "run" not in process.options:
        # Log this before detaching, while there is a console.
        process.loop.post(lambda: log.info(version_text(process.name).splitlines()[0]))
    databases = DatabaseServer(process.network, remembers="keep-history" in process.options)
    process.at_exit.append(databases.close)
    file = process.options.last("config-file", "")
    # A daemon changes to the root directory.
    desk = Desk(databases, memory, os.path.abspath(file) if file else "")
    register(process.commands, desk)
    if desk.file:
        _read_file(process, desk)
    elif not desk.recall():
        _read_command_line(process, desk)
        desk.remember()
    if "run" in process.options:
        run_until_child_ends(process, process.options.last("run", "true"))


def _read_file(process: Process, desk: Desk) -> None:
    operands = (process.options.operands, process.options.all("remote"), process.options.all("sync-from"))
    if any(operands):
        raise ProgramError("--config-file is mutually exclusive with --remote, --sync-from and databases on the command line")
    if desk.reload():
        raise ProgramError("server configuration failed")


def _read_command_line(process: Process, desk: Desk) -> None:
    options = process.options
    words = options.operands
    if not words and "no-dbs" not in options:
        words = (f"{process.paths.dbdir}/conf.db",)
        if not Path(words[0]).exists():
            raise ProgramError(f"{words[0]} does not exist; `ovsdb-tool create` makes it")
    desk.sync.source = options.last("sync-from", "")
    desk.sync.excluded = options.last("sync-exclude-tables", "")
    desk.sync.backup = bool(desk.sync.source) and "active" not in options
    try:
        excluded_tables(desk.sync.excluded)
        for word in words:
            desk.databases.add(*(relay_operand(word) or (word, DatabaseConfig())))
        desk.follow()
        for problem in desk.databases.configure(_with_remotes(desk.databases.configuration, options.all("remote"))):
            raise ProgramError(problem)
    except (OvsdbError, RemoteSpecError, ValueError) as error:
        raise ProgramError(str(error)) from None


def _with_remotes(configuration: Configuration, remotes: tuple[str, ...]) -> Configuration:
    return Configuration(configuration.databases, dict.fromkeys(remotes, PLAIN))


PROGRAM = Program("ovsdb-server", "Open vSwitch database server", lambda process: None, OPTIONS, "[DATABASE...]", MANY)


if __name__ == "__main__":
    main()
