"""Divides the packets of VMs and of machines outside by whether they go to a neighbor or to a router, and to which one."""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.diagnostics.network.addresses import PRIVATE, PortAddress, addresses_in
from pyovn.diagnostics.network.links import has_disabled_gateway
from pyovn.diagnostics.network.prefixes import subnets
from pyovn.diagnostics.network.translations import floating_addresses
from pyovn.diagnostics.network.view import PHYSICAL, ReadNetwork
from pyovn.diagnostics.outside.leases import leases
from pyovn.diagnostics.outside.routers import external_gateways, tenant_subnets
from pyovn.diagnostics.reach import neighbors
from pyovn.diagnostics.reach.packets import PacketSet
from pyovn.diagnostics.reach.parties import Party, on_segments
from pyovn.diagnostics.reach.space import Box, Divided, divide
from pyovn.diagnostics.reach.values import INPORT, Bits, equal, having, within
from pyovn.diagnostics.reach.walk import WalkContext


def by_next_hop(network: ReadNetwork, packets: PacketSet) -> dict[int, list[Box]]:
    """The packets for which their sender has a route from DHCP, by the route's next hop."""
    inport, found = packets.fields[INPORT], dict[int, list[Box]]()
    for lease in () if packets.ipv6 else leases(network, packets.datapath.uuid, inport if isinstance(inport, int) else None):
        boxes = in_networks(packets.source, [lease.subnet], within(inport, lease.ports, packets.boxes)[0])[0]
        for prefix, hop in lease.routes:
            routed, boxes = in_networks(packets.destination, [prefix], boxes)
            found.setdefault(hop, []).extend(routed)
    return found


def beyond_routers(context: WalkContext, packets: PacketSet) -> list[Box]:
    """The packets that a physical router sends directly, although no OVN router is in their subnet. They are for a subnet of that router,
    a distributed floating IP, or the public address of a VM on the physical network.
    """
    network, receiver, switch = context.network, context.receiver, packets.datapath.uuid
    beyond = in_networks(packets.destination, [own for _, own in network.routers(switch)], packets.boxes)[1]
    if not beyond:
        return []
    floating = [] if tenant_subnets(network, switch) else floating_addresses(network)
    direct_subnets = subnets([*external_gateways(network, switch), *floating], ipv6=packets.ipv6)
    known, others = within(packets.destination, direct_subnets.ranges(), beyond)
    machines = sum({bits for port, bits in on_segments(network, receiver).items() if port.datapath == switch})
    direct = equal(packets.destination, receiver.ip, divide(others, receiver.dimension, machines)[0])[0]
    return known + in_networks(packets.destination, PRIVATE, direct)[1]


def with_router(senders: Party, routers: list[PortAddress]) -> int:
    """The bit set of the VMs that have an address in a router's subnet. They use that router from their other addresses too."""
    listed = ((element, own) for element, each in senders.members.items() if each.port for own in addresses_in(each.port.addresses))
    return sum({1 << element for element, own in listed if any(router.covers(own) for router in routers)})


def from_internet(context: WalkContext, packets: PacketSet, routers: list[PortAddress]) -> list[Box]:
    """The packets that come from the internet: requests from the `internet` endpoint, and replies from public addresses beyond the physical
    network.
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
        near, boxes = near + more, others + far
    return near, boxes


def beside(context: WalkContext, packets: PacketSet) -> Divided:
    """Split the packets of VMs without a router by whether their receiver may be in the same L2 domain."""
    ports, peers = context.network.ports(packets.datapath.uuid), context.network.peers(packets.datapath.uuid)
    leads_outside = any(port.kind in PHYSICAL for port in ports) and not has_disabled_gateway(context.network, packets.datapath.uuid)
    if leads_outside or not all(context.network.datapath(peer.datapath).is_router for peer in peers):
        return packets.boxes, []
    near: list[Box] = []
    for port in (each for each in ports if each.kind not in PHYSICAL):
        more, packets.boxes = neighbors.owned(context, port, packets)
        near += more
    return near, packets.boxes


def in_networks(address: Bits, networks: Sequence[PortAddress], boxes: list[Box]) -> Divided:
    """Split packets by whether an address is in one of the networks."""
    ipv6 = address >> 32 > 0 if isinstance(address, int) else sum(piece.bits for piece in address) > 32
    inside: list[Box] = []
    for network in (each for each in networks if each.ipv6 == ipv6):
        more, boxes = having(address, network.ip & network.mask, network.mask, boxes)
        inside += more
    return inside, boxes
