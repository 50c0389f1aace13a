"""Tests which router's MAC address replaces another host's chassis MAC address when several routers share a provider
network.
"""

import re

import pytest

from pyovn.lab import Network

CHASSIS_MAC = "0a:00:00:00:00:02"


def router_mac(number):
    return f"02:00:00:00:ff:0{number}"


def provider_network(routers):
    """Two hosts and a provider network. The routers, given as (number, addresses), are attached one after the other."""
    net = Network()
    net.node("node1", "192.168.0.1", central=True)
    net.node("node2", "192.168.0.2")
    net.overlay()
    net.must("node1", "ovs-vsctl add-br br-ex -- set Open_vSwitch . external_ids:ovn-bridge-mappings=phys:br-ex")
    net.must("node2", f"ovs-vsctl set Open_vSwitch . external_ids:ovn-chassis-mac-mappings=phys:{CHASSIS_MAC}")
    net.must("node1", "ovn-nbctl ls-add pub -- lsp-add-localnet-port pub ln phys -- lsp-add pub vm")
    net.guest("node1", "vm", "02:00:00:00:00:01", "10.0.1.9/24", port="vm")
    for number, addresses in routers:
        net.must(
            "node1", f"ovn-nbctl lr-add r{number} -- lrp-add r{number} rp{number} {router_mac(number)} {addresses}"
        )
        net.must("node1", f"ovn-nbctl --wait=hv lsp-add-router-port pub sp{number} rp{number}")
    return net


def restored(net, packet, source=CHASSIS_MAC):
    """The first source MAC address that the flows write into a frame from the physical network, or None."""
    trace = net.sh("node1", f"ovs-appctl ofproto/trace br-int in_port=patch-br-int-to-ln,dl_src={source},{packet}")
    assert not trace.status, trace.err
    found = re.search(r"set_field:(\S+)->eth_src", trace.out)
    return found and found[1]


@pytest.mark.parametrize("order", [(1, 2), (2, 1)])
def test_restored_router_mac_does_not_depend_on_the_order_of_router_creation(order):
    net = provider_network((number, f"10.0.1.{number}/24") for number in order)
    assert restored(net, "ip,nw_dst=10.0.1.9") == router_mac(1)
    net.must("node1", "ovn-nbctl --wait=hv lr-del r1")
    assert restored(net, "ip,nw_dst=10.0.1.9") == router_mac(2)


@pytest.mark.parametrize(
    "command", ["lrp-set-gateway-chassis rp1 node1", "set Logical_Router r1 options:chassis=node1"]
)
def test_mac_of_a_distributed_router_port_is_restored_in_preference_to_a_gateway_port(command):
    net = provider_network([(1, "10.0.1.1/24"), (2, "10.0.1.2/24")])
    net.must("node1", f"ovn-nbctl --wait=hv {command}")
    assert restored(net, "ip,nw_dst=10.0.1.9") == router_mac(2)


def test_restored_mac_is_that_of_the_router_on_the_destination_subnet():
    net = provider_network([(1, "10.0.1.1/24 fd00:1::1/64"), (2, "10.0.2.1/16 fd00:2::1/64")])
    for number in (1, 2):
        assert restored(net, f"ip,nw_dst=10.0.{number}.9") == router_mac(number)
        assert restored(net, f"ipv6,ipv6_dst=fd00:{number}::9") == router_mac(number)
    assert restored(net, "ip,nw_dst=192.0.2.1") == router_mac(1)
    assert restored(net, "ip,nw_dst=10.0.2.9", source="0a:00:00:00:00:99") is None
