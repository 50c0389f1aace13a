"""The places of the machines that have no logical port.

By default, a machine is where the routers' routes send its address, or else on the physical network that is nearest to
the other end of its connection.

    switch public, with the localnet port public-physnet ── router r1 ── switch web ── vm1, floating IP 192.0.2.50

For packets from the internet to vm1, `ways_in` returns public-physnet, and vm1 with the address 192.0.2.50. If the user
has stated that the sender is on a tenant's VLAN, it returns that switch's localnet port, and vm1 with its own address.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from pyovn.diagnostics.model.database.fetch import present
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, End, gateways_of_one_host, guest_addresses, ips_of
from pyovn.diagnostics.model.endpoints.routes import router_addresses
from pyovn.diagnostics.model.endpoints.translations import (
    balanced,
    distributed_addresses,
    external_addresses,
    is_inside_address,
    router_port_for,
    seen_from_outside,
    translating,
)
from pyovn.diagnostics.model.network.addresses import PortAddress, address_of, addresses_in, is_private, parse_address
from pyovn.diagnostics.model.network.links import distances, links
from pyovn.diagnostics.model.network.prefixes import ANY_ADDRESS, subnets, union
from pyovn.diagnostics.model.network.ranges import RangeSet, exactly
from pyovn.diagnostics.model.network.view import ANY_HOST, PHYSICAL, ReadNetwork
from pyovn.diagnostics.model.outside.gateway_bridge import node_of
from pyovn.diagnostics.model.outside.places import exits_toward, inner_entries
from pyovn.diagnostics.model.outside.routers import (
    best_routes,
    connected_routers,
    external_gateways,
    is_provider_network,
    is_routed_only_by_ovn,
    physical_routers,
    routing_table,
    stated_gateways,
    stated_machines,
    stated_routers,
)
from pyovn.diagnostics.model.outside.segments import (
    physical_ports,
    ports_of_machine,
    ports_on_segment,
    segment_at,
    segments_of,
    toward_outside,
)
from pyovn.diagnostics.model.outside.zones import ports_toward_zone
from pyovn.logical.sets import Range
from pyovn.schemas.nb_settings import SwitchPortOptions
from pyovn.schemas.sb_settings import PortOptions


def ways_in(
    network: ReadNetwork, sender: End, goal: End, *, is_translated: bool = True
) -> tuple[list[LogicalPort], End]:
    """The ports by which the packets of a sender without a port may enter, and the goal with the addresses that this
    sender uses. These are its external addresses if `is_translated`, unless the sender is in another availability zone
    or on an inner physical network.
    """
    stated = stated_ports(network, sender) or beside_stated_router(network, sender)
    is_translated = is_translated and not _is_routed(network, sender, goal)

    # First look for a place that the user or the routes give to the sender.
    ports: list[LogicalPort] = []
    if not is_on_internet(network, sender):
        ports = stated or ports_toward_zone(network, sender) or inner_entries(network, sender, goal)
    if ports:
        ports = _nearest_first(network, ports, goal) or stated
    if stated and is_translated and is_provider_network(network, ports[0].datapath):
        goal = seen_from_outside(network, goal)
    if ports:
        stated_segments = [port for port in _segments_for(network, ports[0], goal) if port in stated]
        return stated_segments or ports[:1], goal

    # Otherwise the sender is on the physical network in front of the goal.
    if is_translated:
        goal = seen_from_outside(network, goal)
    entries = _entries_of_one_host(network, goal) or present(_entry_of(network, sender, goal))
    for entry in entries:
        ports = ports + _segments_for(network, entry, goal)
    return ports, goal


def _nearest_first(network: ReadNetwork, ports: list[LogicalPort], goal: End) -> list[LogicalPort]:
    """The ports that are linked to the goal, by their distance. All of them if the goal has no switch or router."""
    homes = [goal.port.datapath] if goal.port else translating(network, goal.key)
    if not homes:
        return ports
    distance = distances(network, homes[0])
    linked = [port for port in ports if port.datapath in distance]
    return sorted(linked, key=lambda port: distance[port.datapath])


def stated_ports(network: ReadNetwork, end: End) -> list[LogicalPort]:
    """`ports_of_machine` for an endpoint; empty unless the user has placed it, or it is a node on its
    gateway bridge.
    """
    if end.port is None and (node := node_of(network, end.key)):
        return [node.localnet]
    machine = stated_machines(network).get(end.key)
    return ports_of_machine(network, machine) if machine else []


def beside_stated_router(network: ReadNetwork, end: End) -> list[LogicalPort]:
    """The ports to the segments on which a stated router has the subnet of a machine outside."""
    address = parse_address(end.key) if network.outside.router and end.port is None else None
    if address is None or is_inside_address(network, end):
        return []
    routes = (route for router in network.outside.router for route in routing_table(router))
    segments = [route.segment for route in routes if not route.via and route.prefix.covers(address)]
    return list(dict.fromkeys(port for segment in segments for port in ports_on_segment(network, segment)))


@remembered
def is_on_internet(network: ReadNetwork, end: End) -> bool:
    """Whether an endpoint is `internet`, or a public address that neither the databases nor the user place anywhere
    else.
    """
    if end.key == INTERNET.key:
        return True
    if end.port or network.port(end.key) or not end.addresses:
        return False
    address = parse_address(end.addresses[0])
    if address is None or is_private(str(address)):
        return False
    if end.key in stated_machines(network) or is_inside_address(network, end):
        return False
    known_subnets = [own for _, own in router_addresses(network)] + _stated_prefixes(network)
    if any(place.is_likely for place in exits_toward(network, end)) or ports_toward_zone(network, end):
        return False
    return not any(subnet.covers(address) for subnet in known_subnets)


def _stated_prefixes(network: ReadNetwork) -> list[PortAddress]:
    """The subnets and routes of the user's physical routers, without default routes."""
    prefixes = []
    for router in network.outside.router:
        prefixes += [route.prefix for route in routing_table(router) if route.prefix.mask]
    return prefixes


