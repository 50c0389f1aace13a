"""Decides when this gateway yields, and when it returns.

A gateway that has a reason and no obstacle first tells its successors that it intends to yield, and waits for their
answers. If two gateways would yield to each other, at least one of them learns that, and the one whose name sorts first
goes ahead.
"""

from __future__ import annotations

import logging

from pyovn.controller.binding.ha import SESSIONS, PeerState, is_yielding, peer_state
from pyovn.controller.facts import GATEWAY, LastingOutage, Yielding, process, store
from pyovn.controller.gateway.exchange import SILENCE_S, Exchange, Partner
from pyovn.controller.gateway.report import Trouble
from pyovn.controller.gateway.settings import is_in_use
from pyovn.controller.gateway.status import MAX_UNREACHED, Health, Stage, Status, Uplink, checksum
from pyovn.controller.gateway.succession import GAINS, OBSTACLES, OWN, SUCCESSORS, Own, name_of
from pyovn.controller.gateway.uplinks import Uplinks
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


def _live(db: Engine, chassis: str) -> list[bool]:
    return [True] if peer_state(db, chassis) is PeerState.UP else []


_HAS_LIVE_SESSION = each((SESSIONS, _live))


class Gateway:
    """Keeps the facts `Yielding` and `Trouble`."""

    def __init__(self, db: Engine) -> None:
        self._db = db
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
        self._has_flows = False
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
        if self._is_drained:
            is_resumed = has_signal or not has_session
        else:
            is_resumed = has_signal
            self._holds_until = now + STABLE_S
        if is_resumed:
            self._enter(Stage.YIELDS)

    def note_flows(self, *, is_connected: bool, are_installed: bool) -> None:
        """Learn whether the switch is connected, and has all flows. This host speaks only after it has had both."""
        if are_installed or not is_connected:
            self._has_flows = are_installed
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
        self.exchange.follow(now, can_hear=self._has_flows and bool(db.items(_HAS_LIVE_SESSION)))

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
        return packets + frames if self._has_flows else packets

    def due(self, now: float) -> float:
        """The next timer. A gateway in trouble keeps asking its partners, so its longer waits need none."""
        at = min(self.uplinks.due(now), self.exchange.due())
        return at if at > now else NEVER

    @property
    def _is_drained(self) -> bool:
        return is_on(self._db, HostIds.ovn_gateway_drain)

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
        is_held = is_yielding(db) and may_yield(db) and now < self._holds_until
        has_reason = self._is_drained or bool(self._causes) or is_held
        if not has_reason or db.items(OBSTACLES):
            self._enter(Stage.SERVES)
        elif self._stage is Stage.SERVES:
            self._enter(Stage.INTENDS)
        elif self._stage is Stage.INTENDS and all(map(self._agrees, db.items(SUCCESSORS))):
            self._enter(Stage.YIELDS)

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
            return Trouble(self._is_drained, own.failed, recovering)
        if now < self._troubled_since + SILENCE_S or not (self._is_drained or own.failed):
            return None
        obstacle = min(self._db.items(OBSTACLES), default="")
        return Trouble(self._is_drained, own.failed, obstacle=obstacle)
