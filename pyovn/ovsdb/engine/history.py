"""The most recent commits, so that a slow or reconnecting client gets only the changes that it missed
(`monitor_cond_since`).

The history is bounded in commits, in changed rows, and in bytes, because it keeps the old versions of rows alive. A
client that reconnects too late gets a complete copy, and a client that lags too far gets the net changes.

If `History.kept` is false, the history serves only connected clients that lag behind. It then reports `NO_TRANSACTION`
as every commit's id, and is cleared when no client lags.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from itertools import compress
from operator import is_not
from sys import getsizeof
from typing import Any

from pyovn.ovsdb.change import Change
from pyovn.ovsdb.data.difference import set_changes
from pyovn.ovsdb.engine.database import Committed
from pyovn.ovsdb.row import columns_of

NO_TRANSACTION = "00000000-0000-0000-0000-000000000000"

MAX_COMMITS = 4000
"""One round of `nb_cfg` takes a commit for each host."""
MAX_CHANGES = 200_000
MIN_BYTES = 12_000_000
"""The history may always be this large. Beyond that, it may be as large as the database, whose download would then cost
less.
"""
ROW_BYTES = 400
"""The estimated size of a row without large values."""
LARGE_SET = 32
LARGE_TEXT = 1024
"""Sets and maps with this many elements, and strings of this length, count by their own size."""
CHECKPOINT_SHARE = 0.25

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
    count_rows: Callable[[], int] | None = None
    """Returns the number of rows in the database."""
    _sizes: deque[int] = field(default_factory=deque)
    """The estimated bytes of each commit. The newest commits may not have been measured yet."""
    _bytes: int = 0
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
        self.changes += len(committed.changes)
        if self.kept:
            self._measure()
        if trim:
            self.trim()

    def take_checkpoint(self) -> bool:
        """Whether it is time to send all clients the newest transaction id, because that of a client without updates is
        getting old.
        """
        if not self.kept or self._since_checkpoint < CHECKPOINT_SHARE:
            return False
        self._since_checkpoint = 0.0
        return True

    def trim(self) -> list[Committed]:
        """Drop the oldest commits beyond the limits, and return them."""
        self._measure()
        max_bytes = self._max_bytes()
        dropped = []
        while len(self.commits) > 1:
            if len(self.commits) <= MAX_COMMITS and self.changes <= MAX_CHANGES and self._bytes <= max_bytes:
                break
            oldest = self.commits.pop(0)
            self.positions.pop(oldest.transaction_id, None)
            self.changes -= len(oldest.changes)
            self._bytes -= self._sizes.popleft()
            self.start += 1
            dropped.append(oldest)
        return dropped

    def _measure(self) -> None:
        """Estimate the sizes of the new commits. A history that is not kept needs them only while a client lags."""
        while len(self._sizes) < len(self.commits):
            changes = self.commits[len(self._sizes)].changes
            size = _bytes_kept_alive(changes)
            self._sizes.append(size)
            self._bytes += size
            self._since_checkpoint += max(1 / MAX_COMMITS, len(changes) / MAX_CHANGES, size / self._max_bytes())

    def _max_bytes(self) -> int:
        # Counting the rows takes a step for each table, which a small history need not pay for.
        if self.count_rows is None or self._bytes < MIN_BYTES * CHECKPOINT_SHARE:
            return MIN_BYTES
        return max(MIN_BYTES, ROW_BYTES * self.count_rows())

    def forget(self) -> None:
        """Drop all commits, unless they are kept for reconnecting clients. Call this only when no client lags."""
        if not self.kept:
            self.start = self.end
            self.commits.clear()
            self.positions.clear()
            self._sizes.clear()
            self._bytes = 0
            self.changes = 0

    def after(self, transaction_id: str) -> int | None:
        """The position of the commit that follows `transaction_id`, or None if that transaction is no longer in the
        history.
        """
        return self.positions.get(transaction_id) if self.kept else None

    def id_for_clients(self, transaction_id: str) -> str:
        """The transaction id to send to clients: `transaction_id` if they can resume from it, otherwise
        `NO_TRANSACTION`.
        """
        return transaction_id if self.kept and transaction_id else NO_TRANSACTION

    def since(self, position: int) -> list[Committed]:
        """The commits from `position` on. That position must still be in the history."""
        assert position >= self.start
        return self.commits[position - self.start :]


def _bytes_kept_alive(changes: list[Change]) -> int:
    """Estimate the memory that a commit holds: a row for each change, and the large values that it has replaced or
    deleted.
    """
    sizes: dict[int, int] = {}  # By identity, because rows may share a value.
    for change in changes:
        if change.old is None:
            continue
        successors = None if change.new is None else columns_of(change.new)
        for position, before in enumerate(columns_of(change.old)):
            after = None if successors is None else successors[position]
            if before is not after and _is_large(before):
                sizes[id(before)] = _own_bytes(before, after)
    return ROW_BYTES * len(changes) + sum(sizes.values())


def _is_large(value: Any) -> bool:
    if isinstance(value, str):
        return len(value) >= LARGE_TEXT
    if isinstance(value, tuple):
        return len(value) >= LARGE_SET or any(map(_is_large, value))
    if isinstance(value, dict):
        return len(value) >= LARGE_SET or any(map(_is_large, value)) or any(map(_is_large, value.values()))
    return False


def _own_bytes(before: Any, after: Any) -> int:
    """The size of a large value, without the elements that it shares with its successor."""
    size = getsizeof(before)
    if isinstance(before, tuple):
        size += sum(map(getsizeof, _own_elements(before, after or ())))
    elif isinstance(before, dict):
        successors = after or {}
        is_replaced = list(map(is_not, before.values(), map(successors.get, before)))
        size += sum(map(getsizeof, compress(before, is_replaced)))
        size += sum(map(getsizeof, compress(before.values(), is_replaced)))
    return size


def _own_elements(before: tuple[Any, ...], after: tuple[Any, ...]) -> Iterable[Any]:
    """The elements of a set that its successor lacks.

    A mutation keeps the objects of the other elements, and an update keeps none.
    """
    if not _has_object(after, before[len(before) // 2]):
        return before
    removed, _ = set_changes(before, after)
    return removed


def _has_object(elements: tuple[Any, ...], element: Any) -> bool:
    """Whether a sorted set holds this very object."""
    position = bisect_left(elements, element)
    return position < len(elements) and elements[position] is element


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
