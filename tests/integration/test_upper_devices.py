"""Devices on top of a switch port, such as the macvlan devices of containers, keep their traffic with
either datapath.
"""

from __future__ import annotations

import pytest

from tests.integration.host_stack import PROTOCOLS, answered, machine
from tests.integration.two_switches import cable, ip, stop_switch
from tests.integration.veths import send_bulk
from tests.integration.veths import veths as veths
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

GUEST = "192.0.2.77"
BRIDGE = "192.0.2.2"


@pytest.fixture(params=["true", "false"], ids=["ebpf", "python"])
def host(request, veths):
    """Host a, and the empty namespace `guest`."""
    veths.vsctl("a", "set", "open_vswitch", ".", f"other_config:fast-path={request.param}")
    veths.namespace("guest")
    return veths


def add_lan(host):
    host.namespace("lan")
    cable(host, "a", "lan", "nic")
    ip(host, "lan", "addr add 192.0.2.1/24 dev nic")
    ip(host, "a", f"addr add {BRIDGE}/24 dev br0", "link set br0 up")


def add_guest(host, kind):
    """Create the upper device directly in the guest's namespace, so that the host's namespace never has it."""
    if host.run("sh", "-c", f"ip link add link nic name eth0 netns {host.name}-guest type {kind} || echo no", host="a"):
        pytest.skip(f"the kernel has no {kind}")
    ip(host, "guest", f"addr add {GUEST}/24 dev eth0", "link set eth0 up")


def lan_reaches(host, address):
    """Whether a ping is answered. It needs an ARP broadcast first."""
    ip(host, "lan", "neigh flush all")
    return "1 received" in host.run("ping", "-c1", "-W1", address, host="lan", check=False)


@pytest.mark.parametrize("kind", ["macvlan mode bridge", "macvtap mode bridge", "ipvlan mode l2"])
@pytest.mark.parametrize("first", ["guest", "port"])
def test_guest_of_an_upper_device_and_the_bridge_both_work(host, kind, first):
    add_lan(host)
    if first == "guest":
        add_guest(host, kind)
    host.vsctl("a", "add-port", "br0", "nic")
    if first == "port":
        add_guest(host, kind)
    assert host.vsctl("a", "get", "interface", "nic", "error").strip() == "[]"
    eventually(lambda: lan_reaches(host, GUEST))
    eventually(lambda: lan_reaches(host, BRIDGE))


def test_macvlan_guest_and_the_bridge_carry_bulk_tcp_after_a_restart(host):
    add_lan(host)
    host.vsctl("a", "add-port", "br0", "nic")
    add_guest(host, "macvlan")
    eventually(lambda: lan_reaches(host, GUEST))
    stop_switch(host, "a")
    assert lan_reaches(host, GUEST)
    host.start_switch("a")
    eventually(lambda: lan_reaches(host, BRIDGE))
    send_bulk(host, "lan", "guest", GUEST)
    send_bulk(host, "lan", "a", BRIDGE)


def test_macvlan_guest_works_beside_a_tc_filter(host):
    add_lan(host)
    if host.run(
        "sh",
        "-c",
        "tc qdisc add dev nic ingress && tc filter add dev nic ingress u32 match u32 0 0 || echo no",
        host="a",
    ):
        pytest.skip("the kernel has no such filters")
    add_guest(host, "macvlan")
    host.vsctl("a", "add-port", "br0", "nic")
    eventually(lambda: lan_reaches(host, GUEST))
    eventually(lambda: lan_reaches(host, BRIDGE))


def test_vlan_device_in_another_namespace_keeps_its_traffic(host):
    add_lan(host)
    host.vsctl("a", "add-port", "br0", "nic")
    add_guest(host, "vlan id 7")
    ip(host, "lan", "link add link nic name nic.7 up type vlan id 7", "addr add 192.0.2.78/30 dev nic.7")
    eventually(lambda: lan_reaches(host, GUEST))


def test_host_stack_receives_no_frames_from_a_port_with_a_macvlan_device(host):
    end = machine(host, "veth")
    mac = int(host.run("ip", "-br", "link", "show", "nic", host="a").split()[2].replace(":", ""), 16)
    try:
        add_guest(host, "macvlan")
        eventually(lambda: answered(end, mac) == PROTOCOLS)
        host.vsctl("a", "add-port", "br0", "nic")
        assert answered(end, mac) == set()
        ip(host, "guest", "link del eth0")
        assert answered(end, mac) == set()
    finally:
        end.close()
