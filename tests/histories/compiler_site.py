"""Simulates two ovn-northd instances and the northbound and southbound servers, each on its own host, with faults that
can be injected.
"""

from __future__ import annotations

import gc
import zlib
from contextlib import contextmanager
from functools import cache
from random import Random

from pyovn import schemas
from pyovn.daemons.dbserver import DatabaseServer
from pyovn.daemons.ovn_northd import NorthdTask
from pyovn.lab.disk import Disk
from pyovn.northd.faults import by_subject
from pyovn.northd.northd import LOCK, Northd
from pyovn.ovsdb.client.copy import EVERYTHING, Copy
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.row import make, schema_of, table_schema, tables_of, values_of
from pyovn.ovsdb.storage.database_file import create_file, write_new
from pyovn.schemas import nb, sb
from tests.histories.network import Wires
from tests.histories.simulation import Process, Simulation

MODULES = {"nb": nb, "sb": sb}


class ShuffledCopy:
    """A replica's storage that reports the row changes of each update in a random order.

    It wraps a `Copy`, because a compiled class can have no subclass.
    """

    def __init__(self, module):
        self._copy = Copy(module.SCHEMA, tables_of(module), dict.fromkeys(tables_of(module), EVERYTHING))
        self.random = Random(0)

    def __getattr__(self, name):
        return getattr(self._copy, name)

    def replace_all(self, updates, **how):
        return self._shuffled(self._copy.replace_all(updates, **how))

    def apply(self, updates, **how):
        return self._shuffled(self._copy.apply(updates, **how))

    def _shuffled(self, changes):
        changes.sort(key=lambda change: (change.uuid, change.table.__table__))
        self.random.shuffle(changes)
        return changes


@cache
def _copy_on(host, module):
    return ShuffledCopy(module)


def _empty_copy(host, module, seed):
    """Return an emptied `Copy`.

    Creating one is slow, so each simulated process reuses the `Copy` of the previous process on its host.
    """
    copy = _copy_on(host, module)
    copy.replace_all({}, form="update2")
    copy.random.seed(seed)
    return copy


@contextmanager
def hurried():
    """Disable the garbage collector during a history, to save time."""
    gc.disable()
    try:
        yield
    finally:
        gc.enable()


class Connection(Replica):
    """ovn-northd's replica, with an assertion that a rejected transaction is not repeated unless the database has
    changed.
    """

    last = None

    def take_changes(self):
        changes = super().take_changes()
        if changes:
            self.last = None
        return changes

    def transact(self, operations):
        subjects = by_subject(operations)
        before, reply = self.last or (None, None)
        is_refused = reply is not None and reply.error is not None and reply.error.tag == "constraint violation"
        assert not (is_refused and operations and subjects == before), f"repeated after: {reply.error}"
        self.last = subjects, super().transact(operations)
        return self.last[1]


class Compiler:
    """A simulated ovn-northd process with its two database connections."""

    def __init__(self, site, host):
        self.process = Process(site.simulation, host)
        seed = site.simulation.random.random()
        self.nb = site.wires.link(self.process, Connection(_empty_copy(host, nb, seed), ["tcp:nb:6641"]))
        self.sb = site.wires.link(self.process, Connection(_empty_copy(host, sb, seed), ["tcp:sb:6641"], lock=LOCK))
        self.machine = Northd(self.nb, self.sb)
        self.process.add(NorthdTask(self.machine, (self.nb, self.sb)))

    def pause(self, paused):
        self.machine.paused = paused
        self.sb.want_lock(None if paused else LOCK)


