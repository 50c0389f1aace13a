"""Decides which client a database server serves next, so that no crowd of clients silences it.

In one iteration of the event loop, each of these gets one share of time (`core/budget.py`): new requests, each of the
three queues of waiting requests, the downloads, and the updates for a commit. So do long input and the removal of
monitors, if many clients come or go at once. A single transaction is never divided.

Updates are sent in rounds, in which each affected session has one turn. Requests wait while a round is unfinished, so
that updates cannot pile up. Probes are answered at once where possible, and waiting clients get keep-alives.

The scheduler only keeps the queues and makes the decisions. `server.py` does the work.
"""

from __future__ import annotations

from collections import deque

from pyovn.core.budget import Budget
from pyovn.core.machine import NEVER
from pyovn.ovsdb.bulk import LARGE
from pyovn.ovsdb.protocol.jsonrpc import Message, Reply, Request
from pyovn.ovsdb.serving.session import Session, is_local

SHARE_NS = 20_000_000
"""Longer than the switch's share, because a round of updates to many clients costs less for each commit if it carries
several.
"""

REQUESTS_A_TURN = 50
"""How many requests of one session are answered before the other sessions are served."""

MAX_OUTPUT_BYTES = 1024 * 1024
"""While more than this waits to be sent to a session, its next requests are not answered."""

MAX_DOWNLOADS = 16
"""A new remote client waits while this many downloads are in progress."""

DOWNLOAD_S = 5.0
"""A download counts towards `MAX_DOWNLOADS` only for this long, because it may be stuck."""

MAX_READ_AHEAD = 16
"""While a client waits for rows, up to this many further requests are read, because one may be a probe."""

SHORT_BYTES = 1024
"""Input of this size is split into messages even if the share of time is used up."""

KEEPALIVE_S = 2.0

MONITOR_METHODS = frozenset(("monitor", "monitor_cond", "monitor_cond_since", "monitor_cond_change"))

Queue = dict[Session, None]
"""An ordered set of sessions."""


def is_writable(session: Session) -> bool:
    """Whether the session can take more output."""
    return not session.slow and session.download is None


