"""Hands a router's last connections from its former gateway to its new one.

Copies lag behind by up to a second. So when gw1 loses a router to gw2, and both are alive:

1. gw1 sends each connection that gw2 has had no copy of, however young. That is all of them if gw2 was not next.
2. gw1 goes on until its switch no longer has the router's flows, and then says that it is done.
3. gw2 confirms once it is active, and has the connections in its table. From then on it answers for them.

If the router goes to gw3 before that, as when two uplinks fail together, gw1 begins again with gw3.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass, field

from pyovn.controller.copying.items import Item, Kind
from pyovn.controller.copying.originals import Changes
from pyovn.controller.copying.receiver import LEASE_S, MAX_COPIES
from pyovn.controller.copying.table import Writes
from pyovn.controller.copying.zones import Zone
from pyovn.core.timer_queue import TimerQueue
from pyovn.packet import connection_record
from pyovn.packet.connection_record import OWN_TIMEOUT, Change

HANDOVER_S = 30.0
"""The time after a move in which its handover counts. Later, too many of the connections may have ended."""
ANSWERED_S = 60
"""The timeout of a connection that is not lasting yet. Its next packet gives it the usual one."""


@dataclass(slots=True, eq=False)
class _Departure:
    zone: Zone
    lasting: Collection[bytes]
    """A live view of all the zone's lasting connections."""
    served: set[str]
    """The peers that have had copies up to the move."""
    begun: list[bytes] = field(default_factory=list)
    answered: list[bytes] = field(default_factory=list)
    """The connections that were found after the move."""
    recipient: str | None = None
    is_done: bool = False

    @property
    def uncopied(self) -> Collection[bytes]:
        """The lasting connections of which the successor has had no copy."""
        return self.begun if self.zone.role.successor in self.served else self.lasting


class Departures:
    """The former gateway's side."""

    def __init__(self, send: Callable[[str, Item], None], takes_handovers: Callable[[str], bool]) -> None:
        self.lost = 0
        """The number of connections that the new gateways have refused, or never confirmed."""
        self._send = send
        self._takes_handovers = takes_handovers
        self._zones: dict[bytes, _Departure] = {}
        self._deadlines: TimerQueue[bytes] = TimerQueue()

    def __contains__(self, zone_id: bytes) -> bool:
        return zone_id in self._zones

    def begin(self, zone: Zone, lasting: Collection[bytes], served: set[str], now: float) -> None:
        self._zones[zone.id] = _Departure(zone, lasting, served)
        self._deadlines.plan(zone.id, now + HANDOVER_S)
        self.follow(zone)

    def follow(self, zone: Zone) -> None:
        """Note a zone's new role. A host that is cut off cannot know which of its connections go on."""
        departure = self._zones.get(zone.id)
        if departure is None:
            return
        if zone.role.successor is None:
            self.cancel(zone.id)
            return
        departure.zone = zone
        if departure.recipient != zone.role.successor:
            self._start_sending(departure)

    def restart(self, peer: str) -> None:
        """Begin anew with a peer whose stream has done so."""
        for departure in self._zones.values():
            departure.served.discard(peer)
            if departure.zone.role.successor == peer:
                self._start_sending(departure)

    def _start_sending(self, departure: _Departure) -> None:
        successor = departure.zone.role.successor
        departure.recipient = successor if successor and self._takes_handovers(successor) else None
        self._send_records(departure, departure.uncopied, departure.answered)
        if departure.is_done and departure.recipient:
            self._send(departure.recipient, Item(Kind.HANDOVER_END, departure.zone.id))

    def _send_records(self, departure: _Departure, lasting: Collection[bytes], answered: Collection[bytes]) -> None:
        for kind, records in ((Kind.HANDOVER, lasting), (Kind.HANDOVER_ANSWERED, answered)):
            if records and departure.recipient:
                # The youngest go first, because they are the most likely to be in use.
                self._send(departure.recipient, Item(kind, departure.zone.id, list(records)[::-1]))

    def publish(self, zone_id: bytes, changes: Changes) -> None:
        if departure := self._zones.get(zone_id):
            departure.begun += changes.begun
            departure.answered += changes.answered
            self._send_records(departure, changes.begun, changes.answered)

    def finish(self, zone_id: bytes) -> None:
        """Note that all connections of a zone have been published."""
        departure = self._zones.get(zone_id)
        if departure is None:
            return
        departure.is_done = True
        if departure.recipient:
            self._send(departure.recipient, Item(Kind.HANDOVER_END, zone_id))
        else:
            self._give_up(zone_id)

    def receive(self, peer: str, item: Item) -> None:
        departure = self._zones.get(item.zone)
        if departure is not None and departure.is_done and departure.recipient == peer:
            self.lost += item.number
            self.cancel(item.zone)

    def cancel(self, zone_id: bytes) -> None:
        self._zones.pop(zone_id, None)
        self._deadlines.forget(zone_id)

    def _give_up(self, zone_id: bytes) -> None:
        self.lost += len(self._zones[zone_id].uncopied)
        self.cancel(zone_id)

    def run_timers(self, now: float) -> None:
        for zone_id in self._deadlines.pop_expired(now):
            self._give_up(zone_id)

    def due(self) -> float:
        return self._deadlines.earliest()


