"""Port mirroring to a logical port, to a host interface and through a tunnel."""

from __future__ import annotations

from collections import Counter

import pytest

from pyovn.lab.network import Network
from pyovn.packet import ethernet, icmp4, ipv4

pytestmark = pytest.mark.long

FILTERS = {"both": (2, 2), "from-lport": (0, 2), "to-lport": (2, 0)}
"""For each mirror filter, how many requests and replies of two pings to the port are copied."""


def network() -> Network:
    """Three VMs, each on its own host: two that ping each other, and one that receives the mirrored packets."""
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
    """A counter of the ICMP messages that ovs-vswitchd sends to a device, by ICMP type."""
    counts: Counter[int] = Counter()

    def tap(interface: str, frame: bytes) -> None:
        read = ethernet.parse(frame)
        if interface == device and read.type == ethernet.TYPE_IPV4:
            counts[icmp4.parse(ipv4.parse(read.payload).payload).type] += 1

    net.nodes[node].taps.append(tap)
    return counts


@pytest.mark.essential(step=3)
@pytest.mark.parametrize("which", FILTERS)
def test_mirror_copies_to_another_logical_port(which: str) -> None:
    net = network()
    copies = watch(net, "node3", "vm3")
    net.must("node1", f"ovn-nbctl --wait=hv mirror-add m lport {which} p3 -- lsp-attach-mirror p2 m")
    assert "2 received" in net.must("node1", "ip netns exec vm1 ping -c 2 10.0.0.2")
    assert (copies[8], copies[0]) == FILTERS[which]
    # The mirror's target port still works as an ordinary port.
    assert "1 received" in net.must("node3", "ip netns exec vm3 ping -c 1 10.0.0.1")


@pytest.mark.parametrize("which", FILTERS)
def test_mirror_copies_to_a_host_interface(which: str) -> None:
    net = network()
    net.must("node2", "ovs-vsctl add-port br-int ids -- set Interface ids type=internal external_ids:mirror-id=watcher")
    copies = watch(net, "node2", "ids")
    net.must("node1", f"ovn-nbctl --wait=hv mirror-add m local {which} watcher -- lsp-attach-mirror p2 m")
    assert "2 received" in net.must("node1", "ip netns exec vm1 ping -c 2 10.0.0.2")
    assert (copies[8], copies[0]) == FILTERS[which]
    net.must("node1", "ovn-nbctl --wait=hv lsp-detach-mirror p2 m")
    copies.clear()
    net.must("node1", "ip netns exec vm1 ping -c 2 10.0.0.2")
    assert not copies


@pytest.mark.essential(step=2)
@pytest.mark.parametrize("kind", ["gre", "erspan"])
def test_mirror_copies_through_a_tunnel(kind: str) -> None:
    net = network()
    net.must(
        "node3",
        "ovs-vsctl add-br br-mon -- add-port br-mon t0 "
        f"-- set Interface t0 type={kind} options:remote_ip=flow options:key=7",
    )
    net.must("node3", "ovs-vsctl add-port br-mon probe -- set Interface probe type=internal")
    # Mirror everything to the probe, because a learning bridge would soon stop flooding the copies to it.
    everything = "ovs-vsctl -- --id=@p get port probe -- --id=@m create mirror name=all select_all=true output_port=@p"
    net.must("node3", f"{everything} -- set bridge br-mon mirrors=@m")
    copies = watch(net, "node3", "probe")
    net.must("node1", f"ovn-nbctl --wait=hv mirror-add m {kind} 7 both 192.168.0.3 -- lsp-attach-mirror p2 m")
    assert "2 received" in net.must("node1", "ip netns exec vm1 ping -c 2 10.0.0.2")
    assert (copies[8], copies[0]) == (2, 2)
    net.must("node1", "ovn-nbctl --wait=hv mirror-del m")
    net.must("node1", "ip netns exec vm1 ping -c 2 10.0.0.2")
    assert (copies[8], copies[0]) == (2, 2)
