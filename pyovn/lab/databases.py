"""The database servers of simulated hosts, and the sessions that command-line tools open to them."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from functools import cache
from types import ModuleType
from typing import Any

from pyovn.cli.client import ServerError, TimedOut
from pyovn.core.remote import OVSDB_PORT
from pyovn.core.transport import ByteStream
from pyovn.daemons import ovsdb_server
from pyovn.daemons.dbserver import DatabaseServer
from pyovn.lab.daemons.process import Host, LabDaemon, stored_world
from pyovn.lab.daemons.streams import LabListener, LabStream, Way
from pyovn.ovsdb.engine.database import Committed, Database
from pyovn.ovsdb.protocol.jsonrpc import Framer
from pyovn.ovsdb.row import schema_of
from pyovn.ovsdb.serving.server import Server
from pyovn.ovsdb.storage.database_file import create_file

_PASSIVE = re.compile(r"p(?:tcp|ssl):([0-9]{0,5})(?::|$)")
PATIENCE_S = 60.0
"""How long a command-line tool without `--timeout` waits for the server's reply, in simulated seconds."""
LONGEST_WAIT_S = 86400.0
"""The limit of every wait that a user asks for, because simulating the time takes CPU time."""

PLACES = {
    "Open_vSwitch": ("/etc/openvswitch/conf.db", "db.sock", "Open_vSwitch,manager_options"),
    "hardware_vtep": ("/etc/openvswitch/vtep.db", "db.sock", "Global,managers"),
    "OVN_Northbound": ("/var/lib/ovn/ovnnb_db.db", "ovnnb_db.sock", "NB_Global,connections"),
    "OVN_Southbound": ("/var/lib/ovn/ovnsb_db.db", "ovnsb_db.sock", "SB_Global,connections"),
    "OVN_IC_Northbound": ("/var/lib/ovn/ovn_ic_nb_db.db", "ovn_ic_nb_db.sock", "IC_NB_Global,connections"),
    "OVN_IC_Southbound": ("/var/lib/ovn/ovn_ic_sb_db.db", "ovn_ic_sb_db.sock", "IC_SB_Global,connections"),
}
"""For each database: its file, its socket, and the table and column that list additional remotes."""


class Databases(LabDaemon[DatabaseServer]):
    """A simulated ovsdb-server. Its database files are on the host's simulated disk."""

    def __init__(self, host: Host, *modules: ModuleType) -> None:
        super().__init__(host, "ovsdb-server", ovsdb_server.setup, ovsdb_server.OPTIONS)
        self.world = host.world
        self.watchers: list[Callable[[Committed], None]] = []
        """Callbacks for each commit. They are not called for a database that was added after the server started."""
        self.sockets: dict[str, list[str]] = {}
        """The names of the databases that upstream serves at each of this server's sockets."""
        for module in modules:
            self.add(module)

    def start(self) -> None:
        if not self.running:
            super().start()
            for file in self.machine.files.values():
                file.database.listeners.append(self._notify)

    def _notify(self, committed: Committed) -> None:
        for watcher in self.watchers:
            watcher(committed)

    @property
    def server(self) -> Server:
        """The `Server` state machine of the current process."""
        return self.machine.server

    def add(self, module: ModuleType) -> None:
        """Create and serve the database of a schema module, unless it is served already."""
        file, socket, column = PLACES[module.SCHEMA]
        if file in self.words:
            return
        create_file(stored_world(self.host), file, schema_of(module))
        self.sockets.setdefault(socket, []).append(module.SCHEMA)
        remotes = f"punix:{socket}", f"db:{module.SCHEMA},{column}"
        self.words += [file, *(f"--remote={remote}" for remote in remotes)]
        if self.running:
            self.machine.add_file(file)
            for remote in remotes:
                self.machine.add_remote(remote)
            self.ring()
            self.world.announce_sockets()

    def named(self, name: str) -> Database:
        """The database with this schema name.

        After changing it directly, call `ring()`, so that the server notifies its clients.
        """
        return self.server.databases[name].database

    @property
    def listeners(self) -> dict[str | int, LabListener]:
        """The server's listening sockets, keyed by file name or TCP port."""
        return self.process.loop.listeners if self.running else {}

    def database_at(self, port: int) -> str | None:
        """The name of the database whose Connection or Manager table has a passive target with this TCP port."""
        for name, served in self.server.databases.items():
            table = served.database.tables.get("Connection") or served.database.tables.get("Manager")
            if table is None:
                continue
            targets = (_PASSIVE.match(getattr(row, "target", "")) for row in table.rows.values())
            if any(passive and int(passive[1] or OVSDB_PORT) == port for passive in targets):
                return name
        return None

    def connect(self, peer: str, timeout_s: float = 0) -> LabClient:
        """Open a JSON-RPC session for a command-line tool."""
        return LabClient(self, peer, timeout_s)


