"""The runtime state of the configured bridges and interfaces, with indexes that keep the cost of a change independent
of the number of ports.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field

from pyovn.core.machine import NEVER
from pyovn.openflow import ports as of
from pyovn.schemas.vswitch_settings import PortConfig
from pyovn.vswitch.config.wanted import WantedBridge, WantedPort, is_universal
from pyovn.vswitch.effects import Examined
from pyovn.vswitch.model.bridge import Bridge
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.model.port import BridgePort, Kind, TunnelConfig
from pyovn.vswitch.model.port_numbers import PortNumbers
from pyovn.vswitch.sessions.session import Agent
from pyovn.vswitch.spanning_tree.tree import SpanningTree

type ConfigSteps = Iterator[bool | None]
"""The steps of a reconfiguration. A step that yields True is the last one in its event loop iteration."""


@dataclass(slots=True, eq=False)
class PortState:
    wanted: WantedPort
    port: BridgePort | None = None
    opening: bool = False
    """Whether the host is still opening the device, or creating the one that a tunnel needs."""
    refused: bool = False
    """Whether opening the device failed. It is retried when the host's devices change."""
    error: str = ""
    unshaped: str = ""
    """The reason why the device's queues could not be configured."""
    mtu: int = 0
    """The MTU that was last set on this internal port to follow the bridge's other ports, or 0."""
    mac_change: tuple[int, int] = (0, 0)
    """The device's MAC address at the last check, and the address that was requested then."""
    number: int = 0
    """The interface's most recent OpenFlow port number. It is reused if the device comes back."""
    found: Examined = field(default_factory=Examined)
    counted: tuple[tuple[int, ...], Mapping[str, int]] | None = None
    """A snapshot of the port's and the device's counters, for `Interface.statistics`."""
    lacp_current: bool | None = None

    @property
    def awaits_reply(self) -> bool:
        """Whether an `OpenDevice` request is unanswered.

        A tunnel that is `opening` gets no reply, and is simply added again.
        """
        return self.opening and self.wanted.kind.is_device


@dataclass(slots=True, eq=False)
class TreeMember:
    """A port in a spanning tree, with its counters of BPDUs."""

    port: BridgePort
    created: float
    changed_at: float
    """The time of the port's last spanning tree state change."""
    number: int = 0
    link_resets: int = 0
    """The port's `link_resets` when the tree was last configured."""
    tx_count: int = 0
    rx_count: int = 0
    error_count: int = 0
    reported: tuple[object, ...] = ()


@dataclass(slots=True, eq=False)
class BridgeState:
    """The runtime state of a bridge, with its interfaces keyed by name."""

    bridge: Bridge
    wanted: WantedBridge
    ports: dict[str, PortState] = field(default_factory=dict)
    numbers: PortNumbers = field(default_factory=PortNumbers)
    controllers: dict[str, int] = field(default_factory=dict)
    """The inactivity probe interval in milliseconds, keyed by controller target."""
    logged: set[str] = field(default_factory=set)
    """The configuration warnings that have already been logged, so that each appears once."""
    is_offered: bool = False
    """Whether the bridge accepts OpenFlow connections."""
    names: dict[str, list[str]] = field(default_factory=dict)
    """The interface names of each `Port` row, keyed by the row's uuid."""
    aggregators: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """The members of each LACP aggregator, keyed by the name of the `Port` row."""
    tree: SpanningTree | None = None
    tree_members: dict[str, TreeMember] = field(default_factory=dict)
    is_topology_changing: bool = False
    """Whether STP is announcing a topology change."""
    has_new_links: bool = False
    """Whether the LACP aggregators and the spanning tree need to be reconfigured."""

    # Indexes by interface name, maintained by `note`.
    missing: dict[str, PortState] = field(default_factory=dict)
    """The interfaces that have no OpenFlow port, because their device is not open."""
    opening: dict[str, PortState] = field(default_factory=dict)
    bonded: dict[str, BridgePort] = field(default_factory=dict)
    with_lacp: dict[str, PortState] = field(default_factory=dict)
    requested: dict[str, int] = field(default_factory=dict)
    """The `ofport_request` of each interface that has one."""
    reserved: dict[str, int] = field(default_factory=dict)
    """The previous port numbers of the missing interfaces."""
    candidates: dict[str, PortState] = field(default_factory=dict)
    """The interfaces whose MAC address the bridge may adopt."""
    addressed: dict[str, PortState] = field(default_factory=dict)
    """The internal ports whose MAC address ovs-vswitchd sets."""
    has_new_macs: bool = False
    mtus: dict[str, int] = field(default_factory=dict)
    followers: dict[str, BridgePort] = field(default_factory=dict)
    """The internal ports whose MTU follows the lowest of `mtus`."""
    has_new_mtus: bool = False


