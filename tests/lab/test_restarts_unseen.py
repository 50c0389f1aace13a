"""No VM can tell that a daemon has restarted, whatever state the features in use have."""

from __future__ import annotations

from ipaddress import ip_address

import pytest

from tests.lab.nat_networks import device, serve
from tests.lab.provider import provider_network, settle

pytestmark = pytest.mark.ci_only

FLOATING = "192.0.2.50"
VIPS = [f"10.9.0.{number}" for number in range(1, 7)]
BACKENDS = "10.0.0.1:80,10.0.0.2:80"
SETTINGS = [
    "set Logical_Switch net other_config:subnet=10.0.0.0/24 other_config:mcast_snoop=true",
    "lsp-add net later -- lsp-set-addresses later dynamic",
    "set Logical_Switch_Port wire options:localnet_learn_fdb=true",
    "lr-nat-add r1 snat 192.0.2.60 10.0.0.0/24",
    f"lr-nat-add r1 dnat_and_snat {FLOATING} 10.0.0.1",
    "acl-add net from-lport 1 ip allow-related",
    "acl-add net to-lport 1 'outport == \"p2\" && ip4.src == 192.0.2.1' drop",
    *(f"lb-add sticky {vip}:80 {BACKENDS} udp" for vip in VIPS[:3]),
    *(f"lb-add plain {vip}:80 {BACKENDS} udp" for vip in VIPS[3:]),
    "set Load_Balancer sticky options:affinity_timeout=600 -- ls-lb-add net sticky -- ls-lb-add net plain",
    "lsp-add net vip -- set Logical_Switch_Port vip type=virtual options:virtual-ip=10.0.0.99 "
    "options:virtual-parents=p1,p2",
]
LEARNED_ROWS = [
    "ovn-sbctl --columns=_uuid,ip,mac list MAC_Binding",
    "ovn-sbctl --columns=_uuid,mac,port_key list FDB",
    "ovn-sbctl --columns=logical_port,chassis,up,virtual_parent,tunnel_key list Port_Binding",
    "ovn-nbctl --columns=name,dynamic_addresses,up list Logical_Switch_Port",
]
CONVERSATIONS = [("vm2", "192.0.2.1"), ("vm1", "192.0.2.1"), ("out", FLOATING), ("vm1", "10.0.0.99")]
CONVERSATIONS += [("vm1", vip) for vip in VIPS]


class Site:
    """A network with lasting UDP conversations through SNAT, a floating IP, ACLs, VIPs and a virtual port."""

    def __init__(self):
        net = self.net = provider_network()
        for words in SETTINGS:
            net.must("node1", f"ovn-nbctl {words}")
        serve(net, "vm1", "vm2", "out")
        settle(net)
        net.must("node2", "ip netns exec vm2 ip addr add 10.0.0.99/24 dev vm2")
        self._sockets = [device(net, name).stack.udp.open() for name, _ in CONVERSATIONS]
        # The first round resolves addresses, and binds the virtual port.
        self.replies()

    def replies(self):
        """Each conversation's next reply, which names the server and the client's address. Then new sessions."""
        for (name, address), socket in zip(CONVERSATIONS, self._sockets):
            socket.received.clear()
            device(self.net, name).send_udp(socket, (ip_address(address), 80), b"?")
        self.net.wait(1)
        lasting = [[datagram.payload for datagram in socket.received] for socket in self._sockets]
        sessions = [device(self.net, "vm1").ask_udp(vip, 80, b"?", timeout=1) for vip in VIPS[:3]]
        return lasting + [[reply.payload.split()[0]] if reply else [] for reply in sessions]

    def rows(self):
        return [sorted(self.net.must("node1", command).strip().split("\n\n")) for command in LEARNED_ROWS]


@pytest.fixture(scope="module")
def site():
    return Site()


@pytest.mark.parametrize(
    ("host", "daemon"), [("node1", "ovn-northd"), ("node1", "ovn-controller"), ("node2", "ovn-controller")]
)
def test_conversations_and_learned_rows_stay_the_same_through_a_restart(site, host, daemon):
    replies = site.replies()
    rows = site.rows()
    assert all(replies)

    site.net.stop(host, daemon)
    assert site.replies() == replies
    site.net.start(host, daemon)
    for _ in range(5):
        assert site.replies() == replies
    assert site.rows() == rows
