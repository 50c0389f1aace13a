"""Watches the physical networks that this gateway needs: their carriers, and their next hops."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.binding.duties import (
    LOCALNETS,
    NETWORKS,
    SHARED_PORTS,
    attachments,
    duty_of,
    network_of,
    router_port_of,
)
from pyovn.controller.gateway.next_hops import NextHop, named_next_hops, next_hops
from pyovn.controller.gateway.probes import Probe, is_from_logical_port, plugs_of, source_mac
from pyovn.controller.gateway.status import Health, Uplink
from pyovn.controller.host.patch import bridge_of
from pyovn.controller.host.settings import bridge_mappings, is_on
from pyovn.controller.pinctrl.request import Request
from pyovn.core.machine import NEVER
from pyovn.openflow.message import PacketOut
from pyovn.query import Engine, each, index, query, some
from pyovn.schemas import sb, vswitch
from pyovn.schemas.vswitch_settings import HostIds

BLIP_S = 0.2
"""A carrier is down when it has been lost for this long."""
SETTLING_S = 2.0
"""How long a carrier that has returned stays doubtful. By then all gateways have noticed a common repair."""
FLAPS = 3
FLAPS_WITHIN_S = 30.0
FLAP_S = 1.0
"""A carrier that is lost `FLAPS` times within `FLAPS_WITHIN_S` is down at once, and for at least `FLAP_S`."""
CARD_TYPES = ("", "system", "dpdk", "afxdp")


class Card(NamedTuple):
    """An interface by which frames can leave a bridge: a network card, a Linux bond or VLAN device, or a veth."""

    name: str
    has_carrier: bool | None
    """None while ovs-vswitchd has not reported it, as after a restart of the host's database."""


class DeadBridge(NamedTuple):
    """The fact that a card leads to a Linux bridge whose NICs have no carrier. Keyed by the card's name."""

    nic: str


def _card(db: Engine, ref: str) -> Iterator[tuple[str, Card]]:
    row = db.get(vswitch.Interface, ref)
    if row is None:
        return
    if row.error or db.get(DeadBridge, row.name):
        card = Card(row.name, has_carrier=False)
    elif row.link_state is None:
        card = Card(row.name, has_carrier=None)
    else:
        card = Card(row.name, has_carrier=row.link_state == "up")
    for port in db.find(vswitch.Port, "interfaces", ref):
        for bridge in db.find(vswitch.Bridge, "ports", port):
            yield bridge, card


_CARDS = index((some(vswitch.Interface, lambda row: row.type in CARD_TYPES), _card))


def cards_of(db: Engine, network: str) -> tuple[Card, ...]:
    return _CARDS(db, bridge_of(db, network) or "")


def _interface_names(db: Engine, network: str) -> Iterator[str]:
    return (card.name for card in cards_of(db, network))


CARD_NAMES = each((NETWORKS, _interface_names))
"""The cards behind which a Linux bridge may be."""


@query
def has_carrier(db: Engine, network: str) -> bool | None:
    """Whether a card of the network's bridge has a carrier; None if that is not known now.

    A bridge without cards counts as connected, because the host may route for it.
    """
    if bridge_of(db, network) is None:
        return False
    states = {card.has_carrier for card in cards_of(db, network)}
    if not states or True in states:
        return True
    return None if None in states else False


def _outer_switch(db: Engine, ref: str) -> Iterator[str]:
    """The logical switch on which a gateway port itself is."""
    port = db.get(sb.PortBinding, ref)
    if port is None or duty_of(db, ref) is None:
        return
    gateway = None if port.type == "external" else router_port_of(db, port)
    for attachment in attachments(db, port):
        if gateway is None or attachment.router_port == gateway.uuid:
            yield attachment.switch


def _bridgeless(db: Engine, switch: str) -> list[str]:
    """A switch with several segments needs only one of them on each host."""
    networks = [network_of(db, localnet) for localnet in LOCALNETS(db, switch)]
    return [] if any(bridge_of(db, network) for network in networks) else networks


BRIDGELESS = each((each((SHARED_PORTS, _outer_switch)), _bridgeless))
"""The physical networks without which a gateway port is useless, and for which this host has no bridge."""


