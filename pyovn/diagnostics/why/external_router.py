"""Finds the packets that an external router may forward to their receiver, and the connections that fail even if it does.

The databases do not show whether a router outside OVN has an interface on a VLAN. The packets are therefore followed as if it had
one. If they still get no reply, for example because the receiver's OVN router applies SNAT to it, the answer is *no* in both cases.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.core.value import replace
from pyovn.diagnostics.reach.addresses import PRIVATE, is_within
from pyovn.diagnostics.reach.exchange import Sending, Stray, replies, routed_in, understood
from pyovn.diagnostics.reach.memory import remembered
from pyovn.diagnostics.reach.network import ReadNetwork
from pyovn.diagnostics.reach.outside import physical_ports, subnets, toward_outside
from pyovn.diagnostics.reach.packets import PacketSet
from pyovn.diagnostics.reach.parties import on_segments
from pyovn.diagnostics.reach.physical import has_gateway, physical_routers
from pyovn.diagnostics.reach.space import Box, divide, subtract
from pyovn.diagnostics.reach.values import OUTPORT, equal, within
from pyovn.diagnostics.reach.walk import WalkContext
from pyovn.diagnostics.why.duplicates import duplicates_on
from pyovn.diagnostics.why.unverified import unverified_features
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
        if boxes and _is_routed_only_by_ovn(network, localnet.datapath):
            followed += boxes
            possible += (box for some in _may_succeed(context, sent, routed_in(context, left.copy(boxes), localnet)) for box in some)
    return subtract(followed, possible)


def may_be_routed_back(stray: Stray) -> list[Box]:
    """Of the packets that have left for a physical network, those for the public address of a VM behind another OVN router. An external
    router usually has a route to such a subnet, as in a cloud with IPv6 and no NAT.
    """
    context, _, left = stray
    receiver, public = context.receiver, within(left.destination, subnets(PRIVATE, ipv6=left.ipv6).ranges(), left.boxes)[1]
    boxes = equal(left.destination, receiver.ip, public)[0] if public else []
    gateways = ((at, _gateway_macs(context.network, each.port.datapath)) for at, each in receiver.members.items() if boxes and each.port)
    behind = sum(1 << at for at, macs in gateways if macs and left.fields[slot.ETH_SRC] not in macs)
    return divide(boxes, receiver.dimension, behind)[0]


@remembered
def _gateway_macs(network: ReadNetwork, switch: str) -> list[int]:
    """The MAC addresses of a switch's routers on the nearest physical networks. Empty if the switch itself has a physical network."""
    inside, outside = toward_outside(network, switch)
    return [own.mac for each in outside for port, own in network.routers(each) if port.datapath in inside]


@remembered
def _is_routed_only_by_ovn(network: ReadNetwork, switch: str) -> bool:
    """Whether the VMs of a switch send their replies to an OVN router: it is no provider network, and DHCP names no other router."""
    routers = network.routers(switch)
    if physical_routers(network, switch) or any(has_gateway(port) for port, _ in routers):
        return False
    own = {str(address) for _, address in routers}
    offers = (row["options"] for row in network.northbound.where("DHCP_Options") if any(is_within(each, row["cidr"]) for each in own))
    return not any("classless_static_route" in each or ("router" in each and each["router"] not in own) for each in offers)


def _may_succeed(context: WalkContext, sent: PacketSet, request: Sending) -> Iterator[list[Box]]:
    """The requests whose reply reaches the sender, and those whose outcome is unknown for another reason."""
    yield from _uncertain(context.network, request, is_request=True)
    for back in (each for arrival in request.arrivals for each in replies(context, arrival)):
        yield from _uncertain(context.network, back, is_request=False)
        yield from (understood(sent, reply)[0] for reply in back.arrivals)


def _uncertain(network: ReadNetwork, sending: Sending, *, is_request: bool) -> Iterator[list[Box]]:
    journey = sending.journey(is_request=is_request)
    yield from (boxes for _, boxes in duplicates_on(network, journey))
    yield from (boxes for _, boxes in unverified_features(network, journey))
    yield from (subtract(each.left.boxes, _unroutable(each)) for each in sending.strays())


def _unroutable(stray: Stray) -> list[Box]:
    """The packets that have left for a physical network, but are for the private address of a VM whose switch has no localnet port."""
    context, _, left = stray
    network, receiver, outport = context.network, context.receiver, left.fields[OUTPORT]
    port = network.port_at(outport) if isinstance(outport, int) else None
    if port is None or port.kind != "localnet":
        return []
    inside = (at for at, each in receiver.members.items() if each.port and each.port.datapath not in physical_ports(network))
    return divide(_for_private_address(stray), receiver.dimension, sum(1 << at for at in inside))[0]


def _for_private_address(stray: Stray) -> list[Box]:
    """The packets whose destination is their receiver's own address, and private. An external router may know a public one by a route."""
    left = stray.left
    private = within(left.destination, subnets(PRIVATE, ipv6=left.ipv6).ranges(), left.boxes)[0]
    return equal(left.destination, stray.context.receiver.ip, private)[0]
