"""pyovn's ctl programs give the same results as upstream's for random command lines."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from tests.cli.random_lines import differences


@pytest.mark.parametrize("seed", [1, 2, 3])
@pytest.mark.reference
def test_random_command_lines_match_upstream_output(seed: int) -> None:
    folder = os.environ["PYOVN_REFERENCE"]
    assert list(differences(Path(folder), seed, 240)) == []
