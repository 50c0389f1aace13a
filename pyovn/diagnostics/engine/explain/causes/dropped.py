"""Maps the last table of a lost packet to the responsible northbound row."""

from __future__ import annotations

from collections.abc import Callable

from pyovn.catalogue.fault import Fault, Row
from pyovn.diagnostics.engine.explain.causes.balancing import empty_template, undefined_template, without_backend
from pyovn.diagnostics.engine.explain.causes.health_checks import taken_by_probes
from pyovn.diagnostics.engine.explain.causes.inner_vips import blaming_inner_vip
from pyovn.diagnostics.engine.explain.causes.machines import disabled
from pyovn.diagnostics.engine.explain.causes.neighbors import closed_port, no_router, unanswered, unknown
from pyovn.diagnostics.engine.explain.causes.outside import only_for_snat
from pyovn.diagnostics.engine.explain.causes.permissions import by_acl, by_port_security
from pyovn.diagnostics.engine.explain.causes.route_commands import destination_of, network_of
from pyovn.diagnostics.engine.explain.causes.routes import (
    by_policy,
    chosen_hop,
    looping,
    nowhere_translated,
    strayed,
    unresolved,
    unrouted,
)
from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.endpoints.lookup import ips_of
from pyovn.diagnostics.model.network.addresses import address_of
from pyovn.diagnostics.model.network.stages import REFUSING, Drop, drop_reason
from pyovn.diagnostics.model.network.words import called, place
from pyovn.logical.uses import match_uses
from pyovn.northd.pipeline import Stage
from pyovn.packet import slot
from pyovn.schemas import nb
from pyovn.schemas.sb_settings import PortOptions


def _by_switch(question: Question, leg: Leg, last: TraceStep) -> Fault:
    """The cause for a drop in the L2 look-up, which happens for a disabled port."""
    row = question.northbound.hinted(nb.LogicalSwitchPort, last.hint)
    cause = None
    if row and (port := question.network.port(row.name)):
        cause = next(disabled(question, port, row), None)
    return cause or _misrouted(question, leg, last) or _unexplained(question, last)


def _for_router(question: Question, leg: Leg, last: TraceStep) -> Fault:
    """The cause for a packet to the router's own address, where no service runs."""
    ports = question.network.ports(last.datapath.uuid)
    port = next((port for port in ports if leg.seen_destination in ips_of(port)), None)
    if port is None or leg is question.back:
        return only_for_snat(question, leg, last) or _unexplained(question, last)
    if cause := undefined_template(question, last, question.northbound.where(nb.LoadBalancer)):
        return cause

    name = PortOptions.distributed_port(port.options) or port.name
    fact = f"{leg.seen_destination} is {place(last.datapath)} itself, which answers only ping"
    return Fault(fact, Row("Logical_Router_Port", name, "networks"))


_EXPLAIN: dict[Drop, Callable[[Question, Leg, TraceStep], Fault]] = {
    Drop.ACL: by_acl,
    Drop.PORT_SECURITY: by_port_security,
    Drop.NO_BACKEND: without_backend,
    Drop.DISABLED_PORT: _by_switch,
    Drop.UNKNOWN_ADDRESS: unknown,
    Drop.ROUTER_PORT: closed_port,
    Drop.ROUTER_ADDRESS: _for_router,
    Drop.ROUTE: unrouted,
    Drop.POLICY: by_policy,
}
"""Maps each reason to the function that finds the responsible row."""


def dropped(question: Question, leg: Leg) -> Fault:
    """The cause for a packet that did not arrive, or whose next hop did not answer."""
    if not leg.next_hop:
        return no_router(question, leg)
    if leg.is_looping:
        return looping(question, leg)
    if cause := empty_template(question, leg):
        return cause
    last = leg.tables[-1] if leg.tables else None
    if last and (cause := taken_by_probes(question, leg, last)):
        return cause

    if leg.resolved:
        if step := _unresolved_step(leg):
            return blaming_inner_vip(question, leg, unresolved(question, leg, step))
        if leg.departed:
            return _blaming_translation(question, leg, strayed(question, leg, leg.departed))
    if last is None:
        return unanswered(question, leg)

    # If the next hop is unresolved, `last` is a table of the ARP request. Only an ACL or port security is blamed there.
    is_refused = not leg.departed and last.stage in REFUSING
    if leg.resolved or is_refused:
        reason = drop_reason(last.stage, last.match, last.actions)
        if reason:
            cause = _EXPLAIN[reason](question, leg, last)
            return _blaming_translation(question, leg, cause) if reason is Drop.ROUTE else cause
    if not leg.resolved:
        return unanswered(question, leg)
    return _misrouted(question, leg, last) or _unexplained(question, last)


def _unresolved_step(leg: Leg) -> TraceStep | None:
    """The step at which a router lacks the MAC address of its next hop."""
    for step in leg.tables:
        if step.stage == Stage.LR_IN_ARP_REQUEST and not step.packet[slot.ETH_DST]:
            return step
    return None


def _misrouted(question: Question, leg: Leg, last: TraceStep) -> Fault | None:
    """The cause that names the last route or policy, if the switch after it cannot deliver to that next hop."""
    if last.stage != Stage.LS_IN_L2_LKUP:
        return None
    last_router = next((step.datapath for step in reversed(leg.tables) if step.datapath.is_router), None)
    steps = [step for step in leg.tables if step.datapath is last_router]
    hop = chosen_hop(question, leg, steps)
    if hop is None:
        return None
    return hop.blamed(f"{place(last.datapath)} cannot deliver it to {hop.title}")


def _blaming_translation(question: Question, leg: Leg, cause: Fault) -> Fault:
    """The rule that has sent a request astray by translating it to a VIP, or to an address that is in no subnet;
    otherwise `cause`.
    """
    vip_cause = blaming_inner_vip(question, leg, cause)
    if vip_cause is cause and cause.is_lost and not network_of(question, leg.seen_destination):
        return nowhere_translated(question, leg) or cause
    return vip_cause


def _unexplained(question: Question, last: TraceStep) -> Fault:
    """The fallback cause, which names the logical flow."""
    if not last.uuid:
        return Fault(f"{place(last.datapath)} has no flow for it")
    match = match_uses(last.match)
    destinations = match.numbers("ip4.dst", "ip6.dst")
    if last.stage == Stage.LR_IN_ARP_RESOLVE and address_of(destination_of(last)).ip in destinations:
        fact = (
            f"{place(last.datapath)} drops a packet for its own address {destination_of(last)}, which it cannot "
            "translate to another"
        )
        return Fault(fact, Row("Logical_Router", called(last.datapath), "nat", last.datapath.northbound))
    source_tests = match.equalities("ip4.src")
    has_own_source = last.stage == Stage.LR_IN_IP_INPUT and len(source_tests) > 1
    if has_own_source and (port := question.northbound.hinted(nb.LogicalRouterPort, last.hint)):
        fact = (
            f"its source is the address or the broadcast address of the router port {port.name}, which has "
            f"{', '.join(port.networks)}"
        )
        return Fault(
            f"{place(last.datapath)} drops it, because {fact}",
            Row("Logical_Router_Port", port.name, "networks", port.uuid),
        )
    reason = f"{last.description} ({last.match})" if last.description else last.match
    row = Row("Logical_Flow", last.stage_name, "match", last.uuid)
    return Fault(f"{place(last.datapath)} drops it in {last.stage_name}: {reason}", row)
