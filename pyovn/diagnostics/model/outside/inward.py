"""The routes that the model's physical routers may have into the logical network.

Until a physical router is complete, it may have a route for every address that an OVN router or a VM takes in, except
for the private addresses that SNAT hides from it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from itertools import product
from typing import NamedTuple, TypeVar

from pyovn.diagnostics.model.database.fetch import present
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.addresses import PortAddress, address_of, addresses_in, mac_in, parse_address
from pyovn.diagnostics.model.network.balancers import vips_of, without_port
from pyovn.diagnostics.model.network.links import distances, links
from pyovn.diagnostics.model.network.prefixes import ANY_ADDRESS, MULTICAST, subnets, union
from pyovn.diagnostics.model.network.ranges import NOTHING, RangeSet, exactly
from pyovn.diagnostics.model.network.view import MACHINES, PAIRED, ReadNetwork
from pyovn.diagnostics.model.outside.routers import knows_all_routes, routed_to, routes_onto, stated_routers
from pyovn.diagnostics.model.outside.segments import physical_ports
from pyovn.logical.uses import match_uses
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import PortOptions

T = TypeVar("T", bound=Table)
_COLUMNS: dict[type[Table], str] = {
    nb.LogicalRouter: "ports nat static_routes policies load_balancer",
    nb.LogicalRouterPolicy: "action",
    nb.LogicalRouterPort: "name networks",
}
_UNROUTED = {
    ipv6: subnets(map(parse_address, ("169.254.0.0/16", "fe80::/10")), ipv6=ipv6) | MULTICAST[ipv6]
    for ipv6 in (False, True)
}
"""The link-local and multicast addresses, keyed by whether they are IPv6."""


class _Router(NamedTuple):
    """The configuration of a router for one address family."""

    row: nb.LogicalRouter
    networks: dict[str, RangeSet]
    """The subnets of each port."""
    nat: list[nb.NAT]
    snat: list[tuple[RangeSet, str]]
    """The sources of each SNAT rule that applies to all destinations, and the port to which it is limited, if any."""
    routes: list[tuple[PortAddress, nb.LogicalRouterStaticRoute]]
    """The static routes with their destinations. A route by source has all destinations."""


def forwarded_between(network: ReadNetwork, source: str, target: str, ipv6: bool) -> RangeSet:
    """The destinations for which physical routers may forward packets from one logical switch to another."""
    if not knows_all_routes(network, source):
        return ANY_ADDRESS[ipv6]
    return subnets(
        (route.prefix for router in network.outside.router for route in routes_onto(network, router, target)), ipv6=ipv6
    )


@remembered
def routes_into(network: ReadNetwork, switch: str, ipv6: bool) -> dict[int, RangeSet]:
    """For each MAC address of a switch's routers and distributed floating IPs, the destinations that an external router
    may send to it.
    """
    found: dict[int, RangeSet] = {}
    for port in dict.fromkeys(port for port, _ in network.routers(switch)):
        router = _router(network, port.datapath, ipv6)
        own = addresses_in(port.addresses)
        if router is None:
            continue
        floating = addresses_in(
            tuple(f"{mac} {row.external_ip}" for row in router.nat for mac in present(row.external_mac))
        )
        stated = (
            route for each in stated_routers(network, switch) for route in each.routes if route.via in map(str, own)
        )
        taken = _taken_in(network, router, port, switch, ipv6=ipv6) | subnets(
            (address_of(route.prefix) for route in stated), ipv6=ipv6
        )
        for mac, addresses in ((own[0].mac, taken), *((each.mac, _hosts([each], ipv6=ipv6)) for each in floating)):
            found[mac] = found.get(mac, NOTHING) | addresses
    return found


@remembered
def tenant_of(network: ReadNetwork, datapath: str, ipv6: bool) -> tuple[frozenset[str], RangeSet]:
    """The datapaths that are linked to one without crossing a physical network, and the destinations for which no
    packet leaves them. The second set is empty unless they have a single router without routing policies.
    """
    island = _islands(network).get(datapath, frozenset())
    routers = _routers(network, island, ipv6=ipv6)
    if len(routers) != 1 or routers[0].row.policies or network.southbound.where(sb.LearnedRoute):
        return island, NOTHING
    routed = subnets((prefix for prefix, row in routers[0].routes if prefix.mask or row.policy == "src-ip"), ipv6=ipv6)
    inner = _ports_off_physical_networks(network)
    kept, others = (
        union(some for name, some in routers[0].networks.items() if (name in inner) == each) for each in (True, False)
    )
    return island, kept - others - routed


@remembered
def _ports_off_physical_networks(network: ReadNetwork) -> set[str]:
    """The names of the ports whose peer is not on a switch with a physical network."""
    rows = network.southbound.among(sb.PortBinding, "type", PAIRED, columns="logical_port datapath options")
    inner = {row.logical_port for row in rows if row.datapath not in physical_ports(network)}
    return {row.logical_port for row in rows if PortOptions.peer(row.options) in inner}


def routed_to_vm(network: ReadNetwork, port: LogicalPort, *, ipv6: bool) -> RangeSet:
    """The prefixes of the static routes whose next hop is a VM, except for default routes."""
    prefixes = _prefixes_by_next_hop(network, port.datapath, ipv6)
    return subnets((prefix for own in addresses_in(port.addresses) for prefix in prefixes.get(str(own), ())), ipv6=ipv6)


def routes_with_vms(
    network: ReadNetwork, switch: str, vms: Mapping[str, RangeSet], next_hops: Iterable[str], *, ipv6: bool
) -> dict[int, RangeSet]:
    """Like `routes_into`, with the routes to the addresses of some VMs, and to the prefixes that are routed to the
    ports in `next_hops`.
    """
    routes = defaultdict(RangeSet, routes_into(network, switch, ipv6))
    for port in network.ports(switch):
        if port.name in vms and port.kind in MACHINES:
            routes[mac_in(port.addresses)] |= routed_to(network, switch, ipv6) | vms[port.name] - _UNROUTED[ipv6]
    for port in filter(None, map(network.port, next_hops)):
        islands = {_islands(network)[side.datapath] for side, _ in network.routers(port.datapath)}
        for (side, own), island in product(network.routers(switch), islands):
            if side.datapath in island and own.ipv6 == ipv6:
                routes[own.mac] |= routed_to_vm(network, port, ipv6=ipv6) - _behind(network, island, ipv6)[1]
    return routes


@remembered
def _prefixes_by_next_hop(network: ReadNetwork, switch: str, ipv6: bool) -> dict[str, list[PortAddress]]:
    """The prefixes of the destination routes of a switch's routers, without default routes."""
    found: dict[str, list[PortAddress]] = {}
    for router in _routers(network, {port.datapath for port, _ in network.routers(switch)}, ipv6=ipv6):
        for prefix, row in router.routes:
            if prefix.mask:
                found.setdefault(str(parse_address(row.nexthop)), []).append(prefix)
    return found


