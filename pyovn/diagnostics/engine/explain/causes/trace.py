"""Follows a packet and its reply, and yields the causes of their loss in the order of the path.

These decide the verdict.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.entries import with_further_ip
from pyovn.catalogue.fault import Fate, Fault, Row
from pyovn.catalogue.fix import Blank, nbctl
from pyovn.core.listing import some_of
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes.attachments import behind_disabled_router, unannounced_router
from pyovn.diagnostics.engine.explain.causes.balancing import bypassed, hairpin, is_mistranslated, wrong_reply_source
from pyovn.diagnostics.engine.explain.causes.dropped import dropped
from pyovn.diagnostics.engine.explain.causes.hosts import host_faults
from pyovn.diagnostics.engine.explain.causes.lost_replies import blaming_nat
from pyovn.diagnostics.engine.explain.causes.mac_bindings import contradicted_bindings
from pyovn.diagnostics.engine.explain.causes.machines import port_faults, receiver_faults
from pyovn.diagnostics.engine.explain.causes.outside import (
    answered_by_host,
    private_source,
    unknown_outside,
    untranslated,
    without_snat,
)
from pyovn.diagnostics.engine.explain.causes.permissions import arp_blocked
from pyovn.diagnostics.engine.explain.causes.physical_routers import former_gateway, unlike_stated_routers
from pyovn.diagnostics.engine.explain.causes.router_rows import peer_of, sides_of
from pyovn.diagnostics.engine.explain.causes.uplinks import answered_without_gateway, cut_off_router, disabled_owner
from pyovn.diagnostics.engine.explain.packet_trace import Leg
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.explain.stops import AT_SENDER, at_end, stopping
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, End
from pyovn.diagnostics.model.endpoints.translations import is_inside_address
from pyovn.diagnostics.model.network.addresses import macs_in
from pyovn.diagnostics.model.network.liveness import doubtful_hosts
from pyovn.diagnostics.model.network.view import PHYSICAL
from pyovn.diagnostics.model.outside.segments import physical_ports
from pyovn.northd.pipeline import Stage
from pyovn.packet.address import format_mac
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import SwitchPortOptions


def losses(question: Question) -> Iterator[Fault]:
    """The causes on the path of the request, at the receiver, and on the path of the reply."""
    yield from disabled_owner(question)
    yield from cut_off_router(question)
    yield from no_common_path(question)
    yield from stopping(AT_SENDER, unknown_outside(question))

    there = question.there
    if there is not None:
        if shared := list(answered_by_host(question, there)):
            yield from host_faults(question, there)
            yield from shared
            return
        end_of_request = at_end(question, there)
        yield from stopping(end_of_request, bypassed(question, there))
        yield from host_faults(question, there)
        if not there.arrived:
            yield from _of_lost_request(question, there)
        elif question.back is None:
            yield from wrong_reply_source(question, there)
        elif there.seen_source == there.seen_destination:
            yield replace(hairpin(question, there), stop=end_of_request)
            return
        yield from stopping(end_of_request, _beyond_request(question, there))

    receiver = there.departed if there and there.arrived else question.goal.port
    yield from receiver_faults(question, receiver)

    if question.back is not None:
        yield from _of_reply(question, question.back)
    if question.later is not None and not question.later.arrived:
        yield _drop_cause(question, question.later)


def _of_lost_request(question: Question, there: Leg) -> Iterator[Fault]:
    # Check the receiver's port first, because a fault there would explain why its logical switch cannot deliver.
    is_undelivered = there.tables and there.tables[-1].stage in (Stage.LS_IN_L2_LKUP, Stage.LS_IN_L2_UNKNOWN)
    is_unanswered = not there.resolved and there.next_hop == there.destination
    if is_undelivered or is_unanswered:
        yield from port_faults(question, question.goal.port or question.receiver(there))
    if is_unanswered or there.resolved:
        yield from arp_blocked(question, there)
    yield from untranslated(question, there)
    cause = _drop_cause(question, there)
    yield blaming_nat(question, there, cause) if there.is_answered_by_router else cause


def _beyond_request(question: Question, there: Leg) -> Iterator[Fault]:
    """The causes for a request that the logical flows deliver, but that cannot be answered."""
    yield from answered_without_gateway(question, there)
    yield from private_source(question, there)
    yield from without_snat(question, there)
    yield from unannounced_router(question, there)
    yield from _outside(question, there)


def _of_reply(question: Question, back: Leg) -> Iterator[Fault]:
    """The causes for a reply that is lost, or that comes from the wrong address."""
    yield from host_faults(question, back)

    # Check the reply's source address even if the reply was dropped at the requester's port: stateful ACLs there drop a
    # reply from another address, as the VM itself would.
    is_at_requester = back.resolved and question.network.port_at(back.tables[-1].packet[OUTPORT]) is question.entry
    is_refused = is_at_requester and back.tables[-1].stage in (Stage.LS_OUT_ACL_EVAL, Stage.LS_OUT_ACL_ACTION)
    is_translated = is_mistranslated(question)
    causes: list[Fault] = []
    if back.arrived or is_translated or is_refused:
        causes += wrong_reply_source(question, back)

    if not back.arrived:
        drop = blaming_nat(question, back, _drop_cause(question, back))
        if is_translated and (back.tables[-1].stage == Stage.LR_IN_IP_ROUTING or _has_strayed(question, back)):
            # A missing route comes first, because it may be the reason why the reply has passed a NAT rule.
            causes.insert(0, drop)
        else:
            causes.append(drop)

    yield from causes
    yield from unannounced_router(question, back)
    yield from _outside(question, back)


def _has_strayed(question: Question, back: Leg) -> bool:
    """Whether a reply has left for a physical network, although its request has not passed one."""
    if back.arrived or back.departed is None or back.departed.kind not in PHYSICAL or question.there is None:
        return False
    request_ports = (step.packet[field] for step in question.there.tables for field in (INPORT, OUTPORT))
    return not any(question.network.localnet_at(port) for port in request_ports)


def _outside(question: Question, leg: Leg) -> Iterator[Fault]:
    """The causes for a packet that leaves for a physical network as it should, but is lost there."""
    yield from former_gateway(question, leg)
    yield from unlike_stated_routers(question, leg)
    yield from contradicted_bindings(question, leg)


def _drop_cause(question: Question, leg: Leg) -> Fault:
    """The cause of a drop. It is not certain on a doubtful host, because that host may still have older flows."""
    cause = dropped(question, leg)
    is_dropped_on_host = question.on_hosts and leg.tables and not leg.departed
    if is_dropped_on_host and leg.tables[-1].host in doubtful_hosts(question.network):
        return replace(cause, fate=Fate.PERHAPS_LOST)
    return cause


def no_common_path(question: Question) -> Iterator[Fault]:
    """The causes for which no packet can be sent at all."""
    start = question.start
    goal = question.goal
    if question.entry is None:
        yield from _no_physical_network(question)
    elif not start.addresses:
        yield Fault(f"{start.name} has no IP address")
    elif not goal.addresses:
        yield Fault(f"{goal.name} has no IP address")
    elif not question.families:
        yield _no_common_family(start, goal)


def _no_physical_network(question: Question) -> Iterator[Fault]:
    """The causes if no physical network leads from a sender outside to the receiver."""
    network = question.network
    goal = question.goal
    if goal.port:
        yield from behind_disabled_router(question, goal.port)
    for row in question.northbound.where(nb.LogicalSwitchPort, "type", "router"):
        if SwitchPortOptions.network_name in row.options:
            yield from port_faults(question, network.port(row.name))

    reason = ""
    if goal.port or is_inside_address(network, goal):
        reason = ": no connected switch has a port of type localnet"
    for switch in physical_ports(network):
        dangling = [side.name for side in sides_of(question, switch) if peer_of(question, side) is None]
        if dangling:
            reason = f": {some_of(dangling)} has the type router, but its router port does not exist"

    fact = f"no physical network leads to {goal.name}{reason}"
    if question.start != INTERNET:
        fact = f"{question.start.name} is not a VM of this network, and {fact}"
    yield Fault(fact)


def _no_common_family(start: End, goal: End) -> Fault:
    """The cause if one endpoint has only IPv4, and the other only IPv6."""
    start_family = "IPv6" if ":" in start.addresses[0] else "IPv4"
    goal_family = "IPv6" if ":" in goal.addresses[0] else "IPv4"
    fact = f"{start.name} has only an {start_family} address, and {goal.name} only an {goal_family} one"
    port = goal.port or start.port
    if port is None:
        return Fault(fact)

    culprit = Row("Logical_Switch_Port", port.name, "addresses")
    if not port.addresses:
        return Fault(fact, culprit)
    missing_family = start_family if goal.port else goal_family
    mac = next(map(format_mac, macs_in(port.addresses)), "")
    entries = with_further_ip(port.configured_addresses, Blank(missing_family.upper()), mac)
    remedy = nbctl("lsp-set-addresses", port.name, *entries)
    return Fault(fact, culprit, (remedy,))
