"""The subnets and static routes of all logical routers, and their next hops."""

from __future__ import annotations

from pyovn.diagnostics.network.addresses import PortAddress, parse_address
from pyovn.diagnostics.network.endpoints import owners, plain_address
from pyovn.diagnostics.network.fetch import present
from pyovn.diagnostics.network.memory import remembered
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.schemas import nb

_SHORTEST_OWN = {False: 16, True: 32}


def vms_on_routes(network: ReadNetwork, prefix: PortAddress) -> list[LogicalPort]:
    """The VMs that are next hops of routes for any part of a prefix. Default routes do not count."""
    routes = (route for own in routes_by_router(network).values() for route in own if route[1] and prefix_length(route))
    hops = {hop for routed, hop in routes if routed.covers(prefix) or prefix.covers(routed)}
    return [port for hop in sorted(hops) for port in owners(network, hop)]


@remembered
def published_prefixes(network: ReadNetwork, ipv6: bool) -> list[tuple[PortAddress, LogicalPort]]:
    """The prefixes that routes send to a VM, each with that VM. Short ones, as for a VPN, are not the VM's own and are left out."""
    routes = (route for own in routes_by_router(network).values() for route in own if route[1] and route[0].ipv6 == ipv6)
    return [(route[0], port) for route in routes if prefix_length(route) >= _SHORTEST_OWN[ipv6] for port in owners(network, route[1])]


@remembered
def router_addresses(network: ReadNetwork) -> list[tuple[str, PortAddress]]:
    """The addresses of all router ports, each with the name of its port."""
    rows = network.northbound.where(nb.LogicalRouterPort, columns="name networks")
    return [(row.name, own) for row in rows for text in row.networks if (own := parse_address(text))]


def external_hops(network: ReadNetwork, address: PortAddress) -> dict[PortAddress, dict[str, bool]]:
    """The machines without a port to which the routers' best routes send an address, except by a default route. For a router's own
    subnet, that is the address itself. Each has the northbound UUIDs of its routers, with whether the prefix is long enough for
    `published_prefixes`.
    """
    found: dict[PortAddress, dict[str, bool]] = {}
    for router, own in routes_by_router(network).items():
        best = max((route for route in own if route[0].covers(address)), key=prefix_length, default=None)
        if best and prefix_length(best) and (hop := parse_address(best[1]) if best[1] else address) and not owners(network, str(hop)):
            found.setdefault(hop, {})[router] = not best[1] or prefix_length(best) >= _SHORTEST_OWN[address.ipv6]
    return found


def prefix_length(route: tuple[PortAddress, str]) -> int:
    return route[0].mask.bit_count()


@remembered
def routes_by_router(network: ReadNetwork) -> dict[str, list[tuple[PortAddress, str]]]:
    """For each router, its subnets and its routes by destination, each with its next hop, if any."""
    northbound = network.northbound
    entries: dict[str, list[tuple[str, str]]] = {
        row.uuid: [(text, "") for text in row.networks] for row in northbound.where(nb.LogicalRouterPort, columns="networks")
    }
    static = (row for row in northbound.where(nb.LogicalRouterStaticRoute) if "src-ip" not in present(row.policy))
    entries |= {row.uuid: [(row.ip_prefix, plain_address(row.nexthop))] for row in static}
    routers = northbound.where(nb.LogicalRouter, columns="ports static_routes")
    members: dict[str, tuple[str, ...]] = {router.uuid: (*router.ports, *router.static_routes) for router in routers}
    return {
        router: [(prefix, hop) for uuid in own for text, hop in entries.get(uuid, ()) if (prefix := parse_address(text))]
        for router, own in members.items()
    }
