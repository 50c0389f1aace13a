"""Finds the requests that a host may answer, because it shares its address with a gateway router, as a node of
ovn-kubernetes does.

The flows of the host's provider bridge, which are in no database, decide whether the host or the router gets a packet.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fault, doubt
from pyovn.diagnostics.engine.reach.exchange import Journey
from pyovn.diagnostics.engine.reach.space import PORT, Box, divide
from pyovn.diagnostics.engine.reach.steps import router_ports
from pyovn.diagnostics.engine.reach.values import INPORT, equal
from pyovn.diagnostics.engine.reach.walk import Step
from pyovn.diagnostics.model.endpoints.lookup import is_shared_with_host
from pyovn.diagnostics.model.endpoints.translations import node_ports
from pyovn.diagnostics.model.network.addresses import addresses_in
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.network.words import called
from pyovn.diagnostics.model.outside.gateway_bridge import local_services, node_of
from pyovn.packet import slot


def for_host(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The requests for a shared address that a router drops or routes untranslated, apart from those for NodePorts,
    with a sentence.
    """
    for step, port in router_ports(network, journey, INPORT):
        if not journey.is_request or port.kind != "l3gateway":
            continue
        for own in addresses_in(port.addresses):
            boxes = equal(step.destination, own.ip, step.boxes)[0] if own.ipv6 == journey.sent.ipv6 else []
            if (
                boxes
                and is_shared_with_host(network, str(own))
                and (boxes := _without_node_ports(network, step, boxes))
            ):
                fact = f"router {called(step.datapath)} does not serve it, but its host may share the address {own}"
                yield doubt(f"{fact}, and the databases do not show what the host accepts", boxes)


def _without_node_ports(network: ReadNetwork, step: Step, boxes: list[Box]) -> list[Box]:
    port = step.fields[slot.TP_DST]
    if isinstance(port, int):
        return [] if node_ports(network) >> port & 1 else boxes
    return divide(boxes, PORT, node_ports(network))[1]


def for_local_services(network: ReadNetwork, journey: Journey) -> Iterator[list[Box]]:
    """The requests from outside that a node passes to its management port.

    Sets of packets do not take that path; single packets do.
    """
    sent = journey.sent
    if journey.is_request and network.localnet_at(sent.fields[INPORT]):
        for step, port in router_ports(network, journey, INPORT):
            if node := node_of(network, port.name):
                yield divide(step.boxes, PORT, local_services(network, node))[0]
