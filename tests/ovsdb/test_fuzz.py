"""A short run of `python -m tests.ovsdb.fuzz`, and the inputs that have failed before."""

from __future__ import annotations

import pytest

from tests.ovsdb.fuzz import TARGETS, fuzz

COUNT = 1000

REGRESSIONS = [
    ("files", 4500, "the schema's strings are not valid UTF-8"),
]
"""(Target, input number, description of the bug) for each past failure."""


@pytest.mark.parametrize("target", TARGETS)
def test_seeded_fuzz_inputs_raise_no_exception(target: str) -> None:
    fuzz(target, 0, COUNT)


@pytest.mark.parametrize(("target", "number", "what"), REGRESSIONS)
def test_fuzz_inputs_that_once_failed_raise_no_exception(target: str, number: int, what: str) -> None:
    fuzz(target, number, 1)
