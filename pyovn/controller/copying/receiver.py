"""The next gateway's side: it keeps copies of the active gateways' connections in its table.

The table also serves this host's own routers and VMs. So copies get only the room that these leave, less a reserve, and
are removed when these grow. The active gateway is told how many copies are missing.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass, field
from itertools import islice
from typing import NamedTuple

from pyovn.controller.copying.items import Item, Kind
from pyovn.controller.copying.table import WRITES_A_TURN, Writes
from pyovn.controller.copying.zones import Zone
from pyovn.core.timer_queue import TimerQueue
from pyovn.packet import connection_record
from pyovn.packet.connection_record import OWN_TIMEOUT, Change, TableUsage

LEASE_S = 600
RENEWAL_S = 240.0
GRACE_S = 10.0
"""How long a gateway keeps its copies when it is no longer next. During a failover, its role can change twice."""
RETRY_S = 5.0
"""The first pause before a copy is tried again, if another entry was in its way. It doubles until the next renewal."""
FILL = 0.70
"""Copies are added while the table is emptier than this."""
OVERFILL = 0.75
"""Above this, copies are removed. Up to here, pyovn's datapaths refuse no connection, whoever has the entries."""
MAX_COPIES = 2_000_000
"""The number of copies in all zones. It bounds the memory that a broken peer can take."""


@dataclass(slots=True, eq=False)
class _Copies:
    """The copies of one zone."""

    zone: Zone
    records: set[bytes] = field(default_factory=set)
    absent: set[bytes] = field(default_factory=set)
    """Those of the `records` that the table lacks: they wait for their write or for room, or were refused."""
    dropped: int = 0
    """The number of records since the last snapshot that were beyond a limit."""
    reported: int = 0
    """The number of missing copies that the source knows of."""
    retry_s: float = RETRY_S
    source: str | None = None
    """The gateway at which this host has subscribed."""
    unconfirmed: set[bytes] | None = None
    """While a snapshot arrives, the copies that it has not had so far."""
    is_complete: bool = False


class _Snapshot(NamedTuple):
    """A snapshot that has ended, but whose records are not all written yet."""

    last_write: int
    copies: _Copies
    source: str
    is_retried: bool = False


