"""pyovn's ctl programs give upstream's recorded output, errors and exit status for every list of commands."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from tests.cli.agreement import LISTS, commands, ours, read, reference

NAMES = sorted(path.stem for path in LISTS.glob("*.txt"))


@pytest.mark.parametrize("name", NAMES)
def test_ctl_command_output_matches_the_recording_from_upstream(name: str) -> None:
    recorded = read(LISTS / f"{name}.recorded")
    answers = ours([line for line, _ in recorded])
    assert [pair for pair in zip(recorded, answers) if pair[0] != pair[1]] == []


@pytest.mark.parametrize("name", NAMES)
@pytest.mark.reference
def test_recorded_ctl_output_matches_the_live_output_of_upstream(name: str) -> None:
    folder = os.environ["PYOVN_REFERENCE"]
    assert reference(Path(folder), commands(LISTS / f"{name}.txt")) == read(LISTS / f"{name}.recorded")
