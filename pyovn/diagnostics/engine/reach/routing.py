"""Divides the packets of VMs and of machines outside by whether they go to a neighbor or to a router, and
to which one.

This happens before OVN sees a packet, so it follows the routes of DHCP and of the model of the outside. Suppose that
DHCP gives vm1 the address 10.0.0.2/24, the router 10.0.0.1, and a route to 10.9.0.0/16 via 10.0.0.7. `by_next_hop`
then puts its packets for 10.9.0.5 under 10.0.0.7. Packets without a known route are left to `exchange.py`, which
chooses among the routers of the switch.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from pyovn.diagnostics.engine.reach import neighbors
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.parties import Party, on_segments
from pyovn.diagnostics.engine.reach.space import Box, Divided, divide, intersect, subtract
from pyovn.diagnostics.engine.reach.values import INPORT, Bits, cases, equal, having, within
from pyovn.diagnostics.engine.reach.walk import WalkContext
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.translations import floating_addresses
from pyovn.diagnostics.model.network.addresses import PRIVATE, PortAddress, address_of, addresses_in
from pyovn.diagnostics.model.network.links import has_disabled_gateway, own_addresses
from pyovn.diagnostics.model.network.outside_model import Router
from pyovn.diagnostics.model.network.prefixes import subnets
from pyovn.diagnostics.model.network.view import OUTWARD, PHYSICAL, ReadNetwork
from pyovn.diagnostics.model.outside.gateway_bridge import masquerade_addresses
from pyovn.diagnostics.model.outside.guests import stated_routes
from pyovn.diagnostics.model.outside.leases import NO_ROUTE, ON_LINK, leases
from pyovn.diagnostics.model.outside.routers import (
    PhysicalPath,
    PhysicalRoute,
    external_gateways,
    follow_routes,
    routers_near,
    stated_gateways,
    stated_machines,
    tenant_subnets,
    translates,
)
from pyovn.diagnostics.model.outside.segments import ports_of_machine, ports_on_segment


def by_next_hop(network: ReadNetwork, packets: PacketSet) -> dict[int, list[Box]]:
    """The packets for which their VM has a route from the user, from DHCP or to a stated router, by the route's next
    hop.
    """
    inport = packets.fields[INPORT]
    switch = packets.datapath.uuid
    left = packets.boxes
    tables = stated_routes(network, switch)
    if not packets.ipv6:
        only_port = inport if isinstance(inport, int) else None
        from_dhcp = [(lease.ports, lease.subnet, lease.routes) for lease in leases(network, switch, only_port)]
        tables = tables + from_dhcp

    found: dict[int, list[Box]] = {}
    for ports, dhcp_subnet, routes in tables:
        boxes, _ = within(inport, ports, left)
        if dhcp_subnet:
            boxes, _ = in_networks(packets.source, [dhcp_subnet], boxes)
        for prefix, hop in routes:
            routed, boxes = in_networks(packets.destination, [prefix], boxes)
            found.setdefault(hop, []).extend(routed)
            if not dhcp_subnet:
                # A route that the user has stated overrides those of DHCP.
                left = subtract(left, routed)
    if network.kind_at(inport) in OUTWARD:
        return found
    for gateway in stated_gateways(network, switch):
        # A VM without such a route uses the stated router of its subnet, unless a logical router is there too.
        unrouted = subtract(left, (box for boxes in found.values() for box in boxes))
        _, without_logical_router = in_networks(packets.source, _router_subnets(network, switch), unrouted)
        in_gateway_subnet, _ = in_networks(packets.source, [gateway], without_logical_router)
        _, to_other_subnets = in_networks(packets.destination, [gateway], in_gateway_subnet)
        found.setdefault(gateway.ip, []).extend(to_other_subnets)
    return found


def _router_subnets(network: ReadNetwork, switch: str) -> list[PortAddress]:
    """The addresses of the logical routers on a switch."""
    return [address for _, address in network.routers(switch)]


def by_path(network: ReadNetwork, router: Router, packets: PacketSet) -> Iterator[tuple[PhysicalPath, list[Box]]]:
    """Split packets by their paths from a physical router."""
    return follow_routes(
        network, router, packets.boxes, lambda prefix, boxes: in_networks(packets.destination, [prefix], boxes)
    )


class Entering(NamedTuple):
    """Packets from outside, with the localnet port and the next hop to which they are sent."""

    localnet: LogicalPort
    hop: int
    boxes: list[Box]


def from_outside(context: WalkContext, packets: PacketSet, localnet: LogicalPort) -> list[Entering]:
    """The packets from behind a localnet port for which the model of the outside has a route, or is known
    to have none.
    """
    found: list[Entering] = []
    if context.network.outside.router or context.network.outside.machine:
        for source, boxes in cases(packets.source, packets.boxes):
            found += _by_stated_routes(context, packets.copy(boxes), localnet, PortAddress(source, packets.ipv6, -1))
    left = subtract(packets.boxes, (box for entering in found for box in entering.boxes)) if found else packets.boxes
    return [*found, Entering(localnet, ON_LINK, beyond_routers(context, packets.copy(left)))]


def _by_stated_routes(
    context: WalkContext, packets: PacketSet, localnet: LogicalPort, source: PortAddress
) -> Iterator[Entering]:
    """Like `from_outside`, for one source address."""
    network = context.network
    switch = localnet.datapath
    logical = _router_subnets(network, switch)
    left = _leaving_own_subnet(packets, packets.boxes, source, logical)

    # A machine on this segment whose gateway is no physical router sends everything else to that gateway.
    machine = stated_machines(network).get(str(source))
    if machine:
        physical = external_gateways(network, switch)
        has_other_gateway = machine.gateway not in ("", *map(str, physical))
        if has_other_gateway and localnet in ports_of_machine(network, machine):
            left = _leaving_own_subnet(packets, left, source, physical)
            yield Entering(localnet, address_of(machine.gateway).ip, left)
            return

    is_in_tenant_subnet = any(subnet.covers(source) for subnet in tenant_subnets(network, switch))
    uses_logical_router = is_in_tenant_subnet and not (machine and machine.gateway)
    routers = routers_near(network, switch, source)
    if uses_logical_router or not routers or str(source) in masquerade_addresses(network, switch):
        return

    if not (context.answering and translates(network, switch)):
        # The internet has no routes to private addresses. Those of a provider network may be translated outside.
        _, behind_routers = in_networks(packets.destination, logical, left)
        of_internet = from_internet(context, packets.copy(behind_routers), logical)
        unroutable, _ = in_networks(packets.destination, PRIVATE, of_internet)
        left = subtract(left, unroutable)

    # The packets that end at a physical router whose routes are not all known.
    undecided: list[Box] = []
    for router in routers:
        for (last_router, route, _), boxes in by_path(network, router, packets.copy(left)):
            if route and (entry := _entry_for(network, route, localnet)):
                hop = route.via.ip if route.via else ON_LINK
                yield Entering(entry, hop, intersect(boxes, left))
                left = subtract(left, boxes)
            elif not last_router.complete:
                undecided += boxes
    yield Entering(localnet, NO_ROUTE, subtract(left, undecided))


def _leaving_own_subnet(
    packets: PacketSet, boxes: list[Box], source: PortAddress, known_subnets: Sequence[PortAddress]
) -> list[Box]:
    """Those of the `boxes` whose destination is in none of the subnets that have the source."""
    own_subnets = [subnet for subnet in known_subnets if subnet.covers(source)]
    _, leaving = in_networks(packets.destination, own_subnets, boxes)
    return leaving


def _entry_for(network: ReadNetwork, route: PhysicalRoute, localnet: LogicalPort) -> LogicalPort | None:
    """The port by which a route leads into the logical network.

    That is `localnet` if the route leads to any segment of its switch.
    """
    ports = ports_on_segment(network, route.segment)
    if any(port in ports for port in network.localnets(localnet.datapath)):
        ports = [localnet, *ports]
    for port in ports:
        if not route.via or route.via.ip in own_addresses(network, port.datapath):
            return port
    return None


def beyond_routers(context: WalkContext, packets: PacketSet) -> list[Box]:
    """The packets that a physical router sends directly, although no OVN router is in their subnet.

    They are for a subnet of that router, a distributed floating IP, or the public address of a VM on the physical
    network.
    """
    network = context.network
    receiver = context.receiver
    switch = packets.datapath.uuid
    _, beyond = in_networks(packets.destination, _router_subnets(network, switch), packets.boxes)
    if not beyond:
        return []

    floating = [] if tenant_subnets(network, switch) else floating_addresses(network)
    direct_subnets = subnets([*external_gateways(network, switch), *floating], ipv6=packets.ipv6)
    in_direct_subnets, others = within(packets.destination, direct_subnets.ranges(), beyond)

    receivers_on_switch = 0
    for port, receivers in on_segments(network, receiver).items():
        if port.datapath == switch:
            receivers_on_switch |= receivers
    for_vms, _ = divide(others, receiver.dimension, receivers_on_switch)
    untranslated, _ = equal(packets.destination, receiver.ip, for_vms)
    _, public = in_networks(packets.destination, PRIVATE, untranslated)
    return in_direct_subnets + public


def with_router(senders: Party, routers: list[PortAddress]) -> int:
    """The bit set of the VMs that have an address in a router's subnet.

    They use that router from their other addresses too.
    """
    elements = 0
    for element, member in senders.members.items():
        if member.port is None:
            continue
        for address in addresses_in(member.port.addresses):
            if any(router.covers(address) for router in routers):
                elements |= 1 << element
    return elements


def from_internet(context: WalkContext, packets: PacketSet, routers: list[PortAddress]) -> list[Box]:
    """The packets that come from the internet: requests from the `internet` endpoint, and replies from public addresses
    beyond the physical network.
    """
    if context.answering:
        return in_networks(packets.source, [*PRIVATE, *routers], packets.boxes)[1]
    return divide(packets.boxes, context.sender.dimension, context.sender.internet)[0]


def on_link(packets: PacketSet, routers: list[PortAddress], boxes: list[Box], *, forwards: bool) -> Divided:
    """Split packets by whether source and destination are in the same subnet of a router."""
    near: list[Box] = []
    for router in routers:
        own, others = (boxes, []) if forwards else in_networks(packets.source, [router], boxes)
        more, far = in_networks(packets.destination, [router], own)
        near = near + more
        boxes = others + far
    return near, boxes


def beside(context: WalkContext, packets: PacketSet) -> Divided:
    """Split the packets of VMs without a router by whether their receiver may be in the same L2 domain."""
    ports = context.network.ports(packets.datapath.uuid)
    peers = context.network.peers(packets.datapath.uuid)
    leads_outside = any(port.kind in PHYSICAL for port in ports) and not has_disabled_gateway(
        context.network, packets.datapath.uuid
    )
    if leads_outside or not all(context.network.datapath(peer.datapath).is_router for peer in peers):
        return packets.boxes, []
    near: list[Box] = []
    for port in ports:
        if port.kind not in PHYSICAL:
            more, packets.boxes = neighbors.owned(context, port, packets)
            near += more
    return near, packets.boxes


def in_networks(address: Bits, networks: Sequence[PortAddress], boxes: list[Box]) -> Divided:
    """Split packets by whether an address is in one of the networks."""
    # The address has no family of its own. It is IPv6 if it needs more than 32 bits.
    if isinstance(address, int):
        ipv6 = address >> 32 > 0
    else:
        ipv6 = sum(piece.bits for piece in address) > 32
    inside: list[Box] = []
    for network in networks:
        if network.ipv6 == ipv6:
            more, boxes = having(address, network.ip & network.mask, network.mask, boxes)
            inside += more
    return inside, boxes
