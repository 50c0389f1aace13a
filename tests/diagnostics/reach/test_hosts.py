"""Tests of the connectivity between hosts."""

from __future__ import annotations

import pytest

from tests.lab.provider import provider_network


@pytest.mark.parametrize(("reporter", "peer"), [("node1", "node2"), ("node2", "node1")], ids=["sender", "receiver"])
def test_tunnel_is_down_if_either_of_its_hosts_reports_that_bfd_is_down(reporter, peer):
    net = provider_network()
    question = "pyovn why p1 10.0.0.2 icmp"
    assert net.must("node1", question).startswith("yes")
    # Stop the daemon, because it would correct its report.
    net.stop(reporter, "ovn-controller")
    net.must("node1", f"ovn-sbctl set Chassis_Private {reporter} external_ids:ovn-tunnels-down={peer}")
    answer = net.sh("node1", question).out
    assert answer.startswith("no") and "BFD is down on the tunnel" in answer
