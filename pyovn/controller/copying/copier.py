"""Connects copying to the controller: it chooses the table, feeds the roles, and sends the frames."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from pyovn.catalogue.gateway_state import CopyingState
from pyovn.controller.copying import channel
from pyovn.controller.copying.hurry import Move
from pyovn.controller.copying.resets import Expectations
from pyovn.controller.copying.table import SwitchTable, Table
from pyovn.controller.copying.work import Work
from pyovn.controller.copying.zones import PEERS, ZONES
from pyovn.controller.facts import COPYING, Copying, process, store
from pyovn.controller.gateway.tunnel_frames import arrival_rules, send_to, sender_of
from pyovn.controller.host.settings import wants_copies
from pyovn.controller.host.udp_backends import has_own_conntrack
from pyovn.controller.ofctrl.installed import OpenFlowSession
from pyovn.controller.pinctrl.request import Request
from pyovn.controller.rule import Rule
from pyovn.core.machine import NEVER
from pyovn.logical.actions.userdata import Opcode
from pyovn.query import Engine


def stream_rules(db: Engine, chassis: str) -> Iterator[Rule]:
    """The flows that pass a partner's frames to ovn-controller."""
    if wants_copies(db):
        yield from arrival_rules(db, chassis, channel.ETHERTYPE, Opcode.CONNECTION_COPIES)


class Copier:
    """Keeps the fact `Copying`. `open_kernel_table` is set in a real process."""

    def __init__(self, db: Engine, switch: OpenFlowSession) -> None:
        self.open_kernel_table: Callable[[], Table] | None = None
        self._db = db
        self._switch = switch
        self._work: Work | None = None
        self._table_key: tuple[int, bool] | None = None
        self._session = 0
        self._started_at: float | None = None
        self._expectations = Expectations(db)
        self._has_news = False
        """Whether the last `follow` has changed the flows that are wanted, or got ready for a move."""

    def receive(self, request: Request, now: float) -> bool:
        """Handle a frame from a partner's tunnel; returns whether it is valid."""
        frame = channel.parse(request.frame)
        peer = sender_of(self._db, request)
        if self._work is None or frame is None or peer is None:
            return False
        return self._work.receive(peer, frame, now)

    def follow(self, now: float, *, has_flows: bool, are_flows_current: bool, move: Move | None) -> None:
        """Do the work that is due. `has_flows` says that the switch has had all flows in this session, and
        `are_flows_current` that it has confirmed the latest.
        """
        db = self._db
        self._has_news = False
        if not wants_copies(db):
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
        if move is not None and (self._awaits_snapshots(work) or self._owes_snapshots(work)):
            move = None
        before = work.hurry.ready_for, db.revision
        work.drive_table(now, are_flows_current=are_flows_current, move=move)
        self._has_news = (work.hurry.ready_for, db.revision) != before
        if work.table.obstacle:
            self._stop(keeps_choice=True)
            store(db, Copying, COPYING, Copying(work.table.obstacle))
            return
        if not work.table.is_busy:
            store(db, Copying, COPYING, Copying("", tuple(sorted(work.sender.missing()))))
        for peer, frame in work.frames(now):
            if packet := send_to(db, peer, channel.build(frame)):
                self._switch.send(packet)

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
        self._work = Work(table, self._expectations, self._new_session)
        self._db.rewind((ZONES, PEERS))

    def _stop(self, *, keeps_choice: bool = False) -> None:
        self._expectations.end_all()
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

    def _follow_roles(self, work: Work, now: float) -> None:
        peers = self._db.take(PEERS)
        work.change_peers(peers.gained, peers.lost, now)
        zones = self._db.take(ZONES)
        work.change_zones(list(zones.gained), list(zones.lost), now)

    def due(self, now: float) -> float:
        at = self._work.due() if self._work is not None else NEVER
        return at if at > now else NEVER

    @property
    def has_work(self) -> bool:
        """Whether `follow` should be called again at once."""
        return self._has_news or (self._work is not None and self._work.table.has_work)

    @property
    def awaits_copies(self) -> bool:
        """Whether this host lacks the connections of a router that it would take back."""
        if self._work is None:
            return self._table_key is None and wants_copies(self._db)
        return self._awaits_snapshots(self._work) or not self._work.is_ready_for(Move.RETURN)

    def _awaits_snapshots(self, work: Work) -> bool:
        # The gateway decides whether to return before `follow` has seen the latest roles.
        return any(zone.role.is_preferred and work.receiver.awaits_snapshot(zone) for zone in self._db.items(ZONES))

    @property
    def owes_copies(self) -> bool:
        """Whether the next gateway lacks the connections of a router that is active here."""
        work = self._work
        return work is not None and (self._owes_snapshots(work) or not work.is_ready_for(Move.YIELD))

    def _owes_snapshots(self, work: Work) -> bool:
        return bool(work.sender.missing()) or any(map(work.sender.owes_snapshot, self._db.items(ZONES)))

    def state(self) -> CopyingState | None:
        work = self._work
        if work is None:
            return None
        zones = self._db.items(ZONES)
        return CopyingState(
            originals=sum(map(len, work.originals.lasting.values())),
            copies=work.receiver.in_table,
            refused=work.receiver.refused,
            missing=sum(work.sender.missing().values()),
            lost=work.departures.lost,
            zones_to_hand_over=sum(zone.id in work.departures for zone in zones),
            zones_to_send=sum(map(work.sender.owes_snapshot, zones)),
            zones_to_receive=sum(map(work.receiver.awaits_snapshot, zones)),
        )
