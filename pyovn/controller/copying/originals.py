"""Knows the lasting connections of the zones for which this host is active.

It polls the table's events, and looks a new connection up one poll later. For example, a download begins at 0.1 s, its
event is read at 0.4 s, and the look-up at 0.8 s finds it established. A request that has ended by then costs little.

A scan of the table finds what no event has told: at the start, after events were lost, and now and then.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from heapq import heappop, heappush
from itertools import filterfalse
from typing import NamedTuple

from pyovn.controller.copying.table import Polled, Scanned, Table
from pyovn.core.machine import NEVER
from pyovn.packet.connection_record import ZONE, Events, Found, Progress, key_of, protocol_of, zone_of
from pyovn.packet.flow import UDP

POLL_S = 0.4
"""A connection is copied within two polls."""
STANDBY_POLL_S = 2.0
"""Without an active zone, a poll only shows how full the table is."""
HURRIED_POLL_S = 0.05
STREAM_S = 3.2
"""The age at which a UDP connection is first looked up. No table takes it for a stream before 2 s."""
BACKOFF = 3
LAST_PAUSE_S = 30.0
"""A connection that is not lasting yet is looked up again, after pauses that grow by `BACKOFF` up to this."""
KEYS_A_TURN = 512
"""Each look-up costs a turn of the whole controller. Its reply must fit into one OpenFlow message."""
EVENTS_A_POLL = 12_000
MAX_YOUNG = 100_000
"""These two bound the time and the memory that a flood takes. Beyond them, scans find the connections."""
REST_S = 2.0
"""The shortest pause between two scans. A large table has longer ones, which bounds their share of the CPU."""
ROUTINE = 30
"""Without lost events, the pauses are this many times longer."""


@dataclass(slots=True)
class Changes:
    """What has become known of one zone. An ended connection comes first, because a new one may have its tuple."""

    ended: list[bytes] = field(default_factory=list)
    begun: list[bytes] = field(default_factory=list)
    answered: list[bytes] = field(default_factory=list)
    """The connections that have had a reply, but are not lasting yet. Only a move makes them count."""


class _Lookups(NamedTuple):
    due: float
    pause_s: float
    """The wait before the next look-up, for the connections that are not lasting yet."""
    keys: list[bytes]


class Originals:
    def __init__(self) -> None:
        self.lasting: dict[int, dict[bytes, bytes]] = {}
        """For each zone, the records by their keys."""
        self.unscanned: set[int] = set()
        """The zones whose records may be incomplete, because no scan has read them yet."""
        self.leaving: set[int] = set()
        """The zones whose routers move away. Their connections are looked up at once."""
        self.hurries = False
        """Whether a move is near. All zones are then treated like leaving ones, and polled often."""
        self._changes: dict[int, Changes] = {}
        self._young: set[bytes] = set()
        """The keys that await a look-up."""
        self._lookups: list[_Lookups] = []
        self._asked = _Lookups(0.0, 0.0, [])

        self._polls_at = 0.0
        self._events_read = 0
        self._owes_poll = False
        self._owes_scan = False
        """What `catch_up` waits for."""

        self._are_events_lost = False
        self._scanned: set[int] | None = None
        """The zones of the scan that is under way."""
        self._unseen: set[bytes] = set()
        """The records that were known when it began, and that nothing has confirmed or replaced since."""
        self._examined = 0
        self._scanned_at = -NEVER
        self._rest_s = REST_S

    def add(self, zone: int, inherited: Iterable[bytes]) -> None:
        self.lasting[zone] = {key_of(record): record for record in inherited}
        self.unscanned.add(zone)
        self.poll_now()

    def drop(self, zone: int) -> Collection[bytes]:
        """Stop following a zone; returns its lasting connections."""
        self.unscanned.discard(zone)
        self.leaving.discard(zone)
        self._changes.pop(zone, None)
        if self._scanned is not None:
            self._scanned.discard(zone)
        return self.lasting.pop(zone).values()

    def resume(self) -> None:
        """Go on after a time without polls, in which the records may have become outdated."""
        self.unscanned.update(self.lasting)
        if self._scanned is not None:
            self._scanned.clear()
        self.poll_now()

    def take_changes(self) -> dict[int, Changes]:
        changes, self._changes = self._changes, {}
        return changes

    def poll_now(self) -> None:
        self._polls_at = 0.0

    def catch_up(self) -> None:
        """Find all connections that the urgent zones have now. The table must not be busy."""
        self._owes_poll = True
        self.poll_now()

    def _is_urgent(self, zone: int) -> bool:
        return zone in self.leaving or (self.hurries and zone in self.lasting)

    @property
    def _poll_s(self) -> float:
        if self.hurries:
            return HURRIED_POLL_S
        return POLL_S if self.lasting else STANDBY_POLL_S

    @property
    def has_caught_up(self) -> bool:
        is_scanning = self._owes_scan or self._scanned is not None
        is_looking_up = bool(self._asked.keys or (self._lookups and not self._lookups[0].due))
        return not (self._owes_poll or is_scanning or is_looking_up)

    # Requests to the table

    def due(self) -> float:
        return min(self._polls_at, self._lookups[0].due if self._lookups else NEVER, self._scan_due())

    def _scan_due(self) -> float:
        if self._scanned is not None or self._owes_scan:
            return 0.0
        is_needed = self._are_events_lost or self.unscanned
        if not self.lasting or (self.hurries and not is_needed):
            return NEVER
        return self._scanned_at + self._rest_s * (1 if is_needed else ROUTINE)

    def follow_events(self, table: Table, now: float) -> bool:
        """Begin a poll or a look-up, if one is due; returns whether it was."""
        if self._polls_at <= now:
            table.poll()
            return True
        while self._lookups and self._lookups[0].due <= now:
            _, pause_s, waiting = self._lookups[0]
            keys = [key for key in waiting[-KEYS_A_TURN:] if key in self._young]
            del waiting[-KEYS_A_TURN:]
            if not waiting:
                heappop(self._lookups)
            if keys:
                self._asked = _Lookups(now, pause_s, keys)
                table.look_up(keys)
                return True
        return False

    def scan(self, table: Table, now: float) -> bool:
        """Begin to read the next part of the table, if that is due; returns whether it was."""
        if self._scan_due() > now:
            return False
        if self._scanned is None:
            self._scanned = set(self.lasting)
            self._unseen = {record for known in self.lasting.values() for record in known.values()}
            self._examined = 0
            self._are_events_lost = self._owes_scan = False
        table.scan(self._scanned)
        return True

    # Their results

    def note_poll(self, polled: Polled, now: float) -> None:
        self._note_events(polled.events, now)
        self._events_read += len(polled.events.keys) + 1
        if polled.has_more and self._events_read < EVENTS_A_POLL:
            return
        self._events_read = 0
        self._polls_at = now + self._poll_s

        if self._owes_poll:
            self._owes_poll = False
            is_incomplete = self._are_events_lost or polled.has_more or not self.unscanned.isdisjoint(self.leaving)
            self._owes_scan |= is_incomplete and bool(self.lasting)
            self._plan(0.0, POLL_S, sorted(key for key in self._young if self._is_urgent(zone_of(key))))

    def _note_events(self, events: Events, now: float) -> None:
        self._are_events_lost |= events.are_lost
        young = self._young
        at_once, soon, later = [], [], []
        for key, has_ended in zip(events.keys, events.ended):
            zone = int.from_bytes(key[ZONE])
            known = self.lasting.get(zone)
            if known is None:
                continue
            if has_ended and key not in known:
                young.discard(key)
                continue
            if key in known or self._is_urgent(zone):
                at_once.append(key)
            elif len(young) >= MAX_YOUNG:
                self._are_events_lost = True
                continue
            elif protocol_of(key) == UDP and key not in young:
                later.append(key)
            else:
                soon.append(key)
            young.add(key)
        self._plan(0.0, POLL_S, at_once)
        self._plan(now + POLL_S, POLL_S, soon)
        self._plan(now + STREAM_S, STREAM_S, later)

    def _plan(self, due: float, pause_s: float, keys: list[bytes]) -> None:
        if keys:
            heappush(self._lookups, _Lookups(due, pause_s, list(dict.fromkeys(keys))))

    def note_lookup(self, entries: Iterable[Found], now: float) -> None:
        _, pause_s, keys = self._asked
        self._asked = _Lookups(0.0, 0.0, [])
        by_key = {key_of(found.record): found for found in entries}
        again = []
        for key in keys:
            found = by_key.get(key)
            progress = Progress.CLOSED if found is None else found.progress
            self._set(key, found.record if found and progress is Progress.LASTING else None)
            if found and progress is Progress.ANSWERED and self._is_urgent(zone_of(key)):
                self._changes_of(zone_of(key)).answered.append(found.record)
            if progress < Progress.LASTING and pause_s <= LAST_PAUSE_S and zone_of(key) in self.lasting:
                again.append(key)
            else:
                self._young.discard(key)
        self._plan(now + pause_s, pause_s * BACKOFF, again)

    def note_scan(self, part: Scanned, now: float, cost_s: float) -> Collection[int]:
        """Returns the zones whose first scan has ended."""
        assert self._scanned is not None
        for record in filterfalse(self._unseen.__contains__, part.records):
            self._set(key_of(record), record)
        self._unseen.difference_update(part.records)
        self._examined += part.examined
        if not part.is_last:
            return ()

        for record in sorted(self._unseen):
            if zone_of(record) in self._scanned:
                self._set(key_of(record), None)
        first_scanned = sorted(self.unscanned & self._scanned)
        self.unscanned -= self._scanned
        self._scanned = None
        self._unseen = set()
        self._scanned_at = now
        self._rest_s = max(REST_S, self._examined * cost_s)
        return first_scanned

    def _set(self, key: bytes, record: bytes | None) -> None:
        """Note the lasting connection that has a key now."""
        zone = zone_of(key)
        known = self.lasting.get(zone)
        if known is None:
            return
        before = known.get(key)
        self._unseen.discard(before)
        if before == record:
            return
        changes = self._changes_of(zone)
        if before is not None:
            del known[key]
            changes.ended.append(before)
        if record is not None:
            known[key] = record
            changes.begun.append(record)

    def _changes_of(self, zone: int) -> Changes:
        if zone not in self._changes:
            self._changes[zone] = Changes()
        return self._changes[zone]
