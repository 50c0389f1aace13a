"""The subnets and static routes of all logical routers, and their next hops."""

from __future__ import annotations

from itertools import chain

from pyovn.diagnostics.model.database.fetch import present
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import owners, plain_address
from pyovn.diagnostics.model.network.addresses import PortAddress, parse_address
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.schemas import nb


def vms_on_routes(network: ReadNetwork, prefix: PortAddress) -> list[LogicalPort]:
    """The VMs that are next hops of routes for any part of a prefix. Default routes do not count."""
    routes = chain(*routes_by_router(network).values())
    hops = {hop for routed, hop in routes if hop and routed.mask and (routed.covers(prefix) or prefix.covers(routed))}
    return [port for hop in sorted(hops) for port in owners(network, hop)]


@remembered
def published_prefixes(network: ReadNetwork, ipv6: bool) -> list[tuple[PortAddress, LogicalPort]]:
    """The prefixes that routes send to a VM as its own, each with that VM."""
    routes = (
        (prefix, hop) for prefix, hop in chain(*routes_by_router(network).values()) if hop and prefix.ipv6 == ipv6
    )
    return [(prefix, port) for prefix, hop in routes if is_own_prefix(prefix) for port in owners(network, hop)]


@remembered
def router_addresses(network: ReadNetwork) -> list[tuple[str, PortAddress]]:
    """The addresses of all router ports, each with the name of its port."""
    rows = network.northbound.where(nb.LogicalRouterPort, columns="name networks")
    return [(row.name, own) for row in rows for text in row.networks if (own := parse_address(text))]


def best_hops(network: ReadNetwork, router: str, address: PortAddress) -> list[tuple[PortAddress, str]]:
    """A router's best routes to an address, unless these are default routes.

    `router` is the UUID of a northbound row.
    """
    routes = [
        (prefix, hop)
        for prefix, hop in routes_by_router(network).get(router, ())
        if prefix.mask and prefix.covers(address)
    ]
    longest = max((prefix.mask for prefix, _ in routes), default=0)
    return [(prefix, hop) for prefix, hop in routes if prefix.mask == longest]


def is_own_prefix(prefix: PortAddress) -> bool:
    """Whether the prefix of a route is long enough to belong to its next hop. A short one is rather for a VPN."""
    return prefix.mask.bit_count() >= (32 if prefix.ipv6 else 16)


@remembered
def routes_by_router(network: ReadNetwork) -> dict[str, list[tuple[PortAddress, str]]]:
    """For each router, its subnets and its routes by destination, each with its next hop, if any."""
    northbound = network.northbound
    entries: dict[str, list[tuple[str, str]]] = {
        row.uuid: [(text, "") for text in row.networks]
        for row in northbound.where(nb.LogicalRouterPort, columns="networks")
    }
    static = (row for row in northbound.where(nb.LogicalRouterStaticRoute) if "src-ip" not in present(row.policy))
    entries |= {row.uuid: [(row.ip_prefix, plain_address(row.nexthop))] for row in static}
    routers = northbound.where(nb.LogicalRouter, columns="ports static_routes")
    members: dict[str, tuple[str, ...]] = {router.uuid: (*router.ports, *router.static_routes) for router in routers}
    return {
        router: [
            (prefix, hop) for uuid in own for text, hop in entries.get(uuid, ()) if (prefix := parse_address(text))
        ]
        for router, own in members.items()
    }
