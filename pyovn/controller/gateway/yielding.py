"""Decides when this gateway yields, and when it returns.

In each turn, `Gateway` reads the uplinks and the partners' statuses, and lets `handovers.py` follow them. It then
gathers the `Situation`, and takes the steps that the table in `stages.py` has for it.
"""

from __future__ import annotations

import logging
from typing import NamedTuple, Protocol

from pyovn.controller.binding.duties import DUTIES
from pyovn.controller.binding.ha import SESSIONS, PeerState, is_heard, is_yielding, peer_state
from pyovn.controller.binding.leader import checksum, name_of
from pyovn.controller.copying.hurry import Move
from pyovn.controller.copying.zones import copies_connections
from pyovn.controller.facts import COPYING, GATEWAY, Copying, Handover, LastingOutage, Yielding, process, store
from pyovn.controller.gateway.exchange import ANSWER_S, SILENCE_S, Exchange, partner_of
from pyovn.controller.gateway.handover_store import HandoverStore
from pyovn.controller.gateway.handovers import OwnHandovers
from pyovn.controller.gateway.reach import Reach
from pyovn.controller.gateway.report import Handed, Trouble, kept_uplinks
from pyovn.controller.gateway.stages import COPIES_S, REUNION_S, YIELDING, Situation, Stage, is_overdue, next_stage
from pyovn.controller.gateway.status import MAX_UNREACHED, Health, Stance, Status, Uplink
from pyovn.controller.gateway.succession import (
    AWAITED,
    NEXT_STANDBYS,
    OBEYING,
    OBSTACLES,
    SUCCESSORS,
    UNRESPONSIVE,
    disproved_handovers,
    has_claimed,
    shows_life,
)
from pyovn.controller.gateway.uplinks import Uplinks
from pyovn.controller.gateway.weakness import OWN, Own, own_state
from pyovn.controller.host.grace import is_uncompiled
from pyovn.controller.host.patch import bridge_of
from pyovn.controller.host.settings import chassis_name, is_on, may_yield, wants_copies
from pyovn.core.machine import NEVER
from pyovn.core.value import replace
from pyovn.openflow.message import PacketOut
from pyovn.query import Engine, each
from pyovn.schemas import vswitch
from pyovn.schemas.vswitch_settings import BFDConfig, HostIds

log = logging.getLogger("binding")

DATABASE_S = 30.0
"""How long the southbound database must be lost or back, before gateways compare that. They reconnect at different
times.
"""


class _Session(NamedTuple):
    state: PeerState
    is_heard: bool


def _session(db: Engine, chassis: str) -> list[_Session]:
    return [_Session(peer_state(db, chassis), is_heard(db, chassis))]


_SESSIONS = each((SESSIONS, _session))
"""The different states that this host's BFD sessions have."""


class Copies(Protocol):
    """The progress of copying connections (`copying/`)."""

    @property
    def awaits_copies(self) -> bool: ...

    @property
    def owes_copies(self) -> bool: ...


class _Lasting:
    """A condition, and the time of its last change."""

    def __init__(self, *, holds: bool) -> None:
        self.holds = holds
        self.since = 0.0

    def note(self, now: float, *, holds: bool) -> None:
        if holds != self.holds:
            self.holds = holds
            self.since = now


