"""Tests that after random changes, a watched network equals a freshly read one, and the preview matches the result."""

from __future__ import annotations

import os
import re
from ipaddress import IPv4Address
from random import Random

import pytest

from pyovn.commands.check import WatchedNetwork
from pyovn.diagnostics.engine.explain.survey import SurveyTerms, survey
from pyovn.diagnostics.engine.reach.space import subtract
from pyovn.diagnostics.engine.reach.traffic import ALL, describe
from pyovn.diagnostics.model.endpoints.groups import find_group
from pyovn.diagnostics.model.endpoints.translations import balanced, external_addresses
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.lab import Network
from tests.diagnostics.reach.networks import plan_gateways, random_acl, read, servers, some_machines
from tests.diagnostics.why.small_network import type_in
from tests.lab.networks import Plan

pytestmark = pytest.mark.long

NETWORKS = int(os.environ.get("PYOVN_LAB_NETWORKS", "2"))
CHANGES = 4


def random_change(plan: Plan, number: int) -> str:
    random = plan.random
    machine = plan.random.choice(plan.machines)
    new = f"new{number}"
    return random.choice(
        [
            random_acl(plan),
            random_acl(plan),
            f"acl-del {random.choice(('ga', 'gb', 's1'))}",
            f"pg-set-ports ga {some_machines(plan)}",
            f"lsp-set-enabled {machine.name} disabled",
            f"lsp-set-port-security {machine.name} 02:00:00:00:00:01",
            "lr-nat-del r1",
            f"lsp-add s2 {new} -- lsp-set-addresses {new} '02:00:00:09:00:0{number} 10.0.2.5{number}'",
            "ls-lb-del s1",
            f"lr-policy-add r1 {number + 1} 'ip4.dst == {IPv4Address(machine.v4)} && udp' drop",
        ]
    )


def answered(network: ReadNetwork) -> dict[tuple[str, str], list]:
    """The traffic that passes between each pair."""
    groups = (
        find_group(network, text)
        for text in ("any", ",".join(["any", *balanced(network), *external_addresses(network)]))
    )
    return {
        (start.key, goal.key): [
            (-1, -1, *box[2:]) for box in part.answered if box[0] >> sender & 1 and box[1] >> target & 1
        ]
        for part in survey(network, *groups, SurveyTerms(ALL, on_hosts=False))
        for sender, start in part.senders.items()
        for target, goal in part.targets.items()
        if sender != target
    }


@pytest.mark.parametrize("seed", range(NETWORKS))
def test_watch_reports_the_changes_that_the_preview_predicted(seed: int, ordinary_only: None) -> None:
    plan = plan_gateways(Random(seed))[0]
    lab = Network()
    lab.node("central", "192.168.0.1", central=True)
    lab.must("central", f"ovn-nbctl --wait=sb {' -- '.join(plan.commands)}")
    watched = WatchedNetwork(*servers(lab))
    before = answered(watched)
    for number in range(CHANGES):
        change = random_change(plan, number)
        predicted = re.search(r"Reachability: lost for (\d+)", lab.must("central", f"ovn-nbctl --preview {change}"))
        lab.must("central", f"ovn-nbctl --wait=sb {change}")
        watched.follow(0)
        known = answered(watched)
        now = answered(read(lab))
        assert {pair: describe(boxes) for pair, boxes in known.items()} == {
            pair: describe(boxes) for pair, boxes in now.items()
        }, change
        lost = [pair for pair, boxes in before.items() if subtract(boxes, now.get(pair, ()))]
        assert len(lost) == int(predicted[1] if predicted else 0), change
        before = now


@pytest.mark.parametrize("line", ["must web db", "must db web"])
@pytest.mark.parametrize(
    ("commands", "status"),
    [
        ("lsp-set-options vm1 requested-chassis=node2", 1),
        ("lsp-set-options vm2 requested-chassis=node1", 1),
        ("lsp-set-enabled vm3 enabled -- lsp-set-options vm3 iface-id-ver=2", 0),
    ],
)
def test_must_line_that_fails_for_one_vm_still_protects_the_others(net, line, commands, status):
    type_in(net, "lsp-set-enabled vm3 disabled")
    net.must("node1", f"echo {line} > partly.reach")
    assert net.sh("node1", f"ovn-nbctl --check=partly.reach {commands}").status == status
