"""The state machine of a database server, between JSON-RPC sessions and databases (RFC 7047 4, ovsdb-server(7)).

The argument `port` is a session's number, not a TCP port. `receive` takes `Opened`, bytes, `Slow`, `Progress` and
`Closed`; `take` returns `(port, effect)` with bytes, `Close` or `Reading`. A client is sent the updates of its monitors
before the reply to its own transaction. Slow or busy clients do not delay others. All work for a client goes through
`_run_for`, so an exception ends that session only.

`scheduler.py` decides which work is done in each iteration of the event loop, and `request.py` answers the requests.
"""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from pyovn.core.coverage import counter
from pyovn.core.machine import NEVER, Close, Closed, Opened, Progress, Reading, Slow
from pyovn.ovsdb.bulk import LARGE, gc_paused
from pyovn.ovsdb.engine.database import Committed, Database
from pyovn.ovsdb.engine.history import History
from pyovn.ovsdb.engine.lock import Locks
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.protocol import traffic
from pyovn.ovsdb.protocol.jsonrpc import Message, Notify, ProtocolError, Reply, Request, decode, encode
from pyovn.ovsdb.protocol.nesting import MAX_DEPTH
from pyovn.ovsdb.protocol.reconnect import LATE_S
from pyovn.ovsdb.protocol.undecoded import decode_long
from pyovn.ovsdb.serving.audience import Audience
from pyovn.ovsdb.serving.monitor import CommitCache
from pyovn.ovsdb.serving.rbac import Actor
from pyovn.ovsdb.serving.request import answer, cancel, may_write, run_transaction
from pyovn.ovsdb.serving.rights import largest_request, may_lock
from pyovn.ovsdb.serving.scheduler import MAX_OUTPUT_BYTES, Queue, Scheduler, is_writable
from pyovn.ovsdb.serving.served import Forward, HeldReply, Served, ServerState
from pyovn.ovsdb.serving.serverdb import forget, record, set_connected
from pyovn.ovsdb.serving.session import Session, Share, Watch, is_local
from pyovn.ovsdb.storage.group_commit import GroupCommit, Stage

log = logging.getLogger("jsonrpc")

COMMITS = counter("ovsdb_commit")

PROBE_INTERVAL_S = 5.0

RETRY_S = 0.1
"""How long the timeout of a waiting transaction is put off while its database is being synced."""

PROBE_BYTES = 200
"""A message of at most this size may be a probe, so it is decoded even while earlier requests wait."""

