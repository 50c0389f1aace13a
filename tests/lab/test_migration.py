"""Live migration of a VM under traffic, during which both hosts bind its port."""

from __future__ import annotations

import pytest

from pyovn.lab.guest import Guest
from pyovn.lab.network import Network
from pyovn.packet import arp, ethernet
from tests.lab.provider import add_gateway_host, provider_network, settle

pytestmark = pytest.mark.long

MAC = "02:00:00:00:00:01"
IP = "10.0.0.1"


def network(*, physical: bool = False) -> tuple[Network, Guest]:
    """A switch on three hosts. The VM of port p1 runs on node1, and its migration target is plugged in on node2."""
    net = Network()
    for number in (1, 2, 3):
        net.node(f"node{number}", f"192.168.0.{number}", central=number == 1)
    net.overlay()
    net.must("node1", "ovn-nbctl ls-add net0")
    if physical:
        net.lan("phys", *((node, "eth1") for node in net.nodes))
        for node in net.nodes:
            net.must(node, "ovs-vsctl add-br br-ex -- add-port br-ex eth1")
            net.must(node, "ovs-vsctl set open_vswitch . external_ids:ovn-bridge-mappings=phys:br-ex")
        net.must("node1", "ovn-nbctl lsp-add-localnet-port net0 wire phys")
    for number in (1, 3):
        mac = f"02:00:00:00:00:0{number}"
        net.must("node1", f"ovn-nbctl lsp-add net0 p{number} -- lsp-set-addresses p{number} '{mac} 10.0.0.{number}'")
    old = net.guest("node1", "vm1", MAC, f"{IP}/24", port="p1")
    net.guest("node2", "moved", MAC, f"{IP}/24", port="p1")
    net.guest("node3", "vm3", "02:00:00:00:00:03", "10.0.0.3/24", port="p3")
    return net, old


def row(net: Network, *columns: str) -> list[str]:
    """Columns of p1's Port_Binding row."""
    return net.must("node1", f"ovn-sbctl --bare --columns={','.join(columns)} list Port_Binding p1").split()


def chassis(net: Network, name: str) -> str:
    """The UUID of a host's Chassis row."""
    return net.must("node1", f"ovn-sbctl --bare --columns=_uuid find Chassis name={name}").strip()


def test_both_hosts_bind_a_migrating_port() -> None:
    net, _ = network()
    net.must("node1", "ovn-nbctl --wait=hv lsp-set-options p1 requested-chassis=node1,node2")
    assert row(net, "chassis", "additional_chassis") == [chassis(net, "node1"), chassis(net, "node2")]
    net.must("node1", "ovn-nbctl --wait=hv lsp-set-options p1 requested-chassis=node2")
    assert row(net, "chassis", "additional_chassis", "up") == [chassis(net, "node2"), "true"]
    net.must("node1", "ovn-nbctl --wait=hv lsp-set-options p1 requested-chassis=node1,node2")
    net.must("node2", "ovs-vsctl del-port moved")
    net.must("node1", "ovn-nbctl --wait=hv sync")
    assert row(net, "chassis", "additional_chassis") == [chassis(net, "node1")]


def ping(net: Network, count: int, interval: float = 0.01) -> str:
    """Ping the migrating VM from vm3, and return ping's statistics line."""
    out = net.sh("node3", f"ip netns exec vm3 ping -c {count} -i {interval} -W 0.5 {IP}").out
    return out.splitlines()[-2] if "---" in out else out


def speak(net: Network, node: str, device: str, kind: str = "rarp") -> None:
    """Inject the RARP or gratuitous ARP with which a hypervisor announces a migrated VM."""
    mac = 0x020000000001
    if kind == "rarp":
        question = bytes((0, 1, 8, 0, 6, 4, 0, 3)) + (mac.to_bytes(6, "big") + bytes(4)) * 2
        frame = ethernet.Ethernet(ethernet.BROADCAST, mac, 0x8035, question)
    else:
        claim = arp.build(arp.Arp(arp.REQUEST, mac, 0x0A000001, 0, 0x0A000001))
        frame = ethernet.Ethernet(ethernet.BROADCAST, mac, ethernet.TYPE_ARP, claim)
    net.nodes[node].inject(device, ethernet.build(frame))


