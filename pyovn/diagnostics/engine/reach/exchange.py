"""The behavior of ordinary VMs: they send the first packet of a connection to their next hop, and reply to the packets
that they receive.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import NamedTuple

from pyovn.core.value import Value, replace
from pyovn.diagnostics.engine.reach import assignments, lookups, neighbors, output, routing, tracking
from pyovn.diagnostics.engine.reach.connections import ends_of, put_ends, same_ends, turned
from pyovn.diagnostics.engine.reach.flows import BEFORE_TABLES
from pyovn.diagnostics.engine.reach.origins import BitSource, Tabulated
from pyovn.diagnostics.engine.reach.packets import PacketSet, entering
from pyovn.diagnostics.engine.reach.parties import Party, PartyMember, on_segments
from pyovn.diagnostics.engine.reach.physical import next_hops, vm_addresses
from pyovn.diagnostics.engine.reach.routing import in_networks
from pyovn.diagnostics.engine.reach.space import (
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
from pyovn.diagnostics.engine.reach.ties import Tie
from pyovn.diagnostics.engine.reach.values import (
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
from pyovn.diagnostics.engine.reach.walk import SetWalk, Step, WalkContext, new_visits
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.addresses import MULTICAST_BIT, PRIVATE, UNKNOWN_MAC, PortAddress, macs_in
from pyovn.diagnostics.model.network.view import ANY_HOST, MACHINES, NO_HOST, OUTWARD, PHYSICAL, ReadNetwork
from pyovn.diagnostics.model.outside.leases import NO_ROUTE, ON_LINK
from pyovn.diagnostics.model.outside.machines import addresses_elsewhere
from pyovn.diagnostics.model.outside.routers import connected_routers, physical_routers, routes_onto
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
_NO_FLAGS = dict.fromkeys(range(256), 0)
_SYN = bits_of(Tabulated(PROTOCOL, 12, _NO_FLAGS | {TCP: 0x02}))
_SYN_ACK = bits_of(Tabulated(PROTOCOL, 12, _NO_FLAGS | {TCP: 0x12}))
"""The TCP flags of a request and of its reply. They depend on the protocol, and are 0 for all others."""

ArrivalFilter = Callable[[PacketSet], list[Box]]
"""Of some packets that have left the network, selects those that have reached their receiver."""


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
        if self.walk is None:
            return Journey(self.packets, self.next_hop, [], is_request, [])
        losses = [Step(lost.datapath, lost.fields, lost.boxes) for lost in self.walk.lost]
        return Journey(self.packets, self.next_hop, self.walk.forwarded + losses, is_request, self.walk.ties)

    def departures(self) -> list[PacketSet]:
        """The packets that have left the network, without the flooded copies that VMs ignore."""
        if self.walk is None:
            return []
        return [last for last in self.walk.delivered if not _is_ignored(self.walk.context, last)]

    def strays(self) -> Iterator[Stray]:
        """The packets that have left the network, but have not arrived."""
        if not self.is_resolved or self.walk is None:
            return
        arrived = {box for arrival in self.arrivals for box in arrival.boxes}
        for last in self.departures():
            # Remove equal boxes first, which is much cheaper than subtracting them.
            others = [box for box in last.boxes if box not in arrived]
            if boxes := subtract(others, arrived):
                yield Stray(self.walk.context, self.packets, last.copy(boxes))


def requests(context: WalkContext, traffic: list[Box]) -> Iterator[Sending]:
    """Send the first packet of each connection in `traffic`. All senders must be on the same switch."""
    packets = _first_packets(context, traffic)
    return _send(context, packets, partial(_at_target, context, packets))


def sent_on_link(
    network: ReadNetwork, clients: list[PartyMember], server: PortAddress, traffic: Box, *, tracing: bool = False
) -> SetWalk:
    """Send requests from VMs of one switch straight to a server's MAC address."""
    sender = Party(network, SENDER, dict(enumerate(clients, 1)))
    receiver = Party(network, TARGET, {0: PartyMember(None, server)})
    context = WalkContext(network, sender, receiver, tracing=tracing, visits=new_visits(network))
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
    packets.fields[source] = sender.ip
    packets.fields[destination] = target.ip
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
    """Send the third packet of the TCP handshake, if it may be treated differently from the first.

    It may differ if the reply has bypassed conntrack, or if a logical switch's load balancer has chosen the backend. In
    the second case, the sender's ACLs see the VIP in the first packet, and the backend in all later ones.
    """
    boxes, _ = divide(reply.boxes, PROTOCOL, 1 << TCP)
    if not boxes:
        return None
    is_half_open = any(entry.is_half_open for entry in reply.connections)
    nat_zones = (entry.zone for entry in reply.connections if entry.answer != turned(entry.sent))
    if not is_half_open and all(context.network.datapath(datapath).is_router for datapath, *_ in nat_zones):
        return None

    packets = request.packets.copy(boxes)
    packets.connections = reply.connections
    packets.choices = reply.choices
    packets.fields[slot.TCP_FLAGS] = tracking.ACK
    return _forward(context, packets, request.next_hop, partial(_at_target, context, packets))