def uplinks_of(network: ReadNetwork, sender: End) -> frozenset[str]:
    """The switches on which a router has the subnet of a sender without a port."""
    if sender.key == INTERNET.key:
        return frozenset()
    addresses = list(filter(None, map(parse_address, sender.addresses)))
    ports = (network.port(name) for name, own in router_addresses(network) if any(map(own.covers, addresses)))
    return frozenset(side.datapath for port in ports if port and (side := network.peer(port)))


def _is_routed(network: ReadNetwork, sender: End, goal: End) -> bool:
    """Whether the user has named the goal by an address to which a stated route leads from this sender."""
    if not network.outside.router or goal.name not in goal.addresses:
        return False
    if is_private(goal.name) and is_on_internet(network, sender):
        return False
    return any(prefix.covers(address_of(goal.name)) for prefix in _stated_prefixes(network))


def _segments_for(network: ReadNetwork, entry: LogicalPort, goal: End) -> list[LogicalPort]:
    """The port itself, or, of several localnet ports of its switch, those that the host of the goal's
    address may use.
    """
    if not segment_at(network, network.port_number(entry.name)):
        return [entry]
    hosts = {network.host_of(port) for port in _announcing(network, entry.datapath, goal) if port} or {ANY_HOST}
    return [
        port
        for port in network.localnets(entry.datapath)
        if any(port in segments_of(network, port.datapath, each) for each in hosts)
    ]


