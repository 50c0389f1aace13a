"""A provider network for tests of NAT, and machines that answer with their names."""

from __future__ import annotations

from pyovn.lab.guest import Guest
from pyovn.lab.network import Network
from tests.lab.provider import add_gateway_host, provider_network


def device(net: Network, name: str) -> Guest:
    """The network stack of a VM, or of the machine outside."""
    return net.machines[name].guests["eth0"] if name == "out" else net.nodes[f"node{name[-1]}"].guests[name]


def serve(net: Network, *names: str) -> None:
    """Make each machine answer on TCP and UDP port 80 with its name. The UDP reply also has the client's address."""
    for name in names:
        guest = device(net, name)
        guest.serve_tcp(80, lambda said, name=name: name.encode() if said else None)
        guest.serve_udp(80, lambda datagram, name=name: f"{name} {datagram.source}".encode())


def answers(net: Network, client: str, address: str, port: int = 80) -> tuple[str, str]:
    """Send a TCP and a UDP request from `client`, and return both replies."""
    guest = device(net, client)
    socket = guest.tcp_connect(address, port, b"?", timeout=3)
    datagram = guest.ask_udp(address, port, b"?", timeout=3)
    return bytes(socket.received).decode(), datagram.payload.decode() if datagram else ""


def bridged_network() -> Network:
    """A provider network with `redirect-type=bridged`: the VMs' logical switch is a VLAN, and packets reach the gateway
    on a third host through the physical network.
    """
    net = provider_network()
    add_gateway_host(net)
    for number, node in enumerate(net.nodes, 1):
        net.must(node, f"ovs-vsctl set open . external_ids:ovn-chassis-mac-mappings=prov:02:cc:00:00:00:0{number}")
    net.must("node1", "ovn-nbctl lsp-add-localnet-port net vlan prov -- set Logical_Switch_Port vlan tag_request=11")
    net.must("node1", "ovn-nbctl lrp-del-gateway-chassis r1-up node1 -- lrp-set-gateway-chassis r1-up node3")
    net.must("node1", "ovn-nbctl lrp-set-redirect-type r1-up bridged")
    return net
