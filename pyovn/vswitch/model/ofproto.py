"""The switch's data: bridges with ports and tables, and the entrances of the pipeline."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field

from pyovn.machine import NEVER
from pyovn.vswitch.conntrack.entry import Conntrack
from pyovn.vswitch.datapath.actions import FIRST_BEGINNING, Entrance, Verdict
from pyovn.vswitch.datapath.megaflow_cache import Cache, every_verdict
from pyovn.vswitch.fastpath.course import Courses
from pyovn.vswitch.fastpath.openings import Openings
from pyovn.vswitch.fastpath.shortcut import Chain, Shortcut, Shortcuts, Trail, drop
from pyovn.vswitch.model.bonds import Bonds
from pyovn.vswitch.model.bridge import Bridge, ports_of
from pyovn.vswitch.model.changes import Changes, touch
from pyovn.vswitch.model.dp_ports import claim, release
from pyovn.vswitch.model.frozen_state import FROM_THE_START, State, fresh_state
from pyovn.vswitch.model.liveness import Liveness
from pyovn.vswitch.model.port import BridgePort, Kind
from pyovn.vswitch.model.underlay import Underlay
from pyovn.vswitch.tunnel.arrivals import Arrival

MOST_ENTRANCES = 20_000
"""Maximum number of remembered entrances; those in use are kept by the megaflows that lead there."""


@dataclass(slots=True, eq=False)
class Inlet:
    """A port with what is cached for the packets that it receives."""

    bridge: Bridge
    port: BridgePort
    shortcuts: dict[bytes, Shortcut]
    """By `exact_key`."""
    courses: Courses = field(default_factory=dict)
    """For packets without a shortcut."""
    entrance: Entrance | None = None


@dataclass(slots=True, eq=False)
class Datapath:
    """All bridges and their shared data."""

    bridges: dict[str, Bridge] = field(default_factory=dict)
    """By name."""
    conntrack: Conntrack = field(default_factory=Conntrack)
    liveness: Liveness = field(default_factory=Liveness)
    bonds: Bonds = field(default_factory=Bonds)
    changes: Changes[Chain] = field(default_factory=Changes)
    entrances: dict[State, Entrance] = field(default_factory=dict)
    side_entrances: dict[State, Cache[Verdict]] = field(default_factory=dict)
    """Megaflows for packets that controllers send."""
    by_number: dict[int, Entrance] = field(default_factory=dict)
    unsettled: list[Verdict] = field(default_factory=list)
    """Megaflows with hits that their flows have not counted yet."""
    shortcuts: Shortcuts = field(default_factory=Shortcuts)
    openings: Openings = field(default_factory=Openings)
    trail: Trail | None = None
    """The trail of the current packet, if it may become a shortcut."""
    inlets: dict[str, Inlet] = field(default_factory=dict)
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
    next_entrance: int = 0
    next_beginning: int = 0
    places: dict[str, int] = field(default_factory=dict)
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


def enter_here(datapath: Datapath, state: State) -> Entrance:
    """The entrance for a state, created if necessary."""
    entrance = datapath.entrances.get(state)
    if entrance is None:
        if len(datapath.by_number) >= MOST_ENTRANCES:
            forget_entrances(datapath)
        begins = state.todo is FROM_THE_START
        datapath.next_beginning += begins
        datapath.next_entrance += not begins
        number = FIRST_BEGINNING + datapath.next_beginning if begins else datapath.next_entrance
        entrance = datapath.entrances[state] = Entrance(state, number)
        datapath.by_number[entrance.number] = entrance
    return entrance


def forget_entrances(datapath: Datapath) -> None:
    """Start a new collection of entrances; megaflows keep those that they refer to."""
    datapath.entrances.clear()
    datapath.by_number.clear()
    for inlet in datapath.inlets.values():
        inlet.entrance = None


def port_entrance(datapath: Datapath, inlet: Inlet) -> Entrance:
    """The entrance for packets received by a port."""
    if inlet.entrance is None:
        port = inlet.port
        inlet.entrance = enter_here(datapath, fresh_state(inlet.bridge, port.number, FROM_THE_START, tunnelled=port.kind.is_tunnel))
        inlet.entrance.origin = port
    return inlet.entrance


def every_cached_verdict(datapath: Datapath) -> Iterator[tuple[Entrance, tuple[tuple[int, int], ...], object, Verdict]]:
    """(entrance, masks, values, verdict) of all megaflows."""
    for entrance in datapath.entrances.values():
        for terms, key, verdict in every_verdict(entrance.cache):
            yield entrance, terms, key, verdict


def count_lost(datapath: Datapath, port: str | None, packets: int) -> None:
    """Count packets that did not reach the switch, also for their port if that is known."""
    datapath.lost += packets
    if port in datapath.inlets:
        datapath.inlets[port].port.rx_dropped += packets


def add_port(datapath: Datapath, bridge: Bridge, port: BridgePort) -> None:
    """Add a port to a bridge."""
    bridge.ports[port.number] = port
    datapath.inlets[port.name] = Inlet(bridge, port, datapath.shortcuts.by_port.setdefault(port, {}))
    claim(datapath.places, port, dummy=datapath.underlay is not None)
    if port.kind.is_device:
        datapath.by_device[port.name] = (bridge, port)
    elif port.kind is Kind.PATCH:
        datapath.patches[port.name] = (bridge, port)
    else:
        datapath.tunnels.append((bridge, port))
    _touch_ports(datapath, bridge)


def remove_port(datapath: Datapath, bridge: Bridge, port: BridgePort) -> None:
    """Remove a port from its bridge."""
    for shortcut in tuple(datapath.inlets.pop(port.name).shortcuts.values()):
        drop(datapath.shortcuts, shortcut)
    del bridge.ports[port.number], datapath.shortcuts.by_port[port]
    release(datapath.places, port, (other for each in datapath.bridges.values() for other in each.ports.values()))
    datapath.by_device.pop(port.name, None)
    datapath.patches.pop(port.name, None)
    if port.kind.is_tunnel:
        datapath.tunnels.remove((bridge, port))
    _touch_ports(datapath, bridge)


def _touch_ports(datapath: Datapath, bridge: Bridge) -> None:
    datapath.arrivals.clear()
    touch(datapath.changes, ports_of(bridge))
    # Megaflows with an output to a patch port also depend on the bridge behind it.
    touch(datapath.changes, PATCHES)


PATCHES = ("", "patches")
"""The dependency on patch ports."""
