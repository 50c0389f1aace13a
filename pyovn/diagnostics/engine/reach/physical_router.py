"""Forwards packets through the physical routers of the model of the outside."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from pyovn.diagnostics.engine.reach.neighbors import Resolution
from pyovn.diagnostics.engine.reach.packets import PacketSet, entering
from pyovn.diagnostics.engine.reach.physical import next_hops
from pyovn.diagnostics.engine.reach.routing import by_path, in_networks
from pyovn.diagnostics.engine.reach.values import within
from pyovn.diagnostics.engine.reach.walk import WalkContext
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.addresses import UNKNOWN_MAC, address_of
from pyovn.diagnostics.model.network.outside_model import Router
from pyovn.diagnostics.model.network.prefixes import subnets
from pyovn.diagnostics.model.network.view import ANY_HOST, ReadNetwork
from pyovn.diagnostics.model.outside.facts import physical_route
from pyovn.diagnostics.model.outside.leases import leases
from pyovn.diagnostics.model.outside.routers import (
    PhysicalRoute,
    routers_on,
    routes_onto,
    routing_table,
    stated_routers,
)
from pyovn.diagnostics.model.outside.segments import ports_of_machine, ports_on_segment
from pyovn.logical.sets import Range
from pyovn.packet import slot


class Forwarded(NamedTuple):
    """Packets that a physical router sends to the segment of a localnet port."""

    localnet: LogicalPort
    packets: PacketSet
    is_for_ovn: bool
    """Whether they enter by that port. Otherwise a physical machine gets them."""


def forwarded(context: WalkContext, packets: PacketSet, localnet: LogicalPort) -> Iterator[Forwarded]:
    """Of the packets that have left by a localnet port, those that a physical router sends to a segment of the logical
    network.
    """
    network = context.network
    switch = localnet.datapath
    # The default router has no other subnets. Test them first, because finding that router reads the routes of all
    # logical routers.
    if (
        not stated_routers(network, switch)
        and not within(packets.destination, _subnets_of(network, switch, packets.ipv6), packets.boxes)[0]
    ):
        return
    hops = next_hops(network, packets)
    if hops:
        for router in routers_on(network, switch):
            if any(route.source.ip in hops for route in routes_onto(network, router, switch)):
                yield from _from_router(context, packets, router, localnet)


@remembered
def _subnets_of(network: ReadNetwork, switch: str, ipv6: bool) -> Sequence[Range]:
    """The subnets of a switch's routers and DHCP options."""
    return subnets(
        [*(own for _, own in network.routers(switch)), *(each.subnet for each in leases(network, switch))], ipv6=ipv6
    ).ranges()


def _from_router(
    context: WalkContext, packets: PacketSet, router: Router, localnet: LogicalPort
) -> Iterator[Forwarded]:
    network = context.network
    is_stated = router in network.outside.router
    for (last, route, before), boxes in by_path(network, router, packets):
        if route is None:
            continue
        path = (*before, (last, route))
        if any(_has_been_routed(packets, *hop, is_stated=is_stated) for hop in path):
            # The packets are in a routing loop through the logical network.
            continue
        routed = packets.copy(boxes)
        routed.facts += tuple(physical_route(*hop, is_known=is_stated) for hop in path)
        for entry in ports_on_segment(network, route.segment):
            if entry.kind == "localnet" and (is_stated or entry.datapath == localnet.datapath):
                yield from _onto(context, routed, entry, route)


def _has_been_routed(packets: PacketSet, router: Router, route: PhysicalRoute, *, is_stated: bool) -> bool:
    """Whether a router has already sent these packets to the prefix of a route.

    Its other routes to that prefix count too. Otherwise a loop would be followed through them in every possible order.
    """
    if not packets.facts:
        return False
    for other in routing_table(router):
        has_same_prefix = other.prefix.mask == route.prefix.mask and other.prefix.covers(route.prefix)
        if has_same_prefix and physical_route(router, other, is_known=is_stated) in packets.facts:
            return True
    return False


def _onto(context: WalkContext, packets: PacketSet, entry: LogicalPort, route: PhysicalRoute) -> Iterator[Forwarded]:
    """The packets whose next hop answers the physical router's ARP request, as that router sends them."""
    network = context.network
    source = route.source
    asker = entering(network.datapath(entry.datapath), network.port_number(entry.name), ANY_HOST, packets.boxes)
    asker.fields[slot.ETH_SRC], asker.fields[slot.ETH_TYPE], asker.hops = (
        UNKNOWN_MAC,
        packets.fields[slot.ETH_TYPE],
        packets.hops + 1,
    )
    asker.fields[slot.IPV6_SRC if source.ipv6 else slot.NW_SRC] = source.ip
    for mac, boxes, assumed in Resolution(context, asker, route.via.ip if route.via else packets.destination).found:
        if not assumed:
            again = packets.copy(boxes)
            again.fields[slot.ETH_SRC] = UNKNOWN_MAC
            again.fields[slot.ETH_DST] = mac
            yield Forwarded(entry, again, is_for_ovn=True)
    if not route.via and entry.datapath != packets.datapath.uuid:
        machines = [
            address_of(machine.address)
            for machine in network.outside.machine
            if entry in ports_of_machine(network, machine)
        ]
        if boxes := in_networks(packets.destination, machines, packets.boxes)[0]:
            yield Forwarded(entry, packets.copy(boxes), is_for_ovn=False)
