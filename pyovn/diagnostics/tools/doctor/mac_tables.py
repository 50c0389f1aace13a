"""Compares the MAC tables of the provider bridges with the ports that this host has."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import command
from pyovn.diagnostics.model.network.addresses import macs_in
from pyovn.diagnostics.tools.doctor.findings import (
    host_note,
)
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.physical import bridge_vlan, mapped_bridges, network_of, uplinks_of
from pyovn.diagnostics.tools.doctor.routing import is_received_here
from pyovn.packet.address import format_mac, parse_mac
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions


def mac_tables(node: Node) -> Iterator[Fault]:
    """Check that no provider bridge has learned on its uplink the MAC address of a VM or gateway of this host.

    That happens if the port has moved here without a gratuitous ARP, or if another host sends from its address. The
    entry lasts until the port sends a frame.
    """
    for network, bridge in mapped_bridges(node).items():
        learned = _learned_on_uplinks(node, bridge) if bridge in node.bridges else {}
        if not learned:
            continue
        for port, localnets in _own_ports(node):
            vlans = {bridge_vlan(node, bridge, row) for row in localnets if network_of(row) == network}
            for (vlan, mac), device in learned.items():
                if vlan in vlans and mac in macs_in(port.mac) and (port.chassis or is_received_here(node, port)):
                    problem = (
                        f"the bridge {bridge} sends the frames for {port.logical_port} to its uplink, although "
                        "that port is here"
                    )
                    evidence = (
                        f"it has learned {format_mac(mac)} on {device}; "
                        "the port has moved, or another host sends from its address"
                    )
                    yield host_note(problem, evidence, command("ovs-appctl", "fdb/flush", bridge), port.logical_port)


def _learned_on_uplinks(node: Node, bridge: str) -> dict[tuple[int, int], str]:
    """The uplink of each VLAN and MAC address."""
    devices = {str(row.ofport): row.name for row in uplinks_of(node, bridge)}
    learned = {}
    for line in node.system.ask("ovs-vswitchd", "fdb/show", bridge).splitlines():
        match line.split():
            case [number, vlan, mac, age] if number in devices and vlan.isdecimal() and age != "static":
                learned[int(vlan), parse_mac(mac) or 0] = devices[number]
    return learned


def _own_ports(node: Node) -> list[tuple[sb.PortBinding, list[sb.PortBinding]]]:
    """The VMs of this host, and all ports of the routers that have a gateway here, each with the localnet ports of its
    switch.
    """
    vms = [row for row in node.bound_ports if not row.type and not row.additional_chassis]
    routers = {row.datapath for row in node.bound_ports if row.type == "chassisredirect"}
    ports = [row for row in node.ports_on(routers) if row.type == "patch"]
    ports += (row for row in node.bound_ports if row.type == "l3gateway")
    peers = node.bindings("logical_port", (PortOptions.peer(row.options) for row in ports))
    switches = {row.logical_port: row.datapath for row in peers}
    found = [(row, row.datapath) for row in vms] + [
        (row, switches.get(PortOptions.peer(row.options), "")) for row in ports
    ]
    return [(row, node.localnets[switch]) for row, switch in found if switch in node.localnets]
