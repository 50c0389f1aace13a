"""VLANs that are only in a port's `tag`, as older releases of OVN allow."""

from __future__ import annotations

from tests.lab.provider import listen, provider_network, settle


def vlans_on_the_wire(net):
    """The VLANs of the frames that the gateway sends while vm1 pings an address outside. 0 stands for
    untagged frames.
    """
    frames = listen(net, "node1", "ens9", lambda frame: frame[6:12] == bytes.fromhex("020000000201"))
    net.sh("node1", "ip netns exec vm1 ping -c 2 -W 1 192.0.2.77")
    return {int.from_bytes(frame[14:16]) & 0xFFF if frame[12:14] == b"\x81\0" else 0 for frame in frames}


def test_vlan_that_is_only_in_tag_survives_a_takeover():
    net = provider_network()
    net.stop("node1", "ovn-northd")
    net.must("node1", "ovn-nbctl set Logical_Switch_Port wire tag=111")
    net.start("node1", "ovn-northd")
    settle(net)
    assert vlans_on_the_wire(net) == {111}
    assert net.must("node1", "ovn-nbctl get Logical_Switch_Port wire tag") == "111\n"
    assert "ovn-nbctl set Logical_Switch_Port wire tag_request=111\n" in net.must("node1", "ovn-nbctl problems")


def test_clearing_tag_request_removes_the_vlan_and_a_client_can_set_tag_afterwards():
    net = provider_network()
    for change, vlan in (
        ("tag_request=7", 7),
        ("tag_request=[]", 0),
        ("tag=7", 7),
        ("tag_request=8", 8),
        ("tag_request=[] tag=9", 9),
    ):
        net.must("node1", f"ovn-nbctl set Logical_Switch_Port wire {change}")
        settle(net)
        assert vlans_on_the_wire(net) == {vlan}, change
