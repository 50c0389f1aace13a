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