def _taken_in(network: ReadNetwork, router: _Router, port: LogicalPort, switch: str, *, ipv6: bool) -> RangeSet:
    """The destinations that an external router may send to a router port.

    Those that would only be routed out again are left out.
    """
    own = _hosts(addresses_in(port.addresses), ipv6=ipv6)
    known = routed_to(network, switch, ipv6)
    connected = union(some for name, some in router.networks.items() if name != port.name)
    routed = _routed_inward(network, router, port, ipv6=ipv6)
    vips = _vips(network, tuple(router.row.load_balancer), ipv6) | _grouped_vips(network, ipv6)
    found = own | _hosts((parse_address(row.external_ip) for row in router.nat), ipv6=ipv6)
    found |= (connected | routed | vips) & known
    # Without an address of this family, the port cannot be the next hop of a route.
    if not own:
        return found
    is_gateway = port.kind == "l3gateway" or PortOptions.chassis_redirect_port in port.options
    hidden = union(sources for sources, name in router.snat if name in ("", port.name) or not is_gateway)
    inside, translated = _behind(network, _islands(network)[port.datapath], ipv6) if routed else (connected, NOTHING)
    # A subnet behind another router, such as a peer, is also hidden if that router has SNAT for it.
    found |= (connected | (routed & inside) - translated) - hidden
    # The other private VIPs of a gateway router are the cluster IPs of Kubernetes, which are not routed outside.
    return found if port.kind == "l3gateway" else found | vips - inside


def _routed_inward(network: ReadNetwork, router: _Router, port: LogicalPort, *, ipv6: bool) -> RangeSet:
    """The destinations that a router's static routes and policies may send elsewhere than out of this port."""
    if any(row.action == "reroute" for row in _rows(network, nb.LogicalRouterPolicy, router.row.policies)):
        return ANY_ADDRESS[ipv6]
    prefixes = []
    on_link = addresses_in(port.addresses)
    for prefix, row in router.routes:
        hop = parse_address(row.nexthop)
        is_outward = (
            row.output_port == port.name
            if row.output_port is not None
            else hop is None or any(own.covers(hop) for own in on_link)
        )
        if not is_outward:
            prefixes.append(prefix)
    return subnets(prefixes, ipv6=ipv6)


