"""Applies the configuration: creates, changes and deletes bridges where they differ from the database.

Only the ports whose rows have changed are read. A large change is spread over several event loop iterations.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable, Mapping
from itertools import groupby

from pyovn.core.budget import Steps
from pyovn.core.coverage import counter
from pyovn.openflow import ports as of
from pyovn.openflow.action import Output
from pyovn.openflow.message import (
    ALL_GROUPS,
    ALL_METERS,
    ALL_TABLES,
    FlowCommand,
    FlowMod,
    GroupCommand,
    GroupMod,
    MeterCommand,
    MeterMod,
)
from pyovn.ovsdb.store import Store
from pyovn.schemas import vswitch as db
from pyovn.schemas.vswitch_settings import BridgeConfig, SwitchSettings
from pyovn.vswitch.config.addresses import reconnect_controllers
from pyovn.vswitch.config.applied import AppliedConfig, BridgeState, ConfigSteps, PortState, note, note_links
from pyovn.vswitch.config.interfaces import close, configure_bonds, open_missing, renumber, update
from pyovn.vswitch.config.report import CAPABILITIES, CONFIGURATION
from pyovn.vswitch.config.wanted import WantedBridge, WantedPort, wanted_bridges, wanted_interfaces
from pyovn.vswitch.datapath.counters import settle
from pyovn.vswitch.datapath.revalidator import forget_points, remove_obsolete
from pyovn.vswitch.effects import CloseBridge, Connect, Disconnect, OpenBridge
from pyovn.vswitch.model import classifier
from pyovn.vswitch.model.bridge import Bridge, Mirror, macs_of
from pyovn.vswitch.model.changes import invalidate, invalidate_all
from pyovn.vswitch.model.flow_table import NO_SETTINGS
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.model.snooping import Snooping, SnoopingConfig
from pyovn.vswitch.tables.flow_mods import change_flows, configure_table, flow_mod
from pyovn.vswitch.tables.group_mods import group_mod, meter_mod
from pyovn.vswitch.tables.transaction import Transaction

log = logging.getLogger("bridge")

RECONFIGURED = counter("bridge_reconfigure")
FLUSHED = counter("ofproto_flush")


def apply_settings(applied: AppliedConfig, config: Mapping[str, str]) -> None:
    """Apply `Open_vSwitch.other_config`."""
    ofproto = applied.ofproto
    vlan_limit = 1 if SwitchSettings.vlan_limit(config) == 1 else 2
    ofproto.rounds.max_idle_s, ofproto.rounds.flow_limit = (
        SwitchSettings.max_idle(config) / 1000,
        SwitchSettings.flow_limit(config),
    )
    ofproto.rounds.is_max_idle_set = SwitchSettings.max_idle in config
    applied.agent.bundle_idle_s = (
        SwitchSettings.bundle_idle_timeout(config) or SwitchSettings.bundle_idle_timeout.default
    )
    ofproto.liveness.stall_limit_s = SwitchSettings.stall_limit(config)
    applied.host_statistics = (applied.host_statistics or {}) if SwitchSettings.enable_statistics(config) else None
    if vlan_limit != ofproto.vlan_limit:
        ofproto.vlan_limit = vlan_limit
        invalidate_all(ofproto.changes, removes=True)
    awaits_flows = ofproto.awaits_flows is not False and SwitchSettings.flow_restore_wait(config)
    if awaits_flows != bool(ofproto.awaits_flows):
        log.info(
            "handling no packets until other_config:flow-restore-wait is removed"
            if awaits_flows
            else "flows have been restored"
        )
    ofproto.awaits_flows = awaits_flows
    ofproto.has_awaited_flows |= awaits_flows


def take_changes(applied: AppliedConfig, store: Store) -> None:
    """Mark the ports whose database rows have changed, so that the next reconfiguration reads them again."""
    for table, uuid, old, new in store.take_changes():
        if isinstance(row := new or old, db.Interface):
            applied.unreported[row.name] = None
        if old and new and (configuration := CONFIGURATION.get(table)) and configuration(old) == configuration(new):
            continue
        if isinstance(row, db.Interface):
            applied.outdated_ports.update(entry.wanted.owner.uuid for _, entry in applied.entries(row.name))
        elif table is db.Port:
            applied.outdated_ports.add(uuid)
        elif table in (db.QoS, db.Queue):
            applied.outdated_ports.update(port.uuid for port in store.rows(db.Port).values() if port.qos)
        applied.is_outdated = True


def begin(applied: AppliedConfig, store: Store, *, leads: bool) -> None:
    """Start a reconfiguration. If `leads` is false, the reconfiguration removes all bridges."""
    RECONFIGURED.count += 1
    outdated, applied.outdated_ports, applied.is_outdated = applied.outdated_ports, set(), False
    applied.steps = _configure(applied, store, wanted_bridges(store) if leads else {}, outdated)


def go_on(applied: AppliedConfig) -> None:
    """Continue the reconfiguration for one share of time.

    Requests to open devices and sockets are queued in `Ofproto.effects`.
    """
    budget = applied.ofproto.budget
    deadline = budget.deadline()
    for ends_share in applied.steps or ():
        if ends_share or budget.has_passed(deadline):
            return
    applied.steps = None


def _configure(
    applied: AppliedConfig, store: Store, wanted: dict[str, WantedBridge], outdated: set[str]
) -> ConfigSteps:
    cfg = next((top.next_cfg for top in store.rows(db.OpenvSwitch).values()), None)
    for state in [state for name, state in applied.bridges.items() if name not in wanted]:
        yield from _close_all(applied, state, list(state.ports))
        yield from _remove_bridge(applied, state)
    ports: dict[str, dict[str, WantedPort]] = {name: {} for name in wanted}
    # Remove the old ports of all bridges before adding any, because a port may move from one bridge to another.
    for name, bridge in wanted.items():
        if name not in applied.bridges:
            _add_bridge(applied, bridge, applied.now)
        yield from _read_ports(applied, store, bridge.row, outdated, ports[name])
    for name, bridge in wanted.items():
        state = applied.bridges[name]
        if _loses_flows(state.wanted, bridge):
            FLUSHED.count += 1
            applied.agent.start(_flush(applied.ofproto, state.bridge, applied.now))
            # The reconfiguration continues only after a long request has ended.
            yield applied.agent.request is not None
        _configure_bridge(applied, state, bridge, applied.now)
        yield from _configure_ports(applied, state, ports[name].values())
    # Connect to controllers last, so that they see all ports from the start.
    for state in applied.bridges.values():
        _configure_controllers(applied, state)
    yield from _await_obsolete(applied.ofproto)
    applied.cfg = cfg


def _await_obsolete(ofproto: Ofproto) -> ConfigSteps:
    """Pause the reconfiguration until no megaflow refers to a deleted port, so that the port's number can be reused."""
    while remove_obsolete(ofproto):
        yield True


