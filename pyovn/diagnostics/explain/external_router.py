"""Finds the packets that an external router may forward to their receiver, and the connections that fail even if it does.

The databases do not show whether a router outside OVN has an interface on a VLAN. The packets are therefore followed as if it had
one. If they still get no reply, for example because the receiver's OVN router applies SNAT to it, the answer is *no* in both cases.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.core.value import replace
from pyovn.diagnostics.checks.duplicates import duplicates_on
from pyovn.diagnostics.explain.doubts import reasons_to_doubt
from pyovn.diagnostics.network.addresses import PRIVATE, PortAddress
from pyovn.diagnostics.network.memory import remembered
from pyovn.diagnostics.network.prefixes import subnets
from pyovn.diagnostics.network.translations import external_addresses, translating
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.outside.routers import is_routed_only_by_ovn, knows_all_routes, physical_routers, routed_to
from pyovn.diagnostics.outside.segments import physical_ports, toward_outside
from pyovn.diagnostics.reach.exchange import Journey, Sending, Stray, replies, routed_in, understood
from pyovn.diagnostics.reach.origins import Tabulated
from pyovn.diagnostics.reach.packets import PacketSet
from pyovn.diagnostics.reach.parties import Party, PartyMember, on_segments
from pyovn.diagnostics.reach.space import Box, divide, subtract
from pyovn.diagnostics.reach.values import OUTPORT, Bits, bits_of, equal, within
from pyovn.diagnostics.reach.walk import WalkContext
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.packet import slot


def failing_anyway(stray: Stray) -> list[Box]:
    """Of the requests that have left for a physical network, those that would get no reply through their receiver's VLAN either."""
    context, sent, left = stray
    # A sender that bypasses OVN's routers has an external gateway, which the receiver may use too.
    if context.answering or left.datapath.uuid == sent.datapath.uuid:
        return []
    network, receiver, context = context.network, context.receiver, replace(context, on_hosts=False)
    private, followed, possible = _for_private_address(stray), list[Box](), list[Box]()
    for localnet, machines in on_segments(network, receiver).items():
        own = subnets((address for _, address in network.routers(localnet.datapath)), ipv6=left.ipv6)
        boxes = within(left.destination, own.ranges(), divide(private, receiver.dimension, machines)[0])[0]
        if boxes and is_routed_only_by_ovn(network, localnet.datapath):
            followed += boxes
            request = routed_in(context, left.copy(boxes), localnet, receiver.mac)
            possible += (box for some in _may_succeed(context, sent, request) for box in some)
    return subtract(followed, possible)


class RoutedBack(NamedTuple):
    """The packets that an external router may send to another OVN router, split by whether they could then arrive."""

    possible: list[Box]
    failing: list[Box]


def routed_back(stray: Stray) -> RoutedBack:
    """Of the packets that have left for a physical network, those for a VM, VIP or NAT address behind another OVN router. An external
    router usually has a route to such an address if it is public, as in a cloud with IPv6 and no NAT, or on a physical network.
    """
    context, _, left = stray
    network, receiver = context.network, context.receiver
    if knows_all_routes(network, left.datapath.uuid):
        return RoutedBack([], [])
    boxes, translated = equal(left.destination, receiver.ip, _for_external_router(stray))
    # A reply for the request's NAT address may return to the OVN router that has that address.
    found = RoutedBack(list(translated) if context.answering else [], [])
    if boxes:
        for switch, macs in _ways_back(network, receiver, left.fields[slot.ETH_SRC]).items():
            routed = divide(boxes, receiver.dimension, sum(1 << at for at in macs))[0]
            known = {at: mac for at, mac in macs.items() if mac is not None and not context.answering}
            followed, others = divide(routed, receiver.dimension, sum(1 << at for at in known))
            ports = physical_ports(network)[switch] if followed else ()
            possible = [box for port in ports for box in _may_arrive(context, left.copy(followed), port, known)]
            failing = subtract(followed, possible)
            found.possible.extend((*others, *subtract(followed, failing)))
            found.failing.extend(failing)
    return found


def _for_external_router(stray: Stray) -> list[Box]:
    """The packets that an external router gets, rather than a machine in the subnet that they leave by."""
    network, left = stray.context.network, stray.left
    boxes, routers = left.boxes, network.routers(left.datapath.uuid)
    near, far = within(left.destination, subnets((own for _, own in routers), ipv6=left.ipv6).ranges(), boxes)
    if near:
        for hop in physical_routers(network, left.datapath.uuid):
            learned = (network.mac_bindings(port.name).get((hop.ip, hop.ipv6)) for port, _ in routers)
            if any(address == hop.ip for address, _ in left.assumed) or any(mac == left.fields[slot.ETH_DST] for mac in learned):
                return boxes
    return far


