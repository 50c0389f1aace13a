"""The OpenFlow sessions of bridges: connections to their management sockets, and connections to controllers."""

from __future__ import annotations

import logging
import os
from collections.abc import Callable

from pyovn.core.machine import NEVER
from pyovn.core.paths import in_folder
from pyovn.core.remote import OPENFLOW_PORT, RemoteError, is_passive, with_port
from pyovn.core.transport import ByteStream, StreamListener
from pyovn.daemons.link import Link, listen_on
from pyovn.daemons.real.program import Process
from pyovn.openflow.connection import READ_SIZE, Connection, SnoopConnection
from pyovn.runtime.io.stream import Stream
from pyovn.runtime.io.worker import RETRY_S, Chore, Worker
from pyovn.runtime.linux.netdev import is_shortage
from pyovn.vswitch.effects import Connect
from pyovn.vswitch.sessions.session import Session
from pyovn.vswitch.switch import Switch

log = logging.getLogger("bridge")

SNOOP = "snoop"
"""The suffix of a bridge's socket for `ovs-ofctl snoop`, and the pseudo-target under which its listener is stored."""
WINDOW = 8192
"""While a controller's socket has this many unread bytes, packet-ins wait in a queue of ovs-vswitchd, which unlike a
socket buffer is fair between VMs.
"""
POLL_S = 0.002
"""The interval at which a congested controller's unread bytes are checked again."""


def _follow_link(session: Session, link: Link) -> None:
    session.is_slow = link.is_slow
    link.read_size = READ_SIZE
    link.is_server = True
    session.is_congested = lambda: isinstance(link.stream, Stream) and link.stream.unread() >= WINDOW


