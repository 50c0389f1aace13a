"""Traffic to and from the provider network: next hops, router advertisements, ARP and gateway failover."""

from __future__ import annotations

import pytest

from pyovn.controller.pinctrl.garp import FLOOD_BURST, FLOODS_A_SECOND
from pyovn.controller.pinctrl.neighbors import advertisement
from pyovn.lab.lan import physical_mac
from pyovn.packet.ethernet import TYPE_ARP
from tests.lab.provider import add_gateway_host, answers, listen, provider_network, settle

pytestmark = [pytest.mark.long, pytest.mark.essential]

UDP4 = bytes.fromhex("08004500001c00010000401100000a000001c63364011111222200080000")
UDP6 = bytes.fromhex(
    "86dd6000000000081140fd00000000000000000000000000000120010db80009000000000000000000011111222200080001"
)
OUT = physical_mac("out", "eth0").to_bytes(6, "big")
SIX = bytes.fromhex("20010db8000100000000000000000001")
FOUR = bytes((192, 0, 2, 1))


def question(frame):
    """The target address of an ARP request or neighbor solicitation. Empty for a gratuitous ARP or any other frame."""
    if frame[12:14] == TYPE_ARP.to_bytes(2, "big") and frame[28:32] != frame[38:42]:
        return frame[38:42]
    return frame[62:78] if frame[12:14] == b"\x86\xdd" and frame[20] == 58 and frame[54] == 135 else b""


@pytest.mark.parametrize(
    ("route", "packet", "next_hop"),
    [
        ("198.51.100.0/24 192.0.2.1", UDP4, FOUR),
        ("2001:db8:9::/48 2001:db8:1::1", UDP6, SIX),
        ("198.51.100.0/24 2001:db8:1::1", UDP4, SIX),
        ("2001:db8:9::/48 192.0.2.1", UDP6, FOUR),
    ],
    ids=["IPv4 by IPv4", "IPv6 by IPv6", "IPv4 by IPv6", "IPv6 by IPv4"],
)
def test_next_hop_of_either_family_is_resolved_and_gets_the_packet(route, packet, next_hop):
    net = provider_network()
    net.must("node1", f"ovn-nbctl lr-route-add r1 {route}")
    settle(net)
    asked = listen(net, "node1", "ens9", question)
    sent = listen(net, "node1", "ens9", lambda frame: frame[-8:-4] == packet[-8:-4])
    net.nodes["node1"].inject("vm1", bytes.fromhex("020000000101020000000001") + packet)
    net.world.run(1)
    assert list(map(question, asked))[:1] == [next_hop]
    if next_hop == SIX:
        # The external machine has no such IPv6 address, so inject the neighbor advertisement.
        reply = advertisement(bytes.fromhex("020000000909") + asked[0][6:], router=True)
        net.nodes["node1"].inject("ens9", reply)
        net.world.run(1)
    assert len(sent) == 1 and sent[0][:6] == (bytes.fromhex("020000000909") if next_hop == SIX else OUT)


@pytest.mark.parametrize("translated", [False, True])
def test_router_sends_time_exceeded_to_an_external_sender_from_its_external_address(translated):
    net = provider_network()
    if translated:
        net.must("node1", "ovn-nbctl --wait=hv lr-nat-add r1 dnat_and_snat 192.0.2.50 10.0.0.1")
    out = net.sh("out", f"ping -c 1 -W 1 -t 1 {'192.0.2.50' if translated else '10.0.0.1'}").out
    assert "From 192.0.2.10 icmp_seq=1 Time to live exceeded" in out


def is_advertisement(frame):
    """Whether a frame is an IPv6 router advertisement."""
    return frame[12:14] == b"\x86\xdd" and frame[20] == 58 and frame[54] == 134


@pytest.mark.parametrize("gateway", ["port", "router"])
def test_only_the_gateway_host_sends_advertisements_to_the_physical_network(gateway):
    net = provider_network()
    if gateway == "router":
        net.must(
            "node1",
            "ovn-nbctl clear logical_router_port r1-up gateway_chassis -- set logical_router r1 options:chassis=node1",
        )
    sent = {node: listen(net, node, "ens9", is_advertisement) for node in net.nodes}
    heard = {node: listen(net, node, f"vm{number}", is_advertisement) for number, node in enumerate(net.nodes, 1)}
    pace = "ipv6_ra_configs:send_periodic=true ipv6_ra_configs:max_interval=4 ipv6_ra_configs:min_interval=3"
    for port in ("r1-up", "r1-net"):
        net.must(
            "node1", f"ovn-nbctl --wait=hv set logical_router_port {port} ipv6_ra_configs:address_mode=slaac {pace}"
        )
    net.world.run(20)
    assert len(sent["node1"]) > 3 and not sent["node2"]
    # VMs get the advertisements from their own host's ovn-controller.
    assert all(len(frames) > 3 for frames in heard.values())


