"""Decides at which ports spoofed packets are treated as delivered to a target, and which destination addresses can lead
there.

On a target's own logical switch, any destination can. Elsewhere a packet must pass a router, which sends it to the
target only if its next hop has the target's MAC address. So the packet needs one of the target's addresses, a prefix
that is routed to the target, or an address that NAT or a load balancer translates to one of these. That argument fails
for a target to which policies, routes by source or mirrors divert packets. For such a target, all destinations are
followed everywhere.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator

from pyovn.diagnostics.engine.reach.forging import Watch
from pyovn.diagnostics.model.database.fetch import present
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.groups import EndSet
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, NEIGHBOR, End, end_of
from pyovn.diagnostics.model.endpoints.translations import balanced, external_addresses, translating
from pyovn.diagnostics.model.network.addresses import (
    MULTICAST_BIT,
    UNKNOWN_MAC,
    PortAddress,
    address_of,
    addresses_in,
    allowed_by,
    mac_in,
    parse_address,
    text_of,
)
from pyovn.diagnostics.model.network.balancers import without_port
from pyovn.diagnostics.model.network.prefixes import ANY_ADDRESS, MULTICAST, PUBLIC, subnets, union
from pyovn.diagnostics.model.network.ranges import NOTHING, RangeSet, exactly
from pyovn.diagnostics.model.network.view import MACHINES, OUTWARD, PHYSICAL, ReadNetwork
from pyovn.diagnostics.model.outside.inward import routed_to_vm, tenant_of
from pyovn.diagnostics.model.outside.segments import physical_ports, ports_on_segment
from pyovn.packet.address import link_local, parse_mac
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import SwitchPortOptions


def span_of(end: End, *, ipv6: bool) -> RangeSet:
    """The addresses of an endpoint."""
    if end.key in (INTERNET.key, NEIGHBOR.key) and end.port is None:
        return (PUBLIC if end.key == INTERNET.key else ANY_ADDRESS)[ipv6]
    return _parsed(end.addresses or [end.key], ipv6=ipv6)


def _parsed(texts: Iterable[str], *, ipv6: bool) -> RangeSet:
    return subnets(map(parse_address, texts), ipv6=ipv6)


def is_whole(network: ReadNetwork, end: End) -> bool:
    """Whether the endpoint stands for a whole VM, rather than for only some of its addresses."""
    return end.port is not None and end == end_of(network, end.port)


@remembered
def outward_ports(network: ReadNetwork) -> list[LogicalPort]:
    """The ports to physical networks and to other availability zones."""
    rows = network.southbound.among(sb.PortBinding, "type", OUTWARD, columns="logical_port")
    physical_ports(network)
    return [
        port
        for name in sorted(row.logical_port for row in rows)
        if (port := network.port(name)) and port.kind in OUTWARD
    ]


@remembered
def children(network: ReadNetwork) -> dict[str, list[LogicalPort]]:
    """Maps a port's name to the container and mirror ports that share its device."""
    found: dict[str, list[LogicalPort]] = {}
    for row in network.southbound.where(sb.PortBinding, columns="logical_port parent_port"):
        for parent in present(row.parent_port):
            found.setdefault(parent, []).extend(filter(None, [network.port(row.logical_port)]))
    return found


def ports_of(network: ReadNetwork, end: End) -> list[LogicalPort]:
    """The ports at which an endpoint receives packets."""
    if end.port is None:
        return [port for port in outward_ports(network) if port.kind in PHYSICAL or end.key != INTERNET.key]
    if end.port.kind == "virtual":
        return list(filter(None, map(network.port, SwitchPortOptions.virtual_parents(end.port.options).split(","))))
    mirrors = children(network).get(end.port.name, []) if _has_port_mirrors(network) else []
    return [end.port, *(port for port in mirrors if port.kind == "mirror")]


def addresses_of(network: ReadNetwork, port: LogicalPort, *, ipv6: bool) -> RangeSet:
    """All addresses that the databases list for a port. If they list none, any address."""
    guest = network.guests.get(port.name)
    listed = [
        *addresses_in(port.addresses),
        *allowed_by(port.security),
        *map(address_of, guest.addresses if guest else ()),
    ]
    if not listed:
        return ANY_ADDRESS[ipv6]
    # A `port_security` entry with host bits allows only that address.
    own = [PortAddress(each.ip, each.ipv6, -1 if each.ip & ~each.mask else each.mask) for each in listed]
    return subnets([*own, *_virtual_addresses(network, port.datapath).get(port.name, ())], ipv6=ipv6)


@remembered
def _virtual_addresses(network: ReadNetwork, switch: str) -> dict[str, list[PortAddress | None]]:
    found: dict[str, list[PortAddress | None]] = {}
    for port in network.ports(switch):
        if port.kind == "virtual":
            for parent in SwitchPortOptions.virtual_parents(port.options).split(","):
                found.setdefault(parent, []).append(parse_address(SwitchPortOptions.virtual_ip(port.options)))
    return found


