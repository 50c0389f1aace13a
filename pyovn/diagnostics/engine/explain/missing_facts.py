"""Finds the traffic whose outcome depends on a fact that the model of the outside lacks.

The engine follows the model's defaults. These functions look at the places where a path crosses the edge of the logical
network, and report the packets for which the databases suggest a second possibility. For example:

    vm1 ─ r1 ─ provider network ─ vpn, whose port security allows 10.8.0.0/24

The engine sends vm1's packets for 10.8.0.5 to the physical network, where it assumes a machine. But that address may be
behind the VM vpn. So these packets get a doubt, whose `missing` names the fact for the `--outside` file.

Each function yields such doubts. Its conditions split sets of packets: `within`, `in_networks` and `equal` return those
that meet the condition, and then the others. `external_router.py` does the same job for the routes of physical routers.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.catalogue.fault import Fault, doubt
from pyovn.diagnostics.engine.explain.segments import crossings, switch_outputs
from pyovn.diagnostics.engine.reach.exchange import Journey
from pyovn.diagnostics.engine.reach.routing import in_networks
from pyovn.diagnostics.engine.reach.space import PORT, Box, divide, intersect, subtract
from pyovn.diagnostics.engine.reach.steps import router_ports
from pyovn.diagnostics.engine.reach.values import HOST, INPORT, OUTPORT, cases, cut, equal, within
from pyovn.diagnostics.engine.reach.walk import Step
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, owners
from pyovn.diagnostics.model.endpoints.routes import published_prefixes
from pyovn.diagnostics.model.endpoints.translations import balanced
from pyovn.diagnostics.model.network.addresses import (
    UNKNOWN_MAC,
    PortAddress,
    address_of,
    addresses_in,
    parse_address,
    text_of,
)
from pyovn.diagnostics.model.network.hosts import is_mapped
from pyovn.diagnostics.model.network.links import has_gateway, own_addresses
from pyovn.diagnostics.model.network.prefixes import PUBLIC, subnets
from pyovn.diagnostics.model.network.ranges import exactly
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.network.words import called, place
from pyovn.diagnostics.model.outside.facts import missing_place, missing_routes, replies_symmetrically
from pyovn.diagnostics.model.outside.gateway_bridge import addresses_of_other_nodes, local_services, node_of
from pyovn.diagnostics.model.outside.guests import doubtful_routers, further_addresses
from pyovn.diagnostics.model.outside.places import behind_vms, inner_exits, may_be_behind
from pyovn.diagnostics.model.outside.routers import external_gateways, stated_machines, stated_routers, tenant_subnets
from pyovn.diagnostics.model.outside.segments import (
    l2_segment,
    physical_ports,
    ports_of_machine,
    segment_at,
    segments_of,
)
from pyovn.diagnostics.model.outside.zones import all_remote_ports, ports_on_route
from pyovn.packet import slot

_INTERNET = {ipv6: subnets(map(parse_address, INTERNET.addresses), ipv6=ipv6).ranges() for ipv6 in (False, True)}
"""The address that stands for `internet`, for IPv4 (False) and IPv6 (True)."""
_ASK_FROM_OUTSIDE = "for the rest of the path, ask with an unused address of that network as the source"
_ONE_SEGMENT = "the physical networks that form one [[segment]]"
_LINK_LOCAL = [address_of("fe80::/10")]


class _Elsewhere(NamedTuple):
    """Packets whose destination may be behind a port to which they do not get."""

    port: LogicalPort
    boxes: list[Box]


def missing_facts(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The doubts that a fact about the outside would remove."""
    finders = [_routes_of_guests, _crossed_segments, _several_segments]
    if journey.is_request:
        finders = [_place_of_sender, _place_of_receiver, _routes_of_zones, *finders]
    for find in finders:
        # Without a missing fact, the user has already stated it.
        yield from (fault for fault in find(network, journey) if fault.missing)


def _visiting(journey: Journey, datapath: str) -> list[Box]:
    """The packets that pass a switch or router."""
    return [box for step in journey.steps if step.datapath.uuid == datapath for box in step.boxes]


def _router_subnets(network: ReadNetwork, switch: str) -> list[PortAddress]:
    return [address for _, address in network.routers(switch)]


