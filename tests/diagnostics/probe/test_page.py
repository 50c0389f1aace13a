"""The examples of the guide to probes show the real output."""

import pytest

from pyovn.lab import load
from pyovn.lab.page.compare import matches
from tests.diagnostics.probe.cloud import while_waiting
from tests.docs.pages import ROOT, console, sections

PAGE = "docs/guides/probe.md"


@pytest.mark.long
def test_guide_shows_real_output():
    net = load(ROOT / "docs/example.toml")
    healthy, narrow, silent, waiting = dict.fromkeys(heading for heading, _, _ in sections(PAGE))

    def follow(heading, run=lambda command: net.sh("node1", command)):
        for command, shown in console(PAGE, heading):
            printed = run(command).out
            assert matches(shown, printed), printed

    follow(healthy)
    net.cable("node2", "mtu=1500")
    follow(narrow)
    net.cable("node2", "mtu=0")
    net.must("db1", "ip addr flush dev db1")
    follow(silent)
    follow(waiting, lambda command: while_waiting(net, command, waiter="node2", sender="node1"))