def test_a_standby_gateway_does_not_answer_solicitations_of_the_physical_network():
    net = provider_network()
    net.must("node1", "ovn-nbctl lrp-set-gateway-chassis r1-up node1 2 -- lrp-set-gateway-chassis r1-up node2 1")
    net.must("node1", "ovn-nbctl --wait=hv set logical_router_port r1-up ipv6_ra_configs:address_mode=slaac")
    sent = {node: listen(net, node, "ens9", is_advertisement) for node in net.nodes}
    net.world.run(20)
    assert sent["node1"] and not sent["node2"]


@pytest.mark.parametrize("name", ["aaa", "zzz"])
@pytest.mark.parametrize("addresses", ["02:00:00:00:00:01 10.0.0.99", "02:00:00:00:00:0d 10.0.0.1"], ids=["MAC", "IP"])
def test_running_vm_keeps_its_traffic_when_another_port_gets_its_address(name, addresses):
    net = provider_network()
    for other in range(4):
        # Try several duplicate ports, so that the result does not depend on the order of UUIDs.
        net.must(
            "node1",
            f"ovn-nbctl lsp-add net {name}{other} -- set logical_switch_port {name}{other} 'addresses=\"{addresses}\"'",
        )
        settle(net)
        assert answers(net, "node2", "10.0.0.1") == 3
        assert answers(net, "node1", "10.0.0.254") == 3
        assert "3 received" in net.sh("out", "ping -c 3 -W 1 10.0.0.1").out


def test_vm_behind_a_patch_port_is_bound():
    """os-vif's `per_port_bridge` gives each VM its own bridge, and sets `iface-id` on the patch port in br-int."""
    net = provider_network()
    net.must(
        "node1", "ovs-vsctl del-port br-int vm1 -- add-br pbr -- add-port pbr vm1 -- set Interface vm1 type=internal"
    )
    net.must("node1", "ip link set vm1 netns vm1 address 02:00:00:00:00:01")
    net.must("node1", "ip netns exec vm1 sh -c 'ip addr add 10.0.0.1/24 dev vm1; ip link set vm1 up'")
    inner = "add-port br-int ibp -- set Interface ibp type=patch options:peer=pbp external_ids:iface-id=p1"
    net.must("node1", f"ovs-vsctl add-port pbr pbp -- set Interface pbp type=patch options:peer=ibp -- {inner}")
    settle(net)
    assert net.must("node1", "ovn-nbctl lsp-get-up p1") == "up\n"
    assert answers(net, "node1", "10.0.0.2") == answers(net, "node2", "10.0.0.1") == 3


def test_unicast_arp_request_for_the_router_is_not_flooded_to_vms():
    net = provider_network()
    flooded = listen(net, "node2", "vm2", question)
    replies = listen(net, "node1", "vm1", lambda frame: frame[12:14] + frame[20:22] == b"\x08\x06\0\2")
    request = "020000000101 020000000001 0806 0001 0800 0604 0001 020000000001 0a000001 000000000000 0a0000fe"
    net.nodes["node1"].inject("vm1", bytes.fromhex(request))
    net.world.run(1)
    assert len(replies) == 1 and not flooded


def test_garps_over_the_rate_limit_reach_only_the_physical_network():
    net = provider_network()
    ports = range(40)
    for port in ports:
        net.must(
            "node1",
            f"ovs-vsctl add-port br-int v{port} -- set interface v{port} type=internal external_ids:iface-id=v{port}",
        )
    outside, beside = (
        listen(net, "node1", device, lambda frame: frame[6:11] == b"\x02\x01\0\0\0") for device in ("ens9", "v0")
    )
    adds = (f"-- lsp-add up v{n} -- lsp-set-addresses v{n} '02:01:00:00:00:{n:02x} 192.0.2.{100 + n}'" for n in ports)
    net.must("node1", f"ovn-nbctl --wait=hv {' '.join(adds)}")
    net.world.run(20)
    assert len(outside) == 5 * len(ports)
    assert FLOOD_BURST - 1 <= len(beside) <= FLOOD_BURST + 15 * FLOODS_A_SECOND


def test_gateway_chassis_does_not_become_active_until_it_has_flows():
    net = provider_network()
    add_gateway_host(net)
    net.must("node1", "ovn-nbctl lrp-set-gateway-chassis r1-up node1 10 -- lrp-set-gateway-chassis r1-up node3 20")

    def gateway() -> str:
        net.world.run(10)
        heard = {
            node: listen(net, node, "ens9", lambda frame: frame[:6] == OUT and frame[23] == 1)
            for node in ("node1", "node3")
        }
        assert answers(net, "node2", "192.0.2.1") == 3
        return " ".join(node for node, pings in heard.items() if pings)

    assert gateway() == "node3"
    net.stop("node3", "ovn-controller")
    net.stop("node3", "ovs-vswitchd")
    assert gateway() == "node1"
    net.start("node3", "ovs-vswitchd")
    assert gateway() == "node1"
    remote = net.must("node3", "ovs-vsctl get open . external_ids:ovn-remote").strip()
    net.must("node3", "ovs-vsctl set open . external_ids:ovn-remote=tcp:192.168.0.1:1")
    net.start("node3", "ovn-controller")
    assert gateway() == "node1"
    net.must("node3", f"ovs-vsctl set open . external_ids:ovn-remote={remote}")
    assert gateway() == "node3"
