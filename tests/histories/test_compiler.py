"""Randomized tests of two ovn-northd instances (`compiler.py`), and short step lists for specific faults."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

from tests.histories.compiler import HISTORIES, STARTS
from tests.histories.releases import VERSIONS
from tests.histories.seeds import seeds

FOUND = (282, 358, 816, 899)
"""Seeds beyond the default range that have found bugs."""


@pytest.mark.sampled(step=40)
@pytest.mark.parametrize("seed", seeds(72))
def test_random_edits_and_faults_keep_the_invariants(seed):
    HISTORIES.check(seed)


@pytest.mark.parametrize("seed", FOUND)
def test_seeds_that_once_failed_now_keep_the_invariants(seed):
    HISTORIES.check(seed)


def test_databases_of_every_recorded_release_are_used_as_initial_state():
    assert {release for release, _ in STARTS} == set(VERSIONS)


SHORT = {
    "a standby whose northbound connection is dead": (
        0,
        [["stall", "standby", "nb"], ["edit", "forbid", 0], ["sync"], ["kill", "active"], ["wait", 3]],
    ),
    "a restore under a running compiler": (0, [["sync"], ["restore", "sb", True], ["sync"]]),
    "a standby that sees a row come and go in one update": (
        45,
        [["change", 5549], ["restore", "sb", True], ["wait", 0.3], ["kill", "active"]],
    ),
    "a router that is disabled with a stale route": (0, [["edit", "strand_route", 0], ["sync"]]),
    "a change of nb_cfg while nothing can land": (
        10,
        [["refuse", "Logical_Flow", 10, True], ["edit", "attach_balancers", 6130], ["sync"]],
    ),
}


@pytest.mark.parametrize("name", SHORT)
def test_specific_fault_sequences_keep_the_invariants(name):
    assert HISTORIES.failure(*SHORT[name]) is None


DIGEST = """
import hashlib, random, sys
from tests.histories.compiler import draw, play
history = play(int(sys.argv[1]), draw(random.Random(int(sys.argv[1]))))
rows = [row for server in history.site.servers.values() for row in server.snapshot()]
print(history.site.simulation.now, hashlib.sha256(repr(rows).encode()).hexdigest())
"""


@pytest.mark.long
def test_database_contents_do_not_depend_on_the_python_hash_seed():
    def digest(hash_seed):
        environment = os.environ | {"PYTHONHASHSEED": hash_seed}
        return subprocess.run(
            [sys.executable, "-c", DIGEST, "10"], env=environment, capture_output=True, text=True, check=True
        ).stdout

    assert digest("1") == digest("2")
