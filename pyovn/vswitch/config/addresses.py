"""Chooses datapath ids and the MAC addresses of bridges and internal ports.

Open vSwitch chooses the same values for the same database.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator
from uuid import UUID

from pyovn.vswitch.config.applied import AppliedConfig, BridgeState, PortState, note_links
from pyovn.vswitch.config.wanted import is_universal, mac_number
from pyovn.vswitch.effects import Connect, Disconnect, SetDevice

log = logging.getLogger("bridge")


def follow(applied: AppliedConfig) -> None:
    """Update the MAC addresses and datapath ids of changed bridges.

    A bridge is skipped until all its devices are open, so that it chooses the same address after a restart.
    """
    for state in applied.bridges.values():
        if state.has_new_macs and applied.steps is None and not state.opening:
            state.has_new_macs, mac = False, bridge_mac(state)
            _set_datapath_id(applied, state, state.wanted.datapath_id or mac)
            for name, entry in state.addressed.items():
                wanted = (
                    mac if name == state.bridge.name else entry.wanted.mac or _lowest_mac(state, entry.wanted.owner.tag)
                )
                applied.ofproto.effects.extend(_set_mac(entry, wanted))
            note_links(applied, state)


def bridge_mac(state: BridgeState) -> int:
    """The MAC address of a bridge: `other_config:hwaddr`, else the lowest vendor-assigned address of its ports, else an
    address derived from the bridge's uuid.
    """
    return state.wanted.hwaddr or _lowest_mac(state, None)


def _lowest_mac(state: BridgeState, tag: int | None) -> int:
    """The lowest vendor-assigned MAC address of the bridge's ports, else `default_mac`.

    With `tag`, only that fake bridge's ports count.
    """
    outputs = {ref for mirror in state.wanted.mirrors for ref in _owner_of(state, mirror.output)}
    macs = (
        _port_mac(state, entry, tag) for entry in state.candidates.values() if entry.wanted.owner.uuid not in outputs
    )
    return min(filter(is_universal, macs), default=0) or default_mac(state.wanted.row.uuid)


def _owner_of(state: BridgeState, interface: str) -> Iterator[str]:
    if interface in state.ports:
        yield state.ports[interface].wanted.owner.uuid


def _port_mac(state: BridgeState, entry: PortState, tag: int | None) -> int:
    """The MAC address of a `Port` row: its column `mac`, else the address of its first existing interface in
    alphabetical order.
    """
    owner = entry.wanted.owner
    if configured := mac_number(owner.mac or ""):
        return configured
    members = (name for name in state.names.get(owner.uuid, ()) if name in state.ports and state.ports[name].port)
    is_first = entry.wanted.name == min(members, default="")
    return entry.port.mac if entry.port and is_first and tag in (None, owner.tag) else 0


def default_mac(uuid: str) -> int:
    """A locally administered unicast address, derived from the first six bytes of the uuid read as little-endian 32-bit
    words.
    """
    data = UUID(uuid).bytes
    return int.from_bytes(data[3::-1] + data[7:5:-1]) & ~(1 << 40) | 2 << 40


def _set_mac(entry: PortState, mac: int) -> Iterator[SetDevice]:
    """Request a device's MAC address, unless the same change was already requested.

    Reverting an external change may fail, because the device can be in another namespace.
    """
    assert entry.port is not None
    before, entry.mac_change = entry.mac_change, (entry.port.mac, mac)
    if entry.port.mac != mac and entry.mac_change != before:
        # The result of this request overwrites `Interface.error`, so set the MTU too: otherwise an MTU error would be
        # lost.
        yield SetDevice(entry.wanted.name, mac, entry.wanted.row.mtu_request or 0, may_fail=mac == before[1])


def _set_datapath_id(applied: AppliedConfig, state: BridgeState, datapath_id: int) -> None:
    before, state.bridge.datapath_id = state.bridge.datapath_id, datapath_id
    if datapath_id != before:
        log.info("bridge %s: using datapath ID %016x", state.bridge.name, datapath_id)
        if before:
            # OpenFlow has no message for a changed datapath id, so controllers must reconnect to learn it.
            reconnect_controllers(applied, state)


def reconnect_controllers(applied: AppliedConfig, state: BridgeState) -> None:
    """Close and reopen the sessions with a bridge's controllers."""
    for target, probe in state.controllers.items():
        applied.ofproto.effects += (Disconnect(state.bridge.name, target), Connect(state.bridge.name, target, probe))
