"""ovn-northd, ovn-controller, `ovn-nbctl problems` and `pyovn check` agree on which addresses of a port are
in effect.
"""

import pytest

from pyovn.lab import load

TOPOLOGY = 'hosts = 1\n[switch.web]\nsubnet = "10.0.1.0/24"\nvms = ["vm1", "vm2"]\n'


def mac_of(net, vm):
    return net.must("node1", f"ovn-nbctl lsp-get-addresses {vm}").split()[0]


def add_address(net, vm, address):
    net.must(vm, f"ip addr add {address}/24 dev {net.device(vm).name}")


@pytest.mark.parametrize(
    ("addresses", "is_valid"),
    [(" 10.0.1.2,10.0.1.9", True), (",10.0.1.2, 10.0.1.9/255.255.255.0", True), (" 10.0.1.2 10.0.1.300", False)],
)
def test_port_security_is_enforced_and_an_invalid_address_is_reported(addresses, is_valid):
    net = load(TOPOLOGY)
    net.must("node1", f"ovn-nbctl --wait=hv lsp-set-port-security vm1 '{mac_of(net, 'vm1')}{addresses}'")
    add_address(net, "vm1", "10.0.1.77")
    assert net.sh("vm1", "ping -c 1 -W 1 -I 10.0.1.2 10.0.1.3").status == 0
    assert net.sh("vm1", "ping -c 1 -W 1 -I 10.0.1.77 10.0.1.3").status != 0
    problems = net.sh("node1", "ovn-nbctl problems").out
    assert ("port_security" not in problems) == is_valid


@pytest.mark.parametrize("further", [" 10.0.1.9", ",10.0.1.9", " 10.0.1.9/255.255.255.0"])
def test_pyovn_check_considers_every_address_of_a_port(further):
    net = load(TOPOLOGY)
    net.must("node1", f"ovn-nbctl lsp-set-addresses vm2 '{mac_of(net, 'vm2')} 10.0.1.3{further}'")
    net.must("node1", "ovn-nbctl --wait=hv acl-add web to-lport 10 'outport == \"vm2\" && ip4.dst != 10.0.1.9' drop")
    add_address(net, "vm2", "10.0.1.9")
    assert net.sh("vm1", "ping -c 1 -W 1 10.0.1.9").status == 0
    checked = net.sh("node1", "echo 'never vm1 vm2' >rules; pyovn check rules")
    assert checked.status == 1 and "FAILED" in checked.out