def _announcing(network: ReadNetwork, switch: str, goal: End) -> list[LogicalPort | None]:
    """The ports whose hosts take the packets for an endpoint from a switch's physical network."""
    address = next(iter(goal.addresses), "")
    router_ports = network.routers(switch)
    routers = set(translating(network, address))
    routers.update(port.datapath for port, own in router_ports if str(own) == address)
    if goal.port and not routers:
        if goal.port.datapath == switch:
            return [goal.port]
        routers, _ = toward_outside(network, goal.port.datapath)

    # A distributed floating IP is on the host of its VM, and any other address on the router's gateway.
    names = []
    for router in routers:
        names += [ip.port for ip in distributed_addresses(network, router) if str(ip.outer) == address]
    if not names:
        for port, _ in router_ports:
            if port.datapath in routers:
                names.append(PortOptions.chassis_redirect_port(port.options) or port.name)
    return list(map(network.port, names))


def _entries_of_one_host(network: ReadNetwork, goal: End) -> list[LogicalPort]:
    """The localnet ports for an address that several gateway routers of one host have: that of the first router, and
    those of the routers that translate the address. Empty for any other address.
    """
    asked = parse_address(goal.addresses[0]) if goal.addresses else None
    if asked is None or (goal.port and str(asked) in ips_of(goal.port)) or _owner_counts(network)[asked.ip] < 2:
        return []
    gateways = gateways_of_one_host(network, str(asked))
    serving = (*gateways[:1], *(port for port in gateways[1:] if port.datapath in translating(network, str(asked))))
    return [network.localnets(side.datapath)[0] for side in map(network.peer, serving) if side]


@remembered
def _owner_counts(network: ReadNetwork) -> Counter[int]:
    """The number of router ports that have each address."""
    return Counter(own.ip for _, own in router_addresses(network))


def _entry_of(network: ReadNetwork, sender: End, goal: End) -> LogicalPort | None:
    """The port by which packets from a physical network enter for an endpoint."""
    address = parse_address(goal.addresses[0]) if goal.addresses else None
    candidates: list[LogicalPort] = []
    for datapath in _datapaths_of_goal(network, goal, address):
        if candidates := _nearest_outside(network, datapath):
            break
    if len(candidates) < 2:
        return candidates[0] if candidates else None

    # A tenant's VLAN can be as near to a router as its provider network. The following tests choose, in this order.
    with_goal_subnet = []
    for port in candidates:
        if address and any(own.covers(address) for _, own in network.routers(port.datapath)):
            with_goal_subnet.append(port)
    with_sender_subnet = uplinks_of(network, sender)
    for port in candidates:
        if port.datapath in with_sender_subnet and not (with_goal_subnet and _has_detour(network, port.datapath)):
            return port
    for port in with_goal_subnet:
        if not is_routed_only_by_ovn(network, port.datapath):
            return port
    for port in candidates:
        if is_provider_network(network, port.datapath):
            return port
    return with_goal_subnet[0] if with_goal_subnet else candidates[0]


def _datapaths_of_goal(network: ReadNetwork, goal: End, address: PortAddress | None) -> list[str]:
    """The switches and routers at which the packets for an endpoint must arrive, the most specific first."""
    own_switch = [goal.port.datapath] if goal.port else []
    if address is None:
        return own_switch
    text = str(address)
    if nat_routers := external_addresses(network).get(text):
        return nat_routers + own_switch

    # Packets for a VIP enter at the router that has it, even if the backend's own switch has a physical network.
    routers = []
    if goal.port is None or (text not in ips_of(goal.port) and text in balanced(network)):
        routers = [port.datapath for name in router_port_for(network, address) if (port := network.port(name))]
        if not routers:
            routers = [uuid for uuid in translating(network, text) if network.datapath(uuid).is_router]
    if routers or own_switch:
        return routers + own_switch
    if text in balanced(network):
        return [*translating(network, text), *physical_ports(network)]
    return []


def _has_detour(network: ReadNetwork, switch: str) -> bool:
    """Whether a switch is a tenant's VLAN with a physical gateway, by which its machines may reach a
    provider network.
    """
    return not is_provider_network(network, switch) and not is_routed_only_by_ovn(network, switch)


