"""The places inside the logical network where the machine with an address may be, if the model of the outside does not
state one: behind a VM, or on a physical network on the inner side of a router, such as a tenant's VLAN.

For example, no port has 10.0.9.5, and a router sends 10.0.9.0/24 to the address of the VM vpn1. Then vpn1's port is a
place for 10.0.9.5.
"""

from __future__ import annotations

from typing import NamedTuple

from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, End, owners
from pyovn.diagnostics.model.endpoints.routes import (
    best_hops,
    is_own_prefix,
    published_prefixes,
    router_addresses,
    routes_by_router,
    vms_on_routes,
)
from pyovn.diagnostics.model.network.addresses import PortAddress, parse_address
from pyovn.diagnostics.model.network.links import has_gateway
from pyovn.diagnostics.model.network.view import MACHINES, ReadNetwork
from pyovn.diagnostics.model.outside.facts import missing_guest
from pyovn.diagnostics.model.outside.guests import guests_in_subnet, lists_address, may_use
from pyovn.diagnostics.model.outside.routers import is_routed_only_by_ovn


class Place(NamedTuple):
    port: LogicalPort
    is_likely: bool
    """Whether the databases point to this very address, and do not merely allow it among many others."""
    router: str = ""
    """For a localnet port, the datapath of the router that sends the packets for the address there."""


def may_be_behind(address: str, port: LogicalPort) -> str:
    """The sentence for an address that was taken to be outside."""
    if port.kind in MACHINES:
        return f"{address} may be behind a VM; if so, write {port.name}@{address}"
    if port.kind == "remote":
        return f"{address} may be in the availability zone behind {port.name}"
    return f"{address} may be behind {port.name}"


@remembered
def behind_vms(network: ReadNetwork, address: PortAddress) -> list[Place]:
    """The VMs that may have an address: by a route, by their port security, or by `unknown` addresses on a switch
    without a segment.
    """
    published = {port for prefix, port in published_prefixes(network, address.ipv6) if prefix.covers(address)}
    places = [
        Place(port, port in published) for port in vms_on_routes(network, address) if missing_guest(network, port)
    ]
    for port in guests_in_subnet(network, address):
        is_overlay = not network.localnets(port.datapath)
        if may_use(port, address) or (is_overlay and "unknown" in port.addresses):
            places.append(Place(port, is_overlay or lists_address(port, address)))
    return places


@remembered
def inner_exits(network: ReadNetwork, address: PortAddress) -> tuple[Place, ...]:
    """The inner physical networks to which the routers' best routes send an address."""
    places: list[Place] = []
    for router in routes_by_router(network):
        for prefix, hop in best_hops(network, router, address)[:1]:
            exits = _exits_by_router(network, hop or str(address)).get(router, ())
            if hop and not is_own_prefix(prefix):
                exits = [place._replace(is_likely=False) for place in exits]
            places += exits
    return tuple(places)


@remembered
def _exits_by_router(network: ReadNetwork, hop: str) -> dict[str, list[Place]]:
    """The inner physical networks that have the subnet of a next hop without a port, by the northbound UUIDs of their
    routers.
    """
    found: dict[str, list[Place]] = {}
    if owners(network, hop):
        return found
    for port in _router_ports_of(network, End(hop, hop, None, (hop,))):
        side = None if has_gateway(port) else network.peer(port)
        if not side or not (localnets := network.localnets(side.datapath)):
            continue
        is_tenant = is_routed_only_by_ovn(network, side.datapath)
        if is_tenant or network.ports(port.datapath, "chassisredirect"):
            router = network.datapath(port.datapath).northbound
            found.setdefault(router, []).append(Place(localnets[0], is_tenant, port.datapath))
    return found


def exits_toward(network: ReadNetwork, end: End) -> tuple[Place, ...]:
    """`inner_exits` for an endpoint without a port."""
    address = parse_address(end.addresses[0]) if end.addresses and end.key != INTERNET.key else None
    return inner_exits(network, address) if address else ()


def inner_entries(network: ReadNetwork, sender: End, goal: End) -> list[LogicalPort]:
    """The localnet ports of inner physical networks by which a sender without a port may send to a goal."""
    exits = exits_toward(network, sender)
    if not exits:
        return []
    routers = {port.datapath for port in _router_ports_of(network, goal) if not has_gateway(port)}
    at_router_of_goal = [each.port for each in exits if each.router in routers]
    return at_router_of_goal or [each.port for each in exits if each.is_likely]


def _router_ports_of(network: ReadNetwork, end: End) -> list[LogicalPort]:
    """The router ports on an endpoint's switch, or else those whose subnet has its address."""
    if end.port:
        return [port for port, _ in network.routers(end.port.datapath)]
    addresses = list(filter(None, map(parse_address, end.addresses)))
    names = [name for name, own in router_addresses(network) if any(map(own.covers, addresses))]
    return list(filter(None, map(network.port, names)))
