"""The behavior of ordinary VMs: they send the first packet of a connection to their next hop, and reply to the packets
that they receive.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import NamedTuple

from pyovn.core.value import Value, replace
from pyovn.diagnostics.database.ports import LogicalPort
from pyovn.diagnostics.network.addresses import MULTICAST_BIT, PRIVATE, UNKNOWN_MAC, PortAddress, macs_in
from pyovn.diagnostics.network.view import ANY_HOST, MACHINES, NO_HOST, OUTWARD, PHYSICAL, ReadNetwork
from pyovn.diagnostics.outside.leases import NO_ROUTE, ON_LINK
from pyovn.diagnostics.outside.machines import addresses_elsewhere
from pyovn.diagnostics.outside.routers import connected_routers, physical_routers, routes_onto
from pyovn.diagnostics.reach import assignments, lookups, neighbors, output, routing, tracking
from pyovn.diagnostics.reach.connections import ends_of, put_ends, same_ends, turned
from pyovn.diagnostics.reach.flows import BEFORE_TABLES
from pyovn.diagnostics.reach.origins import BitSource, Tabulated
from pyovn.diagnostics.reach.packets import PacketSet, entering
from pyovn.diagnostics.reach.parties import Party, PartyMember, on_segments
from pyovn.diagnostics.reach.physical import next_hops, vm_addresses
from pyovn.diagnostics.reach.routing import in_networks
from pyovn.diagnostics.reach.space import (
    PORT,
    PROTOCOL,
    SENDER,
    SOURCE_PORT,
    TARGET,
    Box,
    Divided,
    divide,
    lowest,
    members,
    spread,
    subtract,
    tidy,
)
from pyovn.diagnostics.reach.ties import Tie
from pyovn.diagnostics.reach.values import (
    HOST,
    INPORT,
    OUTPORT,
    Bits,
    bits_of,
    dimension_of,
    equal,
    having,
    number_at,
    within,
)
from pyovn.diagnostics.reach.walk import SetWalk, Step, WalkContext, new_visits
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, TCP

EFFECTS = (assignments, lookups, neighbors, output, tracking)
"""Importing these modules registers the implementations of the actions."""
TTL = 64
_VARYING = {
    slot.NW_PROTO: BitSource(PROTOCOL, 8),
    slot.TP_SRC: BitSource(SOURCE_PORT, 16),
    slot.TP_DST: BitSource(PORT, 16),
}
_SYN, _SYN_ACK = (
    bits_of(Tabulated(PROTOCOL, 12, dict.fromkeys(range(256), 0) | {TCP: flags})) for flags in (0x02, 0x12)
)


class Journey(NamedTuple):
    """Packets as they were sent, with the steps at which they were forwarded or lost."""

    sent: PacketSet
    next_hop: Bits | None
    steps: list[Step]
    is_request: bool
    ties: list[Tie]


class Stray(NamedTuple):
    """Packets that have left the network by a port other than their receiver's, as they were sent and as they left."""

    context: WalkContext
    sent: PacketSet
    left: PacketSet


class Sending(Value, frozen=True):
    """The packets that were sent to one next hop, their walk through the logical flows, and the subsets
    that arrived.
    """

    packets: PacketSet
    next_hop: Bits | None = None
    """The address of the receiver or of a router; None if the sender has no router."""
    walk: SetWalk | None = None
    """The walk of the packets through the logical flows, or of the ARP request if the next hop did not answer."""
    arrivals: tuple[PacketSet, ...] = ()
    is_resolved: bool = False
    is_guessed: bool = False
    """Whether the next hop is one of several routers, and the databases do not show which one the VM uses."""

    def journey(self, *, is_request: bool) -> Journey:
        """The journey of all the packets and their copies."""
        steps = (
            [*self.walk.forwarded, *(Step(each.datapath, each.fields, each.boxes) for each in self.walk.lost)]
            if self.walk
            else []
        )
        return Journey(self.packets, self.next_hop, steps, is_request, self.walk.ties if self.walk else [])

    def departures(self) -> list[PacketSet]:
        """The packets that have left the network, without the flooded copies that VMs ignore."""
        return [last for last in self.walk.delivered if not _is_ignored(self.walk.context, last)] if self.walk else []

    def strays(self) -> Iterator[Stray]:
        """The packets that have left the network, but have not arrived."""
        arrived = {box for each in self.arrivals for box in each.boxes}
        if self.is_resolved:
            for last in self.departures():
                if self.walk and (boxes := subtract([box for box in last.boxes if box not in arrived], arrived)):
                    yield Stray(self.walk.context, self.packets, last.copy(boxes))


