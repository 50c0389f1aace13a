"""Explains a reply that finds no way back, because a NAT rule has translated its request wrongly or not at all."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fault, Row
from pyovn.catalogue.fix import Blank, atom, nbctl
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes.outside import (
    GUESSED_SNAT,
    applied_rule,
    as_uplink_address,
    rule_row,
    without_gateway,
)
from pyovn.diagnostics.engine.explain.causes.route_commands import nat_rules, network_of
from pyovn.diagnostics.engine.explain.causes.routes import nowhere_translated
from pyovn.diagnostics.engine.explain.packet_trace import Leg
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.values import INPORT
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.addresses import (
    address_of,
    addresses_in,
    is_private,
    is_within,
    parse_address,
    text_of,
)
from pyovn.diagnostics.model.network.links import has_gateway
from pyovn.diagnostics.model.network.view import PHYSICAL
from pyovn.diagnostics.model.network.words import called
from pyovn.northd.pipeline import Stage
from pyovn.packet import slot


def blaming_nat(question: Question, back: Leg, cause: Fault) -> Fault:
    """`cause` with the NAT rule behind it, if the reply is lost on a physical network.

    The reply of a router to a ping is part of the request's trace.
    """
    there = question.there
    is_outside = back.departed.kind in PHYSICAL if back.departed else back.port.kind in PHYSICAL and not back.next_hop
    if there is None or not is_outside or not cause.is_lost:
        return cause
    uplink = _uplink(question, there)
    found = nowhere_translated(question, there) if back is not there else None
    found = found or (_by_source(question, there, uplink) if uplink else None)
    return replace(found, sentence=f"{cause.sentence}; {found.sentence}") if found else cause


def wrong_source(question: Question) -> Iterator[Fault]:
    """The fault if a request has arrived over a physical network with a source address to which its reply
    finds no way.
    """
    there = question.there
    back = question.back
    if there and back and not back.arrived and (uplink := _uplink(question, there)):
        yield from filter(None, [_by_source(question, there, uplink)])


def _uplink(question: Question, leg: Leg) -> LogicalPort | None:
    """The first port by which a packet leaves a router for a switch with a physical network, apart from its sender's
    own.
    """
    network = question.network
    for step in leg.tables:
        side = (
            network.port_at(step.packet[INPORT])
            if not step.datapath.is_router and network.localnets(step.datapath.uuid)
            else None
        )
        port = network.peer(side) if side else None
        if port and step.datapath.uuid != leg.port.datapath:
            return port
    return None


def _source_beyond(question: Question, leg: Leg, uplink: LogicalPort) -> str:
    """The source address with which a packet has left a router by this port."""
    side = question.network.peer(uplink)
    step = next(step for step in leg.tables if question.network.port_at(step.packet[INPORT]) is side)
    return text_of(step.packet[slot.IPV6_SRC if question.ipv6 else slot.NW_SRC], ipv6=question.ipv6)


def _by_source(question: Question, there: Leg, uplink: LogicalPort) -> Fault | None:
    router = question.network.datapath(uplink.datapath)
    subnets = [own for own in addresses_in(uplink.addresses) if own.ipv6 == question.ipv6]
    rules = [
        rule
        for rule in nat_rules(question, router)
        if rule.type != "dnat" and (":" in rule.logical_ip) == question.ipv6
    ]
    if not subnets or there.port.kind in PHYSICAL or not (rules or is_private(there.source)):
        return None
    applied = applied_rule(question, there, Stage.LR_OUT_SNAT)
    seen = _source_beyond(question, there, uplink)
    if applied in rules and applied and seen != there.source:
        if any(own.covers(address_of(seen)) for own in subnets):
            return None
        fact = (
            f"{called(router)} has given it the source {applied.external_ip}, but {uplink.name} has "
            f"{subnets[0].with_length}"
        )
        address = atom(as_uplink_address(subnets[0])) if applied.type == "snat" else Blank("EXTERNAL_IP")
        return Fault(
            fact, rule_row(applied, "external_ip"), (nbctl("set", "NAT", applied.uuid, "external_ip=" + address),)
        )
    if seen != there.source:
        return None
    fact = f"the request has left {called(router)} with its own source address"
    for rule in (rule for rule in rules if is_within(there.source, rule.logical_ip)):
        if not has_gateway(uplink):
            side = question.network.peer(uplink)
            return (
                without_gateway(question, router.uuid, side.datapath, f"{fact}: it has a {rule.type} rule for it")
                if side
                else None
            )
        prefix = parse_address(rule.logical_ip)
        if prefix is None or rule.type == "snat" or not prefix.has_subnet:
            return None
        fact += f": the {rule.type} rule for {rule.logical_ip} is ignored, because only snat accepts a subnet"
        return Fault(fact, rule_row(rule, "type"), (nbctl("set", "NAT", rule.uuid, "type=" + GUESSED_SNAT),))
    if not has_gateway(uplink):
        return None
    remedy = nbctl(
        "lr-nat-add",
        question.record(router),
        "snat",
        as_uplink_address(subnets[0]),
        network_of(question, there.source) or there.source,
    )
    return Fault(
        f"{fact}, which none of its NAT rules covers",
        Row("Logical_Router", called(router), "nat", router.northbound),
        (remedy,),
    )
