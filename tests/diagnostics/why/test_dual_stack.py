"""Tests the answers for VMs that have a private IPv4 address and a public IPv6 address, which is routed without NAT."""

from __future__ import annotations

import pytest

from tests.diagnostics.why.small_network import type_in
from tests.diagnostics.why.verdicts import gate

pytestmark = pytest.mark.ci_only

DUAL_STACK = """
add Logical_Router_Port r1-web networks '"2001:db8:1::1/64"'
add Logical_Router_Port r1-db networks '"2001:db8:2::1/64"'
add Logical_Router_Port r1-outside networks '"2001:db8::1/64"'
lr-route-add r1 ::/0 2001:db8::fe
lsp-set-addresses vm1 '02:00:00:00:01:02 10.0.1.2 2001:db8:1::2'
lsp-set-addresses vm2 '02:00:00:00:02:02 10.0.2.2 2001:db8:2::2'
"""
FLOATING_IP = "lr-nat-add r1 dnat_and_snat 172.16.0.9 10.0.1.2"
PROVIDER_VM = "lsp-add outside far -- lsp-set-addresses far '02:00:00:00:03:09 2001:db8::9'"
TENANT = """
lr-add r2 -- ls-add tenant -- lsp-add tenant far -- lsp-set-addresses far '02:00:00:00:09:02 2001:db8:9::2'
lrp-add r2 r2-tenant 02:00:00:00:09:01 2001:db8:9::1/64 -- lsp-add-router-port tenant tenant-r2 r2-tenant
lrp-add r2 r2-outside 02:00:00:00:03:02 2001:db8::2/64 -- lsp-add-router-port outside outside-r2 r2-outside
lrp-set-gateway-chassis r2-outside node1 -- lr-route-add r2 ::/0 2001:db8::fe
"""
YES = 0
NO = 1
UNKNOWN = 2


@pytest.fixture
def net(net):
    type_in(net, " -- ".join(DUAL_STACK.strip().splitlines()))
    return net


def why(net, question):
    return net.sh("node1", f"pyovn why --no-preview {question}")


@pytest.mark.parametrize(("blocked", "working"), [(4, 6), (6, 4)])
@pytest.mark.parametrize("pair", ["vm1 vm2", "vm1 internet", "internet vm1"])
def test_one_working_family_makes_a_yes_that_names_it(net, pair, blocked, working):
    type_in(net, f"{FLOATING_IP} -- acl-add web from-lport 1 ip{blocked} drop")
    done = why(net, pair)
    assert done.status == YES and done.out.splitlines()[0].endswith(f", by IPv{working} only"), done.out
    assert f"by IPv{blocked}: ACL from-lport 1" in done.out and "passes:  all" in done.out


def test_internet_reaches_the_ipv6_address_of_a_vm_without_a_floating_ip(net):
    assert why(net, "internet vm1 tcp/22").out.startswith(
        "yes: the configuration lets the internet reach vm1, by IPv6 only\n"
    )
    type_in(net, "acl-add web to-lport 1 'tcp.dst == 22' drop")
    assert why(net, "internet vm1 tcp/22").out.startswith("no: ACL to-lport 1")


def test_ipv4_floating_ip_does_not_hide_the_ipv6_address(net):
    type_in(net, FLOATING_IP)
    assert why(net, "2001:db8:7::7 vm1").status == YES
    refused = gate(net, "must internet vm1 tcp/22", "acl-add web to-lport 1 'ip6 && tcp.dst == 22' drop")
    assert refused.status == 1 and "it would lose its path by IPv6" in refused.err


@pytest.mark.parametrize("commands", [PROVIDER_VM, TENANT], ids=["provider network", "another tenant"])
@pytest.mark.parametrize("pair", ["vm1 far", "far vm1"])
def test_answer_is_unknown_if_a_physical_router_would_have_to_route_a_public_subnet(net, commands, pair):
    type_in(net, commands)
    done = why(net, f"--no-hosts {pair}")
    assert done.status == UNKNOWN and "whether a router there has a route to 2001:db8:" in done.out, done.out
    assert net.sh("node1", f"echo must {pair} | pyovn check --no-hosts -").status == UNKNOWN


def test_answer_is_no_if_the_other_tenant_would_drop_the_request_anyway(net):
    type_in(net, TENANT)
    type_in(net, "acl-add tenant to-lport 1 tcp drop")
    assert why(net, "--no-hosts vm1 far tcp/22").status == NO
    results = [
        net.sh("node1", f"echo never vm1 far {each} | pyovn check --no-hosts --well-behaved -").status
        for each in ("tcp", "udp")
    ]
    assert results == [YES, UNKNOWN]


def test_answer_is_no_if_a_router_sends_its_own_public_subnet_outside(net):
    type_in(net, "lr-route-add r1 2001:db8:2::2/128 2001:db8::fe")
    assert why(net, "vm1 2001:db8:2::2").status == NO


def test_pipeline_runs_only_for_the_addresses_of_an_arp_proxy_on_a_physical_network(net):
    type_in(net, """set Logical_Switch_Port outside-r1 'options:arp_proxy="2001:db8:1::/64"'""")
    answers = [why(net, f"internet {address}") for address in ("2001:db8:1::2", "2001:db8:2::2")]
    assert [(answer.status, "hosts:" in answer.out) for answer in answers] == [(YES, True), (YES, False)]


def test_answer_for_a_link_local_address_needs_a_link_local_source(net):
    type_in(net, "lsp-add web near -- lsp-set-addresses near '02:00:00:00:01:09 2001:db8:1::9'")
    for target in ("fe80::ff:fe00:109", "near@fe80::ff:fe00:109"):
        done = why(net, f"--no-hosts vm1 {target}")
        assert done.status == UNKNOWN and "link-local" in done.out, done.out
    source = "--no-hosts vm1@fe80::ff:fe00:102"
    assert [
        why(net, f"{source} {target}").status for target in ("near@fe80::ff:fe00:109", "vm2@fe80::ff:fe00:202")
    ] == [YES, NO]