def requests(context: WalkContext, traffic: list[Box]) -> Iterator[Sending]:
    """Send the first packet of each connection in `traffic`. All senders must be on the same switch."""
    packets = _first_packets(context, traffic)
    return _send(context, packets, partial(_at_target, context, packets))


def sent_on_link(
    network: ReadNetwork, clients: list[PartyMember], server: PortAddress, traffic: Box, *, tracing: bool = False
) -> SetWalk:
    """Send requests from VMs of one switch straight to a server's MAC address."""
    parties = (
        Party(network, SENDER, dict(enumerate(clients, 1))),
        Party(network, TARGET, {0: PartyMember(None, server)}),
    )
    context = WalkContext(network, *parties, tracing=tracing, visits=new_visits(network))
    packets = _first_packets(context, [traffic])
    packets.fields[slot.ETH_DST] = server.mac
    return SetWalk(context, [packets])


def _first_packets(context: WalkContext, traffic: list[Box]) -> PacketSet:
    sender = context.sender
    target = context.receiver
    port = next(iter(sender.members.values())).port
    boxes = [(sender.everybody, target.everybody, *box[PROTOCOL:]) for box in traffic]
    assert port is not None
    if context.on_hosts:
        for host in (NO_HOST, *context.absent):
            boxes = having(sender.host, host, -1, boxes)[1]
    packets = entering(context.network.datapath(port.datapath), sender.port, sender.host, boxes)
    source, destination = (slot.IPV6_SRC, slot.IPV6_DST) if sender.ipv6 else (slot.NW_SRC, slot.NW_DST)
    packets.fields[source], packets.fields[destination] = sender.ip, target.ip
    for at, origin in _VARYING.items():
        values = spread(traffic, origin.dimension)
        is_single = values > 0 and values.bit_count() == 1 and (at == slot.NW_PROTO or not context.varies_ports)
        packets.fields[at] = lowest(values) if is_single else bits_of(origin)
    packets = _with_headers(packets, sender.mac, _SYN, ipv6=sender.ipv6)
    if context.visits is not None and context.network.is_compared:
        # The packets may never be sent, for example because their sender has no router.
        context.visits.setdefault((port.datapath, BEFORE_TABLES), []).append(packets.copy(packets.boxes))
    return packets


def replies(context: WalkContext, arrival: PacketSet) -> Iterator[Sending]:
    """Send the receiver's replies to the packets in `arrival`."""
    port = arrival.fields[OUTPORT]
    host = ANY_HOST if context.network.kind_at(port) == "localnet" else arrival.fields[HOST]
    packets = entering(arrival.datapath, port, host, arrival.boxes)
    packets.connections = arrival.connections
    packets.choices = arrival.choices
    put_ends(packets.fields, turned(ends_of(arrival.fields)))
    _with_headers(packets, arrival.fields[slot.ETH_DST], _SYN_ACK, ipv6=arrival.ipv6)
    return _send(context.turned(), packets, partial(_at_sender, context))


def acknowledgment(context: WalkContext, request: Sending, reply: PacketSet) -> Sending | None:
    """Send the third packet of the TCP handshake, if it may be treated differently from the first; otherwise return
    None.

    It may differ if the reply has bypassed conntrack, or if a logical switch's load balancer has chosen the backend. In
    the second case, the sender's ACLs see the VIP in the first packet, and the backend in all later ones.
    """
    translating = (each.zone[0] for each in reply.connections if each.answer != turned(each.sent))
    boxes = divide(reply.boxes, PROTOCOL, 1 << TCP)[0]
    is_half_open = any(each.is_half_open for each in reply.connections)
    if not boxes or (not is_half_open and all(context.network.datapath(each).is_router for each in translating)):
        return None
    packets = request.packets.copy(boxes)
    packets.connections = reply.connections
    packets.choices = reply.choices
    packets.fields[slot.TCP_FLAGS] = tracking.ACK
    return _forward(context, packets, request.next_hop, partial(_at_target, context, packets))


