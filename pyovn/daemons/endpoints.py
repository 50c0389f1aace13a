"""The remotes of a database server: listens and connects as the configuration and the databases specify.

Failures are retried, and the status is written to the remotes' rows (ovsdb-server(1), --remote).
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from dataclasses import replace as with_fields
from functools import partial

from pyovn.core.machine import NEVER
from pyovn.core.remote import Remote, RemoteError, is_passive
from pyovn.core.transport import ByteStream, StreamListener, Transport
from pyovn.daemons.link import Service, listen_on
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.protocol.reconnect import MAX_BACKOFF_S, Action, Reconnect, State
from pyovn.ovsdb.serving.remotes import RemoteOptions, databases_of, status_updates, wanted_remotes
from pyovn.ovsdb.serving.server import Server, default_probe_interval_s
from pyovn.ovsdb.serving.session import Session
from pyovn.ovsdb.storage.group_commit import Stage

log = logging.getLogger("ovsdb_jsonrpc_server")

STATUS_INTERVAL_S = 2.5
"""How often the connection times in the remotes' status columns are updated."""


@dataclass(slots=True)
class Endpoint:
    """A remote in use, with its listener or outgoing connection, its retry state and its sessions.

    `error` is the last listen or connect error. `since` maps each session's number to its start time, and `lost` is the
    time of the last disconnection.
    """

    remote: str
    options: RemoteOptions
    reconnect: Reconnect
    listener: StreamListener | None = None
    error: str = ""
    since: dict[int, float] = field(default_factory=dict)
    lost: float | None = None

    @property
    def sessions(self) -> tuple[int, ...]:
        return tuple(self.since)


class Endpoints:
    """The task that opens and closes a `Server`'s remotes. Set `remotes` to the wanted ones, then call `update`."""

    def __init__(self, network: Transport, server: Server, databases: Callable[[], Mapping[str, Database]]) -> None:
        self.remotes: dict[str, RemoteOptions] = {}
        self.open: dict[str, Endpoint] = {}
        self.inherited: dict[str, Remote] = {}
        """The remotes of the command line that name an inherited socket."""
        self.opens_all = False
        """Whether a relay opens all listeners of its source's rows, because the source itself opens none."""
        self.service = Service(network, server)
        self.service.on_closed = self._session_closed
        self.service.is_answering = server.is_answering
        server.admit = self._admit
        self._network = network
        self._server = server
        self._databases = databases
        self._read: dict[str, str | None] = {}
        """For each database that lists remotes, the id of its last transaction when the list was read. A different id
        triggers `update`.
        """
        self._unreported = True
        """Whether connections have changed since their status was last written to the database."""
        self._next_report = NEVER

    def update(self) -> None:
        """Open and close remotes so that they match the wanted ones."""
        databases = self._databases()
        self._read = {name: _position(databases, name) for name in databases_of(self.remotes)}
        relayed = [name for name, served in self._server.databases.items() if served.forward]
        wanted = wanted_remotes(self.remotes, databases, () if self.opens_all else relayed)
        for remote in [remote for remote in self.open if remote not in wanted]:
            self._close(self.open.pop(remote))
        for remote, options in wanted.items():
            if remote not in self.open:
                self.open[remote] = self._open(remote, options)
            elif self.open[remote].options != options:
                self._change(self.open[remote], options)

    def _change(self, endpoint: Endpoint, options: RemoteOptions) -> None:
        """Apply a remote's changed options.

        New probe and backoff times apply to existing sessions. Any other change, such as of permissions, disconnects
        them.
        """
        if (
            with_fields(
                endpoint.options, probe_interval_ms=options.probe_interval_ms, max_backoff_ms=options.max_backoff_ms
            )
            != options
        ):
            self._end_sessions(endpoint, "the remote's rights have changed")
        endpoint.options = options
        endpoint.reconnect.max_backoff_s = options.max_backoff_s(MAX_BACKOFF_S)
        for number in endpoint.since:
            self._apply_options(endpoint, number)

    def reconnect(self) -> None:
        """Disconnect all sessions."""
        for endpoint in self.open.values():
            self._end_sessions(endpoint, "all clients are to reconnect")

    def close(self) -> None:
        """Close all remotes."""
        for endpoint in self.open.values():
            for number in endpoint.sessions:
                self.service.drop(number)
            self._close(endpoint)
        self.open.clear()

    def turn(self, now: float) -> bool:
        if self._read and self._has_changed():
            self.update()
        for endpoint in self.open.values():
            if endpoint.listener is None and endpoint.reconnect.due() <= now:
                self._establish(endpoint, now)
        if self._unreported or now >= self._next_report:
            self._report(now)
        return False

    def _has_changed(self) -> bool:
        databases = self._databases()
        return any(_position(databases, name) != seen for name, seen in self._read.items())

    def due(self) -> float:
        earliest = self._next_report
        for endpoint in self.open.values():
            if endpoint.listener is None:
                earliest = min(earliest, endpoint.reconnect.due())
        return earliest

    def _report(self, now: float) -> None:
        """Write each remote's status to its row.

        Backups and relays are skipped, because their rows belong to the source server. So is a database that waits for
        its disk.
        """
        self._unreported = False
        connected = {remote: _status(endpoint, self._server, now) for remote, endpoint in self.open.items()}
        own = {
            name: served.database
            for name, served in self._server.databases.items()
            if not served.read_only and not served.forward and served.stage is not Stage.SYNCING
        }
        for database, update in list(status_updates(self.remotes, own, connected)):
            database.transact([update])
        self._next_report = now + STATUS_INTERVAL_S if databases_of(self.remotes) and any(self._sessions()) else NEVER

    def _sessions(self) -> Iterator[int]:
        return (number for endpoint in self.open.values() for number in endpoint.since)

    def _open(self, remote: str, options: RemoteOptions) -> Endpoint:
        # Set no probe interval here: once connected, the session sends its own inactivity probes.
        reconnect = Reconnect([remote], 0.0, max_backoff_s=options.max_backoff_s(MAX_BACKOFF_S))
        endpoint = Endpoint(remote, options, reconnect)
        self._unreported = True
        self._establish(endpoint, self._network.loop.now())
        return endpoint

    def _establish(self, endpoint: Endpoint, now: float) -> None:
        """Listen or connect; an immediate failure is retried later."""
        if endpoint.reconnect.run(now) is not Action.CONNECT:
            return
        accept = partial(self._accept, endpoint)
        try:
            if endpoint.remote in self.inherited:
                endpoint.listener = self._network.listen(self.inherited[endpoint.remote], accept)
            elif is_passive(endpoint.remote):
                endpoint.listener = listen_on(self._network, endpoint.remote, accept)
            else:
                self._adopt(endpoint, self.service.connect(endpoint.remote))
                endpoint.reconnect.opened(now)
        except RemoteError as error:
            endpoint.error = str(error)
            log.error(
                "%s: %s failed: %s",
                endpoint.remote,
                "listen" if is_passive(endpoint.remote) else "connection attempt",
                error,
            )
            endpoint.reconnect.closed(now)
        else:
            endpoint.error = ""

    def _accept(self, endpoint: Endpoint, stream: ByteStream) -> None:
        self._adopt(endpoint, self.service.accept(stream))

    def _adopt(self, endpoint: Endpoint, number: int) -> None:
        endpoint.since[number] = self._network.loop.now()
        self._unreported = True
        self._apply_options(endpoint, number)

    def _apply_options(self, endpoint: Endpoint, number: int) -> None:
        session = self._server.sessions.get(number)
        if session is not None:
            _settle(session, endpoint.options)
            self._server.plan(session)

    def _admit(self, session: Session) -> None:
        """Apply the remote's options to a session whose stream took time to open (TLS handshake or outgoing
        connection).
        """
        for endpoint in self.open.values():
            if session.port in endpoint.since:
                _settle(session, endpoint.options)

    def _session_closed(self, number: int) -> None:
        for endpoint in self.open.values():
            if endpoint.since.pop(number, None) is not None:
                endpoint.lost = self._network.loop.now()
                self._unreported = True
                if endpoint.listener is None:
                    endpoint.reconnect.closed(endpoint.lost)
                return

    def _close(self, endpoint: Endpoint) -> None:
        if endpoint.listener is not None:
            endpoint.listener.close()
        self._end_sessions(endpoint, "the remote was removed")

    def _end_sessions(self, endpoint: Endpoint, reason: str) -> None:
        for number in endpoint.sessions:
            if (session := self._server.sessions.get(number)) is not None:
                # Disconnect through the server, which first sends pending replies: this session may have made the
                # transaction that changed the remote.
                self._server.disconnect(session, reason)
            else:
                self.service.drop(number)
            if endpoint.listener is None:
                endpoint.reconnect.closed(self._network.loop.now())
        endpoint.since.clear()
        self._unreported = True


