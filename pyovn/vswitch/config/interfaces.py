"""Applies the configuration of interfaces, and follows the state of their devices."""

from __future__ import annotations

import logging
from collections.abc import Container, Iterator
from itertools import product

from pyovn.core.coverage import Counter
from pyovn.openflow import ports as of
from pyovn.openflow.message import PortReason
from pyovn.schemas.vswitch_settings import PortIds
from pyovn.vswitch.config.applied import AppliedConfig, BridgeState, PortState, is_in_tree, note, note_links
from pyovn.vswitch.config.bfd_column import read_config
from pyovn.vswitch.config.wanted import WantedPort
from pyovn.vswitch.datapath.interface import Datapath, DatapathError, PortPending
from pyovn.vswitch.effects import CloseDevice, DeviceChanged, DeviceOpened, Examined, OpenDevice, SetDevice, ShapeDevice
from pyovn.vswitch.model import bonds, liveness, mac_learning, port_numbers
from pyovn.vswitch.model.bonds import BondConfig
from pyovn.vswitch.model.bridge import Bridge, mac_of, port_of, ports_of
from pyovn.vswitch.model.changes import MAC_LEARNED, PORT_TOGGLED, invalidate
from pyovn.vswitch.model.ofproto import Ofproto, add_port, forget_groups, received_by, remove_port
from pyovn.vswitch.model.port import BridgePort, Kind
from pyovn.vswitch.model.qos import Qos, Service, police
from pyovn.vswitch.model.underlay import forget_device
from pyovn.vswitch.sessions.notices import port_changed
from pyovn.vswitch.spanning_tree.tree import State

log = logging.getLogger("bridge")

DEFAULT_MTU = 1500


def configure_bonds(applied: AppliedConfig, state: BridgeState) -> None:
    """Rebuild the bridge's bonds from the member interfaces that are open."""
    wanted: dict[BondConfig, list[BridgePort]] = {}
    for name, port in state.bonded.items():
        if config := state.ports[name].wanted.bond:
            wanted.setdefault(config, []).append(port)
    state.bridge.bonds = bonds.configure(applied.ofproto.bonds, state.bridge.name, state.bridge.macs, wanted)


def open_missing(applied: AppliedConfig, state: BridgeState, entry: PortState, now: float) -> None:
    """Open an interface that is new or that failed to open before."""
    before, entry.error, entry.opening = entry.error, "", False
    _open(applied, state, entry, now)
    if entry.opening and not entry.awaits_reply:
        entry.error = before
    note(applied, state, entry)
    if entry.error not in ("", before):
        log.warning("%s", entry.error)


def _open(applied: AppliedConfig, state: BridgeState, entry: PortState, now: float) -> None:
    wanted = entry.wanted
    twin = _twin(applied.ofproto, wanted)
    if wanted.error:
        entry.error = wanted.error
    elif any(wanted.name in other.ports for other in applied.bridges.values() if other is not state):
        entry.error = f"could not add network device {wanted.name} to ofproto (File exists)"
    elif twin:
        entry.error = f"could not add network device {wanted.name} to ofproto (File exists): {twin} is the same tunnel"
    elif wanted.kind.is_device:
        entry.opening = True
        mac = wanted.mac or (state.wanted.hwaddr if wanted.name == state.bridge.name else 0)
        mtu = wanted.row.mtu_request or 0
        applied.ofproto.effects.append(OpenDevice(wanted.name, wanted.kind.value, mac, mtu, wanted.row.options))
    else:
        _join(applied, state, entry, now, DeviceOpened(_made_up_mac(wanted.row.uuid), 0, 0))


def _made_up_mac(uuid: str) -> int:
    """A locally administered unicast MAC address for a tunnel or patch port, derived from its uuid."""
    return int(uuid.replace("-", "")[:12], 16) & ~(1 << 40) | 2 << 40


