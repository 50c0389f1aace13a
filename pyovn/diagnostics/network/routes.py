"""Finds the ports behind which an address lies according to the routes: those of other availability zones, and VMs."""

from __future__ import annotations

from pyovn.diagnostics.network.addresses import PortAddress, addresses_in, parse_address
from pyovn.diagnostics.network.endpoints import INTERNET, End, ips_of, owners, plain_address
from pyovn.diagnostics.network.fetch import present
from pyovn.diagnostics.network.memory import remembered
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.schemas import nb, sb

_SHORTEST_OWN = {False: 16, True: 32}


def ports_toward_zone(network: ReadNetwork, end: End) -> list[LogicalPort]:
    """The remote ports that lead to an endpoint in another availability zone: those that have its address, and the next hops of the
    routers' best routes to it. A default route does not count.
    """
    asked = parse_address(end.addresses[0]) if end.port is None and end.addresses and end.key != INTERNET.key else None
    if asked is None or not all_remote_ports(network):
        return []
    if own := _remote_ports_for(network, str(asked)):
        return own
    return [port for router in _routes(network) for port in ports_on_route(network, router, asked)]


def ports_on_route(network: ReadNetwork, router: str, address: PortAddress) -> list[LogicalPort]:
    """The remote ports that are next hops of a router's best routes to an address. `router` is the UUID of a northbound row."""
    routes = [each for each in _routes(network).get(router, ()) if each[0].covers(address)]
    longest = max(map(_length, routes), default=0)
    hops = [each[1] for each in routes if _length(each) == longest]
    return [port for hop in hops for port in _remote_ports_for(network, hop)] if longest and all(hops) else []


def vms_on_routes(network: ReadNetwork, prefix: PortAddress) -> list[LogicalPort]:
    """The VMs that are next hops of routes for any part of a prefix. Default routes do not count."""
    routes = (route for own in _routes(network).values() for route in own if route[1] and _length(route))
    hops = {hop for routed, hop in routes if routed.covers(prefix) or prefix.covers(routed)}
    return [port for hop in sorted(hops) for port in owners(network, hop)]


@remembered
def published_prefixes(network: ReadNetwork, ipv6: bool) -> list[tuple[PortAddress, LogicalPort]]:
    """The prefixes that routes send to a VM, each with that VM. Short ones, as for a VPN, are not the VM's own and are left out."""
    routes = (route for own in _routes(network).values() for route in own if route[1] and route[0].ipv6 == ipv6)
    return [(route[0], port) for route in routes if _length(route) >= _SHORTEST_OWN[ipv6] for port in owners(network, route[1])]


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
    for router, own in _routes(network).items():
        best = max((route for route in own if route[0].covers(address)), key=_length, default=None)
        if best and _length(best) and (hop := parse_address(best[1]) if best[1] else address) and not owners(network, str(hop)):
            found.setdefault(hop, {})[router] = not best[1] or _length(best) >= _SHORTEST_OWN[address.ipv6]
    return found


def _length(route: tuple[PortAddress, str]) -> int:
    return route[0].mask.bit_count()


@remembered
def all_remote_ports(network: ReadNetwork) -> list[LogicalPort]:
    """The ports of other availability zones, on all switches and routers."""
    rows = network.southbound.where(sb.PortBinding, "type", "remote")
    network.southbound.note(sb.PortBinding, "logical_port", rows)
    return list(filter(None, map(network.port, sorted(row.logical_port for row in rows))))


def _remote_ports_for(network: ReadNetwork, text: str) -> list[LogicalPort]:
    """The remote ports that have an address, or else those of transit routers that have its subnet."""
    (by_address, subnets), asked = _remote_addresses(network), parse_address(text)
    return by_address.get(text) or [port for port, subnet in subnets if asked and subnet.covers(asked)]


@remembered
def _remote_addresses(network: ReadNetwork) -> tuple[dict[str, list[LogicalPort]], list[tuple[LogicalPort, PortAddress]]]:
    """The remote ports keyed by their addresses, and those of routers with each of their subnets."""
    by_address: dict[str, list[LogicalPort]] = {}
    for port in all_remote_ports(network):
        for address in ips_of(port):
            by_address.setdefault(address, []).append(port)
    of_routers = (port for port in all_remote_ports(network) if network.datapath(port.datapath).is_router)
    return by_address, [(port, subnet) for port in of_routers for subnet in addresses_in(port.addresses)]


@remembered
def _routes(network: ReadNetwork) -> dict[str, list[tuple[PortAddress, str]]]:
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
