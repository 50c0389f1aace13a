"""A UDP client that keeps its source port moves to a new backend when the old one has left its VIP, and only then."""

from __future__ import annotations

from contextlib import contextmanager, nullcontext
from ipaddress import ip_address

import pytest

from tests.lab.provider import provider_network, settle

pytestmark = pytest.mark.ci_only

FAMILIES = {"ipv4": ("10.0.9.9", "10.0.0.2", "10.0.0.3"), "ipv6": ("fd09::9", "fd00::2", "fd00::3")}


class Service:
    """The client `vm1` on node1, and the servers `vm2` and `vm3` on node2.

    `vip`, `old` and `new` are addresses with port 53.
    """

    def __init__(self, family="ipv4"):
        self.net = net = provider_network()
        self.addresses = FAMILIES[family]
        self.vip, self.old, self.new = (f"[{each}]:53" if family == "ipv6" else f"{each}:53" for each in self.addresses)
        self.nbctl("lsp-add net p3 -- lsp-set-addresses p3 '02:00:00:00:00:03 10.0.0.3 fd00::3'")
        net.guest("node2", "vm3", "02:00:00:00:00:03", "10.0.0.3/24", port="p3").add_route("0.0.0.0/0", "10.0.0.254")
        for number, node in ((1, "node1"), (2, "node2"), (3, "node2")):
            guest = net.nodes[node].guests[f"vm{number}"]
            guest.add_address(f"fd00::{number}/64")
            guest.add_route("::/0", "fd00::fe")
            guest.serve_udp(53, lambda _, number=number: f"vm{number}".encode())
        net.wait(3)
        self.client = net.nodes["node1"].guests["vm1"]
        self.socket = self.client.stack.udp.open()

    def nbctl(self, words):
        self.net.must("node1", f"ovn-nbctl --wait=sb {words}")
        self.net.wait(1)

    def add(self, name, backend, protocol="udp", vip=None):
        return f"lb-add {name} {vip or self.vip} {backend} {protocol} -- ls-lb-add net {name}"

    def replace_backend(self):
        self.nbctl(f"--may-exist lb-add dns {self.vip} {self.new} udp")

    def add_tenant(self, vip):
        """Add an unconnected switch with a VM on the client's host, and a load balancer whose backend has the address
        `old`.
        """
        self.nbctl(f"ls-add other -- lsp-add other p4 -- lb-add theirs {vip} {self.old} udp -- ls-lb-add other theirs")
        self.net.guest("node1", "vm4", "02:00:00:00:00:04", "10.0.0.2/24", port="p4")
        settle(self.net)

    @contextmanager
    def controller_stopped(self):
        self.net.stop("node1", "ovn-controller")
        yield
        self.net.start("node1", "ovn-controller")
        settle(self.net)

    def is_tracked(self, vip):
        return f"dst={vip}," in self.net.must("node1", "ovs-appctl dpctl/dump-conntrack")

    def answerer(self, address=None):
        """The name of the server that answers the client's next datagram, which always has the same source port."""
        self.socket.received.clear()
        self.client.send_udp(self.socket, (ip_address(address or self.addresses[0]), 53), b"?")
        self.net.wait(1)
        return b"".join(datagram.payload for datagram in self.socket.received).decode()


def connected(family="ipv4"):
    service = Service(family)
    service.nbctl(service.add("dns", service.old))
    assert service.answerer() == "vm2"
    return service


@pytest.mark.parametrize("family", FAMILIES)
def test_client_moves_when_its_backend_is_replaced(family):
    service = connected(family)
    service.replace_backend()
    assert service.answerer() == "vm3"


def test_client_moves_when_its_load_balancer_is_deleted():
    service = connected()
    service.nbctl(f"lb-del dns -- {service.add('other', service.new)}")
    assert service.answerer() == "vm3"


def behind_router():
    service = Service()
    service.nbctl(f"lb-add dns 192.0.2.30:53 {service.old} udp -- lr-lb-add r1 dns")
    service.client = service.net.machines["out"].guests["eth0"]
    service.socket = service.client.stack.udp.open()
    assert service.answerer("192.0.2.30") == "vm2"
    return service


def test_client_of_a_routers_load_balancer_moves():
    service = behind_router()
    service.nbctl(f"--may-exist lb-add dns 192.0.2.30:53 {service.new} udp")
    assert service.answerer("192.0.2.30") == "vm3"