@remembered
def watch_of(network: ReadNetwork, targets: EndSet, ipv6: bool) -> Watch:
    """The `Watch` that catches every packet of one family that reaches these endpoints."""
    ports = {port.name: port for end in targets for port in ports_of(network, end)}
    machines = [port for port in ports.values() if port.kind not in OUTWARD]
    owned = dict.fromkeys(ports, NOTHING)
    for port in machines:
        owned[port.name] = addresses_of(network, port, ipv6=ipv6)
        if ipv6:
            owned[port.name] |= _link_local(port)
    named = [span_of(end, ipv6=ipv6) for end in targets]
    addresses = union([*named, *(own for own in owned.values() if own != ANY_ADDRESS[ipv6])])
    # The next hops for which a router would use a target's MAC address.
    resolved = union([addresses, *owned.values(), *_by_mac(network, machines, ipv6=ipv6)])
    has_unknown = any("unknown" in port.addresses for port in machines)
    diverted = ANY_ADDRESS[ipv6] if has_unknown or diverts(network) else _sent_via(network, resolved, ipv6=ipv6)
    near = _near(network, ports.values())
    homes = near if all(end.port for end in targets) else None
    destinations = leading_to(network, resolved | diverted, homes, ipv6=ipv6) | MULTICAST[ipv6]
    virtual = {*balanced(network), *external_addresses(network)}
    portless = {address for end in targets if end.port is None for address in end.addresses}
    translated = _parsed(portless & virtual, ipv6=ipv6)
    hops = frozenset(port.name for port in machines if diverted and routed_to_vm(network, port, ipv6=ipv6))
    relays = _relays(network)
    return Watch(ipv6, owned, near, destinations, addresses, translated, relays, hops, is_transit=bool(diverted))


def _link_local(port: LogicalPort) -> RangeSet:
    """The link-local addresses that a VM derives from its MAC addresses."""
    return exactly(map(link_local, {mac_in((entry,)) for entry in (*port.addresses, *port.security)} - {UNKNOWN_MAC}))


def _by_mac(network: ReadNetwork, machines: list[LogicalPort], *, ipv6: bool) -> Iterator[RangeSet]:
    """Further IP addresses that routers resolve to one of the VMs' MAC addresses, or to a multicast address."""
    macs = {mac_in((entry,)) for port in machines for entry in port.addresses}
    for switch in {port.datapath for port in machines}:
        listed = [own for port in network.ports(switch) for own in addresses_in(port.addresses)]
        yield subnets((own for own in listed if own.mac in macs), ipv6=ipv6)
    if machines:
        bound = [(row.ip, parse_mac(row.mac) or 0) for row in network.southbound.where(sb.MACBinding)]
        bound += [(row.ip, parse_mac(row.mac) or 0) for row in network.southbound.where(sb.StaticMACBinding)]
        yield _parsed((ip for ip, mac in bound if mac in macs or mac >> MULTICAST_BIT & 1), ipv6=ipv6)


@remembered
def next_hops(network: ReadNetwork, ipv6: bool) -> RangeSet:
    """The next hops of all routes, policies and DHCP relays."""
    return union(_detours(network, ipv6))


def _sent_via(network: ReadNetwork, addresses: RangeSet, *, ipv6: bool) -> RangeSet:
    """The destinations for which a router may use one of these addresses as the next hop."""
    hops = next_hops(network, ipv6) & addresses
    return union(sent for hop, sent in _detours(network, ipv6).items() if hop & hops) if hops else NOTHING


@remembered
def _detours(network: ReadNetwork, ipv6: bool) -> dict[RangeSet, RangeSet]:
    """For each next hop of a route, policy or DHCP relay, the destinations of the packets that may be sent to it.

    If some route has a next hop of the other family, any destination may be sent to any address.
    """
    anywhere = ANY_ADDRESS[ipv6]
    northbound = network.northbound
    rows: list[nb.LogicalRouterStaticRoute | sb.LearnedRoute] = [
        *northbound.where(nb.LogicalRouterStaticRoute, columns="ip_prefix nexthop policy"),
        *network.southbound.where(sb.LearnedRoute),
    ]
    by_hop = defaultdict[str, list[RangeSet]](list)
    for route in rows:
        is_of_family = (":" in route.ip_prefix) == ipv6
        has_hop_of_other_family = (":" in route.nexthop) != ipv6
        if is_of_family and has_hop_of_other_family and parse_address(route.nexthop):
            return {anywhere: anywhere}
        is_by_source = isinstance(route, nb.LogicalRouterStaticRoute) and route.policy == "src-ip"
        prefix = _parsed([route.ip_prefix], ipv6=ipv6)
        by_hop[route.nexthop].append(anywhere if is_by_source or not prefix else prefix)
    for policy in northbound.where(nb.LogicalRouterPolicy, columns="nexthop nexthops"):
        for hop in (*present(policy.nexthop), *policy.nexthops):
            by_hop[hop].append(anywhere)
    for relay in northbound.where(nb.DHCPRelay):
        for server in present(relay.servers):
            by_hop[server].append(anywhere)

    detours = defaultdict[RangeSet, RangeSet](RangeSet)
    for hop, destinations in by_hop.items():
        detours[_parsed([hop], ipv6=ipv6)] |= union(destinations)
    return detours