def routed_in(context: WalkContext, left: PacketSet, localnet: LogicalPort, mac: Bits) -> Sending:
    """Send requests that have left OVN to a MAC address behind `localnet`, as an external router on that port's VLAN
    would.
    """
    packets = entering(
        context.network.datapath(localnet.datapath), context.network.port_number(localnet.name), ANY_HOST, left.boxes
    )
    packets.fields[: slot.REG0], packets.connections, packets.choices = (
        left.fields[: slot.REG0],
        left.connections,
        left.choices,
    )
    packets.fields[slot.ETH_SRC] = UNKNOWN_MAC
    packets.fields[slot.ETH_DST] = mac
    return _forward(context, packets, packets.destination, partial(_at_target, context, packets))


def understood(request: PacketSet, reply: PacketSet) -> Divided:
    """Divide packets by whether they are replies from the address and port to which the request was sent."""
    return same_ends(turned(ends_of(request.fields)), ends_of(reply.fields), reply.boxes)


def _with_headers(packets: PacketSet, mac: Bits, flags: Bits, *, ipv6: bool) -> PacketSet:
    fields = packets.fields
    protocol = packets.fields[slot.NW_PROTO]
    fields[slot.ETH_SRC] = mac
    fields[slot.ETH_TYPE] = ETH_IPV6 if ipv6 else ETH_IPV4
    fields[slot.NW_TTL] = TTL
    fields[slot.TCP_FLAGS] = number_at(flags, protocol) if isinstance(protocol, int) else flags
    return packets


def _at_target(context: WalkContext, sent: PacketSet, last: PacketSet) -> list[Box]:
    """The packets that have reached their target: its port, or any port if the target is only an address."""
    target = context.receiver
    outport = last.fields[OUTPORT]
    anywhere, boxes = divide(last.boxes, TARGET, target.portless)
    if last.is_echo_reply:
        return _at_sender(context, last.copy(anywhere))
    if ends_of(last.fields) == turned(ends_of(sent.fields)) and not any(each.mark for each in last.connections):
        # Report no arrival: the packet has no L4 ports and was sent to the router's SNAT address, so conntrack has
        # mistaken it for a reply. Hairpin traffic of a load balancer looks the same, but has a `ct_mark`.
        return []
    port = context.network.port_at(outport) if anywhere else None
    if port and (elsewhere := addresses_elsewhere(context.network, port)):
        anywhere = within(last.destination, elsewhere, anywhere)[1]
    # A packet that returns to its sender's network arrives only if OVN has translated both addresses, so that the reply
    # passes OVN too.
    is_translated = last.destination != sent.destination and last.source != sent.source
    if (
        port
        and port.kind in OUTWARD
        and outport == context.sender.port
        and not (is_translated and port.kind == "localnet")
    ):
        anywhere = []
    elif port and _is_bystander(context, port, last):
        anywhere = neighbors.owned(context, port, last.copy(anywhere))[0]
    elif port and (port.kind in OUTWARD or "unknown" in port.addresses) and last.destination == sent.destination:
        # Exclude the addresses of routers, NAT rules and load balancers, because no machine owns them.
        anywhere = divide(anywhere, TARGET, target.virtual)[1]
    elif port and port.kind in PHYSICAL:
        # Exclude packets for a VM's address: a load balancer or NAT rule chose the VM, but a route or policy has sent
        # them outside.
        anywhere = within(last.destination, vm_addresses(context.network, last.ipv6), anywhere)[1]
    elif port and port.kind in MACHINES and last.destination != sent.destination:
        # Exclude packets for another VM's address, which arrive here if this port has the VIP and has answered the ARP
        # request for it.
        own, others = neighbors.owned(context, port, last.copy(anywhere))
        anywhere = own + (
            within(last.destination, vm_addresses(context.network, last.ipv6), others)[1] if others else []
        )
    return (
        equal(outport, target.port, boxes)[0] + anywhere + (_at_external_port(context, last) if target.external else [])
    )