class Sessions:
    """The OpenFlow listeners and connections of all bridges of a switch."""

    def __init__(self, process: Process, switch: Switch, worker: Worker) -> None:
        self._process = process
        self._switch = switch
        self._listeners: dict[tuple[str, str], StreamListener] = {}
        """The listening sockets, by bridge and target; "" for the management socket."""
        self._postponed: dict[tuple[str, str], str] = {}
        """The remotes on which a shortage has prevented listening, with the same keys."""
        self._retrying = Chore(worker, self._listen_again)
        self._sessions: dict[tuple[str, str], tuple[Link, Connection, Session]] = {}
        self._snoopers: dict[str, list[SnoopConnection]] = {}
        self._served: dict[str, dict[Link, Callable[[], None]]] = {}
        """For each bridge, its accepted connections, each with the function that ends it."""

    def close(self) -> None:
        """Close all listening sockets."""
        for listener in self._listeners.values():
            listener.close()

    def due(self) -> float:
        """When to check again whether controllers can take the waiting packet-ins."""
        return (
            self._process.loop.now() + POLL_S
            if any(session.packet_ins for session in self._switch.agent.sessions)
            else NEVER
        )

    def offer(self, bridge: str) -> None:
        self._listen(bridge, "", f"punix:{self._process.paths.rundir}/{bridge}.mgmt")
        self._listen(bridge, SNOOP, f"punix:{self._process.paths.rundir}/{bridge}.{SNOOP}")

    def _listen(self, bridge: str, target: str, remote: str) -> None:
        accept = self._accept_snooper if target == SNOOP else self._accept
        try:
            listener = listen_on(self._process.network, remote, lambda stream: accept(bridge, stream))
        except RemoteError as error:
            if self._postponed.pop((bridge, target), None) is None:
                log.error("%s: could not listen (%s)", remote.removeprefix("punix:"), error)
            if is_shortage(str(error)):
                self._postponed[bridge, target] = remote
                self._retrying.request(self._process.loop.now() + RETRY_S)
        else:
            self._postponed.pop((bridge, target), None)
            self._listeners[bridge, target] = listener

    async def _listen_again(self) -> None:
        for (bridge, target), remote in list(self._postponed.items()):
            self._listen(bridge, target, remote)

    def _accept(self, bridge: str, stream: ByteStream) -> None:
        connection = Connection.accepted(self._switch.versions(bridge))
        connection.read_runs()
        link = Link(self._process.network, connection)
        session = self._switch.attach(bridge, connection.channel)
        _follow_link(session, link)
        connection.tap = lambda data: self._copy(bridge, data, of_controller=False)

        def end() -> None:
            session.log_flow_mods(self._process.loop.now())
            self._switch.detach(session)
            connection.release()

        self._serve(bridge, link, stream, end)
        session.peer = connection.peer

    def _accept_snooper(self, bridge: str, stream: ByteStream) -> None:
        connection = SnoopConnection()
        snoopers = self._snoopers.setdefault(bridge, [])
        snoopers.append(connection)

        def end() -> None:
            snoopers.remove(connection)
            connection.release()

        self._serve(bridge, Link(self._process.network, connection), stream, end)

    def _copy(self, bridge: str, data: bytes, *, of_controller: bool) -> None:
        """Copy OpenFlow messages to `ovs-ofctl snoop`: the messages of the bridge's controllers or, if it has none, of
        its other sessions.
        """
        for snooper in self._snoopers.get(bridge, ()):
            if of_controller or all(name != bridge for name, _ in self._sessions):
                snooper.copy(data)

    def _serve(self, bridge: str, link: Link, stream: ByteStream, forget: Callable[[], None]) -> None:
        served = self._served.setdefault(bridge, {})

        def end() -> None:
            del served[link]
            # Leave no cycle behind, because a session that has lived through `gc.freeze` would then never be freed.
            link.on_end = None
            self._process.loop.remove(link)
            forget()

        link.on_end = served[link] = end
        self._process.loop.add(link)
        link.serve(stream)

    def withdraw(self, bridge: str) -> None:
        self.disconnect(bridge, "")
        self.disconnect(bridge, SNOOP)
        self._snoopers.pop(bridge, None)
        # Close the sessions of a deleted bridge, or their clients would wait forever.
        self.disconnect_clients(bridge, keep_snoopers=False)
        self._served.pop(bridge, None)

    def disconnect_clients(self, bridge: str, *, keep_snoopers: bool = True) -> None:
        for link, end in list(self._served.get(bridge, {}).items()):
            if not (keep_snoopers and isinstance(link.machine, SnoopConnection)):
                link.close()
                end()

    def connect(self, wanted: Connect) -> None:
        try:
            remote = with_port(wanted.target, OPENFLOW_PORT)
        except RemoteError as error:
            log.error("bridge %s: controller %s cannot be reached (%s)", wanted.bridge, wanted.target, error)
            return
        if not self._is_allowed(wanted.bridge, remote):
            start = f"{self._process.paths.rundir}/{f'{wanted.bridge}.' * is_passive(remote)}"
            log.error(
                "bridge %s: ignoring controller %s, whose real path does not begin with %s",
                wanted.bridge,
                wanted.target,
                start,
            )
            return
        if is_passive(remote):
            self._listen(wanted.bridge, wanted.target, remote)
            return
        connection = Connection.dialling(
            remote, wanted.inactivity_probe_ms / 1000, self._switch.versions(wanted.bridge)
        )
        connection.read_runs()
        connection.tap = lambda data: self._copy(wanted.bridge, data, of_controller=True)
        link = self._process.link(connection)
        session = self._switch.attach(wanted.bridge, connection.channel, service=False, target=wanted.target)
        _follow_link(session, link)
        self._sessions[wanted.bridge, wanted.target] = (link, connection, session)

    def _is_allowed(self, bridge: str, remote: str) -> bool:
        """Whether a controller's Unix socket is under the run directory and, if the switch creates it, its path there
        begins with the bridge's name. Otherwise a client of the database could use or replace any socket of the host.
        """
        scheme, _, file = remote.partition(":")
        if scheme not in ("unix", "punix") or "no-self-confinement" in self._process.options:
            return True
        rundir = self._process.paths.rundir
        start = os.path.join(os.path.realpath(rundir), "" if scheme == "unix" else f"{bridge}.")
        return os.path.realpath(in_folder(rundir, file)).startswith(start)

    def disconnect(self, bridge: str, target: str) -> None:
        self._postponed.pop((bridge, target), None)
        listener = self._listeners.pop((bridge, target), None)
        if listener is not None:
            listener.close()
        if (bridge, target) not in self._sessions:
            return
        link, connection, session = self._sessions.pop((bridge, target))
        link.close()
        self._switch.detach(session)
        connection.release()
