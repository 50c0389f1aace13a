"""Applies the configuration: creates, changes and deletes bridges where they differ from the database."""

from __future__ import annotations

import logging
from collections.abc import Mapping

from pyovn.openflow import ports as of
from pyovn.openflow.action import Output
from pyovn.openflow.message import ALL_GROUPS, ALL_METERS, ALL_TABLES, FlowCommand, FlowMod, GroupCommand, GroupMod, MeterCommand, MeterMod
from pyovn.schemas.vswitch_settings import BridgeConfig, SwitchSettings
from pyovn.vswitch.config.applied import BridgeState, Plant, PortState, choose_datapath_ids
from pyovn.vswitch.config.interfaces import close, configure_bonds, open_missing, renumber, update
from pyovn.vswitch.config.report import CAPABILITIES
from pyovn.vswitch.config.wanted import WantedBridge
from pyovn.vswitch.effects import CloseBridge, CloseUdp, Connect, Disconnect, OpenBridge, OpenUdp
from pyovn.vswitch.model.bridge import Bridge, Mirror
from pyovn.vswitch.model.changes import touch_all
from pyovn.vswitch.model.flow_table import NO_SETTINGS
from pyovn.vswitch.model.ofproto import Datapath, forget_entrances
from pyovn.vswitch.tables.flow_mods import change_flows, configure_table
from pyovn.vswitch.tables.group_mods import change_group, change_meter

log = logging.getLogger("bridge")


def apply_settings(plant: Plant, config: Mapping[str, str]) -> None:
    """Apply `Open_vSwitch.other_config`."""
    datapath, vlan_limit = plant.datapath, 1 if SwitchSettings.vlan_limit(config) == 1 else 2
    datapath.max_idle_s = SwitchSettings.max_idle(config) / 1000
    plant.agent.bundle_idle_s = SwitchSettings.bundle_idle_timeout(config)
    if vlan_limit != datapath.vlan_limit:
        datapath.vlan_limit = vlan_limit
        touch_all(datapath.changes)


def configure(plant: Plant, wanted: dict[str, WantedBridge], now: float) -> None:
    """Apply the configuration; devices and sockets to open become effects."""
    for name in [name for name in plant.bridges if name not in wanted]:
        _remove_bridge(plant, plant.bridges[name])
    for name, bridge in wanted.items():
        if name not in plant.bridges:
            _add_bridge(plant, bridge, now)
    # Remove everything first, because a port may move from one bridge to another.
    for name, bridge in wanted.items():
        _remove_ports(plant, plant.bridges[name], bridge)
    for name, bridge in wanted.items():
        _configure_bridge(plant, plant.bridges[name], bridge, now)
    choose_datapath_ids(plant)
    _configure_udp(plant)


def _add_bridge(plant: Plant, wanted: WantedBridge, now: float) -> None:
    if not plant.bridges:
        for feature in (feature for feature, value in CAPABILITIES.items() if value == "true"):
            logging.getLogger("ofproto_dpif").info("Datapath supports %s", feature)
    name = wanted.row.name
    bridge = Bridge(name, str(wanted.row.uuid), datapath_type=wanted.row.datapath_type or "system", secure=wanted.secure)
    plant.datapath.bridges[name] = bridge
    plant.bridges[name] = BridgeState(bridge, wanted)
    plant.datapath.effects.append(OpenBridge(name))
    _default_flow(plant, bridge, wanted, now)


def _default_flow(plant: Plant, bridge: Bridge, wanted: WantedBridge, now: float) -> None:
    """A bridge without a controller forwards like an ordinary switch, unless its fail mode is secure."""
    alone = not wanted.secure and not wanted.is_controlled
    command = FlowCommand.ADD if alone else FlowCommand.DELETE_STRICT
    if alone or not wanted.secure:
        change_flows(plant.datapath, bridge, FlowMod(command=command, priority=0, actions=(Output(of.NORMAL),)), now)


def _remove_bridge(plant: Plant, state: BridgeState) -> None:
    for port in list(state.ports.values()):
        close(plant, state, port)
    for target in state.controllers:
        plant.datapath.effects.append(Disconnect(state.bridge.name, target))
    plant.datapath.effects.append(CloseBridge(state.bridge.name))
    del plant.datapath.bridges[state.bridge.name]
    del plant.bridges[state.bridge.name]
    plant.agent.sessions = [session for session in plant.agent.sessions if session.bridge != state.bridge.name]
    forget_entrances(plant.datapath)
    touch_all(plant.datapath.changes)


