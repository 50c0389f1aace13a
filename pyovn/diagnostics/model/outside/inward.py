"""The routes that the model's physical routers may have into the logical network.

Until a physical router is complete, it may have a route for every address that an OVN router or a VM takes in, except
for the private addresses that SNAT hides from it. For example:

    physical router ── switch public 192.0.2.0/24 ── 192.0.2.7 router r1 ─┬─ switch web 10.0.0.0/24, with SNAT
                                                                          └─ switch lab 10.0.1.0/24, without

If r1 also has the floating IP 192.0.2.50, `routes_into` gives r1's MAC address the destinations 192.0.2.7, 192.0.2.50
and 10.0.1.0/24. It leaves out 10.0.0.0/24, because the outside never sees those addresses.

An *island* is a set of switches and routers that are linked without a physical network, here r1, web and lab.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from itertools import product
from typing import NamedTuple

from pyovn.diagnostics.model.database.fetch import present
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.addresses import PortAddress, address_of, addresses_in, mac_in, parse_address
from pyovn.diagnostics.model.network.balancers import vips_of, without_port
from pyovn.diagnostics.model.network.links import distances, has_gateway, links
from pyovn.diagnostics.model.network.prefixes import ANY_ADDRESS, MULTICAST, subnets, union
from pyovn.diagnostics.model.network.ranges import NOTHING, RangeSet, exactly
from pyovn.diagnostics.model.network.view import MACHINES, PAIRED, ReadNetwork
from pyovn.diagnostics.model.outside.routers import knows_all_routes, routed_to, routes_onto, stated_routers
from pyovn.diagnostics.model.outside.segments import physical_ports
from pyovn.logical.uses import match_uses
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import PortOptions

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


class _SnatRule(NamedTuple):
    sources: RangeSet
    port: str | None
    """The port to which the rule is limited."""


class _Router(NamedTuple):
    """The configuration of a router for one address family."""

    row: nb.LogicalRouter
    networks: dict[str, RangeSet]
    """The subnets of each port."""
    nat: list[nb.NAT]
    snat: list[_SnatRule]
    """The SNAT rules that apply to all destinations."""
    routes: list[tuple[PortAddress, nb.LogicalRouterStaticRoute]]
    """The static routes with their destinations. A route by source has all destinations."""


class _IslandAddresses(NamedTuple):
    subnets: RangeSet
    """The subnets of the island's routers."""
    hidden: RangeSet
    """The sources of their SNAT rules."""


def forwarded_between(network: ReadNetwork, source: str, target: str, ipv6: bool) -> RangeSet:
    """The destinations for which physical routers may forward packets from one logical switch to another."""
    if not knows_all_routes(network, source):
        return ANY_ADDRESS[ipv6]
    prefixes = []
    for router in network.outside.router:
        prefixes += [route.prefix for route in routes_onto(network, router, target)]
    return subnets(prefixes, ipv6=ipv6)


@remembered
def routes_into(network: ReadNetwork, switch: str, ipv6: bool) -> dict[int, RangeSet]:
    """For each MAC address of a switch's routers and distributed floating IPs, the destinations that an external router
    may send to it.
    """
    destinations: dict[int, RangeSet] = {}

    def add(mac: int, addresses: RangeSet) -> None:
        destinations[mac] = destinations.get(mac, NOTHING) | addresses

    for port in dict.fromkeys(port for port, _ in network.routers(switch)):
        router = _router(network, port.datapath, ipv6)
        if router is None:
            continue
        port_mac = addresses_in(port.addresses)[0].mac
        add(port_mac, _taken_in(network, router, port, switch, ipv6=ipv6))
        add(port_mac, _stated_routes_via(network, switch, port, ipv6=ipv6))
        entries = [f"{rule.external_mac} {rule.external_ip}" for rule in router.nat if rule.external_mac is not None]
        for floating in addresses_in(tuple(entries)):
            add(floating.mac, _exact_addresses([floating], ipv6=ipv6))
    return destinations


def _stated_routes_via(network: ReadNetwork, switch: str, port: LogicalPort, *, ipv6: bool) -> RangeSet:
    """The prefixes that the user's physical routers on a switch send to a router port."""
    own = set(map(str, addresses_in(port.addresses)))
    prefixes = []
    for router in stated_routers(network, switch):
        prefixes += [address_of(route.prefix) for route in router.routes if route.via in own]
    return subnets(prefixes, ipv6=ipv6)


