"""IP fragments pass a load balancer (on a router or a switch, with or without L4 ports), and cross tunnels."""

from __future__ import annotations

import pytest

from pyovn.lab import load
from pyovn.lab.network import Network
from pyovn.packet import ethernet, ipv4, udp
from pyovn.packet.ethernet import Ethernet
from pyovn.packet.ipv4 import Ipv4
from pyovn.packet.udp import Udp

CLIENT = 0xC0A80102
ROUTER = 0x000001010203
VIP = 0xAC100114
SERVER = 0xAC100102
CLIENT_MAC = 0xF00000010203
PAYLOAD = b"x" * 1000
MORE = 0x2000


class Served:
    """A client behind a gateway router, and a server."""

    def __init__(self) -> None:
        self.net = Network()
        self.heard = list[tuple[str, bytes]]()
        self.net.node("node1", "192.168.0.1", central=True)
        self.net.overlay()
        chassis = self.net.must("node1", "ovs-vsctl get Open_vSwitch . external_ids:system-id").strip().strip('"')
        self.ask(f"lr-add lr -- set logical_router lr options:chassis={chassis}")
        for switch, mac, subnet in (
            ("public", "00:00:01:01:02:03", "192.168.1"),
            ("internal", "00:00:01:01:02:04", "172.16.1"),
        ):
            port = f"lr-{switch}"
            self.ask(
                f"ls-add {switch} -- lrp-add lr {port} {mac} {subnet}.1/24 "
                f"-- lsp-add-router-port {switch} {switch}-lr {port}"
            )
        for name, switch, mac, address in (
            ("client", "public", "f0:00:00:01:02:03", "192.168.1.2"),
            ("server", "internal", "f0:00:0f:01:02:03", "172.16.1.2"),
        ):
            self.ask(f"lsp-add {switch} {name} -- lsp-set-addresses {name} '{mac} {address}'")
            self.net.guest("node1", name, mac, f"{address}/24", port=name)
        self.net.nodes["node1"].taps.append(lambda device, frame: self.heard.append((device, frame)))

    def ask(self, words: str) -> None:
        self.net.must("node1", f"ovn-nbctl --wait=hv {words}")

    def ends(self) -> list[tuple[int, bytes]]:
        """Send a datagram in two fragments to the VIP.

        Returns the destination and payload of each fragment that the server gets.
        """
        whole = udp.build(Udp(4000, 4242, PAYLOAD), CLIENT, VIP)
        self.heard.clear()
        for start, end in ((0, 880), (880, len(whole))):
            packet = Ipv4(
                CLIENT,
                VIP,
                ipv4.UDP,
                whole[start:end],
                ident=7,
                fragment=start // 8 | (MORE if end < len(whole) else 0),
            )
            frame = ethernet.build(Ethernet(ROUTER, CLIENT_MAC, ethernet.TYPE_IPV4, ipv4.build(packet)))
            self.net.nodes["node1"].inject("client", frame)
        self.net.world.run(0.1)
        arrived = (frame for device, frame in self.heard if device == "server" and frame[12:14] == b"\x08\0")
        got = [ipv4.parse(ethernet.parse(frame).payload) for frame in arrived]
        return [(packet.dst, packet.payload) for packet in got]


@pytest.fixture(scope="module")
def served() -> Served:
    return Served()


@pytest.mark.parametrize(("vip", "backend"), [("172.16.1.20", "172.16.1.2"), ("172.16.1.20:4242", "172.16.1.2:4242")])
@pytest.mark.parametrize(("kind", "place"), [("lr", "lr"), ("ls", "public")])
def test_both_fragments_of_a_datagram_to_a_vip_reach_the_backend(
    served: Served, kind: str, place: str, vip: str, backend: str
) -> None:
    protocol = "udp" if ":" in vip else ""
    served.ask(f"lb-add lb1 {vip} {backend} {protocol} -- {kind}-lb-add {place} lb1")
    arrived = served.ends()
    served.ask(f"{kind}-lb-del {place} lb1 -- lb-del lb1")
    whole = udp.build(Udp(4000, 4242, PAYLOAD), CLIENT, SERVER)
    assert arrived == [(SERVER, whole[:880]), (SERVER, whole[880:])]


@pytest.mark.parametrize("family", [0, 1])
@pytest.mark.parametrize("size", [2000, 9000, 30000])
def test_reassembled_datagrams_cross_tunnels(family: int, size: int) -> None:
    lab = load('hosts: 2\nswitch:\n  a: {subnet: [10.0.1.0/24, "fd00:1::/64"], vms: [a1, a2]}')
    lab.nbctl("--wait=hv", "acl-add", "a", "to-lport", "1", "ip", "allow-related")
    assert lab.vms["a1"].host != lab.vms["a2"].host
    assert "1 received" in lab.must("a1", f"ping -c 1 -s {size} {lab.vms['a2'].addresses[family]}")
