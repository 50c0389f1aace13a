"""The simulated end of a lab's real sockets: sessions with a database server, a bridge, or the management commands of a
daemon.

Each function returns the listener for one new connection, or None if the daemon cannot answer. The sessions are tasks
of the daemon's own loop, so they end with its process.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from pyovn.core.transport import ByteStream
from pyovn.daemons.link import Link, Service, Sessions
from pyovn.lab.daemons.ovs_vswitchd import Vswitchd
from pyovn.lab.daemons.process import LabDaemon, LabProcess
from pyovn.lab.daemons.streams import LabListener
from pyovn.lab.databases import Databases
from pyovn.lab.world import uuid_source
from pyovn.openflow.connection import Connection, SnoopConnection
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.row import schema_of, tables_of
from pyovn.ovsdb.serving.served import Served
from pyovn.ovsdb.serving.server import Server
from pyovn.schemas import server as server_schema


def database_listener(daemon: Databases, socket: str) -> LabListener | None:
    """The listener for the databases that upstream serves at the socket with this name, and for no others."""
    if not daemon.running:
        return None
    names = daemon.sockets[socket]
    if len(daemon.sockets) == 1:
        return daemon.listeners.get(socket)
    if not all(name in daemon.server.databases for name in names):
        return None
    databases = [daemon.server.databases[name] for name in names]
    # A conversion replaces the database, which then needs a new server.
    key = (socket, *map(id, databases))
    return _service(daemon.process, key, lambda: _server_of(databases, f"{daemon.host.name} {socket}"))


def _server_of(databases: list[Served], seed: str) -> Server:
    """A second server for some databases of a central node, whose first server has all of them.

    It has its own `_Server` database and locks, like the separate server of a real cloud.
    """
    new_uuid = uuid_source(seed)
    server = Server(Database(schema_of(server_schema), tables_of(server_schema), new_uuid), new_uuid)
    for served in databases:
        server.add_database(served.database)
        server.databases[served.name].sibling = served
    return server


def control_listener(daemon: LabDaemon[Any]) -> LabListener | None:
    """The listener for `ovs-appctl`."""
    from pyovn.daemons.real.unixctl import ControlServer

    if not daemon.running or daemon.process.loop.is_frozen:
        return None
    return _service(daemon.process, "control", lambda: ControlServer(daemon.process.commands))


def _service(process: LabProcess, key: object, make: Callable[[], Sessions]) -> LabListener:
    if key not in process.outer_listeners:
        service = Service(process.loop, make())
        process.loop.add(service)
        process.outer_listeners[key] = _listener(process, service.accept)
    return process.outer_listeners[key]


def bridge_listener(daemon: Vswitchd, bridge: str) -> LabListener | None:
    """The listener for `BRIDGE.mgmt`."""

    def accept(stream: ByteStream) -> None:
        if not daemon.has_bridge(bridge):
            stream.close()
            return
        switch = daemon.switch
        connection = Connection.accepted(switch.versions(bridge))
        session = daemon.attach_client(bridge, connection.channel)
        _serve(daemon.process, Link(daemon.process.loop, connection), stream, lambda: switch.detach(session))

    return _listener(daemon.process, accept) if daemon.has_bridge(bridge) else None


def snoop_listener(daemon: Vswitchd, bridge: str) -> LabListener | None:
    """The listener for `BRIDGE.snoop`, which copies ovn-controller's session."""

    def accept(stream: ByteStream) -> None:
        process = daemon.process
        connection = SnoopConnection()

        def copy(data: bytes) -> None:
            if process.is_alive:
                connection.copy(data)
                daemon.ring()

        daemon.snoopers[connection] = bridge, copy
        _serve(process, Link(process.loop, connection), stream, lambda: daemon.snoopers.pop(connection, None))

    return _listener(daemon.process, accept) if daemon.has_bridge(bridge) else None


def _serve(process: LabProcess, link: Link, stream: ByteStream, on_end: Callable[[], object]) -> None:
    def end() -> None:
        link.on_end = None
        process.loop.remove(link)
        on_end()

    link.on_end = end
    process.loop.add(link)
    link.serve(stream)


def _listener(process: LabProcess, accept: Callable[[ByteStream], object]) -> LabListener:
    return LabListener(process.loop, 0, accept, lambda: None)