class Server:
    """The server of the database `name`, initialized from the bytes `file` or empty.

    `on_commit` is called with the database's name, each commit's changes, and whether ovn-northd made the commit.
    """

    def __init__(self, site, name, file, on_commit):
        self._site = site
        self.name = name
        self._on_commit = on_commit
        self.disk = Disk()
        self._world = site.simulation.world(self.disk, schemas.classes_for)
        write_new(self.disk, name, file) if file else create_file(self._world, name, schema_of(MODULES[name]))
        self.refused = {}
        """For each table: (N, is_named). ovn-northd's changes to one in N rows are rejected, and `is_named` says
        whether the error names the row.
        """
        self._is_client = False
        self.process = self.backup = None
        self.start()

    def start(self):
        """Start the server, killing it first if it is running."""
        if self.process is not None:
            self.process.kill()
        self.process = Process(self._site.simulation, self.name)
        server = DatabaseServer(
            self._site.wires.network_of(self.process), world=self._world, remembers=self.name == "sb"
        )
        name = server.add_file(self.name)
        server.add_remote("ptcp:6641")
        self.database = server.databases()[name]
        self._journal, self.database.journal = self.database.journal, self._check
        self.database.listeners.append(
            lambda committed: self._on_commit(self.name, committed.changes, not self._is_client)
        )

    def _check(self, committed):
        for change in () if self._is_client else sorted(committed.changes, key=lambda change: change.uuid):
            one_in, is_named = self.refused.get(change.table.__table__, (0, False))
            if one_in and zlib.crc32(change.uuid.encode()) % one_in == 0:
                raise OvsdbError(
                    "constraint violation", f"row {change.uuid} is refused" if is_named else "something is refused"
                )
        self._journal(committed)

    def rows(self, table):
        """The rows of a table, in the order of their uuids."""
        rows = self.database.tables[table.__table__].rows
        return [rows[uuid] for uuid in sorted(rows)]

    def as_client(self, change, *arguments):
        """Call a function that changes the database as a client would.

        The simulated full disk and row rejections do not apply to it.
        """
        is_full, self.disk.is_full, self._is_client = self.disk.is_full, False, True
        try:
            return change(*arguments)
        finally:
            self.disk.is_full = is_full
            self._is_client = False

    def transact(self, *operations):
        """Run a client's transaction, ignoring any error."""
        self.as_client(self.database.transact, operations)

    def snapshot(self):
        """All rows of all tables, for `restore`."""
        return [row for data in self.database.tables.values() for row in self.rows(data.table)]

    def restore(self, rows, uuids):
        """Replace all rows in one transaction, as `ovsdb-client restore` does.

        `uuids` maps old uuids to new ones, or is empty to keep them.
        """
        tables = self.database.tables
        gone = [(data, uuid, None) for data in tables.values() for uuid in sorted(data.rows)]
        rows = [_renamed(row, uuids) for row in rows] if uuids else rows
        self.as_client(self.database.apply, [*gone, *((tables[row.__table__], row.uuid, row) for row in rows)])


def _renamed(row, uuids):
    values = values_of(row)
    for name, column in table_schema(type(row)).columns.items():
        value = values[name]
        if not value or not (column.type.value or column.type.key).ref_table:
            continue
        if isinstance(value, dict):
            values[name] = {key: uuids[uuid] for key, uuid in value.items()}
        else:
            values[name] = tuple(sorted(uuids[uuid] for uuid in value)) if isinstance(value, tuple) else uuids[value]
    return make(type(row), uuids[row.uuid], values.values())


class Site:
    """The database servers on the hosts `nb` and `sb`, and an ovn-northd on each of the hosts `a` and `b`."""

    def __init__(self, seed, files, on_commit):
        self.simulation = Simulation(seed)
        self.wires = Wires(self.simulation)
        self.servers = {name: Server(self, name, file, on_commit) for name, file in zip(MODULES, files)}
        self.nb, self.sb = self.servers.values()
        self.compilers = {host: Compiler(self, host) for host in "ab"}

    def host(self, role):
        """The host of the ovn-northd whose role is `active` or `standby`."""
        by_lock = sorted(
            self.compilers,
            key=lambda host: not (self.compilers[host].sb.has_lock and self.compilers[host].process.alive),
        )
        return by_lock[role == "standby"]

    def _paths(self):
        return [self.wires.path(host, name) for host in self.compilers for name in self.servers]

    @property
    def is_well(self):
        """Whether an ovn-northd is running and no fault, other than rejected rows, can keep a change from taking
        effect.
        """
        running = [each for each in self.compilers.values() if each.process.alive and not each.machine.paused]
        is_held_up = any(path.stalled for path in self._paths()) or any(
            server.disk.is_full for server in self.servers.values()
        )
        return not is_held_up and any(not each.process.frozen for each in running)

    def heal(self, hosts):
        """End all faults except rejected rows, and restart any dead ovn-northd on `hosts`."""
        for path in self._paths():
            path.stalled = False
        for server in self.servers.values():
            server.disk.is_full = False
        for host, compiler in self.compilers.items():
            compiler.process.frozen = False
            compiler.pause(False)
            if host in hosts and not compiler.process.alive:
                self.compilers[host] = Compiler(self, host)