def routed_in(context: WalkContext, left: PacketSet, localnet: LogicalPort, mac: Bits) -> Sending:
    """Send requests that have left OVN to a MAC address behind `localnet`, as a router on that port's VLAN would."""
    network = context.network
    packets = entering(network.datapath(localnet.datapath), network.port_number(localnet.name), ANY_HOST, left.boxes)
    packets.connections = left.connections
    packets.choices = left.choices
    packets.fields[: slot.REG0] = left.fields[: slot.REG0]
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
    for_addresses, for_ports = divide(last.boxes, TARGET, target.portless)
    if last.is_echo_reply:
        return _at_sender(context, last.copy(for_addresses))
    if ends_of(last.fields) == turned(ends_of(sent.fields)) and not any(entry.mark for entry in last.connections):
        # Report no arrival: the packet has no L4 ports and was sent to the router's SNAT address, so conntrack has
        # mistaken it for a reply. Hairpin traffic of a load balancer looks the same, but has a `ct_mark`.
        return []

    if for_addresses and (port := context.network.port_at(outport)):
        for_addresses = _at_address(context, sent, last, port, for_addresses)
    at_ports, _ = equal(outport, target.port, for_ports)
    arrivals = at_ports + for_addresses
    if target.external:
        arrivals += _at_external_port(context, last)
    return arrivals


def _at_address(
    context: WalkContext, sent: PacketSet, last: PacketSet, port: LogicalPort, boxes: list[Box]
) -> list[Box]:
    """Of the packets for a target without a port, those that a machine behind the output `port` accepts."""
    network = context.network
    if elsewhere := addresses_elsewhere(network, port):
        _, boxes = within(last.destination, elsewhere, boxes)

    has_new_destination = last.destination != sent.destination
    if port.kind in OUTWARD and last.fields[OUTPORT] == context.sender.port:
        # A packet that returns to its sender's network arrives only if OVN has translated both addresses, so that the
        # reply passes OVN too.
        is_translated = has_new_destination and last.source != sent.source
        if not is_translated or port.kind != "localnet":
            return []

    if _is_bystander(context, port, last):
        boxes, _ = neighbors.owned(context, port, last.copy(boxes))
    elif (port.kind in OUTWARD or "unknown" in port.addresses) and not has_new_destination:
        # Exclude the addresses of routers, NAT rules and load balancers, because no machine owns them.
        _, boxes = divide(boxes, TARGET, context.receiver.virtual)
    elif port.kind in PHYSICAL:
        # Exclude packets for a VM's address: a load balancer or NAT rule chose the VM, but a route or policy has sent
        # them outside.
        _, boxes = within(last.destination, vm_addresses(network, last.ipv6), boxes)
    elif port.kind in MACHINES and has_new_destination:
        # Exclude packets for another VM's address, which arrive here if this port has the VIP and has answered the ARP
        # request for it.
        own, others = neighbors.owned(context, port, last.copy(boxes))
        if others:
            _, others = within(last.destination, vm_addresses(network, last.ipv6), others)
        boxes = own + others
    return boxes


def _at_external_port(context: WalkContext, last: PacketSet) -> list[Box]:
    """The frames for a target of type `external` that have left by a localnet port of its switch.

    Its machine is on that network.
    """
    target = context.receiver
    mac = last.fields[slot.ETH_DST]
    port = context.network.port_at(last.fields[OUTPORT])
    on_segment = on_segments(context.network, target).get(port, 0) if port else 0
    boxes, _ = divide(last.boxes, TARGET, target.external & on_segment)
    if mac == UNKNOWN_MAC and last.assumed:
        # The machine of a disabled port has answered ARP from the physical network.
        next_hop, _ = last.assumed[-1]
        return equal(next_hop, target.ip, boxes)[0]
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


def _send(context: WalkContext, packets: PacketSet, arrived: ArrivalFilter) -> Iterator[Sending]:
    """Send packets by the routes that their sender is known to have.

    Without such a route, send them by the addresses of the switch.
    """
    unsent = packets.boxes
    routers = [own for _, own in context.network.routers(packets.datapath.uuid)]
    is_external = context.network.kind_at(packets.fields[INPORT]) == "localnet"
    for hop, routed in _by_known_routes(context, packets):
        next_hop = packets.destination if hop == ON_LINK else hop
        sendings = [Sending(routed)] if hop == NO_ROUTE else _to_hop(context, routed, next_hop, arrived)
        for sending in sendings:
            is_router_silent = hop > ON_LINK and not sending.is_resolved
            if is_router_silent and not is_external:
                in_router_subnet, _ = in_networks(packets.source, routers, sending.packets.boxes)
                if not in_router_subnet:
                    # Clouds name a router in DHCP even for a subnet that has none. The cause is then the missing
                    # router, and not the route.
                    continue
            unsent = subtract(unsent, sending.packets.boxes)
            yield sending

    if unsent or not packets.boxes:
        yield from _by_subnets(context, packets.copy(unsent), arrived)