@pytest.mark.essential(step=2)
@pytest.mark.parametrize("physical", [False, True], ids=["overlay", "provider"])
@pytest.mark.parametrize("strategy", ["rarp", "garp"])
def test_vm_migration_loses_no_packet(strategy: str, physical: bool) -> None:
    net, old = network(physical=physical)
    net.must("node1", "ovn-nbctl lsp-set-options p1 requested-chassis=node1")
    net.must("node1", "ovn-nbctl --wait=hv sync")
    # Both hosts had claimed the port, so wait for the next GARP, which corrects the physical network's MAC table.
    net.wait(2)
    assert ping(net, 20) == "20 packets transmitted, 20 received, 0% packet loss, time 190ms"
    net.must(
        "node1", f"ovn-nbctl --wait=hv lsp-set-options p1 requested-chassis=node1,node2 activation-strategy={strategy}"
    )
    # Until it is activated, the migration target gets no packets.
    receivers = []
    net.nodes["node2"].taps.append(lambda interface, frame: receivers.append(interface))
    assert ping(net, 20) == "20 packets transmitted, 20 received, 0% packet loss, time 190ms"
    assert "moved" not in receivers
    # The hypervisor stops the source VM, and announces the target.
    old.up = False
    speak(net, "node2", "moved", strategy)
    net.world.run(0.01)
    assert ping(net, 20) == "20 packets transmitted, 20 received, 0% packet loss, time 190ms"
    assert "additional-chassis-activated=node2" in " ".join(row(net, "options"))
    net.must("node1", "ovn-nbctl lsp-set-options p1 requested-chassis=node2")
    assert ping(net, 20) == "20 packets transmitted, 20 received, 0% packet loss, time 190ms"
    assert row(net, "chassis", "additional_chassis") == [chassis(net, "node2")]


FLOATING_IP = "192.0.2.21"


def migration_with_floating_ip(strategy: str = "activation-strategy=rarp") -> tuple[Network, Guest]:
    """A VM with a distributed floating IP has begun to migrate from node1 to node2. Also returns the VM on node1."""
    net = provider_network()
    add_gateway_host(net)
    net.must("node1", "ovn-nbctl lrp-del-gateway-chassis r1-up node1 -- lrp-set-gateway-chassis r1-up node3")
    net.must("node1", "ovn-nbctl lsp-set-options up-r1 router-port=r1-up nat-addresses=router")
    net.must("node1", "ovn-nbctl lsp-add net p5 -- lsp-set-addresses p5 '02:00:00:00:00:05 10.0.0.5'")
    net.must("node1", f"ovn-nbctl lr-nat-add r1 dnat_and_snat {FLOATING_IP} 10.0.0.5 p5 02:00:00:00:02:05")
    net.must("node1", f"ovn-nbctl --wait=hv lsp-set-options p5 requested-chassis=node1,node2 {strategy}")
    guests = []
    for node, name in (("node1", "source"), ("node2", "target")):
        guests.append(net.guest(node, name, "02:00:00:00:00:05", "10.0.0.5/24", port="p5"))
        net.must(node, f"ip netns exec {name} ip route add default via 10.0.0.254")
    net.wait(20)  # Until the first series of gratuitous ARPs has ended.
    return net, guests[0]


def floating_ip_answers(net: Network) -> bool:
    settle(net)
    return " 3 received" in net.sh("out", f"ping -c 3 -i 0.1 -W 1 {FLOATING_IP}").out


def test_floating_ip_follows_the_vm_before_requested_chassis_changes() -> None:
    net, source = migration_with_floating_ip()
    assert floating_ip_answers(net)
    source.up = False
    speak(net, "node2", "target")
    assert floating_ip_answers(net)
    net.must("node1", "ovs-vsctl del-port source")
    assert floating_ip_answers(net)
    net.must("node1", "ovn-nbctl lsp-set-options p5 requested-chassis=node2")
    assert floating_ip_answers(net)


