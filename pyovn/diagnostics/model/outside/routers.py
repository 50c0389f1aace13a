"""The physical routers.

By default, a logical switch with a localnet port has one, whose addresses are the default gateways that its routers and
VMs use. That router forwards between these subnets, and nothing is known about its other routes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import lru_cache
from itertools import groupby, product
from typing import NamedTuple

from pyovn.core.value import replace
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.database.rows import FEW
from pyovn.diagnostics.model.endpoints.lookup import guest_addresses
from pyovn.diagnostics.model.endpoints.translations import external_addresses, translating
from pyovn.diagnostics.model.network.addresses import PortAddress, address_of, parse_address
from pyovn.diagnostics.model.network.links import has_gateway, own_addresses
from pyovn.diagnostics.model.network.outside_model import Interface, Machine, Router
from pyovn.diagnostics.model.network.prefixes import ANY_ADDRESS, MULTICAST, PUBLIC, subnets
from pyovn.diagnostics.model.network.ranges import RangeSet
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.outside.leases import ON_LINK, leases
from pyovn.diagnostics.model.outside.segments import Segment, bridged, is_on_switch, physical_ports, toward_outside
from pyovn.schemas import nb, sb

_DEFAULT_ROUTES = ("0.0.0.0/0", "::/0")


@remembered
def physical_routers(network: ReadNetwork, switch: str) -> list[PortAddress]:
    """The next hops of the default routes of a switch's routers, if they are on the switch's physical network."""
    localnets = network.localnets(switch)
    routers = network.routers(switch)
    if not localnets or not routers:
        return []
    northbound = network.northbound
    owners = [network.datapath(port.datapath).northbound for port, _ in routers]
    rows = northbound.among(
        nb.LogicalRouter, "_uuid", list(filter(None, dict.fromkeys(owners))), columns="static_routes"
    )
    own = {uuid for row in rows for uuid in row.static_routes}
    routes = (
        row for row in northbound.among(nb.LogicalRouterStaticRoute, "ip_prefix", _DEFAULT_ROUTES) if row.uuid in own
    )
    hops = filter(None, map(parse_address, sorted({row.nexthop for row in routes})))
    inside = own_addresses(network, switch)
    return [hop for hop in hops if hop.ip not in inside and any(address.covers(hop) for _, address in routers)]


def is_provider_network(network: ReadNetwork, switch: str) -> bool:
    """Whether a switch with a physical network is an uplink of its routers, and not a tenant's VLAN."""
    return any(has_gateway(port) for port, _ in network.routers(switch)) or bool(physical_routers(network, switch))


@remembered
def is_routed_only_by_ovn(network: ReadNetwork, switch: str) -> bool:
    """Whether the VMs of a switch send their replies to an OVN router: it is no provider network, and DHCP names no
    router outside.
    """
    if is_provider_network(network, switch):
        return False
    hops = {hop for lease in leases(network, switch) for _, hop in lease.routes if hop > ON_LINK}
    return not hops or hops <= own_addresses(network, switch)


def tenant_subnets(network: ReadNetwork, switch: str) -> list[PortAddress]:
    """The routers' addresses on a switch, if its machines use those routers.

    A physical machine in such a subnet does so too.
    """
    return [own for _, own in network.routers(switch)] if is_routed_only_by_ovn(network, switch) else []


@remembered
def _default_gateways(network: ReadNetwork, switch: str) -> list[PortAddress]:
    """The addresses, with their netmasks, of the machines outside that a switch's routers or VMs use as their default
    gateway.
    """
    routers = [own for _, own in network.routers(switch)]
    offers = leases(network, switch)
    found = {
        replace(hop, mask=own.mask) for hop in physical_routers(network, switch) for own in routers if own.covers(hop)
    }
    offered = {
        replace(each.subnet, ip=hop)
        for each in offers
        for prefix, hop in each.routes
        if not prefix.mask and hop > ON_LINK
    }
    inside = own_addresses(network, switch) if offered else set()
    return sorted(found | {each for each in offered if each.ip not in inside}, key=lambda each: (each.ip, each.mask))


class PhysicalRoute(NamedTuple):
    """A route of a physical router."""

    prefix: PortAddress
    via: PortAddress | None
    """None for the subnet of an interface."""
    source: PortAddress
    """The address of the outgoing interface."""
    segment: Segment


