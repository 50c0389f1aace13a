"""Tests for the routers that VMs use: by their DHCP options, by advertisements, or without either."""

from __future__ import annotations

import json
import re

import pytest

from pyovn.commands.check import WatchedNetwork
from pyovn.diagnostics.tools.policy.expectations import check, parse_expectations
from pyovn.lab import load
from tests.diagnostics.reach.networks import read, servers
from tests.diagnostics.why.layouts import PLAN
from tests.diagnostics.why.segments import NO, UNKNOWN, YES, answers, commits, configure, passes
from tests.diagnostics.why.verdicts import change

pytestmark = pytest.mark.ci_only

SECOND_ROUTER = "lrp-add r2 r2-red 02:00:00:00:09:01 10.0.1.254/24 -- lsp-add-router-port red red-r2 r2-red"
ROUTE = "lr-route-add r1 10.0.2.0/24 10.0.1.254"


@pytest.fixture
def lab():
    return load(PLAN)


@pytest.mark.parametrize("commands", ["sync", ROUTE])
def test_vm_uses_the_router_of_its_dhcp_options(lab, commands):
    change(lab, f"{SECOND_ROUTER} -- {commands}")
    configure(lab, "a", "10.0.1.2", "10.0.1.1")
    for pair in (("a", "10.0.2.2"), ("b", "10.0.1.2")):
        assert passes(lab, *pair) == (commands == ROUTE)
        assert answers(lab, *pair) == {YES if commands == ROUTE else NO}


def test_vm_uses_the_classless_routes_of_its_dhcp_options(lab):
    change(lab, SECOND_ROUTER)
    configure(
        lab, "a", "10.0.1.2", "10.0.1.1", """classless_static_route='"{0.0.0.0/0,10.0.1.1, 10.0.2.0/24,10.0.1.254}"'"""
    )
    assert "switch red → router r2 → switch blue" in lab.must("node1", "pyovn why a b")
    assert "switch red → router r1" in lab.must("node1", "pyovn why a internet")


def test_classless_route_through_a_vm_makes_the_answer_unknown(lab):
    change(lab, f"{SECOND_ROUTER} -- {ROUTE}")
    lab.vm("hop", "red", address="10.0.1.9")
    configure(
        lab, "a", "10.0.1.2", "10.0.1.1", """classless_static_route='"{0.0.0.0/0,10.0.1.1, 10.0.2.0/24,10.0.1.9}"'"""
    )
    assert answers(lab, "a", "b") == {UNKNOWN}


@pytest.mark.parametrize("has_dhcp", [True, False])
def test_check_refuses_a_change_after_which_a_vm_would_need_its_other_router(lab, has_dhcp):
    change(lab, f"{SECOND_ROUTER} -- {ROUTE}")
    if has_dhcp:
        configure(lab, "a", "10.0.1.2", "10.0.1.1")
    for line in ("must a b", "must b a"):
        assert not commits(lab, line, "lr-route-del r1 10.0.2.0/24")
    assert commits(lab, "must a b", "lr-route-add r1 10.0.3.0/24 10.0.1.254")


@pytest.mark.parametrize("has_dhcp", [True, False])
def test_vm_on_a_provider_network_is_not_assumed_to_have_a_route_to_tenants(lab, has_dhcp):
    lab.vm("p", "outside", address="172.16.0.41")
    if has_dhcp:
        configure(lab, "p", "172.16.0.41", "172.16.0.1")
        assert not passes(lab, "p", "10.0.1.2")
        assert answers(lab, "p", "10.0.1.2") == {NO}
    else:
        assert "a route of the VMs of switch outside via 172.16.0.10" in lab.must("node1", "pyovn why p a")
    assert answers(lab, "a", "p") == {YES}
    assert not commits(lab, "must a p", "lr-nat-del r1 snat")


