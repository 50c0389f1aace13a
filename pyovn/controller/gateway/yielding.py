"""Decides when this gateway yields, and when it returns.

A gateway that has a reason and no obstacle first tells its successors that it intends to yield, and waits for their
answers. If two gateways would yield to each other, at least one of them learns that, and the one whose name sorts first
goes ahead.

With `ovn-copy-connections`, the planned moves also wait for the copies: a drain until the successors have them, and a
return until this gateway has them. So a gateway that has booted or was cut off yields at first. A failure never waits.
"""

from __future__ import annotations

import logging
from typing import Protocol

from pyovn.controller.binding.ha import SESSIONS, PeerState, is_yielding, peer_state
from pyovn.controller.facts import COPYING, GATEWAY, Copying, LastingOutage, Yielding, process, store
from pyovn.controller.gateway.duties import PARTNERS
from pyovn.controller.gateway.exchange import SILENCE_S, Exchange, Partner
from pyovn.controller.gateway.report import Trouble
from pyovn.controller.gateway.settings import is_in_use, next_hops
from pyovn.controller.gateway.status import MAX_UNREACHED, Health, Stage, Status, Uplink, checksum
from pyovn.controller.gateway.succession import AWAITED, GAINS, OBSTACLES, OWN, SUCCESSORS, Own, name_of
from pyovn.controller.gateway.uplinks import Uplinks
from pyovn.controller.host.grace import is_uncompiled
from pyovn.controller.host.settings import chassis_name, is_on, may_yield
from pyovn.core.machine import NEVER
from pyovn.core.value import replace
from pyovn.openflow.message import PacketOut
from pyovn.query import Engine, each
from pyovn.schemas import vswitch
from pyovn.schemas.vswitch_settings import BFDConfig, HostIds

log = logging.getLogger("binding")

STABLE_S = 30.0
"""A gateway returns when its uplinks have been up for this long. A port of a physical switch may need that time to
start forwarding.
"""
DATABASE_S = 30.0
"""How long the southbound database must be lost or back, before gateways compare that. They reconnect at different
times.
"""


COPIES_S = 60.0
"""The longest wait for copies of connections."""


def _state_of(db: Engine, chassis: str) -> list[PeerState]:
    return [peer_state(db, chassis)]


_SESSION_STATES = each((SESSIONS, _state_of))


def _watches_uplinks(db: Engine) -> bool:
    return is_on(db, HostIds.ovn_uplink_failover) or bool(next_hops(db))


class Copies(Protocol):
    """The progress of copying connections (`copying/`)."""

    @property
    def awaits_copies(self) -> bool: ...

    @property
    def owes_copies(self) -> bool: ...


