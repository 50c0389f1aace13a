"""The state of ovs-vswitchd above its datapath: the bridges with their ports and flow tables, and the recirculation
points.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from pyovn.core.budget import Budget, Steps
from pyovn.core.compiled import IS_COMPILED
from pyovn.core.machine import NEVER
from pyovn.vswitch.datapath.actions import Userspace
from pyovn.vswitch.datapath.interface import Datapath
from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.model.bonds import Bonds
from pyovn.vswitch.model.bridge import Bridge, multicast_of, port_of, ports_of
from pyovn.vswitch.model.changes import GROUPS_LEARNED, Changes, Dependency, invalidate
from pyovn.vswitch.model.dp_ports import DatapathPorts
from pyovn.vswitch.model.frozen_state import FROM_THE_START, FrozenState, fresh_state
from pyovn.vswitch.model.liveness import Liveness
from pyovn.vswitch.model.port import BridgePort, Kind
from pyovn.vswitch.model.segments import SegmentCache
from pyovn.vswitch.model.underlay import Underlay
from pyovn.vswitch.sampling.ipfix import Exporter
from pyovn.vswitch.sampling.observers import Observers
from pyovn.vswitch.sampling.sflow import Agent

MAX_ID: Final = (1 << 23) - 1
"""The highest recirculation id. Userdata values lie above it, so that recirculation ids count 1, 2, 3 as in Open
vSwitch.
"""
FEW_MEGAFLOWS = 256
"""With at most this many megaflows, counters are refreshed immediately on demand instead of by a round."""


@dataclass(eq=False)
class IngressPort:
    """A port, with the pipeline state in which its received packets enter the flow tables."""

    bridge: Bridge
    port: BridgePort
    point: RecircPoint


class Client(NamedTuple):
    """A source address in a conntrack zone. Without an IP version, it stands for all addresses of the zone."""

    zone: int
    family: int = 0
    address: int = 0


@dataclass(eq=False)
class Rounds:
    """The state of the revalidator: its rounds (`datapath/rounds.py`), its sweep after changes, and the limit of
    megaflows.
    """

    at: float = NEVER
    """When the next round begins, or the current one continues."""
    steps: Steps | None = None
    """The remaining steps of the current round; None between rounds."""
    number: int = 0
    """The number of rounds that have begun."""
    counted: int = 0
    counted_at: float = -1.0
    """The start time of the last round that updated the counters of OpenFlow flows. `counted` is its number."""
    requested: int = 0
    """The number of the round that a reader of counters waits for."""
    began: float = -1.0
    ended: float = -1.0
    duration_s: float = 0.0
    interval_s: float = 1.0
    new_megaflows: list[Megaflow] | None = None
    """While a round looks for unused recirculation ids: the megaflows that have been added since its last step."""
    unused_ids: set[int] = field(default_factory=set)
    """The ids that no megaflow had at the last search, and that no translation has used since."""
    used_id_count: int = 0
    ids_searched_at: float = -NEVER
    sweep: Iterator[Megaflow | None] | None = None
    """The megaflows that the current revalidation after a change has not visited yet."""
    sweep_version: int = 0
    sweep_shares: int = 0
    """How many shares of time the current sweep has had."""
    removal: Iterator[Megaflow | None] | None = None
    """Likewise for the deletion of obsolete megaflows."""
    max_idle_s: float = 10.0
    """A megaflow is idle if it is unused for this long."""
    is_max_idle_set: bool = False
    idle_before: float = -NEVER
    """The megaflows whose last packet came before this time were idle in the last round."""
    idle_count: int = 0
    """The number of idle megaflows that the last round has kept."""
    flow_limit: int = 200_000
    """The configured `other_config:flow-limit`."""
    bearable: int = 1 << 32
    """The highest number of megaflows that the revalidator can keep up with."""
    most: int = 0
    average: int = 0
    """The moving average of the number of megaflows after each round. `most` is the maximum."""
    by_port: dict[BridgePort | None, int] = field(default_factory=dict)
    """The number of megaflows by the port that receives their packets."""

    @property
    def limit(self) -> int:
        """The megaflow limit in effect: `flow-limit`, or less if the rounds cannot keep up."""
        return min(self.flow_limit, self.bearable)

    def schedule(self, at: float) -> None:
        """Make sure that a round begins no later than `at`."""
        self.at = min(self.at, at)


@dataclass(eq=False)
class Ofproto:
    """All bridges and their shared data."""

    datapath: Datapath = field(init=False)
    bridges: dict[str, Bridge] = field(default_factory=dict)
    liveness: Liveness = field(default_factory=Liveness)
    bonds: Bonds = field(default_factory=Bonds)
    changes: Changes[Megaflow] = field(default_factory=Changes)
    """All megaflows, with their dependencies."""
    is_setting_links: Callable[[], bool] = bool
    """Whether the host has yet to set a device up or down for a port modification. Barriers wait for that."""
    has_inherited_flows: Callable[[], bool] = bool
    """Whether the datapath still forwards by the flows of a previous process."""
    is_taking_over: Callable[[], bool] = bool
    """Returns whether the datapath still has flows of a previous process that are about to be deleted. These may
    contradict the OpenFlow tables.
    """
    segments: SegmentCache = field(default_factory=SegmentCache)
    budget: Budget = field(default_factory=Budget)
    rounds: Rounds = field(default_factory=Rounds)
    unsettled: list[Megaflow] = field(default_factory=list)
    """The megaflows whose recent hits have not been added to port, group and mirror counters yet."""
    uncredited: dict[Megaflow, tuple[int, int]] = field(default_factory=dict)
    """The megaflows whose hits have not been credited to their OpenFlow flows yet, each with the packets and bytes
    already credited.
    """
    recirc_points: dict[FrozenState, RecircPoint] = field(default_factory=dict)
    packet_out_points: dict[FrozenState, RecircPoint] = field(default_factory=dict)
    userspace_actions: dict[Userspace, Userspace] = field(default_factory=dict)
    by_id: dict[int, RecircPoint | Userspace] = field(default_factory=dict)
    """The recirculation point or `Userspace` action for each recirculation id and userdata value, oldest first."""
    last_ids: list[int] = field(default_factory=lambda: [0, 0])
    """The last recirculation id and the last userdata value that were assigned."""
    ingress_ports: dict[str, IngressPort] = field(default_factory=dict)
    """All ports by name."""
    by_device: dict[str, tuple[Bridge, BridgePort]] = field(default_factory=dict)
    """The ports that are network devices, by name."""
    patches: dict[str, tuple[Bridge, BridgePort]] = field(default_factory=dict)
    tunnels: dict[int, list[IngressPort]] = field(default_factory=dict)
    """The tunnel ports, keyed by remote address. The key 0 holds the ports that accept any remote address."""
    dp_ports: DatapathPorts = field(default_factory=DatapathPorts)
    effects: list[object] = field(default_factory=list)
    packet_ins: list[object] = field(default_factory=list)
    link_frames: dict[tuple[BridgePort, str], deque[bytes]] = field(default_factory=dict)
    """The LACP and spanning tree frames received in this event loop iteration, keyed by port and protocol."""
    exporters: dict[tuple[str, int], Exporter] = field(default_factory=dict)
    """The IPFIX exporters, keyed by bridge and collector set."""
    agents: dict[str, Agent] = field(default_factory=dict)
    """The sFlow agents by bridge."""
    observers: Observers = field(default_factory=Observers)
    over_share: frozenset[Client] = frozenset()
    """The clients whose new connections translation refuses, because they have used their share of Linux's connection
    table (`datapath/module/shares.py`).
    """
    chance: int = 0
    """The state of the random number generator for samples that ovs-vswitchd takes itself."""
    read_epoch_s: Callable[[], float] = float
    """Returns the wall-clock time, in seconds since 1970, at which the event loop's clock was 0. It changes when the
    clock is set.
    """
    hits: int = 0
    misses: int = 0
    lost: int = 0
    """The number of packets that were dropped on their way from the kernel to the slow path."""
    awaits_flows: bool | None = None
    """Whether `flow-restore-wait` has been true since the start; None until the database is read."""
    has_awaited_flows: bool = False
    vlan_limit: int = 1
    """The number of VLAN tags that are parsed."""
    has_wildcards: bool = True
    """Whether megaflows match only on the bits that were read."""
    uses_words: bool = IS_COMPILED
    """Whether translation keeps the packet in `vswitch/words/`."""
    warn_at: float = 0.0
    """The earliest time for the next warning about a packet that exceeds the pipeline's limits."""
    warn_of_tunnel_at: float = 0.0
    """The earliest time for the next warning about a tunnel packet from an unknown address."""
    rules_at: float = NEVER
    """The earliest time at which a flow may expire."""
    underlay: Underlay | None = None
    """The simulated underlay network of dummy devices; None if tunnels use the kernel's network."""