def diverts(network: ReadNetwork) -> bool:
    """Whether the network has features that divert packets in ways that this module does not analyze."""
    northbound = network.northbound
    return bool(
        _has_port_mirrors(network) or northbound.where(nb.ForwardingGroup) or northbound.where(nb.NetworkFunction)
    )


def _has_port_mirrors(network: ReadNetwork) -> bool:
    """Whether any mirror has the type `lport`.

    Filters locally, because servers before OVN 25.09 reject a condition on that value.
    """
    return any(row.type == "lport" for row in network.northbound.where(nb.Mirror))


def _relays(network: ReadNetwork) -> frozenset[str]:
    uuids = [port for row in network.northbound.where(nb.NetworkFunction) for port in (row.inport, row.outport)]
    return frozenset(row.name for row in network.northbound.among(nb.LogicalSwitchPort, "_uuid", uuids, columns="name"))


@remembered
def _translations(network: ReadNetwork, ipv6: bool) -> list[tuple[int, int]]:
    """The (original, translated) pairs of destination addresses of all DNAT rules and load balancer backends."""
    rules = network.northbound.among(nb.NAT, "type", ("dnat", "dnat_and_snat"))
    texts = [(rule.external_ip, rule.logical_ip) for rule in rules]
    for vip, backend_lists in balanced(network).items():
        backends = ",".join(backend_lists).split(",")
        texts += ((vip, without_port(backend)) for backend in backends)
    pairs = ((parse_address(outer), parse_address(inner)) for outer, inner in texts)
    return [(outer.ip, inner.ip) for outer, inner in pairs if outer and inner and outer.ipv6 == ipv6]


def leading_to(network: ReadNetwork, addresses: RangeSet, homes: frozenset[str] | None, *, ipv6: bool) -> RangeSet:
    """These addresses, and all that are translated to them in any number of steps.

    If the receivers are on the switches in `homes`, the translations of other tenants to the same private addresses are
    left out.
    """
    while True:
        more = []
        for outer, inner in _translations(network, ipv6):
            is_new = addresses.has(inner) and not addresses.has(outer)
            if is_new and (homes is None or not _ends_elsewhere(network, outer, inner, homes, ipv6=ipv6)):
                more.append(outer)
        if not more:
            return addresses
        addresses |= exactly(more)


def _ends_elsewhere(network: ReadNetwork, outer: int, inner: int, homes: frozenset[str], *, ipv6: bool) -> bool:
    """Whether the packets that are translated from one address to another stay in tenants that have none of the
    switches in `homes`.
    """
    tenants = [tenant_of(network, each, ipv6) for each in translating(network, text_of(outer, ipv6=ipv6))]
    reached = _leading_from(network, inner, ipv6)
    return bool(tenants) and all(homes.isdisjoint(datapaths) and not reached - kept for datapaths, kept in tenants)


@remembered
def _leading_from(network: ReadNetwork, address: int, ipv6: bool) -> RangeSet:
    return translated_from(network, exactly([address]), ipv6)


def translated_from(network: ReadNetwork, addresses: RangeSet, ipv6: bool) -> RangeSet:
    """Some addresses, and all to which they are translated in any number of steps."""
    while more := exactly(inner for outer, inner in _translations(network, ipv6) if addresses.has(outer)) - addresses:
        addresses |= more
    return addresses


def _near(network: ReadNetwork, ports: Iterable[LogicalPort]) -> frozenset[str]:
    """The switches of some ports, and all switches in the same L2 domains."""
    switches = list({port.datapath for port in ports if port.kind in (*MACHINES, *OUTWARD, "mirror")})
    seen = set(switches)
    for switch in switches:
        joined = {peer.datapath for peer in network.peers(switch) if not network.datapath(peer.datapath).is_router}
        for localnet in network.localnets(switch):
            joined |= {other.datapath for other in ports_on_segment(network, network.segment(localnet))}
        joined |= {home.datapath for home in network.homes(switch).values()}
        switches += joined - seen
        seen |= joined
    return frozenset(seen)
