"""An ACL that names a port group without members on its switch still applies to its other groups, and the
tools agree.
"""

from __future__ import annotations

import pytest

from tests.lab.provider import answers, provider_network, settle

PING = (
    'inport == "p1" && eth.src == 02:00:00:00:00:01 && eth.dst == 02:00:00:00:00:02 && ip4.dst == 10.0.0.2 '
    "&& icmp4.type == 8"
)


def with_acl(match, other_group):
    net = provider_network()
    net.must("node1", f"ovn-nbctl pg-add guests p1 -- {other_group} -- acl-add net from-lport 500 '{match}' drop")
    settle(net)
    return net


@pytest.mark.parametrize(
    ("match", "other_group"),
    [
        ("(inport == @guests || inport == @others) && icmp4", "pg-add others"),
        ("inport == {@others, @guests} && icmp4", "lsp-add up elsewhere -- pg-add others elsewhere"),
        ("(inport == @guests || inport == @others) && icmp4", "pg-add misspelled"),
    ],
    ids=["empty", "members on another switch", "missing"],
)
def test_acl_applies_to_its_other_groups(match, other_group):
    net = with_acl(match, other_group)
    assert answers(net, "node1", "10.0.0.2") == 0
    assert net.sh("node1", "pyovn why p1 10.0.0.2 icmp").out.startswith("no: ")
    trace = net.sh("node1", f"ovn-trace --minimal net '{PING}'")
    assert "output" not in trace.out and not trace.err
    (warning,) = (line for line in net.must("node1", "ovn-nbctl problems").splitlines() if line.startswith("ACL"))
    assert "names @others, which" in warning and "upstream's ovn-" in warning


def test_acl_that_needs_the_empty_group_matches_nothing_and_gets_no_warning():
    net = with_acl("inport == @others && (icmp4 || tcp)", "pg-add others")
    assert answers(net, "node1", "10.0.0.2") == 3
    assert net.must("node1", "pyovn why p1 10.0.0.2 icmp").startswith("yes")
    assert 'output("p2")' in net.must("node1", f"ovn-trace --minimal net '{PING}'")
    assert "ACL" not in net.must("node1", "ovn-nbctl problems")
