"""Connects the parts for one table: it follows the roles, passes items to them, and keeps the table busy."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator

from pyovn.controller.copying import channel, items
from pyovn.controller.copying.channel import Channel
from pyovn.controller.copying.handover import HANDOVER_S, Arrivals, Departures
from pyovn.controller.copying.hurry import Hurry, Move
from pyovn.controller.copying.items import NO_ZONE, Item, Kind, Outbox
from pyovn.controller.copying.originals import Originals
from pyovn.controller.copying.receiver import MAX_COPIES, Receiver
from pyovn.controller.copying.resets import Expectations
from pyovn.controller.copying.sender import Sender
from pyovn.controller.copying.table import Table, Writes
from pyovn.controller.copying.zones import Zone
from pyovn.core.machine import NEVER
from pyovn.packet.connection_record import OWN_TIMEOUT, Change, protocol_of
from pyovn.packet.flow import TCP

MAX_UNWRITTEN = 1000
"""While more records than this wait for the table, the peers get no acknowledgments, and so send nothing more."""
SNAPSHOT_BACKLOG = 1000
"""No snapshot is queued behind more items and records than this."""
TO_SENDER = (Kind.SUBSCRIBE, Kind.UNSUBSCRIBE, Kind.COMPLETE, Kind.MISSING)
TO_ARRIVALS = (Kind.HANDOVER, Kind.HANDOVER_ANSWERED, Kind.HANDOVER_END)


class _Stream:
    def __init__(self, session: int, now: float) -> None:
        self.channel = Channel(session, now)
        self.begin()

    def begin(self) -> None:
        self.outbox = Outbox()
        self.outbox.append(Item(Kind.HELLO, NO_ZONE))
        self.has_greeted = False

    def has_failed(self, now: float) -> bool:
        return self.channel.has_stalled(now) or self.outbox.backlog > 2 * MAX_COPIES


class Work:
    """The state for one table. A restarted switch may have lost its connections, so everything then begins anew."""

    def __init__(self, table: Table, expectations: Expectations, new_session: Callable[[float], int]) -> None:
        self.table = table
        self._writes = Writes()
        self._urgent_writes = Writes()
        self.originals = Originals()
        self.sender = Sender(self.originals, self._send)
        self.receiver = Receiver(self._writes, self._urgent_writes, self._send)
        self.departures = Departures(self._send, self._has_greeted)
        self.hurry = Hurry(self.originals, self._send, self._prepare_return)
        self._expectations = expectations
        self._arrivals = Arrivals(self._urgent_writes, self._send)
        self._streams: dict[str, _Stream] = {}
        self._new_session = new_session
        self._zones: dict[bytes, Zone] = {}
        self._leaving: dict[int, bytes] = {}
        """The ids of the zones that are no longer active, but whose flows may still make connections, by number."""
        self._has_new_leaving = False
        self._closing: set[int] = set()
        """Those of them whose flows are gone, so that they end when `originals` has caught up."""
        self._leaves_at = NEVER
        self._is_new = True
        self._unread: dict[int, bytes] = {}
        """The ids of the zones in which an earlier process may have left copies, by number. A scan finds these, so that
        the next snapshot removes those that have ended meanwhile.
        """
        self._must_write = 0
        """No scan begins before this many records are written, so that it sees the copies that were taken over."""
        self._last_change: Change | None = None
        self._is_scans_turn = False

    # Streams

    def _send(self, peer: str, item: Item) -> None:
        stream = self._streams.get(peer)
        if stream is not None and (stream.has_greeted or item.kind < Kind.HELLO):
            stream.outbox.append(item)

    def _has_greeted(self, peer: str) -> bool:
        return peer in self._streams and self._streams[peer].has_greeted

    def change_peers(self, gained: Collection[str], lost: Collection[str], now: float) -> None:
        if gained and self._rests:
            self.originals.resume()
        for peer in lost:
            self._streams.pop(peer, None)
            self.sender.forget(peer)
        failed = [peer for peer, stream in self._streams.items() if stream.has_failed(now)]
        for peer in (*gained, *failed):
            self._streams[peer] = _Stream(self._new_session(now), now)
            self.sender.forget(peer)

    def receive(self, peer: str, frame: channel.Frame, now: float) -> bool:
        """Handle a peer's frame; returns whether it is valid."""
        stream = self._streams.get(peer)
        if stream is None:
            return False
        generation = stream.channel.generation
        payload = stream.channel.receive(frame, now)
        if stream.channel.generation != generation:
            stream.begin()
            self.sender.forget(peer)
            self.receiver.subscribe_again(peer)

        received = items.parse(payload)
        for item in received or ():
            self._dispatch(peer, item, now)
        return received is not None

    def _dispatch(self, peer: str, item: Item, now: float) -> None:
        zone = self._zones.get(item.zone)
        if item.kind is Kind.HELLO and not self._streams[peer].has_greeted:
            self._streams[peer].has_greeted = True
            self.departures.restart(peer)
        elif item.kind in TO_SENDER:
            self.sender.receive(peer, item)
        elif item.kind in (Kind.HURRY, Kind.CAUGHT_UP):
            self.hurry.receive(peer, item)
        elif item.kind is Kind.WILL_YIELD:
            self._expectations.begin((each for each in self._zones.values() if each.role.source == peer), now)
        elif item.kind is Kind.TAKEN:
            self.departures.receive(peer, item)
        elif zone is None:
            return
        elif item.kind in TO_ARRIVALS:
            self._arrivals.receive(peer, item, zone, now)
        elif item.kind is Kind.ADD and zone.role.is_active:
            self._arrivals.receive_copies(peer, item)
        else:
            self.receiver.receive(peer, item)

    def frames(self, now: float) -> Iterator[tuple[str, channel.Frame]]:
        """The frames to send, with their peers."""
        can_take_more = len(self._writes) + len(self._urgent_writes) <= MAX_UNWRITTEN
        for peer, stream in self._streams.items():
            while stream.outbox.backlog < SNAPSHOT_BACKLOG and self.sender.send_snapshot(peer):
                pass
            for frame in stream.channel.frames(stream.outbox.next_payload, now, can_take_more=can_take_more):
                yield peer, frame

    # Roles

    def change_zones(self, gained: list[Zone], lost: list[Zone], now: float) -> None:
        """Follow the changes of the zones and of their roles."""
        numbers = {zone.id: zone.number for zone in gained}
        for zone in lost:
            if zone.id in self._zones and numbers.get(zone.id) != zone.number:
                # The zone is flushed when it loses its number.
                self._forget(self._zones.pop(zone.id))
        for zone in sorted(gained):
            before = self._zones.get(zone.id)
            self._zones[zone.id] = zone
            if zone.role.is_active:
                self._serve(zone, before, now)
            elif before is not None and before.role.is_active:
                self._begin_to_leave(zone, now)
            elif self._is_new and zone.role.needs_copies:
                self._unread[zone.number] = zone.id
                self.originals.add(zone.number, ())
            else:
                self.departures.follow(zone)
                if zone.number not in self.originals.lasting:
                    self.receiver.follow(zone, now)
        self._is_new = False

    def _forget(self, zone: Zone) -> None:
        self.departures.cancel(zone.id)
        self._arrivals.cancel(zone.id)
        for writes in (self._writes, self._urgent_writes):
            writes.drop_zone(zone.number)
        if zone.role.is_active:
            self.sender.deactivate(zone)
        if zone.number in self.originals.lasting:
            self._stop_leaving(zone.number)
            self._unread.pop(zone.number, None)
            self.originals.drop(zone.number)
        else:
            self.receiver.forget(zone)

    def _serve(self, zone: Zone, before: Zone | None, now: float) -> None:
        self.departures.cancel(zone.id)
        if zone.number in self.originals.lasting:
            self._stop_leaving(zone.number)
            self._unread.pop(zone.number, None)
        elif before is None:
            self.originals.add(zone.number, ())
        else:
            copies, absent, source = self.receiver.take_over(zone)
            handed_over = self._arrivals.activate(zone, source, absent, now)
            self.originals.add(zone.number, sorted(copies | handed_over))
            self._must_write = self._writes.queued
        self.sender.activate(zone)

    def _begin_to_leave(self, zone: Zone, now: float) -> None:
        self._arrivals.cancel(zone.id)
        served = self.sender.deactivate(zone)
        self.departures.begin(zone, self.originals.lasting[zone.number].values(), served, now)
        self._leaving[zone.number] = zone.id
        self.originals.leaving.add(zone.number)
        self._has_new_leaving = True
        self._leaves_at = min(self._leaves_at, now + HANDOVER_S / 2)

    def _stop_leaving(self, number: int) -> None:
        self._leaving.pop(number, None)
        self._closing.discard(number)
        self.originals.leaving.discard(number)
        if not self._leaving:
            self._leaves_at = NEVER

    def _follow_leaving(self, now: float, *, are_flows_current: bool) -> None:
        """Look for the last connections of the leaving zones: at once, and again when their flows are gone."""
        if self._closing and self.originals.has_caught_up:
            for number in sorted(self._closing):
                zone = self._zones[self._leaving[number]]
                self._stop_leaving(number)
                self.departures.finish(zone.id)
                self.receiver.follow(zone, now, self.originals.drop(number))

        if self._leaving and not self._closing and (are_flows_current or now >= self._leaves_at):
            self._closing = set(self._leaving)
            self._leaves_at = NEVER
            self.originals.catch_up()
        elif self._has_new_leaving:
            self.originals.catch_up()
        self._has_new_leaving = False

    def _prepare_return(self, now: float) -> None:
        returning = (zone for zone in self._zones.values() if zone.role.is_preferred)
        self._expectations.begin((zone for zone in returning if self._has_greeted(zone.role.source or "")), now)

    def is_ready_for(self, move: Move) -> bool:
        """Whether the peers that can do so have brought the copies up to the moment."""
        return self.hurry.ready_for is move or not (self._zones and any(map(self._has_greeted, self._streams)))

    # The table

    @property
    def _rests(self) -> bool:
        """Whether nobody needs to know the table's contents, as beside a gateway that takes no copies."""
        return not (self._streams or self._leaving or self.receiver.count)

    def drive_table(self, now: float, *, are_flows_current: bool, move: Move | None) -> None:
        """Take the table's result, and give it the next request."""
        self._take_result(now)
        self._expectations.follow(self._streams, now, are_flows_current=are_flows_current)
        if self.table.is_busy or self.table.obstacle or not self._zones:
            return
        self._follow_leaving(now, are_flows_current=are_flows_current)
        is_prepared = not (self._writes or self._urgent_writes or self._expectations.awaits_flows)
        self.hurry.follow(move, list(filter(self._has_greeted, self._streams)), now, is_prepared=is_prepared)
        if not self._urgent_writes:
            self._expectations.end(zone.name for zone in self._arrivals.confirm())
        self.receiver.note_written()
        self._run_timers(now)
        if self._writes and self.receiver.needs_usage:
            self.originals.poll_now()

        if self._write(self._urgent_writes):
            return
        if self._rests:
            self._write(self._writes)
            return
        if self.originals.follow_events(self.table, now):
            return
        # Scans and writes take turns.
        may_scan = self._writes.done >= self._must_write
        self._is_scans_turn = not self._is_scans_turn
        if self._is_scans_turn and may_scan and self.originals.scan(self.table, now):
            return
        while not self._write(self._writes):
            # All queued records were void, so no result will prompt the next step.
            self.receiver.note_written()
            if not self._writes:
                self.originals.scan(self.table, now)
                return

    def _run_timers(self, now: float) -> None:
        self.receiver.run_timers(now)
        self.departures.run_timers(now)
        settled = self._arrivals.run_timers(now)
        if not self.table.needs_second_renewal:
            return
        for zone in settled:
            streams = [each for each in self.originals.lasting[zone.number].values() if protocol_of(each) == TCP]
            self._writes.append(Change.RENEW, streams, OWN_TIMEOUT)

    def _write(self, writes: Writes) -> bool:
        while (write := writes.take()) is not None:
            if write.change is Change.ADD:
                write = write._replace(records=self.receiver.admit(write.records))
            if write.records:
                self._last_change = write.change
                self.table.write(write)
                return True
        return False

    def _take_result(self, now: float) -> None:
        refused, scanned, polled, found = self.table.turn()
        if self._last_change is Change.ADOPT:
            self._arrivals.note_refused(refused)
        else:
            self.receiver.note_refused(refused, now)
        if polled is not None:
            self.originals.note_poll(polled, now)
            self.receiver.note_usage(polled.usage)
        if found is not None:
            self.originals.note_lookup(found, now)
        first_scanned = self.originals.note_scan(scanned, now, self.table.cost_s) if scanned else ()

        for number, changes in self.originals.take_changes().items():
            if number in self._leaving:
                self.departures.publish(self._leaving[number], changes)
            else:
                self.sender.publish(number, changes)
        for number in first_scanned:
            if number in self._unread:
                self.receiver.follow(self._zones[self._unread.pop(number)], now, self.originals.drop(number))
            else:
                self.sender.note_first_scan(number)

    def due(self) -> float:
        streams = min((stream.channel.due() for stream in self._streams.values()), default=NEVER)
        if self.table.is_busy or not self._zones:
            return streams
        timers = min(self.receiver.due(), self.departures.due(), self._arrivals.due())
        return min(streams, timers, NEVER if self._rests else self.originals.due())
