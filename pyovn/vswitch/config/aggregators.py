"""Configures LACP aggregators from `Port` rows, and enables the members that may carry traffic."""

from __future__ import annotations

import logging
from collections.abc import Iterator

from pyovn.packet import lacp
from pyovn.schemas import vswitch as db
from pyovn.schemas.vswitch_settings import InterfaceConfig, PortConfig
from pyovn.vswitch.config.addresses import bridge_mac
from pyovn.vswitch.config.applied import AppliedConfig, BridgeState, PortState
from pyovn.vswitch.config.interfaces import port_state_changed
from pyovn.vswitch.config.wanted import mac_number
from pyovn.vswitch.lacp.aggregator import Aggregator, LacpConfig, LinkConfig
from pyovn.vswitch.model.port import BridgePort

log = logging.getLogger("lacp")


def configure(applied: AppliedConfig, state: BridgeState, now: float) -> None:
    """Create or update the LACP aggregator of each `Port` row that has LACP enabled. The members are the interfaces whose devices
    exist.
    """
    members: dict[str, list[PortState]] = {}
    for entry in state.with_lacp.values():
        members.setdefault(entry.wanted.owner.name, []).append(entry)
    before, state.aggregators = state.aggregators, {}
    for name, entries in members.items():
        config = _config(state, entries[0].wanted.owner)
        # An interface whose device is gone keeps its port number, so the aggregation key of the other members does not change.
        key = min((entry.number for entry in entries if entry.number), default=0)
        aggregator = state.aggregators[name] = before.get(name) or Aggregator(config)
        aggregator.configure(config, {entry.port.name: _link(entry.wanted.row, entry.port, key) for entry in entries if entry.port}, now)
    for name in sorted({name for aggregator in before.values() for name in aggregator.ports} - state.with_lacp.keys()):
        if name in state.ports:
            _set(applied, state, state.ports[name], may_enable=None, is_current=None)


def _config(state: BridgeState, row: db.Port) -> LacpConfig:
    other, is_individual = row.other_config, len(row.interfaces) < 2
    system = mac_number(PortConfig.lacp_system_id(other)) or bridge_mac(state)
    priority = PortConfig.lacp_system_priority(other) or (0xFFFF if is_individual else 0xFFFE)
    is_fast = PortConfig.lacp_time(other).lower() == "fast"
    return LacpConfig(system, priority, row.lacp == "active", is_fast, is_individual, PortConfig.lacp_fallback_ab(other))


def _link(row: db.Interface, port: BridgePort, key: int) -> LinkConfig:
    other = row.other_config
    key, number = InterfaceConfig.lacp_aggregation_key(other) or key, InterfaceConfig.lacp_port_id(other) or port.number
    return LinkConfig(key, number, InterfaceConfig.lacp_port_priority(other), port.is_operational)


def receive_frame(state: BridgeState, port: BridgePort, frame: bytes, now: float) -> None:
    """Pass a received LACP frame to its port's aggregator."""
    if entry := state.with_lacp.get(port.name):
        state.aggregators[entry.wanted.owner.name].receive(port.name, frame, now)


def tick(applied: AppliedConfig, state: BridgeState, now: float) -> Iterator[tuple[BridgePort, bytes]]:
    """Run the aggregators, and update ports and bonds. Yields the frames to send."""
    for name, aggregator in state.aggregators.items():
        aggregator.tick(now)
        for member, link in aggregator.ports.items():
            _set(applied, state, state.ports[member], may_enable=aggregator.may_enable(member), is_current=link.is_current)
        bond = applied.ofproto.bonds.every.get(name)
        if bond is not None and bond.has_partner != aggregator.is_negotiated:
            bond.has_partner, applied.ofproto.bonds.at = aggregator.is_negotiated, 0.0
        for member, pdu in aggregator.take():
            port = applied.ofproto.ingress_ports[member].port
            yield port, lacp.build(pdu, port.mac)


def _set(applied: AppliedConfig, state: BridgeState, entry: PortState, *, may_enable: bool | None, is_current: bool | None) -> None:
    if entry.lacp_current is not is_current:
        entry.lacp_current, applied.unreported[entry.wanted.name] = is_current, None
    if entry.port is not None and entry.port.lacp_enabled is not may_enable:
        if None not in (may_enable, entry.port.lacp_enabled):
            log.info("member %s: %s", entry.port.name, "may carry traffic" if may_enable else "carries no traffic")
        entry.port.lacp_enabled = may_enable
        port_state_changed(applied, state.bridge, entry.port)
