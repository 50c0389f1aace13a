"""Finds the traffic that depends on how the segments of a logical switch are joined, or on which of them a host prefers."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.diagnostics.checks.contested import Segment
from pyovn.diagnostics.network.addresses import UNKNOWN_MAC
from pyovn.diagnostics.network.hosts import is_mapped
from pyovn.diagnostics.network.view import NO_HOST, ReadNetwork
from pyovn.diagnostics.network.words import place
from pyovn.diagnostics.outside.segments import segment_at, segments_of
from pyovn.diagnostics.reach.exchange import Journey
from pyovn.diagnostics.reach.space import Box, intersect, subtract
from pyovn.diagnostics.reach.steps import Doubt
from pyovn.diagnostics.reach.values import HOST, INPORT, OUTPORT, Bits, cases, cut, equal
from pyovn.diagnostics.reach.walk import Step
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.packet import slot


class Crossing(NamedTuple):
    """Packets that leave by one physical network, and reach their host by another segment of the same logical switch."""

    router: str
    """The description of the router that this needs."""
    step: Step
    """The step that delivers them."""


def crossings(network: ReadNetwork, journey: Journey) -> Iterator[Crossing]:
    """The packets of a journey that change segments."""
    left: dict[Segment, list[Box]] = {}
    for step in _outputs(journey):
        inport, outport = step.fields[INPORT], step.fields[OUTPORT]
        if left and (entry := _segment(network, inport)):
            yield from _crossing(step, network.segment(entry), left)
        if port := network.localnet_at(outport):
            left.setdefault(network.segment(port), []).extend(step.boxes)


def _crossing(step: Step, entry: Segment, left: dict[Segment, list[Box]]) -> Iterator[Crossing]:
    """The packets on known hosts that enter by a segment, although they have left only by another one."""
    known = [box for host, boxes in cases(step.fields[HOST], step.boxes) if host > NO_HOST for box in boxes]
    for segment, boxes in left.items():
        if crossing := subtract(intersect(known, boxes), left.get(entry, ())):
            names = " and ".join(sorted(f"{name} (VLAN {vlan})" if vlan else name for name, vlan in (segment, entry)))
            yield Crossing(f"a physical router between the physical networks {names}", step._replace(boxes=crossing))


def doubtful_segments(network: ReadNetwork, journey: Journey) -> Iterator[Doubt]:
    """The packets that change segments although their sender may use no router, and those on a host that maps several segments."""
    for router, step in (each for each in crossings(network, journey) if each.step.fields[slot.ETH_SRC] != UNKNOWN_MAC):
        source, destination = (cut(step.fields[at], 64, 64) for at in (slot.IPV6_SRC, slot.IPV6_DST))
        yield f"the path needs {router}", equal(source, destination, step.boxes)[0] if journey.sent.ipv6 else step.boxes
    for step in _outputs(journey):
        port = _segment(network, step.fields[INPORT]) or _segment(network, step.fields[OUTPORT])
        for host, boxes in cases(step.fields[HOST], step.boxes) if port else ():
            used = segments_of(network, step.datapath.uuid, host)
            if len(used) > 1 and (chassis := network.chassis(host)) and is_mapped(network, host, used[0]):
                yield f"{chassis.name} maps several localnet ports of {place(step.datapath)}, and may use any of them", boxes


def _outputs(journey: Journey) -> Iterator[Step]:
    """The steps at which packets leave a switch."""
    return (each for each in journey.steps if not each.datapath.is_router and each.fields[OUTPORT] and "output;" in each.actions)


def _segment(network: ReadNetwork, number: Bits) -> LogicalPort | None:
    return segment_at(network, number) if isinstance(number, int) else None
