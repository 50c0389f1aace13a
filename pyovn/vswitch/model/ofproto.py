"""The switch's data: bridges with ports and tables, and the recirculation points of the pipeline."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field

from pyovn.machine import NEVER
from pyovn.vswitch.conntrack.entry import Conntrack
from pyovn.vswitch.datapath.actions import FIRST_BEGINNING, Megaflow, RecircPoint
from pyovn.vswitch.datapath.megaflow_cache import Cache, every_megaflow
from pyovn.vswitch.fastpath.course import Courses
from pyovn.vswitch.fastpath.openings import Openings
from pyovn.vswitch.fastpath.shortcut import Chain, Shortcut, Shortcuts, Trail, drop
from pyovn.vswitch.model.bonds import Bonds
from pyovn.vswitch.model.bridge import Bridge, ports_of
from pyovn.vswitch.model.changes import Changes, invalidate
from pyovn.vswitch.model.dp_ports import claim, release
from pyovn.vswitch.model.frozen_state import FROM_THE_START, FrozenState, fresh_state
from pyovn.vswitch.model.liveness import Liveness
from pyovn.vswitch.model.port import BridgePort, Kind
from pyovn.vswitch.model.underlay import Underlay
from pyovn.vswitch.tunnel.arrivals import Arrival

MAX_RECIRC_POINTS = 20_000
"""Maximum number of remembered recirculation points; those in use are kept by the megaflows that lead there."""


@dataclass(slots=True, eq=False)
class IngressPort:
    """A port with what is cached for the packets that it receives."""

    bridge: Bridge
    port: BridgePort
    shortcuts: dict[bytes, Shortcut]
    """By `exact_key`."""
    courses: Courses = field(default_factory=dict)
    """For packets without a shortcut."""
    point: RecircPoint | None = None


@dataclass(slots=True, eq=False)
class Ofproto:
    """All bridges and their shared data."""

    bridges: dict[str, Bridge] = field(default_factory=dict)
    """By name."""
    conntrack: Conntrack = field(default_factory=Conntrack)
    liveness: Liveness = field(default_factory=Liveness)
    bonds: Bonds = field(default_factory=Bonds)
    changes: Changes[Chain] = field(default_factory=Changes)
    recirc_points: dict[FrozenState, RecircPoint] = field(default_factory=dict)
    packet_out_caches: dict[FrozenState, Cache[Megaflow]] = field(default_factory=dict)
    """Megaflows for packets that controllers send."""
    by_number: dict[int, RecircPoint] = field(default_factory=dict)
    unsettled: list[Megaflow] = field(default_factory=list)
    """Megaflows with hits that their flows have not counted yet."""
    shortcuts: Shortcuts = field(default_factory=Shortcuts)
    openings: Openings = field(default_factory=Openings)
    trail: Trail | None = None
    """The trail of the current packet, if it may become a shortcut."""
    ingress_ports: dict[str, IngressPort] = field(default_factory=dict)
    """All ports by name."""
    by_device: dict[str, tuple[Bridge, BridgePort]] = field(default_factory=dict)
    """The ports that are network devices, by name."""
    patches: dict[str, tuple[Bridge, BridgePort]] = field(default_factory=dict)
    tunnels: list[tuple[Bridge, BridgePort]] = field(default_factory=list)
    arrivals: dict[tuple[object, ...], Arrival] = field(default_factory=dict)
    """Cached tunnel ports for datagrams."""
    effects: list[object] = field(default_factory=list)
    packet_ins: list[object] = field(default_factory=list)
    hits: int = 0
    misses: int = 0
    lost: int = 0
    """The number of packets that were dropped on their way from the kernel to the switch."""
    next_recirc_id: int = 0
    next_beginning: int = 0
    dp_ports: dict[str, int] = field(default_factory=dict)
    """The datapath port numbers, by datapath port name."""
    vlan_limit: int = 1
    """The number of VLAN tags that are parsed."""
    max_idle_s: float = 10.0
    """After how long unused megaflows are no longer listed."""
    has_wildcards: bool = True
    """Whether megaflows match only on the bits that were read."""
    warn_at: float = 0.0
    """When the log may name the next packet that exceeds the pipeline's limits."""
    rules_at: float = NEVER
    """When the next flow may expire."""
    underlay: Underlay | None = None
    """The underlay of tunnels, if they do not use the kernel's."""