def test_public_subnet_of_the_other_router_on_a_switch_may_be_reached_through_the_physical_router(lab):
    change(lab, "lrp-add r1 r1-blue 02:00:00:00:09:01 10.0.3.1/24 -- lsp-add-router-port blue blue-r1 r1-blue")
    change(lab, f"lsp-set-addresses b '{lab.vms['b'].mac} 198.51.100.2' -- lsp-set-port-security b")
    change(lab, "add Logical_Router_Port r2-blue networks 198.51.100.1/24")
    assert answers(lab, "a", "b") == {UNKNOWN}


def test_subnet_without_a_router_is_isolated_although_dhcp_names_one(lab):
    configure(lab, "a", "10.0.1.2", "10.0.1.1")
    change(lab, "lrp-del r1-red -- lsp-del red-r1")
    assert answers(lab, "a", "internet") == {NO}
    assert "switch red has no router" in lab.sh("node1", "pyovn why --no-preview a internet").out


@pytest.mark.long
def test_preview_of_another_router_in_dhcp_covers_all_protocols(lab):
    change(lab, SECOND_ROUTER)
    configure(lab, "a", "10.0.1.2", "10.0.1.254")
    row = lab.must("node1", "ovn-nbctl get Logical_Switch_Port a dhcpv4_options").strip()
    output = lab.must("node1", f"ovn-nbctl --preview set DHCP_Options {row} options:router=10.0.1.1")
    assert re.search(r"lost +a +→ .*\bb\b.* all\n", output), output


@pytest.mark.long
def test_vm_without_a_default_route_reaches_only_the_prefixes_of_its_classless_routes(lab):
    change(lab, f"{SECOND_ROUTER} -- {ROUTE}")
    configure(lab, "a", "10.0.1.2", "10.0.1.1", """classless_static_route='"{10.0.2.0/24,10.0.1.254}"'""")
    change(
        lab,
        f"remove DHCP_Options {lab.must('node1', 'ovn-nbctl get Logical_Switch_Port a dhcpv4_options').strip()} "
        "options router",
    )
    assert (answers(lab, "a", "b"), answers(lab, "a", "internet")) == ({YES}, {NO})
    lab.must("node1", json.loads(lab.sh("node1", "pyovn why --json --no-preview a internet").out)["remedy"][0])
    change(lab, "sync")
    assert answers(lab, "a", "b") == answers(lab, "a", "internet") == {YES}


@pytest.mark.long
def test_watched_network_follows_changes_of_routers_snat_conditions_and_dhcp_routes(lab):
    change(lab, f"{SECOND_ROUTER} -- lb-add web 198.51.100.9:80 10.0.2.2:80 -- lr-lb-add r2 web")
    configure(lab, "a", "10.0.1.2", "10.0.1.254")
    lab.vm("p", "outside", address="172.16.0.41")
    configure(lab, "p", "172.16.0.41", "172.16.0.1")
    lines = parse_expectations("-", "must internet 198.51.100.9 tcp/80\nnever p b tcp/22\nmust a b")
    watched = WatchedNetwork(*servers(lab))
    before = [check(watched, line, False).result for line in lines]
    snat = lab.must("node1", "ovn-nbctl --bare --columns=nat list Logical_Router r2").strip()
    offer = lab.must("node1", "ovn-nbctl get Logical_Switch_Port a dhcpv4_options").strip()
    change(lab, f"lr-lb-del r2 -- set NAT {snat} match=udp -- set DHCP_Options {offer} options:router=10.0.1.1")
    watched.follow(0)
    known, now = ([check(network, line, False).result for line in lines] for network in (watched, read(lab)))
    assert known == now
    assert (before[::2], now[2]) == (["ok", "ok"], "failed")