def test_floating_ip_returns_to_the_source_when_an_activated_migration_is_aborted() -> None:
    net, source = migration_with_floating_ip()
    source.up = False
    speak(net, "node2", "target")
    assert floating_ip_answers(net)
    source.up = True
    net.sh("node1", "ip netns exec source ip route add default via 10.0.0.254")
    net.must("node2", "ovs-vsctl del-port target")
    net.must("node1", "ovn-nbctl lsp-set-options p5 requested-chassis=node1")
    assert floating_ip_answers(net)


def test_activations_of_earlier_migrations_do_not_move_the_floating_ip() -> None:
    net, _ = migration_with_floating_ip()
    speak(net, "node2", "target")
    net.must("node1", "ovn-nbctl --wait=hv lsp-set-options p5 requested-chassis=node2,node1 activation-strategy=rarp")
    speak(net, "node1", "source")
    net.must("node1", "ovn-nbctl --wait=hv lsp-set-options p5 requested-chassis=node1,node2 activation-strategy=rarp")
    net.must("node2", "ip netns exec target ip route del default")
    assert floating_ip_answers(net)


def announce_virtual_ip(net: Network, node: str, guest: str) -> None:
    """Inject the VM's gratuitous ARP for the virtual IP address."""
    mac = 0x020000000005
    claim = arp.build(arp.Arp(arp.REQUEST, mac, 0x0A000064, 0, 0x0A000064))
    net.nodes[node].inject(guest, ethernet.build(ethernet.Ethernet(ethernet.BROADCAST, mac, ethernet.TYPE_ARP, claim)))
    net.wait(1.5)


def migration_with_virtual_port(strategy: str) -> Network:
    """The migrating VM of `migration_with_floating_ip`, which is the only parent of a virtual port that nobody has
    claimed yet.
    """
    net, _ = migration_with_floating_ip(strategy)
    net.must("node1", "ovn-nbctl lsp-add net vip -- lsp-set-addresses vip '02:00:00:00:00:64 10.0.0.100'")
    net.must(
        "node1",
        "ovn-nbctl --wait=hv lsp-set-type vip virtual -- lsp-set-options vip virtual-ip=10.0.0.100 virtual-parents=p5",
    )
    return net


def virtual_port(net: Network) -> list[str]:
    """The virtual port's chassis, parent and `up`."""
    net.wait(1)
    return net.must("node1", "ovn-sbctl --bare --columns=chassis,virtual_parent,up list Port_Binding vip").split()


@pytest.mark.parametrize("strategy", ["", "activation-strategy=rarp"])
@pytest.mark.parametrize("announcers", [("source",), ("target",), ("source", "target")], ids=" and ".join)
@pytest.mark.parametrize("unplugs_first", [False, True], ids=["option first", "unplugged first"])
def test_virtual_port_follows_its_migrating_vm(strategy: str, announcers: tuple[str, ...], unplugs_first: bool) -> None:
    net = migration_with_virtual_port(strategy)
    if "source" in announcers:
        announce_virtual_ip(net, "node1", "source")
    speak(net, "node2", "target")
    net.wait(1)
    if "target" in announcers:
        announce_virtual_ip(net, "node2", "target")
    steps = ["ovn-nbctl lsp-set-options p5 requested-chassis=node2", "ovs-vsctl del-port source"]
    for step in reversed(steps) if unplugs_first else steps:
        net.must("node1", step)
        net.wait(1)
    assert virtual_port(net) == [chassis(net, "node2"), "p5", "true"]


def test_virtual_port_moves_at_activation_and_returns_when_the_migration_is_aborted() -> None:
    net = migration_with_virtual_port("activation-strategy=rarp")
    announce_virtual_ip(net, "node1", "source")
    assert virtual_port(net) == [chassis(net, "node1"), "p5", "true"]
    speak(net, "node2", "target")
    assert virtual_port(net) == [chassis(net, "node2"), "p5", "true"]
    net.must("node2", "ovs-vsctl del-port target")
    net.must("node1", "ovn-nbctl lsp-set-options p5 requested-chassis=node1")
    assert virtual_port(net) == [chassis(net, "node1"), "p5", "true"]
    net.must("node1", "ovs-vsctl del-port source")
    assert virtual_port(net) == ["false"]
