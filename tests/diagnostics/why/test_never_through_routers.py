"""Tests `never` lines for paths through a physical router: between the subnets of a provider network, and to tenants
without SNAT.
"""

from __future__ import annotations

import pytest

from pyovn.diagnostics.engine.reach.forging import OUTSIDE_ROUTER
from pyovn.lab import load
from tests.diagnostics.why.layouts import DROP, SEPARATE_UPLINK
from tests.diagnostics.why.verdicts import TENANTS, change

NO_SNAT = "lr-nat-del r2"
SNAT = (
    f"{NO_SNAT} -- --id=@n create NAT type=snat external_ip=172.16.0.11 logical_ip=10.0.2.0/24 {{}} "
    "-- add Logical_Router r2 nat @n"
)
VIP = "lb-add vip {}:80 10.0.2.2:80 -- lr-lb-add r2 vip"
GROUPED_VIP = """--id=@l create Load_Balancer 'vips:"{}:80"="10.0.2.2:80"' -- --id=@g create Load_Balancer_Group name=g load_balancer=@l
-- add Logical_Router r2 load_balancer_group @g"""  # noqa: E501
GATEWAY_ROUTER = (
    "clear Logical_Router_Port r2-outside gateway_chassis ha_chassis_group "
    "-- set Logical_Router r2 options:chassis=node2"
)
ULA = """add Logical_Router_Port r2-blue networks '"fd00:2::1/64"' -- lsp-set-addresses b '02:00:00:00:02:02 10.0.2.2 fd00:2::2'
-- lsp-set-port-security b -- lsp-set-port-security a -- add Logical_Router_Port r1-red networks '"fd00:1::1/64"'
-- add Logical_Router_Port r1-outside networks '"fd00:f::10/64"' -- lr-route-add r1 ::/0 fd00:f::1"""  # noqa: E501
PEERING = """lr-add r3 -- lrp-add r3 r3-out 02:00:00:00:03:01 172.16.0.13/24 -- lsp-add-router-port outside out-r3 r3-out
-- lrp-set-gateway-chassis r3-out node1 -- lrp-add r3 r3-r2 02:00:00:00:03:02 10.0.9.3/24 peer=r2-r3
-- lrp-add r2 r2-r3 02:00:00:00:03:03 10.0.9.2/24 peer=r3-r2 -- lr-route-add r3 10.0.2.0/24 10.0.9.2"""  # noqa: E501
SECOND_GATEWAY = """ls-add office -- lsp-add-localnet-port office office-wire outside -- set Logical_Switch_Port office-wire tag_request=7
-- lrp-add r2 r2-office 02:00:00:00:03:04 192.168.7.2/24 -- lsp-add-router-port office office-r2 r2-office"""  # noqa: E501
APPLIANCE = """lr-add r3 -- lrp-add r3 r3-out 02:00:00:00:03:01 172.16.0.13/24 -- lsp-add-router-port outside out-r3 r3-out
-- ls-add green -- lrp-add r3 r3-green 02:00:00:00:03:02 192.168.3.1/24 -- lsp-add-router-port green green-r3 r3-green
-- lsp-add green vpn -- lsp-set-addresses vpn '02:00:00:00:03:03 192.168.3.2' -- lr-route-add r3 10.0.0.0/8 192.168.3.2"""  # noqa: E501
PROTECTED = (
    """lsp-add outside p -- lsp-set-addresses p '02:00:00:00:09:09 198.51.100.42' """
    """-- acl-add outside to-lport 1 'outport == "p"' drop"""
)
DHCP = """--id=@d create DHCP_Options cidr=198.51.100.0/24 options:router=198.51.100.1 options:server_id=198.51.100.1
options:lease_time=60 'options:server_mac="02:00:00:00:09:01"' -- set Logical_Switch_Port p dhcpv4_options=@d"""
EXPOSED = "acl-del outside -- clear Logical_Switch_Port p dhcpv4_options"
OK = "ok"
UNCLEAR = "unclear"
CASES = {
    "a provider VM in a second public subnet": (EXPOSED, "p", UNCLEAR),
    "a provider VM in a second private subnet": (
        f"{EXPOSED} -- lsp-set-addresses p '02:00:00:00:09:09 192.168.9.42'",
        "p",
        UNCLEAR,
    ),
    "a floating IP in a second private subnet": ("lr-nat-add r2 dnat_and_snat 192.168.9.9 10.0.2.2", "b", UNCLEAR),
    "a distributed floating IP": ("lr-nat-add r2 dnat_and_snat 203.0.113.9 10.0.2.2 b 02:00:00:00:00:22", "b", UNCLEAR),
    "a VIP in a second private subnet": (VIP.format("192.168.9.9"), "b", UNCLEAR),
    "a group's VIP in a second private subnet": (GROUPED_VIP.format("192.168.9.9"), "b", UNCLEAR),
    "a group's VIP behind SNAT": (GROUPED_VIP.format("10.0.2.100"), "b", OK),
    "a VIP behind SNAT": (VIP.format("10.0.2.100"), "b", OK),
    "a cluster IP": (f"{VIP.format('10.96.0.10')} -- {GATEWAY_ROUTER}", "b", OK),
    "no SNAT": (NO_SNAT, "b", UNCLEAR),
    "no SNAT, and an ACL": (f"{NO_SNAT} -- {DROP}", "b", OK),
    "no SNAT, on a switch of its own": (f"{NO_SNAT} -- {SEPARATE_UPLINK}", "b", UNCLEAR),
    "SNAT, on a switch of its own": (SEPARATE_UPLINK, "b", OK),
    "SNAT for some destinations": (SNAT.format("'match=\"ip4.dst == 172.16.0.0/24\"'"), "b", UNCLEAR),
    "SNAT with exemptions": (
        f"--id=@s create Address_Set name=s addresses=8.8.8.8 -- {SNAT.format('exempted_ext_ips=@s')}",
        "b",
        UNCLEAR,
    ),
    "SNAT for the gateway port": (SNAT.format("""'match="outport == \\"r2-outside\\""'"""), "b", OK),
    "IPv6 without a gateway address": (ULA, "b", OK),
    "IPv6 without SNAT": (f"""{ULA} -- add Logical_Router_Port r2-outside networks '"fd00:f::11/64"'""", "b", UNCLEAR),
    "SNAT, and a peer that has none": (PEERING, "b", OK),
    "behind a second router": (f"{PEERING} -- {NO_SNAT} -- lrp-del r2-outside", "b", UNCLEAR),
    "SNAT, and a tenant's VLAN": (SECOND_GATEWAY, "b", OK),
    "a second gateway without SNAT": (f"{SECOND_GATEWAY} -- lrp-set-gateway-chassis r2-office node2", "b", UNCLEAR),
    "a private prefix that is routed to the target": ("lr-route-add r2 192.168.5.0/29 10.0.2.2", "b", UNCLEAR),
    "a routed prefix behind SNAT": (
        "lr-route-add r2 192.168.5.0/29 10.0.2.2 -- lr-nat-add r2 snat 172.16.0.11 192.168.0.0/16",
        "b",
        OK,
    ),
    "a third tenant routes the address to a VM": (APPLIANCE, "b", OK),
}


