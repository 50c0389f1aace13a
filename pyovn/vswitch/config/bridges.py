"""Applies the configuration: creates, changes and deletes bridges where they differ from the database."""

from __future__ import annotations

import logging
from collections.abc import Mapping

from pyovn.openflow import ports as of
from pyovn.openflow.action import Output
from pyovn.openflow.message import ALL_GROUPS, ALL_METERS, ALL_TABLES, FlowCommand, FlowMod, GroupCommand, GroupMod, MeterCommand, MeterMod
from pyovn.schemas.vswitch_settings import BridgeConfig, SwitchSettings
from pyovn.vswitch.config.applied import AppliedConfig, BridgeState, PortState, choose_datapath_ids
from pyovn.vswitch.config.interfaces import close, configure_bonds, open_missing, renumber, update
from pyovn.vswitch.config.report import CAPABILITIES
from pyovn.vswitch.config.wanted import WantedBridge
from pyovn.vswitch.datapath.counters import settle
from pyovn.vswitch.datapath.revalidator import forget_points
from pyovn.vswitch.effects import CloseBridge, Connect, Disconnect, OpenBridge
from pyovn.vswitch.model.bridge import Bridge, Mirror
from pyovn.vswitch.model.changes import invalidate_all
from pyovn.vswitch.model.flow_table import NO_SETTINGS
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.tables.flow_mods import change_flows, configure_table
from pyovn.vswitch.tables.group_mods import change_group, change_meter

log = logging.getLogger("bridge")


def apply_settings(applied: AppliedConfig, config: Mapping[str, str]) -> None:
    """Apply `Open_vSwitch.other_config`."""
    ofproto, vlan_limit = applied.ofproto, 1 if SwitchSettings.vlan_limit(config) == 1 else 2
    ofproto.rounds.max_idle_s, ofproto.rounds.flow_limit = SwitchSettings.max_idle(config) / 1000, SwitchSettings.flow_limit(config)
    applied.agent.bundle_idle_s = SwitchSettings.bundle_idle_timeout(config)
    if vlan_limit != ofproto.vlan_limit:
        ofproto.vlan_limit = vlan_limit
        invalidate_all(ofproto.changes)


def configure(applied: AppliedConfig, wanted: dict[str, WantedBridge], now: float) -> None:
    """Apply the configuration; devices and sockets to open become effects."""
    for name in [name for name in applied.bridges if name not in wanted]:
        _remove_bridge(applied, applied.bridges[name])
    for name, bridge in wanted.items():
        if name not in applied.bridges:
            _add_bridge(applied, bridge, now)
    # Remove everything first, because a port may move from one bridge to another.
    for name, bridge in wanted.items():
        _remove_ports(applied, applied.bridges[name], bridge)
    for name, bridge in wanted.items():
        _configure_bridge(applied, applied.bridges[name], bridge, now)
    choose_datapath_ids(applied)


def _add_bridge(applied: AppliedConfig, wanted: WantedBridge, now: float) -> None:
    if not applied.bridges:
        for feature in (feature for feature, value in CAPABILITIES.items() if value == "true"):
            logging.getLogger("ofproto_dpif").info("Datapath supports %s", feature)
    name = wanted.row.name
    bridge = Bridge(name, str(wanted.row.uuid), datapath_type=wanted.row.datapath_type or "system", secure=wanted.secure)
    applied.ofproto.bridges[name] = bridge
    applied.bridges[name] = BridgeState(bridge, wanted)
    applied.ofproto.effects.append(OpenBridge(name))
    _default_flow(applied, bridge, wanted, now)


def _default_flow(applied: AppliedConfig, bridge: Bridge, wanted: WantedBridge, now: float) -> None:
    """A bridge without a controller forwards like an ordinary switch, unless its fail mode is secure."""
    alone = not wanted.secure and not wanted.is_controlled
    command = FlowCommand.ADD if alone else FlowCommand.DELETE_STRICT
    if alone or not wanted.secure:
        change_flows(applied.ofproto, bridge, FlowMod(command=command, priority=0, actions=(Output(of.NORMAL),)), now)


def _remove_bridge(applied: AppliedConfig, state: BridgeState) -> None:
    for port in list(state.ports.values()):
        close(applied, state, port)
    for target in state.controllers:
        applied.ofproto.effects.append(Disconnect(state.bridge.name, target))
    applied.ofproto.effects.append(CloseBridge(state.bridge.name))
    del applied.ofproto.bridges[state.bridge.name]
    del applied.bridges[state.bridge.name]
    applied.agent.sessions = [session for session in applied.agent.sessions if session.bridge != state.bridge.name]
    forget_points(applied.ofproto, state.bridge.name)


