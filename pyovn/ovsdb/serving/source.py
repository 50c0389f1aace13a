"""The connection from a relay or backup database to its source server, as a state machine on a byte stream (ovsdb(7),
service models).

The served rows are always a state that the source had. Until the first complete copy arrives, a relay's database is not
available, and a backup's is not `connected` in `_Server`.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from pyovn.core.machine import NEVER, Close, Open, Reading
from pyovn.ovsdb.client.replica import Replica, Then
from pyovn.ovsdb.data.schema import DatabaseSchema, canonical
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.protocol.jsonrpc import Reply
from pyovn.ovsdb.protocol.reconnect import MAX_BACKOFF_S
from pyovn.ovsdb.serving.relay import Followed, check_replicable
from pyovn.ovsdb.serving.remotes import RemoteOptions
from pyovn.ovsdb.serving.server import Server

PROBE_INTERVAL_S = 60.0
"""The default inactivity probe interval of a backup server."""

RELAY_PROBE_INTERVAL_S = 5.0
"""That of a relay, whose clients get no changes until it leaves a silent source."""

FIRST_COPY_PATIENCE = 4
"""A factor for a relay's probe interval while the source encodes the first copy, and is silent for that reason. The
relay has no clients yet, and another source would need as long.
"""

GRACE_S = 30.0
"""A relay that has lost its source reports that only after this time, so that its clients stay while it moves to
another source.
"""

CANCELED = Reply(None, None, "canceled")


class Source:
    """The base class of `Relay` and `Backup`: a `Replica` that writes the source server's rows into a `Followed`
    database. `_update_server` runs after each event of the replica.
    """

    default_probe_interval_s = PROBE_INTERVAL_S

    def __init__(self, server: Server, followed: Followed, remotes: Sequence[str], not_server: str = "") -> None:
        self.replica = Replica(followed, remotes, probe_interval_s=self.default_probe_interval_s, not_server=not_server)
        self._server = server
        self._followed = followed
        self._now = 0.0
        self._is_reading = True

    def set_options(self, options: RemoteOptions) -> None:
        """Apply the probe interval and maximum backoff from `options`."""
        self.replica.reconnect.probe_interval_s = options.probe_interval_s(self.default_probe_interval_s)
        self.replica.reconnect.max_backoff_s = options.max_backoff_s(MAX_BACKOFF_S)

    def close(self) -> None:
        """Stop copying."""
        self.replica.set_remotes(())

    def receive(self, port: object, data: object, now: float) -> None:
        self._now = now
        self.replica.receive(port, data, now)
        self._update_server()

    def tick(self, now: float) -> None:
        self._now = now
        if not self._is_reading:
            # The reply to an inactivity probe would not be read, so silence proves nothing.
            self.replica.reconnect.activity(now)
        self.replica.tick(now)
        self._update_server()

    def due(self) -> float:
        return self._now if self._is_reading is self._server.is_behind else self.replica.due()

    def take(self) -> list[bytes | Open | Close | Reading]:
        """The source is not read while the server owes its own clients updates, so that these cannot pile up."""
        effects: list[bytes | Open | Close | Reading] = [*self.replica.take()]
        if self._is_reading is self._server.is_behind:
            self._is_reading = not self._is_reading
            effects.append(Reading(self._is_reading))
        return effects

    def _update_server(self) -> None:
        raise NotImplementedError


class Backup(Source):
    """Replicates the active server into an existing database, which is read-only meanwhile.

    The tables in `exclude` are not replicated.
    """

    def __init__(
        self, server: Server, name: str, remotes: Sequence[str], exclude: frozenset[str] = frozenset()
    ) -> None:
        super().__init__(server, Followed(name, self._database_for, exclude), remotes, server.server_id)
        self._served = server.databases[name]
        self._served.read_only = True
        self._has_copy = False
        server.set_connected(name, False)

    def close(self) -> None:
        """Stop copying; the database can be written again."""
        super().close()
        self._served.read_only = False
        self._server.set_connected(self._served.name, True)

    def _database_for(self, schema: DatabaseSchema) -> Database:
        check_replicable(self._served.name, self._served.database.schema, schema)
        return self._served.database

    def _update_server(self) -> None:
        if self.replica.synced and not self._has_copy:
            self._has_copy = True
            self._server.set_connected(self._served.name, True)


@dataclass(slots=True, eq=False)
class _Forwarded:
    """A relay client's transaction.

    `ident` is the id of the request to the source server, or None until that request is sent.
    """

    params: list[Any]
    then: Then
    ident: int | None = None


class Relay(Source):
    """Replicates the source into an in-memory database, and forwards write transactions to the source.

    `new_database` creates that database whenever the source's schema changes.
    """

    default_probe_interval_s = RELAY_PROBE_INTERVAL_S

    def __init__(
        self, server: Server, name: str, remotes: Sequence[str], new_database: Callable[[DatabaseSchema], Database]
    ) -> None:
        super().__init__(server, Followed(name, self._database_for), remotes)
        self.replica.first_patience = FIRST_COPY_PATIENCE
        self._new_database = new_database
        self._unsent: dict[_Forwarded, None] = {}
        self._is_connected = False
        """The value of `connected` in `_Server`."""
        self._grace_until = NEVER
        served = server.databases.get(name)
        if served is None:
            server.await_database(name)
        else:
            self._followed.database = served.database
            served.forward = self.forward

    def forward(self, params: list[Any], then: Then) -> Callable[[], None]:
        """Forward a transaction to the source, queuing it while disconnected. Returns a function that cancels it."""
        forwarded = _Forwarded(params, then)
        self._unsent[forwarded] = None
        self._send()
        return lambda: self._cancel(forwarded)

    def close(self) -> None:
        """Stop copying; forwarded transactions are canceled."""
        super().close()
        self._grace_until = self._now
        self._update_server()
        for forwarded in tuple(self._unsent):
            self._cancel(forwarded)

    def due(self) -> float:
        return min(super().due(), self._grace_until)

    def _cancel(self, forwarded: _Forwarded) -> None:
        if forwarded.ident is not None:
            self.replica.cancel(forwarded.ident)
        elif forwarded in self._unsent:
            del self._unsent[forwarded]
            forwarded.then(CANCELED)

    def _send(self) -> None:
        if self.replica.connected:
            unsent, self._unsent = self._unsent, {}
            for forwarded in unsent:
                forwarded.ident = self.replica.forward("transact", forwarded.params, forwarded.then)

    def _database_for(self, schema: DatabaseSchema) -> Database:
        known = self._followed.database
        return (
            known if known is not None and canonical(known.schema) == canonical(schema) else self._new_database(schema)
        )

    def _update_server(self) -> None:
        name = self._followed.name
        database = self._followed.database
        served = self._server.databases.get(name)
        if self.replica.connected and database is not None:
            if served is None:
                self._server.add_database(database, forward=self.forward)
            elif served.database is not database:
                self._server.replace_database(database)
        has_lost_source = self._is_connected and not self.replica.connected
        self._grace_until = min(self._grace_until, self._now + GRACE_S) if has_lost_source else NEVER
        if self.replica.connected != self._is_connected and (self.replica.connected or self._now >= self._grace_until):
            self._is_connected = self.replica.connected
            self._grace_until = NEVER
            self._server.set_connected(name, self._is_connected)
        self._send()
