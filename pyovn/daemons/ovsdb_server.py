"""The setup of `ovsdb-server`, which serves databases from files and from other servers (ovsdb-server(1))."""

from __future__ import annotations

from pyovn.cli.options import Option
from pyovn.core.management import REVOCATION_FILE
from pyovn.core.remote import inherited_socket, server_remote_error
from pyovn.daemons.dbserver import DatabaseServer, exists
from pyovn.daemons.endpoints import Endpoints
from pyovn.daemons.expiry import ExpiryWatch
from pyovn.daemons.ovsdb_server_commands import RestartState, ServerCommands, register
from pyovn.daemons.process import DaemonProcess, ProgramError
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.serving.configuration import Configuration, DatabaseConfig, excluded_tables, relay_operand
from pyovn.ovsdb.serving.remotes import PLAIN, RemoteSpecError

OPTIONS = (
    Option(
        "remote",
        "required",
        metavar="REMOTE",
        help="serve clients at this remote, such as pfd:FD, or at those in the column db:DATABASE,TABLE,COLUMN",
    ),
    Option("no-dbs", help="start without a database; databases can be added later"),
    Option(
        "config-file",
        "required",
        metavar="FILE",
        help="read databases and remotes from a JSON file, again on ovsdb-server/reload",
    ),
    Option("sync-from", "required", metavar="REMOTE", help="be a backup of the server at this remote"),
    Option(
        "sync-exclude-tables",
        "required",
        metavar="LIST",
        help="tables that a backup server does not replicate, as DATABASE:TABLE,...",
    ),
    Option("active", help="start as the active server despite --sync-from"),
    Option(
        "keep-history", help="keep recent changes, so that reconnecting clients receive only those that they missed"
    ),
    Option("all-connections", help="as a relay, also open those listeners of the database that have no role"),
    Option(
        "outgoing-private-key",
        "required",
        metavar="FILE",
        help="use this instead of --private-key for connections to other servers, such as a relay's source",
    ),
    Option("outgoing-certificate", "required", metavar="FILE", help="the same for --certificate"),
    Option("outgoing-ca-cert", "required", metavar="FILE", help="the same for --ca-cert"),
)


def setup(process: DaemonProcess, memory: RestartState | None = None) -> DatabaseServer:
    """Open the databases and remotes that the command line or configuration file names.

    After a crash, `memory` supplies those that the previous process was using.
    """
    databases = DatabaseServer(
        process.network,
        process.world,
        remembers="keep-history" in process.options,
        trim=process.trim,
        env=process.env,
        in_background=process.background(),
    )
    process.time_budget(databases.server.budget)
    process.at_exit.append(databases.close)
    file = process.options.last("config-file", "")
    server_commands = ServerCommands(process, databases, memory, process.absolute(file) if file else "")
    register(process.commands, server_commands)
    process.commands.register(REVOCATION_FILE, lambda _: f"{process.network.tls.revocation_file}\n")
    process.loop.add(ExpiryWatch(process))
    databases.endpoints.opens_all = "all-connections" in process.options
    databases.endpoints.inherited = {
        text: remote for text in process.options.all("remote") if (remote := inherited_socket(text))
    }
    if server_commands.file:
        _read_file(process, server_commands)
        _require_usable_remotes(databases.endpoints)
    elif not server_commands.recall():
        _read_command_line(process, server_commands)
        _require_usable_remotes(databases.endpoints)
        server_commands.remember()
    return databases


def _require_usable_remotes(endpoints: Endpoints) -> None:
    """End the start if a remote can never work, because its clients would wait without an answer.

    Other failures are retried: a port may become free, and an address may arrive. So are remotes from a database,
    where only a running server can correct them.
    """
    for remote in endpoints.remotes:
        if remote in endpoints.inherited:
            if error := endpoints.open[remote].error:
                raise ProgramError(f"cannot listen on {remote}: {error}")
        elif error := server_remote_error(remote):
            raise ProgramError(error)


def _read_file(process: DaemonProcess, server_commands: ServerCommands) -> None:
    operands = (process.options.operands, process.options.all("remote"), process.options.all("sync-from"))
    if any(operands):
        raise ProgramError(
            "--config-file is mutually exclusive with --remote, --sync-from and databases on the command line"
        )
    if server_commands.reload():
        raise ProgramError("server configuration failed")


def _read_command_line(process: DaemonProcess, server_commands: ServerCommands) -> None:
    options = process.options
    words = options.operands
    if not words and "no-dbs" not in options:
        words = (f"{process.paths.dbdir}/conf.db",)
        if not exists(process.world, words[0]):
            raise ProgramError(f"{words[0]} does not exist; `ovsdb-tool create` makes it")
    server_commands.sync.source = options.last("sync-from", "")
    server_commands.sync.excluded = options.last("sync-exclude-tables", "")
    server_commands.sync.backup = bool(server_commands.sync.source) and "active" not in options
    try:
        excluded_tables(server_commands.sync.excluded)
        for word in words:
            server_commands.databases.add(*(relay_operand(word) or (word, DatabaseConfig())))
        server_commands.follow()
        for problem in server_commands.databases.configure(
            _with_remotes(server_commands.databases.configuration, options.all("remote"))
        ):
            raise ProgramError(problem)
    except (OvsdbError, RemoteSpecError, ValueError) as error:
        raise ProgramError(str(error)) from None


def _with_remotes(configuration: Configuration, remotes: tuple[str, ...]) -> Configuration:
    return Configuration(configuration.databases, dict.fromkeys(remotes, PLAIN))
