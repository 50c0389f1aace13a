"""The CNI field `hostGateway`: each host has its own port on the logical switch, and is its containers' default
gateway.
"""

from itertools import count

import pytest

from tests.cli.containers.hosts import Faulty, Killed, addresses, cni, is_change, network, reaches, remains, remote

pytestmark = pytest.mark.long


@pytest.mark.essential
def test_each_host_is_the_gateway_of_its_containers():
    one, two = network(2)
    first = cni(one, "ADD", hostGateway=True, routes=[{"dst": "10.0.0.0/8"}])
    second, third = (cni(two, "ADD", name, hostGateway=True, **remote(two)) for name in "ab")
    assert [each["ips"][0]["gateway"] for each in (first, second, third)] == ["10.5.0.2", "10.5.0.4", "10.5.0.4"]
    assert first["routes"][:2] == [{"dst": "10.0.0.0/8", "gw": "10.5.0.1"}, {"dst": "0.0.0.0/0", "gw": "10.5.0.2"}]
    one.net.sync()
    for address in (*addresses(first), *addresses(second)):
        one.sh(f"ping -c 1 -W 1 {address}")
    # The host's reply has a source address that is not its port's, so port security must allow it.
    assert reaches(one, "a", one.net.addresses["node1"])
    one.sh("ovn-nbctl problems")


def test_cni_gc_keeps_the_host_gateway_port(host):
    result = cni(host, "ADD", hostGateway=True)
    assert cni(host, "GC", **{"cni.dev/valid-attachments": [{"containerID": "a", "ifname": "eth0"}]}) == {}
    assert cni(host, "CHECK", prevResult=result) == {}


@pytest.mark.parametrize("line", ["ip link del gw-net0", "ip link set gw-net0 down", "ip address flush dev gw-net0"])
def test_cni_check_reports_a_broken_gateway_and_the_next_add_repairs_it_with_the_same_addresses(host, line):
    cni(host, "ADD", "b")
    result = cni(host, "ADD", hostGateway=True)
    cni(host, "DEL", "b")
    host.sh(f"{line}; sleep 1")
    assert "the gateway 10.5.0.3" in cni(host, "CHECK", prevResult=result)["msg"]
    cni(host, "ADD", "b", hostGateway=True)
    assert cni(host, "CHECK", prevResult=result) == {} and reaches(host, "a", "10.5.0.3")


def test_the_next_add_completes_a_gateway_whose_creation_was_killed_at_any_step(host):
    for step in count():
        with pytest.raises(Killed):
            cni(Faulty(host, step, "killed", is_change), "ADD", hostGateway=True)
        is_complete = "fd05:" in host.net.sh(host.node, "ip address show dev gw-net0").out
        assert (
            reaches(host, "a", cni(host, "ADD", hostGateway=True)["ips"][0]["gateway"]) and len(remains(host)) == 6
        ), step
        if is_complete:
            break
        cni(host, "DEL")
        host.sh("ip link del gw-net0; sleep 1")
    assert step > 5
