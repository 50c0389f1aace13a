"""`ovn-nbctl problems` reports a VLAN-backed logical switch exactly when its load balancer and ACLs drop routed TCP
replies.
"""

from __future__ import annotations

from itertools import pairwise

import pytest

from pyovn.lab.network import Network
from tests.lab.nat_networks import answers, bridged_network, serve
from tests.lab.provider import settle

pytestmark = pytest.mark.long

FACT = "drops routed TCP replies"


def balanced_vlan(change: str) -> Network:
    net = bridged_network()
    net.must(
        "node1", "ovn-nbctl lr-nat-add r1 snat 192.0.2.10 10.0.0.0/24 -- acl-add net from-lport 1000 ip allow-related"
    )
    net.must("node1", "ovn-nbctl lb-add lb 192.0.2.30:2222 10.0.0.2:80 -- lr-lb-add r1 lb -- ls-lb-add net lb")
    net.must("node1", f"ovn-nbctl {change}")
    serve(net, "out")
    return net


def connects(net: Network) -> bool:
    settle(net)
    return answers(net, "vm1", "192.0.2.1")[0] == "out"


@pytest.mark.essential(step=2)
@pytest.mark.parametrize("way", ["bridged", "overlay"])
def test_vlan_switch_that_drops_load_balancer_replies_is_reported_with_a_working_fix(way):
    net = balanced_vlan(f"lrp-set-redirect-type r1-up {way}")
    assert not connects(net)
    lines = net.must("node1", "ovn-nbctl problems").splitlines()
    (command,) = (following for line, following in pairwise(lines) if FACT in line)
    net.must("node1", command.strip().replace("LOAD_BALANCER", "lb"))
    assert connects(net)
    assert FACT not in net.must("node1", "ovn-nbctl problems")


@pytest.mark.parametrize(
    "change",
    [
        "acl-del net",
        "set Logical_Router_Port r1-net options:reside-on-redirect-chassis=true",
        "lsp-del vlan -- lrp-set-redirect-type r1-up overlay",
        "set NB_Global . options:use_ct_inv_match=false",
        "set Logical_Switch net other_config:enable-stateless-acl-with-lb=true",
    ],
)
def test_vlan_switch_that_passes_load_balancer_replies_is_not_reported(change):
    net = balanced_vlan(change)
    assert connects(net)
    assert FACT not in net.must("node1", "ovn-nbctl problems")