@pytest.fixture(scope="module")
def lab():
    """Two tenants behind SNAT, and a VM in a second subnet of their provider network, which an ACL protects."""
    made = load(TENANTS)
    change(made, f"{PROTECTED} -- {' '.join(DHCP.split())}")
    return made


@pytest.mark.parametrize("option", ["", "--well-behaved"])
def test_never_line_holds_for_a_target_behind_snat_or_an_acl(lab, option):
    lab.must("node1", f"echo never a b,p | pyovn check {option} -")


@pytest.mark.ci_only
@pytest.mark.parametrize(("commands", "target", "result"), CASES.values(), ids=CASES)
def test_check_refuses_a_change_after_which_a_physical_router_may_have_a_route_to_the_target(
    lab, commands, target, result
):
    done = lab.sh("node1", f"echo never a {target} tcp/80 | ovn-nbctl --check=- --dry-run {' '.join(commands.split())}")
    assert (done.status, "UNCLEAR" in done.err and OUTSIDE_ROUTER in done.err) == (
        (0, False) if result == OK else (1, True)
    ), done


def test_well_behaved_senders_reach_a_vm_at_the_prefixes_that_are_routed_to_it(lab):
    line = "echo never internet b | ovn-nbctl --check=- --well-behaved --dry-run lr-route-add r2 {} 10.0.2.2"
    assert [lab.sh("node1", line.format(prefix)).status for prefix in ("172.16.0.128/29", "192.168.5.0/29")] == [1, 0]


@pytest.mark.parametrize(("sender", "status"), [("9.9.9.0/24", 1), ("internet", 0)])
def test_public_subnet_may_have_a_route_to_a_tenant_without_snat_but_the_internet_has_none(lab, sender, status):
    lab.must("node1", f"echo never {sender} b | pyovn check -")
    assert lab.sh("node1", f"echo never {sender} b | ovn-nbctl --check=- --dry-run {NO_SNAT}").status == status


@pytest.mark.parametrize(("option", "status"), [("", 1), ("--well-behaved", 0)])
def test_internet_uses_the_public_address_of_a_vm_only_by_forging(lab, option, status):
    commands = "lsp-add red bastion -- lsp-set-addresses bastion '02:00:00:00:09:08 198.51.100.77'"
    commands += """ -- acl-add outside to-lport 2 'outport == "p" && ip4.src == 198.51.100.77' allow"""
    assert (
        lab.sh("node1", f"echo never internet p tcp/22 | ovn-nbctl --check=- {option} --dry-run {commands}").status
        == status
    )
