"""Tests for packets that leave for an external router, although their receiver is a VM on a VLAN."""

from __future__ import annotations

import json

import pytest

from pyovn.lab import load
from tests.diagnostics.why.verdicts import TENANTS, change

pytestmark = pytest.mark.ci_only

DROP = """acl-add blue to-lport 1 'outport == "b" && ip' drop"""
OFFER = "-- --id=@row create DHCP_Options cidr=10.0.2.0/24 {} -- set Logical_Switch_Port b dhcpv4_options=@row"
OTHER_ROUTER = OFFER.format("options:router=10.0.2.254")
OWN_ROUTES = OFFER.format("""options:classless_static_route='"{169.254.169.254/32,10.0.2.2, 0.0.0.0/0,10.0.2.1}"'""")
UNKNOWN_ADDRESSES = "lsp-add outside open -- lsp-set-addresses open '02:00:00:00:09:09 172.16.0.99' unknown"
NO = 1
UNKNOWN = 2


@pytest.fixture
def lab():
    made = load(TENANTS)
    change(made, "lsp-add-localnet-port blue vlan outside -- set Logical_Switch_Port vlan tag_request=7")
    return made


@pytest.mark.parametrize(
    ("commands", "traffic", "status"),
    [
        pytest.param("sync", "udp/53", NO, id="SNAT changes the source of the reply"),
        pytest.param("sync", "icmp", UNKNOWN, id="SNAT ignores an echo reply"),
        pytest.param("lr-nat-del r2", "udp/53", UNKNOWN, id="no SNAT"),
        pytest.param(f"lr-nat-del r2 -- {DROP}", "udp/53", NO, id="an ACL drops the request"),
        pytest.param("lr-nat-del r2 -- lr-nat-del r1", "udp/53", NO, id="no route leads back to the sender"),
        pytest.param(OTHER_ROUTER, "udp/53", UNKNOWN, id="DHCP names another router"),
        pytest.param(OWN_ROUTES, "udp/53", NO, id="DHCP has routes through the switch's own ports"),
        pytest.param("lrp-set-gateway-chassis r2-blue node2", "udp/53", UNKNOWN, id="the VLAN is a provider network"),
        pytest.param(
            "set Logical_Switch blue other_config:vlan-passthru=true", "udp/53", UNKNOWN, id="an unverified feature"
        ),
        pytest.param(UNKNOWN_ADDRESSES, "udp/53", NO, id="a VM ignores a flooded copy"),
    ],
)
def test_answer_is_unknown_only_if_an_external_router_could_make_the_traffic_pass(lab, commands, traffic, status):
    change(lab, commands)
    for line in (f"pyovn why --no-preview a b {traffic}", f"echo must a b {traffic} | pyovn check -"):
        done = lab.sh("node1", line)
        assert done.status == status, done.out


def test_table_lists_as_unknown_only_the_ports_that_the_receiver_allows(lab):
    change(lab, "lr-nat-del r2 -- acl-add blue to-lport 1 'tcp.dst == 80' drop")
    output = lab.sh("node1", "pyovn why --from a --to blue tcp/80,81").out
    assert "unknown  a  → b  tcp/81\n" in output, output


@pytest.mark.parametrize("option", ["", "--well-behaved"])
def test_never_line_is_unclear_although_the_request_would_get_no_reply(lab, option):
    assert lab.sh("node1", f"echo never a b udp/53 | pyovn check {option} -").status == UNKNOWN


def test_never_line_lists_the_paths_through_an_external_router_and_through_a_vm(lab):
    change(
        lab,
        "lsp-add red hop -- lsp-set-addresses hop '02:00:00:00:09:01 10.0.1.99' "
        "-- lr-route-add r1 10.0.3.0/24 10.0.1.99",
    )
    change(lab, "ls-add far -- lsp-add far d -- lsp-set-addresses d '02:00:00:00:09:02 10.0.3.5'")
    alone = [unknown_targets(lab, target) for target in "bd"]
    assert alone == [{"b"}, {"d"}]
    assert unknown_targets(lab, "b,d") == {"b", "d"}


def unknown_targets(lab, targets):
    (result,) = json.loads(lab.sh("node1", f"echo never a {targets} udp/53 | pyovn check --json -").out)["results"]
    return {target for line in result["unknown"] for target in line["targets"]}


def test_answer_for_a_further_address_of_a_vm_is_like_that_for_its_own(lab):
    change(lab, "lsp-set-port-security b")
    assert {lab.sh("node1", f"pyovn why --no-preview a {target}").status for target in ("b", "b@10.0.2.141")} == {
        UNKNOWN
    }