class Carrier:
    """The recent history of one physical network's carrier."""

    def __init__(self, *, is_present: bool) -> None:
        self._is_present = is_present
        self._changed_at = -NEVER
        self._losses: deque[float] = deque(maxlen=FLAPS)
        self._flaps_until = -NEVER

    def note(self, now: float, *, is_present: bool) -> None:
        if is_present == self._is_present:
            return
        self._is_present = is_present
        self._changed_at = now
        if is_present:
            return
        self._losses.append(now)
        if len(self._losses) == FLAPS and now < self._losses[0] + FLAPS_WITHIN_S:
            self._flaps_until = now + FLAP_S

    @property
    def _settles_at(self) -> float:
        return self._changed_at + (SETTLING_S if self._is_present else BLIP_S)

    def health(self, now: float) -> Health:
        if now < self._flaps_until:
            return Health.DOWN
        if now < self._settles_at:
            return Health.DOUBTFUL
        return Health.UP if self._is_present else Health.DOWN

    def due(self, now: float) -> float:
        return min((at for at in (self._settles_at, self._flaps_until) if at > now), default=NEVER)


def _uplink_of(next_hop: NextHop) -> Uplink:
    return Uplink(next_hop.network, str(next_hop.address))


class Uplinks:
    """The health of all uplinks."""

    def __init__(self, db: Engine) -> None:
        self._db = db
        self._carriers: dict[str, Carrier] = {}
        self._probes: dict[NextHop, Probe] = {}

    def follow(self, now: float, sent_until: float) -> list[PacketOut]:
        """Read the carriers; returns the probes that are due. See `Probe.tick` for `sent_until`."""
        self._follow_carriers(now)
        self._follow_next_hops()
        packets: list[PacketOut] = []
        for probe in self._probes.values():
            packets += probe.tick(now, sent_until)
        return packets

    def awaits_switch(self, sent_until: float) -> bool:
        return any(probe.may_be_queued(sent_until) for probe in self._probes.values())

    def _follow_carriers(self, now: float) -> None:
        gained, lost = self._db.take(NETWORKS)
        for network in lost:
            del self._carriers[network]
        for network in gained:
            self._carriers[network] = Carrier(is_present=has_carrier(self._db, network) is not False)
        for network, carrier in self._carriers.items():
            is_present = has_carrier(self._db, network)
            if is_present is not None:
                carrier.note(now, is_present=is_present)

    def _follow_next_hops(self) -> None:
        known, self._probes = self._probes, {}
        for next_hop in next_hops(self._db):
            plugs = plugs_of(self._db, next_hop)
            if not plugs:
                continue
            mac = source_mac(self._db, next_hop.network)
            probe = known.get(next_hop)
            if probe is None or (probe.plugs, probe.mac) != (plugs, mac):
                probe = Probe(next_hop, plugs, mac)
            probe.note_cards(len(cards_of(self._db, next_hop.network)))
            self._probes[next_hop] = probe

    def note_flows(self, *, are_installed: bool) -> None:
        """Start or stop the probes, because the switch has all flows or has gone."""
        for probe in self._probes.values():
            probe.has_flows = are_installed

    def receive(self, request: Request, now: float) -> bool:
        """Handle a frame for a probe's MAC address; returns whether it is an answer."""
        if is_from_logical_port(self._db, request.frame):
            return False
        return any(probe.receive(request.frame, now) for probe in self._probes.values())

    def health(self, now: float) -> dict[Uplink, Health]:
        """The health of each carrier and next hop. A next hop is no better than its carrier."""
        found = {Uplink(network): carrier.health(now) for network, carrier in self._carriers.items()}
        for next_hop, probe in self._probes.items():
            uplink = _uplink_of(next_hop)
            found[uplink] = max(probe.health(now), found[uplink.carrier])
        return found

    def without_cards(self) -> tuple[str, ...]:
        """The networks whose bridges have no card."""
        return tuple(network for network in sorted(self._carriers) if not cards_of(self._db, network))

    def is_watched(self, uplink: Uplink) -> bool:
        """Whether the uplink's failure is a reason to yield. The others only count against a successor."""
        if uplink.next_hop:
            return True
        is_needed = uplink.network in dict(bridge_mappings(self._db)) or uplink.network in self._db.items(BRIDGELESS)
        return is_needed and is_on(self._db, HostIds.ovn_uplink_failover)

    def is_expected_to_work(self, uplink: Uplink) -> bool:
        """Whether the uplink's failure is worth a report even if no standby is better off.

        A default route's next hop may never answer, and `pyovn problems` has its own check for a missing bridge.
        """
        if not uplink.next_hop:
            return bridge_of(self._db, uplink.network) is not None
        return any(uplink == _uplink_of(next_hop) for next_hop in named_next_hops(self._db))

    def due(self, now: float) -> float:
        carriers = (carrier.due(now) for carrier in self._carriers.values())
        probes = (probe.sends_at for probe in self._probes.values())
        return min((*carriers, *probes), default=NEVER)
