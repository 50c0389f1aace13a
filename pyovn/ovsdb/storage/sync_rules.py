"""Says which commits a server syncs to disk before it acknowledges them."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from pyovn.ovsdb.change import Change, changed_columns
from pyovn.ovsdb.engine.database import Committed

SyncRule = Callable[[Committed], bool]

OPT_OUT = "PYOVN_NO_FSYNC"
"""The environment variable with which a test suite trades safety for speed."""


def never(committed: Committed) -> bool:
    """Only a transaction that asks for it with `"durable": true` is synced."""
    return False


def sync_rule(database: str, env: Mapping[str, str]) -> SyncRule:
    if env.get(OPT_OUT):
        return never
    return _of_southbound if database == "OVN_Southbound" else _always


def _always(committed: Committed) -> bool:
    return True


def _of_southbound(committed: Committed) -> bool:
    """`ovn-northd` and the hosts write nearly all of this database again after a loss."""
    return any(map(_is_by_operator, committed.changes))


def _is_by_operator(change: Change) -> bool:
    table = change.table.__table__
    if table == "Chassis":
        # An operator adds the remote chassis, and deletes the dead ones.
        return change.old is None or change.new is None
    if table == "SB_Global":
        return not {"connections", "ssl"}.isdisjoint(changed_columns(change))
    return table in ("Connection", "SSL")
