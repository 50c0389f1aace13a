"""A server behind a VTEP gateway, which knows only VXLAN network identifiers and no logical ports."""

from __future__ import annotations

import pytest

from pyovn.lab.network import Network

MACS = {"vm1": "02:00:00:00:00:01", "vm2": "02:00:00:00:00:02", "server": "02:00:00:00:00:09"}


@pytest.mark.essential
@pytest.mark.long
def test_vms_and_a_server_behind_a_vtep_gateway_reach_each_other() -> None:
    net = Network()
    for number in (1, 2):
        net.node(f"node{number}", f"192.168.0.{number}", central=number == 1)
    net.overlay()
    net.node("rack", "192.168.0.9")
    net.must(
        "node1", "ovn-nbctl ls-add net0 -- lsp-add net0 gw -- lsp-set-type gw vtep -- lsp-set-addresses gw unknown"
    )
    net.must("node1", "ovn-nbctl lsp-set-options gw vtep-physical-switch=rack vtep-logical-switch=net0")
    for number in (1, 2):
        node = f"node{number}"
        name = f"vm{number}"
        net.must(node, "ovs-vsctl set open . external_ids:ovn-encap-type=geneve,vxlan")
        net.must("node1", f"ovn-nbctl lsp-add net0 {name} -- lsp-set-addresses {name} '{MACS[name]} 10.0.0.{number}'")
        net.guest(node, name, MACS[name], f"10.0.0.{number}/24", port=name)
    # Create the rows that ovn-controller-vtep would write for the gateway.
    net.must("node1", "ovn-sbctl chassis-add rack vxlan 192.168.0.9 -- set chassis rack other_config:is-vtep=true")
    net.must("node1", "ovn-nbctl --wait=hv sync")
    gateway = net.must("node1", "ovn-sbctl --bare --columns=_uuid find chassis name=rack").strip()
    net.must("node1", f"ovn-sbctl set port_binding gw chassis={gateway}")
    key = net.must("node1", "ovn-sbctl --bare --columns=tunnel_key list datapath_binding").strip()
    net.must("rack", "ovs-vsctl add-br br-int")
    for number in (1, 2):
        tunnel = f"type=vxlan options:remote_ip=192.168.0.{number} options:key={key}"
        net.must("rack", f"ovs-vsctl add-port br-int t{number} -- set interface t{number} {tunnel}")
    net.guest("rack", "server", MACS["server"], "10.0.0.9/24", port="server")
    net.must("node1", "ovn-nbctl --wait=hv sync")
    for source, node, target in (("vm1", "node1", 9), ("vm2", "node2", 9), ("server", "rack", 1), ("vm1", "node1", 2)):
        assert "2 received" in net.must(node, f"ip netns exec {source} ping -c 2 10.0.0.{target}"), (source, target)
    for question in ("vm2 10.0.0.9", "10.0.0.9 vm1"):
        assert "the connection works" in net.must("node1", f"pyovn why {question}")
    # The logical flows stay the same if a host has no VXLAN tunnel to the gateway.
    net.must("node2", "ovs-vsctl set open . external_ids:ovn-encap-type=geneve")
    net.wait(2)
    assert (
        net.sh("node2", "ip netns exec vm2 ping -c 2 10.0.0.9").status,
        net.sh("node1", "pyovn why vm2 10.0.0.9").status,
    ) == (1, 1)
