"""Lists the facts about the outside that delivered packets have used.

`depends` prints them, and `--check` compares them.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.diagnostics.engine.reach.exchange import Sending
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.space import TARGET, Box, divide
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT, Bits, cases
from pyovn.diagnostics.engine.reach.walk import WalkContext
from pyovn.diagnostics.model.endpoints.lookup import ips_of
from pyovn.diagnostics.model.network.addresses import text_of
from pyovn.diagnostics.model.network.view import OUTWARD
from pyovn.diagnostics.model.network.words import place
from pyovn.diagnostics.model.outside.facts import Fact, FactKind, machine_behind, route_inward

type UsedFact = tuple[Fact, list[Box]]


def used_facts(sending: Sending, arrival: PacketSet) -> Iterator[UsedFact]:
    """The facts on which one arrival of a sending rests, each with its packets."""
    assert sending.walk is not None
    context = sending.walk.context
    yield from _of_sender(context, sending, arrival.boxes)
    for hop, name in arrival.assumed:
        if port := context.network.port(name):
            for address, boxes in _addresses(arrival, hop, arrival.boxes):
                yield machine_behind(context.network, address, port), boxes
    yield from ((fact, arrival.boxes) for fact in arrival.facts)
    if not context.answering and not arrival.is_echo_reply:
        yield from _of_receiver(context, sending.packets, arrival)


def _addresses(packets: PacketSet, field: Bits, boxes: list[Box]) -> Iterator[tuple[str, list[Box]]]:
    return ((text_of(number, ipv6=packets.ipv6), some) for number, some in cases(field, boxes))


def _of_sender(context: WalkContext, sending: Sending, boxes: list[Box]) -> Iterator[UsedFact]:
    network = context.network
    sent = sending.packets
    hop = sending.next_hop
    port = network.port_at(sent.fields[INPORT])
    router = text_of(hop, ipv6=sent.ipv6) if isinstance(hop, int) and hop != sent.destination else ""
    if port is None or port.kind not in OUTWARD:
        if router:
            sentence = (
                f"a route of the VMs of {place(sent.datapath)} via {router}, although their subnet has another router"
            )
            is_known = not sending.is_guessed
            yield (
                Fact(FactKind.GUEST_ROUTE, (sent.datapath.name, router), sentence, is_known, is_implied=is_known),
                boxes,
            )
        return
    if not context.answering:
        for address, some in _addresses(sent, sent.source, boxes):
            yield machine_behind(network, address, port, is_implied=True), some
    if router:
        for address, some in _addresses(sent, sent.destination, boxes):
            yield route_inward(network, address, router, port), some


def _of_receiver(context: WalkContext, sent: PacketSet, arrival: PacketSet) -> Iterator[UsedFact]:
    network = context.network
    port = context.network.port_at(arrival.fields[OUTPORT])
    if port is None:
        return
    for_addresses, _ = divide(arrival.boxes, TARGET, context.receiver.portless)
    for address, boxes in _addresses(arrival, arrival.destination, for_addresses):
        if address not in ips_of(port) and (port.kind in OUTWARD or ips_of(port)):
            fact = machine_behind(network, address, port, is_implied=arrival.destination == sent.destination)
            if port.kind == "remote" and not fact.is_implied:
                # The databases of another zone have its backends.
                fact = fact._replace(is_known=True)
            yield fact, boxes
