"""Helpers that express ports and durations in the form of OpenFlow messages."""

from __future__ import annotations

from pyovn.openflow import ports
from pyovn.openflow.message import PortConfig, PortState
from pyovn.openflow.messages.ports import PortDesc
from pyovn.vswitch.model.bridge import Bridge
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.spanning_tree.tree import State

_STP_STATES: dict[State | None, int] = {State.LEARNING: 1 << 8, State.FORWARDING: 2 << 8, State.BLOCKING: 3 << 8}
"""OpenFlow 1.0's port state bits for spanning tree states. Later versions have only BLOCKED."""


def describe_port(port: BridgePort) -> PortDesc:
    config = port.config | (0 if port.admin_up else PortConfig.DOWN)
    state: int = _STP_STATES.get(port.stp_state, 0)
    if port.is_live:
        state |= PortState.LIVE
    elif not port.up:
        state |= PortState.LINK_DOWN
    if port.is_blocked:
        state |= PortState.BLOCKED
    return PortDesc(port.number, port.name, port.mac, config, int(state), *port.modes)


def lasted(duration_s: float) -> tuple[int, int]:
    """A duration in seconds and nanoseconds, with a resolution of milliseconds."""
    seconds, milliseconds = divmod(int(duration_s * 1000 + 1e-6), 1000)
    return seconds, milliseconds * 1_000_000


def asked_ports(bridge: Bridge, asked: int = ports.NONE) -> list[BridgePort]:
    """The port with number `asked`, or all ports for NONE, sorted by number."""
    if asked == ports.NONE:
        return [bridge.ports[number] for number in sorted(bridge.ports)]
    return [bridge.ports[asked]] if asked in bridge.ports else []
