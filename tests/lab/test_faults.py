"""Faulty cables, and the failure and recovery of daemons, hosts and connections."""

from __future__ import annotations

import pytest

from pyovn.lab import Network
from pyovn.lab.guest import Guest
from tests.lab.provider import provider_network
from tests.lab.routed import routed

pytestmark = [pytest.mark.long, pytest.mark.essential]

THERE = "10.0.2.1"
Ends = tuple[Network, Guest, Guest]


@pytest.fixture
def ends() -> Ends:
    return routed()


def test_simulated_packet_loss_is_the_same_in_every_run() -> None:
    runs = []
    for _ in range(2):
        _, client, server = routed()
        server.link.loss = 0.3
        ping = client.ping(THERE, count=40, interval=0.1, timeout=1)
        assert 8 < ping.lost < 32 and server.link.dropped >= ping.lost
        runs.append(sorted(answer.sequence for answer in ping.answers))
    assert runs[0] == runs[1]


def test_delay_and_rate_limits_take_effect(ends: Ends) -> None:
    net, client, server = ends
    client.ping(THERE)
    client.link.delay = 0.02
    assert client.ping(THERE).answers[0].rtt == pytest.approx(0.0401, abs=0.0005)
    client.link.delay = 0.0
    server.link.rate = 10e6
    server.serve_tcp(80, lambda said: b"x" * 1_250_000 if said else None)
    began = net.world.now
    assert len(client.tcp_connect(THERE, 80, b"?").received) == 1_250_000
    assert net.world.now - began == pytest.approx(1.0, rel=0.1)


def test_tcp_survives_loss(ends: Ends) -> None:
    _, client, server = ends
    client.link.loss = server.link.loss = 0.02
    client.link.delay = 0.001
    server.serve_tcp(80, lambda said: bytes(range(256)) * 1000 if said else None)
    assert client.tcp_connect(THERE, 80, b"?", timeout=60).received == bytes(range(256)) * 1000


def test_an_underlay_with_a_small_mtu_loses_large_packets(ends: Ends) -> None:
    net, client, _ = ends
    net.nodes["node1"].uplink.mtu = 1500
    assert client.ping(THERE, size=1300).received == 1
    assert client.ping(THERE, size=1472, timeout=1).received == 0


def test_guests_keep_their_addresses_and_routes_when_daemons_restart(ends: Ends) -> None:
    net, client, _ = ends
    node = net.nodes["node1"]
    before = client.addresses, client.mac, client.stack.routing.added
    node.stop("ovs-vswitchd")
    assert client.ping(THERE, timeout=1).received == 0
    node.start("ovs-vswitchd")
    net.world.run(2)
    assert client.ping(THERE).received == 1 and node.guests["vm1"] is client
    node.stop("ovn-controller")
    # Without ovn-controller, ovs-vswitchd keeps forwarding with its existing flows.
    assert client.ping(THERE).received == 1
    net.must("node1", """ovn-nbctl acl-add net1 from-lport 1000 'inport == "p1" && ip4' drop""")
    net.world.run(1)
    assert client.ping(THERE).received == 1
    node.start("ovn-controller")
    net.world.run(2)
    assert client.ping(THERE, timeout=1).received == 0
    assert before == (client.addresses, client.mac, client.stack.routing.added)


def test_controller_connects_after_ovs_ctl_has_restored_the_flows(ends: Ends) -> None:
    net, client, _ = ends
    net.stop("node1", "ovs-vswitchd")
    net.must("node1", "ovs-vsctl --no-wait set Open_vSwitch . external_ids:ovs-ctl-restores-flows=true")
    net.start("node1", "ovs-vswitchd")
    net.world.run(10)
    assert "actions=" not in net.must("node1", "ovs-ofctl dump-flows br-int")
    net.must("node1", "ovs-vsctl remove Open_vSwitch . external_ids ovs-ctl-restores-flows")
    net.world.run(2)
    assert client.ping(THERE).received == 1


def test_traffic_survives_a_database_outage_and_the_controller_catches_up(ends: Ends) -> None:
    net, client, server = ends
    uplink = net.nodes["node2"].uplink
    uplink.link.up = False
    net.must("node1", "ovn-nbctl acl-add net2 to-lport 1000 icmp4 drop")
    net.must("node1", "ovn-nbctl lsp-add net2 new")
    net.must("node2", "ovs-vsctl add-port br-int new -- set interface new type=internal external_ids:iface-id=new")
    net.world.run(30)
    assert server.ping("10.0.2.254").received == 1
    assert not net.must("node1", "ovn-sbctl --bare --columns=chassis list Port_Binding new").strip()
    uplink.link.up = True
    net.world.run(10)
    assert net.must("node1", "ovn-sbctl --bare --columns=chassis list Port_Binding new").strip()
    assert client.ping(THERE, timeout=1).received == 0