@dataclass(slots=True, eq=False)
class _Arrival:
    """A zone that has just become active here, or for which a handover has come first."""

    zone: Zone
    is_active: bool = False
    former_source: str | None = None
    """The gateway whose copies may still be on their way."""
    waiting: set[bytes] = field(default_factory=set)
    """The lasting connections that have come before the zone is active."""
    finished: set[str] = field(default_factory=set)
    """The peers that wait for a confirmation."""
    refused: set[bytes] = field(default_factory=set)


class Arrivals:
    """The new gateway's side. Its writes go before all others, because packets already arrive."""

    def __init__(self, writes: Writes, send: Callable[[str, Item], None]) -> None:
        self._writes = writes
        self._send = send
        self._zones: dict[bytes, _Arrival] = {}
        self._by_number: dict[int, _Arrival] = {}
        self._deadlines: TimerQueue[bytes] = TimerQueue()
        self._unconfirmed: deque[_Arrival] = deque()
        self._waiting_count = 0

    def _arrival(self, zone: Zone, now: float) -> _Arrival:
        if zone.id not in self._zones:
            self._zones[zone.id] = self._by_number[zone.number] = _Arrival(zone)
            self._deadlines.plan(zone.id, now + HANDOVER_S)
        return self._zones[zone.id]

    def activate(self, zone: Zone, former_source: str | None, absent: Collection[bytes], now: float) -> set[bytes]:
        """Take a zone over, and add the copies that the table lacks. Returns the connections handed over so far."""
        arrival = self._arrival(zone, now)
        self._deadlines.forget(zone.id)
        self._deadlines.plan(zone.id, now + HANDOVER_S)
        arrival.is_active = True
        arrival.former_source = former_source
        waiting, arrival.waiting = arrival.waiting, set()
        self._waiting_count -= len(waiting)
        self._adopt(sorted(waiting.union(absent)))
        self._unconfirmed.append(arrival)
        return waiting

    def _adopt(self, records: Collection[bytes]) -> None:
        self._writes.append(Change.ADOPT, records, LEASE_S)
        self._writes.append(Change.RENEW, records, OWN_TIMEOUT)

    def cancel(self, zone_id: bytes) -> None:
        arrival = self._zones.pop(zone_id, None)
        if arrival is None:
            return
        del self._by_number[arrival.zone.number]
        self._deadlines.forget(zone_id)
        self._waiting_count -= len(arrival.waiting)
        arrival.finished.clear()
        if arrival.former_source is not None:
            self._send(arrival.former_source, Item(Kind.UNSUBSCRIBE, zone_id))

    def receive_copies(self, peer: str, item: Item) -> None:
        """Handle the copies that were on their way when this host took over."""
        arrival = self._zones.get(item.zone)
        if arrival is not None and arrival.former_source == peer:
            self._adopt(list(_valid(item.records, arrival.zone)))

    def receive(self, peer: str, item: Item, zone: Zone, now: float) -> None:
        if peer not in zone.role.members:
            return
        records = list(_valid(item.records, zone))
        if item.kind is Kind.HANDOVER_ANSWERED:
            self._writes.append(Change.ADOPT, records, ANSWERED_S)
        elif zone.role.is_active and zone.id not in self._zones:
            # Both were active, so many of these have ended. Only a packet gives the others their full timeout.
            self._writes.append(Change.ADOPT, records, LEASE_S)
            if item.kind is Kind.HANDOVER_END:
                self._send(peer, Item(Kind.TAKEN, zone.id))
        elif item.kind is Kind.HANDOVER_END:
            self._arrival(zone, now).finished.add(peer)
            self._unconfirmed.append(self._zones[zone.id])
        elif zone.role.is_active:
            self._adopt(records)
        elif self._waiting_count < MAX_COPIES:
            waiting = self._arrival(zone, now).waiting
            self._waiting_count += len(set(records) - waiting)
            waiting.update(records)
            self._writes.append(Change.ADOPT, records, LEASE_S)

    def note_refused(self, records: Iterable[bytes]) -> None:
        for record in records:
            arrival = self._by_number.get(connection_record.zone_of(record))
            if arrival is not None and arrival.is_active:
                arrival.refused.add(record)

    def confirm(self) -> list[Zone]:
        """Confirm the handovers that have ended; returns their zones. All their writes must be done."""
        confirmed = []
        while self._unconfirmed:
            arrival = self._unconfirmed.popleft()
            if not (arrival.is_active and arrival.finished):
                continue
            for peer in sorted(arrival.finished):
                self._send(peer, Item(Kind.TAKEN, arrival.zone.id, number=len(arrival.refused)))
            arrival.finished.clear()
            confirmed.append(arrival.zone)
        return confirmed

    def run_timers(self, now: float) -> list[Zone]:
        """Returns the zones whose takeover is now `HANDOVER_S` ago."""
        expired = [self._zones[zone_id] for zone_id in self._deadlines.pop_expired(now)]
        for arrival in expired:
            self.cancel(arrival.zone.id)
        return [arrival.zone for arrival in expired if arrival.is_active]

    def due(self) -> float:
        return self._deadlines.earliest()


def _valid(portable: Iterable[bytes], zone: Zone) -> Iterator[bytes]:
    return filter(connection_record.is_valid, (connection_record.with_zone(each, zone.number) for each in portable))