class Session:
    """A connection to the server's first socket from outside any simulated process.

    Its callbacks run at once, without an event loop.
    """

    def __init__(self, databases: Databases, peer: str) -> None:
        self.streams: dict[LabStream, None] = {}
        self.stream = LabStream(self, Way(databases.world), peer, self)
        if databases.running:
            next(iter(databases.listeners.values())).connect(self.stream, "unix")
        else:
            self.stream.hear("Connection refused")

    @property
    def is_open(self) -> bool:
        return bool(self.streams)

    def post(self, call: Callable[[], None]) -> None:
        call()

    def say(self, data: bytes) -> None:
        """Send bytes to the server."""
        self.stream.send(data)
        self.stream.flush()

    def close(self) -> None:
        self.stream.close()

    def opened(self, stream: ByteStream) -> None: ...

    def arrived(self, stream: ByteStream, data: bytes) -> None: ...

    def closed(self, stream: ByteStream, reason: str) -> None: ...


class LabClient(Session):
    """A command-line tool's JSON-RPC session with a database server.

    Simulated time passes while it waits for a reply, until `timeout_s` after its start if that is not 0.
    """

    def __init__(self, databases: Databases, peer: str, timeout_s: float = 0) -> None:
        super().__init__(databases, peer)
        self._deadline = databases.world.now + min(timeout_s, LONGEST_WAIT_S) if timeout_s else None
        self._databases = databases
        self._framer = Framer()
        self._next_id = 0
        self._replies: dict[int, dict[str, Any]] = {}
        self.notifications: list[tuple[str, object]] = []

    def arrived(self, stream: ByteStream, data: bytes) -> None:
        for text in self._framer.feed(data):
            message = json.loads(text)
            if message.get("method") == "echo":
                self._send({"id": message["id"], "result": message["params"], "error": None})
            elif "method" in message:
                self.notifications.append((message["method"], message["params"]))
            else:
                self._replies[message["id"]] = message

    def call(self, method: str, params: list[Any], /) -> Any:
        """The result of a request.

        `get_schema` bypasses the server, because decoding the schema would dominate every command's time.
        """
        if method == "get_schema" and params[0] in self._databases.server.databases:
            self._databases.world.run(0)
            return _schema_json(self._databases.named(params[0]).schema.text)
        return self.answer(self.ask(method, params))

    def ask(self, method: str, params: list[Any], /) -> int:
        """Send a request, and return its JSON-RPC id."""
        ident, self._next_id = self._next_id, self._next_id + 1
        self._send({"id": ident, "method": method, "params": params})
        return ident

    def answer(self, ident: int, /) -> Any:
        """Wait for the result of a request."""
        world = self._databases.world
        world.run_until(lambda: ident in self._replies or not self.is_open, self._end_of_wait())
        if ident not in self._replies:
            raise TimedOut
        reply = self._replies.pop(ident)
        if reply.get("error") is not None:
            raise ServerError(reply["error"])
        return reply["result"]

    def wait(self, seconds: float | None, /) -> list[tuple[str, Any]]:
        """Let time pass until the server has sent a notification, or for `seconds`."""
        world = self._databases.world
        end = self._end_of_wait() if seconds is None else world.now + seconds
        received = world.run_until(lambda: bool(self.notifications), end)
        if seconds is None and not received:
            raise TimedOut
        taken, self.notifications = self.notifications, []
        return taken

    def _end_of_wait(self) -> float:
        now = self._databases.world.now
        return now + PATIENCE_S if self._deadline is None else max(now, self._deadline)

    def _send(self, message: dict[str, Any]) -> None:
        self.say(json.dumps(message).encode())


@cache
def _schema_json(text: str) -> Any:
    return json.loads(text)
