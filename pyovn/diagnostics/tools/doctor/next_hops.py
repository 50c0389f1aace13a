"""Finds the machines on physical networks through which this host's routers and VMs send."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.diagnostics.model.network.addresses import PortAddress, address_towards, addresses_in, parse_address, text_of
from pyovn.diagnostics.tools.doctor.guests import offered_routers
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.logical.constants import Constant, Format
from pyovn.logical.uses import action_uses
from pyovn.northd.registers import NEXT_HOP_IPV4, NEXT_HOP_IPV6
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions


class NextHop(NamedTuple):
    address: PortAddress
    title: str
    port: str
    """The router port or VM's port that uses it."""
    sender: PortAddress | None
    """That port's addresses."""
    localnets: list[sb.PortBinding]


def of_router(node: Node, port: sb.PortBinding, localnets: list[sb.PortBinding]) -> Iterator[NextHop]:
    """The next hops of a gateway port that have to answer ARP or ND. One with a static MAC binding does not."""
    flows = node.rows(sb.LogicalFlow, "actions", "logical_datapath", [port.datapath])
    hops = set[str]()
    for flow in flows:
        # The test for the name saves parsing most flows.
        if port.logical_port in flow.actions:
            hops.update(_routed_to(flow.actions, port.logical_port))
    if not hops:
        return
    static = node.rows(sb.StaticMACBinding, "ip", "logical_port", [port.logical_port])
    hops -= {str(parse_address(row.ip)) for row in static}
    for address in _outside(node, hops, localnets):
        title = f"the next hop {address} of {port.logical_port}"
        yield NextHop(address, title, port.logical_port, address_towards(port.mac, address), localnets)


def _routed_to(actions: str, port: str) -> Iterator[str]:
    """The next hop that a flow's actions choose together with this output port."""
    uses = action_uses(actions)
    if uses.loaded("outport") != port:
        return
    for hop in map(uses.loaded, (NEXT_HOP_IPV4, NEXT_HOP_IPV6)):
        if isinstance(hop, Constant):
            yield text_of(hop.value, ipv6=hop.format is Format.IPV6)


def of_vms(node: Node) -> Iterator[NextHop]:
    """The routers that DHCP names for this host's VMs on physical networks, each with one VM of its switch."""
    vms = [
        row
        for row in node.bound_ports
        if not row.type and row.datapath in node.localnets and row.logical_port in node.plugged
    ]
    offered = offered_routers(node, vms) if vms else {}
    seen = set()
    for vm in sorted(vms, key=lambda row: row.logical_port):
        hops = {hop for hop in offered.get(vm.logical_port, ()) if (vm.datapath, hop) not in seen}
        seen |= {(vm.datapath, hop) for hop in hops}
        localnets = node.localnets[vm.datapath]
        for address in _outside(node, hops, localnets):
            title = f"the gateway {address} that DHCP names for {vm.logical_port}"
            yield NextHop(address, title, vm.logical_port, address_towards(vm.mac, address), localnets)


def _outside(node: Node, hops: set[str], localnets: list[sb.PortBinding]) -> list[PortAddress]:
    """The addresses that no port of a localnet's switch has, and no router on it."""
    if not hops:
        return []
    ports = node.ports_on([localnets[0].datapath])
    routers = node.bindings("logical_port", filter(None, (PortOptions.peer(row.options) for row in ports)))
    inside = {str(address) for row in (*ports, *routers) for address in addresses_in(row.mac)}
    addresses = map(parse_address, sorted(hops - inside))
    return [address for address in addresses if address and address.ip]
