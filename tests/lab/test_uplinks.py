"""Hosts of the lab with two cables between them, as a bond or under a spanning tree."""

import pytest

from pyovn.lab import Network

SETUPS = {
    "lacp": (
        "add-bond br0 bond0 eth1 eth2 lacp=active bond_mode=balance-tcp other_config:lacp-time=fast",
        "bond/show",
        "eth2: enabled",
    ),
    "stp": ("set bridge br0 stp_enable=true -- add-port br0 eth1 -- add-port br0 eth2", "stp/show", "blocking"),
    "rstp": ("set bridge br0 rstp_enable=true -- add-port br0 eth1 -- add-port br0 eth2", "rstp/show", "Discarding"),
}


@pytest.mark.parametrize("protocol", SETUPS)
def test_redundant_uplink_causes_no_loop_and_takes_over_when_the_first_fails(protocol):
    net = Network()
    setup, command, shown = SETUPS[protocol]
    for number in (1, 2):
        net.node(f"n{number}", f"192.168.0.{number}")
    for number in (1, 2):
        net.lan(f"cable{number}", ("n1", f"eth{number}"), ("n2", f"eth{number}"))
    for number in (1, 2):
        net.must(
            f"n{number}",
            f"ovs-vsctl add-br br0 -- set bridge br0 other_config:hwaddr=02:00:00:00:00:0{number} -- {setup}",
        )
        net.must(f"n{number}", f"ip address add 10.0.0.{number}/24 dev br0; ip link set br0 up")
    net.wait(35)
    assert shown in net.must("n2", f"ovs-appctl {command}")
    assert "3 packets transmitted, 3 received, 0%" in net.must("n1", "ping -c 3 10.0.0.2")
    net.must("n1", "ip link set eth1 down")
    net.wait(55)
    assert "3 packets transmitted, 3 received, 0%" in net.must("n1", "ping -c 3 10.0.0.2")


@pytest.mark.parametrize("is_restarted", [False, True])
def test_bond_avoids_a_member_that_had_no_carrier_when_it_was_opened(is_restarted):
    net = Network()
    net.node("n1", "192.168.0.1")
    for number in (1, 2):
        net.lan(f"cable{number}", ("n1", f"eth{number}"))
    net.nodes["n1"].devices.find("eth1").link.up = False
    net.must("n1", "ovs-vsctl add-br br0 -- add-bond br0 bond0 eth1 eth2 other_config:bond-primary=eth1")
    if is_restarted:
        net.stop("n1", "ovs-vswitchd")
        net.start("n1", "ovs-vswitchd")
    net.wait(2)
    assert net.must("n1", "ovs-vsctl get Interface eth1 link_state admin_state").split() == ["down", "up"]
    assert "member eth1: disabled" in net.must("n1", "ovs-appctl bond/show")
