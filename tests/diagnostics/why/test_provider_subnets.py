"""Tests for provider networks with several subnets, and for the addresses that routers have on them."""

from __future__ import annotations

import pytest

from pyovn.lab import load
from tests.diagnostics.why.layouts import PLAN
from tests.diagnostics.why.segments import NO, UNKNOWN, YES, answers, commits, configure, passes
from tests.diagnostics.why.verdicts import change

pytestmark = pytest.mark.ci_only


@pytest.fixture
def lab():
    return load(PLAN)


@pytest.fixture
def two_subnets(lab):
    """The provider network has a second subnet, with the VM `q` and the floating IP of `a`.

    The VM `p` is in the first subnet.
    """
    lab.must("outside", "ip addr add 172.16.1.1/24 dev eth0 && sysctl -w net.ipv4.ip_forward=1")
    for name, subnet, last in (("p", 0, 41), ("q", 1, 42)):
        lab.vm(name, "outside", host="node2", address=f"172.16.0.{last}")
        own = f"{lab.vms[name].mac} 172.16.{subnet}.{last}"
        change(lab, f"lsp-set-addresses {name} '{own}' -- lsp-set-port-security {name} '{own}'")
        configure(lab, name, f"172.16.{subnet}.{last}", f"172.16.{subnet}.1")
    change(lab, "lr-nat-add r1 dnat_and_snat 172.16.1.21 10.0.1.2")
    return lab


def test_second_owner_of_an_address_does_not_matter_to_traffic_that_stays_off_physical_networks(lab):
    change(lab, "lr-nat-add r1 dnat_and_snat 172.16.0.22 10.0.1.3")
    lab.vm("c", "red", address="10.0.1.3")
    claim = "lr-nat-add r2 dnat_and_snat 172.16.0.22 10.0.2.77"
    assert not commits(lab, "must internet 172.16.0.22", claim)
    assert commits(lab, "must a 172.16.0.22", claim)
    assert passes(lab, "a", "172.16.0.22")


def test_vm_in_a_subnet_without_an_ovn_router_and_the_internet_reach_each_other(two_subnets):
    assert answers(two_subnets, "q", "internet") == answers(two_subnets, "internet", "q") == {YES}


@pytest.mark.parametrize(
    ("line", "commands", "is_committed"),
    [
        ("must a internet", "lr-policy-add r1 9 'ip4.src == 10.0.1.2' drop", False),
        ("must internet a", "lr-nat-del r1 dnat_and_snat 172.16.0.22", False),
        (
            "must internet a",
            "lr-nat-del r1 dnat_and_snat 172.16.0.22 -- lr-nat-add r1 dnat_and_snat 172.16.0.24 10.0.1.2",
            True,
        ),
        ("must a internet", "lr-policy-add r1 9 'ip4.src == 10.0.1.2 && tcp' drop", True),
    ],
)
def test_check_protects_each_working_address_of_a_vm(lab, line, commands, is_committed):
    change(lab, f"lsp-set-addresses a '{lab.vms['a'].mac} 10.0.1.2 10.0.1.3' -- lsp-set-port-security a")
    change(lab, "lr-nat-add r1 dnat_and_snat 172.16.0.22 10.0.1.2 -- lr-nat-add r1 dnat_and_snat 172.16.0.23 10.0.1.3")
    assert commits(lab, line, commands) == is_committed


@pytest.mark.long
def test_physical_router_is_followed_between_the_subnets_of_a_provider_network(two_subnets):
    pairs = [
        ("b", "172.16.1.42"),
        ("p", "172.16.1.42"),
        ("q", "172.16.1.21"),
        ("a", "172.16.0.41"),
        ("b", "172.16.1.21"),
    ]
    for pair in pairs:
        # Ask before and after the routers have learned the physical router's MAC address.
        assert (answers(two_subnets, *pair), passes(two_subnets, *pair), answers(two_subnets, *pair)) == (
            {YES},
            True,
            {YES},
        ), pair
    assert "a machine with the address 172.16.1.1 behind outside-wire" in two_subnets.must("node1", "pyovn why b q")


@pytest.mark.parametrize(
    ("line", "commands"),
    [
        ("must b q", """acl-add outside to-lport 1 'outport == "q" && ip' drop"""),
        ("must b q", "lr-route-del r2 0.0.0.0/0"),
        ("must b 172.16.1.21", "lr-nat-del r1 dnat_and_snat"),
    ],
)
def test_check_protects_traffic_between_the_subnets_of_a_provider_network(two_subnets, line, commands):
    assert not commits(two_subnets, line, commands)