class Gateway:
    """Keeps the facts `Yielding` and `Trouble`."""

    def __init__(self, db: Engine, copies: Copies) -> None:
        self._db = db
        self._copies = copies
        self._waits_since = NEVER
        """The time since which only the copies of connections keep this host from yielding or from returning."""
        self._is_waiting = False
        self.uplinks = Uplinks(db)
        self.exchange = Exchange(db, first_serial=process(db).startup_ms)
        self._stage = Stage.SERVES
        self._causes: dict[Uplink, float] = {}
        """The uplinks because of which this host yields, each with the time at which it will have been stable."""
        self._holds_until = 0.0
        """The end of a wait for uplinks that may have been the causes of the previous process."""
        self._troubled_since = NEVER
        self._has_resumed = False
        self._is_active = False
        self.has_flows = False
        """Whether the switch has had all flows in its present session."""
        self._is_connected = True
        self._connection_changed_at = 0.0

    def resume(self, now: float) -> None:
        """Go on where the previous process has stopped, before this one changes any BFD session.

        After a boot, the very first packet of each session must carry the signal, or the other hosts would send here.
        """
        if self._has_resumed:
            return
        self._has_resumed = True
        db = self._db
        if not may_yield(db):
            return
        interfaces = list(filter(None, (db.get(vswitch.Interface, ref) for ref in db.every(vswitch.Interface))))
        has_signal = any(BFDConfig.cpath_down(row.bfd) for row in interfaces)
        has_session = any(row.bfd_status.get("state") == "up" for row in interfaces)
        if has_signal and not self._is_drained and _watches_uplinks(db):
            self._holds_until = now + STABLE_S
        if has_signal or (not has_session and (self._is_drained or self._copies_connections)):
            self._enter(Stage.YIELDS)

    def note_flows(self, *, is_connected: bool, are_installed: bool) -> None:
        """Learn whether the switch is connected, and has all flows. This host speaks only after it has had both."""
        if are_installed or not is_connected:
            self.has_flows = are_installed
            self.uplinks.note_flows(are_installed=are_installed)

    def follow(self, now: float, *, has_database: bool) -> list[PacketOut]:
        """Bring the facts up to date; returns the frames to send."""
        db = self._db
        if has_database != self._is_connected:
            self._is_connected = has_database
            self._connection_changed_at = now
        was_active, self._is_active = self._is_active, is_in_use(db)
        if not (was_active or self._is_active):
            return []

        packets = self.uplinks.follow(now)
        health = self.uplinks.health(now)
        watched = {uplink: state for uplink, state in health.items() if self.uplinks.is_watched(uplink)}
        own = self._describe(health, watched, now)
        store(db, Own, OWN, own)
        sessions = db.items(_SESSION_STATES)
        can_hear = self.has_flows and PeerState.UP in sessions
        self.exchange.follow(now, can_hear=can_hear)
        if self._copies_connections and db.items(PARTNERS) and set(sessions) == {PeerState.DOWN}:
            # The other gateways take the ports of a host that is cut off, and it must not draw them back unprepared.
            self._enter(Stage.YIELDS)
        if not can_hear:
            self._waits_since = NEVER

        is_troubled = self._is_drained or is_yielding(db) or any(state is not Health.UP for state in watched.values())
        if is_troubled:
            self._troubled_since = min(self._troubled_since, now)
            self._follow_causes(watched, now)
            self._decide(now)
        else:
            self._troubled_since = NEVER
            self._enter(Stage.SERVES)
        store(db, Trouble, GATEWAY, self._trouble(own, now))

        frames = list(self.exchange.tell(replace(own.status, stage=self._stage), now, asks=is_troubled))
        return packets + frames if self.has_flows else packets

    def due(self, now: float) -> float:
        """The next timer. A gateway in trouble keeps asking its partners, so its longer waits need none."""
        at = min(self.uplinks.due(now), self.exchange.due())
        return at if at > now else NEVER

    @property
    def _is_drained(self) -> bool:
        return is_on(self._db, HostIds.ovn_gateway_drain)

    @property
    def _copies_connections(self) -> bool:
        copying = self._db.get(Copying, COPYING)
        return is_on(self._db, HostIds.ovn_copy_connections) and not (copying and copying.obstacle)

    def _describe(self, health: dict[Uplink, Health], watched: dict[Uplink, Health], now: float) -> Own:
        """This host's status, without its stage."""
        told = []
        for uplink, state in sorted(health.items()):
            if uplink.next_hop or state is not Health.UP:
                told.append((uplink, state))
        is_lasting = now >= self._connection_changed_at + DATABASE_S
        unreached = sorted(self._db.every(LastingOutage))[:MAX_UNREACHED]
        status = Status(
            uplinks=tuple(told),
            lacks_database=is_lasting and not self._is_connected,
            unreached=tuple(map(checksum, unreached)),
            without_cards=self.uplinks.without_cards(),
        )
        down = [uplink for uplink, state in sorted(watched.items()) if state is Health.DOWN]
        # The next hops behind a lost carrier are no failures of their own.
        failed = tuple(uplink for uplink in down if not uplink.next_hop or uplink.carrier not in down)
        return Own(status, failed, has_database=is_lasting and self._is_connected)

    def _follow_causes(self, watched: dict[Uplink, Health], now: float) -> None:
        """Note the uplinks that are worth yielding for, and forget those that are stable again."""
        earlier = self._causes if is_yielding(self._db) else {}
        self._causes = dict.fromkeys(self._db.items(GAINS), NEVER)
        for uplink, stable_at in earlier.items():
            if uplink not in watched:
                continue
            if watched[uplink] is not Health.UP:
                self._causes[uplink] = NEVER
            elif now < stable_at:
                self._causes[uplink] = min(stable_at, now + STABLE_S)

    def _decide(self, now: float) -> None:
        db = self._db
        is_held = is_yielding(db) and _watches_uplinks(db) and now < self._holds_until
        has_reason = self._is_drained or bool(self._causes) or is_held
        self._is_waiting = self._waits_for_copies(now, has_reason=has_reason)
        if db.items(OBSTACLES):
            self._enter(Stage.SERVES)
        elif self._is_waiting:
            return
        elif not has_reason:
            self._enter(Stage.SERVES)
        elif self._stage is Stage.SERVES:
            self._enter(Stage.INTENDS)
        elif self._stage is Stage.INTENDS and all(map(self._agrees, db.items(SUCCESSORS))):
            self._enter(Stage.YIELDS)

    def _waits_for_copies(self, now: float, *, has_reason: bool) -> bool:
        """Whether a drain or a return is due, and should wait for the copies of connections."""
        db = self._db
        if is_yielding(db):
            is_unclear = bool(db.items(AWAITED)) or is_uncompiled(db)
            lacks_copies = not has_reason and (is_unclear or self._copies.awaits_copies)
        else:
            lacks_copies = self._is_drained and not self._causes and self._copies.owes_copies
        if not (lacks_copies and self._copies_connections) or db.items(OBSTACLES):
            self._waits_since = NEVER
            return False
        self._waits_since = min(self._waits_since, now)
        if now < self._waits_since + COPIES_S:
            return True
        if self._is_waiting:
            log.warning("the copies of connections have not arrived within %.0f s, so some may break", COPIES_S)
        return False

    def _agrees(self, successor: str) -> bool:
        """Whether a successor has heard of this host's intention, and does not itself yield first."""
        partner = self._db.get(Partner, successor)
        if partner is None or partner.status is None:
            # Only a preferred gateway may be silent. It has the ports already.
            return True
        if not self.exchange.is_heard_by(successor):
            return False
        if partner.status.stage is Stage.INTENDS:
            return (chassis_name(self._db) or "") < name_of(self._db, successor)
        return partner.status.stage is Stage.SERVES

    def _enter(self, stage: Stage) -> None:
        if self._stage is Stage.YIELDS and stage is not Stage.YIELDS:
            log.info("this gateway no longer yields its ports")
            self._holds_until = 0.0
        self._stage = stage
        store(self._db, Yielding, GATEWAY, Yielding() if stage is Stage.YIELDS else None)

    def _trouble(self, own: Own, now: float) -> Trouble | None:
        """The state to report. A gateway that does not yield first gives its partners time to answer."""
        if is_yielding(self._db):
            dead = {uplink.network for uplink in own.failed}
            recovering = tuple(uplink for uplink in sorted(self._causes) if uplink.network not in dead)
            return Trouble(self._is_drained, own.failed, recovering, awaits_copies=self._is_waiting)
        if now < self._troubled_since + SILENCE_S or not (self._is_drained or own.failed):
            return None
        obstacle = min(self._db.items(OBSTACLES), default="")
        return Trouble(self._is_drained, own.failed, obstacle=obstacle)
