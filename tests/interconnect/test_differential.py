"""Tests that pyovn's `ovn-ic` produces the same database contents as upstream's."""

from __future__ import annotations

import os
from random import Random

import pytest

from tests.interconnect.differential import differences
from tests.interconnect.random_lines import START, random_line

SEEDS = int(os.environ.get("PYOVN_SEEDS", "1"))
LINES = 12
"""The number of random commands that run after the initial setup."""


@pytest.mark.parametrize("seed", range(1000, 1000 + SEEDS))
@pytest.mark.reference
def test_databases_match_those_of_upstream_ovn_ic_after_random_commands(seed: int) -> None:
    random = Random(seed)
    assert list(differences([*START, *(random_line(random) for _ in range(LINES))])) == []