def recirc_point(ofproto: Ofproto, state: FrozenState) -> RecircPoint:
    """The recirculation point for a state, created if necessary."""
    point = ofproto.recirc_points.get(state)
    if point is None:
        if len(ofproto.by_number) >= MAX_RECIRC_POINTS:
            forget_recirc_points(ofproto)
        begins = state.todo is FROM_THE_START
        ofproto.next_beginning += begins
        ofproto.next_recirc_id += not begins
        number = FIRST_BEGINNING + ofproto.next_beginning if begins else ofproto.next_recirc_id
        point = ofproto.recirc_points[state] = RecircPoint(state, number)
        ofproto.by_number[point.number] = point
    return point


def forget_recirc_points(ofproto: Ofproto) -> None:
    """Start a new collection of recirculation points; megaflows keep those that they refer to."""
    ofproto.recirc_points.clear()
    ofproto.by_number.clear()
    for ingress in ofproto.ingress_ports.values():
        ingress.point = None


def port_recirc_point(ofproto: Ofproto, ingress: IngressPort) -> RecircPoint:
    """The recirculation point for packets received by a port."""
    if ingress.point is None:
        port = ingress.port
        ingress.point = recirc_point(ofproto, fresh_state(ingress.bridge, port.number, FROM_THE_START, tunnelled=port.kind.is_tunnel))
        ingress.point.origin = port
    return ingress.point


def every_cached_megaflow(ofproto: Ofproto) -> Iterator[tuple[RecircPoint, tuple[tuple[int, int], ...], object, Megaflow]]:
    """(recirculation point, masks, values, verdict) of all megaflows."""
    for point in ofproto.recirc_points.values():
        for terms, key, megaflow in every_megaflow(point.cache):
            yield point, terms, key, megaflow


def count_lost(ofproto: Ofproto, port: str | None, packets: int) -> None:
    """Count packets that did not reach the switch, also for their port if that is known."""
    ofproto.lost += packets
    if port in ofproto.ingress_ports:
        ofproto.ingress_ports[port].port.rx_dropped += packets


def add_port(ofproto: Ofproto, bridge: Bridge, port: BridgePort) -> None:
    """Add a port to a bridge."""
    bridge.ports[port.number] = port
    ofproto.ingress_ports[port.name] = IngressPort(bridge, port, ofproto.shortcuts.by_port.setdefault(port, {}))
    claim(ofproto.dp_ports, port, dummy=ofproto.underlay is not None)
    if port.kind.is_device:
        ofproto.by_device[port.name] = (bridge, port)
    elif port.kind is Kind.PATCH:
        ofproto.patches[port.name] = (bridge, port)
    else:
        ofproto.tunnels.append((bridge, port))
    _touch_ports(ofproto, bridge)


def remove_port(ofproto: Ofproto, bridge: Bridge, port: BridgePort) -> None:
    """Remove a port from its bridge."""
    for shortcut in tuple(ofproto.ingress_ports.pop(port.name).shortcuts.values()):
        drop(ofproto.shortcuts, shortcut)
    del bridge.ports[port.number], ofproto.shortcuts.by_port[port]
    release(ofproto.dp_ports, port, (other for each in ofproto.bridges.values() for other in each.ports.values()))
    ofproto.by_device.pop(port.name, None)
    ofproto.patches.pop(port.name, None)
    if port.kind.is_tunnel:
        ofproto.tunnels.remove((bridge, port))
    _touch_ports(ofproto, bridge)


def _touch_ports(ofproto: Ofproto, bridge: Bridge) -> None:
    ofproto.arrivals.clear()
    invalidate(ofproto.changes, ports_of(bridge))
    # Megaflows with an output to a patch port also depend on the bridge behind it.
    invalidate(ofproto.changes, PATCHES)


PATCHES = ("", "patches")
"""The dependency on patch ports."""
