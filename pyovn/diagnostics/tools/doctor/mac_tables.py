"""Compares the MAC tables of the provider bridges with the ports that this host has."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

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


class _Entry(NamedTuple):
    """An entry of a bridge's MAC table."""

    vlan: int
    mac: int


class _LocalPort(NamedTuple):
    binding: sb.PortBinding
    localnets: list[sb.PortBinding]
    """The localnet ports of its switch."""


def mac_tables(node: Node) -> Iterator[Fault]:
    """Check that no provider bridge has learned on its uplink the MAC address of a VM or gateway of this host.

    That happens if the port has moved here without a gratuitous ARP, or if another host sends from its address. The
    entry lasts until the port sends a frame.
    """
    for network, bridge in mapped_bridges(node).items():
        if bridge not in node.bridges:
            continue
        learned = _learned_on_uplinks(node, bridge)
        if not learned:
            continue
        for port, localnets in _local_ports_on_physical_networks(node):
            vlans = {bridge_vlan(node, bridge, row) for row in localnets if network_of(row) == network}
            for entry, device in learned.items():
                if entry.vlan not in vlans or entry.mac not in macs_in(port.mac):
                    continue
                if not port.chassis and not is_received_here(node, port):
                    continue
                name = port.logical_port
                problem = f"the bridge {bridge} sends the frames for {name} to its uplink, although that port is here"
                evidence = (
                    f"it has learned {format_mac(entry.mac)} on {device}; "
                    "the port has moved, or another host sends from its address"
                )
                yield host_note(problem, evidence, command("ovs-appctl", "fdb/flush", bridge), name)


def _learned_on_uplinks(node: Node, bridge: str) -> dict[_Entry, str]:
    """The entries that lead to an uplink, each with the name of that device."""
    devices = {str(row.ofport): row.name for row in uplinks_of(node, bridge)}
    learned = {}
    for line in node.system.ask("ovs-vswitchd", "fdb/show", bridge).splitlines():
        match line.split():
            case [number, vlan, mac, age] if number in devices and vlan.isdecimal() and age != "static":
                learned[_Entry(int(vlan), parse_mac(mac) or 0)] = devices[number]
    return learned


def _local_ports_on_physical_networks(node: Node) -> list[_LocalPort]:
    """The VMs of this host, and all ports of the routers that have a gateway here."""
    found = []
    for row in node.bound_ports:
        is_settled_vm = not row.type and not row.additional_chassis
        if is_settled_vm and row.datapath in node.localnets:
            found.append(_LocalPort(row, node.localnets[row.datapath]))

    routers = {row.datapath for row in node.bound_ports if row.type == "chassisredirect"}
    router_ports = [row for row in node.ports_on(routers) if row.type == "patch"]
    router_ports += [row for row in node.bound_ports if row.type == "l3gateway"]
    peers = node.bindings("logical_port", [PortOptions.peer(row.options) for row in router_ports])
    switch_of_peer = {row.logical_port: row.datapath for row in peers}
    for row in router_ports:
        switch = switch_of_peer.get(PortOptions.peer(row.options))
        if switch and switch in node.localnets:
            found.append(_LocalPort(row, node.localnets[switch]))
    return found