def _ways_back(network: ReadNetwork, receiver: Party, sender_mac: Bits) -> dict[str, dict[int, int | None]]:
    """For each switch with a physical network, the receivers to which external routers may have a route there, each with the MAC address
    of its OVN router, or None if it has several. Omits the VMs that are only behind the router that has sent the packets out.
    """
    found: dict[str, dict[int, int | None]] = {}
    for at, member in receiver.members.items():
        gateways = _gateways_of(network, member)
        if others := [(switch, mac) for switch, mac in gateways if member.is_virtual or mac != sender_mac]:
            switch, mac = min(others)
            found.setdefault(switch, {})[at] = mac if len(gateways) == 1 else None
    return found


@remembered
def _gateways_of(network: ReadNetwork, member: PartyMember) -> set[tuple[str, int]]:
    """The switches and MAC addresses of the router ports to which an external router may send the packets for an endpoint."""
    address = member.address
    routers = (each for each in translating(network, str(address)) if network.datapath(each).is_router) if member.is_virtual else ()
    found = [each for datapath in ([member.port.datapath] if member.port else routers) for each in _gateways(network, datapath)]
    found = [(switch, own) for switch, own in found if own.ip == address.ip] or found
    is_floating = member.is_virtual and str(address) in external_addresses(network)
    return {(switch, own.mac) for switch, own in found if is_floating or routed_to(network, switch, address.ipv6).has(address.ip)}


@remembered
def _gateways(network: ReadNetwork, datapath: str) -> list[tuple[str, PortAddress]]:
    """The addresses of a datapath's routers on the nearest physical networks, with their switches. Empty for such a switch itself."""
    inside, outside = toward_outside(network, datapath)
    return [(each, own) for each in outside for port, own in network.routers(each) if port.datapath in inside]


def _may_arrive(context: WalkContext, left: PacketSet, localnet: LogicalPort, macs: dict[int, int]) -> Iterator[Box]:
    """The requests that arrive, or whose outcome is unknown, if an external router sends them to these MAC addresses."""
    network, distinct = context.network, set(macs.values())
    mac = distinct.pop() if len(distinct) == 1 else bits_of(Tabulated(context.receiver.dimension, 48, macs))
    request = routed_in(replace(context, on_hosts=False), left, localnet, mac)
    yield from (box for arrival in request.arrivals for box in arrival.boxes)
    yield from (box for boxes in _doubted(network, request.journey(is_request=True)) for box in boxes)
    for _, _, again in request.strays():
        # A request that leaves for a physical network again, with the same destination, is in a routing loop.
        is_looping = again.datapath.uuid == localnet.datapath and again.fields[OUTPORT] == network.port_number(localnet.name)
        yield from equal(again.destination, left.destination, again.boxes)[1] if is_looping else again.boxes


def _may_succeed(context: WalkContext, sent: PacketSet, request: Sending) -> Iterator[list[Box]]:
    """The requests whose reply reaches the sender, and those whose outcome is unknown for another reason."""
    yield from _uncertain(context.network, request, is_request=True)
    for arrival in request.arrivals:
        for back in replies(context, arrival):
            yield from _uncertain(context.network, back, is_request=False)
            yield from (understood(sent, reply)[0] for reply in back.arrivals)


def _uncertain(network: ReadNetwork, sending: Sending, *, is_request: bool) -> Iterator[list[Box]]:
    yield from _doubted(network, sending.journey(is_request=is_request))
    yield from (subtract(each.left.boxes, _unroutable(each)) for each in sending.strays())


def _doubted(network: ReadNetwork, journey: Journey) -> Iterator[list[Box]]:
    yield from (boxes for _, boxes in duplicates_on(network, journey))
    yield from (reason.boxes for reason in reasons_to_doubt(network, journey))


def _unroutable(stray: Stray) -> list[Box]:
    """The packets that have left for a physical network, but are for the private address of a VM whose switch has no localnet port."""
    context, _, left = stray
    network, receiver = context.network, context.receiver
    if not network.localnet_at(left.fields[OUTPORT]):
        return []
    inside = (at for at, each in receiver.members.items() if each.port and each.port.datapath not in physical_ports(network))
    return divide(_for_private_address(stray), receiver.dimension, sum(1 << at for at in inside))[0]


def _for_private_address(stray: Stray) -> list[Box]:
    """The packets whose destination is their receiver's own address, and private. An external router may know a public one by a route."""
    left = stray.left
    private = within(left.destination, subnets(PRIVATE, ipv6=left.ipv6).ranges(), left.boxes)[0]
    return equal(left.destination, stray.context.receiver.ip, private)[0]
