"""Copies of what a logical port sends and receives, where somebody watches."""

from __future__ import annotations

from collections import Counter

import pytest

from pyovn.lab.network import Network
from pyovn.packet import ethernet, icmp4, ipv4

FILTERS = {"both": (2, 2), "from-lport": (0, 2), "to-lport": (2, 0)}
"""Of two pings to the port: how many requests, and how many answers, are copied."""


def network() -> Network:
    """Two machines that speak, and one that watches, each on a host of its own."""
    net = Network()
    for number in (1, 2, 3):
        net.node(f"node{number}", f"192.168.0.{number}", central=number == 1)
    net.overlay()
    net.must("node1", "ovn-nbctl ls-add net0")
    for number in (1, 2, 3):
        mac = f"02:00:00:00:00:0{number}"
        net.must("node1", f"ovn-nbctl lsp-add net0 p{number} -- lsp-set-addresses p{number} '{mac} 10.0.0.{number}'")
        net.guest(f"node{number}", f"vm{number}", mac, f"10.0.0.{number}/24", port=f"p{number}")
    net.must("node1", "ovn-nbctl --wait=hv sync")
    return net


def watch(net: Network, node: str, device: str) -> Counter[int]:
    """ICMP messages that a device of a host hears, by type."""
    heard: Counter[int] = Counter()

    def tap(interface: str, frame: bytes) -> None:
        read = ethernet.parse(frame)
        if interface == device and read.type == ethernet.TYPE_IPV4:
            heard[icmp4.parse(ipv4.parse(read.payload).payload).type] += 1

    net.nodes[node].taps.append(tap)
    return heard


@pytest.mark.parametrize("which", FILTERS)
def test_mirror_copies_to_another_logical_port(which: str) -> None:
    net = network()
    heard = watch(net, "node3", "vm3")
    net.must("node1", f"ovn-nbctl --wait=hv mirror-add m lport {which} p3 -- lsp-attach-mirror p2 m")
    assert "2 received" in net.must("node1", "ip netns exec vm1 ping -c 2 10.0.0.2")
    assert (heard[8], heard[0]) == FILTERS[which]
    # Who watches is a machine like others.
    assert "1 received" in net.must("node3", "ip netns exec vm3 ping -c 1 10.0.0.1")


@pytest.mark.parametrize("which", FILTERS)
def test_mirror_copies_to_a_host_interface(which: str) -> None:
    net = network()
    net.must("node2", "ovs-vsctl add-port br-int ids -- set Interface ids type=internal external_ids:mirror-id=watcher")
    heard = watch(net, "node2", "ids")
    net.must("node1", f"ovn-nbctl --wait=hv mirror-add m local {which} watcher -- lsp-attach-mirror p2 m")
    assert "2 received" in net.must("node1", "ip netns exec vm1 ping -c 2 10.0.0.2")
    assert (heard[8], heard[0]) == FILTERS[which]
    net.must("node1", "ovn-nbctl --wait=hv lsp-detach-mirror p2 m")
    heard.clear()
    net.must("node1", "ip netns exec vm1 ping -c 2 10.0.0.2")
    assert not heard


@pytest.mark.parametrize("kind", ["gre", "erspan"])
def test_mirror_copies_through_a_tunnel(kind: str) -> None:
    net = network()
    net.must("node3", f"ovs-vsctl add-br br-mon -- add-port br-mon t0 -- set Interface t0 type={kind} options:remote_ip=flow options:key=7")
    net.must("node3", "ovs-vsctl add-port br-mon probe -- set Interface probe type=internal")
    # An ordinary switch learns, and soon sends the watcher nothing any more.
    everything = "ovs-vsctl -- --id=@p get port probe -- --id=@m create mirror name=all select_all=true output_port=@p"
    net.must("node3", f"{everything} -- set bridge br-mon mirrors=@m")
    heard = watch(net, "node3", "probe")
    net.must("node1", f"ovn-nbctl --wait=hv mirror-add m {kind} 7 both 192.168.0.3 -- lsp-attach-mirror p2 m")
    assert "2 received" in net.must("node1", "ip netns exec vm1 ping -c 2 10.0.0.2")
    assert (heard[8], heard[0]) == (2, 2)
    net.must("node1", "ovn-nbctl --wait=hv mirror-del m")
    net.must("node1", "ip netns exec vm1 ping -c 2 10.0.0.2")
    assert (heard[8], heard[0]) == (2, 2)
