"""The server state that requests use: databases, sessions and locks.

`server.py` adds the connections, and `scheduler.py` the order in which they are served.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import Any, NamedTuple
from weakref import WeakValueDictionary

from pyovn.core.machine import Close, Reading
from pyovn.core.timer_queue import TimerQueue
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.engine.history import History
from pyovn.ovsdb.engine.lock import Locks
from pyovn.ovsdb.protocol import traffic
from pyovn.ovsdb.protocol.jsonrpc import Message, Notify, Reply, encode
from pyovn.ovsdb.serving.audience import Audience
from pyovn.ovsdb.serving.download import BATCH_ROWS, Download
from pyovn.ovsdb.serving.encodings import Encodings, joined
from pyovn.ovsdb.serving.monitor import View
from pyovn.ovsdb.serving.session import Session, flush_watches
from pyovn.ovsdb.storage.group_commit import GroupCommit, Stage

Forward = Callable[[list[Any], Callable[[Reply], None]], Callable[[], None] | None]
"""A function that forwards the parameters of a `transact` request to another server and calls back with the reply. It
may return a function that cancels the request.
"""


class HeldReply(NamedTuple):
    """The result of a transaction, which is sent after the updates for its commit."""

    session: Session
    ident: Any
    result: list[Any]
    commits: int
    """1 if the transaction has changed any row, and otherwise 0."""
    own_tables: Sequence[str]
    """The tables whose new rows the client has asked not to be sent."""


@dataclass(slots=True, eq=False)
class Served:
    """A database that the server offers to clients. For a relay, `forward` sends transactions to the source."""

    name: str
    database: Database
    history: History
    read_only: bool = False
    forward: Forward | None = None
    audience: Audience = field(default_factory=Audience)
    sibling: Served | None = None
    """The same database on another server of this process, whose clients `list_watched` reports too."""
    group: GroupCommit | None = None
    """The commits that wait for a sync, if the database has a file."""
    held: list[HeldReply] = field(default_factory=list)
    """The replies that wait for that sync, in the order of their transactions."""

    @property
    def stage(self) -> Stage:
        return Stage.IDLE if self.group is None else self.group.stage


class ServerState:
    """The databases, sessions and locks of a server."""

    def __init__(self, server_id: str, locks: Locks) -> None:
        self.server_id = server_id
        self.locks = locks
        self.databases: dict[str, Served] = {}
        self.awaited: set[str] = set()
        self.conditional = True
        self.sessions: dict[int, Session] = {}
        self.views: WeakValueDictionary[bytes, View] = WeakValueDictionary()
        self.convert: Callable[[Database, Any], None] | None = None
        self._busy: dict[Session, None] = {}
        """Sessions that may have output, in a deterministic order."""
        self._has_output = False
        """Whether output or a commit is pending that was not caused by client input. `due` then returns the current
        time, so that the event loop handles it at once.
        """
        self._effects: list[tuple[int, bytes | Close | Reading]] = []
        self._encodings = Encodings()
        self._downloads: dict[Session, float] = {}
        """The sessions that have a `download`, each with the time at which it began."""
        self._timers: TimerQueue[int] = TimerQueue()
        self._now = 0.0

    def send(self, session: Session, message: Message | bytes) -> None:
        """Queue a message for the session, encoding it if necessary."""
        data = message if isinstance(message, bytes) else encode(message)
        if traffic.is_logged():
            traffic.sent_encoded(session.peer, [data])
        session.out.append(data)
        self._busy[session] = None

    def send_rows(self, session: Session, start: bytes, download: Download, end: bytes) -> None:
        """Queue a message that has rows between `start` and `end`.

        If they are many, they are encoded while the client reads.
        """
        if traffic.is_logged():
            traffic.sent_encoded(session.peer, [start, *download.parts(Encodings()), end])
        parts = chain((start,), download.parts(self._encodings), (end,))
        self._busy[session] = None
        if download.rows <= BATCH_ROWS or session.download is not None:
            session.out.extend(parts)
            return
        self._release(session, session.out)
        session.download = parts
        self._downloads[session] = self._now

    def _release(self, session: Session, parts: list[bytes]) -> None:
        """Move `parts` to the effects."""
        for data in parts if len(parts) < 2 else joined(parts):
            self._effects.append((session.port, data))
        parts.clear()

    def send_after_updates(self, session: Session, reply: Reply) -> None:
        """Queue a reply from a relay's source server. It is sent after the monitor updates for all commits so far."""
        session.replies.append(reply)
        self._busy[session] = None
        self._has_output = True

    def reply_to_transaction(self, served: Served, reply: HeldReply, position: int) -> None:
        """Queue a transaction's updates, and then its result. `position` is that of its commit in the history."""
        session = reply.session
        # Omit the client's own rows from its update (see `own_rows`) only if this transaction committed. Otherwise
        # `position` will belong to another client's commit.
        if reply.own_tables and reply.commits:
            for watch in session.watches.values():
                if watch.database == served.name:
                    watch.omitted[position] = reply.own_tables
        self.flush(session)
        self.send(session, Reply(reply.ident, reply.result))

    def flush(self, session: Session) -> None:
        """Queue all monitor updates that the session has not been sent."""
        if session.watches:
            flush_watches(session, {name: served.history for name, served in self.databases.items()})
        self._busy[session] = None

    def plan(self, session: Session) -> None:
        """Reschedule the session, whose next deadline may have moved earlier."""
        self._timers.plan(session.port, session.due())

    def now(self) -> float:
        """The time of the latest event."""
        return self._now

    def holds(self, session: Session) -> Callable[[str], bool]:
        """A function that tells whether the session holds a lock."""
        return lambda name: self.locks.owner(name) is session

    def locks_of(self, port: int) -> tuple[list[str], list[str]]:
        """The names of the locks that the session numbered `port` holds, and of the locks that it waits for."""
        session = self.sessions.get(port)
        names = sorted(session.locks) if session is not None else []
        held = [name for name in names if self.locks.owner(name) is session]
        return held, [name for name in names if name not in held]

    def notify_owner(self, name: str, owner: object) -> None:
        """Notify a session that it now owns a lock, after the updates for the previous owner's commits."""
        if isinstance(owner, Session):
            self.flush(owner)
            self.send(owner, Notify("locked", [name]))

    def notify_stolen(self, name: str, robbed: object) -> None:
        """Notify a session that its lock was stolen."""
        if isinstance(robbed, Session):
            self.flush(robbed)
            self.send(robbed, Notify("stolen", [name]))