@lru_cache(maxsize=256)
def routing_table(router: Router) -> list[PhysicalRoute]:
    """A router's routes, with the longest prefixes first."""
    table = []
    for interface in router.interfaces:
        own = address_of(interface.address)
        segment = (interface.network, interface.vlan)
        table.append(PhysicalRoute(own, None, own, segment))
        for route in router.routes:
            if own.covers(via := address_of(route.via)):
                table.append(PhysicalRoute(address_of(route.prefix), via, own, segment))
    return sorted(table, key=lambda route: -route.prefix.mask)


@remembered
def stated_routers(network: ReadNetwork, switch: str) -> list[Router]:
    """The user's routers that have an interface on a segment of a logical switch."""
    return [router for router in network.outside.router if routes_onto(network, router, switch)]


@remembered
def routes_onto(network: ReadNetwork, router: Router, switch: str) -> list[PhysicalRoute]:
    """The routes by which a router sends packets to a segment of a logical switch."""
    return [route for route in routing_table(router) if is_on_switch(network, route.segment, switch)]


def stated_interfaces(network: ReadNetwork, switch: str) -> list[Interface]:
    """The interfaces that the user's routers have on the segments of a logical switch."""
    interfaces = (each for router in network.outside.router for each in router.interfaces)
    return [each for each in interfaces if is_on_switch(network, (each.network, each.vlan), switch)]


@remembered
def routers_on(network: ReadNetwork, switch: str) -> list[Router]:
    """The physical routers on the segments of a logical switch."""
    if stated := stated_routers(network, switch):
        return stated
    pairs = product(_default_gateways(network, switch), map(network.segment, network.localnets(switch)))
    interfaces = tuple(Interface(address.with_length, *segment) for address, segment in pairs)
    return [Router(interfaces[0].address.partition("/")[0], interfaces)] if interfaces else []


@remembered
def external_gateways(network: ReadNetwork, switch: str) -> list[PortAddress]:
    """The addresses of physical routers on a logical switch, with their netmasks."""
    return [
        route.source
        for router in routers_on(network, switch)
        for route in routes_onto(network, router, switch)
        if not route.via
    ]


def stated_gateways(network: ReadNetwork, switch: str) -> list[PortAddress]:
    """`external_gateways`, if the user has stated these routers."""
    return external_gateways(network, switch) if network.outside.router and stated_routers(network, switch) else []


@remembered
def connected_routers(network: ReadNetwork, switch: str) -> list[Router]:
    """The user's routers on a logical switch's segments, and those that are connected to them."""
    found = list(stated_routers(network, switch))
    for router in found:
        segments = {bridged(network, route.segment) for route in routing_table(router)}
        others = [other for other in network.outside.router if other not in found]
        found += [
            other
            for other in others
            if any(bridged(network, route.segment) in segments for route in routing_table(other))
        ]
    return found


@remembered
def knows_all_routes(network: ReadNetwork, switch: str) -> bool:
    """Whether the user has stated every path from the segments of a logical switch back to the logical network.

    A provider network that none of these routers is on may be reachable through a default route.
    """
    routers = connected_routers(network, switch)
    if not routers or not all(router.complete for router in routers):
        return False
    unconnected = (
        other for other in physical_ports(network) if set(routers).isdisjoint(stated_routers(network, other))
    )
    return not any(network.localnets(other) and is_provider_network(network, other) for other in unconnected)


@remembered
def stated_machines(network: ReadNetwork) -> dict[str, Machine]:
    """The user's machines, by address."""
    return {machine.address: machine for machine in network.outside.machine}


def routers_near(network: ReadNetwork, switch: str, address: PortAddress) -> list[Router]:
    """The physical routers that may be the first to get the packets from an address, if these are on their way to a
    logical switch.
    """
    routers = connected_routers(network, switch)
    local = stated_routers(network, switch)
    machine = stated_machines(network).get(str(address))
    first_hops = str(address), machine.gateway if machine else ""
    chosen = [router for router in routers if any(str(route.source) in first_hops for route in routing_table(router))]
    beside = [router for router in routers if any(route.source.covers(address) for route in routing_table(router))]
    return chosen or beside or [last for router in local for last, _ in best_routes(network, router, address)]


def translates(network: ReadNetwork, switch: str) -> bool:
    """Whether a physical router gives private addresses access to the internet."""
    return any(router.nat for router in connected_routers(network, switch))


@remembered
def routed_to(network: ReadNetwork, switch: str, ipv6: bool) -> RangeSet:
    """The destinations that external routers may send to a logical switch: the subnets of its router ports, and public
    addresses. If the switch has no router, any unicast address.
    """
    own = [address for _, address in network.routers(switch)]
    if not own:
        return ANY_ADDRESS[ipv6] - MULTICAST[ipv6]
    for router in stated_routers(network, switch):
        own += [route.source for route in routes_onto(network, router, switch)]
    return PUBLIC[ipv6] | subnets(own, ipv6=ipv6)


