"""Each mistake breaks traffic, `pyovn why` names it, and the suggested fix restores the traffic."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from pyovn.lab import Network
from tests.diagnostics.why.mistakes import Mistake
from tests.diagnostics.why.small_network import type_in
from tests.diagnostics.why.trial import ALL_MISTAKES, apply_fixes, diagnose
from tests.diagnostics.why.verdicts import works
from tests.integration import needs

pytestmark = [pytest.mark.long, pytest.mark.essential]

SAMPLE = (
    "misspelt iface-id",
    "no snat",
    "port group that denies",
    "reply past the load balancer",
    "hosts with other tunnels",
)
"""The mistakes that every run tests with real daemons. Set PYOVN_MISTAKES=all to test all of them."""


def holds(net: Network, mistake: Mistake, *, is_certain: bool = True) -> bool:
    """Whether the mistake's question holds as a `must` line of `pyovn check`.

    It may be unclear only if the answer is unknown.
    """
    outcome = net.sh("node1", f"echo must {mistake.question} | pyovn check -")
    assert not outcome.err and outcome.status in ((0, 1) if is_certain else (0, 1, 2)), outcome
    return not outcome.status


@pytest.mark.parametrize("mistake", ALL_MISTAKES, ids=lambda mistake: mistake.name)
def test_why_identifies_each_misconfiguration_and_its_suggested_fix_restores_traffic(net, mistake):
    type_in(net, mistake.commands)
    try:
        found = diagnose(net, mistake)
        assert not mistake.is_in_flows or not holds(net, mistake, is_certain=found["certain"])
        if mistake.works:
            assert not works(net, mistake.works), "there is no mistake"
            apply_fixes(net, mistake, found)
            assert works(net, mistake.works) and holds(net, mistake)
    finally:
        type_in(net, mistake.undo)


@pytest.mark.integration
def test_why_identifies_the_same_misconfigurations_with_real_daemons():
    needs.need("unshare", "nsenter")
    names = [each.name for each in ALL_MISTAKES if each.name in SAMPLE or os.environ.get("PYOVN_MISTAKES") == "all"]
    namespaces = "unshare", "--mount", "--net", "--pid", "--uts", "--fork", "--kill-child", "--mount-proc"
    command = [*namespaces, sys.executable, "-m", "tests.diagnostics.why.trial", *names]
    done = subprocess.run(
        command, cwd=Path(__file__).parents[3], capture_output=True, text=True, timeout=60 * len(names), check=False
    )
    assert (done.stdout.splitlines(), done.returncode) == ([f"ok: {name}" for name in names], 0), done.stderr
