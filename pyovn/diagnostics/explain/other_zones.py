"""Finds the traffic whose outcome depends on another availability zone."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.diagnostics.network.addresses import PortAddress, text_of
from pyovn.diagnostics.network.routes import (
    all_remote_ports,
    ports_on_route,
)
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.network.words import called
from pyovn.diagnostics.reach.exchange import Journey
from pyovn.diagnostics.reach.routing import in_networks
from pyovn.diagnostics.reach.space import Box, intersect
from pyovn.diagnostics.reach.steps import Doubt
from pyovn.diagnostics.reach.values import HOST, INPORT, OUTPORT, cases, equal
from pyovn.diagnostics.reach.walk import Step
from pyovn.packet import slot
from pyovn.schemas.sb_settings import ChassisConfig

_BETWEEN_ZONES = ChassisConfig.is_interconn, ChassisConfig.is_remote


def doubtful_zones(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The packets that may not get to another availability zone, or whose replies may take another way."""
    of_requests = _past_other_zones, _untranslated_for_other_zones, _back_through_transit_router
    for find in (*(of_requests if journey.is_request else ()), _not_interconnected):
        yield from find(network, journey)


def _not_interconnected(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report hosts without `ovn-is-interconn` that exchange packets with another availability zone. Only pyovn's ovn-controller gives
    them the tunnels.
    """
    steps = [each for each in journey.steps if not each.datapath.is_router and network.remote_ports(each.datapath.uuid)]
    ends = ((step, network.port_at(step.fields[at])) for step in steps for at in (INPORT, OUTPORT))
    crossing = [box for step, port in ends if port and port.kind == "remote" for box in step.boxes]
    for step in steps if crossing else ():
        for host, boxes in cases(step.fields[HOST], intersect(step.boxes, crossing)):
            if (chassis := network.chassis(host)) and not any(flag(chassis.other_config) for flag in _BETWEEN_ZONES):
                fact = f"{chassis.name} lacks external_ids:ovn-is-interconn=true"
                yield f"{fact}, without which upstream's ovn-controller makes no tunnels to other availability zones", boxes


def _past_other_zones(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report packets that a router sends to a physical network although its best route leads to another availability zone, as it does
    because of a routing policy.
    """
    ipv6 = journey.sent.ipv6
    for step in (each for each in journey.steps if not each.datapath.is_router):
        inport, outport = network.port_at(step.fields[INPORT]), network.localnet_at(step.fields[OUTPORT])
        side = network.peer(inport) if inport and outport and all_remote_ports(network) else None
        if side is None:
            continue
        router = network.datapath(side.datapath)
        for address, boxes in cases(step.fields[slot.IPV6_DST if ipv6 else slot.NW_DST], step.boxes):
            if ports_on_route(network, router.northbound, PortAddress(address, ipv6, -1)):
                fact = f"router {called(router)} has a route to another availability zone for {text_of(address, ipv6=ipv6)}"
                yield f"{fact}, but sends the packets to a physical network", boxes


def _untranslated_for_other_zones(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report packets from a physical network that a gateway router passes to another availability zone without SNAT. In ovn-kubernetes,
    their replies leave by that zone's own gateway router.
    """
    sent, entry = journey.sent, network.localnet_at(journey.sent.fields[INPORT])
    steps = [(step, network.port_at(step.fields[OUTPORT])) for step in journey.steps] if entry else []
    if any(port and port.kind == "l3gateway" for _, port in steps):
        for step in (step for step, port in steps if port and port.kind == "remote"):
            boxes = equal(step.fields[slot.IPV6_SRC if sent.ipv6 else slot.NW_SRC], sent.source, step.boxes)[0]
            yield "packets from outside enter another availability zone without SNAT, so their replies may leave by another way", boxes


def _back_through_transit_router(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """Report packets that cross a transit router and then leave for another availability zone by a switch, as on ovn-kubernetes' layer 2
    networks. That zone's copy of the router forwards their replies.
    """
    exits = ((step, network.port_at(step.fields[OUTPORT])) for step in journey.steps if not step.datapath.is_router)
    leaving = [box for step, port in exits if port and port.kind == "remote" for box in _from_other_subnets(network, journey, step)]
    for step in (each for each in journey.steps if leaving and each.datapath.is_router and network.remote_ports(each.datapath.uuid)):
        sentence = f"the replies may return through the transit router {called(step.datapath)}, which is not analyzed"
        yield sentence, intersect(step.boxes, leaving)


def _from_other_subnets(network: ReadNetwork, journey: Journey, step: Step) -> list[Box]:
    """The packets on a switch whose replies need a router."""
    source = step.fields[slot.IPV6_SRC if journey.sent.ipv6 else slot.NW_SRC]
    return in_networks(source, [own for _, own in network.routers(step.datapath.uuid)], step.boxes)[1]
