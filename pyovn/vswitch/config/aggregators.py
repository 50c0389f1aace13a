"""Configures LACP aggregators from `Port` rows, and enables the members that may carry traffic."""

from __future__ import annotations

import logging

from pyovn.schemas import vswitch as db
from pyovn.schemas.vswitch_settings import InterfaceConfig, PortConfig
from pyovn.vswitch.config.addresses import bridge_mac
from pyovn.vswitch.config.applied import AppliedConfig, BridgeState, PortState
from pyovn.vswitch.config.interfaces import port_state_changed
from pyovn.vswitch.config.wanted import mac_number
from pyovn.vswitch.lacp.aggregator import LacpConfig, LinkConfig
from pyovn.vswitch.model.link_sessions import EndLacp, SetLacp
from pyovn.vswitch.model.liveness import tell
from pyovn.vswitch.model.port import BridgePort

log = logging.getLogger("lacp")


def configure(applied: AppliedConfig, state: BridgeState, now: float) -> None:
    """Create or update the LACP aggregator of each `Port` row that has LACP enabled.

    The members are the interfaces whose devices exist.
    """
    members: dict[str, list[PortState]] = {}
    for entry in state.with_lacp.values():
        members.setdefault(entry.wanted.owner.name, []).append(entry)
    before, state.aggregators = state.aggregators, {}
    liveness = applied.ofproto.liveness
    for name, entries in members.items():
        config = _config(state, entries[0].wanted.owner)
        # An interface whose device is gone keeps its port number, so the aggregation key of the other members does not
        # change.
        key = min((entry.number for entry in entries if entry.number), default=0)
        links = {entry.port.name: _link(entry.wanted.row, entry.port, key) for entry in entries if entry.port}
        macs = {entry.port.name: entry.port.mac for entry in entries if entry.port}
        state.aggregators[name] = tuple(links)
        liveness.version += 1
        tell(liveness, SetLacp((state.bridge.name, name), liveness.version, config, links, macs), now)
    for name in sorted({name for links in before.values() for name in links} - state.with_lacp.keys()):
        if name in state.ports:
            _set(applied, state, state.ports[name], may_enable=None, is_current=None)


def _config(state: BridgeState, row: db.Port) -> LacpConfig:
    other = row.other_config
    is_individual = len(row.interfaces) < 2
    system = mac_number(PortConfig.lacp_system_id(other)) or bridge_mac(state)
    priority = PortConfig.lacp_system_priority(other) or (0xFFFF if is_individual else 0xFFFE)
    is_fast = PortConfig.lacp_time(other).lower() == "fast"
    return LacpConfig(
        system, priority, row.lacp == "active", is_fast, is_individual, PortConfig.lacp_fallback_ab(other)
    )


def _link(row: db.Interface, port: BridgePort, key: int) -> LinkConfig:
    other = row.other_config
    key = InterfaceConfig.lacp_aggregation_key(other) or key
    number = InterfaceConfig.lacp_port_id(other) or port.number
    return LinkConfig(key, number, InterfaceConfig.lacp_port_priority(other), port.is_operational)


def end_unused(applied: AppliedConfig, now: float) -> None:
    """End the aggregators that no bridge has any more."""
    for bridge, name in list(applied.ofproto.liveness.sessions.lacp):
        if bridge not in applied.bridges or name not in applied.bridges[bridge].aggregators:
            tell(applied.ofproto.liveness, EndLacp((bridge, name)), now)


def follow(applied: AppliedConfig) -> None:
    """Update ports and bonds from the state of their aggregators."""
    sessions = applied.ofproto.liveness.sessions
    sessions.changed_lacp.clear()
    for (bridge, name), session in sessions.lacp.items():
        state = applied.bridges[bridge]
        aggregator = session.aggregator
        for member, link in aggregator.ports.items():
            _set(
                applied,
                state,
                state.ports[member],
                may_enable=aggregator.may_enable(member),
                is_current=link.is_current,
            )
        bond = applied.ofproto.bonds.every.get(name)
        if bond is not None and bond.has_partner != aggregator.is_negotiated:
            bond.has_partner = aggregator.is_negotiated
            applied.ofproto.bonds.at = 0.0


def _set(
    applied: AppliedConfig, state: BridgeState, entry: PortState, *, may_enable: bool | None, is_current: bool | None
) -> None:
    if entry.lacp_current is not is_current:
        entry.lacp_current = is_current
        applied.unreported[entry.wanted.name] = None
    if entry.port is not None and entry.port.lacp_enabled is not may_enable:
        if None not in (may_enable, entry.port.lacp_enabled):
            log.info("member %s: %s", entry.port.name, "may carry traffic" if may_enable else "carries no traffic")
        entry.port.lacp_enabled = may_enable
        port_state_changed(applied, state.bridge, entry.port)