def fit_mtu(applied: AppliedConfig) -> None:
    """Give internal ports without `mtu_request` the lowest MTU of their bridge's other devices."""
    for state in applied.bridges.values():
        if state.has_new_mtus and applied.settled:
            state.has_new_mtus = False
            applied.ofproto.effects.extend(_follow_mtu(state))


def _follow_mtu(state: BridgeState) -> Iterator[SetDevice]:
    if not state.mtus and not any(state.ports[name].mtu for name in state.followers):
        return
    mtu = min(state.mtus.values(), default=DEFAULT_MTU)
    for name, port in state.followers.items():
        if mtu not in (state.ports[name].mtu, port.mtu):
            yield SetDevice(name, mtu=mtu, may_fail=True)
        state.ports[name].mtu = mtu


def _twin(ofproto: Ofproto, wanted: WantedPort) -> str:
    """The name of an existing tunnel port that would receive the same packets as `wanted`, or an empty string."""
    if wanted.tunnel is None:
        return ""
    ends = wanted.tunnel.ends
    alike = (each.port for each in ofproto.tunnels.get(wanted.tunnel.remote or 0, ()))
    return next((port.name for port in alike if port.tunnel is not None and port.tunnel.ends == ends), "")


def opened(applied: AppliedConfig, interface: str, device: DeviceOpened, now: float) -> None:
    """A device was opened: add its port to the bridge."""
    for state, entry in applied.entries(interface):
        if entry.awaits_reply:
            entry.opening = False
            _join(applied, state, entry, now, device)
            note(applied, state, entry)


def failed(applied: AppliedConfig, interface: str, reason: str) -> None:
    """Handle a device that failed to open or has disappeared: remove its OpenFlow port until the device is back."""
    for state, entry in applied.entries(interface):
        if entry.opening or entry.port is not None:
            entry.opening = False
            entry.refused = True
            entry.error = f"could not open network device {interface} ({reason})"
            _leave(applied, state, entry)


def was_set(applied: AppliedConfig, interface: str, error: str) -> None:
    """Record the result of changing a device's MAC address or MTU.

    The port stays in its bridge even if there is an error.
    """
    for _, entry in applied.entries(interface):
        if entry.port is not None:
            entry.error = error
            applied.unreported[interface] = None


def was_examined(applied: AppliedConfig, interface: str, examined: Examined) -> None:
    """Record the status, counters and link modes that the host reported for a device or tunnel."""
    for state, entry in applied.entries(interface):
        if entry.found._replace(counters=examined.counters) != examined:
            applied.unreported[interface] = None
        entry.found = examined
        if entry.port is not None:
            entry.port.device_counters = examined.counters
        if entry.port is not None and entry.port.modes != examined.modes:
            entry.port.modes = examined.modes
            note_links(applied, state)
            port_changed(applied.agent, state.bridge, entry.port, PortReason.MODIFY)


def was_shaped(applied: AppliedConfig, interface: str, error: str) -> None:
    """Record the result of configuring a device's queues."""
    for _, entry in applied.entries(interface):
        entry.unshaped = error
        applied.unreported[interface] = None


def changed(applied: AppliedConfig, interface: str, device: DeviceChanged, now: float) -> None:
    """Handle a change of a device's MAC address, MTU or link state."""
    for state, entry in applied.entries(interface):
        if entry.port is None:
            continue
        port = entry.port
        port.ifindex = device.ifindex
        before = (port.mac, port.up, port.admin_up)
        applied.ofproto.effects.extend(_correct_device(entry, port, device))
        port.link_resets += port.up != device.link_up
        port.mac, port.mtu, port.up, port.admin_up = device.mac, device.mtu, device.link_up, device.admin_up
        applied.ofproto.bonds.at = 0.0
        note(applied, state, entry)
        if (port.mac, port.up, port.admin_up) != before:
            liveness.follow_port(applied.ofproto.liveness, port, now)
            invalidate(applied.ofproto.changes, ports_of(state.bridge))
            invalidate(applied.ofproto.changes, port_of(state.bridge, port.number))
            port_changed(applied.agent, state.bridge, port, PortReason.MODIFY)


