"""Finds the traffic whose outcome depends on a fact that the model of the outside lacks.

The engine follows the model's defaults. These functions look at the places where a path crosses the edge of the logical
network, and report the packets for which the databases suggest a second possibility. `external_router.py` does so for
the routes of physical routers.
"""

from __future__ import annotations

from collections.abc import Iterator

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
_ASK_FROM_OUTSIDE = "for the rest of the path, ask with an unused address of that network as the source"
_LINK_LOCAL = [address_of("fe80::/10")]


def _needing(sentence: str, fact: str, boxes: list[Box]) -> Fault:
    """`fact` is the entry of the model that would decide the outcome."""
    return doubt(sentence, boxes, missing=fact)


def missing_facts(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    of_requests = (_place_of_sender, _place_of_receiver, _routes_of_zones) if journey.is_request else ()
    for find in (*of_requests, _routes_of_guests, _cabling):
        yield from (each for each in find(network, journey) if each.missing)


def _place_of_sender(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    sent = journey.sent
    entry = network.localnet_at(journey.sent.fields[INPORT])
    if entry is None:
        return
    for number, boxes in cases(sent.source, within(sent.source, _INTERNET[sent.ipv6], sent.boxes)[1]):
        address = PortAddress(number, sent.ipv6, -1)
        fact = missing_place(network, str(address))
        exits = inner_exits(network, address)
        if not owners(network, str(address)) and (
            vms := [each.port for each in behind_vms(network, address) if each.is_likely]
        ):
            yield _needing(may_be_behind(str(address), vms[0]), fact, boxes)
        if all(each.port.datapath != entry.datapath for each in exits):
            for localnet, _, router in exits:
                sentence = f"{address} may send through {localnet.name} instead, where a router sends its replies"
                yield _needing(sentence, fact, intersect(boxes, _visiting(journey, router)))
        elif len(names := sorted({each.port.name for each in exits if each.is_likely})) > 1:
            leaving = [
                box for step, port in router_ports(network, journey, OUTPORT) if has_gateway(port) for box in step.boxes
            ]
            yield _needing(
                f"{address} may be behind {' or '.join(names)}, because their subnets overlap",
                fact,
                intersect(boxes, leaving),
            )


def _visiting(journey: Journey, datapath: str) -> list[Box]:
    return [box for step in journey.steps if step.datapath.uuid == datapath for box in step.boxes]


def _place_of_receiver(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The requests that leave for a physical network, although their destination may be somewhere else."""
    for step in journey.steps:
        localnet = network.localnet_at(step.fields[OUTPORT])
        if localnet is None:
            continue
        for port, boxes in _other_places(network, journey, step):
            for number, some in cases(step.destination, boxes):
                address = text_of(number, ipv6=journey.sent.ipv6)
                fact = (
                    missing_routes(network, localnet) if owners(network, address) else missing_place(network, address)
                )
                yield _needing(f"the packets go to a physical network, but {may_be_behind(address, port)}", fact, some)


def _other_places(network: ReadNetwork, journey: Journey, step: Step) -> Iterator[tuple[LogicalPort, list[Box]]]:
    """The ports behind which the destinations of a step to a localnet port may be, each with the packets that do not
    get there.
    """
    ipv6 = journey.sent.ipv6
    switch = step.datapath.uuid
    destination = step.destination
    for address, ports in further_addresses(network, switch).items():
        if boxes := in_networks(destination, [address], step.boxes)[0]:
            numbers = exactly(network.port_number(port.name) for port in ports).ranges()
            yield (
                ports[0],
                subtract(
                    boxes,
                    (box for each in journey.steps for box in within(each.fields[OUTPORT], numbers, each.boxes)[0]),
                ),
            )
    named = within(destination, _INTERNET[ipv6], step.boxes)[1]
    if not named or not (routed := in_networks(destination, [own for _, own in network.routers(switch)], named)[1]):
        return
    if public := within(destination, PUBLIC[ipv6].ranges(), routed)[0]:
        yield from (
            (port, in_networks(destination, [prefix], public)[0]) for prefix, port in published_prefixes(network, ipv6)
        )
    exits = set(map(network.segment, network.localnets(switch)))
    for other, ports in physical_ports(network).items():
        if exits.isdisjoint(map(network.segment, ports)) and (
            boxes := in_networks(destination, tenant_subnets(network, other), routed)[0]
        ):
            inside = exactly(own_addresses(network, other)) | subnets(map(parse_address, balanced(network)), ipv6=ipv6)
            yield ports[0], subtract(within(destination, inside.ranges(), boxes)[1], _visiting(journey, other))
    inport = network.port_at(step.fields[INPORT])
    if inport and all_remote_ports(network) and (side := network.peer(inport)):
        router = network.datapath(side.datapath).northbound
        for number, boxes in cases(destination, routed):
            yield from ((port, boxes) for port in ports_on_route(network, router, PortAddress(number, ipv6, -1))[:1])


def _routes_of_zones(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The requests for another zone that has its own way back to their sender: its gateway router, or its copy of a
    transit router.
    """
    sent = journey.sent
    for step in journey.steps:
        port = network.port_at(step.fields[OUTPORT])
        if port is None or port.kind != "remote" or replies_symmetrically(network, port):
            continue
        fact = f"that the [[zone]] behind {port.name} is symmetric"
        if network.localnet_at(sent.fields[INPORT]) and any(
            network.kind_at(each.fields[OUTPORT]) == "l3gateway" for each in journey.steps
        ):
            sentence = (
                "packets from outside enter another availability zone without SNAT, so their replies may leave "
                "by another way"
            )
            yield _needing(sentence, fact, equal(step.source, sent.source, step.boxes)[0])
        routed = in_networks(step.source, [own for _, own in network.routers(port.datapath)], step.boxes)[1]
        for router in dict.fromkeys(each.datapath for each in journey.steps):
            if router.is_router and router is not step.datapath and network.remote_ports(router.uuid):
                sentence = f"the replies may return through the transit router {called(router)}, which is not analyzed"
                yield _needing(sentence, fact, intersect(routed, _visiting(journey, router.uuid)))


def _routes_of_guests(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    sent = journey.sent
    inport = journey.sent.fields[INPORT]
    if sent.ipv6 and journey.is_request:
        boxes = in_networks(sent.source, _LINK_LOCAL, in_networks(sent.destination, _LINK_LOCAL, sent.boxes)[0])[1]
        sentence = "a VM sends to a link-local address from its own one; name both, as in PORT@ADDRESS"
        yield _needing(sentence, "the link-local address of the [[guest]]", boxes)
    if not sent.ipv6 and journey.next_hop is not None:
        for number, direct, sentence in doubtful_routers(
            network, sent.datapath.uuid, inport if isinstance(inport, int) else None
        ):
            boxes = within(sent.destination, direct.ranges(), equal(inport, number, sent.boxes)[0])[1]
            yield _needing(sentence, f"the routes of the [[guest]] {network.port_number.names[number]}", boxes)


def _cabling(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The packets that change segments although their sender may use no router, and those on a host that maps several
    segments.
    """
    fact = "the physical networks that form one [[segment]]"
    for router, step in crossings(network, journey):
        if step.fields[slot.ETH_SRC] != UNKNOWN_MAC:
            boxes = (
                equal(cut(step.source, 64, 64), cut(step.destination, 64, 64), step.boxes)[0]
                if journey.sent.ipv6
                else step.boxes
            )
            yield _needing(f"the path needs {router}", fact, boxes)
    for step in switch_outputs(journey):
        if not segment_at(network, step.fields[INPORT]) and not segment_at(network, step.fields[OUTPORT]):
            continue
        for host, boxes in cases(step.fields[HOST], step.boxes):
            used = segments_of(network, step.datapath.uuid, host)
            chassis = network.chassis(host) if len({l2_segment(network, port) for port in used}) > 1 else None
            if chassis and is_mapped(network, host, used[0]):
                yield _needing(
                    f"{chassis.name} maps several localnet ports of {place(step.datapath)}, and may use any of them",
                    fact,
                    boxes,
                )


def bypassing_ovn(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The packets that a machine outside decides, because they do not enter the logical network or need not do so."""
    sent = journey.sent
    entry = network.port_at(journey.sent.fields[INPORT])
    if entry is None:
        return
    if entry.kind == "localnet":
        stated = [
            address
            for address, machine in stated_machines(network).items()
            if entry in ports_of_machine(network, machine)
        ]
        if stated_routers(network, entry.datapath):
            stated += map(str, external_gateways(network, entry.datapath))
        for address in stated:
            boxes = in_networks(sent.destination, [address_of(address)], sent.boxes)[0]
            yield doubt(f"a machine outside has the address {address}, and may get the packets for it", boxes)
    if entry.kind == "localnet" and journey.is_request:
        for port in network.ports(entry.datapath, "external"):
            boxes = within(
                sent.destination, exactly(own.ip for own in addresses_in(port.addresses)).ranges(), sent.boxes
            )[0]
            yield doubt(f"{port.name} is on the physical network of its sender, so the packets do not pass OVN", boxes)
    elif journey.is_request and (node := node_of(network, entry.name)):
        own = in_networks(sent.source, addresses_in(entry.addresses), sent.boxes)[0]
        near = in_networks(sent.destination, addresses_in(node.router_port.addresses), own)[0]
        yield doubt(f"the node sends it straight to its physical network; {_ASK_FROM_OUTSIDE}", near)
    elif journey.is_request:
        yield from _forwarded_by_nodes(network, journey)


def _forwarded_by_nodes(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The requests between nodes that a node in the mode `local` forwards itself: those of its pods, and those for
    local services.
    """
    for step, gateway in router_ports(network, journey, INPORT):
        if (node := node_of(network, gateway.name)) and gateway.name == node.router_port.name:
            received = divide(step.boxes, PORT, local_services(network, node))[0]
            yield doubt(
                f"the node of {node.management.name} takes it from its physical network; {_ASK_FROM_OUTSIDE}", received
            )
    for step in switch_outputs(journey):
        for number, boxes in cases(step.fields[OUTPORT], step.boxes):
            port = network.port_at(number)
            if port and (node := node_of(network, port.name)):
                passed = in_networks(journey.sent.destination, addresses_of_other_nodes(network, node), boxes)[0]
                yield doubt(
                    f"the node of {port.name} forwards it to another node by its physical network; {_ASK_FROM_OUTSIDE}",
                    passed,
                )
