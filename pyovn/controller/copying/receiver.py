"""The next gateway's side: it keeps copies of the active gateways' connections in its table."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

from pyovn.controller.copying.items import Item, Kind
from pyovn.controller.copying.table import Writes
from pyovn.controller.copying.zones import Zone
from pyovn.core.timer_queue import TimerQueue
from pyovn.packet import connection_record
from pyovn.packet.connection_record import Change
from pyovn.packet.flow import TCP, UDP

LEASE_S = 600
RENEWAL_S = 240.0
GRACE_S = 10.0
"""How long a gateway keeps its copies when it is no longer next. During a failover, its role can change twice."""
RETRY_S = 5.0
"""The first pause before a copy is tried again, if another entry was in its way. It doubles until the next renewal."""
TIMEOUTS_S = {TCP: 432_000, UDP: 120}
"""The timeouts that the copies get when this host takes over. They are Linux's defaults."""
MAX_COPIES = 2_000_000
"""The number of copies in all zones. It bounds the memory that a broken peer can take."""


@dataclass(slots=True, eq=False)
class _Copies:
    """The copies of one zone."""

    zone: Zone
    records: set[bytes] = field(default_factory=set)
    blocked: set[bytes] = field(default_factory=set)
    """Those of the `records` that the table has refused."""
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
    def __init__(self, writes: Writes, send: Callable[[str, Item], None]) -> None:
        self.count = 0
        """The number of records in all zones."""
        self.refused = 0
        """The number of records that were invalid, beyond a limit, or in conflict with another entry."""
        self._writes = writes
        self._send = send
        self._zones: dict[bytes, _Copies] = {}
        self._by_number: dict[int, _Copies] = {}
        self._renewals: TimerQueue[bytes] = TimerQueue()
        self._retries: TimerQueue[bytes] = TimerQueue()
        self._unwritten: deque[_Snapshot] = deque()

    @property
    def in_table(self) -> int:
        """The number of copies that the table has not refused."""
        return self.count - sum(len(copies.blocked) for copies in self._zones.values())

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

    def release(self, zone: Zone) -> set[bytes]:
        """Stop keeping a zone's copies; returns them. They stay in the table until their lease ends."""
        copies = self._zones.pop(zone.id)
        del self._by_number[zone.number]
        self._renewals.forget(zone.id)
        self._retries.forget(zone.id)
        self._unsubscribe(copies)
        self.count -= len(copies.records)
        return copies.records

    def take_over(self, zone: Zone) -> set[bytes]:
        """Make a zone's copies ordinary connections; returns them."""
        records = self.release(zone)
        for protocol, timeout_s in TIMEOUTS_S.items():
            chosen = [record for record in records if connection_record.protocol_of(record) == protocol]
            self._writes.append(Change.RENEW, chosen, timeout_s)
        return records

    def subscribe_again(self, peer: str) -> None:
        """Repeat the subscriptions at a peer, whose stream has begun anew."""
        for copies in self._zones.values():
            if copies.source == peer:
                self._subscribe(copies)

    def _subscribe(self, copies: _Copies) -> None:
        copies.source = copies.zone.role.source
        copies.unconfirmed = None
        copies.is_complete = False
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
        elif item.kind is Kind.ADD:
            self._add(copies, records)
        elif item.kind is Kind.REMOVE:
            self._remove(copies, records)
        elif item.kind is Kind.END and copies.unconfirmed is not None:
            self._end_snapshot(copies, peer)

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
                    continue
                copies.records.add(record)
                self.count += 1
            added.append(record)
        self._writes.append(Change.ADD, added, LEASE_S)

    def _remove(self, copies: _Copies, records: Iterable[bytes]) -> None:
        known = copies.records.intersection(records)
        copies.records -= known
        copies.blocked -= known
        self.count -= len(known)
        self._writes.append(Change.REMOVE, known)

    def _end_snapshot(self, copies: _Copies, peer: str) -> None:
        self._remove(copies, copies.unconfirmed or ())
        copies.unconfirmed = None
        self._unwritten.append(_Snapshot(self._writes.queued, copies, peer))

    def note_refused(self, records: Iterable[bytes], now: float) -> None:
        """Note the records that the table has refused. The entries in their way stay, but may end later."""
        for record in records:
            self.refused += 1
            copies = self._by_number.get(connection_record.zone_of(record))
            if copies is None or record not in copies.records:
                continue
            if not copies.blocked:
                self._retries.plan(copies.zone.id, now + copies.retry_s)
            copies.blocked.add(record)

    def _retry(self, copies: _Copies) -> None:
        self._writes.append(Change.ADD, copies.blocked, LEASE_S)
        copies.blocked = set()

    def note_written(self, written: int) -> None:
        """Confirm the snapshots whose records are among the first `written` ones."""
        while self._unwritten and self._unwritten[0].last_write <= written:
            _, copies, source, is_retried = self._unwritten.popleft()
            if copies.source != source or copies.unconfirmed is not None:
                continue
            if copies.blocked and not is_retried:
                # The snapshot's end has removed the outdated entries, which may have been in the way.
                self._retry(copies)
                self._unwritten.append(_Snapshot(self._writes.queued, copies, source, is_retried=True))
            else:
                copies.is_complete = True
                self._send(source, Item(Kind.COMPLETE, copies.zone.id))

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
            copies.blocked = set()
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
