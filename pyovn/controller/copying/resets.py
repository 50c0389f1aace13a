"""Stops TCP resets on the routers that come here in a planned move, until their last connections have followed.

Some connections always begin after the last copies were sent. For example, a client has just reached backend 1 through
gw1. Its next segment comes to gw2, which has no entry for it, and chooses backend 2. That answers with a reset, which
would end the connection. Without the reset, the client only repeats its segment, and by then the handover has brought
the entry (`handover.py`). The same holds for a backend's reply, and for a source port that SNAT has changed.

The flows are added while the routers are still elsewhere, so they change no cached flow, and make no traffic wait.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator
from typing import NamedTuple

from pyovn.controller.binding.duties import router_port_of
from pyovn.controller.copying.handover import HANDOVER_S
from pyovn.controller.copying.zones import Zone, zone_names
from pyovn.controller.facts import Fact
from pyovn.controller.physical.ports import any_port_keys
from pyovn.controller.rule import Rule
from pyovn.controller.tables import INPORT, OUTPORT, OFTable
from pyovn.openflow.match import Match
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, TCP
from pyovn.packet.tcp import RST
from pyovn.query import Engine
from pyovn.schemas import sb

PRIORITY = 200


class Expected(NamedTuple):
    """The fact that a gateway will hand over a zone's connections. Keyed by the zone's name."""

    source: str


def reset_rules(db: Engine, ref: str) -> Iterator[Rule]:
    """The flows that drop the resets that enter or leave a router by its gateway port."""
    if not any(db.get(Expected, name) for name in zone_names(db, ref)):
        return
    port = db.get(sb.PortBinding, ref)
    gateway = router_port_of(db, port) if port else None
    keys = any_port_keys(db, gateway.uuid) if gateway else None
    if keys is None:
        return
    for side in (INPORT, OUTPORT):
        for ethertype in (ETH_IPV4, ETH_IPV6):
            is_reset = {"eth_type": ethertype, "nw_proto": TCP, "tcp_flags": (RST, RST)}
            match = Match.of({"metadata": keys.datapath, side: keys.port, **is_reset})
            yield Rule(OFTable.CHECK_LOOPBACK, PRIORITY, match, (), keys.cookie)


class Expectations:
    """Keeps the facts `Expected`."""

    def __init__(self, db: Engine) -> None:
        self._db = db
        self._zones: dict[str, Expected] = {}
        self._sources: set[str] = set()
        self._ends_at = 0.0
        self.awaits_flows = False

    def begin(self, zones: Iterable[Zone], now: float) -> None:
        """Expect the handover of some zones from their sources."""
        facts = []
        for zone in zones:
            expected = Expected(zone.role.source or "")
            facts.append(Fact(Expected, zone.name, self._zones.get(zone.name), expected))
            self._zones[zone.name] = expected
            self._sources.add(expected.source)
        if facts:
            self._db.feed(facts)
            self._ends_at = now + HANDOVER_S
            self.awaits_flows = True

    def end(self, names: Iterable[str]) -> None:
        facts = [Fact(Expected, name, self._zones.pop(name), None) for name in names if name in self._zones]
        if facts:
            self._db.feed(facts)

    def end_all(self) -> None:
        self.end(list(self._zones))

    def follow(self, living: Container[str], now: float, *, are_flows_current: bool) -> None:
        """Give up the handovers that are overdue, or whose sources have died."""
        if are_flows_current:
            self.awaits_flows = False
        lost = {source for source in self._sources if source not in living or now >= self._ends_at}
        if lost:
            self._sources -= lost
            self.end([name for name, expected in self._zones.items() if expected.source in lost])
