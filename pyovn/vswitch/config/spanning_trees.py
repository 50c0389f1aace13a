"""Configures STP and RSTP from the database, and applies their results to port states and the MAC table."""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping

from pyovn.core.machine import NEVER
from pyovn.openflow.message import PortConfig as OpenFlowConfig
from pyovn.packet import bpdu
from pyovn.packet.bpdu import Times
from pyovn.packet.malformed import Malformed
from pyovn.schemas.vswitch_settings import BridgeConfig, PortConfig
from pyovn.vswitch.config.addresses import bridge_mac
from pyovn.vswitch.config.applied import AppliedConfig, BridgeState, PortState, TreeMember, is_in_tree
from pyovn.vswitch.config.interfaces import port_state_changed
from pyovn.vswitch.config.wanted import mac_number
from pyovn.vswitch.model import mac_learning
from pyovn.vswitch.model.bridge import mac_of
from pyovn.vswitch.model.changes import MAC_LEARNED, RSTP_CHANGED, STP_CHANGED, invalidate
from pyovn.vswitch.model.ofproto import forget_all_groups, forget_groups
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.spanning_tree.rstp import Rstp
from pyovn.vswitch.spanning_tree.stp import Stp
from pyovn.vswitch.spanning_tree.tree import BridgeSettings, Flush, PortSettings, State, word_for

log = logging.getLogger("ofproto_dpif")

MAX_PORTS = {"STP": 255, "RSTP": 4095}
USUAL_KBPS = 10_000_000
"""The speed that is assumed for a device that reports none."""
STP_COSTS = ((10_000_000, 2), (1_000_000, 4), (100_000, 19), (16_000, 62), (10_000, 100), (0, 250))
"""Path costs by minimum speed in kbit/s (IEEE 802.1D-1998, table 8-5)."""
RSTP_COST_OF_1_KBPS, MAX_RSTP_COST = 20_000_000_000, 200_000_000
"""The RSTP path cost of a 1 kbit/s link, and the maximum cost (IEEE 802.1D-2004, table 17-3)."""


def configure(applied: AppliedConfig, state: BridgeState, now: float) -> None:
    """Start, reconfigure or stop a bridge's spanning tree."""
    bridge = state.bridge
    protocol = state.wanted.spanning_tree
    if not protocol and state.tree is None:
        return
    if protocol != bridge.spanning_tree:
        state.tree = None
        state.tree_members = {}
    entries = {
        name: entry for name, entry in state.ports.items() if entry.port is not None and is_in_tree(state, entry)
    }
    if protocol:
        bridge.spanning_tree = protocol
        _configure_tree(state, entries, now)
    for name, entry in state.ports.items():
        if entry.port is not None and name not in state.tree_members:
            _set_state(applied, state, entry.port, State.DISABLED if name in entries else None)
    bridge.spanning_tree = protocol
    bridge.macs.idle_s = state.wanted.mac_idle_s


def _configure_tree(state: BridgeState, entries: Mapping[str, PortState], now: float) -> None:
    is_rapid = state.wanted.spanning_tree == "RSTP"
    settings = (_rstp_bridge if is_rapid else _stp_bridge)(state)
    tree = state.tree = state.tree or (Rstp(settings, now) if is_rapid else Stp(settings, now))
    # Restart a port whose link has changed, even if it went down and up between two iterations.
    kept = {
        name: each for name, each in state.tree_members.items() if name in entries and each.port is entries[name].port
    }
    steady = {
        name: tree.ports[name].settings for name, each in kept.items() if each.link_resets == each.port.link_resets
    }
    if len(steady) < len(tree.ports):
        tree.configure(settings, steady, now)
    state.tree_members = {}
    ports = {}
    for name, number in _numbers(state, entries, kept).items():
        port = entries[name].port
        assert port is not None
        member = state.tree_members[name] = kept.get(name) or TreeMember(port, now, now)
        member.number = number
        member.link_resets = port.link_resets
        ports[name] = (_rstp_port if is_rapid else _stp_port)(entries[name], member)
    tree.configure(settings, ports, now)


def _numbers(state: BridgeState, entries: Mapping[str, PortState], kept: Mapping[str, TreeMember]) -> dict[str, int]:
    """Each port's number in the spanning tree: the configured number, else its current number, else its OpenFlow
    number, else the lowest free number.
    """
    protocol = state.wanted.spanning_tree
    setting = PortConfig.rstp_port_num if protocol == "RSTP" else PortConfig.stp_port_num
    preferences = [(name, setting(entry.wanted.owner.other_config)) for name, entry in entries.items()]
    preferences += [(name, member.number) for name, member in kept.items()]
    preferences += [(name, entry.number) for name, entry in entries.items()]
    numbers: dict[str, int] = {}
    free = dict.fromkeys(range(1, MAX_PORTS[protocol] + 1))
    for name, number in preferences:
        if name not in numbers and number in free:
            numbers[name] = number
            del free[number]
    numbers.update(zip([name for name in entries if name not in numbers], free))
    if blocked := sorted(entries.keys() - numbers.keys()):
        log.warning(
            "bridge %s: %s has %d ports at most; blocking %s",
            state.bridge.name,
            protocol,
            len(numbers),
            ", ".join(blocked),
        )
    return numbers