@pytest.mark.parametrize("family", FAMILIES)
def test_client_moves_when_a_template_variable_changes(family):
    service = Service(family)
    variables = f"""variables:vip='"{service.addresses[0]}"' variables:backends='"{service.old}"'"""
    service.nbctl(f"create Chassis_Template_Var chassis=node1 {variables}")
    service.nbctl(f"--template lb-add dns ^vip:53 ^backends udp {family} -- ls-lb-add net dns")
    assert service.answerer() == "vm2"
    service.nbctl(f"""set Chassis_Template_Var node1 variables:backends='"{service.new}"'""")
    assert service.answerer() == "vm3"


def test_client_moves_although_its_backend_still_serves_another_vip():
    service = connected()
    service.nbctl(
        f"{service.add('second', service.old, vip='10.0.9.8:53')} -- {service.add('stream', service.old, 'tcp')}"
    )
    assert service.answerer("10.0.9.8") == "vm2"
    service.replace_backend()
    assert service.is_tracked("10.0.9.8") and service.answerer() == "vm3"


@pytest.mark.parametrize("vip", ["10.0.9.9:53", "10.0.9.8:53"])
def test_client_moves_although_another_tenant_has_the_same_backend(vip):
    service = connected()
    service.add_tenant(vip)
    service.replace_backend()
    assert service.answerer() == "vm3"


def test_client_of_a_router_moves_although_another_tenant_has_the_same_vip_and_backend():
    service = behind_router()
    service.add_tenant("192.0.2.30:53")
    service.nbctl(f"--may-exist lb-add dns 192.0.2.30:53 {service.new} udp")
    assert service.answerer("192.0.2.30") == "vm3"


@pytest.mark.parametrize("own", ["10.0.9.9 10.0.0.2", "10.0.9.9:53 10.0.0.2:53 udp"])
@pytest.mark.parametrize("vip", ["10.0.9.9:53", "10.0.9.8:53"])
def test_connection_stays_when_another_tenant_loses_the_same_backend(own, vip):
    service = Service()
    service.nbctl(f"lb-add dns {own} -- ls-lb-add net dns")
    service.add_tenant(vip)
    assert service.answerer() == "vm2"
    service.nbctl("lb-del theirs")
    assert service.is_tracked("10.0.9.9")


@pytest.mark.parametrize("family", FAMILIES)
@pytest.mark.parametrize("is_stopped", [False, True])
def test_client_of_a_vip_without_a_port_moves(family, is_stopped):
    service = Service(family)
    vip, old, new = service.addresses
    service.nbctl(f"lb-add all {vip} {old} -- ls-lb-add net all")
    assert service.answerer() == "vm2"
    with service.controller_stopped() if is_stopped else nullcontext():
        service.nbctl(f"--may-exist lb-add all {vip} {new}")
    assert service.answerer() == "vm3"


@pytest.mark.parametrize("removed", ["all", "dns"])
def test_connection_stays_while_the_vip_has_its_backend_with_or_without_a_port(removed):
    service = connected()
    service.nbctl("lb-add all 10.0.9.9 10.0.0.2 -- ls-lb-add net all")
    service.nbctl(f"lb-del {removed}")
    assert service.is_tracked("10.0.9.9")


@pytest.mark.parametrize("is_stopped", [False, True])
def test_connection_stays_when_its_vip_moves_to_another_load_balancer(is_stopped):
    service = connected()
    service.nbctl("lr-lb-add r1 dns")
    with service.controller_stopped() if is_stopped else nullcontext():
        service.nbctl(f"lb-del dns -- {service.add('other', f'{service.old},{service.new}')}")
    assert service.is_tracked("10.0.9.9")


def test_direct_connection_to_a_removed_backend_stays():
    service = connected()
    assert service.answerer("10.0.0.2") == "vm2"
    service.replace_backend()
    connections = service.net.must("node1", "ovs-appctl dpctl/dump-conntrack")
    assert "dst=10.0.9.9" not in connections and "orig=(src=10.0.0.1,dst=10.0.0.2" in connections


@pytest.mark.parametrize("family", FAMILIES)
def test_client_moves_when_its_backend_was_replaced_while_ovn_controller_was_stopped(family):
    service = connected(family)
    with service.controller_stopped():
        service.replace_backend()
    assert service.answerer() == "vm3"