def test_restarted_northd_compiles_missed_changes(ends: Ends) -> None:
    net, client, _ = ends
    net.nodes["node1"].stop("ovn-northd")
    net.must("node1", "ovn-nbctl acl-add net1 from-lport 1000 icmp4 drop")
    assert client.ping(THERE).received == 1
    net.nodes["node1"].start("ovn-northd")
    net.must("node1", "ovn-nbctl --wait=hv sync")
    assert client.ping(THERE, timeout=1).received == 0


def test_gateway_fails_over_and_fails_back() -> None:
    net = provider_network()
    # Add a third host, because a gateway whose BFD sessions are all down assumes that it is itself at fault and does
    # not take over.
    net.node("node3", "192.168.0.3")
    net.must("node3", "ovs-vsctl set open . external_ids:ovn-encap-type=geneve external_ids:ovn-encap-ip=192.168.0.3")
    net.must("node3", "ovs-vsctl set open . external_ids:ovn-remote=tcp:192.168.0.1:6642 external_ids:system-id=node3")
    net.must("node1", "ovn-nbctl lsp-add net p3 -- lsp-set-addresses p3 '02:00:00:00:00:03 10.0.0.3'")
    net.guest("node3", "vm3", "02:00:00:00:00:03", "10.0.0.3/24", port="p3")
    net.must("node1", "ovn-nbctl lrp-set-gateway-chassis r1-up node2 20 -- lrp-set-gateway-chassis r1-up node1 10")
    net.must("node1", "ovn-nbctl --wait=hv sync")
    net.world.run(5)
    outside = "192.0.2.1"
    vm = net.nodes["node1"].guests["vm1"]

    def gateway() -> str:
        chassis = net.must(
            "node1", "ovn-sbctl --bare --columns=chassis find Port_Binding logical_port=cr-r1-up"
        ).strip()
        return net.must("node1", f"ovn-sbctl --bare --columns=name list Chassis {chassis}").strip()

    assert vm.ping(outside).received == 1 and gateway() == "node2"
    net.nodes["node2"].stop()
    net.world.run(5)
    assert vm.ping(outside).received == 1 and gateway() == "node1"
    net.nodes["node2"].start()
    net.world.run(20)
    assert vm.ping(outside).received == 1 and gateway() == "node2"


def test_stopped_host_refuses_commands_and_works_again_after_a_start(ends: Ends) -> None:
    net, _, server = ends
    net.nodes["node2"].stop()
    assert net.sh("node2", "ovs-vsctl show").err == "host node2 is off\n"
    net.nodes["node2"].start()
    net.world.run(10)
    assert net.sh("node2", "ovs-vsctl show").status == 0
    assert server.ping("10.0.1.1").received == 1
    with pytest.raises(ValueError, match="httpd: not a daemon of node2; its daemons are ovs-vswitchd"):
        net.nodes["node2"].stop("httpd")


@pytest.mark.parametrize("addresses", ["02:00:00:00:00:02 10.0.2.99", "02:00:00:00:00:99 10.0.2.1 fd00:2::1"])
def test_an_unbound_port_with_a_running_vms_address_does_not_get_its_packets(ends: Ends, addresses: str) -> None:
    net, client, _ = ends
    net.must("node1", "ovn-nbctl lsp-add net2 p3 -- lsp-set-addresses p3 '02:00:00:00:00:03 10.0.2.3 fd00:2::3'")
    neighbor = net.guest("node1", "vm3", "02:00:00:00:00:03", "10.0.2.3/24", port="p3")
    neighbor.add_address("fd00:2::3/64")
    # Install the flows of the duplicate port first, which can also happen when ovn-controller starts.
    net.must("node1", "ovn-nbctl --wait=hv lsp-set-addresses p2")
    net.must("node1", f"ovn-nbctl --wait=hv lsp-add net2 clone -- lsp-set-addresses clone '{addresses}'")
    net.must(
        "node1", """ovn-nbctl --wait=hv set Logical_Switch_Port p2 'addresses="02:00:00:00:00:02 10.0.2.1 fd00:2::1"'"""
    )
    for _ in range(2):
        assert [guest.ping(to).received for guest in (client, neighbor) for to in (THERE, "fd00:2::1")] == [1, 1, 1, 1]
        net.nodes["node1"].stop("ovn-controller")
        net.nodes["node1"].start("ovn-controller")
        net.world.run(2)
