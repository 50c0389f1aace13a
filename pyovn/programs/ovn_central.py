"""`ovn-central`: northbound database, southbound database and ovn-northd in one process, without serialization between
them. Sockets, files and control commands are the same as with two `ovsdb-server` and one `ovn-northd`.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from pyovn import schemas
from pyovn.cli.options import REPLAY, Option
from pyovn.command_io.ending import entry_point
from pyovn.core.machine import NEVER
from pyovn.daemons import ovn_northd, ovsdb_server_commands
from pyovn.daemons.dbserver import DatabaseServer
from pyovn.daemons.process import ProgramError
from pyovn.daemons.real.program import Process, Program, run_program
from pyovn.northd.northd import LOCK
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.row import schema_of
from pyovn.ovsdb.serving.remotes import RemoteSpecError
from pyovn.ovsdb.serving.server import Server
from pyovn.runtime.io.storage import disk_world
from pyovn.runtime.process.collector import Collector
from pyovn.schemas import nb, sb

OPTIONS = (
    Option("db-nb-file", "required", help="file of the northbound database"),
    Option("db-sb-file", "required", help="file of the southbound database"),
    Option("remote", "required", metavar="REMOTE", help="another remote where both databases are served"),
    Option("dry-run", help="start paused, and compile nothing until the command resume"),
    *REPLAY,
)

REMOTES = (
    "punix:{rundir}/ovnnb_db.sock",
    "punix:{rundir}/ovnsb_db.sock",
    "db:OVN_Northbound,NB_Global,connections",
    "db:OVN_Southbound,SB_Global,connections",
)
"""The default remotes: the sockets at which clients expect the databases, and the Connection rows. Each remote serves
both databases, unless it has an RBAC role.
"""


@dataclass(frozen=True, slots=True)
class _Writable:
    """A task that marks a database as disconnected for ovn-northd while that database is a read-only backup of another
    server.
    """

    server: Server
    stores: Sequence[Local]

    def turn(self, now: float) -> bool:
        for store in self.stores:
            store.connected = not self.server.databases[store.database.schema.name].read_only
        return False

    def due(self) -> float:
        return NEVER


def setup(process: Process) -> None:
    """Open both files, serve them, and start compiling."""
    # Keep the history, so that reconnecting clients need not receive hundreds of thousands of flows again.
    databases = DatabaseServer(
        process.network,
        disk_world(schemas.classes_for),
        remembers=True,
        trim=process.trim,
        env=process.env,
        in_background=process.background(),
    )
    process.time_budget(databases.server.budget)
    process.at_exit.append(databases.close)
    # Refuse conversions, because ovn-northd needs exactly these schemas.
    databases.server.convert = None
    dbdir = process.paths.dbdir
    rundir = process.paths.rundir
    try:
        northbound = databases.add_file_of(process.options.last("db-nb-file", f"{dbdir}/ovnnb_db.db"), schema_of(nb))
        southbound = databases.add_file_of(process.options.last("db-sb-file", f"{dbdir}/ovnsb_db.db"), schema_of(sb))
        for remote in (*REMOTES, *process.options.all("remote")):
            remote = remote.format(rundir=rundir)
            databases.add_remote(remote)
            _must_listen(databases, remote)
    except (OvsdbError, RemoteSpecError) as error:
        raise ProgramError(str(error)) from None
    locks = databases.server.locks
    sb_store = Local(southbound, locks, LOCK)
    nb_store = Local(northbound, locks)
    process.loop.add(_Writable(databases.server, (nb_store, sb_store)))

    def want_lock(lock: str | None) -> None:
        if lock is None:
            databases.server.notify_owner(LOCK, locks.release(LOCK, sb_store))
        elif locks.owner(lock) is not sb_store:
            locks.request(lock, sb_store)

    machine = ovn_northd.drive(process, nb_store, sb_store, want_lock)
    process.loop.add(Collector())
    sockets = [remote.format(rundir=rundir).removeprefix("p") for remote in REMOTES[:2]]
    ovn_northd.offer_why(process, machine, sockets)
    ovn_northd.offer_previews(process, machine, sockets)
    ovsdb_server_commands.register(
        process.commands, ovsdb_server_commands.ServerCommands(process, databases, reserved=(nb.SCHEMA, sb.SCHEMA))
    )


def _must_listen(databases: DatabaseServer, remote: str) -> None:
    """Raise `ProgramError` if listening on `remote` has failed.

    The failure is fatal, because scripts connect as soon as the daemon has detached.
    """
    endpoint = databases.endpoints.open.get(remote)
    if endpoint is not None and endpoint.error:
        raise ProgramError(f"{remote}: {endpoint.error}")


PROGRAM = Program(
    "ovn-central", "the northbound and southbound databases and ovn-northd in one process", setup, OPTIONS
)


@entry_point
def main(argv: Sequence[str] | None = None) -> int:
    return run_program(PROGRAM, argv)


if __name__ == "__main__":
    raise SystemExit(main())