class Receiver:
    def __init__(self, writes: Writes, urgent_writes: Writes, send: Callable[[str, Item], None]) -> None:
        self.count = 0
        """The number of records in all zones."""
        self.refused = 0
        """The number of records that were invalid, beyond a limit, or in conflict with another entry."""
        self._writes = writes
        self._urgent_writes = urgent_writes
        self._send = send
        self._zones: dict[bytes, _Copies] = {}
        self._by_number: dict[int, _Copies] = {}
        self._renewals: TimerQueue[bytes] = TimerQueue()
        self._retries: TimerQueue[bytes] = TimerQueue()
        self._unwritten: deque[_Snapshot] = deque()
        self._unreported: dict[_Copies, None] = {}
        """The zones whose number of missing copies may have changed."""
        self._room = 0
        self._has_taken_room = False
        """Whether `_room` is an estimate. The table may have had some of the copies already."""
        self._has_lacked_room = False

    @property
    def in_table(self) -> int:
        """The number of copies that the table has."""
        return self.count - sum(len(copies.absent) for copies in self._zones.values())

    def follow(self, zone: Zone, now: float, former_originals: Collection[bytes] = ()) -> None:
        """Keep copies for a zone, from the source that its role names.

        The connections that this host has served until now count as copies. So they stay until the new active gateway
        has said which of them it has. If it will not say so, they get a last lease, and earlier copies end soon.
        """
        copies = self._zones.get(zone.id)
        needed_copies = copies is not None and copies.zone.role.needs_copies
        if copies is None:
            copies = self._zones[zone.id] = self._by_number[zone.number] = _Copies(zone, set(former_originals))
            self.count += len(copies.records)
        copies.zone = zone

        if zone.role.needs_copies:
            # Adding them again drops their sequence numbers.
            self._writes.append(Change.ADD, former_originals, LEASE_S)
            if not needed_copies:
                self._renewals.plan(zone.id, now + RENEWAL_S)
        elif former_originals:
            self._writes.append(Change.RENEW, former_originals, LEASE_S)
            self._renewals.plan(zone.id, now + LEASE_S)
        elif needed_copies:
            self._renewals.plan(zone.id, now + GRACE_S)

        if copies.source != zone.role.source:
            self._unsubscribe(copies)
            self._subscribe(copies)

    def _release(self, zone: Zone) -> _Copies:
        copies = self._zones.pop(zone.id)
        del self._by_number[zone.number]
        self._renewals.forget(zone.id)
        self._retries.forget(zone.id)
        self.count -= len(copies.records)
        return copies

    def forget(self, zone: Zone) -> None:
        """Stop keeping a zone's copies. They stay in the table until their lease ends."""
        self._unsubscribe(self._release(zone))

    def take_over(self, zone: Zone) -> tuple[set[bytes], set[bytes], str | None]:
        """Make a zone's copies ordinary connections.

        Returns them, those that the table lacks, and their source. The caller ends that subscription.
        """
        copies = self._release(zone)
        self._writes.append(Change.RENEW, copies.records, OWN_TIMEOUT)
        source, copies.source = copies.source, None
        return copies.records, copies.absent, source

    def subscribe_again(self, peer: str) -> None:
        """Repeat the subscriptions at a peer, whose stream has begun anew."""
        for copies in self._zones.values():
            if copies.source == peer:
                self._subscribe(copies)

    def _subscribe(self, copies: _Copies) -> None:
        copies.source = copies.zone.role.source
        copies.unconfirmed = None
        copies.is_complete = False
        copies.reported = 0
        if copies.source is not None:
            self._send(copies.source, Item(Kind.SUBSCRIBE, copies.zone.id))

    def _unsubscribe(self, copies: _Copies) -> None:
        if copies.source is not None:
            self._send(copies.source, Item(Kind.UNSUBSCRIBE, copies.zone.id))
            copies.source = None

    def receive(self, peer: str, item: Item) -> None:
        """Handle an item, if its peer is the active gateway of its zone."""
        copies = self._zones.get(item.zone)
        if copies is None or copies.source != peer:
            return
        records = [connection_record.with_zone(portable, copies.zone.number) for portable in item.records]
        if item.kind is Kind.BEGIN:
            copies.unconfirmed = copies.records.copy()
            copies.is_complete = False
            copies.dropped = copies.reported = 0
        elif item.kind is Kind.ADD:
            self._add(copies, records)
        elif item.kind is Kind.REMOVE:
            self._remove(copies, records)
        elif item.kind is Kind.END and copies.unconfirmed is not None:
            self._end_snapshot(copies, peer)
        self._unreported[copies] = None

    def _add(self, copies: _Copies, records: Iterable[bytes]) -> None:
        limit = copies.zone.limit or MAX_COPIES
        added = []
        for record in records:
            if copies.unconfirmed:
                copies.unconfirmed.discard(record)
            if record not in copies.records:
                has_room = len(copies.records) - len(copies.unconfirmed or ()) < limit and self.count < MAX_COPIES
                if not (has_room and connection_record.is_valid(record)):
                    self.refused += 1
                    copies.dropped += 1
                    continue
                copies.records.add(record)
                copies.absent.add(record)
                self.count += 1
            added.append(record)
        self._writes.append(Change.ADD, added, LEASE_S)

    def _remove(self, copies: _Copies, records: Iterable[bytes]) -> None:
        known = copies.records.intersection(records)
        copies.records -= known
        copies.absent -= known
        self.count -= len(known)
        self._writes.append(Change.REMOVE, sorted(known))

    def _end_snapshot(self, copies: _Copies, peer: str) -> None:
        self._remove(copies, copies.unconfirmed or ())
        copies.unconfirmed = None
        self._unwritten.append(_Snapshot(self._writes.queued, copies, peer))

    # Room in the table

    def admit(self, records: Iterable[bytes]) -> list[bytes]:
        """Those of some queued copies that are still wanted, and have room. The caller writes them at once."""
        admitted = []
        for record in records:
            copies = self._by_number.get(connection_record.zone_of(record))
            if copies is None or record not in copies.records:
                continue
            if record in copies.absent:
                self._unreported[copies] = None
                if self._room <= 0:
                    self._has_lacked_room = True
                    continue
                self._room -= 1
                self._has_taken_room = True
                copies.absent.remove(record)
            admitted.append(record)
        return admitted

    @property
    def needs_usage(self) -> bool:
        """Whether the next write should wait for `note_usage`."""
        return self._has_taken_room and self._room < WRITES_A_TURN

    def note_usage(self, usage: TableUsage) -> None:
        self._room = int(FILL * usage.size) - usage.used if usage.size else MAX_COPIES
        self._has_taken_room = False
        if usage.size and usage.used > OVERFILL * usage.size:
            if not self._urgent_writes:
                self._make_room(-self._room)
        elif self._has_lacked_room and self._room > 0 and not self._writes:
            self._fill_room(self._room)

    def _make_room(self, count: int) -> None:
        for copies in self._zones.values():
            present = (record for record in copies.records if record not in copies.absent)
            removed = list(islice(present, count)) if len(copies.absent) < len(copies.records) else []
            if removed:
                count -= len(removed)
                copies.absent.update(removed)
                self._urgent_writes.append(Change.REMOVE, removed)
                self._unreported[copies] = None
                self._has_lacked_room = True

    def _fill_room(self, count: int) -> None:
        for copies in self._zones.values():
            chosen = list(islice(copies.absent, count)) if copies.zone.role.needs_copies else []
            count -= len(chosen)
            self._writes.append(Change.ADD, chosen, LEASE_S)
        self._has_lacked_room = not count

    # The results of writes

    def note_refused(self, records: Iterable[bytes], now: float) -> None:
        """Note the records that the table has refused. The entries in their way stay, but may end later."""
        for record in records:
            self.refused += 1
            copies = self._by_number.get(connection_record.zone_of(record))
            if copies is None or record not in copies.records:
                continue
            self._retries.plan(copies.zone.id, now + copies.retry_s)
            copies.absent.add(record)
            self._unreported[copies] = None

    def _retry(self, copies: _Copies) -> None:
        self._writes.append(Change.ADD, copies.absent, LEASE_S)

    def note_written(self) -> None:
        """Confirm the snapshots that are written, and report missing copies. The table must not be busy."""
        while self._unwritten and self._unwritten[0].last_write <= self._writes.done:
            _, copies, source, is_retried = self._unwritten.popleft()
            if copies.source != source or copies.unconfirmed is not None:
                continue
            if copies.absent and not is_retried:
                # The snapshot's end has removed the outdated entries, which may have been in the way.
                self._retry(copies)
                self._unwritten.append(_Snapshot(self._writes.queued, copies, source, is_retried=True))
            else:
                copies.is_complete = True
                self._unreported[copies] = None
                if not self._writes:
                    self._report(copies)
                self._send(source, Item(Kind.COMPLETE, copies.zone.id))

        # While writes wait, an absent copy need not be missing.
        while self._unreported and not self._writes:
            self._report(self._unreported.popitem()[0])

    def _report(self, copies: _Copies) -> None:
        missing = len(copies.absent) + copies.dropped
        if copies.source is not None and copies.is_complete and missing != copies.reported:
            copies.reported = missing
            self._send(copies.source, Item(Kind.MISSING, copies.zone.id, number=min(missing, 0xFFFFFFFF)))

    def run_timers(self, now: float) -> None:
        """Try refused copies again, renew the leases, and remove the copies that are no longer needed."""
        for zone_id in list(self._retries.pop_expired(now)):
            copies = self._zones[zone_id]
            copies.retry_s *= 2
            self._retry(copies)

        for zone_id in list(self._renewals.pop_expired(now)):
            copies = self._zones[zone_id]
            if not copies.zone.role.needs_copies:
                self._remove(copies, copies.records)
                continue
            # Adding also brings back the copies that somebody has flushed, but only a source can confirm them.
            change = Change.RENEW if copies.source is None else Change.ADD
            self._writes.append(change, copies.records, LEASE_S)
            copies.retry_s = RETRY_S
            self._renewals.plan(zone_id, now + RENEWAL_S)

    def due(self) -> float:
        return min(self._renewals.earliest(), self._retries.earliest())

    def awaits_snapshot(self, zone: Zone) -> bool:
        """Whether the copies from a zone's source are incomplete. `follow` need not have seen this role yet."""
        if zone.role.source is None:
            return False
        copies = self._zones.get(zone.id)
        return copies is None or copies.source != zone.role.source or not copies.is_complete
