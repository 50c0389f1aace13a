"""Randomized tests of database servers (`databases.py`) with fixed seeds. `PYOVN_HISTORIES` selects more seeds."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.histories.databases import HISTORIES
from tests.histories.seeds import seeds


@pytest.mark.sampled(step=80)
@pytest.mark.parametrize("seed", seeds(200))
def test_random_transactions_and_faults_keep_the_invariants(seed):
    HISTORIES.check(seed)


def write(client, what, wait="", seconds=0.2):
    return ["write", client, what, wait, False, seconds]


KNOWN = {
    "a backup during writes": [["burst", "admin", 60, 0.05], ["back_up", "source", 1]],
    "a backup server's disk is full for one commit": [
        ["fill_disk", "backup", True, 0],
        write("admin", "add switch", seconds=2),
        ["fill_disk", "backup", False, 3],
        write("admin", "tag"),
    ],
    "a large transaction on a slow path": [
        ["throttle", "admin", 0],
        ["throttle", "standby", 0],
        write("admin", "grow", seconds=30),
    ],
    "a row of another host comes while a role waits at a relay": [
        write("bob", "change free chassis", "for a free chassis"),
        write("admin", "add other chassis"),
    ],
    "a permission is revoked while a role waits at a relay": [
        write("bob", "add own chassis", "for a free chassis"),
        write("admin", "revoke"),
        write("admin", "add other chassis"),
    ],
    "a client leaves while its transaction waits at a relay's source": [
        write("far-admin", "tag", "for a free chassis"),
        ["crash", "far-admin", False, True, 3],
        write("admin", "add other chassis"),
    ],
    "a client leaves a relay whose source is down": [
        ["crash", "source", False, False, 1],
        write("far-admin", "tag"),
        ["crash", "far-admin", False, False, 3],
    ],
    "a file is opened again during its compaction": [
        ["compact", "source", 0.004],
        ["reopen", 0, 3],
        write("admin", "add switch"),
    ],
    "a client changes its own probe": [["start", "source", 25], write("admin", "probe")],
    "the holder of a lock hangs": [
        ["lock", "admin", True, 1],
        ["lock", "standby", True, 1],
        ["freeze", "admin", True, 15],
    ],
    "a power cut after writes": [
        write("admin", "add switch"),
        write("admin", "add switch"),
        ["crash", "source", True, True, 1],
    ],
}


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("name", KNOWN)
def test_database_histories_that_once_failed_now_keep_the_invariants(name, seed):
    # The first step gives all clients time to connect.
    error = HISTORIES.failure(seed, [["start", "source", 5], *KNOWN[name]])
    if error is not None:
        raise error


@pytest.mark.long
def test_database_simulation_does_not_depend_on_the_python_hash_seed():
    code = (
        "from random import Random; from tests.histories.databases import *; "
        "print([play(n, draw(Random(n))) for n in range(4)])"
    )
    printed = {
        subprocess.check_output(
            [sys.executable, "-c", code], env={**os.environ, "PYTHONHASHSEED": salt}, cwd=Path(__file__).parents[2]
        )
        for salt in "12"
    }
    assert len(printed) == 1
