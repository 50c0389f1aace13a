"""Finds the packets that a physical router may forward to their receiver by a route that the model of the outside
lacks. For example, two tenants share a provider network, and r1 has only a default route:

    vm1 ─ r1 ─ provider network ─ r2 ─ vm2
                     └─ physical router

The packets from vm1 to vm2 leave for the physical router, and are *strays* for the engine. That router may have a route
to vm2 via r2. So the packets are followed on from r2, as if it had this `possible_route`:

- If they may then arrive, they are `possible`, and the answer is *unknown*.
- If r2 or an ACL drops them even so, they are `failing`. The missing route does not matter, and the answer is *no*.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import chain
from typing import NamedTuple

from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.doubts import reasons_to_doubt
from pyovn.diagnostics.engine.reach.exchange import Sending, Stray, replies, routed_in, understood
from pyovn.diagnostics.engine.reach.origins import Tabulated
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.parties import PartyMember
from pyovn.diagnostics.engine.reach.routing import in_networks
from pyovn.diagnostics.engine.reach.space import Box, divide, subtract
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT, bits_of, cases, equal, within
from pyovn.diagnostics.engine.reach.walk import WalkContext
from pyovn.diagnostics.engine.undecided.duplicates import duplicates_on
from pyovn.diagnostics.engine.undecided.not_understood import not_understood
from pyovn.diagnostics.model.endpoints.lookup import owners
from pyovn.diagnostics.model.network.addresses import PRIVATE, text_of
from pyovn.diagnostics.model.network.prefixes import subnets
from pyovn.diagnostics.model.network.view import OUTWARD
from pyovn.diagnostics.model.outside.routers import (
    knows_all_routes,
    physical_routers,
    possible_route,
    stated_machines,
    tenant_subnets,
)
from pyovn.diagnostics.model.outside.segments import physical_ports
from pyovn.packet import slot


class RoutedBack(NamedTuple):
    possible: list[Box]
    """The packets that may succeed."""
    failing: list[Box]
    """The packets that a route would only take to a logical router behind which they are lost."""


class _Routes(NamedTuple):
    """The receivers to which a physical router could send packets through one switch."""

    switch: str
    is_direct: bool
    """Whether the receivers are on that switch. Otherwise they are behind logical routers."""
    next_hops: dict[int, int | None]
    """For the number of each receiver, the MAC address of its next hop if that is known."""


def routed_back(stray: Stray, *, needs_reply: bool = True) -> RoutedBack:
    """The outcomes that missing routes could give to packets that have left for a physical network."""
    context, _, left = stray
    network = context.network
    possible: list[Box] = []
    failing: list[Box] = []
    if knows_all_routes(network, left.datapath.uuid):
        return RoutedBack(possible, failing)

    # For a `never` line, the analysis of forged packets follows them from a localnet port onto every other segment.
    tries_segments = needs_reply or not network.localnet_at(left.fields[OUTPORT])
    if tries_segments:
        possible += _for_other_machines(stray)
    routed, translated = _split_by_destination(stray, _for_physical_router(stray))
    if context.answering:
        # A reply for the request's NAT address may return to the logical router that has that address.
        possible += translated

    for routes in _possible_routes(stray):
        if not routes.is_direct:
            boxes = _for_receivers(stray, routed, routes.next_hops)
            lost = _failing(stray, boxes, routes, needs_reply=False)
            failing += lost
            possible += subtract(boxes, lost)
        elif tries_segments:
            boxes, _ = _split_by_destination(stray, _for_receivers(stray, left.boxes, routes.next_hops))
            followed = _with_known_replies(stray, routes.switch, boxes) if needs_reply else []
            possible += subtract(boxes, _failing(stray, followed, routes, needs_reply=True))
    return RoutedBack(possible, failing)


def _split_by_destination(stray: Stray, boxes: list[Box]) -> tuple[list[Box], list[Box]]:
    """The packets whose destination is their receiver's address, and those that NAT has given another."""
    return equal(stray.left.destination, stray.context.receiver.ip, boxes)


def _for_receivers(stray: Stray, boxes: list[Box], numbers: Iterable[int]) -> list[Box]:
    """The packets for the receivers with these numbers."""
    chosen, _ = divide(boxes, stray.context.receiver.dimension, sum(1 << number for number in numbers))
    return chosen


def _for_other_machines(stray: Stray) -> Iterator[Box]:
    """The packets for a machine outside that is behind another port, and those that were translated for a VM on a
    physical network.
    """
    context, _, left = stray
    network = context.network
    machines = stated_machines(network)

    def is_outside(member: PartyMember) -> bool:
        if member.port is None:
            return str(member.address) in machines
        return context.answering and member.port.kind in OUTWARD and not member.is_internet

    outside = [number for number, member in context.receiver.members.items() if is_outside(member)]
    yield from _for_receivers(stray, left.boxes, outside)

    _, translated = _split_by_destination(stray, left.boxes)
    for ip, boxes in cases(left.destination, translated):
        vms = owners(network, text_of(ip, ipv6=left.ipv6))
        if any(network.localnets(port.datapath) for port in vms):
            yield from boxes