@pytest.mark.long
def test_answer_is_unknown_if_no_physical_router_is_known_in_the_subnet_of_the_target(two_subnets):
    change(two_subnets, "clear Logical_Switch_Port q dhcpv4_options")
    for pair in (("b", "172.16.1.42"), ("a", "172.16.0.41"), ("b", "172.16.1.21")):
        assert passes(two_subnets, *pair)
        assert answers(two_subnets, *pair) == {UNKNOWN}, pair
    assert not commits(two_subnets, "must b 172.16.1.21", "lr-nat-del r1 dnat_and_snat")


@pytest.mark.parametrize("where", ["", "a 02:00:00:00:09:21"], ids=["central", "distributed"])
def test_floating_ip_of_a_second_subnet_is_reached_by_the_provider_network_and_not_by_a_tenant_vlan(lab, where):
    lab.must("outside", "ip addr add 198.51.100.1/24 dev eth0 && ip addr add 192.0.2.7/32 dev lo")
    change(lab, "lsp-add-localnet-port red a-vlan outside -- set Logical_Switch_Port a-vlan tag_request=7")
    configure(
        lab, "a", "10.0.1.2", "10.0.1.1", """classless_static_route='"{10.9.0.0/16,10.0.1.7, 0.0.0.0/0,10.0.1.1}"' """
    )
    change(lab, f"lr-nat-add r1 dnat_and_snat 198.51.100.21 10.0.1.2 {where}")
    for pair in (("internet", "198.51.100.21"), ("a", "internet")):
        assert (passes(lab, *pair), answers(lab, *pair)) == (True, {YES}), pair


@pytest.mark.parametrize("line", ["must q 172.16.0.22", "must internet b"])
def test_check_refuses_a_new_next_hop_that_only_the_replies_need(two_subnets, line):
    change(two_subnets, "lr-nat-add r2 dnat_and_snat 172.16.0.22 10.0.2.2")
    assert not commits(two_subnets, line, "lr-route-del r2 -- lr-route-add r2 0.0.0.0/0 172.16.0.9")


def test_routed_address_with_a_load_balancer_for_one_port_may_have_dnat_for_the_others(lab):
    change(
        lab, "lb-add web 198.51.100.9:80 10.0.2.2:8080 -- lr-lb-add r2 web -- lr-nat-add r2 dnat 198.51.100.9 10.0.2.2"
    )
    assert answers(lab, "a", "198.51.100.9 tcp/443") == {UNKNOWN}
    change(lab, "lr-nat-del r2 dnat")
    assert answers(lab, "a", "198.51.100.9 tcp/443") == {NO}
    assert (
        "has 198.51.100.9 for tcp/80, not for tcp/443"
        in lab.sh("node1", "pyovn why --no-preview a 198.51.100.9 tcp/443").out
    )


@pytest.mark.parametrize(("prefix", "is_committed"), [("172.16.0.20/30", False), ("172.16.0.24/30", True)])
def test_check_refuses_an_arp_proxy_of_another_uplink_for_an_address_in_use(lab, prefix, is_committed):
    change(
        lab,
        "lr-nat-add r1 dnat_and_snat 172.16.0.22 10.0.1.2 -- ls-add uplink "
        "-- lsp-add-localnet-port uplink wire outside",
    )
    change(
        lab,
        "lr-add r3 -- lrp-add r3 r3-uplink 02:00:00:00:09:03 172.16.0.13/24 "
        "-- lsp-add-router-port uplink side r3-uplink",
    )
    assert commits(lab, "must internet a", f"set Logical_Switch_Port side options:arp_proxy={prefix}") == is_committed


@pytest.mark.parametrize(("prefix", "status"), [("198.51.100.8/29", UNKNOWN), ("128.0.0.0/1", YES)])
def test_public_prefix_that_another_tenant_routes_to_a_vm_is_not_taken_for_the_internet(lab, prefix, status):
    change(lab, f"lr-route-add r2 {prefix} 10.0.2.2")
    assert answers(lab, "a", "198.51.100.9") == {status}
    assert answers(lab, "a", "internet") == {YES}
