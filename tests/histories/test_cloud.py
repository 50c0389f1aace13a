"""Seeded histories of a whole cloud (`cloud.py`), and their exact replay."""

from __future__ import annotations

import os
import subprocess
import sys
from random import Random

import pytest

from tests.histories.cloud import HISTORIES, draw, play
from tests.histories.seeds import seeds


@pytest.mark.parametrize("seed", seeds(6))
def test_a_history(seed):
    HISTORIES.check(seed)


REPLAY = "from random import Random; from tests.histories.cloud import draw, play; print(play(2, draw(Random(2), 40)))"


def test_a_history_does_not_depend_on_the_order_of_sets():
    other = "2" if os.environ.get("PYTHONHASHSEED") == "1" else "1"
    environment = os.environ | {"PYTHONHASHSEED": other}
    done = subprocess.run([sys.executable, "-c", REPLAY], env=environment, capture_output=True, text=True, check=True)
    assert done.stdout.strip() == play(2, draw(Random(2), 40))
