"""Finds the traffic whose outcome OVN leaves undefined, because two rows claim it."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fate, Fault, doubt
from pyovn.catalogue.upstream import Difference, runs_upstream
from pyovn.diagnostics.engine.reach.conjuncts import conjuncts
from pyovn.diagnostics.engine.reach.exchange import Journey
from pyovn.diagnostics.engine.reach.space import Box, intersect
from pyovn.diagnostics.engine.reach.steps import marked_ports
from pyovn.diagnostics.engine.reach.ties import Tie, decision_of
from pyovn.diagnostics.engine.reach.values import HOST, INPORT, OUTPORT, cases
from pyovn.diagnostics.engine.undecided.contested import contested_addresses
from pyovn.diagnostics.model.database.fetch import present
from pyovn.diagnostics.model.database.ports import GAP, JOINED, LogicalPort
from pyovn.diagnostics.model.network.stages import ACL_EVAL, stage_named
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.network.words import place
from pyovn.diagnostics.model.outside.segments import contested_learners
from pyovn.logical.actions.balance import CtLb
from pyovn.logical.actions.conntrack import CtNat, CtNext
from pyovn.logical.actions.environment import Action
from pyovn.logical.actions.fields import Load
from pyovn.logical.constants import format_constant
from pyovn.logical.uses import action_uses, field_named, match_uses
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import NEXT_HOP_IPV4, NEXT_HOP_IPV6
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import ChassisConfig, FlowIds

_RULES = {
    **dict.fromkeys(ACL_EVAL, "ACLs"),
    Stage.LR_IN_POLICY: "routing policies",
    Stage.LR_IN_IP_ROUTING: "routes",
    Stage.LR_IN_DNAT: "NAT rules",
    Stage.LR_OUT_SNAT: "NAT rules",
    Stage.LS_IN_LB: "load balancers",
}
"""The northbound rules from which the flows of a stage come."""
_HARMLESS = (
    Stage.LS_IN_PRE_ACL,
    Stage.LS_IN_PRE_LB,
    Stage.LS_OUT_PRE_ACL,
    Stage.LS_OUT_PRE_LB,
    Stage.LS_IN_DNS_RESPONSE,
)
"""The stages whose flows overlap in healthy networks: several ways to skip conntrack, and one DNS reply for each
address family.
"""
_REPORTED_ELSEWHERE = (Stage.LS_IN_L2_LKUP, Stage.LR_IN_ARP_RESOLVE, Stage.LR_IN_DEFRAG)
"""`duplicates.py` and `contested.py` name the owners of a shared address, and `_undefined_losses` covers the last
stage. A tie in any stage that is not listed gives a doubt.
"""
_ABOVE_ACLS = 34000
"""Flows from this priority upward are ovn-northd's own."""
_TRACKED_OR_TRANSLATED: set[tuple[Action, ...]] = {(CtNext("dnat"),), (CtNat("ct_dnat"),)}
_NEXT_HOPS = (field_named(NEXT_HOP_IPV4), field_named(NEXT_HOP_IPV6))
_DESTINATIONS = tuple(map(field_named, ("outport", "ip4.dst", "ip6.dst", "ip4.src", "ip6.src")))


