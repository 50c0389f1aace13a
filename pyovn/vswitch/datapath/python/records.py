"""The `ConnectionRecords` of the Python datapath."""

from __future__ import annotations

from collections.abc import Collection

from pyovn.packet import connection_record
from pyovn.vswitch.conntrack import entry
from pyovn.vswitch.conntrack.copies import LASTING_STAGES, entry_of, key_of, record_of
from pyovn.vswitch.conntrack.entry import Conntrack, CtEntry
from pyovn.vswitch.datapath.interface import PAGE_RECORDS, Page


class UserspaceRecords:
    def __init__(self, tracker: Conntrack) -> None:
        self._tracker = tracker

    def lasting(self, zones: Collection[bytes], position: int, now: float) -> Page:
        """A position is the number of the next zone."""
        records: list[bytes] = []
        for zone in sorted(map(int.from_bytes, zones)):
            if zone < position:
                continue
            if len(records) >= PAGE_RECORDS:
                return Page(records, zone)
            for each in self._tracker.zones.get(zone, ()):
                if each.state in LASTING_STAGES and each.assured and each.expires > now:
                    records.append(record_of(each))
        # A set of entries has no fixed order, but a replay must send the same frames.
        return Page(sorted(records), 0)

    def add(self, record: bytes, timeout_s: int, now: float) -> bool:
        tracker = self._tracker
        new = entry_of(record, now, timeout_s)
        zone = new.original.zone
        limit = tracker.limits.get(zone, tracker.default_limit)
        if limit and len(tracker.zones.get(zone, ())) >= limit:
            return False
        if not entry.has_share(tracker, new.original):
            return False
        if entry.find(tracker, new.original, now) or entry.find(tracker, new.reply, now):
            return False
        entry.add(tracker, new, now)
        return True

    def renew(self, record: bytes, timeout_s: int, now: float) -> bool:
        found = self._find(record, now)
        if found is None:
            return False
        found.expires = now + timeout_s
        return True

    def remove(self, record: bytes, now: float) -> None:
        if found := self._find(record, now):
            entry.remove(self._tracker, found)

    def _find(self, record: bytes, now: float) -> CtEntry | None:
        found = entry.find(self._tracker, key_of(connection_record.parse(record).original), now)
        if found is None or found.state not in LASTING_STAGES or record_of(found) != record:
            return None
        return found