def has_few_megaflows(ofproto: Ofproto) -> bool:
    """Whether there are so few megaflows that all can be visited in one step."""
    return len(ofproto.changes.every) <= FEW_MEGAFLOWS


def _new_id(ofproto: Ofproto, *, is_userdata: bool = False) -> int:
    """An unused recirculation id or userdata."""
    while True:
        last = ofproto.last_ids[is_userdata] = ofproto.last_ids[is_userdata] % MAX_ID + 1
        if (number := ofproto.datapath.first_id + is_userdata * MAX_ID + last) not in ofproto.by_id:
            return number


def recirc_point(ofproto: Ofproto, state: FrozenState) -> RecircPoint:
    """The recirculation point for a state, created if necessary."""
    point = ofproto.recirc_points.get(state)
    if point is None:
        point = ofproto.recirc_points[state] = RecircPoint(state, _new_id(ofproto))
        ofproto.by_id[point.recirc_id] = point
    ofproto.rounds.unused_ids.discard(point.recirc_id)
    return point


def with_userdata(ofproto: Ofproto, action: Userspace) -> Userspace:
    """Return the action with the `userdata` that identifies it in upcalls. Equal actions share one value."""
    numbered = ofproto.userspace_actions.get(action)
    if numbered is None:
        numbered = ofproto.userspace_actions[action] = action._replace(userdata=_new_id(ofproto, is_userdata=True))
        ofproto.by_id[numbered.userdata] = numbered
    ofproto.rounds.unused_ids.discard(numbered.userdata)
    return numbered