def _position(databases: Mapping[str, Database], name: str) -> str | None:
    return databases[name].last_transaction_id if name in databases else None


def _status(endpoint: Endpoint, server: Server, now: float) -> tuple[bool, dict[str, str]]:
    """Whether a remote is connected, and its status for the row (ovs-vswitchd.conf.db(5), Manager:status)."""
    status: dict[str, str] = {}
    if not is_passive(endpoint.remote):
        if endpoint.since:
            status["state"] = "ACTIVE"
        elif endpoint.reconnect.state is State.BACKOFF:
            status["state"] = "BACKOFF"
        else:
            status["state"] = "CONNECTING"
    if endpoint.error:
        status["last_error"] = endpoint.error
    if endpoint.since or endpoint.listener is not None:
        status["sec_since_connect"] = str(int(now - min(endpoint.since.values(), default=now)))
    if endpoint.lost is not None or endpoint.listener is not None:
        status["sec_since_disconnect"] = str(int(now - (now if endpoint.lost is None else endpoint.lost)))
    if endpoint.since:
        held, waiting = server.locks_of(min(endpoint.since))
        status |= {name: " ".join(locks) for name, locks in (("locks_held", held), ("locks_waiting", waiting)) if locks}
    if len(endpoint.since) > 1:
        status["n_connections"] = str(len(endpoint.since))
    if endpoint.listener is not None and endpoint.listener.port:
        status["bound_port"] = str(endpoint.listener.port)
    return bool(endpoint.since), status


def _settle(session: Session, options: RemoteOptions) -> None:
    """Apply the remote's options to a session."""
    session.read_only = options.read_only
    session.actor = with_fields(session.actor, role=options.role, database=options.database)
    session.probe_interval_s = options.probe_interval_s(default_probe_interval_s(session.peer))
