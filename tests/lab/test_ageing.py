"""MAC bindings and FDB entries expire when idle, and stay while they are in use."""

from __future__ import annotations

import pytest

from pyovn.lab.lan import physical_mac
from pyovn.lab.topology_file import read, simulated
from tests.lab.provider import answers, listen, provider_network, settle

pytestmark = pytest.mark.long

AGE_S = 40


def learned(net, table, *columns):
    """The rows of a southbound table."""
    return sorted(net.must("node1", f"ovn-sbctl --bare --columns={','.join(columns)} list {table}").split("\n\n"))


def known(net):
    """The addresses on the physical network that have a MAC binding.

    The router also learns the VMs' addresses, but those are left out.
    """
    return {row.split("\n")[0] for row in learned(net, "MAC_Binding", "ip") if row.startswith("192.0.2.")}


def renewed(net):
    """The timestamp of the external machine's MAC binding."""
    return int(net.must("node1", "ovn-sbctl --bare --columns=timestamp find MAC_Binding ip=192.0.2.1"))


@pytest.mark.essential
def test_idle_mac_bindings_expire_and_used_ones_stay():
    net = provider_network()
    net.must("node1", f"ovn-nbctl --wait=hv set logical_router r1 options:mac_binding_age_threshold={AGE_S}")
    assert "1 received" in net.sh("out", "ping -c 1 -W 1 10.0.0.1").out
    assert known(net) == {"192.0.2.1"}
    before = renewed(net)
    for _ in range(12):
        net.world.run(AGE_S / 4)
        assert "1 received" in net.sh("out", "ping -c 1 -W 1 10.0.0.1").out
        assert known(net) == {"192.0.2.1"}
    assert renewed(net) - before > 2000 * AGE_S
    net.world.run(3 * AGE_S)
    assert known(net) == set()


def test_neighbor_that_only_receives_is_probed():
    net = provider_network()
    net.must("node1", f"ovn-nbctl --wait=hv set logical_router r1 options:mac_binding_age_threshold={AGE_S}")
    net.sh("node1", "ip netns exec vm1 ping -c 1 -W 1 192.0.2.1")
    assert known(net) == {"192.0.2.1"}
    asked = listen(
        net,
        "node1",
        "ens9",
        lambda frame: frame[12:14] == b"\x08\x06" and frame[21] == 1 and frame[28:32] != frame[38:42],
    )
    # One-way traffic: these datagrams get no reply, so only the router's own ARP probes can refresh the binding.
    datagram = bytes.fromhex("02000000010102000000000108004500001c00010000401100000a000001c00002011111222200080000")
    for _ in range(12):
        net.nodes["node1"].inject("vm1", datagram)
        net.world.run(AGE_S / 4)
        assert known(net) == {"192.0.2.1"}
    assert asked and all(frame[:6] == physical_mac("out", "eth0").to_bytes(6, "big") for frame in asked)


NEXT_HOPS = {"198.51.100.1": "192.0.2.1", "2001:db8:ffff::1": "2001:db8::1"}
"""The next hop towards each of two distant addresses."""


def network_with_a_gateway(host):
    """A VM on `host`, and its router's gateway on node1."""
    net = simulated(read("hosts = 2"))
    net.switch("web", "10.0.0.0/24")
    net.vm("vm1", "web", host=host, address="10.0.0.2")
    net.router("r1", "web", outside="192.0.2.10/24", gateway="node1")
    for command in (
        f"set Logical_Router r1 options:mac_binding_age_threshold={AGE_S}",
        "add Logical_Router_Port r1-web networks '\"fd00::1/64\"'",
        "add Logical_Router_Port r1-outside networks '\"2001:db8::10/64\"'",
        "lr-route-add r1 ::/0 2001:db8::1",
        "--wait=hv lr-nat-add r1 snat 2001:db8::10 fd00::/64",
    ):
        net.must("node1", f"ovn-nbctl {command}")
    net.must("vm1", "ip address add fd00::2/64 dev vm1 nodad; ip -6 route add default via fd00::1")
    for address in ("198.51.100.1/32", "2001:db8:ffff::1/128 nodad", "2001:db8::1/64 nodad"):
        net.must("outside", f"ip address add {address} dev eth0")
    # The next hop's own requests for the router's address would refresh its MAC binding.
    mac = net.nbctl("get", "Logical_Router_Port", "r1-outside", "mac")
    net.must("outside", f"ip -6 neigh replace 2001:db8::10 lladdr {mac} dev eth0 nud permanent")
    return net


def binding_of(net, address):
    return net.must("node1", f"ovn-sbctl --bare --columns=_uuid find MAC_Binding 'ip=\"{address}\"'")


@pytest.mark.parametrize("address", NEXT_HOPS)
@pytest.mark.parametrize("host", ["node1", "node2"])
def test_mac_binding_of_a_next_hop_stays_while_a_vm_uses_it(host, address):
    net = network_with_a_gateway(host)
    rows = set()
    for _ in range(20):
        assert net.vms["vm1"].ping(address)
        rows.add(binding_of(net, NEXT_HOPS[address]))
        net.wait(AGE_S / 4)
    assert len(rows) == 1 and "" not in rows


def test_mac_binding_of_a_silent_next_hop_expires_although_another_host_sends_to_it():
    net = network_with_a_gateway("node2")
    assert net.vms["vm1"].ping("2001:db8:ffff::1")
    net.must("outside", "ip address del 2001:db8::1/64 dev eth0")
    for _ in range(12):
        net.vms["vm1"].ping("2001:db8:ffff::1")
        net.wait(AGE_S / 4)
    assert binding_of(net, "2001:db8::1") == ""


@pytest.mark.essential
def test_idle_fdb_entries_expire_and_used_ones_stay():
    net = provider_network()
    net.must("node1", f"ovn-nbctl set logical_switch net other_config:fdb_age_threshold={AGE_S}")
    net.must("node1", "ovn-nbctl lsp-set-addresses p2 unknown")
    settle(net)
    assert answers(net, "node2", "10.0.0.1") == 3
    assert learned(net, "FDB", "mac") == ["02:00:00:00:00:02\n"]
    for _ in range(12):
        net.world.run(AGE_S / 4)
        assert answers(net, "node2", "10.0.0.1") == 3
        assert learned(net, "FDB", "mac") == ["02:00:00:00:00:02\n"]
    net.world.run(3 * AGE_S)
    assert learned(net, "FDB", "mac") == [""]