def _correct_device(entry: PortState, port: BridgePort, device: DeviceChanged) -> Iterator[SetDevice | ShapeDevice]:
    """Restore an MTU that was changed externally, and recompute the queues, which depend on the MTU and the link's
    speed.
    """
    requested = entry.wanted.row.mtu_request
    qos = entry.wanted.service.qos
    if device.mtu != port.mtu and (limit := requested or (entry.mtu if device.mtu > entry.mtu else 0)) not in (
        0,
        device.mtu,
    ):
        yield SetDevice(port.name, mtu=limit, may_fail=True)
    if qos is not None and (device.mtu != port.mtu or (device.link_up and not port.up)):
        yield ShapeDevice(port.name, qos)


def try_again(applied: AppliedConfig, still_absent: Container[str]) -> None:
    """Retry devices that could not be opened."""
    for state in applied.bridges.values():
        for name, entry in state.missing.items():
            if not (entry.refused and name in still_absent):
                applied.is_outdated |= not entry.awaits_reply
                entry.refused = False


def _join(applied: AppliedConfig, state: BridgeState, entry: PortState, now: float, device: DeviceOpened) -> None:
    wanted = entry.wanted
    bridge = state.bridge
    number = _choose_number(state, wanted, entry.number)
    if number is None:
        entry.error = f"could not add network device {wanted.name} to ofproto (No space left on device)"
        return
    port = BridgePort(
        number,
        wanted.name,
        wanted.kind,
        device.mac,
        wanted.peer,
        wanted.tunnel,
        wanted.vlan,
        up=device.link_up,
        admin_up=device.admin_up,
        mtu=device.mtu,
        ifindex=device.ifindex,
        created=now,
        device_counters=entry.found.counters,
        lacp_enabled=False if wanted.has_lacp else None,
        stp_state=State.DISABLED if is_in_tree(state, entry) else None,
    )
    entry.number = number
    if not _add(applied, state, entry, port):
        return
    entry.port = port
    entry.error = ""
    entry.mtu, entry.mac_change = 0, (0, wanted.mac)
    note(applied, state, entry)
    configure_bonds(applied, state)
    _configure_monitor(applied, bridge, port, wanted, now)
    _serve(applied, bridge, port, None, wanted.service, now=now)
    log.info("bridge %s: added interface %s on port %d", bridge.name, port.name, number)
    port_changed(applied.agent, bridge, port, PortReason.ADD)


def _add(applied: AppliedConfig, state: BridgeState, entry: PortState, port: BridgePort) -> bool:
    """Add a port to its bridge and the datapath, and return success.

    A failed port is tried again when the host's devices change.
    """
    try:
        if port.tunnel is not None and applied.require_block is not None:
            applied.require_block(port.tunnel)
        add_port(applied.ofproto, state.bridge, port)
    except PortPending:
        entry.opening = True
        return False
    except DatapathError as error:
        entry.refused, entry.error = True, f"could not add network device {port.name} to ofproto ({error})"
        return False
    return True


def port_state_changed(applied: AppliedConfig, bridge: Bridge, port: BridgePort, cause: Counter = PORT_TOGGLED) -> None:
    """BFD, LACP or a spanning tree has changed a port's state.

    Update megaflows, groups and bonds, and notify the controllers.
    """
    for dependency in (ports_of(bridge), port_of(bridge, port.number), received_by(port)):
        invalidate(applied.ofproto.changes, dependency, cause)
    applied.ofproto.bonds.at = 0.0
    port_changed(applied.agent, bridge, port, PortReason.MODIFY)


