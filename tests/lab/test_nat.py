"""NAT together with port forwarding, and with `redirect-type=bridged`."""

from __future__ import annotations

import pytest

from pyovn.core.mistake import Failed
from pyovn.lab.network import Network
from tests.lab.nat_networks import answers, bridged_network, device, serve
from tests.lab.provider import provider_network, settle

pytestmark = [pytest.mark.long, pytest.mark.essential]

FLOATING = "lr-nat-add r1 dnat_and_snat 192.0.2.22 10.0.0.2 p2 02:00:00:00:00:22"


def forward(net: Network, vip: str, backend: str) -> None:
    """Add TCP and UDP load balancers to the router, which forward `vip` to `backend`."""
    for protocol in ("tcp", "udp") if ":" in vip else ("",):
        net.must("node1", f"ovn-nbctl lb-add lb{protocol} {vip} {backend} {protocol} -- lr-lb-add r1 lb{protocol}")
    settle(net)


@pytest.mark.parametrize("common_zone", ["false", "true"])
@pytest.mark.parametrize("gateway", ["node1", "node2"])
@pytest.mark.parametrize(
    ("vip", "backend", "port"), [("192.0.2.30:2222", "10.0.0.2:80", 2222), ("192.0.2.30", "10.0.0.2", 80)]
)
def test_backend_answers_at_both_its_floating_ip_and_the_vip(vip, backend, port, gateway, common_zone):
    net = provider_network()
    net.must("node1", f"ovn-nbctl lrp-del-gateway-chassis r1-up node1 -- lrp-set-gateway-chassis r1-up {gateway}")
    net.must("node1", f"ovn-nbctl {FLOATING} -- set NB_Global . options:use_common_zone={common_zone}")
    forward(net, vip, backend)
    serve(net, "vm2")
    assert answers(net, "out", "192.0.2.22") == answers(net, "out", "192.0.2.30", port) == ("vm2", "vm2 192.0.2.1")


@pytest.mark.parametrize("gateway", ["port", "common zone", "router"])
def test_snat_address_can_also_be_a_vip_without_an_l4_port(gateway):
    net = provider_network()
    if gateway == "router":
        net.must(
            "node1",
            "ovn-nbctl clear logical_router_port r1-up gateway_chassis -- set logical_router r1 options:chassis=node1",
        )
    if gateway == "common zone":
        net.must("node1", "ovn-nbctl set NB_Global . options:use_common_zone=true")
    net.must("node1", "ovn-nbctl lr-nat-add r1 snat 192.0.2.33 10.0.0.2")
    forward(net, "192.0.2.33", "10.0.0.2")
    serve(net, "vm2", "out")
    assert answers(net, "vm2", "192.0.2.1") == ("out", "out 192.0.2.33")
    assert answers(net, "out", "192.0.2.33") == ("vm2", "vm2 192.0.2.1")


@pytest.mark.parametrize("gateway", ["node1", "node2"])
@pytest.mark.parametrize(
    "floating",
    ["", "lr-nat-add r1 dnat_and_snat 192.0.2.22 10.0.0.2", FLOATING],
    ids=["snat", "central", "distributed"],
)
def test_fragmented_reply_of_a_backend_gets_the_vip_and_other_fragments_keep_their_nat_address(floating, gateway):
    net = provider_network()
    net.must("node1", f"ovn-nbctl lrp-del-gateway-chassis r1-up node1 -- lrp-set-gateway-chassis r1-up {gateway}")
    net.must("node1", f"ovn-nbctl lr-nat-add r1 snat 192.0.2.10 10.0.0.0/24 -- {floating}")
    forward(net, "192.0.2.30:2222", "10.0.0.2:80")
    backend = device(net, "vm2")
    outside = device(net, "out")
    large = bytes(3000)
    backend.mtu = outside.mtu = 1400
    backend.serve_udp(80, lambda datagram: datagram.payload)
    outside.serve_udp(80, lambda datagram: str(datagram.source).encode())
    for address, port in [("192.0.2.30", 2222), ("192.0.2.22", 80)] if floating else [("192.0.2.30", 2222)]:
        assert outside.ask_udp(address, port, b"resolves the neighbors", timeout=3)
        reply = outside.ask_udp(address, port, large, timeout=3)
        assert reply and (str(reply.source), reply.port, reply.payload) == (address, port, large)
    assert backend.ask_udp("192.0.2.1", 80, large, timeout=3).payload == (b"192.0.2.22" if floating else b"192.0.2.10")