class Scheduler:
    """The sessions that wait for a server, and the time that is left for them.

    Each session with unanswered requests is in one of three queues, which its next request determines. `own_database`
    is the name of the `_Server` database. `downloads` belongs to the server, and has the start time of each download.
    """

    def __init__(self, own_database: str, downloads: dict[Session, float]) -> None:
        self._own_database = own_database
        self._downloads = downloads
        self.budget = Budget()
        self.budget.share_ns = SHARE_NS
        self._deadline: int | None = None
        """The end of the current share, or None if it has not begun."""

        self.first_monitors: Queue = {}
        """The new remote clients, which wait for their first monitor."""
        self.later_monitors: Queue = {}
        """The sessions that wait for a further monitor, or for other conditions."""
        self.other_requests: Queue = {}
        """The sessions whose next request is of any other kind."""
        self.awaiting_disk: Queue = {}
        """The sessions whose next request has to wait for a slow sync."""
        self.deferred_input: dict[Session, list[bytes]] = {}
        """Input for which there was no time when it arrived."""

        self.round: deque[Session] = deque()
        """The sessions that have not had their turn in the current round of updates."""
        self.next_round: Queue = {}
        """The sessions that a commit has reached since the current round began."""
        self.keepalive_at = NEVER

    def forget(self, session: Session) -> None:
        """Remove a session that has ended. If it is in the current round, the server skips it there."""
        for queue in (self.other_requests, self.later_monitors, self.first_monitors, self.next_round):
            queue.pop(session, None)
        self.awaiting_disk.pop(session, None)
        self.deferred_input.pop(session, None)

    # Time

    def new_share(self) -> None:
        """Let the next call of `has_time` begin a share."""
        self._deadline = None

    def has_time(self) -> bool:
        """Whether the current share has time left.

        A new share always has, so that work goes on however slow the machine is.
        """
        if self._deadline is None:
            self._deadline = self.budget.deadline()
            return True
        return not self.budget.has_passed(self._deadline)

    def has_work(self) -> bool:
        """Whether any work can be done at once, apart from admitting new clients."""
        if self.round or self.next_round or self.deferred_input:
            return True
        if self.other_requests and any(map(is_writable, self.other_requests)):
            return True
        if self.later_monitors and any(map(is_writable, self.later_monitors)):
            return True
        return bool(self._downloads) and not all(session.slow for session in self._downloads)

    def due(self, now: float) -> float:
        """The time of the next keep-alive, or of the next admission of a new client."""
        if self.first_monitors and any(map(is_writable, self.first_monitors)):
            return min(self.keepalive_at, self._admission_time(now))
        return self.keepalive_at

    def _admission_time(self, now: float) -> float:
        """The time from which another new client may start its download."""
        if len(self._downloads) < MAX_DOWNLOADS:
            return now
        start_times = list(self._downloads.values())
        return max(now, start_times[-MAX_DOWNLOADS] + DOWNLOAD_S)

    # Input

    def must_defer(self, session: Session, data: bytes) -> bool:
        """Whether input has to wait before it is split into messages."""
        if session in self.deferred_input:
            return True
        return len(data) > SHORT_BYTES and not self.has_time()

    def should_read(self, session: Session) -> bool:
        """Whether to take more input from a session.

        One with unanswered requests is read only if it waits for rows, which may take longer than its probe interval.
        """
        if session in self.deferred_input:
            return False
        frames = session.frames
        if not frames:
            return True
        if session in self.other_requests:
            return False
        return len(frames) < MAX_READ_AHEAD and sum(map(len, frames)) <= LARGE

    # Requests

    def occupied_queues(self) -> list[Queue]:
        """The queues in which requests wait, in the order in which they are served."""
        return [queue for queue in (self.other_requests, self.later_monitors, self.first_monitors) if queue]

    def queue_for(self, session: Session, message: Message | None) -> Queue:
        """The queue in which a message would wait. None stands for a large message that has not been decoded."""
        if not isinstance(message, Request) or message.method not in MONITOR_METHODS:
            return self.other_requests
        if message.params[:1] == [self._own_database]:
            return self.other_requests
        # An administrator's commands use the Unix socket, and must not wait behind the hosts.
        if session.is_admitted or is_local(session.peer):
            return self.later_monitors
        return self.first_monitors

    def may_serve(self, queue: Queue, now: float) -> bool:
        """Whether there is time for a request of the kind that waits in `queue`."""
        if self.round:
            return False
        if queue is self.first_monitors and self._admission_time(now) > now:
            return False
        return self.has_time()

    def may_answer(
        self, session: Session, message: Message | None, queue: Queue, now: float, *, has_waited: bool, answered: int
    ) -> bool:
        """Whether a session's next message is handled now, instead of waiting in `queue`.

        `has_waited` means that the session comes from that queue. `answered` counts its requests in this turn so far.
        """
        if answered >= REQUESTS_A_TURN or session.download is not None:
            return False
        if sum(map(len, session.out)) > MAX_OUTPUT_BYTES:
            return False

        if has_waited and not answered:
            return True
        if isinstance(message, Reply) or (isinstance(message, Request) and message.method == "echo"):
            return True

        # A request for a monitor must not overtake those that are waiting.
        is_next = has_waited or queue is self.other_requests or not queue
        return is_next and self.may_serve(queue, now)

    # Output

    def begin_round(self) -> None:
        self.round = deque(self.next_round)
        self.next_round = {}

    def plan_keepalives(self, now: float) -> None:
        """Run the keep-alive timer while any client waits."""
        queued = self.other_requests or self.later_monitors or self.first_monitors or self.awaiting_disk
        if queued or self.deferred_input or self._downloads:
            self.keepalive_at = min(self.keepalive_at, now + KEEPALIVE_S)
        else:
            self.keepalive_at = NEVER

    def take_keepalives(self) -> list[Session]:
        """Stop the keep-alive timer, and return the sessions that need a keep-alive."""
        self.keepalive_at = NEVER
        queued = [*self.other_requests, *self.later_monitors, *self.first_monitors, *self.awaiting_disk]
        waiting = dict.fromkeys([*queued, *self.deferred_input, *self._downloads])
        return [session for session in waiting if not session.slow]
