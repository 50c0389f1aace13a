"""The state of bridges and interfaces, and the datapath ids of bridges."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from dataclasses import dataclass, field

from pyovn.openflow import ports as of
from pyovn.vswitch.config.wanted import WantedBridge, WantedPort
from pyovn.vswitch.effects import Examined
from pyovn.vswitch.model.bridge import Bridge
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.model.port_numbers import PortNumbers
from pyovn.vswitch.sessions.session import Agent

log = logging.getLogger("bridge")


@dataclass(slots=True, eq=False)
class PortState:
    """The state of an interface."""

    wanted: WantedPort
    port: BridgePort | None = None
    opening: bool = False
    refused: bool = False
    """The system does not have the device; retried when devices change."""
    error: str = ""
    unshaped: str = ""
    """Why the device does not have its queues."""
    ifindex: int | None = None
    mtu: int = 0
    """The MTU set because of the bridge's other ports."""
    number: int = 0
    """The port's previous number."""
    found: Examined = field(default_factory=Examined)


@dataclass(slots=True, eq=False)
class BridgeState:
    """A bridge with its interfaces by name."""

    bridge: Bridge
    wanted: WantedBridge
    ports: dict[str, PortState] = field(default_factory=dict)
    numbers: PortNumbers = field(default_factory=PortNumbers)
    controllers: dict[str, int] = field(default_factory=dict)
    """The inactivity probe interval in milliseconds by target."""
    logged: set[str] = field(default_factory=set)
    """The warnings about its configuration that the log has."""


@dataclass(slots=True, eq=False)
class AppliedConfig:
    """Everything that was created for the database."""

    ofproto: Ofproto
    agent: Agent
    bridges: dict[str, BridgeState] = field(default_factory=dict)
    ct_limits: dict[int | None, int] = field(default_factory=dict)
    """By zone; None for the default."""
    ct_timeouts: dict[int, Mapping[str, int]] | None = None
    """The timeout policies by zone, once the datapath has them."""

    @property
    def settled(self) -> bool:
        """Whether every device was opened or has failed."""
        return not any(state.opening for bridge in self.bridges.values() for state in bridge.ports.values())


def choose_datapath_ids(applied: AppliedConfig) -> None:
    """The datapath id is the configured one, or derived from the Ethernet address; chosen once the bridge's own port is there."""
    for name, state in applied.bridges.items():
        if name in state.ports and state.ports[name].opening:
            continue
        chosen = state.wanted.datapath_id or bridge_mac(state)
        if chosen != state.bridge.datapath_id:
            state.bridge.datapath_id = chosen
            log.info("bridge %s: using datapath ID %016x", state.bridge.name, chosen)


_MULTICAST_OR_LOCAL = 3 << 40


def bridge_mac(state: BridgeState) -> int:
    """The configured address, else the lowest address of a physical port, else one derived from the bridge's uuid."""
    if state.wanted.hwaddr:
        return state.wanted.hwaddr
    candidates = [
        port.mac for port in state.bridge.ports.values() if port.number != of.LOCAL and port.mac and not port.mac & _MULTICAST_OR_LOCAL
    ]
    return min(candidates, default=made_up_mac(str(state.wanted.row.uuid)))


def made_up_mac(uuid: str) -> int:
    """A locally administered address that depends only on the row."""
    return int(uuid.replace("-", "")[:12], 16) & ~_MULTICAST_OR_LOCAL | 2 << 40