def test_fragmented_ipv6_reply_of_a_backend_gets_the_vip():
    net = provider_network()
    forward(net, "[2001:db8:1::30]:2222", "[fd00::2]:80")
    backend = device(net, "vm2")
    outside = device(net, "out")
    backend.mtu = outside.mtu = 1400
    backend.add_address("fd00::2/64")
    backend.add_route("::/0", "fd00::fe")
    outside.add_address("2001:db8:1::1/64")
    backend.serve_udp(80, lambda datagram: datagram.payload)
    net.wait(3)
    for payload in (b"resolves the neighbors", bytes(3000)):
        reply = outside.ask_udp("2001:db8:1::30", 2222, payload, timeout=3)
        assert reply and (str(reply.source), reply.port, reply.payload) == ("2001:db8:1::30", 2222, payload)


@pytest.mark.parametrize(
    "second", [FLOATING, "lr-nat-add r1 dnat_and_snat 192.0.2.22 10.0.0.2"], ids=["distributed", "central"]
)
@pytest.mark.parametrize("first", ["dnat_and_snat", "snat"])
def test_nat_addresses_reach_each_other_with_bridged_redirection(first, second):
    net = bridged_network()
    net.must("node1", f"ovn-nbctl lr-nat-add r1 {first} 192.0.2.21 10.0.0.1 -- {second}")
    settle(net)
    serve(net, "vm1", "vm2", "out")
    assert answers(net, "vm1", "192.0.2.1") == ("out", "out 192.0.2.21")
    assert answers(net, "vm1", "192.0.2.22") == ("vm2", "vm2 192.0.2.21")
    if first != "snat":
        assert answers(net, "vm2", "192.0.2.21") == ("vm1", "vm1 192.0.2.22")


def test_port_forwarding_and_floating_ip_work_with_bridged_redirection():
    net = bridged_network()
    net.must("node1", f"ovn-nbctl {FLOATING}")
    forward(net, "192.0.2.30:2222", "10.0.0.2:80")
    serve(net, "vm2")
    assert answers(net, "out", "192.0.2.22") == answers(net, "out", "192.0.2.30", 2222) == ("vm2", "vm2 192.0.2.1")


def test_floating_ips_reach_each_other_with_bridged_redirection_and_a_second_router_on_the_provider_network():
    net = bridged_network()
    provider = net.must("node1", "ovn-nbctl --bare --columns=name find Logical_Switch name!=net").strip()
    net.must(
        "node1",
        "ovn-nbctl lr-add r2 -- lrp-add r2 r2-up 00:00:00:00:00:01 192.0.2.99/24 "
        "-- lrp-set-gateway-chassis r2-up node3",
    )
    net.must(
        "node1",
        f"ovn-nbctl lsp-add-router-port {provider} up-r2 r2-up -- lr-nat-add r1 dnat_and_snat 192.0.2.21 10.0.0.1 "
        f"-- {FLOATING}",
    )
    settle(net)
    serve(net, "vm1", "vm2")
    assert answers(net, "vm1", "192.0.2.22") == ("vm2", "vm2 192.0.2.21")
    assert answers(net, "vm2", "192.0.2.21") == ("vm1", "vm1 192.0.2.22")


@pytest.mark.parametrize(
    ("outer", "inner"), [("192.0.2.32", "10.0.0."), ("2001:db8:1::32", "fd00::")], ids=["IPv4", "IPv6"]
)
def test_physical_network_follows_a_floating_ip_to_another_mac_address_at_once(outer, inner):
    net = provider_network()
    net.must("out", "ip addr add 2001:db8:1::1/64 dev eth0")
    net.must("node1", "ovn-nbctl set Logical_Switch_Port up-r1 options:nat-addresses=router")
    for number in (1, 2):
        net.must(f"node{number}", f"ip netns exec vm{number} ip addr add fd00::{number}/64 dev vm{number}")
        net.must(f"node{number}", f"ip netns exec vm{number} ip -6 route add default via fd00::fe")
    for number in (1, 2):
        rule = f"lr-nat-add r1 dnat_and_snat {outer} {inner}{number} p{number} 02:00:00:00:09:0{number}"
        net.must("node1", f"ovn-nbctl --if-exists lr-nat-del r1 dnat_and_snat {outer} -- {rule}")
        settle(net)
        assert "3 received" in net.sh("out", f"ping -c 3 -i 0.3 -W 1 {outer}").out
        # Such a binding would outlive the rule, and hide the next owner of the address.
        assert outer not in net.must("node1", "ovn-sbctl --bare --columns=ip list MAC_Binding").split()


def test_duplicates_of_an_snat_rule_are_judged_by_the_port_at_which_it_applies():
    net = provider_network()
    net.must("node1", "ovn-nbctl lrp-add r1 other 02:00:00:00:03:01 198.51.100.10/24")
    net.must("node1", "ovn-nbctl lrp-set-gateway-chassis other node1")
    for external in ("192.0.2.10", "198.51.100.10"):
        net.must("node1", f"ovn-nbctl lr-nat-add r1 snat {external} 10.0.0.0/24")
    with pytest.raises(Failed, match="already exists"):
        net.must("node1", "ovn-nbctl --gateway-port=other lr-nat-add r1 snat 198.51.100.11 10.0.0.0/24")
