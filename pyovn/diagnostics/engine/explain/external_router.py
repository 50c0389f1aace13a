"""Finds the packets that a physical router may forward to their receiver by a route that the model of the outside
lacks.

The packets are followed as if it had each `possible_route`. If they fail even so, the missing fact does not matter, and
the answer is *no*.
"""

from __future__ import annotations

from collections.abc import Iterator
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


def routed_back(stray: Stray, *, needs_reply: bool = True) -> RoutedBack:
    """The outcomes that missing routes could give to packets that have left for a physical network."""
    context, _, left = stray
    network = context.network
    receiver = context.receiver
    found = RoutedBack([], [])
    if knows_all_routes(network, left.datapath.uuid):
        return found
    # For a `never` line, the analysis of forged packets follows them from a localnet port onto every other segment.
    tries_segments = needs_reply or not network.localnet_at(left.fields[OUTPORT])
    if tries_segments:
        found.possible.extend(_for_other_machines(stray))
    routed, translated = _untranslated(stray, _for_physical_router(stray))
    if context.answering:
        # A reply for the request's NAT address may return to the logical router that has that address.
        found.possible.extend(translated)
    for (switch, is_direct), macs in _possible_routes(stray).items():
        receivers = sum(1 << at for at in macs)
        if not is_direct:
            boxes = divide(routed, receiver.dimension, receivers)[0]
            found.failing.extend(failing := _failing(stray, boxes, switch, macs, needs_reply=False))
            found.possible.extend(subtract(boxes, failing))
        elif tries_segments:
            boxes = _untranslated(stray, divide(left.boxes, receiver.dimension, receivers)[0])[0]
            followed = _with_known_replies(stray, switch, boxes) if needs_reply else []
            found.possible.extend(subtract(boxes, _failing(stray, followed, switch, macs, needs_reply=True)))
    return found


def _untranslated(stray: Stray, boxes: list[Box]) -> tuple[list[Box], list[Box]]:
    """Split packets by whether their destination is their receiver's address."""
    return equal(stray.left.destination, stray.context.receiver.ip, boxes)


def _for_other_machines(stray: Stray) -> Iterator[Box]:
    """The packets for a machine outside that is behind another port, and those that were translated for a VM on a
    physical network.
    """
    context, _, left = stray
    network = context.network
    receiver = context.receiver
    machines = stated_machines(context.network)

    def is_outside(member: PartyMember) -> bool:
        if member.port is None:
            return str(member.address) in machines
        return context.answering and member.port.kind in OUTWARD and not member.is_internet

    yield from divide(
        left.boxes, receiver.dimension, sum(1 << at for at, member in receiver.members.items() if is_outside(member))
    )[0]
    for ip, boxes in cases(left.destination, _untranslated(stray, left.boxes)[1]):
        if any(network.localnets(port.datapath) for port in owners(network, text_of(ip, ipv6=left.ipv6))):
            yield from boxes


def _for_physical_router(stray: Stray) -> list[Box]:
    """The packets that a physical router gets, rather than a machine in the subnet that they leave by."""
    network = stray.context.network
    left = stray.left
    switch = stray.left.datapath.uuid
    near, far = within(
        left.destination, subnets((own for _, own in network.routers(switch)), ipv6=left.ipv6).ranges(), left.boxes
    )
    if near:
        for hop in physical_routers(network, switch):
            learned = (network.mac_bindings(port.name).get((hop.ip, hop.ipv6)) for port, _ in network.routers(switch))
            if any(address == hop.ip for address, _ in left.assumed) or any(
                mac == left.fields[slot.ETH_DST] for mac in learned
            ):
                return left.boxes
    return far


def _possible_routes(stray: Stray) -> dict[tuple[str, bool], dict[int, int | None]]:
    """The next hop for each receiver, grouped by the route's switch and by whether it is direct."""
    found: dict[tuple[str, bool], dict[int, int | None]] = {}
    for at, member in stray.context.receiver.members.items():
        is_located = member.is_virtual or (member.port and not member.is_internet)
        route = possible_route(stray.context.network, member.address, member.port) if is_located else None
        # A logical router that has sent the packets for a VM out would do so again.
        if route and (member.is_virtual or route.is_direct or route.mac != stray.left.fields[slot.ETH_SRC]):
            found.setdefault((route.switch, route.is_direct), {})[at] = route.mac
    return found


def _with_known_replies(stray: Stray, switch: str, boxes: list[Box]) -> list[Box]:
    """Of the packets for the VMs of a switch, those whose replies can only take a logical router: they are for a
    private address on a tenant's VLAN. A sender that bypasses the logical routers has a physical one, which the
    receiver may use too.
    """
    context, sent, left = stray
    if not boxes or left.datapath.uuid == sent.datapath.uuid:
        return []
    return in_networks(
        left.destination, tenant_subnets(context.network, switch), in_networks(left.destination, PRIVATE, boxes)[0]
    )[0]


def _failing(
    stray: Stray, boxes: list[Box], switch: str, macs: dict[int, int | None], *, needs_reply: bool
) -> list[Box]:
    """The requests that certainly fail if a physical router sends them to their receivers' next hops on a switch."""
    context = replace(stray.context, on_hosts=False)
    dimension = stray.context.receiver.dimension
    known = {at: mac for at, mac in macs.items() if mac is not None}
    boxes = divide(boxes, dimension, sum(1 << at for at in known))[0]
    if context.answering or not boxes:
        return []
    mac = min(known.values()) if len(set(known.values())) == 1 else bits_of(Tabulated(dimension, 48, known))
    possible: list[Box] = []
    for port in physical_ports(context.network)[switch]:
        request = routed_in(context, stray.left.copy(boxes), port, mac)
        possible += _uncertain(context, request)
        for arrival in request.arrivals:
            possible += _answered(context, stray.sent, arrival) if needs_reply else arrival.boxes
    return subtract(boxes, possible)


def _answered(context: WalkContext, sent: PacketSet, arrival: PacketSet) -> Iterator[Box]:
    """The requests whose reply may reach their sender."""
    for back in replies(context, arrival):
        yield from _uncertain(context.turned(), back)
        for reply in back.arrivals:
            yield from understood(sent, reply)[0]


def _uncertain(context: WalkContext, sending: Sending) -> Iterator[Box]:
    """The packets whose outcome is unknown for a further reason."""
    network = context.network
    journey = sending.journey(is_request=not context.answering)
    yield from (box for _, boxes in duplicates_on(network, journey) for box in boxes)
    yield from (box for reason in reasons_to_doubt(network, journey) for box in reason.packets)
    yield from (box for reason in not_understood(context) for box in reason.packets)
    for stray in sending.strays():
        outport = stray.left.fields[OUTPORT]
        if context.answering and network.localnet_at(outport):
            yield from routed_back(stray).possible
        elif outport == sending.packets.fields[INPORT]:
            # A request that leaves where it has entered, with the same destination, is in a routing loop.
            yield from _untranslated(stray, stray.left.boxes)[1]
        else:
            yield from stray.left.boxes
