"""Tests that the examples in docs/reference/why.md match the real output."""

from __future__ import annotations

import re
import shlex
from pathlib import Path

import pytest

from tests.diagnostics.why.small_network import type_in
from tests.diagnostics.why.test_groups import ONLY_VM1

PAGE = (Path(__file__).parents[3] / "docs/reference/why.md").read_text()


@pytest.mark.long
def test_examples_in_the_why_reference_match_the_real_output(net):
    type_in(net, ONLY_VM1)
    examples = re.split(r"^# ", "".join(re.findall(r"```console\n(.*?)```", PAGE, re.DOTALL)), flags=re.MULTILINE)[1:]
    assert examples
    for command, _, shown in (each.partition("\n") for each in examples):
        if command.startswith("cat "):
            net.must("node1", f"printf %s {shlex.quote(shown)} > {command[4:]}")
        output = net.sh("node1", command).out
        assert re.fullmatch(".*".join(map(re.escape, shown.split("…\n"))), output, re.DOTALL), output