def _by_known_routes(context: WalkContext, packets: PacketSet) -> Iterator[tuple[int, PacketSet]]:
    """Group the packets for which the sender has a known route by their next hop."""
    network = context.network
    localnet = network.localnet_at(packets.fields[INPORT])
    if localnet is None:
        for hop, boxes in routing.by_next_hop(network, packets).items():
            if boxes:
                yield hop, packets.copy(tidy(boxes))
        return

    for port, hop, boxes in routing.from_outside(context, packets, localnet):
        if boxes:
            routed = packets.copy(tidy(boxes))
            routed.datapath = network.datapath(port.datapath)
            routed.fields[INPORT] = network.port_number(port.name)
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
    context: WalkContext, packets: PacketSet, arrived: ArrivalFilter, *, any_router: bool = False
) -> Iterator[Sending]:
    """Send packets directly if their receiver is in the sender's subnet, and otherwise through routers.

    A VM normally uses only the routers in its own subnet. With `any_router`, it may use every router on the switch, as
    a sender outside always does.
    """
    network = context.network
    routers = [address for _, address in network.routers(packets.datapath.uuid) if address.ipv6 == packets.ipv6]
    inport_kind = network.kind_at(packets.fields[INPORT])
    any_router = any_router or inport_kind in OUTWARD

    with_router = packets.boxes
    without_router: list[Box] = []
    if not any_router or not routers:
        with_router, without_router = in_networks(packets.source, routers, packets.boxes)
    if routers and without_router and context.answering:
        with_router = packets.boxes
        without_router = []
        any_router = True
    elif routers and without_router:
        senders = routing.with_router(context.sender, routers)
        others, without_router = divide(without_router, context.sender.dimension, senders)
        if others:
            yield from _by_subnets(context, packets.copy(others), arrived, any_router=True)

    on_link, remote = routing.on_link(packets, routers, with_router, forwards=any_router)
    if inport_kind in PHYSICAL and not context.tracing:
        # Drop packets from the internet to private addresses, to which it has no routes. When tracing, send them
        # anyway, because their path shows which NAT rule is missing.
        from_internet = routing.from_internet(context, packets.copy(remote), routers)
        unroutable, _ = in_networks(packets.destination, PRIVATE, from_internet)
        remote = subtract(remote, unroutable)
    if without_router:
        for_neighbors, without_router = routing.beside(context, packets.copy(without_router))
        on_link = on_link + for_neighbors

    if on_link:
        yield from _to_hop(context, packets.copy(tidy(on_link)), packets.destination, arrived)
    if without_router and not all(router.has_subnet for router in routers):
        yield from _by_subnets(context, packets.copy(without_router), arrived, any_router=True)
    elif without_router:
        yield Sending(packets.copy(without_router))
    if remote:
        yield from _through_routers(context, packets, remote, routers, arrived, any_router=any_router)


def _through_routers(
    context: WalkContext,
    packets: PacketSet,
    pending: list[Box],
    routers: list[PortAddress],
    arrived: ArrivalFilter,
    *,
    any_router: bool,
) -> Iterator[Sending]:
    """Send the `pending` part of some packets to each router that their sender can use, until they arrive."""
    # On a provider network, send packets for public addresses to the physical router, which is the VMs' default
    # gateway.
    gateways = [] if any_router else physical_routers(context.network, packets.datapath.uuid)
    for gateway in gateways:
        if gateway.ipv6 == packets.ipv6:
            pending, public = in_networks(packets.destination, PRIVATE, pending)
            if public:
                yield from _to_hop(context, packets.copy(public), gateway.ip, arrived)
    if not pending:
        return

    for router in routers:
        if any_router:
            boxes = pending
            is_guessed = False
        else:
            boxes, _ = in_networks(packets.source, [router], pending)
            is_guessed = any(other is not router and router.covers(other) for other in (*routers, *gateways))
        if not boxes:
            continue
        for sending in _to_hop(context, packets.copy(boxes), router.ip, arrived):
            yield replace(sending, is_guessed=is_guessed)
            if router is routers[-1]:
                pending = []
            else:
                pending = subtract(pending, (box for arrival in sending.arrivals for box in arrival.boxes))


def _to_hop(context: WalkContext, packets: PacketSet, hop: Bits, arrived: ArrivalFilter) -> Iterator[Sending]:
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
    elements = members(spread(boxes, dimension))
    addresses = {element: number_at(address, element) ^ 1 for element in elements}
    return bits_of(Tabulated(dimension, 32, addresses))


def _forward(context: WalkContext, packets: PacketSet, hop: Bits | None, arrived: ArrivalFilter) -> Sending:
    """Follow packets that have their next hop's MAC address through the logical flows."""
    walk = SetWalk(context, [packets])
    arrivals = tuple(last.copy(boxes) for last in walk.delivered if (boxes := arrived(last)))
    return Sending(packets, hop, walk, arrivals, is_resolved=True)
