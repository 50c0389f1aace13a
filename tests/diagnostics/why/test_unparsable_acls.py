"""An ACL that does not parse is blamed only for the traffic that it may be meant for."""

import json

import pytest

from pyovn.lab import Network


@pytest.fixture(scope="module")
def net():
    net = Network()
    net.node("n1", "192.168.0.1", central=True)
    net.overlay()
    net.switch("a", "10.0.1.0/24")
    net.vm("vm1", "a", host="n1")
    net.vm("vm2", "a", host="n1")
    net.must(
        "n1",
        """ovn-nbctl --wait=hv acl-add a to-lport 1000 'outport == "vm2" && ip' drop """
        "-- acl-add a to-lport 1003 'ip4.src ==  && tcp.dst == 80' allow-related "
        "-- acl-add a to-lport 1005 'tcp.dst = 82' allow",
    )
    return net


@pytest.mark.parametrize(("traffic", "priority"), [("tcp/80", "1003"), ("tcp/82", "1005"), ("udp/53", "1000")])
def test_blamed_acl_fits_the_packet(net, traffic, priority):
    answer = json.loads(net.sh("n1", f"pyovn why --json --no-preview vm1 vm2 {traffic}").out)
    assert answer["row"]["name"].endswith(priority), answer["sentence"]
