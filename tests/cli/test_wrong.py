"""Invalid command lines of every program give one error line, worded like upstream's, exit with a failure, and change
nothing.
"""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from tests.cli.agreement import commands, read
from tests.cli.wrong import COMPARED, LISTS, answers, our_argv, reference_argv

pytestmark = pytest.mark.long


@pytest.mark.parametrize("name", COMPARED)
def test_error_messages_match_the_recorded_ones_of_upstream(name: str) -> None:
    recorded = read(LISTS / f"{name}.recorded")
    given = answers([line for line, _ in recorded], our_argv)
    assert [pair for pair in zip(recorded, given) if pair[0] != pair[1]] == []


def test_errors_worded_differently_from_upstream_begin_with_the_program_name_and_exit_with_1() -> None:
    for line, result in answers(commands(LISTS / "in_other_words.txt"), our_argv):
        assert result.status == 1, line
        assert result.err.startswith(f"{line.split()[0]}: "), line


@pytest.mark.parametrize("name", COMPARED)
@pytest.mark.reference
def test_recorded_error_messages_match_the_live_output_of_upstream(name: str) -> None:
    folder = os.environ["PYOVN_REFERENCE"]
    recorded = read(LISTS / f"{name}.recorded")
    assert answers([line for line, _ in recorded], reference_argv(Path(folder))) == recorded
