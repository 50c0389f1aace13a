"""Runs the checks of `catalogue/neutron.py` on the rows that have decided the fate of a lost packet."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue import neutron
from pyovn.catalogue.fault import Fault
from pyovn.diagnostics.engine.explain.causes.permissions import acl_behind
from pyovn.diagnostics.engine.explain.conditions import holds
from pyovn.diagnostics.engine.explain.near_misses import ALLOWING
from pyovn.diagnostics.engine.explain.near_path import rules_for_destination
from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.conjuncts import conjuncts
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT
from pyovn.diagnostics.model.clouds.cloud import ids_of, port_groups, port_with_ids
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.stages import ACL_EVAL
from pyovn.schemas import nb


def drift_behind(question: Question, loss: Fault) -> Iterator[Fault]:
    """The contradictions between OVN's rows and Neutron's data of which a loss is a consequence."""
    yield from _misdirected_floating_ips(question)
    if loss.row is None or loss.row.table != "ACL":
        return
    for leg in question.legs:
        steps = [step for step in leg.tables if step.stage in ACL_EVAL]
        if leg.is_refused and leg.resolved and steps:
            yield from _missing_members(question, leg, steps[-1])


def _misdirected_floating_ips(question: Question) -> Iterator[Fault]:
    for rule in rules_for_destination(question):
        if question.there is None or question.there.seen_destination != rule.logical_ip:
            continue
        name = ids_of(question.network, nb.NAT, uuid=rule.uuid).get(neutron.FLOATING_IP_PORT)
        port = port_with_ids(question.network, name) if name else None
        if port and (fault := neutron.misdirected_floating_ip(rule, port)):
            yield fault


def _missing_members(question: Question, leg: Leg, step: TraceStep) -> Iterator[Fault]:
    """The ports whose absence from a port group is the only reason why a rule does not allow the packet."""
    if step.is_ingress:
        local = question.network.port_at(step.packet[INPORT])
        port_field = "inport"
        remote_side = "dst"
        remote_address = leg.seen_destination
    else:
        local = question.network.port_at(step.packet[OUTPORT])
        port_field = "outport"
        remote_side = "src"
        remote_address = leg.seen_source
    family = "ip6" if question.ipv6 else "ip4"

    # The keys are the conditions that would hold without the fault, as Neutron writes them.
    faults = {}
    groups = []
    for port, group in _lost_groups(question, local):
        faults[f"{port_field} == @{group.name}"] = neutron.missing_member(port, group)
        groups.append(group)
    for end in (question.start, question.goal):
        for port, group in _lost_groups(question, end.port):
            if remote_address in neutron.fixed_ips(port):
                faults[f"{family}.{remote_side} == ${group.name}_{family}"] = neutron.missing_member(port, group)
    if not faults:
        return

    groups += port_groups(question.network, local)
    for rule in _overriding_rules(question, step, groups):
        failing = [part for part in conjuncts(rule.match) if not holds(question, leg, step, part)]
        if all(part in faults for part in failing):
            yield from (faults[part] for part in failing)


def _lost_groups(question: Question, port: LogicalPort | None) -> list[tuple[nb.LogicalSwitchPort, nb.PortGroup]]:
    """The row of a port, with each port group that should contain it but does not."""
    row = port_with_ids(question.network, port.name) if port else None
    if row is None:
        return []
    groups = question.northbound.among(nb.PortGroup, "name", neutron.expected_groups(row))
    return [(row, group) for group in groups if row.uuid not in group.ports]


def _overriding_rules(question: Question, step: TraceStep, groups: list[nb.PortGroup]) -> Iterator[nb.ACL]:
    """The allowing ACLs of some port groups that outrank the ACL of a step."""
    attached = acl_behind(question, step)
    if attached is None:
        return
    dropping = attached.row
    for rule in question.northbound.among(nb.ACL, "_uuid", [uuid for group in groups for uuid in group.acls]):
        is_comparable = rule.direction == dropping.direction and rule.tier == dropping.tier
        if is_comparable and rule.priority > dropping.priority and rule.action in ALLOWING:
            yield rule