@remembered
def _nearest_outside(network: ReadNetwork, datapath: str) -> list[LogicalPort]:
    """The ports to physical networks that are the fewest links away from a datapath.

    A tenant's VLAN does not count, because the internet is behind its router.
    """
    physical = physical_ports(network)
    uplinks = list[str]()
    if datapath in physical and is_routed_only_by_ovn(network, datapath):
        beyond = {each for port, _ in network.routers(datapath) for each in links(network).get(port.datapath, ())}
        uplinks = [each for each in physical if each in beyond and physical_routers(network, each)]
    return [port for each in uplinks or toward_outside(network, datapath)[1] for port in physical[each]]


@remembered
def addresses_elsewhere(network: ReadNetwork, port: LogicalPort) -> Sequence[Range]:
    """The addresses that are known not to be behind a port."""
    if port.kind in PHYSICAL:
        places = ((machine.address, ports_of_machine(network, machine)) for machine in network.outside.machine)
        placed = exactly(address_of(address).ip for address, ports in places if ports and port not in ports)
        return union([placed, unused_neighbors(network, port), *_unrouted_subnets(network, port.datapath)]).ranges()
    if port.name in network.guests and network.guests[port.name].complete:
        own = [*map(address_of, guest_addresses(network, port)), *_virtual_addresses(network, port)]
        # As numbers, the IPv6 addresses include the IPv4 ones.
        return (ANY_ADDRESS[True] - exactly(address.ip for address in own)).ranges()
    if node := node_of(network, port.name):
        # A node returns the packets for services to its gateway router. Any other VIP is the address of some node.
        services = (vip for vip in balanced(network) if node.router_port.datapath in translating(network, vip))
        return exactly(address_of(vip).ip for vip in services if vip not in ips_of(node.router_port)).ranges()
    return ()


def _virtual_addresses(network: ReadNetwork, vm: LogicalPort) -> Iterator[PortAddress]:
    """The addresses of the virtual ports that a VM may claim."""
    for port in network.ports(vm.datapath, "virtual"):
        if vm.name in SwitchPortOptions.virtual_parents(port.options).split(","):
            yield from filter(None, [parse_address(SwitchPortOptions.virtual_ip(port.options))])


@remembered
def absent_from_segment(network: ReadNetwork, port: LogicalPort) -> RangeSet:
    """The addresses that no machine on the segment behind a physical port has. Only a complete segment shows any."""
    if not any(entry.complete and network.segment(port)[0] in entry.networks for entry in network.outside.segment):
        return RangeSet.of(())
    machines = [*stated_gateways(network, port.datapath), *map(address_of, stated_machines(network))]
    machines += (own for each in network.ports(port.datapath, "external") for own in addresses_in(each.addresses))
    return ANY_ADDRESS[True] - exactly(each.ip for each in machines) - subnets([address_of("fe80::/64")], ipv6=True)


@remembered
def unused_neighbors(network: ReadNetwork, port: LogicalPort) -> RangeSet:
    """Those of `absent_from_segment` that are in the subnets of the port's switch, so that no router leads to them
    either.
    """
    if not (absent := absent_from_segment(network, port)):
        return absent
    near = [*external_gateways(network, port.datapath), *(own for _, own in network.routers(port.datapath))]
    return absent & union(subnets(near, ipv6=ipv6) for ipv6 in (False, True))


def _unrouted_subnets(network: ReadNetwork, switch: str) -> Iterator[RangeSet]:
    """The subnets of further physical routers to which the stated routes from a logical switch do not lead."""
    for router in connected_routers(network, switch):
        for subnet in {route.source for route in routing_table(router)}:
            ends = [end for first in stated_routers(network, switch) for end in best_routes(network, first, subnet)]
            if all(last.complete and (route is None or route.via) for last, route in ends):
                yield subnets([subnet], ipv6=subnet.ipv6)