def _routers(network: ReadNetwork, datapaths: Iterable[str], *, ipv6: bool) -> list[_Router]:
    return [router for datapath in datapaths if (router := _router(network, datapath, ipv6))]


@remembered
def _router(network: ReadNetwork, datapath: str, ipv6: bool) -> _Router | None:
    """None if the datapath is a switch, or a router that has just been deleted."""
    row = _by_uuid(network, nb.LogicalRouter).get(network.datapath(datapath).northbound)
    if row is None:
        return None
    ports = _rows(network, nb.LogicalRouterPort, row.ports)
    nat = _rows(network, nb.NAT, row.nat)
    networks = {port.name: subnets(map(parse_address, port.networks), ipv6=ipv6) for port in ports}
    routes = []
    for route in _rows(network, nb.LogicalRouterStaticRoute, row.static_routes):
        if prefix := parse_address(route.ip_prefix):
            routes.append((PortAddress(0, prefix.ipv6, 0) if route.policy == "src-ip" else prefix, route))
    return _Router(row, networks, nat, list(_snat_rules(network, nat, networks, ipv6=ipv6)), routes)


def _snat_rules(
    network: ReadNetwork, nat: list[nb.NAT], networks: dict[str, RangeSet], *, ipv6: bool
) -> Iterator[tuple[RangeSet, str]]:
    for row in nat:
        external = parse_address(row.external_ip)
        if row.type != "snat" or external is None or external.ipv6 != ipv6:
            continue
        outport = match_uses(row.match or "").only_port("outport")
        if (row.match and not outport) or row.allowed_ext_ips or row.exempted_ext_ips:
            continue
        named = (
            [outport]
            if outport
            else [port.name for port in _rows(network, nb.LogicalRouterPort, present(row.gateway_port))]
        )
        # Of several distributed gateway ports, a rule belongs to the one in whose subnet its external address is.
        near = (network.port(name) for name, some in networks.items() if some.has(external.ip))
        named = named or [port.name for port in near if port and PortOptions.chassis_redirect_port in port.options]
        yield subnets([parse_address(row.logical_ip)], ipv6=ipv6), named[0] if named else ""


@remembered
def _islands(network: ReadNetwork) -> dict[str, frozenset[str]]:
    """For each linked datapath, all that it is linked to without crossing a switch with a physical network."""
    physical = physical_ports(network)
    found = dict[str, frozenset[str]]()
    for first in links(network):
        if first not in found and first not in physical:
            island = frozenset(distances(network, first, avoiding=physical))
            found |= dict.fromkeys(island, island)
    return found


@remembered
def _behind(network: ReadNetwork, island: frozenset[str], ipv6: bool) -> tuple[RangeSet, RangeSet]:
    """The subnets of the routers among some datapaths, and the sources of their SNAT rules."""
    routers = _routers(network, island, ipv6=ipv6)
    return union(some for each in routers for some in each.networks.values()), union(
        some for each in routers for some, _ in each.snat
    )


@remembered
def _vips(network: ReadNetwork, balancers: tuple[str, ...], ipv6: bool) -> RangeSet:
    vips = (vip for row in _rows(network, nb.LoadBalancer, list(balancers)) for vip, _ in vips_of(network, row))
    return _hosts((parse_address(without_port(vip)) for vip in vips), ipv6=ipv6)


@remembered
def _grouped_vips(network: ReadNetwork, ipv6: bool) -> RangeSet:
    """The VIPs of all load balancer groups. Every router is taken to have them, because groups exist to be shared."""
    groups = network.northbound.where(nb.LoadBalancerGroup)
    return _vips(network, tuple(uuid for row in groups for uuid in row.load_balancer), ipv6)


def _rows(network: ReadNetwork, table: type[T], references: Iterable[str]) -> list[T]:
    return [row for uuid in references if (row := _by_uuid(network, table).get(uuid))]


@remembered
def _by_uuid(network: ReadNetwork, table: type[T]) -> dict[str, T]:
    """A whole northbound table, because a provider network can have thousands of routers."""
    return {row.uuid: row for row in network.northbound.where(table, columns=_COLUMNS.get(table))}


def _hosts(addresses: Iterable[PortAddress | None], *, ipv6: bool) -> RangeSet:
    return exactly(each.ip for each in addresses if each and each.ipv6 == ipv6)
