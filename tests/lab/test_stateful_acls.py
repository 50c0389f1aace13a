"""Stateful ACLs and IP protocols without ports: the allowed side gets replies, and the other side cannot initiate."""

from __future__ import annotations

import pytest

from pyovn.lab.guest.echo import Ping
from pyovn.lab.guest.packets import address
from pyovn.lab.network import Network
from pyovn.packet import ethernet, ipv4
from pyovn.packet.ethernet import Ethernet
from pyovn.packet.ipv4 import Ipv4
from tests.lab.provider import provider_network
from tests.lab.routed import routed

MAC = 0x020000000000
ADDRESS = 0x0A000000
ALL_VRRP_ROUTERS = 0xE0000012
ALL_OSPF_ROUTERS = 0xE0000005
GRE = 47
ESP = 50
AH = 51
OSPF = 89
VRRP = 112


class Guarded:
    """A VM on each of two hosts. The ACLs let vm1 open any connection, and vm2 only reply."""

    def __init__(self) -> None:
        self.net = Network()
        self.heard = list[tuple[str, bytes]]()
        self.net.node("node1", "192.168.0.1", central=True)
        self.net.node("node2", "192.168.0.2")
        self.net.overlay()
        self.net.must("node1", "ovn-nbctl ls-add net0")
        for number in (1, 2):
            mac = f"02:00:00:00:00:0{number}"
            address = f"10.0.0.{number}"
            self.net.must("node1", f"ovn-nbctl lsp-add net0 p{number} -- lsp-set-addresses p{number} '{mac} {address}'")
            self.net.guest(f"node{number}", f"vm{number}", mac, f"{address}/24", port=f"p{number}")
            self.net.nodes[f"node{number}"].taps.append(lambda device, frame: self.heard.append((device, frame)))
        self.net.must("node1", "ovn-nbctl acl-add net0 from-lport 1000 'inport == \"p1\" && ip4' allow-related")
        self.net.must("node1", "ovn-nbctl --wait=hv acl-add net0 from-lport 900 'inport == \"p2\" && ip4' drop")

    def arrives(self, sender: int, protocol: int, group: int = 0) -> bool:
        """Whether a packet from one VM reaches the other unchanged."""
        packet = Ipv4(ADDRESS + sender, group or ADDRESS + 3 - sender, protocol, b"\x21\1\2\3" * 5)
        mac = 0x01005E000000 | group & 0x7FFFFF if group else MAC + 3 - sender
        frame = ethernet.build(Ethernet(mac, MAC + sender, ethernet.TYPE_IPV4, ipv4.build(packet)))
        self.heard.clear()
        self.net.nodes[f"node{sender}"].inject(f"vm{sender}", frame)
        self.net.world.run(0.1)
        return (f"vm{3 - sender}", frame) in self.heard


@pytest.fixture(scope="module")
def guarded() -> Guarded:
    return Guarded()


@pytest.mark.parametrize("protocol", [GRE, ESP, AH, OSPF, 0, 4, 41, 255])
def test_portless_protocol_passes_in_reverse_only_after_the_allowed_side_has_sent(
    guarded: Guarded, protocol: int
) -> None:
    assert not guarded.arrives(2, protocol)
    assert guarded.arrives(1, protocol)
    assert guarded.arrives(2, protocol)


@pytest.mark.parametrize(("protocol", "group"), [(VRRP, ALL_VRRP_ROUTERS), (OSPF, ALL_OSPF_ROUTERS)])
def test_routing_protocol_multicast_follows_the_acls(guarded: Guarded, protocol: int, group: int) -> None:
    assert guarded.arrives(1, protocol, group)
    assert not guarded.arrives(2, protocol, group)


@pytest.mark.long
@pytest.mark.parametrize("tier", [0, 1, 3])
def test_connection_ends_when_an_acl_of_any_tier_blocks_it(tier: int) -> None:
    net = provider_network()
    icmp = "'outport == \"p2\" && icmp4'"
    net.must("node1", f"ovn-nbctl --wait=hv acl-add net to-lport 1000 {icmp} allow-related")
    ping = Ping(address("10.0.0.2"), count=40, interval=0.25)
    net.nodes["node1"].guests["vm1"].begin_ping(ping)
    net.world.run(3)
    assert ping.received > 10
    # Keep one stateful ACL, so that the logical switch still tracks connections.
    other = "acl-add net to-lport 1 'outport == \"p1\" && tcp.dst == 9' allow-related"
    net.must(
        "node1", f"ovn-nbctl --wait=hv acl-del net -- --tier={tier} acl-add net to-lport 1000 {icmp} drop -- {other}"
    )
    before = ping.received
    net.world.run(5)
    assert ping.received == before


def test_ovn_dns_reply_passes_acls():
    net, _, _ = routed()
    net.must(
        "node1", "ovn-nbctl --id=@d create DNS records:db.example=10.0.9.9 -- add Logical_Switch net1 dns_records @d"
    )
    net.must("node1", "ovn-nbctl --wait=hv acl-add net1 to-lport 1000 udp drop")
    assert net.must("node1", "ip netns exec vm1 dig +short @10.0.1.254 db.example") == "10.0.9.9\n"


def test_acls_of_a_localnet_port_do_not_see_the_conntrack_state_of_the_sender():
    net = provider_network()
    net.must("node1", "ovn-nbctl lsp-add up p3 -- lsp-set-addresses p3 '02:00:00:00:00:03 192.0.2.3'")
    net.guest("node1", "vm3", "02:00:00:00:00:03", "192.0.2.3/24", port="p3")
    net.must("node1", "ovn-nbctl acl-add up from-lport 1000 'inport == \"p3\" && ip4' allow-related")
    net.must("node1", "ovn-nbctl --wait=hv acl-add up to-lport 1000 'outport == \"wire\" && ip4 && ct.est' drop")
    assert "3 received" in net.sh("node1", "ip netns exec vm3 ping -c 3 -W 1 192.0.2.1").out
    # So these ACLs are stateless: they also apply to replies.
    net.must("node1", "ovn-nbctl --wait=hv acl-add up to-lport 1000 'outport == \"wire\" && icmp4' drop")
    assert " 0 received" in net.sh("out", "ping -c 3 -W 1 192.0.2.3").out
