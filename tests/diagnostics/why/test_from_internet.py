"""Tests questions from the internet to a VM that has only a private address."""

from __future__ import annotations

from ipaddress import ip_address

import pytest

from pyovn.diagnostics.model.endpoints.lookup import find_end
from pyovn.diagnostics.model.network.prefixes import ANY_ADDRESS
from pyovn.diagnostics.tools.policy.watched import watch_of
from pyovn.lab import load
from tests.diagnostics.reach.networks import read
from tests.diagnostics.why.verdicts import TENANTS, change

pytestmark = pytest.mark.ci_only

DERIVED_TABLES = "Multicast_Group", "IP_Multicast", "MAC_Binding", "Logical_DP_Group", "Datapath_Binding"


@pytest.fixture
def lab():
    return load(TENANTS)


@pytest.mark.long
@pytest.mark.parametrize("target", ["b", "10.0.2.2"])
def test_fix_publishes_the_port_of_a_vm_that_is_named_or_given_by_its_address(lab, target):
    done = lab.sh("node1", f"pyovn why internet {target} tcp/80")
    assert (
        done.out.startswith("no: b has only the address 10.0.2.2") and "the traffic passes in a test copy" in done.out
    ), done.out
    (fix,) = (line.partition("fix:")[2] for line in done.out.splitlines() if "lb-add" in line)
    lab.must("node1", f"{fix}; ovn-nbctl --wait=hv sync")
    assert lab.sh("node1", f"pyovn why internet {target} tcp/80").status == 0
    assert "passes:  tcp/80" in lab.sh("node1", f"pyovn why internet {target}").out


def test_path_leads_through_the_router_of_the_target(lab):
    change(lab, "acl-add blue to-lport 1 ip drop")
    done = lab.sh("node1", "pyovn why --no-preview internet b tcp/22")
    assert "router r2" in done.out and "r1" not in done.out, done.out


def test_faulty_port_is_called_by_its_name_in_the_cloud(lab):
    change(lab, "set Logical_Switch_Port b external_ids:neutron\\\\:port_name=shop -- lsp-set-enabled b disabled")
    done = lab.sh("node1", "pyovn why --no-preview b internet")
    assert done.out.startswith("no: shop is disabled") and "lsp-set-enabled b enabled" in done.out, done.out


def test_answers_are_unknown_if_the_southbound_database_is_empty(lab):
    change(lab, "lr-nat-add r2 dnat_and_snat 172.16.0.50 10.0.2.2")
    lab.must(
        "node1", "ovn-appctl -t ovn-northd pause; ovn-sbctl --all destroy Port_Binding -- --all destroy Logical_Flow"
    )
    lab.must("node1", "ovn-sbctl " + " -- ".join(f"--all destroy {table}" for table in DERIVED_TABLES))
    for line in (
        "pyovn why internet 172.16.0.50",
        "echo never internet 172.16.0.50 | pyovn check -",
        "echo never internet any | pyovn check -",
    ):
        done = lab.sh("node1", line)
        assert done.status == 2 and "the southbound database has no switches" in done.out + done.err, done


OTHER_TENANT = """
lr-add r3 -- ls-add twin -- lsp-add twin a2 -- lsp-set-addresses a2 '02:00:00:00:09:02 10.0.1.2'
lrp-add r3 r3-twin 02:00:00:00:09:01 10.0.1.1/24 -- lsp-add-router-port twin twin-r3 r3-twin
lrp-add r3 r3-outside 02:00:00:00:09:03 172.16.0.13/24 -- lsp-add-router-port outside outside-r3 r3-outside
lrp-set-gateway-chassis r3-outside node1 -- lr-nat-add r3 dnat_and_snat 172.16.0.99 10.0.1.2
"""


@pytest.mark.parametrize(
    ("commands", "is_followed"),
    [
        ("lr-route-add r3 0.0.0.0/0 172.16.0.1", False),
        ("lr-route-add r3 10.0.1.2/32 172.16.0.10", True),
        ("lr-policy-add r3 1 ip4 reroute 172.16.0.10", True),
        ("lsp-add-localnet-port twin vlan outside", True),
        ("lb-add lb 10.0.1.2 172.16.0.10 -- ls-lb-add twin lb", True),
    ],
)
def test_floating_ip_of_another_tenant_with_the_same_address_is_followed_only_if_its_packets_can_leave(
    lab, commands, is_followed
):
    change(lab, " -- ".join([*OTHER_TENANT.strip().splitlines(), commands]))
    network = read(lab)
    watch = watch_of(network, frozenset([find_end(network, "a")]), False)
    assert watch.destinations != ANY_ADDRESS[False]
    assert watch.destinations.has(int(ip_address("172.16.0.99"))) == is_followed


@pytest.mark.long
@pytest.mark.parametrize(
    ("vip", "commands", "router"),
    [("172.16.0.50", "ls-lb-add twin lb", "r3"), ("172.16.0.13", "show", "r3"), ("172.16.0.50", "show", "ROUTER")],
)
def test_fix_attaches_a_load_balancer_only_to_the_router_of_its_tenant(lab, vip, commands, router):
    change(lab, " -- ".join([*OTHER_TENANT.strip().splitlines(), f"lb-add lb {vip}:2222 10.0.1.2:80", commands]))
    assert f"lr-lb-add {router} lb" in lab.sh("node1", f"pyovn why --no-hosts internet {vip} tcp/2222").out


def test_answer_is_unknown_for_a_vip_that_is_the_address_of_another_router(lab):
    change(lab, "lb-add lb 172.16.0.11:2222 10.0.1.2:80 -- lr-lb-add r1 lb")
    done = lab.sh("node1", "pyovn why internet 172.16.0.11 tcp/2222")
    assert done.status == 2 and "router r1 and router r2 both have the address 172.16.0.11" in done.out, done.out
    assert lab.sh("node1", "echo must internet 172.16.0.11 tcp/2222 | pyovn check -").status == 2


OWN_SWITCH = (
    "lsp-del outside-r2 -- ls-add own -- lsp-add-router-port own own-r2 r2-outside "
    "-- lsp-add-localnet-port own wire2 outside"
)


@pytest.mark.parametrize(
    ("commands", "question"),
    [
        (
            "lr-nat-add r1 dnat_and_snat 172.16.0.50 10.0.1.2 -- lr-nat-add r2 dnat_and_snat 172.16.0.50 10.0.2.2",
            "a internet",
        ),
        (
            "lr-nat-add r1 dnat_and_snat 172.16.0.50 10.0.1.2 -- lr-nat-add r2 dnat_and_snat 172.16.0.50 10.0.2.2",
            "b internet",
        ),
        (f"{OWN_SWITCH} -- lr-nat-add r2 dnat_and_snat 172.16.0.10 10.0.2.2", "a internet"),
        (
            (
                "lb-add x 172.16.0.50:81 10.0.1.2:80 -- lr-lb-add r1 x -- lb-add y 172.16.0.50:82 10.0.2.2:80 "
                "-- lr-lb-add r2 y"
            ),
            "internet 172.16.0.50",
        ),
    ],
)
def test_answer_is_unknown_if_two_routers_answer_for_an_address_on_one_physical_network(lab, commands, question):
    change(lab, commands)
    done = lab.sh("node1", f"pyovn why --no-preview {question} tcp/81")
    assert done.status == 2 and "router r1 and router r2 both have the address" in done.out, done.out
