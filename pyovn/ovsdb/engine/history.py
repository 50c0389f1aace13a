"""The most recent commits, so that a slow or reconnecting client gets only the changes that it missed (`monitor_cond_since`).

The history is bounded. A client that reconnects too late gets a complete copy, and a client that lags too far gets the net changes.

If `History.kept` is false, the history serves only connected clients that lag behind. It then reports `NO_TRANSACTION` as every
commit's id, and is cleared when no client lags.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass, field

from pyovn.ovsdb.change import Change
from pyovn.ovsdb.engine.database import Committed
from pyovn.ovsdb.row import columns_of

NO_TRANSACTION = "00000000-0000-0000-0000-000000000000"

MAX_COMMITS = 4000
"""One round of `nb_cfg` takes a commit for each host."""
MAX_CHANGES = 200_000
CHECKPOINT_SHARE = 0.25
ELEMENTS_A_ROW = 32
"""A commit keeps the old versions of large sets alive. This many of their elements count as one change."""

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
    _weights: deque[int] = field(default_factory=deque)
    """What each commit has added to `changes`."""
    _since_checkpoint: float = 0.0
    """The share of the limits that commits have used since `take_checkpoint` last returned True."""

    @property
    def end(self) -> int:
        """The position after the last commit."""
        return self.start + len(self.commits)

    def append(self, committed: Committed, *, trim: bool = True) -> None:
        """Append a commit. With `trim=False`, the caller must call `trim` itself."""
        self.commits.append(committed)
        self.positions[committed.transaction_id] = self.end
        weight = len(committed.changes) + (_replaced_elements(committed.changes) // ELEMENTS_A_ROW if self.kept else 0)
        self._weights.append(weight)
        self.changes += weight
        self._since_checkpoint += max(1 / MAX_COMMITS, weight / MAX_CHANGES)
        if trim:
            self.trim()

    def take_checkpoint(self) -> bool:
        """Whether it is time to send all clients the newest transaction id, because that of a client without updates is getting old."""
        if not self.kept or self._since_checkpoint < CHECKPOINT_SHARE:
            return False
        self._since_checkpoint = 0.0
        return True

    def trim(self) -> list[Committed]:
        """Drop the oldest commits beyond the limits, and return them."""
        dropped = []
        while len(self.commits) > MAX_COMMITS or (self.changes > MAX_CHANGES and len(self.commits) > 1):
            oldest = self.commits.pop(0)
            self.positions.pop(oldest.transaction_id, None)
            self.changes -= self._weights.popleft() if self._weights else len(oldest.changes)
            self.start += 1
            dropped.append(oldest)
        return dropped

    def forget(self) -> None:
        """Drop all commits, unless they are kept for reconnecting clients. Call this only when no client lags."""
        if not self.kept:
            self.start = self.end
            self.commits.clear()
            self.positions.clear()
            self._weights.clear()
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


def _replaced_elements(changes: Iterable[Change]) -> int:
    """The total size of the large sets and maps that changes have replaced. Rows may share them."""
    sizes: dict[int, int] = {}
    for _, _, old, new in changes:
        if old is None or new is None:
            continue
        for before, after in zip(columns_of(old), columns_of(new)):
            if before is not after and isinstance(before, (tuple, dict)) and len(before) >= ELEMENTS_A_ROW:
                sizes[id(before)] = len(before)
    return sum(sizes.values())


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
