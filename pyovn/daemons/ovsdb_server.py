"""The setup of `ovsdb-server`, which serves databases from files and from other servers (ovsdb-server(1))."""

from __future__ import annotations

from pyovn.cli.options import Option
from pyovn.core.management import REVOCATION_FILE
from pyovn.daemons.dbserver import DatabaseServer, exists
from pyovn.daemons.expiry import ExpiryWatch
from pyovn.daemons.ovsdb_server_commands import Desk, RestartState, register
from pyovn.daemons.process import DaemonProcess, ProgramError
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.serving.configuration import Configuration, DatabaseConfig, excluded_tables, relay_operand
from pyovn.ovsdb.serving.remotes import PLAIN, RemoteSpecError

OPTIONS = (
    Option("remote", "required", metavar="REMOTE", help="serve clients at this remote, or at those in the column db:DATABASE,TABLE,COLUMN"),
    Option("no-dbs", help="start without a database; databases can be added later"),
    Option("config-file", "required", metavar="FILE", help="read databases and remotes from a JSON file, again on ovsdb-server/reload"),
    Option("sync-from", "required", metavar="REMOTE", help="be a backup of the server at this remote"),
    Option("sync-exclude-tables", "required", metavar="LIST", help="tables that a backup server does not replicate, as DATABASE:TABLE,..."),
    Option("active", help="start as the active server despite --sync-from"),
    Option("keep-history", help="keep recent changes, so that reconnecting clients receive only those that they missed"),
)


def setup(process: DaemonProcess, memory: RestartState | None = None) -> DatabaseServer:
    """Open the databases and remotes of the command line; after a crash, those in use when the previous process ended."""
    databases = DatabaseServer(process.network, process.world, remembers="keep-history" in process.options, trim=process.trim)
    process.at_exit.append(databases.close)
    file = process.options.last("config-file", "")
    desk = Desk(process, databases, memory, process.absolute(file) if file else "")
    register(process.commands, desk)
    process.commands.register(REVOCATION_FILE, lambda _: f"{process.network.tls.revocation_file}\n")
    process.loop.add(ExpiryWatch(process))
    if desk.file:
        _read_file(process, desk)
    elif not desk.recall():
        _read_command_line(process, desk)
        desk.remember()
    return databases


def _read_file(process: DaemonProcess, desk: Desk) -> None:
    operands = (process.options.operands, process.options.all("remote"), process.options.all("sync-from"))
    if any(operands):
        raise ProgramError("--config-file is mutually exclusive with --remote, --sync-from and databases on the command line")
    if desk.reload():
        raise ProgramError("server configuration failed")


def _read_command_line(process: DaemonProcess, desk: Desk) -> None:
    options = process.options
    words = options.operands
    if not words and "no-dbs" not in options:
        words = (f"{process.paths.dbdir}/conf.db",)
        if not exists(process.world, words[0]):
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
