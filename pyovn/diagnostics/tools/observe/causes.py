"""Derives the reason for a drop from the packet's last logical flows.

It uses only southbound rows, because a host has no others.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from pyovn.diagnostics.model.network.stages import ACL_EVAL, Drop, decides_to_drop, drop_reason, is_refusal, stage_named
from pyovn.diagnostics.tools.observe.event import Explanation, Sampled
from pyovn.logical.uses import action_uses, match_uses
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import ACL_DROP, ACL_REJECT, PORT_SEC_DROP
from pyovn.northd.switch.acl import ABOVE_DEFAULTS
from pyovn.query import Engine
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import FlowIds

MAX_ACL_PRIORITY = 32767


class TraceStep(NamedTuple):
    """A logical flow that a packet has matched. `place` names its switch or router, as in `switch web`."""

    flow: sb.LogicalFlow
    place: str

    @property
    def stage(self) -> Stage | None:
        return stage_named(FlowIds.stage_name(self.flow.external_ids))

    def cause(self, kind: str, text: str) -> Explanation:
        """An `Explanation` with this flow's uuid and stage hint."""
        return Explanation(kind, text, FlowIds.stage_hint(self.flow.external_ids), self.flow.uuid)


def cause_of(db: Engine, packet: Sampled, passed: Sequence[TraceStep]) -> Explanation:
    """The reason why the last logical flow in `passed` dropped the packet."""
    last = passed[-1]
    reason = drop_reason(last.stage, last.flow.match, last.flow.actions)
    flow = last.flow
    if reason is Drop.ACL:
        return _by_acl(passed)
    if reason is Drop.DISABLED_PORT:
        return last.cause("disabled", f"the port of {last.place} that has {packet.eth_dst} is disabled")
    if (
        last.stage is Stage.LS_IN_APPLY_PORT_SEC
        and len(passed) > 1
        and action_uses(passed[-2].flow.actions).sets(PORT_SEC_DROP)
    ):
        return passed[-2].cause("disabled", f"the sender's port on {last.place} is disabled")
    if reason is Drop.PORT_SECURITY and is_refusal(flow.actions):
        whose = (
            f"the sender may not use {packet.eth_src} {packet.src}"
            if flow.pipeline == "ingress"
            else f"the port may not receive packets for {packet.dst}"
        )
        return last.cause("port-security", f"port security on {last.place}: {whose}".rstrip())
    if reason is Drop.NO_BACKEND:
        return last.cause("no-backend", f"load balancer {_balancer(db, packet, last)} has no backend")
    if reason is Drop.ROUTE:
        return last.cause(
            "route",
            f"a route of {last.place} discards it" if flow.priority else f"{last.place} has no route to {packet.dst}",
        )
    if reason is Drop.POLICY:
        return last.cause("policy", f"policy {flow.priority} of {last.place}")
    if reason is Drop.UNKNOWN_ADDRESS and is_refusal(flow.actions):
        return last.cause("unknown-address", f"no port of {last.place} has {packet.eth_dst}")
    if "ip.ttl" in match_uses(flow.match).fields:
        return last.cause("ttl", f"its TTL expires at {last.place}")
    if is_refusal(flow.actions):
        return last.cause(
            "flow",
            f"{last.place} in {FlowIds.stage_name(flow.external_ids) or 'a stage'}: {flow.flow_desc or flow.match}",
        )
    return last.cause("undelivered", f"{last.place} has no path from this host to the port")


def _by_acl(passed: Sequence[TraceStep]) -> Explanation:
    """The cause of a drop in an ACL stage.

    The ACL's own flow only stores a verdict, so it is searched for earlier in the trace.
    """
    last = passed[-1]
    deciding = next((each for each in reversed(passed) if each.stage in ACL_EVAL), last)
    flow = deciding.flow
    direction = "from-lport" if last.flow.pipeline == "ingress" else "to-lport"
    if not decides_to_drop(flow.actions) or deciding.stage not in ACL_EVAL:
        if any(match_uses(last.flow.match).requires(bit) for bit in (ACL_DROP, ACL_REJECT)):
            return last.cause("acl", f"a {direction} ACL of {last.place} that has since been changed or deleted")
        return last.cause("acl-default", f"no {direction} ACL of {last.place} allows it, and default_acl_drop is set")
    if not 0 <= flow.priority - ABOVE_DEFAULTS <= MAX_ACL_PRIORITY:
        return deciding.cause(
            "conntrack", f"conntrack of {last.place}: the packet is invalid, or an ACL has ended its connection"
        )
    groups = match_uses(flow.match).port_groups
    whose = f"for port group {groups[0]} on {last.place}" if groups else f"of {last.place}"
    return deciding.cause("acl", f"ACL {direction} {flow.priority - ABOVE_DEFAULTS} {whose}")


def _balancer(db: Engine, packet: Sampled, last: TraceStep) -> str:
    """The name of the load balancer for the packet's destination, or `for ADDRESS` if the host does not
    have its row.
    """
    vips = {packet.dst, f"[{packet.dst}]:{packet.dst_port}" if ":" in packet.dst else f"{packet.dst}:{packet.dst_port}"}
    rows = [
        row
        for ref in db.every(sb.LoadBalancer)
        if (row := db.get(sb.LoadBalancer, ref)) and not vips.isdisjoint(row.vips)
    ]
    hint = FlowIds.stage_hint(last.flow.external_ids)
    named = (row.name for row in rows if hint and row.external_ids.get("lb_id", row.uuid).startswith(hint))
    return next(filter(None, named), f"for {packet.dst}")