class Gateway:
    """Keeps the facts `Yielding`, `Handovers`, `Own` and `Trouble`."""

    def __init__(self, db: Engine, copies: Copies) -> None:
        self._db = db
        self._copies = copies
        self.uplinks = Uplinks(db)
        self.exchange = Exchange(db, first_serial=process(db).startup_ms)
        self._reach = Reach(db)
        self._handovers = OwnHandovers(db)
        self.known_handovers = HandoverStore(db)
        self._database = _Lasting(holds=True)
        self._troubled = _Lasting(holds=False)

        self._stage = Stage.STARTS
        self._entered_at = 0.0
        self._was_last = False
        """Whether all partners seemed to be off when this gateway was cut off. It then need not wait for them."""
        self._is_new = True
        """Whether this host has heard no other since it has become a gateway."""
        self._answers_by = 0.0
        """The time by which the partners can have answered, after this gateway was out of their reach."""
        self.has_flows = False
        """Whether the switch has had all flows in its present session."""
        self._had_flows = False
        self.restarts_until = 0.0
        """Until this time, the gateway yields for a restart of its daemons, as in a drain."""
        self.moves = 0
        """A counter that grows whenever this gateway's decisions or its partners' may have moved ports."""

    def resume(self, now: float) -> None:
        """Go on where the previous process has stopped, before this one changes any BFD session.

        After a boot, the very first packet of each session must carry the signal, or the other hosts would send here.
        """
        if self._stage is not Stage.STARTS:
            return
        db = self._db
        self.known_handovers.restore()
        self._handovers.inherit(self.known_handovers.by_giver.get(self._name, frozenset()), now)
        if not may_yield(db):
            self._enter(Stage.IDLE, now)
            return
        interfaces = list(filter(None, (db.get(vswitch.Interface, ref) for ref in db.every(vswitch.Interface))))
        has_signal = any(BFDConfig.cpath_down(row.bfd) for row in interfaces)
        has_session = any(row.bfd_status.get("state") == "up" for row in interfaces)
        is_cut_off = has_signal or (not has_session and self.may_be_replaced)
        self._enter(Stage.CUT_OFF if is_cut_off else Stage.IDLE, now)
        self._store_yielding()

    def note_flows(self, now: float, *, is_connected: bool, are_installed: bool) -> list[PacketOut]:
        """Learn whether the switch is connected, and has all flows; returns the frames to send.

        This host speaks only after it has had both.
        """
        if are_installed or not is_connected:
            self.has_flows = are_installed
            self.uplinks.note_flows(are_installed=are_installed)
        if are_installed and self._handovers.finish():
            return list(self.exchange.tell(self._status, now, asks=True))
        return []

    def follow(self, now: float, *, has_database: bool, sent_until: float) -> list[PacketOut]:
        """Bring the facts up to date; returns the frames to send. The switch has sent those up to `sent_until`."""
        db = self._db
        self._database.note(now, holds=has_database)
        if not self._had_flows:
            self._answers_by = now + ANSWER_S
        self._had_flows = self.has_flows
        if self._stage is Stage.IDLE and not self._is_needed(now):
            self._is_new = True
            self.known_handovers.replace({})
            return []

        self._is_new = self._is_new and not self._can_hear
        self._reach.follow(now)
        packets = self.uplinks.follow(now, sent_until)
        health = self.uplinks.health(now)
        watched = {uplink: state for uplink, state in health.items() if self.uplinks.is_watched(uplink)}
        store(db, Own, OWN, self._describe(health, watched, now))
        self.exchange.follow(now, can_hear=self._can_hear)
        self._follow_handovers(watched, now)
        self._advance(now)

        has_bad_uplink = any(state is not Health.UP for state in watched.values())
        is_troubled = self.is_in_maintenance(now) or self._stage in YIELDING or has_bad_uplink
        self._troubled.note(now, holds=is_troubled)
        store(db, Trouble, GATEWAY, self._trouble(now))
        by_giver = self._handovers_by_giver()
        asks = is_troubled or any(by_giver.values()) or bool(self._handovers.told)
        frames = list(self.exchange.tell(self._status, now, asks=asks))

        # These facts come last, because the next query has to follow them for all ports.
        changes_signal = (self._stage in YIELDING) != is_yielding(db)
        self._store_yielding()
        if self.known_handovers.replace(by_giver) or changes_signal:
            self.moves += 1
        return packets + frames if self.has_flows else packets

    def _follow_handovers(self, watched: dict[Uplink, Health], now: float) -> None:
        handovers = self._handovers
        for standby in handovers.unconfirmed:
            if partner_of(self._db, standby).status and self.exchange.has_heard(standby, self._status):
                handovers.confirm(standby, now)
        awaits_copies = handovers.is_returning and self._copies_connections and self._copies.awaits_copies
        handovers.follow(watched, now, awaits_copies=awaits_copies)

    def _handovers_by_giver(self) -> dict[str, frozenset[Handover]]:
        by_giver = {self._name: self._handovers.in_effect}
        for partner, status in self.exchange.latest_statuses().items():
            name = name_of(self._db, partner)
            earlier = self.known_handovers.by_giver.get(name, frozenset())
            handovers = earlier if status is None else frozenset(status.handovers or ())
            if handovers and self.exchange.may_have_missed_news(partner) and self._database.holds:
                # The partner may have taken its ports back meanwhile, and have no ovn-controller that could say so.
                handovers = handovers.difference(disproved_handovers(self._db, partner))
            by_giver[name] = handovers
        return by_giver

    def due(self, now: float) -> float:
        """The next timer. A gateway in trouble keeps asking its partners, so its longer waits need none."""
        timers = [self.uplinks.due(now), self.exchange.due()]
        if self._stage is Stage.RETURNS:
            timers += [self._entered_at + REUNION_S, self._answers_by]
        return min((at for at in timers if at > now), default=NEVER)

    def is_in_maintenance(self, now: float) -> bool:
        """Whether the gateway is drained, or has handed over for a restart."""
        return self._is_drained or now < self.restarts_until

    @property
    def next_move(self) -> Move | None:
        if self._stage in (Stage.PREPARES, Stage.INTENDS):
            return Move.YIELD
        if self._stage is Stage.RETURNS or self._handovers.is_returning:
            return Move.RETURN
        return Move.FAILURE if own_state(self._db).is_doubtful else None

    # The steps

    def _advance(self, now: float) -> None:
        """Take the steps that are due, up to one that changes the fact `Yielding`, on which the obstacles depend."""
        while (self._stage in YIELDING) == is_yielding(self._db):
            situation = self._situation(now)
            stage = next_stage(self._stage, situation)
            if stage is None:
                return
            if self._stage in (Stage.PREPARES, Stage.RETURNS) and is_overdue(situation):
                log.warning("the copies of connections have not arrived within %.0f s, so some may break", COPIES_S)
            self._enter(stage, now)

    def _enter(self, stage: Stage, now: float) -> None:
        if self._stage in YIELDING and stage not in YIELDING:
            log.info("this gateway no longer yields its ports")
        if stage is Stage.CUT_OFF:
            self._was_last = self._is_last
        if self._stage is Stage.CUT_OFF and now > self._answers_by + REUNION_S:
            # The flows have been there for long, so it was the network that kept the partners out of reach.
            self._answers_by = now + REUNION_S
        self._stage = stage
        self._entered_at = now

    def _store_yielding(self) -> None:
        store(self._db, Yielding, GATEWAY, Yielding() if self._stage in YIELDING else None)

    # The conditions, which change nothing

    def _situation(self, now: float) -> Situation:
        db = self._db
        states = {session.state for session in db.items(_SESSIONS)}
        is_deaf = not self._can_hear and self.may_be_replaced
        return Situation(
            in_stage_s=now - self._entered_at,
            is_needed=self._is_needed(now),
            is_alone=states == {PeerState.DOWN} and is_deaf and not self._awaits_first_sessions,
            is_deaf=is_deaf,
            has_reason=self.is_in_maintenance(now),
            has_obstacle=bool(db.items(OBSTACLES)),
            owes_copies=self._stage is Stage.PREPARES and self._owes_copies,
            is_agreed=all(map(self._agrees, db.items(SUCCESSORS))),
            misses_partner=bool(db.items(AWAITED)) and not self._was_last,
            is_unprepared=self._stage is Stage.RETURNS and self._is_unprepared,
            is_unserved=self._stage is Stage.RETURNS and now >= self._answers_by and bool(db.items(UNRESPONSIVE)),
        )

    @property
    def _name(self) -> str:
        return chassis_name(self._db) or ""

    @property
    def _is_drained(self) -> bool:
        return is_on(self._db, HostIds.ovn_gateway_drain)

    def _is_needed(self, now: float) -> bool:
        return bool(self._db.items(DUTIES)) or self.is_in_maintenance(now)

    @property
    def _can_hear(self) -> bool:
        return self.has_flows and any(session.is_heard for session in self._db.items(_SESSIONS))

    @property
    def _awaits_first_sessions(self) -> bool:
        """Whether the sessions are down only because they are new, and no partner has claimed a port."""
        return self._is_new and not any(has_claimed(self._db, partner) for partner in self._db.items(OBEYING))

    @property
    def may_be_replaced(self) -> bool:
        """Whether a gateway that obeys the signal may have this host's ports. A new Chassis row is in no group yet."""
        db = self._db
        return may_yield(db) and (bool(db.items(OBEYING)) or is_uncompiled(db))

    @property
    def can_hand_over(self) -> bool:
        """Whether the gateways that would get this host's ports all seem to obey the signal."""
        db = self._db
        return self.may_be_replaced and set(db.items(NEXT_STANDBYS)) <= set(db.items(OBEYING))

    @property
    def _is_last(self) -> bool:
        """Whether no partner has a port or has been reached lately. A new process knows only the former."""
        db = self._db
        for partner in db.items(OBEYING):
            is_off = self._stage is Stage.STARTS or db.get(LastingOutage, name_of(db, partner)) is not None
            if has_claimed(db, partner) or not is_off:
                return False
        return not is_uncompiled(db)

    @property
    def _copies_connections(self) -> bool:
        copying = self._db.get(Copying, COPYING)
        return wants_copies(self._db) and not (copying and copying.obstacle)

    @property
    def _owes_copies(self) -> bool:
        copying = self._db.get(Copying, COPYING)
        if copying and copying.short_heirs and not self._is_drained:
            # A restart cannot wait until somebody makes room.
            return False
        return self._copies_connections and self._copies.owes_copies

    @property
    def _is_unprepared(self) -> bool:
        db = self._db
        if not may_yield(db):
            return False
        if is_uncompiled(db) or any(shows_life(db, chassis) for chassis in db.items(AWAITED)):
            return True
        has_living_successor = any(shows_life(db, chassis) for chassis in db.items(SUCCESSORS))
        if has_living_successor and (own_state(db).is_doubtful or self._handovers.unconfirmed):
            return True
        return self._copies_connections and self._copies.awaits_copies

    def _agrees(self, successor: str) -> bool:
        """Whether a successor has heard of this host's intention, and does not itself yield first."""
        partner = partner_of(self._db, successor)
        if partner.status is None:
            # Only a preferred gateway may be silent. It has the ports already.
            return True
        if not self.exchange.has_heard(successor, self._status):
            return False
        if partner.status.stance is Stance.INTENDS:
            return self._name < name_of(self._db, successor)
        return partner.status.stance is Stance.SERVES

    # The descriptions for the partners and for the user

    @property
    def _status(self) -> Status:
        stance = Stance.SERVES
        if self._stage is Stage.INTENDS:
            stance = Stance.INTENDS
        elif self._stage in YIELDING:
            stance = Stance.YIELDS
        return replace(own_state(self._db).status, stance=stance, handovers=self._handovers.told)

    def _describe(self, health: dict[Uplink, Health], watched: dict[Uplink, Health], now: float) -> Own:
        """This host's status, without its stance and its handovers."""
        told = []
        for uplink, state in sorted(health.items()):
            if uplink.next_hop or state is not Health.UP:
                told.append((uplink, state))
        is_lasting = now >= self._database.since + DATABASE_S
        unreached = self._reach.unreached(now)[:MAX_UNREACHED]
        status = Status(
            uplinks=tuple(told),
            lacks_database=is_lasting and not self._database.holds,
            unreached=tuple(map(checksum, unreached)),
            without_cards=self.uplinks.without_cards(),
        )
        down = [uplink for uplink, state in sorted(watched.items()) if state is Health.DOWN]
        # The next hops behind a lost carrier are no failures of their own.
        failed = tuple(uplink for uplink in down if not uplink.next_hop or uplink.carrier not in down)
        has_database = is_lasting and self._database.holds
        return Own(status, failed, has_database, Health.DOUBTFUL in watched.values(), self._reach.newly_reached)

    def _trouble(self, now: float) -> Trouble | None:
        """The state to report. A gateway that does not yield first gives its partners time to answer."""
        db = self._db
        handed = self._handed()
        if self._stage in YIELDING:
            return self._reasons_to_yield(handed, now)
        if now < self._troubled.since + SILENCE_S:
            return Trouble(handed=handed) if handed else None
        kept = tuple(kept_uplinks(db, self.uplinks.is_expected_to_work, handed))
        is_in_maintenance = self.is_in_maintenance(now)
        if not (is_in_maintenance or kept or handed):
            return None
        obstacle = min(db.items(OBSTACLES), default="") if is_in_maintenance else ""
        return Trouble(self._is_drained, obstacle, handed, kept)

    def _handed(self) -> Handed | None:
        networks = self._handovers.networks
        if not networks:
            return None
        causes = sorted(uplink for uplink in self._handovers.stable_at if uplink.network in networks)
        involved = {part for uplink in causes for part in (uplink, uplink.carrier)}
        failed = tuple(uplink for uplink in own_state(self._db).failed if uplink in involved)
        unstable = {uplink.network for uplink in causes} or networks
        recovering = unstable - {uplink.network for uplink in failed}
        bridgeless = frozenset(network for network in networks if bridge_of(self._db, network) is None)
        return Handed(failed, tuple(sorted(recovering)), bridgeless, awaits_copies=self._handovers.is_returning)

    def _reasons_to_yield(self, handed: Handed | None, now: float) -> Trouble | None:
        db = self._db
        if self._is_drained:
            return Trouble(is_drained=True, handed=handed)
        if now < self.restarts_until or not db.items(DUTIES):
            return None
        has_source = any(copies_connections(db, chassis) for chassis in db.items(NEXT_STANDBYS))
        awaits_copies = self._stage is Stage.RETURNS and self._copies_connections and has_source
        return Trouble(handed=handed, awaits_copies=awaits_copies, awaits_partners=not awaits_copies)
