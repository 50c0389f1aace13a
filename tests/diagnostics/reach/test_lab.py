"""Tests that the simulated hosts forward the traffic that the analysis predicts to pass, and no other traffic."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from dataclasses import replace
from ipaddress import ip_address
from random import Random

import pytest

from pyovn.catalogue.fix import line_of
from pyovn.diagnostics.engine.explain.answer import explain
from pyovn.diagnostics.engine.explain.question import PacketKind, Question
from pyovn.diagnostics.engine.explain.survey import Reachability, SurveyTerms, survey
from pyovn.diagnostics.engine.reach.space import PROTOCOL, Box, holds, members, ranges_of, subtract
from pyovn.diagnostics.engine.reach.traffic import parse_traffic
from pyovn.diagnostics.model.endpoints.groups import grouped
from pyovn.diagnostics.model.endpoints.lookup import End
from pyovn.logical.microflow import parse_microflow
from pyovn.logical.parser import NO_SCOPE
from pyovn.packet import slot
from tests.diagnostics.reach.networks import plan_gateways, plan_routed, read
from tests.diagnostics.reach.wires import Packet, Wires
from tests.lab.networks import NODES, Plan, bring_up

pytestmark = [pytest.mark.long, pytest.mark.essential]

NETWORKS = int(os.environ.get("PYOVN_LAB_NETWORKS", "4"))
TRAFFIC = parse_traffic(["icmp", "tcp", "udp", "ip/47"])
HARD_SEEDS = (11, 21, 31)
"""Seeds with difficult cases: a reply from another address, a stateless ACL after a commit on the same host, and NAT
back to the sender.
"""
MAX_REMEDIES = 10
BOXES = 3
"""For each logical switch, address family and predicted outcome, the number of packet sets (`Box`) from which a sample
packet is sent.
"""


def drawn(random: Random, box: Box) -> tuple[int, ...]:
    """A random packet of a box, with a preference for the ends of its ranges."""
    spans = [random.choice(list(ranges_of(values))) for values in box[PROTOCOL:]]
    ends = [random.choice(list(members(values))) for values in box[:PROTOCOL]]
    return (*ends, *(random.choice([*span, random.randint(*span)]) for span in spans))


def packets_of(random: Random, part: Reachability) -> Iterator[tuple[int, ...]]:
    """Sample packets that are predicted to be answered, to arrive without a reply, and not to arrive."""
    for boxes in (part.answered, part.one_way, subtract(part.asked, part.arrives)):
        chosen = [drawn(random, box) for box in random.sample(boxes, min(BOXES, len(boxes)))]
        yield from (each for each in chosen if each[0] != each[1] and (each[3] != each[4] or not each[3]))


def try_packet(wires: Wires, part: Reachability, point: tuple[int, ...]) -> tuple[bool, bool]:
    """Send a packet, and return whether it arrives and whether it is answered.

    If it is predicted to arrive, send it to the next hop of the predicted example packet.
    """
    start = part.senders[point[0]]
    goal = part.targets[point[1]]
    packet = Packet(int(ip_address(start.addresses[0])), int(ip_address(goal.addresses[0])), *point[PROTOCOL:])
    witness = part.witness(*point[:PROTOCOL], PacketKind(*point[PROTOCOL:]))
    assert (witness is not None) == holds(part.arrives, point)
    hop = parse_microflow(witness[2], NO_SCOPE, lambda name: 1)[slot.ETH_DST] if witness else 0
    return wires.exchange(wires.machines[start.key], packet, wires.machines.get(goal.key), hop)


def apply_fixes(wires: Wires, start: End, goal: End, kind: PacketKind) -> None:
    """Run the suggested fixes. Each must succeed and change the answer, and a real packet must confirm a final yes."""
    lab = wires.network
    typed = []
    while True:
        network = read(lab)
        found = explain(Question(network, *(end._replace(port=network.port(end.key)) for end in (start, goal)), kind))
        # Stop at remedies with placeholders, and at new routers, which would also need a route in the VMs.
        if not found.remedy or re.search("NEXTHOP|IP:PORT|MAC|lrp-add| networks ", line_of(found.remedy[0])):
            break
        assert found.remedy[0] not in typed and len(typed) < MAX_REMEDIES, (found.sentence, typed)
        typed += found.remedy
        lab.must(NODES[0], f"{line_of(found.remedy[0])} && ovn-nbctl --wait=hv sync")
    if found.reached and not found.notes:
        packet = Packet(
            *(int(ip_address(end.addresses[0])) for end in (start, goal)), kind.number, kind.source_port, kind.port
        )
        assert wires.exchange(wires.machines[start.key], packet, wires.machines.get(goal.key)) == (True, True), typed


def compare(plan: Plan, addresses: list[str], families: tuple[str, ...]) -> None:
    """Predict the traffic between all VMs at once, and assert that single real packets behave as predicted."""
    lab = bring_up(replace(plan, commands=[" -- ".join(plan.commands)]))
    tried = 0
    wires = Wires(lab, plan)
    network = read(lab)
    remedied = {}
    for family in families:
        ends = [
            End(each.name, each.name, network.port(each.name), (str(ip_address(getattr(each, family))),))
            for each in plan.machines
        ]
        targets = [*ends, *(End(each, each, None, (each,)) for each in addresses)]
        parts = survey(network, grouped(ends), grouped(targets), SurveyTerms(TRAFFIC))
        for part, point in [(some, each) for some in parts for each in packets_of(plan.random, some)]:
            start = part.senders[point[0]]
            goal = part.targets[point[1]]
            predicted = (holds(part.arrives, point), holds(part.answered, point))
            alone = explain(Question(network, start, goal, PacketKind(*point[PROTOCOL:])))
            story = "\n".join(
                [f"{start.key} → {goal.addresses[0]} {point[PROTOCOL:]}: {predicted}, {alone.sentence}", *plan.commands]
            )
            real = try_packet(wires, part, point)
            assert real <= predicted if holds(part.at_risk, point) else real == predicted, story
            assert alone.reached == predicted[1], story
            tried += 1
            remedied |= {alone.row: (start, goal, PacketKind(*point[PROTOCOL:]))} if alone.remedy else {}
    assert tried
    for asked in list(remedied.values())[:BOXES]:
        apply_fixes(wires, *asked)


@pytest.mark.parametrize("seed", range(NETWORKS))
def test_lab_forwards_exactly_the_traffic_that_the_analysis_predicts(seed: int) -> None:
    compare(plan_routed(Random(seed)), [], ("v4", "v6"))


@pytest.mark.parametrize("seed", sorted({*range(NETWORKS), *HARD_SEEDS}))
def test_lab_forwards_exactly_the_nat_traffic_that_the_analysis_predicts(seed: int) -> None:
    plan, targets = plan_gateways(Random(seed))
    compare(plan, [str(ip_address(each)) for each in targets], ("v4",))


def test_gre_to_the_senders_own_snat_address_returns_to_the_sender() -> None:
    """GRE has no ports, so the router takes the translated packet for its own reply."""
    plan, _ = plan_gateways(Random(7003))
    lab = bring_up(replace(plan, commands=[" -- ".join(plan.commands)]))
    wires = Wires(lab, plan)
    network = read(lab)
    sender = wires.machines["m1-11"]
    packet = Packet(sender.v4, int(ip_address("10.0.9.1")), 47, 0, 0)
    assert wires.carry(sender, packet, None) == (sender, packet._replace(source=packet.target, target=packet.source))
    start = End(sender.name, sender.name, network.port(sender.name), (str(ip_address(sender.v4)),))
    found = explain(Question(network, start, End("10.0.9.1", "10.0.9.1", None, ("10.0.9.1",)), PacketKind(47, 0, 0)))
    assert not found.reached
    assert found.sentence == "it arrives at m1-11 instead"