@remembered
def tenant_of(network: ReadNetwork, datapath: str, ipv6: bool) -> tuple[frozenset[str], RangeSet]:
    """The datapaths that are linked to one without crossing a physical network, and the destinations for which no
    packet leaves them. The second set is empty unless they have a single router without routing policies.
    """
    island = _islands(network).get(datapath, frozenset())
    routers = _routers(network, island, ipv6=ipv6)
    if len(routers) != 1 or routers[0].row.policies or network.southbound.where(sb.LearnedRoute):
        return island, NOTHING
    (router,) = routers
    # A default route by destination never outranks a connected subnet, but any other route may.
    routed = subnets((prefix for prefix, row in router.routes if prefix.mask or row.policy == "src-ip"), ipv6=ipv6)
    inner_ports = _ports_off_physical_networks(network)
    inner = union(subnet for port, subnet in router.networks.items() if port in inner_ports)
    outer = union(subnet for port, subnet in router.networks.items() if port not in inner_ports)
    return island, inner - outer - routed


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
            routable = vms[port.name] - _UNROUTED[ipv6]
            routes[mac_in(port.addresses)] |= routed_to(network, switch, ipv6) | routable
    for vm in filter(None, map(network.port, next_hops)):
        islands = {_islands(network)[router_port.datapath] for router_port, _ in network.routers(vm.datapath)}
        for (router_port, address), island in product(network.routers(switch), islands):
            if router_port.datapath in island and address.ipv6 == ipv6:
                hidden = _addresses_of_island(network, island, ipv6).hidden
                routes[address.mac] |= routed_to_vm(network, vm, ipv6=ipv6) - hidden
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
    own = _exact_addresses(addresses_in(port.addresses), ipv6=ipv6)
    known_outside = routed_to(network, switch, ipv6)
    connected = union(subnet for name, subnet in router.networks.items() if name != port.name)
    routed = _routed_inward(network, router, port, ipv6=ipv6)
    vips = _vips(network, tuple(router.row.load_balancer), ipv6) | _grouped_vips(network, ipv6)
    nat_addresses = _exact_addresses((parse_address(rule.external_ip) for rule in router.nat), ipv6=ipv6)

    # First the addresses that need no further route outside: public ones, and those of the switch's own subnets.
    taken = own | nat_addresses | ((connected | routed | vips) & known_outside)
    # Without an address of this family, the port cannot be the next hop of a route.
    if not own:
        return taken

    # Then the private subnets that SNAT does not hide.
    is_gateway = has_gateway(port)
    hidden = union(rule.sources for rule in router.snat if not is_gateway or rule.port in (None, port.name))
    if routed:
        island = _addresses_of_island(network, _islands(network)[port.datapath], ipv6)
    else:
        island = _IslandAddresses(subnets=connected, hidden=NOTHING)
    # A subnet behind another router, such as a peer, is also hidden if that router has SNAT for it.
    behind_other_routers = (routed & island.subnets) - island.hidden
    taken |= (connected | behind_other_routers) - hidden

    # The other private VIPs of a gateway router are the cluster IPs of Kubernetes, which are not routed outside.
    if port.kind != "l3gateway":
        taken |= vips - island.subnets
    return taken


def _routed_inward(network: ReadNetwork, router: _Router, port: LogicalPort, *, ipv6: bool) -> RangeSet:
    """The destinations that a router's static routes and policies may send elsewhere than out of this port."""
    if any(row.action == "reroute" for row in _rows(network, nb.LogicalRouterPolicy, router.row.policies)):
        return ANY_ADDRESS[ipv6]
    prefixes = []
    on_link = addresses_in(port.addresses)
    for prefix, row in router.routes:
        hop = parse_address(row.nexthop)
        if row.output_port is not None:
            is_outward = row.output_port == port.name
        else:
            is_outward = hop is None or any(own.covers(hop) for own in on_link)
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
) -> Iterator[_SnatRule]:
    for row in nat:
        external = parse_address(row.external_ip)
        if row.type != "snat" or external is None or external.ipv6 != ipv6:
            continue
        outport = match_uses(row.match or "").only_port("outport")
        if (row.match and not outport) or row.allowed_ext_ips or row.exempted_ext_ips:
            continue
        sources = subnets([parse_address(row.logical_ip)], ipv6=ipv6)
        yield _SnatRule(sources, outport or _gateway_port_of(network, row, external, networks))


def _gateway_port_of(
    network: ReadNetwork, rule: nb.NAT, external: PortAddress, networks: dict[str, RangeSet]
) -> str | None:
    """The distributed gateway port that a NAT rule names, or else the one whose subnet has its external address."""
    for row in _rows(network, nb.LogicalRouterPort, present(rule.gateway_port)):
        return row.name
    for name, subnet in networks.items():
        port = network.port(name) if subnet.has(external.ip) else None
        if port and PortOptions.chassis_redirect_port in port.options:
            return name
    return None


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
def _addresses_of_island(network: ReadNetwork, island: frozenset[str], ipv6: bool) -> _IslandAddresses:
    port_subnets: list[RangeSet] = []
    snat_sources: list[RangeSet] = []
    for router in _routers(network, island, ipv6=ipv6):
        port_subnets += router.networks.values()
        snat_sources += [rule.sources for rule in router.snat]
    return _IslandAddresses(union(port_subnets), union(snat_sources))


@remembered
def _vips(network: ReadNetwork, balancers: tuple[str, ...], ipv6: bool) -> RangeSet:
    vips = (vip for row in _rows(network, nb.LoadBalancer, list(balancers)) for vip, _ in vips_of(network, row))
    return _exact_addresses((parse_address(without_port(vip)) for vip in vips), ipv6=ipv6)


@remembered
def _grouped_vips(network: ReadNetwork, ipv6: bool) -> RangeSet:
    """The VIPs of all load balancer groups. Every router is taken to have them, because groups exist to be shared."""
    groups = network.northbound.where(nb.LoadBalancerGroup)
    return _vips(network, tuple(uuid for row in groups for uuid in row.load_balancer), ipv6)


def _rows[T: Table](network: ReadNetwork, table: type[T], references: Iterable[str]) -> list[T]:
    return [row for uuid in references if (row := _by_uuid(network, table).get(uuid))]


@remembered
def _by_uuid[T: Table](network: ReadNetwork, table: type[T]) -> dict[str, T]:
    """A whole northbound table, because a provider network can have thousands of routers."""
    return {row.uuid: row for row in network.northbound.where(table, columns=_COLUMNS.get(table))}


def _exact_addresses(addresses: Iterable[PortAddress | None], *, ipv6: bool) -> RangeSet:
    return exactly(each.ip for each in addresses if each and each.ipv6 == ipv6)