def _configure_monitor(
    applied: AppliedConfig, bridge: Bridge, port: BridgePort, wanted: WantedPort, now: float
) -> None:
    def turned() -> None:
        port_state_changed(applied, bridge, port)
        note_links(applied, applied.bridges[bridge.name])

    # Hold BFD down while the bridge has no flows: other hosts send traffic to an OVN gateway as soon as BFD is up, and
    # the bridge would drop it.
    gate = bridge if PortIds.ovn_chassis_id in wanted.owner.external_ids else None
    liveness.configure(applied.ofproto.liveness, port, read_config(wanted.row.bfd), turned, now, gate=gate)
    invalidate(applied.ofproto.changes, received_by(port))
    invalidate(applied.ofproto.changes, port_of(bridge, port.number))


def _serve(
    applied: AppliedConfig, bridge: Bridge, port: BridgePort, old: Service | None, wanted: Service, *, now: float
) -> None:
    """Apply a port's QoS queues, marks and ingress policing.

    A new system device is always configured, because it may still have queues from a previous ovs-vswitchd.
    """
    if port.kind.is_device and (wanted.qos != old.qos if old else wanted.qos or port.kind is Kind.SYSTEM):
        applied.ofproto.effects.append(ShapeDevice(port.name, wanted.qos))
    if wanted != (old or Service()):
        port.queues = tuple(number for number, _ in (wanted.qos or Qos()).queues)
        port.marks, port.policers = wanted.marks, police(wanted.policing, now) if port.kind.is_device else ()
        invalidate(applied.ofproto.changes, received_by(port), removes=True)
        for dependency in (port_of(bridge, port.number), ports_of(bridge)):
            invalidate(applied.ofproto.changes, dependency)


def _choose_number(state: BridgeState, wanted: WantedPort, before: int) -> int | None:
    """Choose an OpenFlow port number: `ofport_request`, else the previous number if no other interface requests it,
    else a free one.
    """
    taken = state.bridge.ports
    requested = {*state.requested.values()}
    if wanted.name == state.bridge.name:
        return of.LOCAL
    before = before or wanted.row.ofport or 0
    for number in (wanted.row.ofport_request or 0, 0 if before in requested else before):
        if 0 < number < of.MAX and number not in taken:
            return number
    return port_numbers.choose(state.numbers, taken, requested.union(state.reserved.values()))


def update(applied: AppliedConfig, state: BridgeState, wanted: WantedPort, now: float) -> None:
    """Apply a changed configuration to an existing port."""
    entry = state.ports[wanted.name]
    old, entry.wanted = entry.wanted, wanted
    port = entry.port
    note(applied, state, entry)
    if old.peer:
        applied.unreported[old.peer] = None
    if port is None:
        return
    if wanted.tunnel != old.tunnel and _twin(applied.ofproto, wanted) not in ("", wanted.name):
        _leave(applied, state, entry)
        return
    if (old.peer, old.tunnel) != (wanted.peer, wanted.tunnel):
        remove_port(applied.ofproto, state.bridge, port)
        port.peer = wanted.peer
        port.tunnel = wanted.tunnel
        if not _add(applied, state, entry, port):
            _leave(applied, state, entry)
            return
        liveness.follow_port(applied.ofproto.liveness, port, now)
    if old.vlan != wanted.vlan:
        port.vlan = wanted.vlan
        if old.vlan.membership != wanted.vlan.membership:
            forget_groups(applied.ofproto, state.bridge, port)
        invalidate(applied.ofproto.changes, ports_of(state.bridge))
        invalidate(applied.ofproto.changes, port_of(state.bridge, port.number))
    if old.row.bfd != wanted.row.bfd:
        _configure_monitor(applied, state.bridge, port, wanted, now)
    if wanted.kind.is_device and wanted.row.options != old.row.options:
        applied.ofproto.effects.append(
            OpenDevice(wanted.name, wanted.kind.value, wanted.mac, options=wanted.row.options)
        )
    _serve(applied, state.bridge, port, old.service, wanted.service, now=now)
    if wanted.row.mtu_request != old.row.mtu_request:
        entry.mtu = 0
        entry.error = ""
        if wanted.kind.is_device and wanted.row.mtu_request:
            applied.ofproto.effects.append(SetDevice(wanted.name, mtu=wanted.row.mtu_request))