class PossibleRoute(NamedTuple):
    """A route that a physical router may have although the model lacks it."""

    switch: str
    mac: int | None
    """The MAC address of the next hop; None if there are several candidates."""
    is_direct: bool = False
    """Whether it is the subnet of an interface, and not a route through a logical router."""


@remembered
def possible_route(network: ReadNetwork, address: PortAddress, port: LogicalPort | None) -> PossibleRoute | None:
    """The route to an address of a port or, without a port, to a VIP or NAT address.

    A physical router may be on any segment. It may route public addresses, floating IPs and a provider network's
    subnets to the logical router in front of them. It is assumed to have no route to other private addresses.
    """
    text = str(address)
    if port and network.localnets(port.datapath):
        is_own = text in guest_addresses(network, port) or not translating(network, text)
        return PossibleRoute(port.datapath, address.mac, is_direct=True) if is_own else None
    homes = (
        [port.datapath] if port else [each for each in translating(network, text) if network.datapath(each).is_router]
    )
    uplinks = [uplink for home in homes for uplink in _uplinks(network, home)]
    uplinks = [(switch, own) for switch, own in uplinks if own.ip == address.ip] or uplinks
    is_floating = port is None and text in external_addresses(network)
    hops = {
        (switch, own.mac)
        for switch, own in uplinks
        if is_floating or routed_to(network, switch, address.ipv6).has(address.ip)
    }
    if not hops:
        return None
    switch, mac = min(hops)
    return PossibleRoute(switch, mac if len(hops) == 1 else None)


@remembered
def _uplinks(network: ReadNetwork, datapath: str) -> list[tuple[str, PortAddress]]:
    """The addresses of a datapath's routers on the nearest physical networks, with their switches."""
    inside, outside = toward_outside(network, datapath)
    if len(outside) > FEW:
        _prefetch_uplinks(network)
    return [(switch, own) for switch in outside for port, own in network.routers(switch) if port.datapath in inside]


@remembered
def _prefetch_uplinks(network: ReadNetwork) -> None:
    """Saves two requests for each switch with a physical network, of which ovn-kubernetes has one for each node."""
    network.southbound.prefetch(sb.PortBinding, "datapath", physical_ports(network))
    network.prefetch_links()


class PhysicalPath(NamedTuple):
    """A chain of physical routers."""

    last: Router
    route: PhysicalRoute | None
    """The route by which packets leave the last router. None if it has no route for them, or if they are in a loop."""
    before: tuple[tuple[Router, PhysicalRoute], ...]


def follow_routes[T](
    network: ReadNetwork,
    router: Router,
    packets: list[T],
    split: Callable[[PortAddress, list[T]], tuple[list[T], list[T]]],
    before: tuple[tuple[Router, PhysicalRoute], ...] = (),
) -> Iterator[tuple[PhysicalPath, list[T]]]:
    """The paths from a router along all best routes, each with its packets.

    `split` divides packets by whether they are for a prefix.
    """
    is_loop = any(router is passed for passed, _ in before)
    table = [] if is_loop else routing_table(router)
    for _, routes in groupby(table, lambda route: route.prefix.mask):
        # All routes of one length see the same packets, because a router may choose any of them.
        without_longer_route = packets
        for route in routes:
            routed, _ = split(route.prefix, without_longer_route)
            if not routed:
                continue
            _, packets = split(route.prefix, packets)
            if other := _next_router(network, route):
                yield from follow_routes(network, other, routed, split, (*before, (router, route)))
            else:
                yield PhysicalPath(router, route, before), routed
    if packets:
        yield PhysicalPath(router, None, before), packets


def _next_router(network: ReadNetwork, route: PhysicalRoute) -> Router | None:
    if route.via is None:
        return None
    next_hop = route.via.ip, bridged(network, route.segment)
    for router in network.outside.router:
        if any((own.source.ip, bridged(network, own.segment)) == next_hop for own in routing_table(router)):
            return router
    return None


def best_routes(
    network: ReadNetwork, router: Router, address: PortAddress
) -> Iterator[tuple[Router, PhysicalRoute | None]]:
    """The last router and the last route of each path to an address."""
    paths = follow_routes(
        network, router, [address], lambda prefix, some: (some, []) if prefix.covers(address) else ([], some)
    )
    return ((path.last, path.route) for path, _ in paths)
