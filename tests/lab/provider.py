"""A typical cloud network: VMs on two hosts, a router with its gateway on one of them, and a provider network."""

from __future__ import annotations

import re
from collections.abc import Callable

from pyovn.lab.network import Network

MACHINES = {"node1": 1, "node2": 2}
Heard = list[tuple[str, bytes]]


def provider_network() -> Network:
    """Build the network.

    `vm1` and `vm2` are on the logical switch `net`. The router port `r1-up` leads to the physical network, which has
    the machine `out`.
    """
    net = Network()
    for node, number in MACHINES.items():
        net.node(node, f"192.168.0.{number}", central=number == 1)
    net.overlay()
    net.machine("out")
    net.lan("prov", ("node1", "ens9"), ("node2", "ens9"), ("out", "eth0"))
    for node in MACHINES:
        net.must(
            node,
            "ovs-vsctl add-br br-ex -- add-port br-ex ens9 -- set open . external_ids:ovn-bridge-mappings=prov:br-ex",
        )
    net.must("node1", "ovn-nbctl ls-add net -- lr-add r1 -- ls-add up")
    net.must(
        "node1",
        "ovn-nbctl lrp-add r1 r1-net 02:00:00:00:01:01 10.0.0.254/24 fd00::fe/64 "
        "-- lsp-add-router-port net net-r1 r1-net",
    )
    net.must(
        "node1",
        "ovn-nbctl lrp-add r1 r1-up 02:00:00:00:02:01 192.0.2.10/24 2001:db8:1::10/64 "
        "-- lsp-add-router-port up up-r1 r1-up",
    )
    net.must("node1", "ovn-nbctl lsp-add-localnet-port up wire prov -- lrp-set-gateway-chassis r1-up node1")
    net.must("out", "ip addr add 192.0.2.1/24 dev eth0")
    net.must("out", "ip route add 10.0.0.0/24 via 192.0.2.10")
    for node, number in MACHINES.items():
        mac = f"02:00:00:00:00:0{number}"
        address = f"10.0.0.{number}"
        net.must(
            "node1", f"ovn-nbctl lsp-add net p{number} -- lsp-set-addresses p{number} '{mac} {address} fd00::{number}'"
        )
        net.guest(node, f"vm{number}", mac, f"{address}/24", port=f"p{number}")
        net.must(node, f"ip netns exec vm{number} ip route add default via 10.0.0.254")
    settle(net)
    return net


def add_gateway_host(net: Network) -> None:
    """Add `node3`, a chassis on the physical network without VMs."""
    net.node("node3", "192.168.0.3")
    net.join("node3")
    net.nodes["node3"].plug("ens9", net.lans["prov"])
    net.must(
        "node3",
        "ovs-vsctl add-br br-ex -- add-port br-ex ens9 -- set open . external_ids:ovn-bridge-mappings=prov:br-ex",
    )


def settle(net: Network) -> None:
    """Wait until every host has applied the latest change, and one second more."""
    net.must("node1", "ovn-nbctl --wait=hv sync")
    net.world.run(1)


def answers(net: Network, node: str, to: str) -> int:
    """Ping `to` three times from the VM on `node`, and return the number of replies."""
    out = net.sh(node, f"ip netns exec vm{MACHINES[node]} ping -c 3 -W 1 {to}").out
    return int(re.search(r"(\d+) received", out)[1])


def listen(net: Network, node: str, device: str, wanted: Callable[[bytes], bool]) -> list[bytes]:
    """A list that, from now on, collects the frames that a node's ovs-vswitchd sends to `device` and for which `wanted`
    is true.
    """
    frames: list[bytes] = []
    net.nodes[node].taps.append(
        lambda where, frame: frames.append(frame) if where == device and wanted(frame) else None
    )
    return frames
