"""Finds the packets whose outcome the databases cannot decide, for example because they leave OVN or use a duplicate address."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.core.value import replace
from pyovn.diagnostics.checks.duplicates import duplicates_on
from pyovn.diagnostics.explain.answer import explain
from pyovn.diagnostics.explain.causes.outside import snat_without_gateway
from pyovn.diagnostics.explain.external_router import failing_anyway, routed_back
from pyovn.diagnostics.explain.physical_machines import beside_external_ports
from pyovn.diagnostics.explain.question import Question, kind_of
from pyovn.diagnostics.explain.result import Answer
from pyovn.diagnostics.explain.shared_address import for_host
from pyovn.diagnostics.explain.survey import Reachability
from pyovn.diagnostics.explain.unverified import unverified_features
from pyovn.diagnostics.network.addresses import PRIVATE, PortAddress, parse_address, text_of
from pyovn.diagnostics.network.endpoints import INTERNET, End, ips_of
from pyovn.diagnostics.network.translations import balanced, external_addresses
from pyovn.diagnostics.network.view import OUTWARD, PHYSICAL, ReadNetwork
from pyovn.diagnostics.reach.exchange import Stray
from pyovn.diagnostics.reach.neighbors import owned
from pyovn.diagnostics.reach.passage import Passage
from pyovn.diagnostics.reach.space import SENDER, TARGET, Box, divide, intersect, members, subtract, tidy, to_others
from pyovn.diagnostics.reach.steps import Doubt
from pyovn.diagnostics.reach.traffic import as_traffic
from pyovn.diagnostics.reach.values import OUTPORT, cases, equal


def undecided(network: ReadNetwork, part: Reachability, *, needs_reply: bool = True) -> list[tuple[list[Box], Answer]]:
    """The packets whose answer is *unknown* because they or their replies leave by an unexpected port, or because a host may answer
    them. Each set has an example answer.
    """
    results = []
    for passage in part.passages:
        returning = (boxes for stray in passage.strayed for boxes in _may_return(stray, needs_reply=needs_reply))
        shared = (boxes for journey in passage.journeys for _, boxes in for_host(network, journey))
        beside = (boxes for journey in passage.journeys if journey.is_request for _, boxes in beside_external_ports(network, journey))
        # A host is not the VM that has the same address as a VIP, so only targets without a port count.
        for boxes in (*returning, *beside, *(divide(boxes, TARGET, passage.context.receiver.portless)[0] for boxes in shared)):
            boxes = to_others(subtract(as_traffic(boxes), part.answered))
            answer = _explained(network, part, passage, min(boxes), needs_reply=needs_reply) if boxes else None
            if answer and not answer.certain:
                results.append((boxes, answer))
    return results


def unexamined(network: ReadNetwork, part: Reachability) -> list[tuple[list[Box], Answer]]:
    """The packets that get the answer *unknown* regardless of what the logical flows do with them. Returns the packets and an example
    answer for each reason.
    """
    results = []
    for sentence, found in doubts_of(network, part).items():
        passage, boxes = found[0]
        answer = _explained(network, part, passage, min(boxes))
        notes = tuple(note for note in answer.notes if note != sentence)
        example = replace(answer, reached=False, sentence=sentence, notes=notes, certain=False)
        results.append((tidy([box for _, some in found for box in some]), example))
    return results


def doubts_of(network: ReadNetwork, part: Reachability) -> dict[str, list[tuple[Passage, list[Box]]]]:
    """The packets of `unexamined`, by the sentence that gives the reason."""
    found: dict[str, list[tuple[Passage, list[Box]]]] = {}
    for passage in part.passages:
        for sentence, boxes in _doubts(network, passage):
            if real := to_others(as_traffic(boxes)):
                found.setdefault(sentence, []).append((passage, real))
    return found


def _doubts(network: ReadNetwork, passage: Passage) -> Iterator[Doubt]:
    for journey in passage.journeys:
        yield from ((duplicate.sentence, boxes) for duplicate, boxes in duplicates_on(network, journey))
        yield from unverified_features(network, journey)
    for arrival in passage.arrivals:
        for sentence, boxes in snat_without_gateway(network, passage.context.sender.ip, arrival):
            yield sentence, intersect(as_traffic(boxes), passage.answered)


def _may_return(stray: Stray, *, needs_reply: bool) -> Iterator[list[Box]]:
    """For each output port, the packets that might still be forwarded to their receiver: by the VM behind that port, or by a physical
    network.
    """
    context, _, packets = stray
    network, receiver = context.network, context.receiver
    for number, boxes in cases(packets.fields[OUTPORT], packets.boxes):
        port = network.port_at(number)
        if port is not None and port.kind in PHYSICAL:
            yield routed_back(stray._replace(left=packets.copy(boxes))).possible
            if not needs_reply and port.kind == "localnet":
                # The analysis of forged packets follows them into every other physical network.
                continue
            beside = sum(1 << at for at, member in receiver.members.items() if member.port and network.localnets(member.port.datapath))
            boxes = divide(boxes, receiver.dimension, beside)[0]
            yield subtract(boxes, failing_anyway(stray._replace(left=packets.copy(boxes)))) if boxes and needs_reply else boxes
        elif port is not None:
            yield subtract(owned(context, port, packets.copy(boxes))[1], _for_other_backends(stray))


def _for_other_backends(stray: Stray) -> list[Box]:
    """The requests for a VIP of a VM that a load balancer has given to another backend."""
    context, sent, left = stray
    if context.answering or not isinstance(left.destination, int):
        return []
    backend, receiver = text_of(left.destination, ipv6=left.ipv6), context.receiver
    others = sum(1 << at for at, member in receiver.members.items() if member.port and backend not in ips_of(member.port))
    return divide(equal(left.destination, sent.destination, left.boxes)[1], receiver.dimension, others)[0]


def _explained(network: ReadNetwork, part: Reachability, passage: Passage, box: Box, *, needs_reply: bool = True) -> Answer:
    sender = next(each for each in members(box[SENDER]) if 1 << each != box[TARGET])
    target = next(iter(members(box[TARGET] & ~(1 << sender))))
    ends = part.ends(passage, sender, target)
    return explain(Question(network, *ends, kind_of(box), passage.context.on_hosts, needs_reply=needs_reply))


def is_stranger(network: ReadNetwork, end: End) -> bool:
    """Whether an endpoint is an address that no port, router, NAT rule or load balancer has."""
    if end.port or end.key == INTERNET.key or network.port(end.key) or end.key in (*balanced(network), *external_addresses(network)):
        return False
    return not any(str(own) == end.key for switch in network.switches() for _, own in network.routers(switch.uuid))


def may_be_outside(network: ReadNetwork, address: str) -> bool:
    """Whether a machine outside OVN may have this address.

    An address in a router's subnet may be outside if that logical switch leads outside. Any other address may be outside if it is
    public, or if any logical switch leads outside.
    """
    parsed, switches = parse_address(address), [each.uuid for each in network.switches()]
    assert parsed is not None, address
    own_switches = [each for each in switches if any(_covers(own, parsed) for _, own in network.routers(each))]
    if not own_switches and not any(_covers(private, parsed) for private in PRIVATE):
        return True
    return any(port.kind in OUTWARD for each in own_switches or switches for port in network.ports(each))


def _covers(subnet: PortAddress, address: PortAddress) -> bool:
    return subnet.ipv6 == address.ipv6 and not (subnet.ip ^ address.ip) & subnet.mask