def _remove_ports(plant: Plant, state: BridgeState, wanted: WantedBridge) -> None:
    """Close ports that were removed or that changed their type."""
    names = {port.name: port for port in wanted.ports}
    for name, port in list(state.ports.items()):
        new = names.get(name)
        if new is None or new.kind is not port.wanted.kind or new.error != port.wanted.error or new.row.uuid != port.wanted.row.uuid:
            close(plant, state, port)


def _configure_bridge(plant: Plant, state: BridgeState, wanted: WantedBridge, now: float) -> None:
    bridge = state.bridge
    if wanted.is_controlled != state.wanted.is_controlled:
        _flush(plant.datapath, bridge, now)
    if (wanted.secure, wanted.is_controlled) != (state.wanted.secure, state.wanted.is_controlled):
        bridge.secure = wanted.secure
        _default_flow(plant, bridge, wanted, now)
    bridge.macs.idle_s, bridge.macs.limit = wanted.mac_idle_s, wanted.mac_limit
    state.wanted = wanted
    _log_refusals(state)
    _configure_forwarding(plant, bridge, wanted)
    _configure_mirrors(plant, bridge, wanted.mirrors)
    fresh = set()
    for port in wanted.ports:
        if port.name in state.ports:
            fresh |= {port.row.ofport_request} - {state.ports[port.name].wanted.row.ofport_request}
            update(plant, state, port, now)
        else:
            state.ports[port.name] = PortState(port)
    renumber(plant, state, fresh)
    open_missing(plant, state, now)
    configure_bonds(plant, state)
    _configure_controllers(plant, state, wanted)


def _flush(datapath: Datapath, bridge: Bridge, now: float) -> None:
    """The first primary controller finds empty tables, and the last one leaves them empty (ovs-vswitchd.conf.db(5), Bridge controller)."""
    change_flows(datapath, bridge, FlowMod(command=FlowCommand.DELETE, table=ALL_TABLES), now)
    change_group(datapath, bridge, GroupMod(GroupCommand.DELETE, ALL_GROUPS), now)
    change_meter(datapath, bridge, MeterMod(MeterCommand.DELETE, ALL_METERS), now)


def _log_refusals(state: BridgeState) -> None:
    """Warn once of each feature that the switch lacks."""
    lines = {f"bridge {state.bridge.name}: {sentence}" for sentence in state.wanted.refusals}
    lines |= {f"interface {port.name}: {sentence}" for port in state.wanted.ports for sentence in port.refusals}
    for line in sorted(lines - state.logged):
        log.warning("%s", line)
    state.logged = lines


def _configure_forwarding(plant: Plant, bridge: Bridge, wanted: WantedBridge) -> None:
    for number in wanted.tables.keys() | bridge.tables.keys():
        configure_table(plant.datapath, bridge, number, wanted.tables.get(number, NO_SETTINGS))
    settings = frozenset(wanted.row.flood_vlans), BridgeConfig.forward_bpdu(wanted.row.other_config)
    if settings != (bridge.flood_vlans, bridge.forwards_bpdus):
        bridge.flood_vlans, bridge.forwards_bpdus = settings
        touch_all(plant.datapath.changes)


def _configure_mirrors(plant: Plant, bridge: Bridge, wanted: tuple[Mirror, ...]) -> None:
    """Changed mirrors keep their counters."""
    if wanted == bridge.mirrors:
        return
    before = {mirror.uuid: mirror for mirror in bridge.mirrors}
    for mirror in wanted:
        if mirror.uuid in before:
            mirror.packets, mirror.bytes = before[mirror.uuid].packets, before[mirror.uuid].bytes
    bridge.mirrors = wanted
    touch_all(plant.datapath.changes)


def _configure_controllers(plant: Plant, state: BridgeState, wanted: WantedBridge) -> None:
    targets = {controller.target: controller.inactivity_probe_ms for controller in wanted.controllers}
    for target in [target for target, probe in state.controllers.items() if targets.get(target) != probe]:
        del state.controllers[target]
        plant.datapath.effects.append(Disconnect(state.bridge.name, target))
    for target, probe in targets.items():
        if target not in state.controllers:
            state.controllers[target] = probe
            plant.datapath.effects.append(Connect(state.bridge.name, target, probe))


def _configure_udp(plant: Plant) -> None:
    """Open the UDP ports of tunnels."""
    needed = {port.tunnel.port for _, port in plant.datapath.tunnels if port.tunnel is not None}
    plant.datapath.effects.extend(OpenUdp(number) for number in sorted(needed - plant.udp_ports))
    plant.datapath.effects.extend(CloseUdp(number) for number in sorted(plant.udp_ports - needed))
    plant.udp_ports = needed
