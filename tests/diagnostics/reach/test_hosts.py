"""Tests of the connectivity between hosts."""

from __future__ import annotations

import pytest

from pyovn.controller.binding.ha import START_S
from tests.diagnostics.why.small_network import in_lab
from tests.lab.provider import provider_network


@pytest.mark.parametrize(("reporter", "peer"), [("node1", "node2"), ("node2", "node1")], ids=["sender", "receiver"])
def test_bfd_report_of_a_host_without_a_session_does_not_take_the_tunnel_down(reporter, peer):
    net = provider_network()
    question = "pyovn why p1 10.0.0.2 icmp"
    assert net.must("node1", question).startswith("yes")
    # Stop the daemon, because it would correct its report.
    net.stop(reporter, "ovn-controller")
    net.must("node1", f"ovn-sbctl set Chassis_Private {reporter} external_ids:ovn-tunnels-down={peer}")
    answer = net.sh("node1", question).out
    assert answer.startswith("unknown") and f"{reporter} has no session" in answer and "BFD is down" not in answer


@pytest.mark.long
def test_answer_is_unknown_until_a_bfd_session_has_had_time_to_come_up():
    net = in_lab()
    question = "pyovn why vm1 vm2 icmp"
    net.must("node2", "ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-ip=192.168.0.22")
    net.must("node1", "ovn-nbctl --wait=hv lrp-set-gateway-chassis r1-outside node2")
    answer = net.sh("node1", question).out
    assert answer.startswith("unknown: BFD is down") and "ask again" in answer
    net.wait(START_S + 0.1)
    assert net.sh("node1", question).out.startswith("no: BFD is down")
    net.must("node2", "ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-ip=192.168.0.2")
    net.wait(START_S)
    assert net.sh("node1", question).out.startswith("yes")
    net.must("node2", "ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-ip=192.168.0.22")
    net.wait(START_S - 0.5)
    assert net.sh("node1", question).out.startswith("unknown: BFD is down")