def _stp_bridge(state: BridgeState) -> BridgeSettings:
    other = state.wanted.row.other_config
    address = mac_number(BridgeConfig.stp_system_id(other)) or bridge_mac(state)
    times = _times(
        BridgeConfig.stp_max_age(other), BridgeConfig.stp_hello_time(other), BridgeConfig.stp_forward_delay(other)
    )
    return BridgeSettings(BridgeConfig.stp_priority(other) << 48 | address, times)


def _rstp_bridge(state: BridgeState) -> BridgeSettings:
    other = state.wanted.row.other_config
    bridge_id = (BridgeConfig.rstp_priority(other) & 0xF000) << 48 | (
        mac_number(BridgeConfig.rstp_address(other)) or bridge_mac(state)
    )
    times = _times(BridgeConfig.rstp_max_age(other), Times().hello_time, BridgeConfig.rstp_forward_delay(other))
    is_rapid = BridgeConfig.rstp_force_protocol_version(other) >= 2
    return BridgeSettings(bridge_id, times, is_rapid, BridgeConfig.rstp_transmit_hold_count(other))


def _times(max_age: float, hello_time: float, forward_delay: float) -> Times:
    """Lengthen the timers as needed to satisfy IEEE 802.1D-2004, 17.14."""
    max_age = max(max_age, 2 * (hello_time + 1))
    return Times(0, max_age, hello_time, max(forward_delay, (max_age + 3) // 2))


def _stp_port(entry: PortState, member: TreeMember) -> PortSettings:
    other = entry.wanted.owner.other_config
    kbps = member.port.modes.current_speed_kbps or USUAL_KBPS
    cost = PortConfig.stp_path_cost(other) or next(cost for min_kbps, cost in STP_COSTS if kbps >= min_kbps)
    return PortSettings(PortConfig.stp_port_priority(other) << 8 | member.number, cost, member.port.is_operational)


def _rstp_port(entry: PortState, member: TreeMember) -> PortSettings:
    other = entry.wanted.owner.other_config
    kbps = member.port.modes.current_speed_kbps or USUAL_KBPS
    return PortSettings(
        (PortConfig.rstp_port_priority(other) & 0xF0) << 8 | member.number,
        PortConfig.rstp_path_cost(other) or min(RSTP_COST_OF_1_KBPS // kbps, MAX_RSTP_COST),
        member.port.is_operational and PortConfig.rstp_admin_port_state(other),
        PortConfig.rstp_port_admin_edge(other),
        PortConfig.rstp_port_auto_edge(other),
        (entry.found.duplex != "half") if (forced := PortConfig.rstp_admin_p2p_mac(other)) == 2 else bool(forced),
        PortConfig.rstp_port_mcheck(other),
    )


def receive_frame(state: BridgeState, port: BridgePort, frame: bytes, now: float) -> None:
    """Pass a received BPDU to the spanning tree."""
    member = state.tree_members.get(port.name)
    if state.tree is None or member is None or port.config & OpenFlowConfig.NO_RECV_STP:
        return
    try:
        message = bpdu.parse(frame)
    except Malformed:
        member.error_count += 1
        return
    member.rx_count += 1
    state.tree.receive(port.name, message, now)


def tick(applied: AppliedConfig, state: BridgeState, now: float) -> Iterator[tuple[BridgePort, bytes]]:
    """Run the spanning tree, and update port states and the MAC table. Yields the frames to send."""
    tree = state.tree
    if tree is None:
        return
    tree.tick(now)
    state.bridge.macs.idle_s = min(state.wanted.mac_idle_s, tree.ageing_time)
    was_changing, state.is_topology_changing = state.is_topology_changing, tree.ageing_time < NEVER
    if state.is_topology_changing and not was_changing:
        forget_all_groups(applied.ofproto, state.bridge)
    for name, member in state.tree_members.items():
        port = tree.ports[name]
        if member.port.stp_state is not port.state:
            member.changed_at = now
            _set_state(applied, state, member.port, port.state)
        if member.reported != (seen := (port.state, tree.role(name), port.port_priority, port.settings)):
            member.reported = seen
            applied.unreported[name] = None
    for effect in tree.take():
        if (by := state.tree_members.get(effect.port)) is None:
            continue
        if isinstance(effect, Flush):
            _flush(applied, state, by.port)
        else:
            by.tx_count += 1
            yield by.port, bpdu.build(effect.bpdu, by.port.mac)


def _set_state(applied: AppliedConfig, state: BridgeState, port: BridgePort, new: State | None) -> None:
    if port.stp_state is new:
        return
    protocol = state.bridge.spanning_tree
    old, port.stp_state = port.stp_state, new
    words = (word_for(protocol, each or State.DISABLED) for each in (old, new))
    log.debug("port %s: %s state changed from %s to %s", port.name, protocol, *words)
    if new not in (None, State.LEARNING, State.FORWARDING):
        _flush(applied, state, port)
    applied.unreported[port.name] = None
    port_state_changed(applied, state.bridge, port, STP_CHANGED if protocol == "STP" else RSTP_CHANGED)


def _flush(applied: AppliedConfig, state: BridgeState, port: BridgePort) -> None:
    forget_groups(applied.ofproto, state.bridge, port)
    macs = state.bridge.macs
    for key in list(macs.behind.get(port.number, ())):
        mac_learning.forget(macs, key)
        invalidate(applied.ofproto.changes, mac_of(state.bridge, *key), MAC_LEARNED)