@dataclass(slots=True, eq=False)
class AppliedConfig:
    """The runtime state that results from the database configuration, and the progress of a reconfiguration."""

    ofproto: Ofproto
    agent: Agent
    bridges: dict[str, BridgeState] = field(default_factory=dict)
    ct_limits: dict[int | None, int] = field(default_factory=dict)
    """The conntrack limits from the database, keyed by zone. The key None holds the default limit."""
    ct_timeouts: dict[int, Mapping[str, int]] | None = None
    """The conntrack timeout policies by zone; None until they have been passed to the datapath."""

    now: float = 0.0
    is_outdated: bool = False
    """Whether the configuration must be applied again."""
    outdated_ports: set[str] = field(default_factory=set)
    """The `Port` rows that the next reconfiguration must read again."""
    steps: ConfigSteps | None = None
    """The remaining steps of the current reconfiguration."""
    cfg: int | None = None
    """The latest `next_cfg` that has been applied."""
    unreported: dict[str, None] = field(default_factory=dict)
    """The interfaces whose state has to be written to the database, as an ordered set of names."""
    has_changed_tunnels: bool = True
    """Whether a tunnel was added, changed or removed since the host has last reset this."""
    require_block: Callable[[TunnelConfig], None] | None = None
    """The host's check before a tunnel joins its bridge. It raises `PortPending` or `DatapathError` while the tunnel
    asks for IPsec but could carry plain text.
    """
    links_at: float = NEVER
    """The next deadline of LACP or a spanning tree."""
    host_statistics: Mapping[str, str] | None = None
    """The value for `Open_vSwitch.statistics`; None unless `other_config:enable-statistics` is set."""
    counted_at: float = 0.0
    """The time at which the reported counters were read."""

    @property
    def is_opening(self) -> bool:
        """Whether a request to open a device is still pending."""
        return any(bridge.opening for bridge in self.bridges.values())

    @property
    def settled(self) -> bool:
        """Whether the whole configuration has been applied."""
        return not (self.is_outdated or self.steps or self.is_opening)

    def entries(self, interface: str) -> list[tuple[BridgeState, PortState]]:
        """The bridges that have an interface with this name, each with the interface's state.

        Several results indicate a misconfiguration.
        """
        return [(state, state.ports[interface]) for state in self.bridges.values() if interface in state.ports]


def note(applied: AppliedConfig, state: BridgeState, entry: PortState) -> None:
    """Update the bridge's indexes after an interface was added, changed or removed."""
    wanted = entry.wanted
    port = entry.port
    name = entry.wanted.name
    is_missing = port is None and name in state.ports
    follows = wanted.kind is Kind.INTERNAL and not wanted.row.mtu_request
    _put(state.missing, name, entry if is_missing else None)
    _put(state.opening, name, entry if is_missing and entry.opening else None)
    _put(state.bonded, name, port if wanted.bond else None)
    _put(state.with_lacp, name, entry if wanted.has_lacp and name in state.ports else None)
    _put(state.requested, name, wanted.row.ofport_request if name in state.ports else None)
    _put(state.reserved, name, entry.number or wanted.row.ofport if is_missing else None)
    _note_mac(state, entry)
    _put(state.mtus, name, port.mtu if port and wanted.kind.is_device and not follows else None)
    _put(state.followers, name, port if follows else None)
    state.has_new_mtus |= wanted.kind.is_device
    applied.has_changed_tunnels |= wanted.kind.is_tunnel
    applied.unreported[name] = None
    if wanted.peer:
        applied.unreported[wanted.peer] = None
    note_links(applied, state)


def _note_mac(state: BridgeState, entry: PortState) -> None:
    wanted = entry.wanted
    port = entry.port
    name = entry.wanted.name
    is_local = port is not None and port.number == of.LOCAL
    is_candidate = port and (wanted.owner.mac or (is_universal(port.mac) and not is_local))
    is_addressed = port and wanted.kind is Kind.INTERNAL and (is_local or wanted.mac or wanted.owner.fake_bridge)
    state.has_new_macs |= bool(is_candidate or is_addressed or wanted.bond) or name in state.candidates
    _put(state.candidates, name, entry if is_candidate else None)
    _put(state.addressed, name, entry if is_addressed else None)


def note_links(applied: AppliedConfig, state: BridgeState) -> None:
    """Schedule the reconfiguration of a bridge's LACP aggregators and spanning tree."""
    if state.with_lacp or state.aggregators or state.wanted.spanning_tree or state.tree:
        state.has_new_links = True
        applied.links_at = 0.0


def is_in_tree(state: BridgeState, entry: PortState) -> bool:
    """Whether an interface takes part in a spanning tree. Bonds, internal ports and the outputs of mirrors do not."""
    protocol = state.wanted.spanning_tree
    wanted = entry.wanted
    if (
        not protocol
        or wanted.bond
        or wanted.kind is Kind.INTERNAL
        or any(mirror.output == wanted.name for mirror in state.wanted.mirrors)
    ):
        return False
    return (PortConfig.rstp_enable if protocol == "RSTP" else PortConfig.stp_enable)(wanted.owner.other_config)


def _put[V](index: dict[str, V], name: str, value: V | None) -> None:
    if value:
        index[name] = value
    else:
        index.pop(name, None)
