"""Finds the traffic that passes from one segment of a logical switch to another."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.diagnostics.engine.reach.exchange import Journey
from pyovn.diagnostics.engine.reach.space import Box, intersect, subtract
from pyovn.diagnostics.engine.reach.values import HOST, INPORT, OUTPORT, cases
from pyovn.diagnostics.engine.reach.walk import Step
from pyovn.diagnostics.model.network.view import NO_HOST, ReadNetwork
from pyovn.diagnostics.model.outside.segments import Segment, l2_segment, segment_at, segment_name
from pyovn.logical.uses import action_uses


class Crossing(NamedTuple):
    """Packets that leave by one physical network, and reach their host by another segment of the same
    logical switch.
    """

    router: str
    """The description of the router that this needs."""
    step: Step
    """The step that delivers them."""


def crossings(network: ReadNetwork, journey: Journey) -> Iterator[Crossing]:
    """The packets of a journey that change segments."""
    left: dict[Segment, list[Box]] = {}
    for step in switch_outputs(journey):
        inport = step.fields[INPORT]
        outport = step.fields[OUTPORT]
        if left and (entry := segment_at(network, inport)):
            yield from _crossing(step, l2_segment(network, entry), left)
        if port := network.localnet_at(outport):
            left.setdefault(l2_segment(network, port), []).extend(step.boxes)


def _crossing(step: Step, entry: Segment, left: dict[Segment, list[Box]]) -> Iterator[Crossing]:
    """The packets on known hosts that enter by a segment, although they have left only by another one."""
    known = [box for host, boxes in cases(step.fields[HOST], step.boxes) if host > NO_HOST for box in boxes]
    for segment, boxes in left.items():
        if crossing := subtract(intersect(known, boxes), left.get(entry, ())):
            names = " and ".join(sorted(map(segment_name, (segment, entry))))
            yield Crossing(f"a physical router between the physical networks {names}", step._replace(boxes=crossing))


def switch_outputs(journey: Journey) -> Iterator[Step]:
    """The steps at which packets leave a switch."""
    for step in journey.steps:
        if not step.datapath.is_router and step.fields[OUTPORT] and action_uses(step.actions).calls("output"):
            yield step