def undefined_outcomes(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    for find in (contested_addresses, _ties, _contested_ports, _not_interconnected, _leaving_zones, _undefined_losses):
        yield from find(network, journey)


def _undefined_losses(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """The undefined outcomes of which the engine has followed the best."""
    for tie in journey.ties:
        if {decision_of(tie.flow.actions), decision_of(tie.rival.actions)} == _TRACKED_OR_TRANSLATED:
            fact = (
                f"a route with ecmp_symmetric_reply and a load balancer of {place(tie.datapath)} match with "
                "the same priority"
            )
            yield doubt(f"{fact}, so only a connection's first packet may be translated", tie.boxes, fate=Fate.AT_RISK)
    for step in journey.steps:
        if not step.datapath.is_router:
            for port in contested_learners(network, step.datapath.uuid):
                fact = f"{port.name} has localnet_learn_fdb, and only some hosts use its segment"
                yield doubt(
                    f"{fact}; the others drop the frames for the MAC addresses that it learns",
                    step.boxes,
                    fate=Fate.AT_RISK,
                )


def _contested_ports(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    for port, other, boxes in marked_ports(network, journey, _subport_with_same_tag):
        yield doubt(f"the path depends on {port.name}, a subport with the same parent and VLAN tag as {other}", boxes)


def _ties(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """Report the northbound rules that disagree about a packet and have the same priority."""
    ties = [tie for tie in journey.ties if tie.flow.priority < _ABOVE_ACLS]
    if not ties:
        return
    conditions = [["_uuid", "==", ["uuid", tie.flow.uuid]] for tie in ties]
    for tie, rows in zip(ties, network.southbound.fetch(sb.LogicalFlow, conditions, ("_uuid", "external_ids"))):
        stage = stage_named(FlowIds.stage_name(rows[0].external_ids)) if rows else None
        if stage is Stage.LR_OUT_UNDNAT:
            fact = "two load balancers or NAT rules of a router disagree on translating the sender's address back"
            yield doubt(
                f"{fact}, and it is undefined which applies; compare their options, such as skip_snat", tie.boxes
            )
        elif stage not in (*_HARMLESS, *_REPORTED_ELSEWHERE):
            fact = (
                f"two {_kind_of(tie, stage)} of {place(tie.datapath)} match with the same priority, and it is "
                "undefined which applies"
            )
            yield doubt(f"{fact}: {_rule(tie.flow, tie.rival)}, or {_rule(tie.rival, tie.flow)}", tie.boxes)


def _kind_of(tie: Tie, stage: Stage | None) -> str:
    if any(action_uses(flow.actions).has(CtLb) for flow in (tie.flow, tie.rival)):
        return "load balancers"
    if stage is None:
        return "logical flows"
    return _RULES.get(stage, f"logical flows in {stage.stage_name}")


def _rule(flow: sb.LogicalFlow, rival: sb.LogicalFlow) -> str:
    """A flow's match without ovn-northd's tests of registers, and how its decision differs from its rival's."""
    conditions = [part for part in conjuncts(flow.match) if not _is_internal(part)]
    own = decision_of(flow.actions)
    other = decision_of(rival.actions)
    outcome = _outcome(own)
    if outcome == _outcome(other):
        outcome = " ".join(action.format() for action in own if action not in other).removesuffix(";") or outcome
    return f"{' && '.join(conditions) or flow.match} ⇒ {outcome}"


def _is_internal(condition: str) -> bool:
    """Whether a condition tests only registers and the state of the connection."""
    fields = match_uses(condition).fields
    return bool(fields) and all(field.startswith(("reg", "ct.", "ct_", "flags.")) for field in fields)


def _outcome(decision: tuple[Action, ...]) -> str:
    if not decision:
        return "drop"
    return ", ".join(filter(None, map(_in_words, decision))) or "continue"


def _in_words(action: Action) -> str:
    """The address or port that an action chooses; empty if it chooses none."""
    if isinstance(action, CtNat):
        return action.address
    if isinstance(action, CtLb) and action.backends:
        return f"backends={','.join(backend.format() for backend in action.backends)}"
    if isinstance(action, Load) and action.target in _NEXT_HOPS and not isinstance(action.value, str):
        return f"via {format_constant(action.value)}"
    if isinstance(action, Load) and action.target in _DESTINATIONS:
        return action.format().removesuffix(";")
    return ""


def _subport_with_same_tag(network: ReadNetwork, port: LogicalPort) -> str:
    """The name of another port with this port's parent and tag, if any.

    It is undefined which of them gets the tagged frames.
    """
    own = network.southbound.one(sb.PortBinding, "logical_port", port.name)
    if own is None or not present(own.parent_port) or not present(own.tag):
        return ""
    rows = network.southbound.where(sb.PortBinding, columns="logical_port parent_port tag")
    twins = (row.logical_port for row in rows if (row.parent_port, row.tag) == (own.parent_port, own.tag))
    return min(set(twins) - {port.name}, default="")


def _leaving_zones(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """Report the packets that come from or go to a zone which is not among several given ones."""
    for step in journey.steps:
        for port in map(network.port_at, (step.fields[INPORT], step.fields[OUTPORT])):
            if port is not None and GAP in port.options:
                yield doubt(port.options[GAP], step.boxes, fate=Fate.AT_RISK)


def _not_interconnected(network: ReadNetwork, journey: Journey) -> Iterator[Fault]:
    """Report hosts without `ovn-is-interconn` that exchange packets with another availability zone.

    Only pyovn's ovn-controller gives them the tunnels.
    """
    on_transit_switches = []
    crossing: list[Box] = []
    for step in journey.steps:
        if step.datapath.is_router or not network.ports(step.datapath.uuid, "remote"):
            continue
        on_transit_switches.append(step)
        for field in (INPORT, OUTPORT):
            port = network.port_at(step.fields[field])
            if port and port.kind in ("remote", JOINED):
                crossing += step.boxes
    if not crossing:
        return

    for step in on_transit_switches:
        for host, boxes in cases(step.fields[HOST], intersect(step.boxes, crossing)):
            chassis = network.chassis(host)
            if chassis and runs_upstream(chassis) and not ChassisConfig.is_interconn(chassis.other_config):
                fact = f"{chassis.name} lacks external_ids:ovn-is-interconn=true"
                yield doubt(f"{fact}, and {Difference.INTERCONNECTION.sentence}", boxes)
