"""The simulated hosts for the randomized tests of database servers (`databases.py`): servers, clients that stay
connected, and `ovsdb-client`.
"""

from __future__ import annotations

from pyovn.cli.client import ServerError
from pyovn.cli.options import parse_options
from pyovn.cli.ovsdb_client.job import ClientConsole
from pyovn.cli.ovsdb_client.program import OPTIONS, carry_out
from pyovn.core.machine import NEVER, Close, Closed, Open, Opened
from pyovn.daemons.dbserver import DatabaseServer
from pyovn.lab.disk import Disk
from pyovn.ovsdb.client.copy import EVERYTHING, Copy
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.protocol.jsonrpc import Framer, Reply, Request, encode, messages
from pyovn.ovsdb.serving.remotes import RemoteOptions
from tests.histories.database_rows import FIXED_PORT, NAME, NEW, PLAIN_PORT, READ_ONLY_PORT, classes_for
from tests.histories.simulation import Process

PATIENCE_S = 40


class Host:
    """A simulated host with one process. `start` creates a new process."""

    def __init__(self, wires, name):
        self.wires = wires
        self.name = name
        self.process = None

    @property
    def is_up(self):
        return self.process is not None and self.process.alive

    @property
    def is_running(self):
        return self.is_up and not self.process.frozen

    def start(self):
        self.process = Process(self.wires.simulation, self.name)


class ServerHost(Host):
    """A database server.

    `databases` maps file or relay names to configurations. It listens on `FIXED_PORT` and on the ports in Connection
    rows.
    """

    def __init__(self, wires, name, databases, *, remembers):
        super().__init__(wires, name)
        self.disk = Disk()
        self.world = wires.simulation.world(self.disk, classes_for)
        self.databases = databases
        self._remembers = remembers
        self.daemon = None

    def start(self):
        super().start()
        self.daemon = DatabaseServer(self.wires.network_of(self.process), world=self.world, remembers=self._remembers)
        for key, config in self.databases.items():
            self.daemon.add(key, config)
        self.daemon.add_remote(f"ptcp:{FIXED_PORT}")
        self.daemon.add_remote(f"db:{NAME},Global,connections")
        if self.name == "relay":
            # By itself, a relay opens only the listeners that have a role.
            self.daemon.add_remote(f"ptcp:{PLAIN_PORT}")
            self.daemon.add_remote(f"ptcp:{READ_ONLY_PORT}", RemoteOptions(read_only=True))

    @property
    def database(self):
        """The served database, or None while the host is down or the database is not available."""
        served = self.daemon.server.databases.get(NAME) if self.is_up else None
        return served and served.database

    @property
    def is_connected(self):
        """The database's `connected` column in `_Server`."""
        rows = self.daemon.server.databases["_Server"].database.tables["Database"].rows
        return any(row.name == NAME and row.connected for row in rows.values())


class _Replica(Replica):
    """A replica that records its reasons for closing connections."""

    def __init__(self, *arguments, **how):
        super().__init__(*arguments, **how)
        self.reasons = []

    def take(self):
        effects = super().take()
        self.reasons += [effect.reason for effect in effects if isinstance(effect, Close)]
        return effects


class ClientHost(Host):
    """A client with a replica of the database, connected to one port of a server.

    `mirror` holds the rows that result from the replica's reported changes.
    """

    def __init__(self, wires, name, server, port, **how):
        super().__init__(wires, name)
        self.server = server
        self.port = port
        self._how = how
        self.copy = self.replica = self.mirror = None

    def start(self):
        super().start()
        self.copy = Copy(NAME, classes_for(NEW), dict.fromkeys(NEW.tables, EVERYTHING))
        self.mirror = {}
        self.replica = self.wires.link(
            self.process, _Replica(self.copy, [f"tcp:{self.server}:{self.port}"], **self._how)
        )


class Lost(Exception):
    """A command's connection ended, or its server did not answer in time."""


class Command:
    """One run of `ovsdb-client`.

    This object is both the stream's state machine and the command's `RpcClient`. While a call waits for its reply, the
    function `run` advances the simulation.
    """

    def __init__(self, wires, server, run):
        self._remote = f"tcp:{server}:{FIXED_PORT}"
        self._run = run
        self._process = Process(wires.simulation, "operator")
        self._effects = [Open(self._remote)]
        self._framer = Framer()
        self._replies = []
        self._stream = None
        wires.link(self._process, self)

    def carry_out(self, *words, stdin=b""):
        """Run the command and return its output. Its errors are raised as exceptions."""
        printed = []
        console = ClientConsole(printed.append, lambda name: stdin, self._process.now, lambda: None, None)
        try:
            self._wait(lambda: self._stream is not None)
            carry_out(parse_options(words, OPTIONS), self._remote, self, console)
        finally:
            self._process.kill()
        return "".join(printed)

    def call(self, method, params):
        self._effects.append(encode(Request(method, params, 0)))
        self._wait(lambda: self._replies)
        reply = self._replies.pop()
        if reply.error is not None:
            raise ServerError(reply.error)
        return reply.result

    def _wait(self, holds):
        self._run(PATIENCE_S, lambda: holds() or isinstance(self._stream, Closed))
        if not holds():
            raise Lost

    def receive(self, port, data, now):
        if isinstance(data, Opened | Closed):
            self._stream = data
        for message in messages(self._framer, data) if isinstance(data, bytes) else ():
            if isinstance(message, Reply):
                self._replies.append(message)
            elif isinstance(message, Request):
                self._effects.append(encode(Reply(message.id, message.params)))

    def due(self):
        return NEVER

    def take(self):
        effects, self._effects = self._effects, []
        return effects
