"""Decides when this gateway hands over the ports of a failed physical network, and when it takes them back.

Each `Offer`, a set of networks and a standby, goes through the steps of `Step` by itself. So a router without a healthy
standby keeps no other router on a dead uplink, and the routers of healthy networks do not move.

Both moves are made before the old path is broken. This gateway lets go only after the standby has heard of the
handover, and tells the standby to let go only after its own switch serves the ports again.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator
from enum import Enum, auto
from typing import NamedTuple

from pyovn.controller.binding.duties import DUTIES, Duty
from pyovn.controller.binding.ha import PeerState, has_yielded, is_available, peer_state
from pyovn.controller.binding.leader import handover_to, hands_over, name_of, obeys
from pyovn.controller.facts import Handover
from pyovn.controller.gateway.exchange import Contact, partner_of
from pyovn.controller.gateway.stages import COPIES_S
from pyovn.controller.gateway.status import MAX_HANDOVERS, Health, Uplink
from pyovn.controller.gateway.weakness import absence_of, own_state, silence_of, weakness_of
from pyovn.controller.host.chassis import chassis_ref
from pyovn.core.machine import NEVER
from pyovn.query import Engine, each, query

log = logging.getLogger("binding")

STABLE_S = 30.0
"""Ports return when their uplinks have been up for this long. A port of a physical switch may need that time to start
forwarding.
"""


class Offer(NamedTuple):
    """A possible handover."""

    networks: frozenset[str]
    standby: str


def _offers(db: Engine, duty: Duty) -> Iterator[Offer]:
    if duty.networks:
        yield from (Offer(duty.networks, standby) for standby in duty.after(chassis_ref(db)))


OFFERS = each((DUTIES, _offers))


@query
def obstacle_to(db: Engine, offer: Offer) -> str:
    """The reason why a standby must not have the ports; empty if there is none.

    A standby that has them already need not answer while it is busy or restarts its controller.
    """
    standby = offer.standby
    has_ports = hands_over(db, chassis_ref(db) or "", standby, offer.networks)
    if peer_state(db, standby) is PeerState.DOWN or has_yielded(db, standby):
        return absence_of(db, standby)
    partner = partner_of(db, standby)
    if partner.status is None:
        is_excused = has_ports and obeys(db, standby) and partner.contact is not Contact.LOST
        return "" if is_excused else silence_of(db, standby)
    if partner.status.handovers is None:
        return f"{name_of(db, standby)} runs pyovn 26.3.12, which takes over only for a drain"
    return weakness_of(db, standby, partner.status, offer.networks, has_ports=has_ports)


def _gains(db: Engine, offer: Offer) -> Iterator[tuple[Offer, Uplink]]:
    failed = [uplink for uplink in own_state(db).failed if uplink.network in offer.networks]
    if not failed or obstacle_to(db, offer) or not is_available(db, offer.standby):
        return
    status = partner_of(db, offer.standby).status
    for uplink in failed:
        if status is not None and status.health(uplink) is Health.UP:
            yield offer, uplink


_GAINS = each((OFFERS, _gains))
"""The offers that are worth making, each with a failed uplink that works on the standby."""


class Step(Enum):
    OFFERED = auto()
    """The standby has yet to hear of it."""
    GIVEN = auto()
    WANTED_BACK = auto()
    """The uplinks are stable, and this gateway waits for the copies of connections."""
    TAKEN_BACK = auto()
    """This gateway serves again, as soon as its switch has the flows."""


class _Progress(NamedTuple):
    step: Step
    since: float


class OwnHandovers:
    def __init__(self, db: Engine) -> None:
        self._db = db
        self._progress: dict[Offer, _Progress] = {}
        self.stable_at: dict[Uplink, float] = {}
        """The uplinks that have caused a handover, each with the time at which it will have been stable."""
        self._unknown_until: float | None = None
        """While inherited handovers stay without a known cause, the earliest time at which that ends."""

    def inherit(self, handovers: frozenset[Handover], now: float) -> None:
        """Go on with the handovers of the previous process. Any uplink may have been their cause."""
        for offer in self._db.items(OFFERS):
            if self._handover(offer) in handovers:
                self._progress[offer] = _Progress(Step.GIVEN, now)
                self._unknown_until = now + STABLE_S

    def follow(self, watched: dict[Uplink, Health], now: float, *, awaits_copies: bool) -> None:
        is_probed = Health.DOUBTFUL not in watched.values()
        if self._unknown_until is not None and now >= self._unknown_until and is_probed:
            self._unknown_until = None
        gains = self._db.items(_GAINS)
        if not gains and not self._progress:
            self.stable_at = {}
            return
        self._follow_causes({uplink for _, uplink in gains}, watched, now)
        for offer, _ in gains:
            is_new = offer not in self._progress and len(self._progress) < MAX_HANDOVERS
            if is_new or offer in self._at(Step.TAKEN_BACK):
                self._progress[offer] = _Progress(Step.OFFERED, now)

        offers = set(self._db.items(OFFERS))
        for offer, progress in list(self._progress.items()):
            if offer not in offers:
                del self._progress[offer]
                continue
            is_watched = any(uplink.network in offer.networks for uplink in watched)
            step = self._next_step(offer, progress, now, is_watched=is_watched, awaits_copies=awaits_copies)
            if step is not progress.step:
                self._progress[offer] = _Progress(step, now)

    def _follow_causes(self, gains: set[Uplink], watched: dict[Uplink, Health], now: float) -> None:
        earlier = self.stable_at
        self.stable_at = dict.fromkeys(gains, NEVER)
        for uplink, stable_at in earlier.items():
            if uplink not in watched:
                continue
            if watched[uplink] is not Health.UP:
                self.stable_at[uplink] = NEVER
            elif now < stable_at:
                self.stable_at[uplink] = min(stable_at, now + STABLE_S)

    def _next_step(
        self, offer: Offer, progress: _Progress, now: float, *, is_watched: bool, awaits_copies: bool
    ) -> Step:
        if progress.step is Step.TAKEN_BACK or obstacle_to(self._db, offer):
            return Step.TAKEN_BACK
        is_inherited = is_watched and self._unknown_until is not None
        if is_inherited or any(uplink.network in offer.networks for uplink in self.stable_at):
            return Step.OFFERED if progress.step is Step.OFFERED else Step.GIVEN
        if progress.step is not Step.WANTED_BACK:
            return Step.WANTED_BACK
        if not awaits_copies:
            return Step.TAKEN_BACK
        if now < progress.since + COPIES_S:
            return Step.WANTED_BACK
        log.warning("the copies of connections have not arrived within %.0f s, so some may break", COPIES_S)
        return Step.TAKEN_BACK

    def confirm(self, standby: str, now: float) -> None:
        """A standby has heard of all that is `told`."""
        for offer in self._at(Step.OFFERED):
            if offer.standby == standby:
                self._progress[offer] = _Progress(Step.GIVEN, now)

    def finish(self) -> bool:
        """The switch has all flows. Returns whether that changes what is `told`."""
        finished = self._at(Step.TAKEN_BACK)
        for offer in finished:
            del self._progress[offer]
        return bool(finished)

    def _at(self, *steps: Step) -> list[Offer]:
        return [offer for offer, progress in self._progress.items() if progress.step in steps]

    def _handover(self, offer: Offer) -> Handover:
        return handover_to(self._db, offer.standby, offer.networks)

    @property
    def told(self) -> tuple[Handover, ...]:
        """The handovers that the other gateways should follow."""
        return tuple(sorted(map(self._handover, self._progress)))

    @property
    def in_effect(self) -> frozenset[Handover]:
        """The handovers that this gateway follows."""
        return frozenset(map(self._handover, self._at(Step.GIVEN, Step.WANTED_BACK)))

    @property
    def networks(self) -> frozenset[str]:
        """The physical networks of those."""
        return frozenset(network for offer in self._at(Step.GIVEN, Step.WANTED_BACK) for network in offer.networks)

    @property
    def unconfirmed(self) -> set[str]:
        """The standbys that have yet to hear of a handover."""
        return {offer.standby for offer in self._at(Step.OFFERED)}

    @property
    def is_returning(self) -> bool:
        return bool(self._at(Step.WANTED_BACK))
