"""Follows a packet and its reply, and yields the causes of their loss in the order of the path.

These decide the verdict.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.evidence import Evidence, Fate, Row
from pyovn.catalogue.fix import Blank
from pyovn.core.listing import some_of
from pyovn.core.value import replace
from pyovn.diagnostics.endpoints.lookup import INTERNET
from pyovn.diagnostics.endpoints.translations import is_inside_address
from pyovn.diagnostics.explain.causes.attachments import behind_disabled_router, unannounced_router
from pyovn.diagnostics.explain.causes.balancing import bypassed, hairpin, is_mistranslated, wrong_reply_source
from pyovn.diagnostics.explain.causes.dropped import dropped
from pyovn.diagnostics.explain.causes.hosts import host_faults
from pyovn.diagnostics.explain.causes.lost_replies import blaming_nat
from pyovn.diagnostics.explain.causes.mac_bindings import contradicted_bindings
from pyovn.diagnostics.explain.causes.machines import port_faults
from pyovn.diagnostics.explain.causes.outside import (
    answered_by_host,
    private_source,
    unknown_outside,
    untranslated,
    without_snat,
)
from pyovn.diagnostics.explain.causes.permissions import arp_blocked
from pyovn.diagnostics.explain.causes.physical_routers import former_gateway, unlike_stated_routers
from pyovn.diagnostics.explain.causes.router_rows import peer_of, sides_of
from pyovn.diagnostics.explain.causes.uplinks import answered_without_gateway, cut_off_router, disabled_owner
from pyovn.diagnostics.explain.packet_trace import Leg
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.network.liveness import doubtful_hosts
from pyovn.diagnostics.network.view import PHYSICAL
from pyovn.diagnostics.network.words import nbctl
from pyovn.diagnostics.outside.segments import physical_ports
from pyovn.diagnostics.reach.values import INPORT, OUTPORT
from pyovn.northd.pipeline import Stage
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import SwitchPortOptions


def losses(question: Question) -> Iterator[Evidence]:
    """The causes on the path of the request, at the receiver, and on the path of the reply."""
    yield from disabled_owner(question)
    yield from cut_off_router(question)
    yield from no_common_path(question)
    yield from unknown_outside(question)
    there = question.there
    if there is not None:
        if shared := list(answered_by_host(question, there)):
            yield from host_faults(question, there)
            yield from shared
            return
        yield from bypassed(question, there)
        yield from host_faults(question, there)
        if not there.arrived:
            yield from _of_lost_request(question, there)
        elif question.back is None:
            yield from wrong_reply_source(question, there)
        elif there.seen_source == there.seen_destination:
            yield hairpin(question, there)
            return
        yield from _beyond_request(question, there)
    yield from port_faults(question, there.departed if there and there.arrived else question.goal.port)
    if question.back is not None:
        yield from _of_reply(question, question.back)
    if question.later is not None and not question.later.arrived:
        yield _dropped(question, question.later)


def _of_lost_request(question: Question, there: Leg) -> Iterator[Evidence]:
    # Check the receiver's port first, because a fault there would explain why its logical switch cannot deliver.
    is_undelivered = there.tables and there.tables[-1].stage in (Stage.LS_IN_L2_LKUP, Stage.LS_IN_L2_UNKNOWN)
    is_unanswered = not there.resolved and there.next_hop == there.destination
    if is_undelivered or is_unanswered:
        yield from port_faults(question, question.goal.port or question.receiver(there))
    if is_unanswered or there.resolved:
        yield from arp_blocked(question, there)
    yield from untranslated(question, there)
    cause = _dropped(question, there)
    yield blaming_nat(question, there, cause) if there.is_answered_by_router else cause


def _beyond_request(question: Question, there: Leg) -> Iterator[Evidence]:
    """The causes for a request that the logical flows deliver, but that cannot be answered."""
    yield from answered_without_gateway(question, there)
    yield from private_source(question, there)
    yield from without_snat(question, there)
    yield from unannounced_router(question, there)
    yield from _outside(question, there)


def _of_reply(question: Question, back: Leg) -> Iterator[Evidence]:
    yield from host_faults(question, back)
    # Check the reply's source address even if the reply was dropped at the requester's port: stateful ACLs there drop a
    # reply from another address, as the VM itself would.
    is_home = back.resolved and question.network.port_at(back.tables[-1].packet[OUTPORT]) is question.entry
    is_translated = is_mistranslated(question)
    is_refused = is_home and back.tables[-1].stage in (Stage.LS_OUT_ACL_EVAL, Stage.LS_OUT_ACL_ACTION)
    sources = list(wrong_reply_source(question, back)) if back.arrived or is_translated or is_refused else []
    drops = [] if back.arrived else [blaming_nat(question, back, _dropped(question, back))]
    # A missing route comes first, because it may be the reason why the reply has passed a NAT rule.
    has_no_route = is_translated and (back.tables[-1].stage == Stage.LR_IN_IP_ROUTING or _has_strayed(question, back))
    yield from (*drops, *sources) if has_no_route else (*sources, *drops)
    yield from unannounced_router(question, back)
    yield from _outside(question, back)


def _has_strayed(question: Question, back: Leg) -> bool:
    """Whether a reply has left for a physical network, although its request has not passed one."""
    if back.arrived or back.departed is None or back.departed.kind not in PHYSICAL or question.there is None:
        return False
    return not any(
        question.network.localnet_at(step.packet[at]) for step in question.there.tables for at in (INPORT, OUTPORT)
    )


def _outside(question: Question, leg: Leg) -> Iterator[Evidence]:
    """The causes for a packet that leaves for a physical network as it should, but is lost there."""
    yield from former_gateway(question, leg)
    yield from unlike_stated_routers(question, leg)
    yield from contradicted_bindings(question, leg)


def _dropped(question: Question, leg: Leg) -> Evidence:
    """The cause of a drop. It is not certain on a doubtful host, because that host may still have older flows."""
    cause = dropped(question, leg)
    is_outdated = (
        question.on_hosts
        and bool(leg.tables)
        and not leg.departed
        and leg.tables[-1].host in doubtful_hosts(question.network)
    )
    return replace(cause, fate=Fate.PERHAPS_LOST) if is_outdated else cause


def no_common_path(question: Question) -> Iterator[Evidence]:
    """The causes for which no packet can be sent at all: no physical network leads to the receiver, an endpoint has no
    IP address, or the endpoints have no address family in common.
    """
    start = question.start
    goal = question.goal
    if question.entry is None:
        if goal.port:
            yield from behind_disabled_router(question, goal.port)
        for row in question.northbound.where(nb.LogicalSwitchPort, "type", "router"):
            if SwitchPortOptions.network_name in row.options:
                yield from port_faults(question, question.network.port(row.name))
        outside = "" if start == INTERNET else f"{start.name} is not a VM of this network, and "
        reason = (
            ": no connected switch has a port of type localnet"
            if goal.port or is_inside_address(question.network, goal)
            else ""
        )
        for switch in physical_ports(question.network):
            lost = [side.name for side in sides_of(question, switch) if peer_of(question, side) is None]
            reason = (
                f": {some_of(lost)} should lead to a router, but its router port does not exist" if lost else reason
            )
        yield Evidence(f"{outside}no physical network leads to {goal.name}{reason}")
    elif not start.addresses or not goal.addresses:
        yield Evidence(f"{(goal if start.addresses else start).name} has no IP address")
    elif not question.families:
        kinds = ["IPv6" if ":" in end.addresses[0] else "IPv4" for end in (start, goal)]
        fact = f"{start.name} has only an {kinds[0]} address, and {goal.name} only an {kinds[1]} one"
        port, missing = (goal.port, kinds[0]) if goal.port else (start.port, kinds[1])
        remedy = (
            (nbctl("lsp-set-addresses", port.name, f"{port.addresses[0]} " + Blank(missing.upper())),)
            if port and port.addresses
            else ()
        )
        yield Evidence(fact, Row("Logical_Switch_Port", port.name, "addresses") if port else None, remedy)
