"""All that is found out about a change which has been tried on copies of the databases."""

from __future__ import annotations

from pyovn.core.value import Value
from pyovn.northd.flow import Problem
from pyovn.why.dependencies import Dependency, dependencies
from pyovn.why.difference import Comparison, FlowText, TrafficChange, flow_difference
from pyovn.why.preview import Preview
from pyovn.why.words import in_order, place

CHANGED, UNCHANGED, UNKNOWN = "changed", "unchanged", "unknown"
NOT_EXAMINED = (
    "existing connections; frames that are not IP; packets that VMs forward on their own",
    "replies to unusual packets; replies from external addresses other than the two that stand for `internet`",
    "whether hosts and tunnels work; VM addresses that are in no database",
)
"""What is beyond any preview."""


class FlowChange(Value, frozen=True):
    """A logical flow that some datapaths gain or lose."""

    change: str
    datapaths: tuple[str, ...]
    stage: str
    priority: int
    match: str
    actions: str


class NewProblem(Value, frozen=True):
    """A line that `ovn-nbctl problems` would have."""

    text: str
    remedy: str


class Consequences(Value, frozen=True):
    """What a change does."""

    verdict: str
    """`unchanged` only if all pairs were followed, and nothing depends on what no database knows."""
    flows: tuple[FlowChange, ...]
    problems: tuple[NewProblem, ...]
    reachability: tuple[TrafficChange, ...]
    behind: tuple[TrafficChange, ...]
    """Which machines get the traffic for addresses that are not theirs: of load balancers, of NAT, or outside."""
    dependencies: tuple[Dependency, ...]
    left_out: tuple[str, ...]
    """What was not followed this time,"""
    not_examined: tuple[str, ...] = NOT_EXAMINED
    """and what never is."""


def consequences(preview: Preview, known: set[Problem] | None, max_steps: int | None, *, unusual: bool = True) -> Consequences:
    """Compare the networks before and after, as `Comparison.follow` does. `known` are the problems before; None leaves problems out."""
    networks = preview.networks()
    flows = flow_difference(networks, preview.southbound)
    comparison = Comparison(networks, preview.southbound, flows)
    comparison.follow(max_steps, unusual=unusual)
    listed = (
        FlowChange(change, tuple(in_order(place(network.datapath(each)) for each in some[flow])), *_told(flow))
        for change, network, some in zip(("lost", "gained"), networks, flows)
        for flow in sorted(some, key=lambda flow: (not flow.is_for_row, flow))
    )
    problems = tuple(NewProblem(each.text, each.remedy) for each in sorted(preview.problems() - known)) if known is not None else ()
    (traffic, behind), needs = comparison.differences(), tuple(dependencies(preview.stores[0], preview.northbound))
    verdict = CHANGED if traffic or behind else UNKNOWN if needs or comparison.left_out or not unusual else UNCHANGED
    return Consequences(verdict, tuple(listed), problems, traffic, behind, needs, tuple(comparison.left_out))


def _told(flow: FlowText) -> tuple[str, int, str, str]:
    return flow.stage, flow.priority, flow.match, flow.actions