KEEPALIVE = b"\n"
"""A waiting client's probe may be unread, or its answer may have to follow a download. But clients count any input as a
sign of life, and JSON allows white space between messages and between the parts of a download.
"""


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
        """Databases with a commit since the waiting transactions were last retried."""
        self._untrimmed: set[str] = set()
        """Databases whose history has grown since it was trimmed."""
        self._blocked: dict[Session, None] = {}
        """Sessions with waiting transactions, which are retried after a commit."""
        self._slow: dict[Session, None] = {}
        self._paused: set[Session] = set()
        """The sessions whose sockets are not being read."""
        self._ended_monitors: deque[tuple[Audience, Watch]] = deque()
        """The monitors of ended sessions that are still in their database's index."""
        self._scheduler = Scheduler(own.schema.name, self._downloads)
        self.budget = self._scheduler.budget
        self._own = own
        self._serve(own, read_only=True)

    # Adding and removing databases

    def add_database(
        self, database: Database, *, forward: Forward | None = None, group: GroupCommit | None = None
    ) -> None:
        """Serve a database under its schema's name."""
        self.awaited.discard(database.schema.name)
        self._serve(database, read_only=False, forward=forward, group=group)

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

    def replace_database(self, database: Database, group: GroupCommit | None = None) -> None:
        """Replace the database of the same name; clients are treated as if it had been removed."""
        served = self._withdraw(database.schema.name)
        self._serve(database, read_only=served.read_only, forward=served.forward, group=group)

    def set_connected(self, name: str, connected: bool) -> None:
        """Set a replicated database's `connected` column in `_Server`.

        While the column is false, clients use another server.
        """
        set_connected(self._own, name, connected)

    def _serve(
        self, database: Database, *, read_only: bool, forward: Forward | None = None, group: GroupCommit | None = None
    ) -> None:
        history = History(kept=self._remembers or forward is not None, count_rows=partial(_count_rows, database))
        served = Served(database.schema.name, database, history, read_only, forward, group=group)
        if group is not None:
            group.on_end = partial(self._end_group, served)
        self.databases[served.name] = served
        for session in self.sessions.values():
            if not session.change_aware or (session.locks and not may_lock(self, session)):
                self.disconnect(session, f"database {served.name} was added or converted")
        database.listeners.append(_Listener(self, served))
        record(self._own, served.name, database.schema, model="standalone" if forward is None else "relay")

    def _lose_database(self, session: Session, name: str) -> None:
        """Cancel a session's monitors and waiting transactions on a database that is no longer served."""
        watches = {key: watch for key, watch in session.watches.items() if watch.database == name}
        for key in watches:
            del session.watches[key]
        if not session.change_aware:
            # A client that has not sent `set_db_change_aware` learns of the change only by reconnecting.
            self.disconnect(session, f"database {name} was removed or converted")
            return

        for watch in watches.values():
            self.send(session, b'{"id":null,"method":"monitor_canceled","params":[%b]}' % watch.ident)
        for request in list(session.parked):
            if request.database == name:
                session.parked.remove(request)
                self.send(session, Reply(request.ident, None, "canceled"))
        self._busy[session] = None

    def _withdraw(self, name: str) -> Served:
        """Detach a database from the server and from all sessions."""
        if group := self.databases[name].group:
            group.finish()
        served = self.databases.pop(name)
        listeners = served.database.listeners
        listeners[:] = [listener for listener in listeners if getattr(listener, "served", None) is not served]
        for session in self.sessions.values():
            self._lose_database(session, name)
        return served

    # The `Machine` interface

    def receive(self, port: int, data: object, now: float) -> None:
        """Handle a session's `Opened`, bytes, `Slow`, `Progress` or `Closed` event."""
        self._now = max(self._now, now)
        if isinstance(data, Opened):
            self._open(port, data, now)
            return
        session = self.sessions.get(port)
        if session is None:
            return
        if isinstance(data, Closed):
            self._end(session)
        elif isinstance(data, Slow):
            session.slow = data.slow
            self._slow.pop(session, None)
            if data.slow:
                self._slow[session] = None
            self._busy[session] = None
        elif isinstance(data, Progress):
            session.note_activity(now)
        else:
            self._run_for(session, self._receive_bytes, data)

    def tick(self, now: float) -> None:
        """Answer waiting requests, expire waits, probe silent clients, and disconnect those that do not answer."""
        self._now = max(self._now, now)
        has_input = bool(self._scheduler.deferred_input)
        if has_input:
            self._frame_deferred_input()
        queues = self._scheduler.occupied_queues()
        for queue in queues:
            self._serve_queue(queue)
        self._has_output = bool((has_input or queues) and self._new_commits)

        if now >= self._scheduler.keepalive_at:
            for session in self._scheduler.take_keepalives():
                self._effects.append((session.port, KEEPALIVE))
        if self._encodings.age(now) > LARGE:
            self.had_bulk = True
        for port in self._timers.pop_expired(now):
            session = self.sessions[port]
            if session.due() <= now:
                self._run_for(session, self._expire, now)
            self.plan(session)

    def due(self) -> float:
        """The earliest deadline of any session, or the current time if requests or unsent updates are waiting."""
        if self._has_output or self._ended_monitors or self._scheduler.has_work():
            return self._now
        return min(self._timers.earliest(), self._encodings.due, self._scheduler.due(self._now))

    def is_answering(self, port: int) -> bool:
        """Whether a session is still owed output for its requests, so that it should outlast the end of its input.

        A client that waits for admission does not count. In a crowd it has probably given up, and must not take
        another's turn.
        """
        session = self.sessions.get(port)
        if session is None or session in self._scheduler.first_monitors:
            return False
        return (
            bool(session.frames or session.out or session.held_replies)
            or session.download is not None
            or session in self._scheduler.deferred_input
        )

    def take(self) -> list[tuple[int, bytes | Close | Reading]]:
        """Retry transactions that a commit may have unblocked, then return the output."""
        self._retry_after_commits()
        if self._downloads:
            self._continue_downloads()
        if self._scheduler.round or self._scheduler.next_round:
            self._continue_round()

        # Repeat until no session has output, because ending a session passes its locks to other sessions, which must be
        # notified.
        while self._busy:
            busy, self._busy = self._busy, {}
            for session in busy:
                self._output(session)

        if self._ended_monitors:
            self._scheduler.new_share()
            self._remove_monitors()
        if self._untrimmed:
            self._trim_histories()
        if self._encodings.due == NEVER:
            self._encodings.age(self._now)
        self._scheduler.plan_keepalives(self._now)
        self._scheduler.new_share()

        effects, self._effects = self._effects, []
        return effects

    # Output

    @property
    def is_behind(self) -> bool:
        """Whether updates were left over in the last iteration. Further commits should then wait."""
        return bool(self._scheduler.round)

    def _continue_round(self) -> None:
        """Send monitor updates for one share of time."""
        scheduler = self._scheduler
        if not scheduler.round:
            scheduler.begin_round()
        deadline = self.budget.deadline()
        while scheduler.round:
            self._output(scheduler.round.popleft())
            if self.budget.has_passed(deadline):
                return

    def _continue_downloads(self) -> None:
        """Encode rows for one share of time. The oldest downloads go first, so that few are in progress."""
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
        while size <= MAX_OUTPUT_BYTES and not (parts and self.budget.has_passed(deadline)):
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
        """Turn a session's updates and replies into effects, and end the session if it is being closed."""
        if session.port not in self.sessions:
            return
        if session.download is None:
            if session.replies or (session.watches and not session.slow):
                self._run_for(session, self._catch_up, None)
                self._busy.pop(session, None)
            self._release(session, session.out)
        if session.closing is not None:
            level = logging.INFO if session.orderly else logging.WARNING
            log.log(level, "%s: connection dropped (%s)", session.peer, session.closing)
            self._effects.append((session.port, Close(session.closing)))
            self._end(session)

    def _catch_up(self, session: Session, _: None) -> None:
        """Queue a session's monitor updates, and then the relayed replies that had to follow them."""
        self.flush(session)
        for reply in session.replies:
            self.send(session, reply)
        session.replies.clear()

    # Commits

    def committed(self, served: Served, committed: Committed) -> None:
        """Record a commit from any source: queue it for the monitors that it affects, and append it to the history."""
        COMMITS.count += 1
        cache = CommitCache()
        position = served.history.end
        transaction_id = served.history.id_for_clients(committed.transaction_id)
        sessions = served.audience.sessions
        for watch, changes in served.audience.shares(committed.changes).items():
            watch.shares[position] = Share(changes, transaction_id, cache)
            self._scheduler.next_round[sessions[watch]] = None

        served.history.append(committed, trim=False)
        if served.history.take_checkpoint():
            for watch, session in sessions.items():
                if watch.view.form == "update3":
                    watch.shares.setdefault(position, Share([], transaction_id, cache)).is_checkpoint = True
                    self._scheduler.next_round[session] = None

        self._new_commits.add(served.name)
        if self.on_commit is not None:
            self.on_commit(served.name, committed)

    def _retry_after_commits(self) -> None:
        """Retry waiting transactions until nothing new is committed."""
        self.sync_commits()
        while self._new_commits:
            databases, self._new_commits = self._new_commits, set()
            self._untrimmed |= databases
            for session in tuple(self._blocked):
                self._run_for(session, self._retry, databases)
                if not session.parked:
                    del self._blocked[session]
            self.sync_commits()

    def _trim_histories(self) -> None:
        """Trim the commit histories.

        The monitors of slow sessions merge their unsent changes of the dropped commits into `Watch.missed`.
        """
        lagging_sessions = self._slow | dict.fromkeys(self._downloads)
        lagging_watches = [watch for session in lagging_sessions for watch in session.watches.values()]
        for name in self._untrimmed & self.databases.keys():
            history = self.databases[name].history
            if not lagging_watches and not history.kept:
                history.forget()
                continue
            history.trim()
            for watch in lagging_watches:
                if watch.database == name:
                    watch.sum_up(history.start)
        self._untrimmed.clear()

    # Syncs

    def sync_commits(self) -> None:
        """Sync the commits that have been collected, and answer those whose sync has ended."""
        for served in tuple(self.databases.values()):
            if served.group is not None and served.group.stage is not Stage.IDLE:
                served.group.advance()

    def _end_group(self, served: Served, error: OvsdbError | None) -> None:
        """Send the replies that have waited for a sync, and let the waiting requests go on."""
        if error is not None:
            log.error("%s", error)
        held, served.held = served.held, []
        for reply in held:
            position = served.history.end
            if error is None:
                served.database.announce(reply.commits)
            reply.session.held_replies -= 1
            if reply.session.port in self.sessions:
                self.reply_to_transaction(served, reply if error is None else _failed(reply, error), position)

        scheduler = self._scheduler
        scheduler.other_requests.update(scheduler.awaiting_disk)
        scheduler.awaiting_disk.clear()
        self._has_output = True

    def _must_wait_for_disk(self, session: Session, message: Message | None) -> bool:
        """Prepare for a message, so that it sees nothing that is not on disk, and overtakes no earlier write.

        None stands for a large message that has not been decoded.
        """
        unsynced = [served for served in self.databases.values() if served.stage is not Stage.IDLE]
        if not unsynced or (message is not None and _is_probe(message, may_be_barrier=False)):
            return False
        target = self._written_database(message)
        if target is not None and target.stage is Stage.COLLECTING:
            # The session's earlier writes may wait for another database's disk.
            return any(reply.session is session for served in unsynced if served is not target for reply in served.held)

        self.sync_commits()
        if session.held_replies:
            return True
        if message is None:
            return any(served.stage is Stage.SYNCING for served in unsynced)
        return target is not None and target.stage is Stage.SYNCING

    def _written_database(self, message: Message | None) -> Served | None:
        if not isinstance(message, Request) or message.method != "transact" or not may_write(message.params[1:]):
            return None
        name = message.params[0]
        return self.databases.get(name) if isinstance(name, str) else None

    # Requests

    def _receive_bytes(self, session: Session, data: bytes) -> None:
        session.note_activity(self._now)
        if self._scheduler.must_defer(session, data):
            self._scheduler.deferred_input.setdefault(session, []).append(data)
            self._update_reading(session)
        else:
            self._frame(session, data)

    def _frame_deferred_input(self) -> None:
        self._scheduler.new_share()
        for session in tuple(self._scheduler.deferred_input):
            if not self._scheduler.has_time():
                break
            chunks = self._scheduler.deferred_input.pop(session)
            self._run_for(session, self._frame, b"".join(chunks))

    def _frame(self, session: Session, data: bytes) -> None:
        """Split input into messages, and answer them. Only probes overtake requests that are already waiting."""
        session.framer.largest = largest_request(session)
        began_earlier = session.framer.pending > 0
        frames = session.framer.take(data)
        # A short piece of whole messages cannot be too deep, and leaves the depth at 0.
        if began_earlier or session.framer.pending or len(data) > MAX_DEPTH:
            session.nesting.check(data)
        if not session.frames:
            session.frames.extend(frames)
            self._answer_some(session, None)
            return
        awaits_disk = session in self._scheduler.awaiting_disk
        for frame in frames:
            if len(frame) <= PROBE_BYTES and _is_probe(message := decode(frame), may_be_barrier=not awaits_disk):
                self._handle(session, message)
            else:
                session.frames.append(frame)
        self._update_reading(session)

    def _serve_queue(self, queue: Queue) -> None:
        """Give the sessions in a queue their turns, for one share of time."""
        self._scheduler.new_share()
        for session in tuple(queue):
            if not is_writable(session):
                continue
            if not self._scheduler.may_serve(queue, self._now):
                break
            del queue[session]
            session.note_activity(self._now)
            self._run_for(session, self._answer_some, queue)

    def _answer_some(self, session: Session, from_queue: Queue | None) -> None:
        """Handle a session's requests while the scheduler allows it, and queue the session if more remain.

        `from_queue` is the queue in which the session has waited, or None if its requests have just arrived.
        """
        scheduler = self._scheduler
        self._busy[session] = None
        if scheduler.round and is_writable(session):
            self.flush(session)

        answered = 0
        while session.frames and session.closing is None:
            frame = session.frames[0]
            message = decode(frame) if len(frame) <= LARGE else None
            if self._must_wait_for_disk(session, message):
                scheduler.awaiting_disk[session] = None
                break
            queue = scheduler.queue_for(session, message)
            has_waited = queue is from_queue
            if not scheduler.may_answer(session, message, queue, self._now, has_waited=has_waited, answered=answered):
                queue[session] = None
                if message is not None and isinstance(frame, dict):
                    # A decoded request takes ten times as much memory.
                    session.frames[0] = encode(message)
                break

            session.frames.popleft()
            answered += 1
            if queue is scheduler.first_monitors:
                # The client's further monitors belong to this turn, and do not queue a second time.
                session.is_admitted = True
                from_queue = scheduler.later_monitors
            if message is None:
                self._handle_large(session, frame)
            else:
                self._handle(session, message)

        self._update_reading(session)
        if session.parked:
            self._blocked[session] = None
            self.plan(session)

    def _update_reading(self, session: Session) -> None:
        """Pause or resume reading from a session's socket."""
        should_read = self._scheduler.should_read(session)
        is_reading = session not in self._paused
        if should_read == is_reading:
            return
        if should_read:
            self._paused.discard(session)
        else:
            self._paused.add(session)
        self._effects.append((session.port, Reading(should_read)))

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

    def _retry(self, session: Session, databases: set[str] | None) -> None:
        """Retry the session's waiting transactions on `databases`, or on all databases if it is None."""
        parked, session.parked = session.parked, []
        for request in parked:
            if session.closing is not None or (databases is not None and request.database not in databases):
                session.parked.append(request)
            elif self.databases[request.database].stage is Stage.SYNCING and may_write(request.operations):
                session.parked.append(request._replace(due=max(request.due, self._now + RETRY_S)))
            else:
                run_transaction(self, session, request)
        if len(session.parked) < len(parked):
            self._has_output = True

    # Sessions

    def _open(self, port: int, event: Opened, now: float) -> None:
        probe_interval_s = default_probe_interval_s(event.peer)
        session = Session(port, event.peer, now, probe_interval_s, actor=Actor(event.client))
        self.sessions[port] = session
        if self.admit is not None:
            self.admit(session)
        self.plan(session)

    def disconnect(self, session: Session, reason: str) -> None:
        """End a session without an error. Its queued replies are still sent, but no further request is answered."""
        if session.closing is None:
            session.closing = reason
            session.orderly = True
        self._busy[session] = None
        self._has_output = True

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

    def _expire(self, session: Session, now: float) -> None:
        """Handle a session's timer: time out its waiting transactions, and probe or disconnect a silent client."""
        self._busy[session] = None
        self._retry(session, None)
        if (session in self._paused or session.download is not None) and not session.slow:
            # The client waits for the server, and a probe or its reply would wait too.
            session.note_activity(now)

        due = session.probe_due()
        if now < due:
            return
        # If the server itself is late, the reply may still be unread. The client then gets a second probe.
        if session.probed and (session.probed_again or now <= due + LATE_S):
            session.closing = f"no response to inactivity probe after {session.probe_interval_s:g} seconds"
        else:
            session.probed_again = session.probed
            session.probed = True
            session.probed_at = now
            self.send(session, Request("echo", [], "echo"))

    def _remove_monitors(self) -> None:
        while self._ended_monitors and self._scheduler.has_time():
            audience, watch = self._ended_monitors.popleft()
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
            self._ended_monitors.append((self.databases[watch.database].audience, watch))
        self._remove_monitors()

        self._scheduler.forget(session)
        self._blocked.pop(session, None)
        self._slow.pop(session, None)
        self._downloads.pop(session, None)
        self._paused.discard(session)
        for name, new_owner in self.locks.forget(session):
            self.notify_owner(name, new_owner)


def _failed(reply: HeldReply, error: OvsdbError) -> HeldReply:
    """The reply to a transaction whose group could not be synced."""
    has_failed = any(result is not None and "error" in result for result in reply.result)
    result = reply.result if has_failed else [*reply.result, error.to_json()]
    return reply._replace(result=result, commits=0)


def _count_rows(database: Database) -> int:
    return sum(len(data.rows) for data in database.tables.values())


def _is_probe(message: Message, *, may_be_barrier: bool) -> bool:
    """Whether a message is an inactivity probe or its reply.

    An `echo` with another id than upstream's may be a barrier, and so keeps its place. But it never waits for a disk.
    """
    if isinstance(message, Request) and message.method == "echo":
        return message.id == "echo" or not may_be_barrier
    return isinstance(message, Reply)


@dataclass(frozen=True, slots=True)
class _Listener:
    """Passes a database's commits to the server."""

    server: Server
    served: Served

    def __call__(self, committed: Committed) -> None:
        self.server.committed(self.served, committed)