def forget_id(ofproto: Ofproto, number: int) -> None:
    """Free a recirculation id or userdata."""
    target = ofproto.by_id.pop(number)
    ofproto.rounds.unused_ids.discard(number)
    if not isinstance(target, RecircPoint):
        del ofproto.userspace_actions[target._replace(userdata=0)]
    elif ofproto.recirc_points.get(target.state) is target:
        del ofproto.recirc_points[target.state]


def every_tunnel(ofproto: Ofproto) -> Iterator[BridgePort]:
    return (ingress.port for some in ofproto.tunnels.values() for ingress in some)


def tunnels_from(ofproto: Ofproto, remote: int) -> list[IngressPort]:
    """The tunnel ports that may receive packets from an address."""
    return ofproto.tunnels.get(remote, []) + ofproto.tunnels.get(0, [])


def count_lost(ofproto: Ofproto, port: str | None, packets: int) -> None:
    """Count packets that were lost before they reached the slow path, also in their port's `rx_dropped` if the port is
    known.
    """
    ofproto.lost += packets
    if port in ofproto.ingress_ports:
        ofproto.ingress_ports[port].port.rx_dropped += packets


def add_port(ofproto: Ofproto, bridge: Bridge, port: BridgePort) -> None:
    """Add a port to a bridge and to the datapath. Raises `DatapathError` if the datapath refuses it."""
    state = fresh_state(bridge, port.number, FROM_THE_START, tunnelled=port.kind.is_tunnel)
    # Keep the conntrack state of received packets only for an internal port of the kernel module, which shares Linux's
    # connection tracking with the host.
    state = state._replace(from_host=port.kind is Kind.INTERNAL and not ofproto.datapath.follows_tracker)
    ingress = ofproto.ingress_ports[port.name] = IngressPort(bridge, port, RecircPoint(state, 0, port))
    try:
        ofproto.datapath.add_port(port)
    except BaseException:
        del ofproto.ingress_ports[port.name]
        raise
    bridge.ports[port.number] = port
    ofproto.dp_ports.claim(port, dummy=ofproto.underlay is not None)
    if port.tunnel is not None:
        ofproto.tunnels.setdefault(port.tunnel.remote or 0, []).append(ingress)
    else:
        (ofproto.patches if port.kind is Kind.PATCH else ofproto.by_device)[port.name] = (bridge, port)
    _invalidate_port(ofproto, bridge, port)