def _for_physical_router(stray: Stray) -> list[Box]:
    """The packets that a physical router gets, rather than a machine in the subnet that they leave by."""
    left = stray.left
    routers = stray.context.network.routers(left.datapath.uuid)
    on_link = subnets((address for _, address in routers), ipv6=left.ipv6)
    near, far = within(left.destination, on_link.ranges(), left.boxes)
    return left.boxes if near and _is_sent_to_physical_router(stray) else far


def _is_sent_to_physical_router(stray: Stray) -> bool:
    """Whether the destination MAC address is a physical router's, by an assumed ARP reply or by a MAC binding."""
    network = stray.context.network
    left = stray.left
    for router in physical_routers(network, left.datapath.uuid):
        if any(address == router.ip for address, _ in left.assumed):
            return True
        for port, _ in network.routers(left.datapath.uuid):
            if network.mac_bindings(port.name).get((router.ip, router.ipv6)) == left.fields[slot.ETH_DST]:
                return True
    return False


def _possible_routes(stray: Stray) -> list[_Routes]:
    found: dict[tuple[str, bool], _Routes] = {}
    for number, member in stray.context.receiver.members.items():
        is_located = member.is_virtual or (member.port and not member.is_internet)
        route = possible_route(stray.context.network, member.address, member.port) if is_located else None
        # A logical router that has sent the packets for a VM out would do so again.
        if route and (member.is_virtual or route.is_direct or route.mac != stray.left.fields[slot.ETH_SRC]):
            routes = found.setdefault((route.switch, route.is_direct), _Routes(route.switch, route.is_direct, {}))
            routes.next_hops[number] = route.mac
    return list(found.values())


def _with_known_replies(stray: Stray, switch: str, boxes: list[Box]) -> list[Box]:
    """Of the packets for the VMs of a switch, those whose replies can only take a logical router.

    They are for a private address on a tenant's VLAN. A sender that bypasses the logical routers has a physical one,
    which the receiver may use too.
    """
    context, sent, left = stray
    if not boxes or left.datapath.uuid == sent.datapath.uuid:
        return []
    to_private_address, _ = in_networks(left.destination, PRIVATE, boxes)
    to_tenant, _ = in_networks(left.destination, tenant_subnets(context.network, switch), to_private_address)
    return to_tenant


def _failing(stray: Stray, boxes: list[Box], routes: _Routes, *, needs_reply: bool) -> list[Box]:
    """The requests that certainly fail if a physical router has these routes."""
    context = replace(stray.context, on_hosts=False)
    macs = {number: mac for number, mac in routes.next_hops.items() if mac is not None}
    boxes = _for_receivers(stray, boxes, macs)
    if context.answering or not boxes:
        return []

    # With several next hops, the destination MAC address is a function of the receiver.
    has_one_hop = len(set(macs.values())) == 1
    next_hop = min(macs.values()) if has_one_hop else bits_of(Tabulated(context.receiver.dimension, 48, macs))
    possible: list[Box] = []
    for port in physical_ports(context.network)[routes.switch]:
        request = routed_in(context, stray.left.copy(boxes), port, next_hop)
        possible += _uncertain(context, request)
        for arrival in request.arrivals:
            possible += _answered(context, stray.sent, arrival) if needs_reply else arrival.boxes
    return subtract(boxes, possible)


def _answered(context: WalkContext, sent: PacketSet, arrival: PacketSet) -> Iterator[Box]:
    """The requests whose reply may reach their sender."""
    for back in replies(context, arrival):
        yield from _uncertain(context.turned(), back)
        for reply in back.arrivals:
            accepted, _ = understood(sent, reply)
            yield from accepted


def _uncertain(context: WalkContext, sending: Sending) -> Iterator[Box]:
    """The packets whose outcome is unknown for a further reason."""
    network = context.network
    journey = sending.journey(is_request=not context.answering)
    for _, boxes in duplicates_on(network, journey):
        yield from boxes
    for reason in chain(reasons_to_doubt(network, journey), not_understood(context)):
        yield from reason.packets
    for stray in sending.strays():
        outport = stray.left.fields[OUTPORT]
        if context.answering and network.localnet_at(outport):
            yield from routed_back(stray).possible
        elif outport == sending.packets.fields[INPORT]:
            # A request that leaves where it has entered, with the same destination, is in a routing loop.
            _, translated = _split_by_destination(stray, stray.left.boxes)
            yield from translated
        else:
            yield from stray.left.boxes
