"""Randomized tests of a whole simulated cloud (`cloud.py`), and a check that a seed gives the same result
every time.
"""

from __future__ import annotations

import os
import subprocess
import sys
from random import Random

import pytest

from pyovn.controller import controller
from pyovn.core import budget
from tests.histories.cloud import HISTORIES, draw, play, start
from tests.histories.cloud_plan import port_returns_while_disconnected
from tests.histories.seeds import seeds

pytestmark = pytest.mark.long


@pytest.mark.essential
@pytest.mark.sampled(step=6)
@pytest.mark.parametrize("seed", seeds(6))
def test_random_changes_and_faults_keep_the_invariants(seed):
    HISTORIES.check(seed)


FOUND = {
    "five packets wait for one next hop": (155, [["gateways a", "only node3"], ["router a", "3"]]),
    "a VM without a port keeps an address that is given again": (
        168,
        [["port a2", ""], ["dynamic a0", "on"], ["subnet a0", "1"]],
    ),
    "a port is created again while its interface is reported": (209, draw(Random(209))),
    "a problem expires while the compiler restarts": (276, draw(Random(276))),
    "zones are stored as soon as the host's database is back": (324, draw(Random(324))),
    "a port moves to another switch while its host reports it": (132, draw(Random(132))),
    "gateways lose each other for a while": (1, [["wait", 20], ["cut node2 node3", "on"], ["wait", 20]]),
    "a port returns while its host is disconnected": (1, port_returns_while_disconnected(Random(1))),
    "other tenants keep the server busy": (1, [["busy-cloud", "a1 node2"]]),
    "a host is without its chassis": (
        1,
        [["pinned a0", "on"], ["accident", "chassis-del:node1"], ["accident", "exit:node1"]],
    ),
    "a router leaves after a restore": (
        376,
        [["gateways a", "node1 node2"], ["restore", "sb"], ["port b2", ""], ["ipv6 b", "on"]],
    ),
    "a port leaves while its host is disconnected": (
        274,
        [
            ["host a1", "node3"],
            ["off central", "on"],
            ["wait", 0.003],
            ["wait", 0.003],
            ["freeze ovn-controller node3", "on"],
            ["host a1", ""],
            ["host b3", "node3"],
            ["wait", 0.3],
        ],
    ),
}
"""Regression cases that random seeds have found, as (seed, steps)."""


@pytest.mark.parametrize("name", FOUND)
def test_cloud_histories_that_once_failed_now_keep_the_invariants(name):
    play(*FOUND[name])


def test_invariants_hold_when_daemons_work_in_tiny_batches(monkeypatch):
    start()
    monkeypatch.setattr(controller, "CHANGES_A_TURN", 3)
    monkeypatch.setattr(budget, "SHARE_NS", 3 * budget.READING_NS)
    play(1, draw(Random(1), 60))


REPLAY = "from random import Random; from tests.histories.cloud import draw, play; print(play(2, draw(Random(2), 40)))"


def test_cloud_simulation_does_not_depend_on_the_python_hash_seed():
    other = "2" if os.environ.get("PYTHONHASHSEED") == "1" else "1"
    environment = os.environ | {"PYTHONHASHSEED": other}
    done = subprocess.run([sys.executable, "-c", REPLAY], env=environment, capture_output=True, text=True, check=True)
    assert done.stdout.strip() == play(2, draw(Random(2), 40))
