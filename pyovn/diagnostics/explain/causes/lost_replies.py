"""Explains a reply that finds no way back, because a NAT rule has translated its request wrongly or not at all."""

from __future__ import annotations

from pyovn.catalogue.evidence import Evidence, Row
from pyovn.core.value import replace
from pyovn.diagnostics.database.ports import LogicalPort
from pyovn.diagnostics.explain.causes.outside import applied_rule, rule_row
from pyovn.diagnostics.explain.causes.route_commands import nat_rules, network_of
from pyovn.diagnostics.explain.causes.routes import nowhere_translated
from pyovn.diagnostics.explain.packet_trace import Leg
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.network.addresses import addresses_in, is_within, parse_address
from pyovn.diagnostics.network.links import has_gateway
from pyovn.diagnostics.network.view import PHYSICAL
from pyovn.diagnostics.network.words import atom, called, nbctl
from pyovn.diagnostics.reach.values import INPORT
from pyovn.northd.pipeline import Stage


def blaming_nat(question: Question, back: Leg, cause: Evidence) -> Evidence:
    """`cause` with the NAT rule behind it, if the reply is lost on a physical network."""
    there = question.there
    is_outside = back.departed.kind in PHYSICAL if back.departed else back.port.kind in PHYSICAL and not back.next_hop
    if there is None or not is_outside or not cause.is_lost:
        return cause
    uplink = _uplink(question, there)
    found = nowhere_translated(question, there) or (_by_source(question, there, uplink) if uplink else None)
    return replace(found, sentence=f"{cause.sentence}; {found.sentence}") if found else cause


def _uplink(question: Question, leg: Leg) -> LogicalPort | None:
    """The first gateway port by which a packet leaves a router for a switch with a physical network."""
    network = question.network
    for step in leg.tables:
        side = network.port_at(step.packet[INPORT]) if not step.datapath.is_router and network.localnets(step.datapath.uuid) else None
        port = network.peer(side) if side else None
        if port and has_gateway(port):
            return port
    return None


def _by_source(question: Question, there: Leg, uplink: LogicalPort) -> Evidence | None:
    router = question.network.datapath(uplink.datapath)
    subnets = [own for own in addresses_in(uplink.addresses) if own.ipv6 == question.ipv6]
    rules = [rule for rule in nat_rules(question, router) if rule.type != "dnat" and (":" in rule.logical_ip) == question.ipv6]
    if not subnets or not rules or there.port.kind in PHYSICAL:
        return None
    applied = applied_rule(question, there, Stage.LR_OUT_SNAT)
    if applied in rules and applied and there.seen_source != there.source:
        if any(is_within(applied.external_ip, own.with_length) for own in subnets):
            return None
        fact = f"{called(router)} has given it the source {applied.external_ip}, but {uplink.name} has {subnets[0].with_length}"
        address = atom(str(subnets[0])) if applied.type == "snat" else "EXTERNAL_IP"
        return Evidence(fact, rule_row(applied, "external_ip"), (nbctl("set", "NAT", applied.uuid, f"external_ip={address}"),))
    if there.seen_source != there.source:
        return None
    fact = f"the request has left {called(router)} with its own source address"
    for rule in (rule for rule in rules if is_within(there.source, rule.logical_ip)):
        prefix = parse_address(rule.logical_ip)
        if prefix is None or rule.type == "snat" or not prefix.has_subnet:
            return None
        fact += f": the {rule.type} rule for {rule.logical_ip} is ignored, because only snat accepts a subnet"
        return Evidence(fact, rule_row(rule, "type"), (nbctl("set", "NAT", rule.uuid, "type=snat"),))
    remedy = nbctl("lr-nat-add", question.record(router), "snat", subnets[0], network_of(question, there.source) or there.source)
    return Evidence(
        f"{fact}, which none of its NAT rules covers", Row("Logical_Router", called(router), "nat", router.northbound), (remedy,)
    )
