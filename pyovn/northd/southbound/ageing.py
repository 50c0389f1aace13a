"""Ageing of MAC_Binding and FDB rows: they are deleted after their router's or switch's threshold.

Chassis update the time stamps; queries compute when each row expires, and `Deadlines` knows which is next.
"""

from __future__ import annotations

from collections.abc import Iterator
from heapq import heapify, heappop, heappush
from typing import NamedTuple

from pyovn.northd.ageing import NEVER as NEVER_AGES
from pyovn.northd.ageing import Thresholds, parse_thresholds, threshold_of
from pyovn.northd.chassis_features import FDB_STAMPED, MAC_STAMPED, everywhere
from pyovn.northd.global_options import global_option
from pyovn.northd.settings import unsigned
from pyovn.northd.topology import router, switch
from pyovn.ovsdb.operation import Condition, Delete, by_uuid
from pyovn.ovsdb.row import Table
from pyovn.query import Difference, Engine, each, query
from pyovn.schemas import sb
from pyovn.schemas.nb_settings import GlobalOptions, RouterOptions, SwitchConfig

PAUSE_S = 5.0
"""The delay in seconds after a full batch of removals (`mac_binding_removal_limit`) before the next batch."""

LIMITS: dict[type[Table], str] = {
    sb.MACBinding: GlobalOptions.mac_binding_removal_limit,
    sb.FDB: GlobalOptions.fdb_removal_limit,
}
"""For each table, the NB_Global option that limits how many rows are deleted in one batch."""


class Deadline(NamedTuple):
    """When a row expires, in milliseconds of the wall clock."""

    at_ms: int
    row: str
    table: type[Table]
    timestamp: int


@query
def _of_neighbors(db: Engine, datapath: str) -> Thresholds:
    """The MAC_Binding ageing thresholds of a datapath's router."""
    binding = db.get(sb.DatapathBinding, datapath)
    facts = router(db, binding.nb_uuid) if binding and binding.nb_uuid else None
    return parse_thresholds(RouterOptions.mac_binding_age_threshold(facts.options)) if facts else NEVER_AGES


@query
def _of_macs(db: Engine, key: int) -> int:
    """The `fdb_age_threshold`, in seconds, of the switch with tunnel key `key`."""
    for ref in db.find(sb.DatapathBinding, "tunnel_key", key):
        binding = db.get(sb.DatapathBinding, ref)
        facts = switch(db, binding.nb_uuid) if binding and binding.nb_uuid else None
        if facts is not None:
            return unsigned(facts.other_config, SwitchConfig.fdb_age_threshold)
    return 0


def _neighbor(db: Engine, ref: str) -> Iterator[Deadline]:
    row = db.get(sb.MACBinding, ref)
    age_s = threshold_of(_of_neighbors(db, row.datapath), row.ip) if row and everywhere(db, MAC_STAMPED) else 0
    if row is not None and age_s:
        yield Deadline(row.timestamp + 1000 * age_s, ref, sb.MACBinding, row.timestamp)


def _mac(db: Engine, ref: str) -> Iterator[Deadline]:
    row = db.get(sb.FDB, ref)
    age_s = _of_macs(db, row.dp_key) if row and everywhere(db, FDB_STAMPED) else 0
    if row is not None and age_s:
        yield Deadline(row.timestamp + 1000 * age_s, ref, sb.FDB, row.timestamp)


DEADLINES = each((sb.MACBinding, _neighbor), (sb.FDB, _mac))
"""The deadlines of all MAC_Binding and FDB rows that are subject to ageing."""


class Deadlines:
    """The rows that will expire, ordered by deadline."""

    def __init__(self) -> None:
        self._waiting: set[Deadline] = set()
        self._heap: list[tuple[int, str, Deadline]] = []
        self._expired: dict[Deadline, None] = {}
        """Expired rows. Their deletion is resent until they are gone or their time stamp is renewed."""
        self._not_before_ms = 0
        """After a full batch, no row expires before this time."""

    def want(self, difference: Difference[Deadline]) -> None:
        """Apply added and withdrawn deadlines."""
        self._waiting.difference_update(difference.lost)
        for deadline in difference.lost:
            self._expired.pop(deadline, None)
        self._waiting.update(difference.gained)
        for deadline in difference.gained:
            heappush(self._heap, (deadline.at_ms, deadline.row, deadline))
        if len(self._heap) > 2 * len(self._waiting) + 64:
            self._heap = [(deadline.at_ms, deadline.row, deadline) for deadline in self._waiting]
            heapify(self._heap)

    def due_ms(self, wall_ms: int) -> int | None:
        """The Unix time in milliseconds at which the next row is due for deletion; None if no row ages.

        `wall_ms` is the time now.
        """
        # A clock that was set back must not lengthen the pause between two batches.
        self._not_before_ms = min(self._not_before_ms, wall_ms + int(1000 * PAUSE_S))
        while self._heap and self._heap[0][2] not in self._waiting:
            heappop(self._heap)
        return max(self._heap[0][0], self._not_before_ms) if self._heap else None

    def expired(self, db: Engine, wall_ms: int) -> list[Delete]:
        """The operations that delete expired rows, adding at most one new batch.

        A row that a chassis renews meanwhile is kept.
        """
        self._expired.update(dict.fromkeys(self._batch(db, wall_ms)))
        return [
            Delete(each.table, [*by_uuid(each.row), Condition("timestamp", "==", each.timestamp)])
            for each in self._expired
        ]

    def _batch(self, db: Engine, wall_ms: int) -> Iterator[Deadline]:
        gone: dict[type[Table], int] = {}
        while (due := self.due_ms(wall_ms)) is not None and due <= wall_ms:
            deadline = self._heap[0][2]
            limit = removal_limit(db, LIMITS[deadline.table])
            if limit and gone.get(deadline.table, 0) >= limit:
                self._not_before_ms = wall_ms + int(1000 * PAUSE_S)
                return
            gone[deadline.table] = gone.get(deadline.table, 0) + 1
            self._waiting.discard(deadline)
            yield deadline


def removal_limit(db: Engine, option: str) -> int:
    """The maximum number of rows to delete in one batch; 0 means unlimited."""
    return unsigned({option: global_option(db, option)}, option)
