"""The examples of the guide to probes show the real output."""

import pytest

from pyovn.lab import load
from tests.diagnostics.probe.cloud import while_waiting
from tests.docs.pages import ROOT
from tests.docs.reader import Reader
from tests.docs.steps import play, steps

PAGE = "docs/guides/probe.md"


@pytest.mark.long
def test_guide_shows_real_output(tmp_path):
    net = load(ROOT / "docs/example.toml")
    reader = Reader(net, tmp_path)
    play(reader, PAGE, "Send a probe")

    net.cable("node2", "mtu=1500")
    play(reader, PAGE, "Large packets")
    net.cable("node2", "mtu=0")

    play(reader, PAGE, "When this host loses the packet")
    (watching,) = steps(PAGE, "Watch your own traffic")
    watching.check(while_waiting(net, watching.command, waiter="node1", sender="vm1", sent="ping -c 1 10.0.1.3").out)

    net.must("db1", "ip addr flush dev db1")
    play(reader, PAGE, "When no reply comes")
    (waiting,) = steps(PAGE, "Following the probe on another host")
    waiting.check(while_waiting(net, waiting.command, waiter=waiting.host, sender="node1").out)

    net.must("db1", "ip addr add 10.0.2.2/24 dev db1; ip route replace default via 10.0.2.1")
    net.vms["db1"].serve(5432)
    play(reader, PAGE, "Check the result")
