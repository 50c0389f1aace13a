"""The parts that STP and RSTP share: settings, port states and roles, and the interface of their machines."""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum, auto
from typing import NamedTuple, Protocol

from pyovn.packet.bpdu import Bpdu, PriorityVector, Times


class State(Enum):
    """The state of a port. RSTP's DISCARDING stands for STP's BLOCKING and LISTENING."""

    DISABLED = auto()
    BLOCKING = auto()
    LISTENING = auto()
    DISCARDING = auto()
    LEARNING = auto()
    FORWARDING = auto()


class Role(Enum):
    """The role of a port."""

    DISABLED = auto()
    ROOT = auto()
    DESIGNATED = auto()
    ALTERNATE = auto()
    BACKUP = auto()


def word_for(protocol: str, value: State | Role) -> str:
    """The name of a state or role as Open vSwitch prints it: lower case for STP, capitalized for RSTP."""
    return value.name.lower() if protocol == "STP" else value.name.title()


class BridgeSettings(NamedTuple):
    """The spanning tree settings of a bridge. `rstp_version` and `tx_hold_count` apply only to RSTP."""

    bridge_id: int
    times: Times = Times()
    rstp_version: bool = True
    """Whether to use RSTP BPDUs. If false, the RSTP machines run in STP compatibility mode."""
    tx_hold_count: int = 6


class PortSettings(NamedTuple):
    """The spanning tree settings of a port, and whether its link is up. The last four fields apply only to RSTP."""

    port_id: int
    path_cost: int
    port_enabled: bool = True
    admin_edge: bool = False
    auto_edge: bool = True
    point_to_point: bool = True
    mcheck: bool = False
    """When this setting changes to true, the port tries RSTP again."""


class Send(NamedTuple):
    """An effect: send a BPDU. The caller must apply the current port states to the datapath first."""

    port: str
    bpdu: Bpdu


class Flush(NamedTuple):
    """An effect: forget the addresses that were learned on a port."""

    port: str


class TreePort(Protocol):
    """The state that STP and RSTP both expose for a port."""

    settings: PortSettings
    port_priority: PriorityVector
    """The best priority vector on the port's link."""

    @property
    def state(self) -> State: ...


class SpanningTree(Protocol):
    """The state machine interface of STP and RSTP. Ports are identified by their interface names."""

    settings: BridgeSettings
    root_priority: PriorityVector
    """The root bridge, this bridge's path cost to it, and the designated bridge and port on that path."""
    root_times: Times
    root_port: str | None

    @property
    def ports(self) -> Mapping[str, TreePort]: ...

    @property
    def ageing_time(self) -> float:
        """The longest time for which an idle address may be kept."""

    def role(self, port: str) -> Role: ...

    def configure(self, settings: BridgeSettings, ports: Mapping[str, PortSettings], now: float) -> None:
        """Apply new settings, and add or remove ports."""

    def change_topology(self, now: float) -> None:
        """Trigger a topology change, as if a port had begun to forward."""

    def receive(self, port: str, data: Bpdu, now: float) -> None: ...

    def tick(self, now: float) -> None: ...

    def due(self) -> float: ...

    def take(self) -> list[Send | Flush]: ...
