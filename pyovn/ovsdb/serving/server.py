"""The state machine of a database server, between JSON-RPC sessions and databases (RFC 7047 4, ovsdb-server(7)).

The argument `port` is a session's number, not a TCP port. `receive` takes `Opened`, bytes, `Slow`, `Progress` and `Closed`; `take`
returns `(port, effect)` with bytes, `Close` or `Reading`. A client is sent the updates of its monitors before the reply to its own
transaction. Slow or busy clients do not delay others. All work for a client goes through `_run_for`, so an exception ends that
session only.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from pyovn.core.coverage import counter
from pyovn.core.machine import Close, Closed, Opened, Progress, Reading, Slow
from pyovn.ovsdb.bulk import LARGE, gc_paused
from pyovn.ovsdb.engine.database import Committed, Database
from pyovn.ovsdb.engine.history import History
from pyovn.ovsdb.engine.lock import Locks
from pyovn.ovsdb.protocol.jsonrpc import Message, Notify, ProtocolError, Reply, Request, decode
from pyovn.ovsdb.protocol.reconnect import LATE_S
from pyovn.ovsdb.protocol.undecoded import decode_long
from pyovn.ovsdb.serving.monitor import Modifications
from pyovn.ovsdb.serving.rbac import Actor
from pyovn.ovsdb.serving.request import answer, cancel, run_transaction
from pyovn.ovsdb.serving.rights import largest_request, may_lock
from pyovn.ovsdb.serving.served import Forward, Served, ServerState
from pyovn.ovsdb.serving.serverdb import forget, record, set_connected
from pyovn.ovsdb.serving.session import Session, Share

log = logging.getLogger("jsonrpc")

COMMITS = counter("ovsdb_commit")

PROBE_INTERVAL_S = 5.0

REQUESTS_A_TURN = 50
"""How many requests of one session are answered before the other sessions are served."""

ENOUGH = 1024 * 1024
"""The output limit in bytes. While more than this waits to be sent to a session, its next requests are not answered."""


def default_probe_interval_s(peer: str) -> float:
    """The default inactivity probe interval. Unix socket clients are not probed, because the kernel reports when they disconnect."""
    return 0.0 if peer.startswith("unix") else PROBE_INTERVAL_S


class Server(ServerState):
    """Serves databases to any number of sessions.

    `own` is an empty `_Server` database, `new_uuid` generates uuids, and `locks` may be shared with `Local` stores. The daemon that
    creates this object sets the callbacks `convert` (schema conversion) and `admit` (setup of new sessions). `awaited` names the
    relayed databases whose rows have not arrived yet. Without `conditional`, only RFC 7047's monitors are supported. Clients of
    relayed databases can always resume their monitors after a reconnection (`monitor_cond_since`); with `remembers`, clients of all
    databases can.
    """

    def __init__(self, own: Database, new_uuid: Callable[[], str], locks: Locks | None = None, *, remembers: bool = False) -> None:
        super().__init__(new_uuid(), locks or Locks())
        self._remembers = remembers
        self.admit: Callable[[Session], None] | None = None
        self.on_commit: Callable[[str, Committed], None] | None = None
        """A callback that gets each commit with its database's name. It stays in effect after a schema conversion."""
        self.had_bulk = False
        """Set after a large request, which leaves much freed memory behind. The daemon resets it after returning that memory to the
        operating system.
        """
        self._new_commits: set[str] = set()
        self._untrimmed: set[str] = set()
        """Databases whose history has grown since it was trimmed."""
        self._parking: dict[Session, None] = {}
        """Sessions with waiting transactions, which are retried after a commit."""
        self._slow: dict[Session, None] = {}
        self._held: dict[Session, None] = {}
        """Sessions that still have queued requests after `REQUESTS_A_TURN` were answered or `ENOUGH` was reached, in a deterministic
        order.
        """
        self._reading: list[tuple[int, Reading]] = []
        self._own = own
        self._serve(own, read_only=True)

    # Adding and removing databases

    def add_database(self, database: Database, *, forward: Forward | None = None) -> None:
        """Serve a database under its schema's name."""
        self.awaited.discard(database.schema.name)
        self._serve(database, read_only=False, forward=forward)

    def await_database(self, name: str) -> None:
        """List a relayed database in `_Server` as not connected. It is served as soon as its source server has sent its rows."""
        self.awaited.add(name)
        record(self._own, name, None, model="relay", connected=False)

    def remove_database(self, name: str) -> None:
        """Stop serving a database. Clients that monitor it are notified, or disconnected if they do not support the notification."""
        forget(self._own, name)
        if name in self.awaited:
            self.awaited.discard(name)
        else:
            self._withdraw(name)

    def replace_database(self, database: Database) -> None:
        """Replace the database of the same name; clients are treated as if it had been removed."""
        served = self._withdraw(database.schema.name)
        self._serve(database, read_only=served.read_only, forward=served.forward)

    def set_connected(self, name: str, connected: bool) -> None:
        """Set a replicated database's `connected` column in `_Server`. While the column is false, clients use another server."""
        set_connected(self._own, name, connected)

    def _withdraw(self, name: str) -> Served:
        served = self.databases.pop(name)
        served.database.listeners[:] = [each for each in served.database.listeners if getattr(each, "served", None) is not served]
        for session in self.sessions.values():
            self._lose_database(session, name)
        return served

    def disconnect(self, session: Session, reason: str) -> None:
        """End a session without an error. Its queued replies are still sent, but no further request is answered."""
        if session.closing is None:
            session.closing, session.orderly = reason, True
        self._busy[session] = None
        self._has_output = True

    # The `Machine` interface

    def receive(self, port: int, data: object, now: float) -> None:
        """Handle a session's `Opened`, bytes, `Slow`, `Progress` or `Closed` event."""
        self._now = max(self._now, now)
        if isinstance(data, Opened):
            probe = default_probe_interval_s(data.peer)
            new = self.sessions[port] = Session(port, data.peer, now, probe, actor=Actor(data.client))
            if self.admit is not None:
                self.admit(new)
            self.plan(new)
            return
        session = self.sessions.get(port)
        if session is None:
            return
        if isinstance(data, Closed):
            self._end(session)
        elif isinstance(data, Slow):
            session.slow = data.slow
            self._slow.pop(session, None)
            self._slow |= {session: None} if data.slow else {}
            self._busy[session] = None
        elif isinstance(data, Progress):
            session.note_activity(now)
        else:
            self._run_for(session, self._arrived, data)

    def tick(self, now: float) -> None:
        """Answer waiting requests, expire waits, probe silent clients, and disconnect those that do not answer."""
        self._now = max(self._now, now)
        held = [session for session in self._held if not session.slow]
        for session in held:
            self._run_for(session, self._arrived, b"")
        self._has_output = bool(held and self._new_commits)
        for port in self._timers.pop_expired(now):
            session = self.sessions[port]
            if session.due() <= now:
                self._run_for(session, self._expire, now)
            self.plan(session)

    def due(self) -> float:
        """The earliest deadline of any session, or the current time if requests or unsent updates are waiting."""
        if self._has_output or (self._held and any(not session.slow for session in self._held)):
            return self._now
        return self._timers.earliest()

    def take(self) -> list[tuple[int, bytes | Close | Reading]]:
        """Retry transactions that a commit may have unblocked, then return the output."""
        self._settle()
        effects: list[tuple[int, bytes | Close | Reading]] = [*self._reading]
        self._reading.clear()
        # Repeat until no session has output, because ending a session passes its locks to other sessions, which must be notified.
        while self._busy:
            busy, self._busy = self._busy, {}
            for session in busy:
                if session.port in self.sessions:
                    self._output(session, effects)
        if self._untrimmed:
            self._trim_histories()
        return effects

    def _output(self, session: Session, effects: list[tuple[int, bytes | Close | Reading]]) -> None:
        if session.replies or (session.watches and not session.slow):
            self._run_for(session, self._catch_up, None)
            self._busy.pop(session, None)
        for data in session.out:
            effects.append((session.port, data))
        session.out.clear()
        if session.closing is not None:
            log.log(logging.INFO if session.orderly else logging.WARNING, "%s: connection dropped (%s)", session.peer, session.closing)
            effects.append((session.port, Close(session.closing)))
            self._end(session)

    # Internals

    def _serve(self, database: Database, *, read_only: bool, forward: Forward | None = None) -> None:
        history = History(kept=self._remembers or forward is not None)
        served = Served(database.schema.name, database, history, read_only, forward)
        self.databases[served.name] = served
        for session in self.sessions.values():
            if not session.change_aware or (session.locks and not may_lock(self, session)):
                self.disconnect(session, f"database {served.name} was added or converted")
        database.listeners.append(_Listener(self, served))
        record(self._own, served.name, database.schema, model="standalone" if forward is None else "relay")

    def committed(self, served: Served, committed: Committed) -> None:
        """Record a commit from any source: queue it for the monitors that it affects, and append it to the history."""
        COMMITS.count += 1
        modifications: Modifications = {}
        for watch, changes in served.audience.shares(committed.changes).items():
            watch.shares[served.history.end] = Share(changes, modifications)
            self._busy[served.audience.sessions[watch]] = None
        served.history.append(committed, trim=False)
        self._new_commits.add(served.name)
        if self.on_commit is not None:
            self.on_commit(served.name, committed)

    def _run_for(self, session: Session, work: Callable[[Session, Any], None], argument: Any) -> None:
        """Call `work(session, argument)` unless the session is being closed. An exception ends only that session."""
        if session.closing is not None:
            return
        try:
            work(session, argument)
            return
        except ProtocolError as error:
            log.warning("%s: received bad JSON-RPC message: %s", session.peer, error)
            session.closing = "Protocol error"
        except Exception:
            log.exception("%s: internal error", session.peer)
            session.closing = "internal error"
        self._busy[session] = None

    def _settle(self) -> None:
        """Retry waiting transactions until nothing new is committed."""
        while self._new_commits:
            news, self._new_commits = self._new_commits, set()
            self._untrimmed |= news
            for session in tuple(self._parking):
                self._run_for(session, self._retry, news)
                if not session.parked:
                    del self._parking[session]

    def _catch_up(self, session: Session, _: None) -> None:
        self.flush(session)
        for reply in session.replies:
            self.send(session, reply)
        session.replies.clear()

    def _trim_histories(self) -> None:
        """Trim the commit histories. The monitors of slow sessions merge their unsent changes of the dropped commits into
        `Watch.missed`.
        """
        slow = [watch for session in self._slow for watch in session.watches.values()]
        for name in self._untrimmed & self.databases.keys():
            history = self.databases[name].history
            if not slow and not history.kept:
                history.forget()
                continue
            history.trim()
            for watch in slow:
                if watch.database == name:
                    watch.sum_up(history.start)
        self._untrimmed.clear()

    def _arrived(self, session: Session, data: bytes) -> None:
        """Handle up to `REQUESTS_A_TURN` requests. While more are queued, the connection is neither read nor probed."""
        session.note_activity(self._now)
        self._busy[session] = None
        if data:
            session.framer.largest = largest_request(session)
            session.frames.extend(session.framer.take(data))
        for _ in range(REQUESTS_A_TURN):
            if not session.frames or session.closing is not None or sum(map(len, session.out)) > ENOUGH:
                break
            frame = session.frames.popleft()
            if len(frame) <= LARGE:
                self._handle(session, decode(frame))
            else:
                self._handle_large(session, frame)
        self._hold(session, bool(session.frames))
        if session.parked:
            self._parking[session] = None
            self.plan(session)

    def _hold(self, session: Session, hold: bool) -> None:
        if hold is not (session in self._held):
            if hold:
                self._held[session] = None
            else:
                del self._held[session]
            self._reading.append((session.port, Reading(not hold)))

    def _handle_large(self, session: Session, frame: bytes) -> None:
        with gc_paused():
            self._handle(session, decode_long(frame))
        self.had_bulk = True

    def _handle(self, session: Session, message: Message) -> None:
        if isinstance(message, Request):
            reply = answer(self, session, message)
            if reply is not None:
                self.send(session, reply)
        elif isinstance(message, Notify) and message.method == "cancel":
            cancel(self, session, message.params)

    def _retry(self, session: Session, news: set[str] | None) -> None:
        """Retry the session's waiting transactions on the databases in `news`, or on all databases if it is None."""
        parked, session.parked = session.parked, []
        for request in parked:
            if session.closing is None and (news is None or request.database in news):
                result = run_transaction(self, session, request)
                if result is not None:
                    self._has_output = True
                    self.flush(session)
                    self.send(session, Reply(request.ident, result))
            else:
                session.parked.append(request)

    def _expire(self, session: Session, now: float) -> None:
        self._busy[session] = None
        self._retry(session, None)
        due = session.probe_due()
        if now < due:
            return
        if session.probed and (session.probed_again or now <= due + LATE_S):
            session.closing = f"no response to inactivity probe after {session.probe_interval_s:g} seconds"
        else:
            session.probed, session.probed_at, session.probed_again = True, now, session.probed
            self.send(session, Request("echo", [], "echo"))

    def _lose_database(self, session: Session, name: str) -> None:
        lost = [session.watches.pop(key) for key, watch in list(session.watches.items()) if watch.database == name]
        if session.change_aware:
            for watch in lost:
                session.out.append(b'{"id":null,"method":"monitor_canceled","params":[%b]}' % watch.ident)
            for parked in [each for each in session.parked if each.database == name]:
                session.parked.remove(parked)
                self.send(session, Reply(parked.ident, None, "canceled"))
        else:
            # Disconnect a client that has not sent `set_db_change_aware`, because reconnecting is its only way to learn of the change.
            self.disconnect(session, f"database {name} was removed or converted")
        self._busy[session] = None

    def _end(self, session: Session) -> None:
        """Remove a session. Its locks go to the next waiters, and its forwarded transactions are canceled."""
        abandoned, session.forwarded = session.forwarded, []
        for forwarded in abandoned:
            if forwarded.cancel is not None:
                forwarded.cancel()
        self.sessions.pop(session.port, None)
        self._timers.forget(session.port)
        for watch in session.watches.values():
            self.databases[watch.database].audience.leave(watch)
        self._parking.pop(session, None)
        self._slow.pop(session, None)
        self._held.pop(session, None)
        for name, new_owner in self.locks.forget(session):
            self.notify_owner(name, new_owner)


@dataclass(frozen=True, slots=True)
class _Listener:
    """Passes a database's commits to the server."""

    server: Server
    served: Served

    def __call__(self, committed: Committed) -> None:
        self.server.committed(self.served, committed)
