"""The state machine of a database server, between JSON-RPC sessions and databases (RFC 7047 4, ovsdb-server(7)).

The argument `port` is a session's number, not a TCP port. `receive` takes `Opened`, bytes, `Slow`, `Progress` and
`Closed`; `take` returns `(port, effect)` with bytes, `Close` or `Reading`. A client is sent the updates of its monitors
before the reply to its own transaction. Slow or busy clients do not delay others. All work for a client goes through
`_run_for`, so an exception ends that session only.

No crowd of clients silences the server. In one iteration of the event loop, each of these gets one share of time
(`core/budget.py`): new requests, each of the three queues of waiting requests, the downloads, and the updates for a
commit. So do long input and the removal of monitors, if many clients come or go at once. Requests wait while updates
are left over, so that these cannot pile up. Probes are answered at once where possible, and waiting clients get
keep-alives. A single transaction is never divided.
"""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from pyovn.core.budget import Budget
from pyovn.core.coverage import counter
from pyovn.core.machine import NEVER, Close, Closed, Opened, Progress, Reading, Slow
from pyovn.ovsdb.bulk import LARGE, gc_paused
from pyovn.ovsdb.engine.database import Committed, Database
from pyovn.ovsdb.engine.history import History
from pyovn.ovsdb.engine.lock import Locks
from pyovn.ovsdb.protocol import traffic
from pyovn.ovsdb.protocol.jsonrpc import Message, Notify, ProtocolError, Reply, Request, decode, encode
from pyovn.ovsdb.protocol.reconnect import LATE_S
from pyovn.ovsdb.protocol.undecoded import decode_long
from pyovn.ovsdb.serving.audience import Audience
from pyovn.ovsdb.serving.monitor import CommitCache
from pyovn.ovsdb.serving.rbac import Actor
from pyovn.ovsdb.serving.request import answer, cancel, run_transaction
from pyovn.ovsdb.serving.rights import largest_request, may_lock
from pyovn.ovsdb.serving.served import Forward, Served, ServerState
from pyovn.ovsdb.serving.serverdb import forget, record, set_connected
from pyovn.ovsdb.serving.session import Session, Share, Watch, is_local

log = logging.getLogger("jsonrpc")

COMMITS = counter("ovsdb_commit")

PROBE_INTERVAL_S = 5.0

REQUESTS_A_TURN = 50
"""How many requests of one session are answered before the other sessions are served."""

ENOUGH = 1024 * 1024
"""The output limit in bytes. While more than this waits to be sent to a session, its next requests are not answered."""

SHARE_NS = 20_000_000
"""Longer than the switch's share, because a round of updates to many clients costs less for each commit if it carries
several.
"""

MAX_DOWNLOADS = 16
DOWNLOAD_S = 5.0
"""A new remote client waits while `MAX_DOWNLOADS` are in progress. A download counts only for this long, because it may
be stuck.
"""

MAX_READ_AHEAD = 16
PROBE_BYTES = 200
"""While a client waits for rows, up to `MAX_READ_AHEAD` further requests are read, and those of at most this size may
be probes.
"""
SHORT_BYTES = 1024
"""Input of this size is split into messages even if the share of time is used up."""

KEEPALIVE_S, KEEPALIVE = 2.0, b"\n"
"""A waiting client's probe may be unread, or its answer may have to follow a download. But clients count any input as a
sign of life, and JSON allows white space between messages and between the parts of a download.
"""

MONITOR_METHODS = frozenset(("monitor", "monitor_cond", "monitor_cond_since", "monitor_cond_change"))

Queue = dict[Session, None]


def default_probe_interval_s(peer: str) -> float:
    """The default inactivity probe interval.

    Unix socket clients are not probed, because the kernel reports when they disconnect.
    """
    return 0.0 if is_local(peer) else PROBE_INTERVAL_S


