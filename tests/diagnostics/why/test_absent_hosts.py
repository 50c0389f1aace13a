"""A host whose ovn-controller has exited has no Chassis row, but still forwards the traffic that needs no tunnel."""

from __future__ import annotations

import pytest

from tests.diagnostics.why.small_network import in_lab, type_in

GATEWAYS = {
    "gateway port": "lrp-set-gateway-chassis r1-outside node2",
    "gateway router": "set Logical_Router r1 options:chassis=node2",
}


@pytest.fixture(scope="module", params=GATEWAYS)
def stopped(request):
    """node2 has the only gateway, vm2 and vm3. Its ovn-controller exits, and then an ACL closes vm2."""
    net = in_lab()
    type_in(
        net,
        f"lrp-del-gateway-chassis r1-outside node1 -- {GATEWAYS[request.param]} "
        "-- lr-nat-add r1 dnat_and_snat 172.16.0.9 10.0.2.2",
    )
    type_in(
        net,
        "lsp-set-options vm2 requested-chassis=node2 -- lsp-add web off "
        "-- lsp-set-addresses off '02:00:00:00:01:09 10.0.1.9'",
    )
    net.must("node2", "ovn-appctl -t ovn-controller exit")
    net.must("node1", "ovn-nbctl --wait=hv acl-add db to-lport 1 'outport == \"vm2\" && tcp' drop")
    return net


@pytest.mark.parametrize(
    ("question", "ping", "status", "where"),
    [
        ("internet 172.16.0.9", ("outside", "ping -c 2 -W 1 172.16.0.9"), 2, "node2"),
        ("vm2 internet", ("node2", "ip netns exec vm2 ping -c 2 -W 1 1.1.1.1"), 2, "node2"),
        ("vm3 vm2", ("node2", "ip netns exec vm3 ping -c 2 -W 1 10.0.2.2"), 2, "its host"),
        ("vm1 internet", ("node1", "ip netns exec vm1 ping -c 2 -W 1 1.1.1.1"), 1, "node2"),
        ("vm1 vm3", ("node1", "ip netns exec vm1 ping -c 2 -W 1 10.0.1.3"), 1, "its host"),
    ],
)
def test_answer_is_no_only_if_a_tunnel_is_needed_and_the_fix_starts_the_daemon(stopped, question, ping, status, where):
    outcome = stopped.sh("node1", f"pyovn why {question}")
    assert (outcome.status, stopped.sh(*ping).status == 0) == (status, status == 2), outcome.out
    assert f"fix:     ovn-ctl start_controller  # on {where}" in outcome.out, outcome.out


def test_port_that_has_not_been_running_is_not_blamed_on_the_daemon(stopped):
    outcome = stopped.sh("node1", "pyovn why off vm1")
    assert outcome.status == 1 and "start_controller" not in outcome.out, outcome.out


def test_never_line_is_unclear_if_the_old_flows_could_pass_the_traffic(stopped):
    assert stopped.sh("node2", "ip netns exec vm3 curl -m 2 10.0.2.2").status == 0
    for line, status in {
        "vm3 vm2 tcp/80": 2,
        "internet vm2 tcp/80": 2,
        "vm1 vm2 tcp/80": 0,
        "off vm2 tcp/80": 0,
    }.items():
        outcome = stopped.sh("node1", f"echo never {line} | pyovn check --well-behaved -")
        assert (outcome.status, "keeps its old flows" in outcome.out) == (status, bool(status)), outcome.out


@pytest.mark.parametrize(
    "change", ["lrp-set-gateway-chassis r1-outside gw7", "set Logical_Router r1 options:chassis=gw7"]
)
def test_gateway_that_does_not_exist_is_refused_and_no_remote_chassis_is_suggested(net, change):
    change = f"lrp-del-gateway-chassis r1-outside node1 -- {change}"
    net.must("node1", "echo must vm1 internet > gateway.reach")
    assert net.sh("node1", f"ovn-nbctl --check=gateway.reach {change}").status == 1
    net.must("node1", "ovn-sbctl chassis-add far geneve 192.168.0.77 -- set Chassis far other_config:is-remote=true")
    try:
        type_in(net, change)
        text = net.sh("node1", "pyovn why --no-preview vm1 internet").out
    finally:
        net.must("node1", "ovn-sbctl chassis-del far && rm gateway.reach")
    assert "far" not in text and "node1  # only if the name is wrong" in text, text