def _add_bridge(applied: AppliedConfig, wanted: WantedBridge, now: float) -> None:
    if not applied.bridges:
        for feature in (feature for feature, value in CAPABILITIES.items() if value == "true"):
            logging.getLogger("ofproto_dpif").info("Datapath supports %s", feature)
    name = wanted.row.name
    bridge = Bridge(name, str(wanted.row.uuid), secure=wanted.secure)
    applied.ofproto.bridges[name] = bridge
    applied.bridges[name] = BridgeState(bridge, wanted)
    _default_flow(applied, bridge, wanted, now)


def _default_flow(applied: AppliedConfig, bridge: Bridge, wanted: WantedBridge, now: float) -> None:
    """Add or remove the default NORMAL flow.

    A bridge has this flow if it has no controller and its fail mode is not `secure`.
    """
    alone = bridge.has_default_flow = not wanted.secure and not wanted.is_controlled
    command = FlowCommand.ADD if alone else FlowCommand.DELETE_STRICT
    if alone or not wanted.secure:
        change_flows(applied.ofproto, bridge, FlowMod(command=command, priority=0, actions=(Output(of.NORMAL),)), now)


def _remove_bridge(applied: AppliedConfig, state: BridgeState) -> ConfigSteps:
    for target in state.controllers:
        applied.ofproto.effects.append(Disconnect(state.bridge.name, target))
    applied.ofproto.effects.append(CloseBridge(state.bridge.name))
    del applied.ofproto.bridges[state.bridge.name]
    del applied.bridges[state.bridge.name]
    for sessions in (applied.agent.sessions, applied.agent.ended):
        sessions[:] = [session for session in sessions if session.bridge != state.bridge.name]
    yield from forget_points(applied.ofproto, state.bridge.name)
    yield from _await_obsolete(applied.ofproto)
    # Delete the flows one by one, because freeing them all would be a long step.
    state.bridge.is_monitored = False
    yield from _flush(applied.ofproto, state.bridge, applied.now)
    applied.ofproto.segments.clear()
    for table in state.bridge.tables.values():
        classifier.clear(table)


