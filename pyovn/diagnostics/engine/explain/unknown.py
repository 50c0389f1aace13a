"""Finds the packets of a table, or of a line of `pyovn check`, whose outcome the databases cannot decide.

`answer.py` judges one packet. This module applies the same evidence to sets of packets. For example, vm1 sends all
kinds of traffic to vm2, and the engine lets all of it pass:

    Packets    Evidence                                    Result
    tcp/22     two ACLs of one priority disagree           unknown
    tcp/80     they meet a feature that the engine lacks   the twin tries one of them
    the rest   none                                        they pass

Each unknown set gets the full answer for one of its packets, which the table shows as its example.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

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
_NEEDS_TWIN = Fault("the hosts' pipeline decides it; ask about one pair and one port")


class UnknownPackets(NamedTuple):
    boxes: list[Box]
    answer: Answer
    """The answer for one of them."""


class _Doubt(NamedTuple):
    """Evidence about some packets of a passage."""

    passage: Passage
    fault: Fault


def packets_in(unknown: Iterable[UnknownPackets]) -> list[Box]:
    return [box for each in unknown for box in each.boxes]


def undecided(network: ReadNetwork, part: Reachability, *, needs_reply: bool = True) -> list[UnknownPackets]:
    """The packets that fail in the engine, but that a machine outside OVN may forward or answer."""
    results = []
    for passage in part.passages:
        for candidates in _left_to_others(network, passage, needs_reply=needs_reply):
            boxes = to_others(subtract(as_traffic(candidates), part.answered))
            if not boxes:
                continue
            answer = _explained(network, part, passage, min(boxes), needs_reply=needs_reply)
            if not answer.certain and not answer.awaits_twin:
                results.append(UnknownPackets(boxes, answer))
    return results


def _left_to_others(network: ReadNetwork, passage: Passage, *, needs_reply: bool) -> Iterator[list[Box]]:
    """The sets of packets that leave by an unexpected port, that need not enter OVN, or that a host may answer."""
    for stray in passage.strayed:
        yield from _may_return(stray, needs_reply=needs_reply)
    for journey in passage.journeys:
        for fault in bypassing_ovn(network, journey):
            yield list(fault.packets)
    for journey in passage.journeys:
        for fault in for_host(network, journey):
            # A host is not the VM that has the same address as a VIP, so only targets without a port count.
            to_addresses, _ = divide(list(fault.packets), TARGET, passage.context.receiver.portless)
            yield to_addresses


def not_followed(network: ReadNetwork, part: Reachability) -> list[UnknownPackets]:
    """The packets that may arrive or be lost because of something that pyovn does not understand."""
    doubts = []
    for passage in part.passages:
        doubts += [_Doubt(passage, fault) for fault in _effective(not_understood(passage.context), part.arrives)]
    return _with_examples(network, part, doubts)


def reviewed(network: ReadNetwork, parts: Iterable[Reachability]) -> dict[Reachability, list[UnknownPackets]]:
    """The parts with the twin's corrections, each with the packets whose outcome stays unknown."""
    results = {}
    twins_left = MAX_TWINS
    for part in parts:
        doubts = []
        for_twin: dict[Passage, list[Box]] = {}
        for passage in part.passages:
            for fault in _reasons(network, passage):
                if fault.fate is Fate.UNMODELLED:
                    for_twin.setdefault(passage, []).extend(fault.packets)
                else:
                    doubts.append(_Doubt(passage, fault))
        unknown = _with_examples(network, part, doubts) + undecided(network, part)

        for passage, boxes in for_twin.items():
            for box in _alike(passage, subtract(tidy(boxes), packets_in(unknown))):
                answer = _explained(network, part, passage, box, may_use_twin=twins_left > 0)
                twins_left -= 1
                if answer.certain and answer.reached == bool(intersect([box], passage.answered)):
                    continue
                # An answer that contradicts the engine stands only for one pair and one kind of traffic.
                if answer.certain and _is_one_packet(box):
                    part = part.corrected([box], []) if answer.reached else part.corrected([], [box])
                else:
                    example = undecided_by(answer, _NEEDS_TWIN) if answer.reached else answer
                    unknown.append(UnknownPackets([box], example))
        results[part] = unknown
    return results


def _is_one_packet(box: Box) -> bool:
    return is_one_kind((box,)) and box[SENDER].bit_count() == box[TARGET].bit_count() == 1


def _alike(passage: Passage, boxes: list[Box]) -> Iterator[Box]:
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


def _with_examples(network: ReadNetwork, part: Reachability, doubts: list[_Doubt]) -> list[UnknownPackets]:
    """One set for each statement of the doubts, because many passages can repeat it."""
    by_statement: dict[str, UnknownPackets] = {}
    for passage, fault in doubts:
        if fault.sentence not in by_statement:
            example = _explained(network, part, passage, min(fault.packets))
            by_statement[fault.sentence] = UnknownPackets([], undecided_by(example, fault))
        by_statement[fault.sentence].boxes.extend(fault.packets)
    return [UnknownPackets(tidy(boxes), answer) for boxes, answer in by_statement.values()]


def _reasons(network: ReadNetwork, passage: Passage) -> Iterator[Fault]:
    reasons = list(not_understood(passage.context))
    for journey in passage.journeys:
        for duplicate, boxes in duplicates_on(network, journey):
            reasons.append(replace(duplicate.faults[0], fate=Fate.UNKNOWN, packets=tuple(boxes)))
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
        leaves_a_no = verdict_after([reason], NO).certain
        if leaves_a_no:
            boxes = intersect(boxes, passing)
        if boxes := to_others(boxes):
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
            _, to_forward = owned(context, port, packets.copy(boxes))
            yield subtract(to_forward, _for_other_backends(stray))


def _for_other_backends(stray: Stray) -> list[Box]:
    """The requests for a VIP of a VM that a load balancer has given to another backend."""
    context, sent, left = stray
    if context.answering or not isinstance(left.destination, int):
        return []
    backend = text_of(left.destination, ipv6=left.ipv6)
    other_vms = 0
    for number, member in context.receiver.members.items():
        if member.port and backend not in ips_of(member.port):
            other_vms |= 1 << number
    _, translated = equal(left.destination, sent.destination, left.boxes)
    for_other_vms, _ = divide(translated, context.receiver.dimension, other_vms)
    return for_other_vms


def _explained(
    network: ReadNetwork,
    part: Reachability,
    passage: Passage,
    box: Box,
    *,
    needs_reply: bool = True,
    may_use_twin: bool = False,
) -> Answer:
    """The full answer for one packet of a set, with the addresses that it has in a passage."""
    sender = next(each for each in members(box[SENDER]) if 1 << each != box[TARGET])
    target = next(iter(members(box[TARGET] & ~(1 << sender))))
    question = Question(
        network, *part.ends(passage, sender, target), kind_of(box), passage.context.on_hosts, needs_reply=needs_reply
    )
    return explain(question if may_use_twin else replace(question, pipeline="never"))


def is_stranger(network: ReadNetwork, end: End) -> bool:
    """Whether an endpoint is an address that no port, router, NAT rule or load balancer has."""
    if end.port or end.key == INTERNET.key or network.port(end.key):
        return False
    if end.key in (*balanced(network), *external_addresses(network)):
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
