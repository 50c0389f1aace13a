"""One client of a database server: its monitors, locks, waiting transactions and output."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from pyovn.core.coverage import counter
from pyovn.core.machine import NEVER
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.engine.history import History, NetChanges, add_to
from pyovn.ovsdb.protocol import traffic
from pyovn.ovsdb.protocol.jsonrpc import Framer, Reply
from pyovn.ovsdb.protocol.nesting import Nesting
from pyovn.ovsdb.serving.monitor import CommitCache, View, unique_changes
from pyovn.ovsdb.serving.rbac import ANYBODY, Actor

UPDATES = counter("ovsdb_monitor_update")

LARGEST_REQUEST = 256 * 1024 * 1024
"""The maximum size of a client's message in bytes, unless `rights.largest_request` allows more."""

NOTIFICATION_END = b"]}"


@dataclass(slots=True, eq=False)
class Share:
    """The changes of one commit for one monitor.

    With `is_checkpoint`, the commit's id is sent even if no change is visible.
    """

    changes: list[list[Change]]
    transaction_id: str
    cache: CommitCache
    is_checkpoint: bool = False


@dataclass(slots=True, eq=False)
class Watch:
    """One monitor of a session: its JSON id, its `View`, and the position in the database's `History` up to which it
    has been sent updates.
    """

    ident: bytes
    database: str
    key: bytes
    view: View
    position: int
    missed: NetChanges = field(default_factory=dict)
    """The merged changes for this monitor from commits that the history has dropped while the client was slow."""
    shares: dict[int, Share] = field(default_factory=dict)
    """The changes not yet sent to this monitor, keyed by the commit's position in the history."""
    omitted: dict[int, Sequence[str]] = field(default_factory=dict)
    """For a commit of this client, the tables whose new rows are sent without contents (see `own_rows`). Keyed by the
    commit's position in the history.
    """

    def sum_up(self, end: int) -> None:
        """Merge the unsent changes of the commits before position `end` into `missed`."""
        while self.shares and (position := next(iter(self.shares))) < end:
            add_to(self.missed, unique_changes(self.shares.pop(position).changes))


class Parked(NamedTuple):
    """A transaction that is blocked by a `wait` operation.

    It arrived at time `since`, and its next timeout is at `due`.
    """

    ident: Any
    database: str
    operations: Sequence[Any]
    since: float
    due: float


@dataclass(slots=True, eq=False)
class Forwarded:
    """A transaction that a relay has forwarded to its source server. `cancel`, if set, cancels it on that server."""

    ident: Any
    cancel: Callable[[], None] | None = None


@dataclass(slots=True, eq=False)
class Session:
    """The state of one client connection.

    `active_at` is the time of the client's last activity, and a `probe_interval_s` of 0 disables probes. `orderly`
    means that the session is being closed without an error. `frames` queues the requests that wait to be handled.
    """

    port: int
    peer: str
    active_at: float
    probe_interval_s: float = 0.0
    read_only: bool = False
    actor: Actor = ANYBODY
    framer: Framer = field(default_factory=lambda: Framer(LARGEST_REQUEST))
    nesting: Nesting = field(default_factory=Nesting)
    frames: deque[bytes | Any] = field(default_factory=deque)
    watches: dict[bytes, Watch] = field(default_factory=dict)
    parked: list[Parked] = field(default_factory=list)
    locks: set[str] = field(default_factory=set)
    change_aware: bool = False
    probed: bool = False
    slow: bool = False
    out: list[bytes] = field(default_factory=list)
    closing: str | None = None
    orderly: bool = False
    probed_at: float = 0.0
    probed_again: bool = False
    forwarded: list[Forwarded] = field(default_factory=list)
    replies: list[Reply] = field(default_factory=list)
    """A relay source's replies to forwarded transactions. They are held until the updates that preceded them have been
    queued.
    """
    held_replies: int = 0
    """The number of its transactions whose replies wait for a sync."""
    own_tables: Sequence[str] = ()
    """The tables that `omit_own_rows` has named for the next transaction."""
    download: Iterator[bytes] | None = None
    """The remaining parts of a message with many rows. `out` is sent after them."""
    is_admitted: bool = False
    """Whether the session has had its turn among the new clients."""

    def note_activity(self, now: float) -> None:
        """Record that the client is alive."""
        self.active_at = now
        self.probed = False

    def probe_due(self) -> float:
        """The time to send an inactivity probe or, if one was sent, the deadline for its reply."""
        if not self.probe_interval_s:
            return NEVER
        since = self.probed_at if self.probed else self.active_at
        return since + self.probe_interval_s

    def due(self) -> float:
        """The session's next deadline: an inactivity probe or the timeout of a waiting transaction."""
        probe = self.probe_due()
        return min([probe, *[parked.due for parked in self.parked]]) if self.parked else probe


def is_local(peer: str) -> bool:
    """Whether a client uses a Unix socket."""
    return peer.startswith("unix")


def flush_watches(session: Session, histories: dict[str, History]) -> None:
    """Queue each monitor's pending updates.

    A client that has lagged beyond the history gets them merged into one update.
    """
    for watch in session.watches.values():
        history = histories[watch.database]
        if watch.missed:
            watch.sum_up(history.end)
            if update := watch.view.compose(watch.missed.values()):
                _queue(session, watch, history.id_for_clients(watch.view.database.last_transaction_id), [update])
            watch.missed.clear()
        for position, share in watch.shares.items():
            parts = watch.view.parts(share.changes, share.cache, watch.omitted.get(position, ()))
            if parts or share.is_checkpoint:
                _queue(session, watch, share.transaction_id, parts or [b"{}"])
        watch.shares.clear()
        watch.omitted.clear()
        watch.position = history.end


def _queue(session: Session, watch: Watch, transaction_id: str, parts: list[bytes]) -> None:
    UPDATES.count += 1
    start = notification_start(watch, transaction_id)
    if traffic.is_logged():
        traffic.sent_encoded(session.peer, [start, *parts, NOTIFICATION_END])
    session.out.append(start)
    session.out.extend(parts)
    session.out.append(NOTIFICATION_END)


def notification_start(watch: Watch, transaction_id: str) -> bytes:
    """The part of an update notification before its rows."""
    form = watch.view.form
    if form == "update3":
        return b'{"id":null,"method":"update3","params":[%b,"%b",' % (watch.ident, transaction_id.encode())
    return b'{"id":null,"method":"%b","params":[%b,' % (form.encode(), watch.ident)


def notification(watch: Watch, transaction_id: str, update: bytes) -> bytes:
    """An update notification in the monitor's format, encoded."""
    return notification_start(watch, transaction_id) + update + NOTIFICATION_END
