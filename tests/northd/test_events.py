"""Tests that packets to a load balancer without backends create a Controller_Event, if the load balancer or NB_Global
enables that.
"""

import pytest

from pyovn.lab import load
from pyovn.schemas import sb


@pytest.mark.parametrize(
    "setting", ["Load_Balancer lb options:event=true", "NB_Global . options:controller_event=true"]
)
def test_packet_to_a_vip_without_backends_creates_an_event_that_names_the_vip(setting):
    net = load("switch: {web: {subnet: 10.0.0.0/24, vms: [vm1, vm2]}}")
    net.must("node1", "ovn-nbctl lb-add lb 10.0.0.3:80 '' -- ls-lb-add web lb")
    net.vms["vm1"].request("10.0.0.3", 80)
    assert not net.rows(sb.ControllerEvent)
    net.must("node1", f"ovn-nbctl set {setting}")
    net.vms["vm1"].request("10.0.0.3", 80)
    assert {row.event_info["vip"] for row in net.rows(sb.ControllerEvent)} == {"10.0.0.3:80"}