def _place_of_sender(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The requests from a physical network, although their sender may be somewhere else."""
    sent = journey.sent
    entry = network.localnet_at(sent.fields[INPORT])
    if entry is None:
        return
    _, from_named_address = within(sent.source, _INTERNET[sent.ipv6], sent.boxes)
    for number, boxes in cases(sent.source, from_named_address):
        address = PortAddress(number, sent.ipv6, -1)
        missing = missing_place(network, str(address))
        if not owners(network, str(address)):
            likely_vms = [each.port for each in behind_vms(network, address) if each.is_likely]
            if likely_vms:
                yield doubt(may_be_behind(str(address), likely_vms[0]), boxes, missing=missing)

        # The ports by which routers send packets for that address.
        exits = inner_exits(network, address)
        likely_names = sorted({each.port.name for each in exits if each.is_likely})
        if all(each.port.datapath != entry.datapath for each in exits):
            for localnet, _, router in exits:
                sentence = f"{address} may send through {localnet.name} instead, where a router sends its replies"
                yield doubt(sentence, intersect(boxes, _visiting(journey, router)), missing=missing)
        elif len(likely_names) > 1:
            sentence = f"{address} may be behind {' or '.join(likely_names)}, because their subnets overlap"
            yield doubt(sentence, intersect(boxes, _leaving_by_gateway(network, journey)), missing=missing)


def _leaving_by_gateway(network: ReadNetwork, journey: Journey) -> list[Box]:
    boxes = []
    for step, port in router_ports(network, journey, OUTPORT):
        if has_gateway(port):
            boxes += step.boxes
    return boxes


def _place_of_receiver(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The requests that leave for a physical network, although their destination may be somewhere else."""
    for step in journey.steps:
        localnet = network.localnet_at(step.fields[OUTPORT])
        if localnet is None:
            continue
        for elsewhere in _other_places(network, journey, step):
            for number, boxes in cases(step.destination, elsewhere.boxes):
                address = text_of(number, ipv6=journey.sent.ipv6)
                is_of_vm = owners(network, address)
                missing = missing_routes(network, localnet) if is_of_vm else missing_place(network, address)
                sentence = f"the packets go to a physical network, but {may_be_behind(address, elsewhere.port)}"
                yield doubt(sentence, boxes, missing=missing)


def _other_places(network: ReadNetwork, journey: Journey, step: Step) -> Iterator[_Elsewhere]:
    """The other places of the destinations of a step that leads to a localnet port."""
    yield from _behind_neighbors(network, journey, step)

    _, to_named_address = within(step.destination, _INTERNET[journey.sent.ipv6], step.boxes)
    if not to_named_address:
        return
    _, to_far_address = in_networks(step.destination, _router_subnets(network, step.datapath.uuid), to_named_address)
    if to_far_address:
        far = step._replace(boxes=to_far_address)
        yield from _in_published_prefixes(network, journey, far)
        yield from _on_other_physical_networks(network, journey, far)
        yield from _in_other_zones(network, journey, far)


def _behind_neighbors(network: ReadNetwork, journey: Journey, step: Step) -> Iterator[_Elsewhere]:
    """The packets for an address that VMs of the switch may use besides their own, unless they get a copy."""
    for address, ports in further_addresses(network, step.datapath.uuid).items():
        for_address, _ = in_networks(step.destination, [address], step.boxes)
        if not for_address:
            continue
        port_numbers = exactly(network.port_number(port.name) for port in ports).ranges()
        delivered = []
        for other_step in journey.steps:
            to_these_ports, _ = within(other_step.fields[OUTPORT], port_numbers, other_step.boxes)
            delivered += to_these_ports
        yield _Elsewhere(ports[0], subtract(for_address, delivered))


def _in_published_prefixes(network: ReadNetwork, journey: Journey, step: Step) -> Iterator[_Elsewhere]:
    ipv6 = journey.sent.ipv6
    to_public_address, _ = within(step.destination, PUBLIC[ipv6].ranges(), step.boxes)
    if not to_public_address:
        return
    for prefix, port in published_prefixes(network, ipv6):
        in_prefix, _ = in_networks(step.destination, [prefix], to_public_address)
        yield _Elsewhere(port, in_prefix)


def _on_other_physical_networks(network: ReadNetwork, journey: Journey, step: Step) -> Iterator[_Elsewhere]:
    """The packets for an address that no row has, in the subnet of a tenant's VLAN that they do not pass."""
    own_segments = set(map(network.segment, network.localnets(step.datapath.uuid)))
    for switch, ports in physical_ports(network).items():
        if not own_segments.isdisjoint(map(network.segment, ports)):
            continue
        in_subnet, _ = in_networks(step.destination, tenant_subnets(network, switch), step.boxes)
        if not in_subnet:
            continue
        vips = subnets(map(parse_address, balanced(network)), ipv6=journey.sent.ipv6)
        known_addresses = exactly(own_addresses(network, switch)) | vips
        _, to_unknown_address = within(step.destination, known_addresses.ranges(), in_subnet)
        yield _Elsewhere(ports[0], subtract(to_unknown_address, _visiting(journey, switch)))


def _in_other_zones(network: ReadNetwork, journey: Journey, step: Step) -> Iterator[_Elsewhere]:
    """The packets for which their last router also has a route to another availability zone."""
    inport = network.port_at(step.fields[INPORT])
    router_port = network.peer(inport) if inport and all_remote_ports(network) else None
    if router_port is None:
        return
    router = network.datapath(router_port.datapath).northbound
    for number, boxes in cases(step.destination, step.boxes):
        if remote_ports := ports_on_route(network, router, PortAddress(number, journey.sent.ipv6, -1)):
            yield _Elsewhere(remote_ports[0], boxes)


def _routes_of_zones(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The requests for another zone that has its own way back to their sender: its gateway router, or its copy of a
    transit router.
    """
    sent = journey.sent
    for step in journey.steps:
        port = network.port_at(step.fields[OUTPORT])
        if port is None or port.kind != "remote" or replies_symmetrically(network, port):
            continue
        missing = f"that the [[zone]] behind {port.name} is symmetric"

        passes_gateway_router = any(network.kind_at(each.fields[OUTPORT]) == "l3gateway" for each in journey.steps)
        if network.localnet_at(sent.fields[INPORT]) and passes_gateway_router:
            untranslated, _ = equal(step.source, sent.source, step.boxes)
            sentence = (
                "packets from outside enter another availability zone without SNAT, so their replies may leave "
                "by another way"
            )
            yield doubt(sentence, untranslated, missing=missing)

        _, from_far_address = in_networks(step.source, _router_subnets(network, port.datapath), step.boxes)
        for router in dict.fromkeys(each.datapath for each in journey.steps):
            if router.is_router and router is not step.datapath and network.remote_ports(router.uuid):
                sentence = f"the replies may return through the transit router {called(router)}, which is not analyzed"
                yield doubt(sentence, intersect(from_far_address, _visiting(journey, router.uuid)), missing=missing)


def _routes_of_guests(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The packets for which a VM may choose another source address or another router than the engine."""
    sent = journey.sent
    if sent.ipv6 and journey.is_request:
        to_link_local, _ = in_networks(sent.destination, _LINK_LOCAL, sent.boxes)
        _, from_other_address = in_networks(sent.source, _LINK_LOCAL, to_link_local)
        sentence = "a VM sends to a link-local address from its own one; name both, as in PORT@ADDRESS"
        yield doubt(sentence, from_other_address, missing="the link-local address of the [[guest]]")

    if sent.ipv6 or journey.next_hop is None:
        return
    inport = sent.fields[INPORT]
    only_port = inport if isinstance(inport, int) else None
    for port_number, on_link, sentence in doubtful_routers(network, sent.datapath.uuid, only_port):
        from_vm, _ = equal(inport, port_number, sent.boxes)
        _, routed = within(sent.destination, on_link.ranges(), from_vm)
        yield doubt(sentence, routed, missing=f"the routes of the [[guest]] {network.port_number.names[port_number]}")


def _crossed_segments(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The packets that change segments, although their sender may use no router for them."""
    for router, step in crossings(network, journey):
        if step.fields[slot.ETH_SRC] == UNKNOWN_MAC:
            continue
        boxes = step.boxes
        if journey.sent.ipv6:
            # Only a destination in the sender's own /64 needs no router.
            boxes, _ = equal(cut(step.source, 64, 64), cut(step.destination, 64, 64), boxes)
        yield doubt(f"the path needs {router}", boxes, missing=_ONE_SEGMENT)


def _several_segments(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The packets that enter or leave a switch on a host which maps several of its segments."""
    for step in switch_outputs(journey):
        if not segment_at(network, step.fields[INPORT]) and not segment_at(network, step.fields[OUTPORT]):
            continue
        for host, boxes in cases(step.fields[HOST], step.boxes):
            localnets = segments_of(network, step.datapath.uuid, host)
            if len({l2_segment(network, port) for port in localnets}) < 2:
                continue
            chassis = network.chassis(host)
            if chassis and is_mapped(network, host, localnets[0]):
                switch = place(step.datapath)
                sentence = f"{chassis.name} maps several localnet ports of {switch}, and may use any of them"
                yield doubt(sentence, boxes, missing=_ONE_SEGMENT)


def bypassing_ovn(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The packets that a machine outside decides, because they do not enter the logical network or need not do so."""
    entry = network.port_at(journey.sent.fields[INPORT])
    if entry is None:
        return
    if entry.kind == "localnet":
        yield from _for_stated_machines(network, journey, entry)
        if journey.is_request:
            yield from _for_external_ports(network, journey, entry)
    elif journey.is_request and (node := node_of(network, entry.name)):
        sent = journey.sent
        from_node, _ = in_networks(sent.source, addresses_in(entry.addresses), sent.boxes)
        to_its_neighbors, _ = in_networks(sent.destination, addresses_in(node.router_port.addresses), from_node)
        yield doubt(f"the node sends it straight to its physical network; {_ASK_FROM_OUTSIDE}", to_its_neighbors)
    elif journey.is_request:
        yield from _forwarded_by_nodes(network, journey)


def _for_stated_machines(network: ReadNetwork, journey: Journey, entry: LogicalPort) -> Iterator[Fault]:
    """The packets from a physical network for a machine or router that the user has stated on that network."""
    addresses = []
    for address, machine in stated_machines(network).items():
        if entry in ports_of_machine(network, machine):
            addresses.append(address)
    if stated_routers(network, entry.datapath):
        addresses += map(str, external_gateways(network, entry.datapath))
    for address in addresses:
        boxes, _ = in_networks(journey.sent.destination, [address_of(address)], journey.sent.boxes)
        yield doubt(f"a machine outside has the address {address}, and may get the packets for it", boxes)


def _for_external_ports(network: ReadNetwork, journey: Journey, entry: LogicalPort) -> Iterator[Fault]:
    for port in network.ports(entry.datapath, "external"):
        addresses = exactly(own.ip for own in addresses_in(port.addresses))
        boxes, _ = within(journey.sent.destination, addresses.ranges(), journey.sent.boxes)
        yield doubt(f"{port.name} is on the physical network of its sender, so the packets do not pass OVN", boxes)


def _forwarded_by_nodes(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The requests between nodes of ovn-kubernetes that a node in the mode `local` forwards itself: those for local
    services, and those of its pods.
    """
    for step, gateway in router_ports(network, journey, INPORT):
        node = node_of(network, gateway.name)
        if node and gateway.name == node.router_port.name:
            for_services, _ = divide(step.boxes, PORT, local_services(network, node))
            fact = f"the node of {node.management.name} takes it from its physical network"
            yield doubt(f"{fact}; {_ASK_FROM_OUTSIDE}", for_services)

    for step in switch_outputs(journey):
        for number, boxes in cases(step.fields[OUTPORT], step.boxes):
            port = network.port_at(number)
            if port and (node := node_of(network, port.name)):
                other_nodes = addresses_of_other_nodes(network, node)
                for_other_nodes, _ = in_networks(journey.sent.destination, other_nodes, boxes)
                fact = f"the node of {port.name} forwards it to another node by its physical network"
                yield doubt(f"{fact}; {_ASK_FROM_OUTSIDE}", for_other_nodes)
