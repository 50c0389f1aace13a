"""When a NAT rule ends, so do its connections, and only then."""

from __future__ import annotations

from ipaddress import ip_address

import pytest

from tests.lab.nat_networks import device, serve
from tests.lab.provider import provider_network, settle

pytestmark = pytest.mark.ci_only

FLOATING = "192.0.2.50"
OUTSIDE = "192.0.2.1"


class Client:
    """A machine that keeps one UDP socket, as a VPN does."""

    def __init__(self, net, name):
        self._net = net
        self._guest = device(net, name)
        self._socket = self._guest.stack.udp.open()

    def ask(self, address):
        """The server's name, and the client's address as the server sees it."""
        self._socket.received.clear()
        self._guest.send_udp(self._socket, (ip_address(address), 80), b"?")
        self._net.wait(1)
        return b"".join(datagram.payload for datagram in self._socket.received).decode()


def nbctl(net, words):
    net.must("node1", f"ovn-nbctl --wait=sb {words}")
    net.wait(1)


@pytest.fixture(params=["gateway port", "gateway router", "common zone", "shared zone"])
def net(request):
    net = provider_network()
    if request.param == "common zone":
        nbctl(net, "set NB_Global . options:use_common_zone=true")
    elif request.param != "gateway port":
        nbctl(net, "lrp-del-gateway-chassis r1-up node1 -- set Logical_Router r1 options:chassis=node1")
    if request.param == "shared zone":
        nbctl(net, "set Logical_Router r1 options:snat-ct-zone=777")
    serve(net, "vm1", "vm2", "out")
    settle(net)
    return net


def change_while_stopped(net, words):
    net.stop("node1", "ovn-controller")
    nbctl(net, words)
    net.start("node1", "ovn-controller")
    settle(net)


@pytest.mark.parametrize("change", [nbctl, change_while_stopped])
def test_floating_ip_takes_its_traffic_to_the_new_owner(net, change):
    nbctl(net, f"lr-nat-add r1 dnat_and_snat {FLOATING} 10.0.0.1")
    outsider = Client(net, "out")
    former_owner = Client(net, "vm1")
    assert outsider.ask(FLOATING).startswith("vm1")
    assert FLOATING in former_owner.ask(OUTSIDE)

    change(net, f"lr-nat-del r1 dnat_and_snat {FLOATING} -- lr-nat-add r1 dnat_and_snat {FLOATING} 10.0.0.2")
    assert outsider.ask(FLOATING).startswith("vm2")
    assert "10.0.0.1" in former_owner.ask(OUTSIDE)


def test_subnet_continues_under_its_new_address_unless_the_zone_may_be_the_hosts(net, request):
    nbctl(net, "lr-nat-add r1 snat 192.0.2.60 10.0.0.0/24")
    client = Client(net, "vm1")
    assert "192.0.2.60" in client.ask(OUTSIDE)
    nbctl(net, "lr-nat-del r1 snat 10.0.0.0/24 -- lr-nat-add r1 snat 192.0.2.61 10.0.0.0/24")
    if "shared zone" in request.node.name:
        assert "dst=192.0.2.60," in net.must("node1", "ovs-appctl dpctl/dump-conntrack zone=777")
    else:
        assert "192.0.2.61" in client.ask(OUTSIDE)


@pytest.mark.parametrize("make", [nbctl, change_while_stopped])
@pytest.mark.parametrize(
    "change",
    [
        "set NAT {nat} logical_port=p1 external_mac='\"02:00:00:00:09:09\"'",
        "set NAT {nat} external_port_range=1000-2000",
        f"lr-nat-del r1 dnat_and_snat {FLOATING} -- lr-nat-add r1 dnat_and_snat {FLOATING} 10.0.0.1",
        "lr-nat-del r1 snat 10.0.0.0/24",
        "lrp-set-gateway-chassis r1-up node2 100",
    ],
)
def test_other_changes_end_no_connection(change, make):
    net = provider_network()
    serve(net, "vm1", "out")
    nbctl(net, f"lr-nat-add r1 dnat_and_snat {FLOATING} 10.0.0.1 -- lr-nat-add r1 snat 192.0.2.60 10.0.0.0/24")
    assert Client(net, "out").ask(FLOATING) and Client(net, "vm1").ask(OUTSIDE)

    def translated():
        lines = net.must("node1", "ovs-appctl dpctl/dump-conntrack").splitlines()
        return sorted(line for line in lines if FLOATING in line)

    before = translated()
    nat = net.must("node1", f"ovn-nbctl --bare --columns=_uuid find NAT external_ip={FLOATING}").strip()
    make(net, change.format(nat=nat))
    assert len(before) >= 2 and translated() == before
