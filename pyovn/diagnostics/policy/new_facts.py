"""Compares the facts about the outside that some traffic uses before and after a change."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from itertools import chain

from pyovn.diagnostics.explain.dhcp import without_lease
from pyovn.diagnostics.explain.survey import Reachability
from pyovn.diagnostics.network.fetch import present
from pyovn.diagnostics.network.view import OUTWARD, ReadNetwork
from pyovn.diagnostics.network.words import place
from pyovn.diagnostics.outside.facts import Fact, FactKind
from pyovn.diagnostics.outside.guests import advertised
from pyovn.diagnostics.outside.segments import ports_on_segment
from pyovn.diagnostics.reach.space import intersect, to_others
from pyovn.diagnostics.reach.used_facts import UsedFact
from pyovn.diagnostics.reach.values import INPORT
from pyovn.diagnostics.trace.network import LogicalPort

_FOR_EACH_VM = (FactKind.ROUTE, FactKind.ZONE_ROUTE, FactKind.STATIC_ADDRESS)
"""The kinds of facts that every new member of a group brings with it. They count only for traffic that passes before the change."""


def new_facts(
    networks: Sequence[ReadNetwork], before: list[Reachability], after: list[Reachability], up: Collection[str]
) -> Iterator[Fact]:
    """The assumptions that only the network after a change needs. A fact that the traffic uses today is true, or it would not pass.

    `up` has the names of the ports that are up, if the networks lack the hosts' state.
    """
    old, new = networks
    true = {fact.key for part in before for fact, _ in _facts(old, old, part, up)}
    passing = [box for part in before for box in part.answered]
    has_backends = any(kind is FactKind.LISTENER for kind, _ in true)
    for part in after:
        for fact, boxes in _facts(new, old, part, up):
            if fact.is_known or fact.key in true or (fact.kind is FactKind.LISTENER and not has_backends):
                continue
            boxes = intersect(boxes, passing) if fact.kind in _FOR_EACH_VM else boxes
            if to_others(part.without_node_ports(intersect(boxes, part.answered))):
                yield fact
    kept = set(map(new.segment, _localnets(new, after)))
    for port in _localnets(old, before):
        if len(old.localnets(port.datapath)) > 1 and old.segment(port) not in kept:
            yield Fact(FactKind.SEGMENT, port.name, f"other segments to replace the physical network and VLAN of {port.name}")


def _localnets(network: ReadNetwork, parts: list[Reachability]) -> Iterator[LogicalPort]:
    """The localnet ports that carry unicast packets of the traffic."""
    working = [passage for part in parts for passage in part.passages if passage.answered]
    for sending in chain(*(passage.sendings for passage in working)):
        for arrival in sending.arrivals:
            ports = [network.localnet_at(sending.packets.fields[INPORT]), *(network.port(name) for _, name in arrival.assumed)]
            ports += [port for fact in arrival.facts if fact.segment for port in ports_on_segment(network, fact.segment)]
            yield from (port for port in ports if port and port.kind == "localnet" and "unknown" in port.addresses)


def _facts(network: ReadNetwork, today: ReadNetwork, part: Reachability, up: Collection[str]) -> Iterator[UsedFact]:
    """The facts of the packets' paths, and those about the VMs at their ends."""
    yield from part.facts()
    ports = {end.port for end in (*part.senders.values(), *part.targets.values()) if end.port}
    for (name, _, l4_port), boxes in part.landings():
        port, guest = network.port(name), network.guests.get(name)
        if l4_port:
            ports.update(present(port))
            yield Fact(FactKind.LISTENER, l4_port, f"{name} to listen on port {l4_port}", bool(guest and l4_port in guest.listens)), boxes
        if up and port and not port.kind:
            yield Fact(FactKind.RUNNING, name, f"{name}, whose port is not up", name in up), boxes
    for name in sorted(without_lease(network, ports)):
        yield Fact(FactKind.STATIC_ADDRESS, name, f"a static address in {name}, which would get no DHCP reply"), part.answered
    for passage in part.passages:
        for sending in passage.sendings:
            if sending.arrivals:
                sent, switch = sending.packets, sending.packets.datapath
                is_routed = sent.ipv6 and sending.next_hop != sent.destination and network.kind_at(sent.fields[INPORT]) not in OUTWARD
                if is_routed and advertised(today, switch.uuid) not in (set(), advertised(network, switch.uuid)):
                    sentence = f"the VMs of {place(switch)} to work with other router advertisements, or none"
                    yield Fact(FactKind.ADVERTISEMENTS, switch.uuid, sentence), part.answered
