"""Finds the lasting connections of the zones for which this host is active, by comparing scans of its table."""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from pyovn.controller.copying.table import Scanned
from pyovn.core.machine import NEVER
from pyovn.packet.connection_record import zone_of

INTERVAL_S = 2.0
"""The shortest pause between two scans. A large table has longer ones, which bounds their share of the CPU."""


class Changes(NamedTuple):
    """The result of one scan, by the number of the zone."""

    begun: dict[int, list[bytes]]
    ended: dict[int, list[bytes]]
    first_scanned: set[int]


def _by_zone(records: Collection[bytes]) -> dict[int, list[bytes]]:
    found: dict[int, list[bytes]] = {}
    for record in sorted(records):
        found.setdefault(zone_of(record), []).append(record)
    return found


class Scans:
    """A connection lasts when two scans in a row have seen it. In a zone's first scan, all do."""

    def __init__(self) -> None:
        self.lasting: dict[int, set[bytes]] = {}
        """The lasting connections of each zone that has been scanned."""
        self.zones: frozenset[int] = frozenset()
        """The zones of the scan that is under way; empty between scans."""
        self._wanted: set[int] = set()
        self._inherited: dict[int, set[bytes]] = {}
        """The copies that this host has taken over, for the zones that have not yet been scanned."""
        self._dropped: set[int] = set()
        """The zones that were dropped during this scan."""
        self._all_lasting: set[bytes] = set()
        self._young: set[bytes] = set()
        self._unseen: set[bytes] = set()
        self._fresh: set[bytes] = set()
        self._examined = 0
        self._starts_at = 0.0

    def add(self, zone: int, inherited: set[bytes]) -> None:
        self._wanted.add(zone)
        self._inherited[zone] = inherited

    def drop(self, zone: int) -> set[bytes]:
        """Stop scanning a zone; returns its lasting connections."""
        self._wanted.discard(zone)
        self._dropped.add(zone)
        records = self.lasting.pop(zone, set())
        self._all_lasting -= records
        return records | self._inherited.pop(zone, set())

    def due(self) -> float:
        """The time at which the table should read the next part."""
        if self.zones:
            return 0.0
        return self._starts_at if self._wanted else NEVER

    def begin(self) -> None:
        self.zones = frozenset(self._wanted)
        self._dropped = set()
        self._unseen = self._all_lasting.copy()
        self._fresh = set()
        self._examined = 0

    def receive(self, part: Scanned, now: float, cost_s: float) -> Changes | None:
        """Take a part of the scan; returns the changes after its last part."""
        records = set(part.records)
        self._unseen -= records
        self._fresh |= records - self._all_lasting
        self._examined += part.examined
        if not part.is_last:
            return None
        self._starts_at = now + max(INTERVAL_S, self._examined * cost_s)
        return self._finish()

    def _finish(self) -> Changes:
        scanned = self.zones - self._dropped
        first_scanned = set(scanned - self.lasting.keys())
        self.zones = frozenset()

        begun = self._fresh & self._young
        if first_scanned:
            begun.update(record for record in self._fresh if zone_of(record) in first_scanned)
        self._young = self._fresh - begun

        changes = Changes({}, {}, first_scanned)
        for zone in first_scanned:
            self.lasting[zone] = set()
            del self._inherited[zone]
        for zone, records in _by_zone(self._unseen).items():
            if zone in scanned:
                self.lasting[zone].difference_update(records)
                self._all_lasting.difference_update(records)
                changes.ended[zone] = records
        for zone, records in _by_zone(begun).items():
            if zone in scanned:
                self.lasting[zone].update(records)
                self._all_lasting.update(records)
                changes.begun[zone] = records
        self._unseen = set()
        self._fresh = set()
        return changes
