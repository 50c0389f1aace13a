"""Explains a reply that finds no way back, because a NAT rule has translated its request wrongly or not at all.

For example, r1's snat rule covers 10.0.1.0/24, and a VM with 10.0.2.2 sends to a machine on the provider network. The
request arrives with its private source, and the reply is lost outside. The cause is the missing rule.
"""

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
    PortAddress,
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
from pyovn.schemas import nb


def blaming_nat(question: Question, back: Leg, cause: Fault) -> Fault:
    """`cause` with the NAT rule behind it, if the reply is lost on a physical network.

    The reply of a router to a ping is part of the request's trace, which is then passed as `back`.
    """
    there = question.there
    if there is None or not cause.is_lost or not _is_lost_outside(back):
        return cause
    fault = nowhere_translated(question, there) if back is not there else None
    fault = fault or _wrong_snat(question, there)
    return replace(fault, sentence=f"{cause.sentence}; {fault.sentence}") if fault else cause


def _is_lost_outside(leg: Leg) -> bool:
    """Whether a packet has left for a physical network, or finds no route from there."""
    if leg.departed:
        return leg.departed.kind in PHYSICAL
    return leg.port.kind in PHYSICAL and not leg.next_hop


def wrong_source(question: Question) -> Iterator[Fault]:
    """The fault if a request has arrived over a physical network with a source address to which its reply
    finds no way.
    """
    there = question.there
    back = question.back
    if there and back and not back.arrived and (fault := _wrong_snat(question, there)):
        yield fault


def _uplink(question: Question, leg: Leg) -> LogicalPort | None:
    """The first port by which a packet leaves a router for a switch with a physical network, apart from its sender's
    own.
    """
    network = question.network
    for step in leg.tables:
        switch = step.datapath
        if switch.is_router or switch.uuid == leg.port.datapath or not network.localnets(switch.uuid):
            continue
        side = network.port_at(step.packet[INPORT])
        if side and (port := network.peer(side)):
            return port
    return None


def _source_beyond(question: Question, leg: Leg, uplink: LogicalPort) -> str:
    """The source address with which a packet has left a router by this port."""
    side = question.network.peer(uplink)
    step = next(step for step in leg.tables if question.network.port_at(step.packet[INPORT]) is side)
    return text_of(step.packet[slot.IPV6_SRC if question.ipv6 else slot.NW_SRC], ipv6=question.ipv6)


def _wrong_snat(question: Question, there: Leg) -> Fault | None:
    """The fault if a request has left a router for a physical network with a source that is not on that network."""
    uplink = _uplink(question, there)
    if uplink is None or there.port.kind in PHYSICAL:
        return None
    router = question.network.datapath(uplink.datapath)
    subnets = [own for own in addresses_in(uplink.addresses) if own.ipv6 == question.ipv6]
    of_family = [rule for rule in nat_rules(question, router) if (":" in rule.logical_ip) == question.ipv6]
    rules = [rule for rule in of_family if rule.type != "dnat"]
    if not subnets or not (rules or is_private(there.source)):
        return None

    source = _source_beyond(question, there, uplink)
    if source == there.source:
        return _untranslated(question, there, uplink, rules, subnets[0])
    applied = applied_rule(question, there, Stage.LR_OUT_SNAT)
    if applied is None or applied not in rules or any(own.covers(address_of(source)) for own in subnets):
        return None
    fact = f"{called(router)} has given it the source {applied.external_ip}, but {uplink.name} has"
    address = atom(as_uplink_address(subnets[0])) if applied.type == "snat" else Blank("EXTERNAL_IP")
    remedy = nbctl("set", "NAT", applied.uuid, "external_ip=" + address)
    return Fault(f"{fact} {subnets[0].with_length}", rule_row(applied, "external_ip"), (remedy,))


def _untranslated(
    question: Question, there: Leg, uplink: LogicalPort, rules: list[nb.NAT], uplink_address: PortAddress
) -> Fault | None:
    """The reason why none of a router's `rules` has translated the source of a request."""
    router = question.network.datapath(uplink.datapath)
    fact = f"the request has left {called(router)} with its own source address"
    rule = next((rule for rule in rules if is_within(there.source, rule.logical_ip)), None)
    if not has_gateway(uplink):
        side = question.network.peer(uplink)
        if rule is None or side is None:
            return None
        return without_gateway(question, router.uuid, side.datapath, f"{fact}: it has a {rule.type} rule for it")

    if rule:
        prefix = parse_address(rule.logical_ip)
        if prefix is None or rule.type == "snat" or not prefix.has_subnet:
            return None
        fact += f": the {rule.type} rule for {rule.logical_ip} is ignored, because only snat accepts a subnet"
        return Fault(fact, rule_row(rule, "type"), (nbctl("set", "NAT", rule.uuid, "type=" + GUESSED_SNAT),))

    logical_ip = network_of(question, there.source) or there.source
    remedy = nbctl("lr-nat-add", question.record(router), "snat", as_uplink_address(uplink_address), logical_ip)
    row = Row("Logical_Router", called(router), "nat", router.northbound)
    return Fault(f"{fact}, which none of its NAT rules covers", row, (remedy,))
