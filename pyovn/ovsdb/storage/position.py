"""How far a copy of a database has got, and which of several copies is the newest.

Time stamps do not order the members of a cluster: one that is cut off still compacts its file, and a former leader may
have logged entries that never commit. Raft's terms and indexes do.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from pyovn.ovsdb.storage.cluster_log import ClusterLog


class Position(NamedTuple):
    time_ms: int = 0
    """The time of the last committed record; 0 if it is not known."""
    cluster: str = ""
    """The id of the cluster; empty for a standalone database."""
    committed: int = 0
    """The index of the last entry that is known to be committed."""
    terms: tuple[int, ...] = ()
    """The terms of that entry and of all later ones."""

    def term_at(self, index: int) -> int | None:
        """The term of an entry from `committed` on; None if the log ends before it."""
        offset = index - self.committed
        return self.terms[offset] if offset < len(self.terms) else None


def position_in_cluster(log: ClusterLog, committed: int) -> Position:
    time_ms = 0
    terms = []
    for index, entry in log.entries.items():
        if index >= committed:
            terms.append(entry["term"])
        transaction = entry.get("data", (None, None))[1]
        if index <= committed and transaction and type(transaction.get("_date")) is int:
            time_ms = transaction["_date"]
    return Position(time_ms, log.header.get("cluster_id", ""), committed, tuple(terms))


def newest_member(members: Mapping[int, Position]) -> tuple[int, int]:
    """The key of the member of one cluster that has the newest log, and the highest index that any member knows to be
    committed.

    Logs that have an entry with the same index and term are equal up to it, so the chosen log has all committed
    entries. Of equal members, the first is chosen.
    """
    best_informed = max(members.values(), key=lambda position: position.committed)
    committed = best_informed.committed
    term = best_informed.term_at(committed)
    complete = [key for key, position in members.items() if position.term_at(committed) == term]

    def progress(key: int) -> tuple[tuple[int, ...], int, int]:
        position = members[key]
        return position.terms[-1:], position.committed + len(position.terms), position.committed

    return max(complete, key=progress), committed
