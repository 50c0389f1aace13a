"""A network with backends on two hosts, and the states of their health checks."""

from __future__ import annotations

from pyovn.lab.network import Network


def two_hosts() -> Network:
    """A logical switch with a router port and one VM on each of two hosts."""
    net = Network()
    net.node("node1", "192.168.0.1", central=True)
    net.node("node2", "192.168.0.2")
    net.overlay()
    net.must("node1", "ovn-nbctl ls-add net0 -- lr-add r0 -- lrp-add r0 r0-net0 02:00:00:00:00:fe 10.0.0.254/24")
    net.must("node1", "ovn-nbctl lsp-add-router-port net0 net0-r0 r0-net0")
    for number, node in ((1, "node1"), (2, "node2")):
        net.must("node1", f"ovn-nbctl lsp-add net0 p{number}")
        net.must("node1", f"ovn-nbctl lsp-set-addresses p{number} '02:00:00:00:00:0{number} 10.0.0.{number}'")
        net.guest(node, f"vm{number}", f"02:00:00:00:00:0{number}", f"10.0.0.{number}/24", port=f"p{number}")
        net.must(node, f"ip -n vm{number} route add default via 10.0.0.254")
    net.must("node1", "ovn-nbctl --wait=hv sync")
    return net


def states(net: Network) -> dict[str, str]:
    """The Service_Monitor status of each backend address."""
    words = net.must("node1", "ovn-sbctl --bare --columns=ip,status list Service_Monitor").split()
    return dict(zip(words[::2], words[1::2], strict=True))
