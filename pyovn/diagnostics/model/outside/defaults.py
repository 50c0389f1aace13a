"""Collects the whole model: the user's entries, and the defaults for everything else."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain

from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.routes import routes_by_router
from pyovn.diagnostics.model.network.addresses import address_of, addresses_in, allowed_by
from pyovn.diagnostics.model.network.links import own_addresses
from pyovn.diagnostics.model.network.outside_model import Guest, JoinedNetworks, Machine, Outside, Router
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.outside.gateway_bridge import node_of
from pyovn.diagnostics.model.outside.routers import external_gateways, routers_on
from pyovn.diagnostics.model.outside.segments import physical_ports
from pyovn.diagnostics.model.outside.zones import default_zones


def whole_outside(network: ReadNetwork) -> Outside:
    """The model as `pyovn outside` prints it. An entry of the user replaces the default for the same thing."""
    stated = network.outside
    ports = [port for switch in network.switches() for port in network.ports(switch.uuid, "")]
    routers = _routers(network)
    zones = {zone.port: zone for zone in (*default_zones(network), *stated.zone)}
    bridges = [node.bridge for port in ports if (node := node_of(network, port.name))]
    machines = {machine.address: machine for machine in (*_next_hops(network), *stated.machine)}
    guests = {port.name: Guest(port.name) for port in ports if _is_in_doubt(network, port)} | network.guests
    all_networks = {network.segment(port)[0] for port in chain(*physical_ports(network).values())} - {""}
    joined_networks = {name for entry in stated.segment for name in entry.networks}
    segments = (*stated.segment, *(JoinedNetworks((name,)) for name in sorted(all_networks - joined_networks)))
    return Outside(
        segments, routers, tuple(machines.values()), tuple(guests.values()), tuple(zones.values()), tuple(bridges)
    )


def _routers(network: ReadNetwork) -> tuple[Router, ...]:
    """The physical routers. Logical switches whose default routers share an interface have one router."""
    routers: list[Router] = []
    for switch in physical_ports(network):
        for router in set(routers_on(network, switch)).difference(network.outside.router):
            same = [other for other in routers if not set(other.interfaces).isdisjoint(router.interfaces)]
            interfaces = tuple(dict.fromkeys(interface for each in (*same, router) for interface in each.interfaces))
            routers = [other for other in routers if other not in same]
            routers.append(Router(router.name, interfaces))
    return (*network.outside.router, *routers)


def _next_hops(network: ReadNetwork) -> Iterator[Machine]:
    """The next hops of static routes that can only be on one segment, apart from the physical routers."""
    for hop in sorted({hop for _, hop in chain(*routes_by_router(network).values()) if hop}):
        address = address_of(hop)
        segments = set()
        of_routers = set[int]()
        for switch in physical_ports(network):
            if any(own.covers(address) for _, own in network.routers(switch)):
                segments |= {network.segment(port) for port in network.localnets(switch)}
                of_routers.update(gateway.ip for gateway in external_gateways(network, switch))
                of_routers.update(own_addresses(network, switch))
        if len(segments) == 1 and address.ip not in of_routers:
            yield Machine(hop, *segments.pop())


def _is_in_doubt(network: ReadNetwork, port: LogicalPort) -> bool:
    """Whether a VM may have addresses that its port does not list."""
    own = {address.ip for address in addresses_in(port.addresses)}
    return not own or "unknown" in port.addresses or any(address.ip not in own for address in allowed_by(port.security))
