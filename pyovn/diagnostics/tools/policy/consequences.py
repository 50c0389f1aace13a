"""The effects of a change that has been applied to copies of the databases."""

from __future__ import annotations

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import labelled
from pyovn.core.value import Value
from pyovn.diagnostics.model.network.words import in_order, place
from pyovn.diagnostics.model.outside.zones import all_remote_ports
from pyovn.diagnostics.tools.policy.dependencies import Dependency
from pyovn.diagnostics.tools.policy.difference import Comparison, FlowText, TrafficChange, flow_difference
from pyovn.diagnostics.tools.policy.preview import Preview

CHANGED = "changed"
MAX_STEPS = 300_000
"""The limit on analysis steps, after which no more pairs of ports are examined. --preview=all has no limit."""
UNCHANGED = "unchanged"
UNKNOWN = "unknown"
NOT_EXAMINED = (
    "existing connections; frames that are not IP; packets that VMs forward on their own",
    "replies to unusual packets; replies from external addresses other than the two that stand for `internet`",
    "whether hosts and tunnels work; VM addresses that are in no database",
)
"""Descriptions of the traffic and conditions that a preview of a change never examines."""
OTHER_ZONES = "traffic to and from the VMs of other availability zones, and those zones' rules"


class FlowChange(Value, frozen=True):
    """A logical flow that some datapaths gain or lose."""

    change: str
    """`gained` or `lost`."""
    datapaths: tuple[str, ...]
    """The switches and routers."""
    stage: str
    """The flow's stage, such as `lr_in_policy`."""
    priority: int
    """The flow's priority."""
    match: str
    """The flow's match."""
    actions: str
    """The flow's actions."""


class NewProblem(Value, frozen=True):
    """A new finding of `ovn-nbctl problems`."""

    text: str
    """The description of the problem."""
    remedy: str
    """The command that fixes it; empty if none is known."""


class Consequences(Value, frozen=True):
    """The result of previewing a northbound change: its effects on logical flows, configuration problems and
    reachability.
    """

    verdict: str
    """`changed`, `unknown` or `unchanged`. It is `unchanged` only if all pairs of endpoints were compared and
    `dependencies` is empty.
    """
    flows: tuple[FlowChange, ...]
    """The logical flows that are gained or lost."""
    problems: tuple[NewProblem, ...]
    """The configuration problems that the change causes."""
    reachability: tuple[TrafficChange, ...]
    """The traffic that is gained or lost."""
    behind: tuple[TrafficChange, ...]
    """Changes in which VMs receive the traffic for VIPs, NAT addresses and external addresses."""
    dependencies: tuple[Dependency, ...]
    """The conditions on VMs, hosts and physical networks that the change relies on."""
    left_out: tuple[str, ...]
    """Descriptions of the traffic that this run skipped."""
    not_examined: tuple[str, ...] = NOT_EXAMINED
    """Descriptions of the traffic that no preview covers."""


def consequences(
    preview: Preview,
    known: set[Fault] | None,
    max_steps: int | None,
    *,
    unusual: bool = True,
    servers: tuple[str, ...] = (),
) -> Consequences:
    """Compare the networks before and after the change.

    `known` are the problems before it; with None, problems are not compared.
    """
    networks = preview.networks()
    flows = flow_difference(networks, preview.southbound, preview.is_compiled)
    comparison = Comparison(networks, preview.southbound, flows, servers)
    comparison.follow(max_steps, unusual=unusual)
    listed = (
        FlowChange(change, tuple(in_order(place(network.datapath(each)) for each in some[flow])), *_flow_columns(flow))
        for change, network, some in zip(("lost", "gained"), networks, flows)
        for flow in sorted(some, key=lambda flow: (not flow.is_for_row, flow))
    )
    problems = (
        tuple(NewProblem(each.text, labelled(each.fix)) for each in sorted(preview.problems() - known))
        if known is not None
        else ()
    )
    traffic, behind = comparison.differences()
    needs = tuple(preview.dependencies())
    if traffic or behind:
        verdict = CHANGED
    elif needs or comparison.left_out or not unusual:
        verdict = UNKNOWN
    else:
        verdict = UNCHANGED
    limits = (*NOT_EXAMINED, OTHER_ZONES) if any(map(all_remote_ports, networks)) else NOT_EXAMINED
    return Consequences(verdict, tuple(listed), problems, traffic, behind, needs, tuple(comparison.left_out), limits)


def _flow_columns(flow: FlowText) -> tuple[str, int, str, str]:
    return flow.stage, flow.priority, flow.match, flow.actions
