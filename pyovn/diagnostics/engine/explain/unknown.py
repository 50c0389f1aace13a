"""Finds the packets whose outcome the databases cannot decide, for example because they leave OVN or use a duplicate
address.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TypeAlias

from pyovn.catalogue.fault import Fate, Fault, doubt
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.answer import explain, is_one_kind
from pyovn.diagnostics.engine.explain.causes.outside import snat_without_gateway
from pyovn.diagnostics.engine.explain.doubts import reasons_to_doubt
from pyovn.diagnostics.engine.explain.external_router import routed_back
from pyovn.diagnostics.engine.explain.missing_facts import bypassing_ovn
from pyovn.diagnostics.engine.explain.question import Question, kind_of
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.engine.explain.shared_address import for_host, for_local_services
from pyovn.diagnostics.engine.explain.survey import Reachability
from pyovn.diagnostics.engine.explain.verdict import NO, undecided_by, verdict_after
from pyovn.diagnostics.engine.reach.exchange import Stray
from pyovn.diagnostics.engine.reach.neighbors import owned
from pyovn.diagnostics.engine.reach.passage import Passage
from pyovn.diagnostics.engine.reach.space import (
    SENDER,
    TARGET,
    Box,
    divide,
    intersect,
    members,
    subtract,
    tidy,
    to_others,
)
from pyovn.diagnostics.engine.reach.traffic import as_traffic
from pyovn.diagnostics.engine.reach.values import OUTPORT, cases, equal
from pyovn.diagnostics.engine.undecided.duplicates import duplicates_on
from pyovn.diagnostics.engine.undecided.not_understood import not_understood
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, End, ips_of
from pyovn.diagnostics.model.endpoints.translations import balanced, external_addresses
from pyovn.diagnostics.model.network.addresses import address_of, is_private, text_of
from pyovn.diagnostics.model.network.view import OUTWARD, PHYSICAL, ReadNetwork
from pyovn.diagnostics.model.network.words import called

MAX_TWINS = 12
"""The number of twins that one table or one line of a check file may run."""
Undecided: TypeAlias = list[tuple[list[Box], Answer]]
"""Sets of packets whose outcome is unknown, each with the answer for one of them."""


def undecided(network: ReadNetwork, part: Reachability, *, needs_reply: bool = True) -> Undecided:
    """The packets whose answer is *unknown* because they or their replies leave by an unexpected port, or because a
    host may answer them. Each set has an example answer.
    """
    results = []
    for passage in part.passages:
        returning = (boxes for stray in passage.strayed for boxes in _may_return(stray, needs_reply=needs_reply))
        shared = (list(each.packets) for journey in passage.journeys for each in for_host(network, journey))
        beside = (list(each.packets) for journey in passage.journeys for each in bypassing_ovn(network, journey))
        # A host is not the VM that has the same address as a VIP, so only targets without a port count.
        for boxes in (
            *returning,
            *beside,
            *(divide(boxes, TARGET, passage.context.receiver.portless)[0] for boxes in shared),
        ):
            boxes = to_others(subtract(as_traffic(boxes), part.answered))
            answer = _explained(network, part, passage, min(boxes), needs_reply=needs_reply) if boxes else None
            if answer and not answer.certain and not answer.awaits_twin:
                results.append((boxes, answer))
    return results


def not_followed(network: ReadNetwork, part: Reachability) -> Undecided:
    """The packets that may arrive or be lost because of something that pyovn does not understand."""
    reasons = [
        (passage, each)
        for passage in part.passages
        for each in _effective(not_understood(passage.context), part.arrives)
    ]
    return _unknown(network, part, reasons)


def reviewed(network: ReadNetwork, parts: Iterable[Reachability]) -> dict[Reachability, Undecided]:
    """The parts with the twin's corrections, each with the packets whose outcome stays unknown."""
    results = {}
    twins = iter(range(MAX_TWINS))
    for part in parts:
        reasons = [(passage, reason) for passage in part.passages for reason in _reasons(network, passage)]
        unknown = _unknown(
            network, part, [(passage, reason) for passage, reason in reasons if reason.fate is not Fate.UNMODELLED]
        )
        unknown += undecided(network, part)
        for passage in dict.fromkeys(passage for passage, reason in reasons if reason.fate is Fate.UNMODELLED):
            boxes = tidy(
                [
                    box
                    for each, reason in reasons
                    if each is passage and reason.fate is Fate.UNMODELLED
                    for box in reason.packets
                ]
            )
            for box in _classes(passage, subtract(boxes, (box for some, _ in unknown for box in some))):
                answer = _explained(network, part, passage, box, may_use_twin=next(twins, None) is not None)
                part = _settled(part, passage, box, answer, unknown)
        results[part] = unknown
    return results


def _classes(passage: Passage, boxes: list[Box]) -> Iterator[Box]:
    """Split packets into sets that one packet can stand for: they have the same outcome in the engine, and the same
    hosts.
    """
    sender = passage.context.sender
    receiver = passage.context.receiver
    for same_outcome in (intersect(boxes, passage.answered), subtract(boxes, passage.answered)):
        for _, from_host in cases(sender.host, tidy(same_outcome)):
            to_addresses, to_ports = divide(from_host, TARGET, receiver.portless | receiver.external)
            for _, alike in (*cases(receiver.ip, to_addresses), *cases(receiver.host, to_ports)):
                yield from to_others(alike)


