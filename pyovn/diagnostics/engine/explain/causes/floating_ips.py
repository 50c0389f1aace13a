"""Guesses which floating IP was meant to have an address that no row has."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import Guess, atom, nbctl
from pyovn.diagnostics.engine.explain.causes.new_links import is_meant_as_uplink
from pyovn.diagnostics.engine.explain.causes.outside import rule_row
from pyovn.diagnostics.engine.explain.causes.router_rows import covers, has_address, router_of, rules_of
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.endpoints.translations import is_inside_address
from pyovn.schemas import nb


def misplaced_floating_ips(question: Question) -> Iterator[Fault]:
    """The fault if no row has the destination, and the routers of its subnet have exactly one floating IP that cannot
    work there: it is in none of its router's subnets, or is the address of another router.
    """
    goal = question.goal
    northbound = question.northbound
    if (
        not question.is_for_bare_address
        or is_inside_address(question.network, goal)
        or (question.there and question.there.arrived)
    ):
        return
    address = goal.addresses[0]
    found = list[nb.NAT]()
    ports = northbound.where(nb.LogicalRouterPort)
    for port in (port for port in ports if covers(port, address)):
        router = router_of(question, port) if is_meant_as_uplink(question, port) else None
        if not router:
            continue
        for rule in rules_of(question, router):
            is_near = any(covers(each, rule.external_ip) for each in ports if each.uuid in router.ports)
            is_taken = any(has_address(each, rule.external_ip) for each in ports if each is not port)
            if rule.type != "snat" and (":" in rule.external_ip) == (":" in address) and (is_taken or not is_near):
                found.append(rule)
    if len(found) == 1:
        (rule,) = found
        fact = (
            f"the {rule.type} rule for {rule.external_ip} may be meant for it, because its router cannot answer "
            "for that address"
        )
        meant = Guess(address, "IP", "it is the address that was asked about")
        yield Fault(
            fact, rule_row(rule, "external_ip"), (nbctl("set", "NAT", rule.uuid, "external_ip=" + atom(meant)),)
        )
