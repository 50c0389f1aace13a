"""Finds the traffic of physical machines whose outcome depends on their physical network, or on which network has them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from pyovn.diagnostics.network.addresses import PortAddress, addresses_in, parse_address
from pyovn.diagnostics.network.balancers import balancers_of
from pyovn.diagnostics.network.endpoints import INTERNET
from pyovn.diagnostics.network.links import has_gateway, own_addresses
from pyovn.diagnostics.network.memory import remembered
from pyovn.diagnostics.network.prefixes import subnets
from pyovn.diagnostics.network.translations import balanced
from pyovn.diagnostics.network.view import NO_HOST, ReadNetwork
from pyovn.diagnostics.network.words import place
from pyovn.diagnostics.outside.inner_networks import inner_exits
from pyovn.diagnostics.outside.routers import tenant_subnets
from pyovn.diagnostics.outside.segments import physical_ports
from pyovn.diagnostics.reach.exchange import Journey
from pyovn.diagnostics.reach.mac_hosts import host_of_router_port
from pyovn.diagnostics.reach.routing import in_networks
from pyovn.diagnostics.reach.space import Box, intersect, subtract
from pyovn.diagnostics.reach.steps import Doubt, localnet_exits, router_ports
from pyovn.diagnostics.reach.values import INPORT, OUTPORT, Bits, cases, equal, within
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.logical.sets import Range, merge
from pyovn.packet import slot

_INTERNET = {ipv6: subnets(map(parse_address, INTERNET.addresses), ipv6=ipv6).ranges() for ipv6 in (False, True)}
_EXTERNAL = "the path depends on {}, an external port, which is not analyzed"


def on_other_vlans(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The requests that leave for a physical router, although they are for a machine without a port in a tenant VLAN's subnet."""
    for step, destination in localnet_exits(network, journey):
        boxes = within(destination, _INTERNET[journey.sent.ipv6], step.boxes)[1]
        boxes = in_networks(destination, [own for _, own in network.routers(step.datapath.uuid)], boxes)[1] if boxes else []
        exits = {network.segment(port) for port in network.localnets(step.datapath.uuid)}
        switches = physical_ports(network).items() if boxes else ()
        for switch in (switch for switch, ports in switches if exits.isdisjoint(map(network.segment, ports))):
            if some := in_networks(destination, tenant_subnets(network, switch), boxes)[0]:
                some = within(destination, _inside_addresses(network, switch), some)[1]
                some = subtract(some, (box for each in journey.steps if each.datapath.uuid == switch for box in each.boxes))
                fact = f"the destination is in the subnet of {place(network.datapath(switch))}"
                yield f"{fact}, and the databases do not show whether a physical router leads to its VLAN", some


def from_several_vlans(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The requests that a physical machine sends out of its tenant, if the VLANs of several tenants may have that machine."""
    sent, entry = journey.sent, network.localnet_at(journey.sent.fields[INPORT])
    if entry is None or not tenant_subnets(network, entry.datapath):
        return
    leaving = [box for step, port in router_ports(network, journey, OUTPORT) if has_gateway(port) for box in step.boxes]
    for number, boxes in cases(sent.source, intersect(sent.boxes, leaving)):
        address = PortAddress(number, sent.ipv6, -1)
        if len(names := sorted({each.localnet.name for each in inner_exits(network, address) if each.is_only_way})) > 1:
            yield f"{address} may be behind {' or '.join(names)}, because their subnets overlap", boxes


def by_other_entry(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The requests that are assumed to come through a provider network, to a router that sends its replies to an inner network."""
    sent, entry = journey.sent, network.localnet_at(journey.sent.fields[INPORT])
    named = within(sent.source, _INTERNET[sent.ipv6], sent.boxes)[1] if entry else []
    for number, boxes in cases(sent.source, named):
        address = PortAddress(number, sent.ipv6, -1)
        exits = inner_exits(network, address)
        for localnet, router, _ in () if any(each.localnet.datapath == sent.datapath.uuid for each in exits) else exits:
            routed = (box for step in journey.steps if step.datapath.uuid == router for box in step.boxes)
            yield f"{address} may send through {localnet.name} instead, where a router sends its replies", intersect(boxes, routed)


def beside_external_ports(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The requests from a physical network to the machine of an `external` port on that same network."""
    sent, entry = journey.sent, network.localnet_at(journey.sent.fields[INPORT])
    for port in network.ports(entry.datapath, "external") if entry else ():
        sentence = f"{port.name} is on the physical network of its sender, so the packets do not pass OVN"
        yield sentence, _for_port(port, sent.destination, sent.boxes, ipv6=sent.ipv6)


def from_external_ports(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The requests from the machine of an `external` port. Only the host that has bound the port routes them."""
    sent, entry = journey.sent, network.localnet_at(journey.sent.fields[INPORT])
    for port in network.ports(entry.datapath, "external") if entry else ():
        yield _EXTERNAL.format(port.name), _for_port(port, sent.source, sent.boxes, ipv6=sent.ipv6)


def to_external_ports(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The requests that leave for the machine of an `external` port. Only the host that has bound the port routes its replies, and that
    host need not have tracked the request.
    """
    for step, destination in localnet_exits(network, journey):
        switch = step.datapath
        for port in network.ports(switch.uuid, "external"):
            boxes = _for_port(port, destination, step.boxes, ipv6=journey.sent.ipv6)
            yield _EXTERNAL.format(port.name), boxes
            if boxes and switch is not journey.sent.datapath and balancers_of(network, switch.uuid):
                yield f"{place(switch)} has a load balancer, so hosts may drop the routed replies of {port.name} as invalid", boxes


def _for_port(port: LogicalPort, address: Bits, boxes: list[Box], *, ipv6: bool) -> list[Box]:
    """The packets in which `address` belongs to a port."""
    return within(address, merge((each.ip, each.ip) for each in addresses_in(port.addresses) if each.ipv6 == ipv6), boxes)[0]


def balanced_on_entry(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The requests from a physical machine that a switch's load balancer translates on their way to a router port with
    `reside-on-redirect-chassis`. If the frame is flooded, the backend's host translates it too, and so can translate the reply.
    """
    sent, entry = journey.sent, network.localnet_at(journey.sent.fields[INPORT])
    inner = (port for port, _ in network.routers(entry.datapath) if not has_gateway(port)) if entry else ()
    if any(host_of_router_port(network, port) > NO_HOST for port in inner):
        sentence = f"several hosts may translate the packets for a load balancer of {place(sent.datapath)}, which is not analyzed"
        for step in (each for each in journey.steps if each.fields[INPORT] == sent.fields[INPORT]):
            yield sentence, equal(step.fields[slot.IPV6_DST if sent.ipv6 else slot.NW_DST], sent.destination, step.boxes)[1]


@remembered
def _inside_addresses(network: ReadNetwork, switch: str) -> Sequence[Range]:
    """The addresses of a switch's ports and routers, and all VIPs."""
    vips = (each.ip for each in map(parse_address, balanced(network)) if each)
    return merge((ip, ip) for ip in (*own_addresses(network, switch), *vips))