@pytest.mark.parametrize("has_dhcp", [True, False])
def test_vms_use_a_router_port_that_has_no_subnet(lab, has_dhcp):
    lab.vm("c", "red", address="10.0.1.3")
    if has_dhcp:
        configure(lab, "a", "10.0.1.2", "10.0.1.1", "netmask=255.255.255.255")
    routes = " -- ".join(f"lr-route-add r1 {address} {address} r1-red" for address in ("10.0.1.2", "10.0.1.3"))
    change(lab, f"set Logical_Router_Port r1-red networks=10.0.1.1/32 -- {routes}")
    assert (passes(lab, "a", "172.16.0.1"), answers(lab, "a", "172.16.0.1")) == (True, {YES})
    assert "r2 has no better route to 10.0.1.2" in lab.sh("node1", "pyovn why --no-preview b a").out
    assert "outside the networks" not in lab.sh("node1", "ovn-nbctl problems").out
    assert not commits(lab, "must a internet", "lr-route-del r1 10.0.1.2")
    assert commits(lab, "must a c", "lr-route-del r1 10.0.1.3") != has_dhcp


@pytest.mark.parametrize(
    ("commands", "is_committed"),
    [
        (
            (
                f"{SECOND_ROUTER} -- set Logical_Router_Port r2-red networks='\"fd00:9::1/64\"' "
                "ipv6_ra_configs:address_mode=slaac"
            ),
            False,
        ),
        ("set Logical_Router_Port r1-red ipv6_ra_configs:address_mode=dhcpv6_stateful", False),
        ("add Logical_Router_Port r1-red networks '\"fd00:9::1/64\"'", False),
        (f"{SECOND_ROUTER} -- set Logical_Router_Port r2-red networks='\"fd00:9::1/64\"'", True),
    ],
)
def test_check_refuses_other_router_advertisements_for_vms_that_need_an_ipv6_router(lab, commands, is_committed):
    change(lab, f"lsp-set-addresses a '{lab.vms['a'].mac} fd00:1::2' -- lsp-set-port-security a")
    change(
        lab,
        """add Logical_Router_Port r1-red networks '"fd00:1::1/64"' """
        """-- add Logical_Router_Port r1-outside networks '"fd00:2::1/64"'""",
    )
    change(lab, "set Logical_Router_Port r1-red ipv6_ra_configs:address_mode=slaac")
    assert answers(lab, "a", "fd00:2::1") == {YES}
    assert commits(lab, "must a fd00:2::1", commands) == is_committed


@pytest.mark.parametrize(
    ("commands", "source", "hint"),
    [
        ("lr-route-add r1 10.77.0.0/24 10.0.1.2", "10.77.0.9", "a@10.77.0.9"),
        ("lsp-set-port-security a '02:00:0a:00:01:02 10.0.1.2 10.0.1.192/28'", "10.0.1.200", "a@10.0.1.200"),
        ("lsp-add red bridged -- lsp-set-addresses bridged unknown", "10.0.1.99", "bridged@10.0.1.99"),
    ],
)
def test_source_address_behind_a_port_is_not_taken_for_a_machine_outside(lab, commands, source, hint):
    lab.vm("c", "red", address="10.0.1.3")
    change(lab, f"{commands} -- acl-add red to-lport 1 ip allow-related")
    assert answers(lab, source, "c tcp/80") == {UNKNOWN}
    assert hint in lab.sh("node1", f"pyovn why --no-preview {source} c tcp/80").out


def test_check_refuses_a_dependency_of_a_port_that_only_one_family_needs(lab):
    lab.vm("c", "blue", address="10.0.2.3")
    change(lab, f"{SECOND_ROUTER} -- {ROUTE} -- lsp-set-port-security a -- lsp-set-port-security c")
    for name, switch, number, last in (("a", "red", 1, 2), ("c", "blue", 2, 3)):
        change(lab, f"lsp-set-addresses {name} '{lab.vms[name].mac} 10.0.{number}.{last} fd00:{number}::{last}'")
        change(
            lab,
            f"lrp-add r1 {switch}6 02:00:00:00:06:0{number} fd00:{number}::1/64 "
            f"-- lsp-add-router-port {switch} to-{switch}6 {switch}6",
        )
    assert not commits(lab, "must a c", """set Logical_Router_Port red6 mac='"02:00:00:00:06:09"'""")