def _is_slow(port: WantedPort) -> bool:
    """Whether opening or closing the port takes milliseconds.

    The budget cannot measure that, because the host does it later.
    """
    return port.kind.is_device and not port.error


def _read_ports(
    applied: AppliedConfig, store: Store, row: db.Bridge, outdated: set[str], wanted_ports: dict[str, WantedPort]
) -> ConfigSteps:
    """Read a bridge's new and changed ports into `wanted_ports`.

    Close the ports that were removed or whose type has changed.
    """
    state = applied.bridges[row.name]
    members = set[str](row.ports)
    before = list[str]()
    for uuid in sorted(members.symmetric_difference(state.names) | members & outdated):
        before += state.names.pop(uuid, ())
        if uuid in members:
            interfaces = wanted_interfaces(store, row, uuid)
            state.names[uuid] = [port.name for port in interfaces]
            wanted_ports.update(zip(state.names[uuid], interfaces))
        yield None
    gone = [
        name
        for name in sorted({*before, *wanted_ports})
        if name in state.ports and not _is_same(state.ports[name].wanted, wanted_ports.get(name))
    ]
    if any(name not in wanted_ports and state.ports[name].wanted.row.uuid in store.rows(db.Interface) for name in gone):
        # Another `Port` row of the bridge may list the removed interface, so read all of the bridge's `Port` rows
        # again.
        applied.outdated_ports = applied.outdated_ports | members
        applied.is_outdated = True
    yield from _close_all(applied, state, gone)


def _is_same(old: WantedPort, new: WantedPort | None) -> bool:
    return new is not None and (new.kind, new.error, new.row.uuid) == (old.kind, old.error, old.row.uuid)


def _close_all(applied: AppliedConfig, state: BridgeState, names: list[str]) -> ConfigSteps:
    for entry in map(state.ports.__getitem__, names):
        close(applied, state, entry)
        yield _is_slow(entry.wanted)


def _configure_ports(applied: AppliedConfig, state: BridgeState, ports: Iterable[WantedPort]) -> ConfigSteps:
    fresh = set()
    for port in sorted(ports, key=lambda port: port.owner.name):
        entry = state.ports.get(port.name)
        for sentence in port.refusals:
            if entry is None or sentence not in entry.wanted.refusals:
                log.warning("interface %s: %s", port.name, sentence)
        if port.row.mac and not port.mac and (entry is None or entry.wanted.row.mac != port.row.mac):
            log.info(
                "interface %s: ignoring mac; it must be unicast, and is only for internal ports other "
                "than the bridge's",
                port.name,
            )
        if entry is None:
            state.ports[port.name] = PortState(port)
            note(applied, state, state.ports[port.name])
        else:
            fresh |= {port.row.ofport_request} - {entry.wanted.row.ofport_request}
            update(applied, state, port, applied.now)
        yield None
    renumber(applied, state, fresh)
    # Open the bridge's internal device before other devices, because the host may need it to reach the controllers.
    missing = sorted(
        state.missing.values(), key=lambda entry: (entry.wanted.kind.is_device, entry.wanted.name != state.bridge.name)
    )
    # Open all members of a bond in one iteration, so that the bond chooses its active member from all of them.
    for _, members in groupby(missing, key=lambda entry: entry.wanted.owner.uuid):
        yield from _await_obsolete(applied.ofproto)
        entries = [entry for entry in members if not entry.awaits_reply and not entry.refused]
        for entry in entries:
            open_missing(applied, state, entry, applied.now)
        yield any(_is_slow(entry.wanted) for entry in entries)
    configure_bonds(applied, state)


def _configure_bridge(applied: AppliedConfig, state: BridgeState, wanted: WantedBridge, now: float) -> None:
    bridge = state.bridge
    if (wanted.secure, wanted.is_controlled) != (state.wanted.secure, state.wanted.is_controlled):
        bridge.secure = wanted.secure
        _default_flow(applied, bridge, wanted, now)
    bridge.macs.idle_s = wanted.mac_idle_s
    bridge.macs.limit = wanted.mac_limit
    if wanted.tables != state.wanted.tables or not state.is_offered:
        for number in wanted.tables.keys() | bridge.tables.keys():
            configure_table(applied.ofproto, bridge, number, wanted.tables.get(number, NO_SETTINGS), now)
    if wanted.row.protocols != state.wanted.row.protocols:
        reconnect_controllers(applied, state)
    state.wanted = wanted
    state.has_new_macs = True
    bridge.datapath_type = wanted.row.datapath_type or "system"
    _log_refusals(state)
    note_links(applied, state)
    applied.unreported[bridge.name] = None
    _configure_forwarding(applied, bridge, wanted)
    _configure_snooping(applied, bridge, wanted.row)
    _configure_mirrors(applied, bridge, wanted.mirrors)


