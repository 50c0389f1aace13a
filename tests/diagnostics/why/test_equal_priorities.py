"""Tests the answers for packets that match two rules of the same priority, of which a host may apply either."""

from __future__ import annotations

import pytest

from tests.diagnostics.why.small_network import type_in
from tests.diagnostics.why.verdicts import NO, UNKNOWN, YES, statuses

ALLOW = "acl-add db to-lport 5 'tcp.dst == 80' allow-related"
FLOATING = "lr-nat-add r1 dnat_and_snat 172.16.0.9 10.0.2.2"
STALE = (
    "--id=@nat create NAT type=dnat_and_snat external_ip=172.16.0.9 logical_ip=10.0.2.{} "
    "-- add Logical_Router r1 nat @nat"
)
BALANCER = "lb-add {0} 10.9.9.9:{1} 10.0.2.{2}:80 -- ls-lb-add web {0}"
SECOND_PORT = "ls-add z -- lrp-add r1 r1-z 02:00:00:00:09:01 10.0.2.9/24 -- lsp-add-router-port z z-r1 r1-z"
CONFLICTS = {
    "ACLs": (f"{ALLOW} -- acl-add db to-lport 5 tcp drop", "vm1 vm2 tcp/80"),
    "routing policies": (
        "lr-policy-add r1 5 'ip4.src == 10.0.1.2' allow -- lr-policy-add r1 5 tcp drop",
        "vm1 vm2 tcp/80",
    ),
    "routes": (SECOND_PORT, "vm1 vm2 tcp/80"),
    "NAT rules": (f"{FLOATING} -- {STALE.format(77)}", "internet 172.16.0.9 tcp/80"),
    "load balancers": (
        f"{BALANCER.format('good', 80, 2)} -- {BALANCER.format('stale', 80, 77)}",
        "vm1 10.9.9.9 tcp/80",
    ),
}


@pytest.mark.parametrize("kind", CONFLICTS)
def test_answer_is_unknown_if_two_rules_of_one_priority_disagree(net, kind):
    commands, question = CONFLICTS[kind]
    type_in(net, commands)
    assert statuses(net, question) == {UNKNOWN}
    assert f"two {kind} of " in net.sh("node1", f"pyovn why --no-preview {question}").out


def test_rules_of_one_priority_do_not_affect_packets_on_which_they_agree(net):
    type_in(
        net,
        f"{ALLOW} -- acl-add db to-lport 5 'tcp.dst >= 80 && tcp.dst <= 81' allow "
        "-- acl-add db to-lport 5 'tcp.dst == 22' drop",
    )
    type_in(net, f"{BALANCER.format('good', 80, 2)} -- {BALANCER.format('stale', 81, 77)}")
    type_in(net, f"{FLOATING} -- lr-nat-add r1 dnat_and_snat 172.16.0.10 10.0.2.2")
    for question in ("vm1 vm2 tcp/80", "vm1 10.9.9.9 tcp/80", "internet 172.16.0.10 tcp/80"):
        assert statuses(net, question) == {YES}
    assert statuses(net, "vm1 vm2 tcp/22") == {NO}


@pytest.mark.parametrize(
    "addresses", [("172.16.0.9", "192.168.77.1"), ("192.168.77.1", "172.16.0.9"), ("172.16.0.9", "172.16.0.10")]
)
def test_answer_is_unknown_if_two_rules_translate_one_source(net, addresses):
    for address in addresses:
        type_in(net, f"lr-nat-add r1 dnat_and_snat {address} 10.0.2.2")
    assert statuses(net, "vm2 internet") == {UNKNOWN}
    output = net.sh("node1", "pyovn why --no-preview vm2 internet").out
    assert "two NAT rules of router r1" in output
    assert all(f"⇒ {address}" in output for address in addresses)


def test_rules_that_differ_only_in_an_unlisted_action_give_a_doubt_that_shows_it(net):
    type_in(net, "lr-policy-add r1 5 tcp allow pkt_mark=1 -- lr-policy-add r1 5 'tcp.dst == 80' allow pkt_mark=2")
    assert statuses(net, "vm1 vm2 tcp/80") == {UNKNOWN}
    assert "tcp.dst == 80 ⇒ pkt.mark = 2" in net.sh("node1", "pyovn why --no-preview vm1 vm2 tcp/80").out


AGREEING = {
    "log and label": f"{ALLOW} -- --log --name=drop --label=7 acl-add db to-lport 5 tcp allow-related",
    "stateless ACLs": (
        f"{BALANCER.format('good', 80, 2)} -- {ALLOW} -- "
        "acl-add web from-lport 5 tcp allow-stateless -- acl-add web to-lport 5 tcp allow-stateless"
    ),
    "QoS": "qos-add web from-lport 5 tcp dscp=10 -- qos-add web from-lport 5 ip4 dscp=12 rate=1000",
    "two addresses of a router port": "add Logical_Router_Port r1-db networks '\"10.0.2.200/24\"'",
}


@pytest.mark.parametrize("kind", AGREEING)
def test_flows_of_one_priority_that_send_a_packet_the_same_way_leave_the_answer_certain(net, kind):
    type_in(net, AGREEING[kind])
    assert statuses(net, "vm1 vm2 tcp/80") == {YES}


def test_symmetric_replies_beside_a_load_balancer_leave_only_a_no_certain(net):
    type_in(net, "lrp-del-gateway-chassis r1-outside node1 -- set Logical_Router r1 options:chassis=node1")
    type_in(net, "lb-add web 172.16.0.9:80 10.0.2.2:80 -- lr-lb-add r1 web")
    assert statuses(net, "internet 172.16.0.9 tcp/80") == {YES}
    type_in(net, "--ecmp-symmetric-reply lr-route-add r1 1.0.0.0/8 172.16.0.254")
    assert statuses(net, "internet 172.16.0.9 tcp/80") == {UNKNOWN}
    type_in(net, "acl-add db to-lport 5 tcp drop")
    assert statuses(net, "internet 172.16.0.9 tcp/80") == {NO}


def test_check_refuses_a_second_nat_rule_for_a_floating_ip(net):
    type_in(net, FLOATING)
    net.must("node1", "echo must internet 172.16.0.9 tcp/80 > floating.reach")
    assert net.sh("node1", f"ovn-nbctl --check=floating.reach {STALE.format(77)}").status == 1