class Server(ServerState):
    """Serves databases to any number of sessions.

    `own` is an empty `_Server` database, `new_uuid` generates uuids, and `locks` may be shared with `Local` stores. The
    daemon that creates this object sets the callbacks `convert` (schema conversion) and `admit` (setup of new
    sessions). `awaited` names the relayed databases whose rows have not arrived yet. Without `conditional`, only RFC
    7047's monitors are supported. Clients of relayed databases can always resume their monitors after a reconnection
    (`monitor_cond_since`); with `remembers`, clients of all databases can.
    """

    def __init__(
        self, own: Database, new_uuid: Callable[[], str], locks: Locks | None = None, *, remembers: bool = False
    ) -> None:
        super().__init__(new_uuid(), locks or Locks())
        self._remembers = remembers
        self.admit: Callable[[Session], None] | None = None
        self.on_commit: Callable[[str, Committed], None] | None = None
        """A callback that gets each commit with its database's name. It stays in effect after a schema conversion."""
        self.had_bulk = False
        """Set after a large request, which leaves much freed memory behind. The daemon resets it after returning that
        memory to the operating system.
        """
        self._new_commits: set[str] = set()
        self._untrimmed: set[str] = set()
        """Databases whose history has grown since it was trimmed."""
        self._parking: dict[Session, None] = {}
        """Sessions with waiting transactions, which are retried after a commit."""
        self._slow: dict[Session, None] = {}
        self.budget = Budget()
        self.budget.share_ns = SHARE_NS
        self._deadline: int | None = None
        """The end of the share for the requests that are being answered."""
        self._joining: Queue = {}
        """The sessions that wait for their first monitor. Each session with unanswered requests is in one of three
        queues.
        """
        self._changing: Queue = {}
        """Those that wait for a further monitor, or for other conditions."""
        self._held: Queue = {}
        """Those whose next request is of any other kind."""
        self._unread: set[Session] = set()
        self._unframed: dict[Session, list[bytes]] = {}
        """Input for which there was no time when it arrived."""
        self._leaving: deque[tuple[Audience, Watch]] = deque()
        """The monitors of ended sessions that are still in their database's index."""
        self._updated: Queue = {}
        """The sessions that a commit has reached since the last round of updates began."""
        self._round: deque[Session] = deque()
        """The sessions that have not had their turn in the current round of updates."""
        self._keepalive_at = NEVER
        self._own = own
        self._serve(own, read_only=True)

    # Adding and removing databases

    def add_database(self, database: Database, *, forward: Forward | None = None) -> None:
        """Serve a database under its schema's name."""
        self.awaited.discard(database.schema.name)
        self._serve(database, read_only=False, forward=forward)

    def await_database(self, name: str) -> None:
        """List a relayed database in `_Server` as not connected.

        It is served as soon as its source server has sent its rows.
        """
        self.awaited.add(name)
        record(self._own, name, None, model="relay", connected=False)

    def remove_database(self, name: str) -> None:
        """Stop serving a database.

        Clients that monitor it are notified, or disconnected if they do not support the notification.
        """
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
        """Set a replicated database's `connected` column in `_Server`.

        While the column is false, clients use another server.
        """
        set_connected(self._own, name, connected)

    def _withdraw(self, name: str) -> Served:
        served = self.databases.pop(name)
        served.database.listeners[:] = [
            each for each in served.database.listeners if getattr(each, "served", None) is not served
        ]
        for session in self.sessions.values():
            self._lose_database(session, name)
        return served

    def disconnect(self, session: Session, reason: str) -> None:
        """End a session without an error. Its queued replies are still sent, but no further request is answered."""
        if session.closing is None:
            session.closing = reason
            session.orderly = True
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
        has_input = bool(self._unframed)
        if has_input:
            self._frame_some()
        queues = [queue for queue in (self._held, self._changing, self._joining) if queue]
        for queue in queues:
            self._serve_queue(queue)
        self._has_output = bool((has_input or queues) and self._new_commits)
        if now >= self._keepalive_at:
            self._send_keepalives()
        if self._encodings.age(now) > LARGE:
            self.had_bulk = True
        for port in self._timers.pop_expired(now):
            session = self.sessions[port]
            if session.due() <= now:
                self._run_for(session, self._expire, now)
            self.plan(session)

    def due(self) -> float:
        """The earliest deadline of any session, or the current time if requests or unsent updates are waiting."""
        if self._has_output or self._round or self._updated or self._unframed or self._leaving:
            return self._now
        due = min(self._timers.earliest(), self._encodings.due, self._keepalive_at)
        if self._held or self._changing or self._downloads:
            if (
                any(map(_is_ready, self._held))
                or any(map(_is_ready, self._changing))
                or not all(each.slow for each in self._downloads)
            ):
                return self._now
        return min(due, self._admission_time()) if self._joining and any(map(_is_ready, self._joining)) else due

    def is_answering(self, port: int) -> bool:
        """Whether a session is still owed output for its requests, so that it should outlast the end of its input.

        A client that waits for admission does not count. In a crowd it has probably given up, and must not take
        another's turn.
        """
        session = self.sessions.get(port)
        if session is None or session in self._joining:
            return False
        return bool(session.frames or session.out) or session.download is not None or session in self._unframed

    def take(self) -> list[tuple[int, bytes | Close | Reading]]:
        """Retry transactions that a commit may have unblocked, then return the output."""
        self._settle()
        if self._downloads:
            self._continue_downloads()
        if self._round or self._updated:
            self._continue_round()
        # Repeat until no session has output, because ending a session passes its locks to other sessions, which must be
        # notified.
        while self._busy:
            busy, self._busy = self._busy, {}
            for session in busy:
                self._output(session)
        if self._leaving:
            self._deadline = None
            self._remove_monitors()
        if self._untrimmed:
            self._trim_histories()
        if self._encodings.due == NEVER:
            self._encodings.age(self._now)
        is_anybody_waiting = bool(self._held or self._changing or self._joining or self._unframed or self._downloads)
        self._keepalive_at = min(self._keepalive_at, self._now + KEEPALIVE_S) if is_anybody_waiting else NEVER
        effects, self._effects, self._deadline = self._effects, [], None
        return effects

    # Output

    @property
    def is_behind(self) -> bool:
        """Whether updates were left over in the last iteration. Further commits should then wait."""
        return bool(self._round)

    def _send_keepalives(self) -> None:
        self._keepalive_at = NEVER
        for session in dict.fromkeys((*self._held, *self._changing, *self._joining, *self._unframed, *self._downloads)):
            if not session.slow:
                self._effects.append((session.port, KEEPALIVE))

    def _continue_round(self) -> None:
        if not self._round:
            self._round = deque(self._updated)
            self._updated = {}
        deadline = self.budget.deadline()
        while self._round:
            self._output(self._round.popleft())
            if self.budget.has_passed(deadline):
                return

    def _continue_downloads(self) -> None:
        """The oldest downloads go first, so that few are in progress."""
        deadline = self.budget.deadline()
        for session in [session for session in self._downloads if not session.slow]:
            self._run_for(session, self._download_some, deadline)
            if self.budget.has_passed(deadline):
                return

    def _download_some(self, session: Session, deadline: int) -> None:
        assert session.download is not None
        session.note_activity(self._now)
        parts: list[bytes] = []
        size = 0
        while size <= ENOUGH and not (parts and self.budget.has_passed(deadline)):
            part = next(session.download, None)
            if part is None:
                session.download = None
                del self._downloads[session]
                self._busy[session] = None
                break
            parts.append(part)
            size += len(part)
        self._release(session, parts)

    def _output(self, session: Session) -> None:
        if session.port not in self.sessions:
            return
        if session.download is None:
            if session.replies or (session.watches and not session.slow):
                self._run_for(session, self._catch_up, None)
                self._busy.pop(session, None)
            self._release(session, session.out)
        if session.closing is not None:
            log.log(
                logging.INFO if session.orderly else logging.WARNING,
                "%s: connection dropped (%s)",
                session.peer,
                session.closing,
            )
            self._effects.append((session.port, Close(session.closing)))
            self._end(session)

    # Internals

    def _serve(self, database: Database, *, read_only: bool, forward: Forward | None = None) -> None:
        history = History(kept=self._remembers or forward is not None, count_rows=partial(_count_rows, database))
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
        cache = CommitCache()
        position = served.history.end
        told = served.history.told(committed.transaction_id)
        sessions = served.audience.sessions
        for watch, changes in served.audience.shares(committed.changes).items():
            watch.shares[position] = Share(changes, told, cache)
            self._updated[sessions[watch]] = None
        served.history.append(committed, trim=False)
        if served.history.take_checkpoint():
            for watch, session in sessions.items():
                if watch.view.form == "update3":
                    watch.shares.setdefault(position, Share([], told, cache)).is_checkpoint = True
                    self._updated[session] = None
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
        """Trim the commit histories.

        The monitors of slow sessions merge their unsent changes of the dropped commits into `Watch.missed`.
        """
        slow = [watch for session in self._slow | dict.fromkeys(self._downloads) for watch in session.watches.values()]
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

    # Requests

    def _arrived(self, session: Session, data: bytes) -> None:
        session.note_activity(self._now)
        if session in self._unframed or (len(data) > SHORT_BYTES and not self._has_time()):
            self._unframed.setdefault(session, []).append(data)
            self._choose_reading(session)
        else:
            self._frame(session, data)

    def _frame_some(self) -> None:
        self._deadline = None
        for session in tuple(self._unframed):
            if not self._has_time():
                break
            self._run_for(session, self._frame, b"".join(self._unframed.pop(session)))

    def _frame(self, session: Session, data: bytes) -> None:
        session.framer.largest = largest_request(session)
        frames = session.framer.take(data)
        if not session.frames:
            session.frames.extend(frames)
            self._answer_some(session, None)
            return
        for frame in frames:
            if len(frame) <= PROBE_BYTES and _is_probe(message := decode(frame)):
                self._handle(session, message)
            else:
                session.frames.append(frame)
        self._choose_reading(session)

    def _serve_queue(self, queue: Queue) -> None:
        self._deadline = None
        for session in tuple(queue):
            if not _is_ready(session):
                continue
            if not self._may_answer(queue):
                break
            del queue[session]
            session.note_activity(self._now)
            self._run_for(session, self._answer_some, queue)

    def _may_answer(self, queue: Queue) -> bool:
        """Whether there is time for a request of the kind that waits in `queue`."""
        if self._round or (queue is self._joining and self._admission_time() > self._now):
            return False
        return self._has_time()

    def _has_time(self) -> bool:
        """Whether the present share has time left.

        A new share always has, so that work goes on however slow the machine is.
        """
        if self._deadline is None:
            self._deadline = self.budget.deadline()
            return True
        return not self.budget.has_passed(self._deadline)

    def _admission_time(self) -> float:
        """The time from which another new client may start its download."""
        if len(self._downloads) < MAX_DOWNLOADS:
            return self._now
        return max(self._now, list(self._downloads.values())[-MAX_DOWNLOADS] + DOWNLOAD_S)

    def _answer_some(self, session: Session, turn: Queue | None) -> None:
        """Handle up to `REQUESTS_A_TURN` requests, and queue the session if more remain.

        `turn` is the queue that it comes from.
        """
        self._busy[session] = None
        if self._round and _is_ready(session):
            self.flush(session)
        count = 0
        while session.frames and session.closing is None:
            frame = session.frames[0]
            message = decode(frame) if len(frame) <= LARGE else None
            queue = self._queue_for(session, message)
            is_free = count < REQUESTS_A_TURN and session.download is None and sum(map(len, session.out)) <= ENOUGH
            is_next = queue is turn or queue is self._held or not queue
            is_urgent = (queue is turn and not count) or _is_echo(message) or isinstance(message, Reply)
            if not (is_free and (is_urgent or (is_next and self._may_answer(queue)))):
                queue[session] = None
                if message is not None and isinstance(frame, dict):
                    # A decoded request takes ten times as much memory.
                    session.frames[0] = encode(message)
                break
            session.frames.popleft()
            count += 1
            if queue is self._joining:
                session.is_admitted = True
                turn = self._changing
            if message is None:
                self._handle_large(session, frame)
            else:
                self._handle(session, message)
        self._choose_reading(session)
        if session.parked:
            self._parking[session] = None
            self.plan(session)

    def _queue_for(self, session: Session, message: Message | None) -> Queue:
        if (
            not isinstance(message, Request)
            or message.method not in MONITOR_METHODS
            or message.params[:1] == [self._own.schema.name]
        ):
            return self._held
        # An administrator's commands use the Unix socket, and must not wait behind the hosts.
        return self._changing if session.is_admitted or is_local(session.peer) else self._joining

    def _choose_reading(self, session: Session) -> None:
        """A session with unanswered requests is read only if it waits for rows, which may take longer than its probe
        interval.
        """
        frames = session.frames
        is_wanted = not frames or (
            session not in self._held and len(frames) < MAX_READ_AHEAD and sum(map(len, frames)) <= LARGE
        )
        is_wanted = is_wanted and session not in self._unframed
        if is_wanted is (session in self._unread):
            (self._unread.discard if is_wanted else self._unread.add)(session)
            self._effects.append((session.port, Reading(is_wanted)))

    def _handle_large(self, session: Session, frame: bytes) -> None:
        with gc_paused():
            self._handle(session, decode_long(frame))
        self.had_bulk = True

    def _handle(self, session: Session, message: Message) -> None:
        traffic.received(session.peer, message)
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
        if (session in self._unread or session.download is not None) and not session.slow:
            # The client waits for the server, and a probe or its reply would wait too.
            session.note_activity(now)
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
                self.send(session, b'{"id":null,"method":"monitor_canceled","params":[%b]}' % watch.ident)
            for parked in [each for each in session.parked if each.database == name]:
                session.parked.remove(parked)
                self.send(session, Reply(parked.ident, None, "canceled"))
        else:
            # Disconnect a client that has not sent `set_db_change_aware`, because reconnecting is its only way to learn
            # of the change.
            self.disconnect(session, f"database {name} was removed or converted")
        self._busy[session] = None

    def _remove_monitors(self) -> None:
        while self._leaving and self._has_time():
            audience, watch = self._leaving.popleft()
            audience.leave(watch)

    def _end(self, session: Session) -> None:
        """Remove a session. Its locks go to the next waiters, and its forwarded transactions are canceled."""
        abandoned, session.forwarded = session.forwarded, []
        for forwarded in abandoned:
            if forwarded.cancel is not None:
                forwarded.cancel()
        self.sessions.pop(session.port, None)
        self._timers.forget(session.port)
        for watch in session.watches.values():
            self._leaving.append((self.databases[watch.database].audience, watch))
        self._remove_monitors()
        for queue in (self._parking, self._slow, self._held, self._changing, self._joining, self._updated):
            queue.pop(session, None)
        self._downloads.pop(session, None)
        self._unread.discard(session)
        self._unframed.pop(session, None)
        for name, new_owner in self.locks.forget(session):
            self.notify_owner(name, new_owner)


def _count_rows(database: Database) -> int:
    return sum(len(data.rows) for data in database.tables.values())


def _is_ready(session: Session) -> bool:
    """Whether the session can take more output."""
    return not session.slow and session.download is None


def _is_echo(message: Message | None) -> bool:
    return isinstance(message, Request) and message.method == "echo"


def _is_probe(message: Message) -> bool:
    """Whether a message is an inactivity probe or its reply.

    An `echo` with another id keeps its place, because it may be a barrier.
    """
    return isinstance(message, Reply) or (isinstance(message, Request) and message.method == message.id == "echo")


@dataclass(frozen=True, slots=True)
class _Listener:
    """Passes a database's commits to the server."""

    server: Server
    served: Served

    def __call__(self, committed: Committed) -> None:
        self.server.committed(self.served, committed)
