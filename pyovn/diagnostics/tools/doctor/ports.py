"""Checks of each VM's device, `iface-id` and port binding."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from pyovn.catalogue.binding import Facts, Unnamed, why_unbound
from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import Blank, Guess, chained, command, northbound_changes
from pyovn.catalogue.hosts import Host
from pyovn.catalogue.kinds import Kind
from pyovn.catalogue.placement import changed_hostname, is_registered
from pyovn.catalogue.ports import (
    Port,
    foreign_interface,
    interface_fix,
    port_with_mac,
    requested_elsewhere,
    wrong_mac,
    wrong_version,
)
from pyovn.core.listing import some_of
from pyovn.core.value import replace
from pyovn.diagnostics.model.clouds.known import is_left_plugged
from pyovn.diagnostics.model.network.addresses import addresses_in, macs_in
from pyovn.diagnostics.model.network.words import nearest, vsctl
from pyovn.diagnostics.tools.doctor.findings import (
    from_catalogue,
    host_fault,
    host_note,
    symptom,
)
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.services import restart
from pyovn.diagnostics.tools.doctor.system import CannotCheck, Device
from pyovn.logical.hosts import listed
from pyovn.packet.address import format_mac, parse_mac
from pyovn.schemas import sb, vswitch
from pyovn.schemas.sb_settings import PortOptions
from pyovn.schemas.vswitch_settings import InterfaceIds


def lacks_carrier(interface: vswitch.Interface) -> bool:
    """Whether a VM's link is known to be down.

    Open vSwitch reports an internal port as down once its device has moved into another network namespace.
    """
    return interface.link_state == "down" and interface.type != "internal"


def devices(node: Node) -> Iterator[Fault]:
    """Check that the device of each VM exists, is up, is on the integration bridge, and has its port's MAC address."""
    for port, row in node.plugged.items():
        name = row.name
        if error := row.error:
            fix = vsctl("del-port", name, advice="if its VM is gone")
            if is_left_plugged(row.external_ids) and row.type in ("", "system") and name not in node.devices:
                yield host_note(
                    f"the device {name} of {port} is missing, which is normal if its instance is shut off",
                    error,
                    fix,
                    port,
                )
            else:
                yield host_fault(f"the device {name} of {port} cannot be used", error, fix, port)
        elif _is_down(node, row):
            is_hosts_own = any(each.device == name and each.is_global for each in node.addresses)
            advice = "then add its routes again, which Linux has removed" if is_hosts_own else ""
            fix = command("ip", "link", "set", name, "up", advice=advice)
            yield host_fault(f"the device {name} of {port} is down", "it lacks the flag UP", fix, port)
        elif lacks_carrier(row):
            fix = command(
                "ip",
                "link",
                "set",
                Blank("DEVICE"),
                "up",
                host="the VM or container",
                is_host_implied=True,
                advice="in the VM or container",
            )
            yield host_fault(f"the device {name} of {port} is down", "it has no carrier", fix, port)
    usable: dict[str, list[str]] = {}
    for row in node.bridges.get(node.integration_bridge, ()):
        if not row.error:
            usable.setdefault(InterfaceIds.iface_id(row.external_ids), []).append(row.name)
    for port, names in usable.items():
        if port and len(names) > 1:
            fix = vsctl("del-port", Blank("DEVICE"), advice="the one that the VM does not use")
            yield host_fault(
                f"{some_of(sorted(names))} have the iface-id {port}",
                "only one of them gets the port's packets",
                fix,
                port,
            )
    for bridge, rows in node.bridges.items():
        for row in rows:
            if (port := InterfaceIds.iface_id(row.external_ids)) and port not in node.plugged:
                _, *naming = interface_fix(row.name, {InterfaceIds.iface_id: port}).words
                fix = vsctl("del-port", row.name, "--", "add-port", node.integration_bridge, row.name, "--", *naming)
                yield host_fault(
                    f"the device {row.name} of {port} is not on {node.integration_bridge}",
                    f"it is on {bridge}",
                    fix,
                    port,
                )
    yield from _wrong_macs(node)


def _wrong_macs(node: Node) -> Iterator[Fault]:
    """Findings for VMs whose MAC address is in neither the `addresses` nor the `port_security` of their port."""
    for row in node.rows(sb.PortBinding, "logical_port type mac port_security", "logical_port", node.plugged):
        port = row.logical_port
        entries = row.mac
        if row.type or node.plugged[port].error:
            continue
        mac, evidence = _mac_of_vm(node, node.plugged[port], entries)
        fault = wrong_mac(Port(port, {}), entries, row.port_security, mac)
        if fault and (owner := port_with_mac(node.unbound_ports, mac)):
            yield from_catalogue(foreign_interface(port, node.plugged[port].name, owner), evidence, port)
        elif fault:
            other_way = f"or give the VM {format_mac(macs_in(entries)[0])}"
            (fix,) = northbound_changes(fault.remedy)
            yield host_fault(fault.sentence, evidence, fix.but(advice=other_way, notes=(other_way,)), port)


