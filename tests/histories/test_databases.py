"""The histories of database servers: fixed seeds, and more of them with `PYOVN_HISTORIES`."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.histories.databases import HISTORIES
from tests.histories.seeds import seeds


@pytest.mark.parametrize("seed", seeds(200))
def test_a_seeded_history(seed):
    HISTORIES.check(seed)


def test_a_history_does_not_depend_on_how_python_hashes():
    code = "from random import Random; from tests.histories.databases import *; print([play(n, draw(Random(n))) for n in range(4)])"
    printed = {
        subprocess.check_output([sys.executable, "-c", code], env={**os.environ, "PYTHONHASHSEED": salt}, cwd=Path(__file__).parents[2])
        for salt in "12"
    }
    assert len(printed) == 1