def _loses_flows(old: WantedBridge, new: WantedBridge) -> bool:
    """Whether a bridge is flushed: when it gets its first primary controller or loses its last, and when the fail mode
    of a bridge without a primary controller changes (ovs-vswitchd.conf.db(5), Bridge controller and fail_mode).
    """
    return new.is_controlled != old.is_controlled or (new.secure != old.secure and not new.is_controlled)


def _flush(ofproto: Ofproto, bridge: Bridge, now: float) -> Steps:
    """Delete all flows, groups and meters of a bridge."""
    transaction = Transaction(ofproto, bridge, now)
    yield from flow_mod(transaction, FlowMod(command=FlowCommand.DELETE, table=ALL_TABLES))
    yield from group_mod(transaction, GroupMod(GroupCommand.DELETE, ALL_GROUPS))
    yield from transaction.run(meter_mod(transaction, MeterMod(MeterCommand.DELETE, ALL_METERS)))


def _log_refusals(state: BridgeState) -> None:
    """Log one warning for each bridge setting that has no effect."""
    lines = {f"bridge {state.bridge.name}: {sentence}" for sentence in state.wanted.refusals}
    if (hwaddr := state.wanted.row.other_config.get(BridgeConfig.hwaddr)) and not state.wanted.hwaddr:
        lines.add(f"bridge {state.bridge.name}: ignoring hwaddr {hwaddr}, which is not a unicast address")
    for line in sorted(lines - state.logged):
        log.warning("%s", line)
    state.logged = lines


def _configure_forwarding(applied: AppliedConfig, bridge: Bridge, wanted: WantedBridge) -> None:
    settings = frozenset(wanted.row.flood_vlans), BridgeConfig.forward_bpdu(wanted.row.other_config)
    if settings != (bridge.flood_vlans, bridge.forwards_bpdus):
        bridge.flood_vlans, bridge.forwards_bpdus = settings
        invalidate_all(applied.ofproto.changes)


def _configure_snooping(applied: AppliedConfig, bridge: Bridge, row: db.Bridge) -> None:
    """Turn multicast snooping on or off. Other changes keep the learned groups."""
    other = row.other_config
    old = bridge.snooping
    idle_s = min(max(BridgeConfig.mcast_snooping_aging_time(other), 15), 3600)
    groups = min(max(BridgeConfig.mcast_snooping_table_size(other), 10), 1_000_000)
    config = SnoopingConfig(idle_s, groups, not BridgeConfig.mcast_snooping_disable_flood_unregistered(other))
    if not row.mcast_snooping_enable:
        bridge.snooping = None
    elif old is None or old.config != config:
        bridge.snooping = Snooping(config) if old is None else Snooping(config, old.listeners, old.routers)
    if bridge.snooping is not old:
        invalidate(applied.ofproto.changes, macs_of(bridge))


def _configure_mirrors(applied: AppliedConfig, bridge: Bridge, wanted: tuple[Mirror, ...]) -> None:
    """Replace the bridge's mirrors. A mirror that is modified keeps its counters."""
    if wanted == bridge.mirrors:
        return
    settle(applied.ofproto)
    before = {mirror.uuid: mirror for mirror in bridge.mirrors}
    for mirror in wanted:
        if mirror.uuid in before:
            mirror.packets, mirror.bytes = before[mirror.uuid].packets, before[mirror.uuid].bytes
    bridge.mirrors = wanted
    invalidate_all(applied.ofproto.changes)


def _configure_controllers(applied: AppliedConfig, state: BridgeState) -> None:
    if not state.is_offered:
        state.is_offered = True
        applied.ofproto.effects.append(OpenBridge(state.bridge.name))
    controllers = () if applied.ofproto.awaits_flows else state.wanted.controllers
    targets = {controller.target: controller.inactivity_probe_ms for controller in controllers}
    for target in [target for target, probe in state.controllers.items() if targets.get(target) != probe]:
        del state.controllers[target]
        applied.ofproto.effects.append(Disconnect(state.bridge.name, target))
    for target, probe in targets.items():
        if target not in state.controllers:
            state.controllers[target] = probe
            applied.ofproto.effects.append(Connect(state.bridge.name, target, probe))