def move_ports(applied: AppliedConfig, datapath: Datapath) -> None:
    """Move all ports to another datapath. The ports keep their OpenFlow numbers."""
    every = [
        (state, entry, entry.port)
        for state in applied.bridges.values()
        for entry in state.ports.values()
        if entry.port is not None
    ]
    for state, _, port in every:
        remove_port(applied.ofproto, state.bridge, port)
    applied.ofproto.datapath = datapath
    for state, entry, port in every:
        if not _add(applied, state, entry, port):
            _leave(applied, state, entry)


def renumber(applied: AppliedConfig, state: BridgeState, fresh: Container[int | None]) -> None:
    """Give ports their requested numbers.

    A port that occupies a newly requested number (`fresh`) is moved to another one.
    """
    requests = {name: number for name, number in state.requested.items() if name != state.bridge.name}
    unmet = {*requests.values()} - {number for name, number in requests.items() if state.ports[name].number == number}
    unmet = {number for number in unmet if number in fresh or number not in state.bridge.ports}
    names = [name for name, number in requests.items() if number in unmet]
    names += [state.bridge.ports[number].name for number in sorted(unmet) if number in state.bridge.ports]
    moving = [(entry, entry.port) for entry in map(state.ports.__getitem__, dict.fromkeys(names)) if entry.port]
    for port in sorted((port for _, port in moving), key=lambda port: port.number):
        port_changed(applied.agent, state.bridge, port, PortReason.DELETE)
        remove_port(applied.ofproto, state.bridge, port)
        port_numbers.leave(state.numbers, port.number)
        mac_learning.forget_port(state.bridge.macs, port.number)
    for entry, port in moving:
        port.number = entry.number = _choose_number(state, entry.wanted, entry.number) or port.number
        add_port(applied.ofproto, state.bridge, port)
        note(applied, state, entry)
        port_changed(applied.agent, state.bridge, port, PortReason.ADD)


def close(applied: AppliedConfig, state: BridgeState, entry: PortState) -> None:
    """Close an interface that was removed from the database.

    Request the close even if its device is gone, because the device provider may still hold a port number or a veth
    pair for it.
    """
    wanted = entry.wanted
    del state.ports[wanted.name]
    is_in_other_bridge = any(other.port is not None or other.opening for _, other in applied.entries(wanted.name))
    if wanted.kind.is_device and not wanted.error and not is_in_other_bridge:
        applied.ofproto.effects.append(CloseDevice(wanted.name))
    _leave(applied, state, entry)


def _leave(applied: AppliedConfig, state: BridgeState, entry: PortState) -> None:
    """Remove an interface's port from its bridge."""
    port, entry.port, entry.counted = entry.port, None, None
    note(applied, state, entry)
    if port is None:
        return
    if port.number in state.bridge.ports:
        remove_port(applied.ofproto, state.bridge, port)
    port_numbers.leave(state.numbers, port.number)
    configure_bonds(applied, state)
    liveness.forget(applied.ofproto.liveness, port, applied.now)
    log.info("bridge %s: deleted interface %s on port %d", state.bridge.name, port.name, port.number)
    if applied.ofproto.underlay is not None:
        forget_device(applied.ofproto.underlay, port.name)
    # The port's VMs may have moved to another host, so the other bridges forget their addresses too.
    for key, bridge in product(
        mac_learning.forget_port(state.bridge.macs, port.number), applied.ofproto.bridges.values()
    ):
        if key in bridge.macs.learned and not bridge.macs.learned[key].is_static:
            mac_learning.forget(bridge.macs, key)
            invalidate(applied.ofproto.changes, mac_of(bridge, *key), MAC_LEARNED)
    port_changed(applied.agent, state.bridge, port, PortReason.DELETE)
