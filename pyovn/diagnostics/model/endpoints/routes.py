"""The subnets and static routes of all logical routers, and their next hops.

A router with the port 10.0.0.1/24 and a static route to 10.9.0.0/16 via 10.0.0.7 has two `LogicalRoute`s. If a VM has
the address 10.0.0.7, `published_prefixes` gives it the prefix 10.9.0.0/16.
"""

from __future__ import annotations

from itertools import chain
from typing import NamedTuple

from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import owners, plain_address
from pyovn.diagnostics.model.network.addresses import PortAddress, parse_address
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.schemas import nb


class LogicalRoute(NamedTuple):
    prefix: PortAddress
    hop: str
    """The address of the next hop. Empty for a port's subnet, and for a route that discards its packets."""


def vms_on_routes(network: ReadNetwork, prefix: PortAddress) -> list[LogicalPort]:
    """The VMs that are next hops of routes for any part of a prefix. Default routes do not count."""
    hops = set()
    for route in chain(*routes_by_router(network).values()):
        overlaps = route.prefix.covers(prefix) or prefix.covers(route.prefix)
        if route.hop and route.prefix.mask and overlaps:
            hops.add(route.hop)
    return [port for hop in sorted(hops) for port in owners(network, hop)]


@remembered
def published_prefixes(network: ReadNetwork, ipv6: bool) -> list[tuple[PortAddress, LogicalPort]]:
    """The prefixes that routes send to a VM as its own, each with that VM."""
    published = []
    for prefix, hop in chain(*routes_by_router(network).values()):
        if hop and prefix.ipv6 == ipv6 and is_own_prefix(prefix):
            published += [(prefix, port) for port in owners(network, hop)]
    return published


@remembered
def router_addresses(network: ReadNetwork) -> list[tuple[str, PortAddress]]:
    """The addresses of all router ports, each with the name of its port."""
    rows = network.northbound.where(nb.LogicalRouterPort, columns="name networks")
    return [(row.name, own) for row in rows for text in row.networks if (own := parse_address(text))]


def best_hops(network: ReadNetwork, router: str, address: PortAddress) -> list[LogicalRoute]:
    """A router's best routes to an address, unless these are default routes.

    `router` is the UUID of a northbound row.
    """
    routes = routes_by_router(network).get(router, [])
    matching = [route for route in routes if route.prefix.mask and route.prefix.covers(address)]
    longest = max((route.prefix.mask for route in matching), default=0)
    return [route for route in matching if route.prefix.mask == longest]


def is_own_prefix(prefix: PortAddress) -> bool:
    """Whether the prefix of a route is long enough to belong to its next hop. A short one is rather for a VPN."""
    return prefix.mask.bit_count() >= (32 if prefix.ipv6 else 16)


@remembered
def routes_by_router(network: ReadNetwork) -> dict[str, list[LogicalRoute]]:
    """For the northbound UUID of each router, its subnets and its routes by destination."""
    northbound = network.northbound
    routes_of_row: dict[str, list[LogicalRoute]] = {}
    for port in northbound.where(nb.LogicalRouterPort, columns="networks"):
        subnets = filter(None, map(parse_address, port.networks))
        routes_of_row[port.uuid] = [LogicalRoute(subnet, "") for subnet in subnets]
    for static in northbound.where(nb.LogicalRouterStaticRoute):
        if static.policy != "src-ip" and (prefix := parse_address(static.ip_prefix)):
            routes_of_row[static.uuid] = [LogicalRoute(prefix, plain_address(static.nexthop))]

    by_router: dict[str, list[LogicalRoute]] = {}
    for router in northbound.where(nb.LogicalRouter, columns="ports static_routes"):
        routes = by_router[router.uuid] = []
        for uuid in chain[str](router.ports, router.static_routes):
            routes += routes_of_row.get(uuid, ())
    return by_router