def _settled(part: Reachability, passage: Passage, box: Box, answer: Answer, unknown: Undecided) -> Reachability:
    """Apply the answer for one packet to its set.

    If it contradicts the engine, it stands only for one pair and one kind of traffic.
    """
    if answer.certain and answer.reached == bool(intersect([box], passage.answered)):
        return part
    if answer.certain and is_one_kind((box,)) and box[SENDER].bit_count() == box[TARGET].bit_count() == 1:
        return part.corrected([box], []) if answer.reached else part.corrected([], [box])
    if answer.reached:
        answer = undecided_by(answer, Fault("the hosts' pipeline decides it; ask about one pair and one port"))
    unknown.append(([box], answer))
    return part


def _unknown(network: ReadNetwork, part: Reachability, reasons: list[tuple[Passage, Fault]]) -> Undecided:
    by_sentence: dict[str, tuple[list[Box], Answer]] = {}
    for passage, reason in reasons:
        if reason.sentence not in by_sentence:
            by_sentence[reason.sentence] = (
                [],
                undecided_by(_explained(network, part, passage, min(reason.packets)), reason),
            )
        by_sentence[reason.sentence][0].extend(reason.packets)
    return [(tidy(boxes), answer) for boxes, answer in by_sentence.values()]


def _reasons(network: ReadNetwork, passage: Passage) -> Iterator[Fault]:
    reasons = list(not_understood(passage.context))
    for journey in passage.journeys:
        reasons += (
            replace(each.faults[0], fate=Fate.UNKNOWN, packets=tuple(boxes))
            for each, boxes in duplicates_on(network, journey)
        )
        reasons += reasons_to_doubt(network, journey)
        reasons += (doubt("", boxes, fate=Fate.UNMODELLED) for boxes in for_local_services(network, journey))
    for arrival in passage.arrivals:
        for router, boxes in snat_without_gateway(network, passage.context.sender.ip, arrival):
            sentence = (
                f"only an external route can bring replies back: {called(router)} has a snat rule, but no "
                "gateway chassis"
            )
            reasons.append(doubt(sentence, boxes, fate=Fate.AT_RISK))
    return _effective(reasons, passage.answered)


def _effective(reasons: Iterable[Fault], passing: list[Box]) -> Iterator[Fault]:
    """Each reason with only those packets whose verdict it changes.

    `passing` has the packets for which the engine says *yes*.
    """
    for reason in reasons:
        boxes = as_traffic(reason.packets)
        if boxes := to_others(intersect(boxes, passing) if verdict_after([reason], NO).certain else boxes):
            yield replace(reason, packets=tuple(boxes))


def _may_return(stray: Stray, *, needs_reply: bool) -> Iterator[list[Box]]:
    """For each output port, the packets that might still be forwarded to their receiver: by the VM behind that port, or
    by a physical network.
    """
    context, _, packets = stray
    network = context.network
    for number, boxes in cases(packets.fields[OUTPORT], packets.boxes):
        port = network.port_at(number)
        if port is not None and port.kind in PHYSICAL:
            yield routed_back(stray._replace(left=packets.copy(boxes)), needs_reply=needs_reply).possible
        elif port is not None:
            yield subtract(owned(context, port, packets.copy(boxes))[1], _for_other_backends(stray))


def _for_other_backends(stray: Stray) -> list[Box]:
    """The requests for a VIP of a VM that a load balancer has given to another backend."""
    context, sent, left = stray
    if context.answering or not isinstance(left.destination, int):
        return []
    backend = text_of(left.destination, ipv6=left.ipv6)
    receiver = context.receiver
    others = sum(
        1 << at for at, member in receiver.members.items() if member.port and backend not in ips_of(member.port)
    )
    return divide(equal(left.destination, sent.destination, left.boxes)[1], receiver.dimension, others)[0]


def _explained(
    network: ReadNetwork,
    part: Reachability,
    passage: Passage,
    box: Box,
    *,
    needs_reply: bool = True,
    may_use_twin: bool = False,
) -> Answer:
    sender = next(each for each in members(box[SENDER]) if 1 << each != box[TARGET])
    target = next(iter(members(box[TARGET] & ~(1 << sender))))
    question = Question(
        network, *part.ends(passage, sender, target), kind_of(box), passage.context.on_hosts, needs_reply=needs_reply
    )
    return explain(question if may_use_twin else replace(question, pipeline="never"))


def is_stranger(network: ReadNetwork, end: End) -> bool:
    """Whether an endpoint is an address that no port, router, NAT rule or load balancer has."""
    if (
        end.port
        or end.key == INTERNET.key
        or network.port(end.key)
        or end.key in (*balanced(network), *external_addresses(network))
    ):
        return False
    return not any(str(own) == end.key for switch in network.switches() for _, own in network.routers(switch.uuid))


def may_be_outside(network: ReadNetwork, address: str) -> bool:
    """Whether a machine outside OVN may have this address.

    An address in a router's subnet may be outside if that logical switch leads outside. Any other address may be
    outside if it is public, or if any logical switch leads outside.
    """
    parsed = address_of(address)
    switches = [each.uuid for each in network.switches()]
    own_switches = [each for each in switches if any(own.covers(parsed) for _, own in network.routers(each))]
    if not own_switches and not is_private(address):
        return True
    return any(port.kind in OUTWARD for each in own_switches or switches for port in network.ports(each))