def remove_port(ofproto: Ofproto, bridge: Bridge, port: BridgePort) -> None:
    """Remove a port from its bridge and from the datapath, and invalidate the megaflows that use it."""
    ofproto.datapath.remove_port(port)
    ingress = ofproto.ingress_ports.pop(port.name)
    del bridge.ports[port.number]
    forget_groups(ofproto, bridge, port)
    ofproto.dp_ports.release(port)
    ofproto.by_device.pop(port.name, None)
    ofproto.patches.pop(port.name, None)
    if port.tunnel is not None:
        remote = port.tunnel.remote or 0
        ofproto.tunnels[remote].remove(ingress)
        if not ofproto.tunnels[remote]:
            del ofproto.tunnels[remote]
    # Delete the megaflows that output to the port, because the datapath may give its number to the next port.
    invalidate(ofproto.changes, sent_by(port), removes=True)
    _invalidate_port(ofproto, bridge, port)


def forget_groups(ofproto: Ofproto, bridge: Bridge, port: BridgePort) -> None:
    """Delete the multicast groups and routers that snooping has learned on a port."""
    if bridge.snooping is not None:
        groups_changed(ofproto, bridge, bridge.snooping.forget_port(port))


def forget_all_groups(ofproto: Ofproto, bridge: Bridge) -> None:
    """Delete the multicast groups and routers that snooping has learned on a bridge."""
    for port in bridge.ports.values():
        forget_groups(ofproto, bridge, port)


def groups_changed(ofproto: Ofproto, bridge: Bridge, groups: list[tuple[int, int]]) -> None:
    """Revalidate the megaflows of the multicast groups, given as (VLAN, address), whose ports have changed."""
    for vlan, address in groups:
        invalidate(ofproto.changes, multicast_of(bridge, vlan, address), GROUPS_LEARNED)


def _invalidate_port(ofproto: Ofproto, bridge: Bridge, port: BridgePort) -> None:
    invalidate(ofproto.changes, ports_of(bridge))
    invalidate(ofproto.changes, port_of(bridge, port.number))
    invalidate(ofproto.changes, received_by(port), removes=True)
    if port.kind is Kind.PATCH:
        invalidate(ofproto.changes, PATCHES)
    if port.tunnel is not None:
        # Delete the megaflows of the other tunnel ports, because this port may take over packets that they have
        # received so far.
        remote = port.tunnel.remote
        for other in (
            tunnels_from(ofproto, remote)
            if remote
            else (ingress for some in ofproto.tunnels.values() for ingress in some)
        ):
            invalidate(ofproto.changes, received_by(other.port), removes=True)
        invalidate(ofproto.changes, TUNNELS, removes=True)


def received_by(port: BridgePort) -> Dependency:
    """The dependency key for the input port of a megaflow that applies before any recirculation."""
    return port


def sent_by(port: BridgePort) -> Dependency:
    """The dependency key for the existence of a port that a megaflow outputs to."""
    return (port,)


PATCHES: Final = ("", "patches")
"""The dependency key for the peers of patch ports."""
TUNNELS = ("", "tunnels")
"""The dependency key for the set of tunnel ports."""
