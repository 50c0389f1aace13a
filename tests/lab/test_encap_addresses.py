"""Hosts with several encap IPs: a packet is tunneled from the sending interface's `encap-ip` to the receiving
interface's.
"""

from __future__ import annotations

from dataclasses import dataclass
from ipaddress import IPv4Address

import pytest

from pyovn.lab.databases import Databases
from pyovn.lab.network import Network
from pyovn.lab.underlay import Endpoint

pytestmark = pytest.mark.long

ADDRESSES = {"node1": ("192.168.0.1", "192.168.1.1"), "node2": ("192.168.0.2", "192.168.1.2")}


@dataclass
class Heard:
    """A wrapper for a node that records the source and destination of each tunnel datagram that it receives."""

    node: Endpoint
    ways: list[tuple[str, str]]

    def receive_datagram(self, remote: int, local: int, port: int, payload: bytes) -> None:
        self.ways.append((str(IPv4Address(remote)), str(IPv4Address(local))))
        self.node.receive_datagram(remote, local, port, payload)

    def listening(self, port: int) -> Databases | None:
        return self.node.listening(port)


def network() -> tuple[Network, list[tuple[str, str]]]:
    """A network with two VMs on each host, and the list that collects the (source, destination) of its tunnel
    datagrams.
    """
    net = Network()
    for node, (first, second) in ADDRESSES.items():
        net.underlay.nodes[int(IPv4Address(second))] = net.node(node, first, central=node == "node1")
    net.overlay()
    ways: list[tuple[str, str]] = []
    for address, node in net.underlay.nodes.items():
        net.underlay.nodes[address] = Heard(node, ways)
    net.must("node1", "ovn-nbctl ls-add net0")
    for node, ips in ADDRESSES.items():
        net.must(
            node,
            "ovs-vsctl set open_vswitch . "
            f"external_ids:ovn-encap-ip={','.join(ips)} external_ids:ovn-encap-ip-default={ips[0]}",
        )
        for number in (1, 2):
            octet = int(node[-1]) * 10 + number
            name = f"vm{octet}"
            mac = f"02:00:00:00:00:{octet}"
            net.must("node1", f"ovn-nbctl lsp-add net0 p{octet} -- lsp-set-addresses p{octet} '{mac} 10.0.0.{octet}'")
            net.guest(node, name, mac, f"10.0.0.{octet}/24", port=f"p{octet}")
        net.must(node, f"ovs-vsctl set Interface {name} external_ids:encap-ip={ips[1]}")
    net.must("node1", "ovn-nbctl --wait=hv sync")
    return net, ways


@pytest.mark.essential
def test_each_interface_uses_its_own_encap_ip() -> None:
    net, ways = network()
    for sender in (11, 12):
        for receiver in (21, 22):
            net.must("node1", f"ip netns exec vm{sender} ping -c 1 10.0.0.{receiver}")
            ways.clear()
            assert "1 received" in net.must("node1", f"ip netns exec vm{sender} ping -c 1 10.0.0.{receiver}")
            there = (ADDRESSES["node1"][sender - 11], ADDRESSES["node2"][receiver - 21])
            assert ways == [there, there[::-1]]


def test_removed_encap_ip_is_no_longer_used() -> None:
    net, ways = network()
    net.must("node2", "ovs-vsctl set open_vswitch . external_ids:ovn-encap-ip=192.168.0.2")
    net.must("node1", "ovn-nbctl --wait=hv sync")
    net.wait(15)  # Wait until the VMs have stopped sending router solicitations.
    ways.clear()
    assert "2 received" in net.must("node1", "ip netns exec vm12 ping -c 2 10.0.0.22")
    assert {address for way in ways for address in way} == {"192.168.1.1", "192.168.0.2"}


def test_tunnel_to_a_gateway_chassis_uses_its_default_encap_ip() -> None:
    net, ways = network()
    net.must(
        "node1",
        "ovn-nbctl lr-add r -- lrp-add r in 02:00:00:00:01:01 10.0.0.254/24 -- lsp-add-router-port net0 to-in in",
    )
    net.must(
        "node1",
        "ovn-nbctl ls-add up -- lrp-add r out 02:00:00:00:01:02 192.0.2.1/24 -- lsp-add-router-port up to-out out",
    )
    net.must(
        "node1", "ovn-nbctl lrp-set-gateway-chassis out node2 -- static-mac-binding-add out 192.0.2.9 02:00:00:00:00:09"
    )
    net.must("node1", "ip netns exec vm11 ip route add default via 10.0.0.254")
    for default in ADDRESSES["node2"]:
        net.must("node2", f"ovs-vsctl set open_vswitch . external_ids:ovn-encap-ip-default={default}")
        net.world.run(20)
        ways.clear()
        net.sh("node1", "ip netns exec vm11 ping -c 1 -W 1 192.0.2.9")
        assert set(ways) == {("192.168.0.1", default)}
