"""Connects the parts: it follows the roles, passes items to and from the streams, and keeps the table busy."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from pyovn.catalogue.gateway_state import CopyingState
from pyovn.controller.copying import channel, items
from pyovn.controller.copying.channel import Channel
from pyovn.controller.copying.items import Item, Kind, Outbox
from pyovn.controller.copying.receiver import Receiver
from pyovn.controller.copying.sender import Sender
from pyovn.controller.copying.table import SwitchTable, Table, Writes
from pyovn.controller.copying.zones import PEERS, ZONES, Zone
from pyovn.controller.facts import COPYING, Copying, process, store
from pyovn.controller.gateway.tunnel_frames import arrival_rules, send_to, sender_of
from pyovn.controller.host.settings import is_on
from pyovn.controller.host.udp_backends import has_own_conntrack
from pyovn.controller.ofctrl.installed import OpenFlowSession
from pyovn.controller.pinctrl.request import Request
from pyovn.controller.rule import Rule
from pyovn.core.machine import NEVER
from pyovn.logical.actions.userdata import Opcode
from pyovn.query import Engine
from pyovn.schemas.vswitch_settings import HostIds

MAX_UNWRITTEN = 1000
"""While more records than this wait for the table, the peers get no acknowledgments, and so send nothing more."""
TO_ACTIVE = (Kind.SUBSCRIBE, Kind.UNSUBSCRIBE, Kind.COMPLETE)


def stream_rules(db: Engine, chassis: str) -> Iterator[Rule]:
    """The flows that pass a partner's frames to ovn-controller."""
    if is_on(db, HostIds.ovn_copy_connections):
        yield from arrival_rules(db, chassis, channel.ETHERTYPE, Opcode.CONNECTION_COPIES)


class _Stream:
    def __init__(self, session: int, now: float) -> None:
        self.channel = Channel(session, now)
        self.outbox = Outbox()


class _Work:
    """The state for one table. A restarted switch may have lost its connections, so everything then begins anew."""

    def __init__(self, table: Table, new_session: Callable[[float], int]) -> None:
        self.table = table
        self.writes = Writes()
        self.sender = Sender(self._send)
        self.receiver = Receiver(self.writes, self._send)
        self.streams: dict[str, _Stream] = {}
        self._new_session = new_session
        self._zones: dict[bytes, Zone] = {}
        self._must_write = 0
        """No scan begins before this many records are written, so that it sees the copies that were taken over."""
        self._is_scans_turn = False

    def _send(self, peer: str, item: Item) -> None:
        if stream := self.streams.get(peer):
            stream.outbox.append(item)

    def open(self, peer: str, now: float) -> None:
        self.streams[peer] = _Stream(self._new_session(now), now)
        self.sender.forget(peer)

    def close(self, peer: str) -> None:
        del self.streams[peer]
        self.sender.forget(peer)

    def receive(self, peer: str, frame: channel.Frame, now: float) -> bool:
        """Handle a peer's frame; returns whether it is valid."""
        stream = self.streams.get(peer)
        if stream is None:
            return False
        generation = stream.channel.generation
        payload = stream.channel.receive(frame, now)
        if stream.channel.generation != generation:
            stream.outbox = Outbox()
            self.sender.forget(peer)
            self.receiver.subscribe_again(peer)

        received = items.parse(payload)
        for item in received or ():
            if item.kind in TO_ACTIVE:
                self.sender.receive(peer, item)
            else:
                self.receiver.receive(peer, item)
        return received is not None

    def change_zones(self, gained: list[Zone], lost: list[Zone], now: float) -> None:
        """Follow the changes of the zones and of their roles."""
        numbers = {zone.id: zone.number for zone in gained}
        for zone in lost:
            if numbers.get(zone.id) != zone.number:
                # The zone is flushed when it loses its number.
                self._leave(zone)
        for zone in sorted(gained):
            self._enter(zone, now)

    def _leave(self, zone: Zone) -> set[bytes]:
        """Stop working on a zone; returns its lasting connections or its copies."""
        if self._zones.pop(zone.id, None) is None:
            return set()
        if zone.role.is_active:
            return self.sender.deactivate(zone)
        return self.receiver.release(zone)

    def _enter(self, zone: Zone, now: float) -> None:
        before = self._zones.get(zone.id)
        if zone.role.is_active:
            inherited: set[bytes] = set()
            if before is not None and not before.role.is_active:
                inherited = self.receiver.take_over(before)
                self._must_write = self.writes.queued
            self.sender.activate(zone, inherited)
        else:
            originals = self._leave(before) if before is not None and before.role.is_active else set()
            self.receiver.follow(zone, now, originals)
        self._zones[zone.id] = zone

    def drive_table(self, now: float) -> None:
        """Take the table's result, and give it the next request. Scans and writes take turns."""
        table = self.table
        scans = self.sender.scans
        refused, part = table.turn()
        self.receiver.note_refused(refused, now)
        if part is not None and (changes := scans.receive(part, now, table.cost_s)):
            self.sender.publish(changes)
        if table.is_busy or table.obstacle:
            return

        self.receiver.note_written(self.writes.done)
        self.receiver.run_timers(now)
        may_scan = scans.due() <= now and self.writes.done >= self._must_write
        write = None if may_scan and self._is_scans_turn else self.writes.take()
        self._is_scans_turn = write is not None
        if write is not None:
            table.write(write)
        elif may_scan:
            if not scans.zones:
                scans.begin()
            table.scan(scans.zones)

    def due(self) -> float:
        streams = min((stream.channel.due() for stream in self.streams.values()), default=NEVER)
        if self.table.is_busy:
            return streams
        return min(streams, self.sender.scans.due(), self.receiver.due())