def _mac_of_vm(node: Node, interface: vswitch.Interface, entries: tuple[str, ...]) -> tuple[int | None, str]:
    """The MAC address of an interface's VM, if known, and the evidence for it. `entries` are the addresses of its port.

    A device counts as the VM's own only if it has one of those addresses. Otherwise it may just lead to the VM, as a
    tap device or the port of a bridge does.
    """
    name = interface.name
    ips = set(map(str, addresses_in(entries)))
    if isinstance(end := node.other_end(name), Device) and (end.mac in macs_in(entries) or ips & end.ips):
        return end.mac, f"the other end of the veth pair {name} has that address"
    device = node.devices.get(name, {}) if interface.type == "internal" else {}
    if any(info["local"] in ips for info in device.get("addr_info", ())):
        return parse_mac(device.get("address", "")), f"the internal port {name} has that address"
    return parse_mac(InterfaceIds.attached_mac(interface.external_ids)), f"that is the attached-mac of {name}"


def _is_down(node: Node, interface: vswitch.Interface) -> bool:
    """Whether an interface's device lacks the flag UP.

    An internal port starts that way, so it counts only once it has an address.
    """
    device = node.devices.get(interface.name)
    return (
        device is not None
        and "UP" not in device["flags"]
        and (interface.type != "internal" or bool(device["addr_info"]))
    )


def bindings(node: Node) -> Iterator[Fault]:
    """Check that each `iface-id` names a logical port that this host has bound."""
    rows = {row.logical_port: row for row in node.bindings("logical_port", node.plugged)}
    requests = _requests(node)
    former_names = set()
    for name in requests:
        if (
            (fault := changed_hostname(name, node.all_chassis, requests))
            and fault.row
            and fault.row.uuid == node.chassis.uuid
        ):
            former_names.add(name)
            yield from_catalogue(fault, f"their devices are here, and their requested-chassis is {name}")
    for port, interface in node.plugged.items():
        row = rows.get(port)
        if interface.error or (row and PortOptions.requested_chassis(row.options) in former_names):
            continue
        if row is None:
            node.require_filled_southbound()
            yield _unknown_port(node, port, interface)
        elif not row.type and (finding := _unbound(node, row, interface)):
            yield finding
    yield from _unnamed_devices(node)
    yield from _misplaced_subports(node)


def _misplaced_subports(node: Node) -> Iterator[Fault]:
    """Findings for unbound nested ports that request another host than the one that has their parent."""
    parents = {row.logical_port for row in node.bound_ports if not row.additional_chassis}
    if parents:
        for row in node.unbound_ports:
            if row.parent_port in parents and (finding := _requested_elsewhere(node, row)):
                yield replace(finding, port=row.logical_port)


def _requested_elsewhere(node: Node, row: sb.PortBinding) -> Fault | None:
    """The finding if a port's `requested-chassis` excludes this host."""
    port = Port(row.logical_port, row.options, holder=row.chassis or "")
    fault = requested_elsewhere(port, node.chassis, node.all_chassis, row.parent_port or "")
    return from_catalogue(fault, _own_names(node)) if fault else None


def _own_names(node: Node) -> str:
    return f"this host has the system-id {node.chassis.name} and the hostname {node.chassis.hostname}"


def _requests(node: Node) -> Counter[str]:
    """The number of this host's interfaces whose ports request each name."""
    requests = Counter[str]()
    for row in node.bindings("logical_port", node.plugged):
        requests.update(listed(PortOptions.requested_chassis(row.options)))
    return requests


def _unnamed_devices(node: Node) -> Iterator[Fault]:
    """Findings for devices that have no `iface-id` but have the MAC address or name of an unbound port.

    Other devices without an `iface-id` are ignored: they may serve mirrors or scripts.
    """
    interfaces = [
        row for row in node.bridges.get(node.integration_bridge, ()) if not InterfaceIds.iface_id(row.external_ids)
    ]
    macs = {mac: row.name for row in interfaces if (mac := InterfaceIds.attached_mac(row.external_ids).lower())}
    names = {row.name for row in interfaces if row.type in ("", "system", "internal")} - {node.integration_bridge}
    if not macs and not names:
        return
    for row in node.unbound_ports:
        signs = {row.logical_port: "the device has the name of the port"} if row.logical_port in names else {}
        for mac in macs.keys() & {text.partition(" ")[0].lower() for text in row.mac}:
            signs[macs[mac]] = f"the attached-mac of {macs[mac]} is that of the port"
        for device, evidence in signs.items():
            if fault := why_unbound(Port(row.logical_port, row.options), _HostFacts(node, unnamed=Unnamed(device))):
                yield from_catalogue(fault, evidence, row.logical_port)