def _remove_ports(applied: AppliedConfig, state: BridgeState, wanted: WantedBridge) -> None:
    """Close ports that were removed or that changed their type."""
    names = {port.name: port for port in wanted.ports}
    for name, port in list(state.ports.items()):
        new = names.get(name)
        if new is None or new.kind is not port.wanted.kind or new.error != port.wanted.error or new.row.uuid != port.wanted.row.uuid:
            close(applied, state, port)


def _configure_bridge(applied: AppliedConfig, state: BridgeState, wanted: WantedBridge, now: float) -> None:
    bridge = state.bridge
    if wanted.is_controlled != state.wanted.is_controlled:
        _flush(applied.ofproto, bridge, now)
    if (wanted.secure, wanted.is_controlled) != (state.wanted.secure, state.wanted.is_controlled):
        bridge.secure = wanted.secure
        _default_flow(applied, bridge, wanted, now)
    bridge.macs.idle_s, bridge.macs.limit = wanted.mac_idle_s, wanted.mac_limit
    state.wanted = wanted
    _log_refusals(state)
    _configure_forwarding(applied, bridge, wanted)
    _configure_mirrors(applied, bridge, wanted.mirrors)
    fresh = set()
    for port in wanted.ports:
        if port.name in state.ports:
            fresh |= {port.row.ofport_request} - {state.ports[port.name].wanted.row.ofport_request}
            update(applied, state, port, now)
        else:
            state.ports[port.name] = PortState(port)
    renumber(applied, state, fresh)
    open_missing(applied, state, now)
    configure_bonds(applied, state)
    _configure_controllers(applied, state, wanted)


def _flush(ofproto: Ofproto, bridge: Bridge, now: float) -> None:
    """The first primary controller finds empty tables, and the last one leaves them empty (ovs-vswitchd.conf.db(5), Bridge controller)."""
    change_flows(ofproto, bridge, FlowMod(command=FlowCommand.DELETE, table=ALL_TABLES), now)
    change_group(ofproto, bridge, GroupMod(GroupCommand.DELETE, ALL_GROUPS), now)
    change_meter(ofproto, bridge, MeterMod(MeterCommand.DELETE, ALL_METERS), now)


def _log_refusals(state: BridgeState) -> None:
    """Warn once of each feature that the switch lacks."""
    lines = {f"bridge {state.bridge.name}: {sentence}" for sentence in state.wanted.refusals}
    lines |= {f"interface {port.name}: {sentence}" for port in state.wanted.ports for sentence in port.refusals}
    for line in sorted(lines - state.logged):
        log.warning("%s", line)
    state.logged = lines


def _configure_forwarding(applied: AppliedConfig, bridge: Bridge, wanted: WantedBridge) -> None:
    for number in wanted.tables.keys() | bridge.tables.keys():
        configure_table(applied.ofproto, bridge, number, wanted.tables.get(number, NO_SETTINGS))
    settings = frozenset(wanted.row.flood_vlans), BridgeConfig.forward_bpdu(wanted.row.other_config)
    if settings != (bridge.flood_vlans, bridge.forwards_bpdus):
        bridge.flood_vlans, bridge.forwards_bpdus = settings
        invalidate_all(applied.ofproto.changes)


def _configure_mirrors(applied: AppliedConfig, bridge: Bridge, wanted: tuple[Mirror, ...]) -> None:
    """Changed mirrors keep their counters."""
    if wanted == bridge.mirrors:
        return
    settle(applied.ofproto)
    before = {mirror.uuid: mirror for mirror in bridge.mirrors}
    for mirror in wanted:
        if mirror.uuid in before:
            mirror.packets, mirror.bytes = before[mirror.uuid].packets, before[mirror.uuid].bytes
    bridge.mirrors = wanted
    invalidate_all(applied.ofproto.changes)


def _configure_controllers(applied: AppliedConfig, state: BridgeState, wanted: WantedBridge) -> None:
    targets = {controller.target: controller.inactivity_probe_ms for controller in wanted.controllers}
    for target in [target for target, probe in state.controllers.items() if targets.get(target) != probe]:
        del state.controllers[target]
        applied.ofproto.effects.append(Disconnect(state.bridge.name, target))
    for target, probe in targets.items():
        if target not in state.controllers:
            state.controllers[target] = probe
            applied.ofproto.effects.append(Connect(state.bridge.name, target, probe))
