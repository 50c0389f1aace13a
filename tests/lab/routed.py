"""A test network with two dual-stack guests on two hosts.

The guests are on different logical switches, with a router between them.
"""

from __future__ import annotations

from pyovn.lab import Network
from pyovn.lab.guest import Guest


def routed(*, options: str = "") -> tuple[Network, Guest, Guest]:
    """The network with its guests; `options` are settings of the router's ports."""
    net = Network()
    net.node("node1", "192.168.0.1", central=True)
    net.node("node2", "192.168.0.2")
    net.overlay()
    net.must("node1", "ovn-nbctl lr-add r")
    for number in (1, 2):
        port = f"lrp-add r r-net{number} 02:00:00:00:01:0{number} 10.0.{number}.254/24 fd00:{number}::fe/64"
        net.must(
            "node1",
            f"ovn-nbctl ls-add net{number} -- {port} -- lsp-add-router-port net{number} net{number}-r r-net{number}",
        )
        if options:
            net.must("node1", f"ovn-nbctl set Logical_Router_Port r-net{number} {options}")
        mac = f"02:00:00:00:00:0{number}"
        addresses = f"'{mac} 10.0.{number}.1 fd00:{number}::1'"
        net.must("node1", f"ovn-nbctl lsp-add net{number} p{number} -- lsp-set-addresses p{number} {addresses}")
        guest = net.guest(f"node{number}", f"vm{number}", mac, f"10.0.{number}.1/24", port=f"p{number}")
        guest.add_address(f"fd00:{number}::1/64")
        guest.add_route("default", f"10.0.{number}.254")
        guest.add_route("default", f"fd00:{number}::fe")
    net.must("node1", "ovn-nbctl --wait=hv sync")
    return net, net.nodes["node1"].guests["vm1"], net.nodes["node2"].guests["vm2"]
