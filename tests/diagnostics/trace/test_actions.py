"""Traces through the actions that the recorded database lacks."""

import pytest

from pyovn.lab import load


@pytest.fixture(scope="module")
def net():
    return load("{hosts: 1, switch: {web: {subnet: 10.0.0.0/24, vms: [vm1, vm2, vm3]}}}")


def minimal_trace(net, mac):
    packet = f'inport == "vm1" && eth.src == {net.vms["vm1"].mac} && eth.dst == {mac}'
    return net.must("node1", f"ovn-trace --minimal web '{packet}'").splitlines()[1:]


def test_trace_continues_to_a_port_of_a_forwarding_group(net):
    net.nbctl("--wait=sb", "fwd-group-add", "group", "web", "10.0.0.99", "02:00:00:00:00:99", "vm2")
    assert minimal_trace(net, "02:00:00:00:00:99") == ['output("vm2");']


def test_trace_shows_the_copy_for_a_mirror(net):
    net.nbctl("--wait=sb", "mirror-add", "copy", "lport", "to-lport", "vm2", "--", "lsp-attach-mirror", "vm3", "copy")
    assert minimal_trace(net, net.vms["vm3"].mac) == ["clone {", '    output("mp-web-vm2");', "};", 'output("vm3");']