def _unknown_port(node: Node, port: str, interface: vswitch.Interface) -> Fault:
    device = interface.name
    container, network = (interface.external_ids.get(key) for key in ("cni-container", "cni-network"))
    if container and network:
        fix = command(
            "podman",
            "restart",
            container,
            advice="or restart it with its own runtime; the CNI plugin then creates a port",
        )
    elif container:
        fix = chained(
            vsctl("del-port", device),
            command("ip", "link", "del", device),
            advice="this is a host gateway; the CNI plugin creates it again for the next container",
        )
    else:
        unbound = [row.logical_port for row in node.unbound_ports]
        owner = port_with_mac(node.unbound_ports, parse_mac(InterfaceIds.attached_mac(interface.external_ids)))
        similar = (
            Guess(name, "PORT", "it is an unbound port with a similar name") for name in nearest(port, unbound, 0.6)
        )
        fix = interface_fix(device, {InterfaceIds.iface_id: owner or next(similar, Blank("PORT"))})
    evidence = "no such port is in the southbound database; if it is in the northbound database, check ovn-northd"
    return host_fault(f"the iface-id {port} of {device} names no logical port", evidence, fix)


def _unbound(node: Node, row: sb.PortBinding, interface: vswitch.Interface) -> Fault | None:
    """The finding if this host has not bound the port of one of its interfaces."""
    port = row.logical_port
    device = interface.name
    # This raises `CannotCheck` if the host is not registered, which another check reports.
    own_names = _own_names(node)
    asked = Port(port, row.options)
    if not row.chassis:
        facts = _HostFacts(node, additional_hosts=row.additional_chassis, is_up=bool(row.up))
        fault = why_unbound(asked, facts)
    else:
        # On a host that the port does not request, the version rightly keeps an old interface out.
        is_wanted_here = row.chassis == node.chassis.uuid or is_registered(asked.requested, [node.chassis])
        fault = wrong_version(asked, device, interface.external_ids) if is_wanted_here else None
        if fault is None:
            return _bound_elsewhere(node, row, interface)

    if fault and fault.kind is Kind.INTERFACE_VERSION:
        return from_catalogue(fault, f"{device} has {InterfaceIds.iface_id_ver(interface.external_ids) or 'none'}")
    if fault and fault.kind is Kind.UNFINISHED_MIGRATION:
        return from_catalogue(fault, "this host is its additional chassis, and its port binding has no chassis")
    if fault and fault.remedy:
        return from_catalogue(fault, own_names)
    if node.locks_out_controller:
        raise CannotCheck(f"ovn-controller binds no port while it cannot connect to {node.integration_bridge}")
    return symptom(
        f"{port} is not bound", f"{device} names it, but its port binding has no chassis", restart("controller")
    )


def _bound_elsewhere(node: Node, row: sb.PortBinding, interface: vswitch.Interface) -> Fault | None:
    if node.chassis.uuid in (row.chassis, *row.additional_chassis):
        return None
    port = row.logical_port
    holder = next((host.name for host in node.all_chassis if host.uuid == row.chassis), "")
    finding = _requested_elsewhere(node, row)
    if finding is None:
        fix = vsctl("del-port", interface.name, host="the wrong host")
        return host_fault(f"{port} is bound to another host", f"{holder} has it, too", fix)
    if not is_left_plugged(interface.external_ids):
        return finding
    fix = vsctl("del-port", interface.name, advice="if its instance has left, and the cloud does not unplug it")
    sentence = f"{port} is bound to {holder}, which is normal at the end of a live migration"
    return host_note(sentence, finding.sentence, fix)


class _HostFacts(Facts):
    """The facts that this host has about one port without a host. `unnamed` is the device that seems meant for it."""

    def __init__(
        self, node: Node, *, additional_hosts: Sequence[str] = (), is_up: bool = False, unnamed: Unnamed | None = None
    ) -> None:
        super().__init__(node.all_chassis)
        self._node = node
        self._additional_hosts = additional_hosts
        self._is_up = is_up
        self._unnamed = unnamed

    def is_still_up(self, port: Port) -> bool:
        return self._is_up

    def additional_hosts(self, port: Port) -> Sequence[str]:
        return self._additional_hosts

    def requests(self, name: str) -> int:
        return _requests(self._node)[name]

    def hosts_with_interface(self, port: Port) -> Sequence[Host]:
        return [self._node.chassis] if self.local_interface(port) else []

    def local_interface(self, port: Port) -> vswitch.Interface | None:
        return self._node.plugged.get(port.name)

    def unnamed_interface(self, port: Port) -> Unnamed | None:
        return self._unnamed