class Copier:
    """Keeps the fact `Copying`. `open_kernel_table` is set in a real process."""

    def __init__(self, db: Engine, switch: OpenFlowSession) -> None:
        self.open_kernel_table: Callable[[], Table] | None = None
        self._db = db
        self._switch = switch
        self._work: _Work | None = None
        self._table_key: tuple[int, bool] | None = None
        self._session = 0
        self._started_at: float | None = None

    def receive(self, request: Request, now: float) -> bool:
        """Handle a frame from a partner's tunnel; returns whether it is valid."""
        frame = channel.parse(request.frame)
        peer = sender_of(self._db, request)
        if self._work is None or frame is None or peer is None:
            return False
        return self._work.receive(peer, frame, now)

    def follow(self, now: float, *, has_flows: bool) -> None:
        """Do the work that is due. `has_flows` says that the switch has had all flows in this session."""
        db = self._db
        if not is_on(db, HostIds.ovn_copy_connections):
            self._stop()
            store(db, Copying, COPYING, None)
            return
        if not has_flows:
            return
        self._choose_table(now)
        work = self._work
        if work is None:
            return

        self._follow_roles(work, now)
        work.drive_table(now)
        if work.table.obstacle:
            self._stop(keeps_choice=True)
            store(db, Copying, COPYING, Copying(work.table.obstacle))
            return
        if not work.table.is_busy:
            store(db, Copying, COPYING, Copying(""))
        self._send_frames(work, now)

    def _choose_table(self, now: float) -> None:
        is_in_switch = has_own_conntrack(self._db) or self.open_kernel_table is None
        key = self._switch.channel.epoch, is_in_switch
        if key == self._table_key:
            return
        self._stop()
        self._table_key = key
        if is_in_switch or self.open_kernel_table is None:
            table: Table = SwitchTable(self._switch)
        else:
            table = self.open_kernel_table()
        self._work = _Work(table, self._new_session)
        self._db.rewind((ZONES, PEERS))

    def _stop(self, *, keeps_choice: bool = False) -> None:
        if self._work is not None:
            self._work.table.close()
            self._work = None
        if not keeps_choice:
            self._table_key = None

    def _new_session(self, now: float) -> int:
        """The time of day in microseconds, so that a later process has higher numbers."""
        if self._started_at is None:
            self._started_at = now
        time_us = process(self._db).startup_ms * 1000 + int((now - self._started_at) * 1e6)
        self._session = max(self._session + 1, time_us)
        return self._session

    def _follow_roles(self, work: _Work, now: float) -> None:
        peers = self._db.take(PEERS)
        for peer in peers.lost:
            if peer in work.streams:
                work.close(peer)
        stalled = [peer for peer, stream in work.streams.items() if stream.channel.has_stalled(now)]
        for peer in (*peers.gained, *stalled):
            work.open(peer, now)

        zones = self._db.take(ZONES)
        work.change_zones(list(zones.gained), list(zones.lost), now)

    def _send_frames(self, work: _Work, now: float) -> None:
        can_take_more = work.writes.queued - work.writes.done <= MAX_UNWRITTEN
        for peer, stream in work.streams.items():
            for frame in stream.channel.frames(stream.outbox.next_payload, now, can_take_more=can_take_more):
                if packet := send_to(self._db, peer, channel.build(frame)):
                    self._switch.send(packet)

    def due(self, now: float) -> float:
        at = self._work.due() if self._work is not None else NEVER
        return at if at > now else NEVER

    @property
    def has_work(self) -> bool:
        """Whether `follow` should be called again at once."""
        return self._work is not None and self._work.table.has_work

    @property
    def awaits_copies(self) -> bool:
        """Whether this host lacks the connections of a router that it would take back."""
        if self._work is None:
            return self._table_key is None and is_on(self._db, HostIds.ovn_copy_connections)
        # The gateway decides whether to return before `follow` has seen the latest roles.
        receiver = self._work.receiver
        return any(zone.role.is_preferred and receiver.awaits_snapshot(zone) for zone in self._db.items(ZONES))

    @property
    def owes_copies(self) -> bool:
        """Whether the next gateway lacks the connections of a router that is active here."""
        return self._work is not None and any(map(self._work.sender.owes_snapshot, self._db.items(ZONES)))

    def state(self) -> CopyingState | None:
        work = self._work
        if work is None:
            return None
        zones = self._db.items(ZONES)
        return CopyingState(
            originals=sum(map(len, work.sender.scans.lasting.values())),
            copies=work.receiver.in_table,
            refused=work.receiver.refused,
            zones_to_send=sum(map(work.sender.owes_snapshot, zones)),
            zones_to_receive=sum(map(work.receiver.awaits_snapshot, zones)),
        )