def _at_external_port(context: WalkContext, last: PacketSet) -> list[Box]:
    """The frames for a target of type `external` that have left by a localnet port of its switch.

    Its machine is on that network.
    """
    target = context.receiver
    mac = last.fields[slot.ETH_DST]
    port = context.network.port_at(last.fields[OUTPORT])
    boxes = divide(
        last.boxes, TARGET, target.external & on_segments(context.network, target).get(port, 0) if port else 0
    )[0]
    if mac == UNKNOWN_MAC and last.assumed:
        # The machine of a disabled port has answered ARP from the physical network.
        return equal(last.assumed[-1][0], target.ip, boxes)[0]
    return equal(mac, target.mac, boxes)[0]


def _is_bystander(context: WalkContext, port: LogicalPort, last: PacketSet) -> bool:
    """Whether a VM with `unknown` addresses has received a flooded copy of a frame for a machine on its physical
    network.
    """
    network = context.network
    mac = last.fields[slot.ETH_DST]
    if port.kind not in MACHINES or "unknown" not in port.addresses or not network.localnets(port.datapath):
        return False
    return not isinstance(mac, int) or network.fdb(port.datapath).get(mac) != network.port_number(port.name)


def _is_ignored(context: WalkContext, last: PacketSet) -> bool:
    """Whether a VM has received frames for the MAC address of a machine on its physical network."""
    outport = last.fields[OUTPORT]
    mac = last.fields[slot.ETH_DST]
    port = context.network.port_at(outport)
    is_unicast = isinstance(mac, int) and not mac >> MULTICAST_BIT & 1
    return port is not None and is_unicast and _is_bystander(context, port, last) and mac not in macs_in(port.addresses)


def _send(context: WalkContext, packets: PacketSet, arrived: Callable[[PacketSet], list[Box]]) -> Iterator[Sending]:
    """Send packets by the routes that their sender is known to have.

    Without such a route, send them by the addresses of the switch.
    """
    left = packets.boxes
    routers = [own for _, own in context.network.routers(packets.datapath.uuid)]
    is_external = context.network.kind_at(packets.fields[INPORT]) == "localnet"
    for hop, routed in _by_known_routes(context, packets):
        next_hop = packets.destination if hop == ON_LINK else hop
        sendings = [Sending(routed)] if hop == NO_ROUTE else _to_hop(context, routed, next_hop, arrived)
        for sending in sendings:
            # Clouds name a router in DHCP even for a subnet that has none. The cause is then the missing router, and
            # not the route.
            if (
                sending.is_resolved
                or is_external
                or hop <= ON_LINK
                or in_networks(packets.source, routers, sending.packets.boxes)[0]
            ):
                left = subtract(left, sending.packets.boxes)
                yield sending
    if left or not packets.boxes:
        yield from _by_subnets(context, packets.copy(left), arrived)


def _by_known_routes(context: WalkContext, packets: PacketSet) -> Iterator[tuple[int, PacketSet]]:
    network = context.network
    localnet = context.network.localnet_at(packets.fields[INPORT])
    if localnet is None:
        yield from (
            (hop, packets.copy(tidy(boxes))) for hop, boxes in routing.by_next_hop(network, packets).items() if boxes
        )
        return
    for port, hop, boxes in routing.from_outside(context, packets, localnet):
        if boxes:
            routed = packets.copy(tidy(boxes))
            routed.datapath, routed.fields[INPORT] = network.datapath(port.datapath), network.port_number(port.name)
            yield hop, routed


def _at_sender(context: WalkContext, last: PacketSet) -> list[Box]:
    """The replies that have reached the sender's port, or a physical router that leads to the sender."""
    network = context.network
    entry = network.localnet_at(context.sender.port)
    port = network.localnet_at(last.fields[OUTPORT])
    if entry is None or port is None or not network.outside.router:
        return equal(last.fields[OUTPORT], context.sender.port, last.boxes)[0]
    routes = (
        route
        for router in connected_routers(network, entry.datapath)
        for route in routes_onto(network, router, port.datapath)
    )
    if port is not entry and next_hops(network, last).isdisjoint(route.source.ip for route in routes):
        return []
    return within(last.destination, addresses_elsewhere(network, port), last.boxes)[1]


