"""The `ConnectionRecords` of the Python datapath."""

from __future__ import annotations

from collections.abc import Collection
from itertools import islice

from pyovn.packet import connection_record
from pyovn.packet.connection_record import Events, Found, TableUsage
from pyovn.vswitch.conntrack import entry
from pyovn.vswitch.conntrack.copies import LASTING_STAGES, decode_key, encode_key, entry_of, progress_of, record_of
from pyovn.vswitch.conntrack.entry import TIMEOUTS, Conntrack
from pyovn.vswitch.datapath.interface import MAX_EVENTS, PAGE_RECORDS, READER_S, Page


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
                return Page(sorted(records), zone)
            for each in self._tracker.zones.get(zone, ()):
                if each.state in LASTING_STAGES and each.assured and each.expires > now:
                    records.append(record_of(each))
        # A set of entries has no fixed order, but a replay must send the same frames.
        return Page(sorted(records), 0)

    def events(self, position: int, now: float) -> tuple[Events, int]:
        tracker = self._tracker
        was_read = now < tracker.changes_read_until
        tracker.changes_read_until = now + READER_S
        unread = tracker.change_count - position
        if not was_read or not 0 <= unread <= len(tracker.changes):
            return Events(are_lost=True), tracker.change_count

        while len(tracker.changes) > unread:
            tracker.changes.popleft()
        changes = list(islice(tracker.changes, MAX_EVENTS))
        keys = [encode_key(key) for key, _ in changes]
        return Events(keys, bytes(has_ended for _, has_ended in changes)), position + len(changes)

    def usage(self) -> TableUsage:
        return TableUsage(len(self._tracker.by_key) // 2, self._tracker.max_connections)

    def find(self, key: bytes, now: float) -> Found | None:
        found = entry.find(self._tracker, decode_key(key), now)
        if found is None:
            return None
        progress = progress_of(found.state, is_replied=found.replied, is_assured=found.assured)
        has_numbers = found.tcp is not None and any(side.window for side in found.tcp.sides)
        return Found(record_of(found), progress, has_numbers)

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
        entry.note_change(tracker, new, new.state, new.state)
        return True

    def renew(self, record: bytes, timeout_s: int, now: float) -> None:
        found = self._tracker.by_key[decode_key(connection_record.key_of(record))]
        own_s = self._tracker.policies.get(found.original.zone, TIMEOUTS)[found.state]
        found.expires = now + (timeout_s or own_s)

    def remove(self, record: bytes, now: float) -> None:
        entry.remove(self._tracker, self._tracker.by_key[decode_key(connection_record.key_of(record))])
