"""The most recent commits, so that a slow or reconnecting client gets only the changes that it missed (`monitor_cond_since`).

The history is bounded. A client that reconnects too late gets a complete copy, and a client that lags too far gets the net changes.

If `History.kept` is false, the history serves only connected clients that lag behind. It then reports `NO_TRANSACTION` as every
commit's id, and is cleared when no client lags.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field

from pyovn.ovsdb.change import Change
from pyovn.ovsdb.engine.database import Committed

NO_TRANSACTION = "00000000-0000-0000-0000-000000000000"

MAX_COMMITS = 4000
"""One round of `nb_cfg` takes a commit for each host."""
MAX_CHANGES = 200_000

NetChanges = dict[tuple[str, str], Change]
"""The net changes of several commits, keyed by table and uuid."""


@dataclass(slots=True, eq=False)
class History:
    """The commits at positions `start` to `end` (exclusive). A commit's position is the number of commits before it."""

    kept: bool = True
    """Whether reconnecting clients may resume from this history (`monitor_cond_since`)."""
    start: int = 0
    commits: list[Committed] = field(default_factory=list)
    changes: int = 0
    positions: dict[str, int] = field(default_factory=dict)

    @property
    def end(self) -> int:
        """The position after the last commit."""
        return self.start + len(self.commits)

    def append(self, committed: Committed, *, trim: bool = True) -> None:
        """Append a commit. With `trim=False`, the caller must call `trim` itself."""
        self.commits.append(committed)
        self.positions[committed.transaction_id] = self.end
        self.changes += len(committed.changes)
        if trim:
            self.trim()

    def trim(self) -> list[Committed]:
        """Drop the oldest commits beyond the limits, and return them."""
        dropped = []
        while len(self.commits) > MAX_COMMITS or (self.changes > MAX_CHANGES and len(self.commits) > 1):
            oldest = self.commits.pop(0)
            self.positions.pop(oldest.transaction_id, None)
            self.changes -= len(oldest.changes)
            self.start += 1
            dropped.append(oldest)
        return dropped

    def forget(self) -> None:
        """Drop all commits, unless they are kept for reconnecting clients. Call this only when no client lags."""
        if not self.kept:
            self.start = self.end
            self.commits.clear()
            self.positions.clear()
            self.changes = 0

    def after(self, transaction_id: str) -> int | None:
        """The position of the commit that follows `transaction_id`, or None if that transaction is no longer in the history."""
        return self.positions.get(transaction_id) if self.kept else None

    def told(self, transaction_id: str) -> str:
        """The transaction id to send to clients: `transaction_id` if they can resume from it, otherwise `NO_TRANSACTION`."""
        return transaction_id if self.kept and transaction_id else NO_TRANSACTION

    def since(self, position: int) -> list[Committed]:
        """The commits from `position` on. That position must still be in the history."""
        assert position >= self.start
        return self.commits[position - self.start :]


def merged(commits: Iterable[Committed]) -> list[Change]:
    """The net changes of several commits: one per row, from its first to its last state."""
    net: NetChanges = {}
    merge(net, commits)
    return list(net.values())


def merge(net: NetChanges, commits: Iterable[Committed]) -> None:
    """Merge later commits into `net`. A row that was inserted and then deleted is dropped."""
    for committed in commits:
        add_to(net, committed.changes)


def add_to(net: NetChanges, changes: Iterable[Change]) -> None:
    """Like `merge`, for single changes."""
    for change in changes:
        key = (change.table.__table__, change.uuid)
        first = net.get(key)
        if first is None:
            net[key] = change
        elif first.old is change.new:
            del net[key]
        else:
            net[key] = first._replace(new=change.new)