def _by_subnets(
    context: WalkContext, packets: PacketSet, arrived: Callable[[PacketSet], list[Box]], *, forwards: bool = False
) -> Iterator[Sending]:
    """Send packets directly if their receiver is in the sender's subnet.

    Otherwise try each router of the subnet until they arrive.
    """
    routers = [address for _, address in context.network.routers(packets.datapath.uuid) if address.ipv6 == packets.ipv6]
    # A VM can use only the routers in its own subnet, whereas an external router can use every router on the switch.
    forwards = forwards or context.network.kind_at(packets.fields[INPORT]) in OUTWARD
    routed, alone = (packets.boxes, []) if forwards and routers else in_networks(packets.source, routers, packets.boxes)
    if context.answering and routers and alone:
        routed = packets.boxes
        alone = []
        forwards = True
    elif routers and alone:
        others, alone = divide(alone, context.sender.dimension, routing.with_router(context.sender, routers))
        if others:
            yield from _by_subnets(context, packets.copy(others), arrived, forwards=True)
    near, far = routing.on_link(packets, routers, routed, forwards=forwards)
    if context.network.kind_at(packets.fields[INPORT]) in PHYSICAL and not context.tracing:
        # Drop packets from the internet to private addresses, to which it has no routes. When tracing, send them
        # anyway, because their path shows which NAT rule is missing.
        far = subtract(
            far,
            in_networks(packets.destination, PRIVATE, routing.from_internet(context, packets.copy(far), routers))[0],
        )
    beside, alone = routing.beside(context, packets.copy(alone)) if alone else ([], [])
    if near or beside:
        yield from _to_hop(context, packets.copy(tidy(near + beside)), packets.destination, arrived)
    if alone and not all(router.has_subnet for router in routers):
        yield from _by_subnets(context, packets.copy(alone), arrived, forwards=True)
    elif alone:
        yield Sending(packets.copy(alone))
    gateways = physical_routers(context.network, packets.datapath.uuid) if far and not forwards else []
    for gateway in gateways:
        # On a provider network, send packets for public addresses to the physical router, which is the VMs' default
        # gateway.
        private, public = in_networks(packets.destination, PRIVATE, far) if gateway.ipv6 == packets.ipv6 else (far, [])
        if public:
            yield from _to_hop(context, packets.copy(public), gateway.ip, arrived)
        far = private
    if far:
        for router in routers:
            boxes = far if forwards else in_networks(packets.source, [router], far)[0]
            is_guessed = not forwards and any(
                each is not router and router.covers(each) for each in (*routers, *gateways)
            )
            if boxes:
                for sending in _to_hop(context, packets.copy(boxes), router.ip, arrived):
                    yield replace(sending, is_guessed=is_guessed)
                    far = (
                        []
                        if router is routers[-1]
                        else subtract(far, (box for each in sending.arrivals for box in each.boxes))
                    )


def _to_hop(
    context: WalkContext, packets: PacketSet, hop: Bits, arrived: Callable[[PacketSet], list[Box]]
) -> Iterator[Sending]:
    """Resolve the MAC address of the next hop, and send the packets to it."""
    asker = packets.copy()
    if not packets.ipv6 and context.network.kind_at(packets.fields[INPORT]) in OUTWARD:
        # Send an external router's ARP request from an address in the next hop's subnet, because OVN routers answer no
        # others.
        asker.fields[slot.NW_SRC] = _neighbor_of(hop, packets.boxes)
    resolution = neighbors.Resolution(context, asker, hop)
    yield from (_forward(context, ready, hop, arrived) for ready in resolution.packets(packets))
    if resolution.left:
        yield Sending(packets.copy(resolution.left), hop, resolution.walk)


def _neighbor_of(address: Bits, boxes: list[Box]) -> Bits:
    """Another IPv4 address in the same subnet. A request from the address itself would be a gratuitous ARP."""
    dimension = dimension_of(address)
    if dimension is None:
        return number_at(address, 0) ^ 1
    return bits_of(
        Tabulated(
            dimension, 32, {element: number_at(address, element) ^ 1 for element in members(spread(boxes, dimension))}
        )
    )


def _forward(
    context: WalkContext, packets: PacketSet, hop: Bits | None, arrived: Callable[[PacketSet], list[Box]]
) -> Sending:
    walk = SetWalk(context, [packets])
    return Sending(
        packets,
        hop,
        walk,
        tuple(last.copy(boxes) for last in walk.delivered if (boxes := arrived(last))),
        is_resolved=True,
    )
