"""Tests of the problems that `ovn-nbctl problems` reports about missing chassis, and about northbound rows that have no
effect yet.
"""

from __future__ import annotations

from shlex import split

import pytest

from pyovn.northd.problems.finder import shown
from tests.diagnostics.picture.networks import ROUTED, Databases
from tests.northd.remedies import can_be_typed, remedy_of

MADE_UP = "external_ids:made-by=cms"


def found(commands: str) -> dict[str, tuple[str, str]]:
    """Run more commands on the routed network, and return the (message, remedy) of each problem by "TABLE ROW"."""
    made = Databases(ROUTED)
    made.run(commands)
    changes = [change for store in (made.nb, made.sb) for change in store.take_changes()]
    return {f"{problem.table} {problem.row.name}": (problem.sentence, remedy_of(problem)) for problem in shown(changes)}


@pytest.mark.parametrize(
    ("commands", "row", "fact"),
    [
        (
            "ovn-nbctl lrp-set-gateway-chassis r1-public hv8",
            "Logical_Router_Port r1-public",
            'chassis "hv8" does not exist; did you',
        ),
        (
            "ovn-nbctl lrp-set-gateway-chassis r1-public node2",
            "Logical_Router_Port r1-public",
            "the name of its chassis is hv2",
        ),
        (
            "ovn-nbctl lr-add r2 -- set Logical_Router r2 options:chassis=far",
            "Logical_Router r2",
            'chassis "far" does not exist',
        ),
        (
            "ovn-nbctl ha-chassis-group-add g -- ha-chassis-group-add-chassis g far 1",
            "HA_Chassis_Group g",
            'chassis "far" does not exist',
        ),
        (
            "ovn-nbctl set Logical_Switch_Port vm1 options:requested-chassis=far",
            "Logical_Switch_Port vm1",
            'chassis "far" does not exist',
        ),
        ("ovn-nbctl lsp-set-options ln network_name=physnt", "Logical_Switch_Port ln", "did you mean physnet?"),
        ("ovn-nbctl lsp-add web vm4", "Logical_Switch_Port vm4", "its interface needs external_ids:iface-id=vm4"),
        (
            "ovn-nbctl lsp-set-enabled vm1 disabled",
            "Logical_Switch_Port vm1",
            "is disabled, although its VM is attached to a host",
        ),
        ("ovn-nbctl dhcp-options-create 10.0.1.0/24", "DHCP_Options 10.0.1.0/24", "no port uses these options"),
        ("ovn-nbctl lb-add lb0 10.0.1.99 10.0.1.10", "Load_Balancer lb0", "is not attached to a switch or router"),
        ("ovn-nbctl pg-add pg -- acl-add pg to-lport 1 ip4 drop", "Port_Group pg", "has ACLs but no ports"),
        (
            "ovn-nbctl lrp-add r1 r1-new 02:00:00:00:00:09 10.0.9.1/24",
            "Logical_Router_Port r1-new",
            "nothing is connected to it",
        ),
        (
            "ovn-nbctl lsp-set-addresses vm1 '02:00:00:00:01:01 10.9.1.10'",
            "Logical_Switch_Port vm1",
            "routers (10.0.1.0/24)",
        ),
    ],
)
def test_references_to_missing_chassis_and_incomplete_rows_are_reported_with_a_fix(commands, row, fact):
    ((name, (said, remedy)),) = found(commands).items()
    assert name == row
    assert fact in said
    assert split(remedy)[0] == "ovs-vsctl" or can_be_typed(remedy)


@pytest.mark.parametrize(
    ("match", "is_reported"),
    [
        ("inport == @g && outport == @g", True),
        ("(inport == @g || outport == @g)", False),
        ("(outport == @g) || (inport == @g)", False),
    ],
)
def test_acl_for_either_port_of_a_group_is_not_taken_for_one_between_its_members(match, is_reported):
    problems = found(f"ovn-sbctl lsp-bind vm2 hv2\novn-nbctl pg-add g vm1 vm2 -- acl-add g to-lport 0 '{match}' drop")
    assert any("only senders on the receiver's host" in fact for fact, _ in problems.values()) is is_reported


def test_port_whose_host_has_left_is_not_blamed_on_its_interface():
    commands = "ovn-sbctl lsp-unbind vm1 -- lsp-bind vm1 hv2 -- set Port_Binding vm1 up=true\novn-sbctl chassis-del hv2"
    fact, remedy = found(commands)["Logical_Switch_Port vm1"]
    assert "the ovn-controller there has been stopped" in fact and remedy == "ovn-ctl start_controller  # on its host"
    fact, _ = found(f"{commands}\novn-nbctl lsp-set-options vm1 requested-chassis=hv1")["Logical_Switch_Port vm1"]
    assert "its requested-chassis hv1 has not claimed it" in fact


@pytest.mark.parametrize(
    "commands",
    [
        "",
        "ovn-nbctl set Logical_Switch_Port vm1 options:requested-chassis=node2,hv1",
        f"ovn-nbctl lsp-add web vm4 -- set Logical_Switch_Port vm4 {MADE_UP}",
        f"ovn-nbctl lb-add lb0 10.0.1.99 10.0.1.10 -- set Load_Balancer lb0 {MADE_UP}",
        "ovn-nbctl lsp-add web child vm1 5",
    ],
)
def test_working_rows_and_rows_managed_by_a_cms_are_not_reported(commands):
    assert found(commands) == {}


@pytest.mark.parametrize(
    ("parent", "requested", "then", "fact"),
    [
        ("vm1", "node2", "", "sub may only be on host node2, but its parent vm1 is on hv1"),
        ("vm1", "hv8", "", "sub may only be on host hv8, but its parent vm1 is on hv1"),
        ("vm1", "node2,hv1", "", ""),
        ("vm1", "hv2", "ovn-sbctl lsp-bind sub hv1", ""),
        ("vm2", "hv1", "", ""),
        ("vm2", "node2", "ovn-sbctl lsp-bind vm2 hv2", ""),
    ],
)
def test_unbound_subport_must_request_the_host_of_its_parent(parent, requested, then, fact):
    problems = found(
        f"ovn-nbctl lsp-add web sub {parent} 5 -- lsp-set-options sub requested-chassis={requested}\n{then}"
    )
    expected = fact, "ovn-nbctl set Logical_Switch_Port sub options:requested-chassis=hv1"
    assert problems == ({"Logical_Switch_Port sub": expected} if fact else {})


def test_network_without_hosts_reports_no_unbound_ports():
    made = Databases(
        "ovn-nbctl ls-add web -- lsp-add web vm1 -- set Logical_Switch_Port vm1 options:requested-chassis=hv1"
    )
    assert shown([*made.nb.take_changes(), *made.sb.take_changes()]) == []


def test_unreachable_and_shared_tunnel_endpoints_are_reported():
    assert (
        "which is the loopback address 127.0.0.1"
        in found("ovn-sbctl chassis-add hv3 geneve 127.0.0.1")["Chassis hv3"][0]
    )
    for ip in ("0.0.0.0", "224.0.0.1", "255.255.255.255", "ff02::1"):
        assert (
            found(f"ovn-sbctl chassis-add hv3 geneve {ip}")["Chassis hv3"][0]
            == f"tunnel endpoint {ip} is not a unicast IP address"
        )
    shared = found("ovn-sbctl chassis-add hv3 vxlan 192.0.2.2")
    assert (
        shared["Chassis hv3"][0] == "tunnel endpoint 192.0.2.2 is also that of chassis hv2" and "Chassis hv2" in shared
    )


def test_shared_tunnel_endpoint_is_reported_however_its_ipv6_address_is_written():
    shared = found("ovn-sbctl chassis-add hv3 geneve fd00:0::5 -- chassis-add hv4 geneve fd00::5")
    assert (
        shared["Chassis hv3"][0] == "tunnel endpoint fd00:0::5 is also that of chassis hv4" and "Chassis hv4" in shared
    )


@pytest.mark.parametrize(
    ("kind", "is_reported"), [("localnet", False), ("l2gateway", False), ("vtep", False), ("localport", True)]
)
def test_vm_outside_the_routers_networks_may_use_a_physical_router(kind, is_reported):
    problems = found(
        f"ovn-nbctl lsp-set-addresses vm1 '02:00:00:00:01:01 10.9.1.10' -- lsp-add web wire -- lsp-set-type wire {kind}"
    )
    assert ("Logical_Switch_Port vm1" in problems) == is_reported


def test_provider_network_with_two_subnets_segments_and_tenant_routers_has_no_problems():
    commands = """
    ovn-nbctl lsp-add-localnet-port public segment physnet -- set Logical_Switch_Port segment tag_request=7
    ovn-nbctl lr-nat-add r1 dnat_and_snat 198.51.100.21 10.0.1.10 vm1 02:00:00:00:09:01
    ovn-nbctl lr-add r2 -- lrp-add r2 r2-web 02:00:00:00:09:02 10.0.9.1/24 -- lsp-add-router-port web web-r2 r2-web
    ovn-nbctl lsp-set-addresses vm1 '02:00:00:00:01:01 10.0.1.10 10.0.9.10'
    """
    assert found(commands) == {}


@pytest.mark.parametrize(
    ("commands", "row"),
    [
        (
            "lrp-add r2 gw MAC 172.16.0.9/24 -- lsp-add-router-port public side gw -- lrp-set-gateway-chassis gw hv2",
            "side",
        ),
        (
            (
                "lrp-add r2 gw MAC 172.16.0.9/24 -- lsp-add-router-port public side gw "
                "-- set Logical_Router r2 options:chassis=hv2"
            ),
            "side",
        ),
        ("lrp-add r2 gw MAC 172.16.0.9/24 -- lsp-add-router-port web side gw -- lrp-set-gateway-chassis gw hv2", ""),
        ("lsp-add public guest -- lsp-set-addresses guest MAC\novn-sbctl lsp-bind guest hv2", "guest"),
        ("lsp-add public guest -- lsp-set-addresses guest MAC", ""),
        ("lsp-add public guest vm1 5 -- lsp-set-addresses guest MAC\novn-sbctl lsp-bind guest hv1", ""),
    ],
)
def test_gateway_or_running_vm_with_the_mac_address_of_a_floating_ip_on_its_switch_is_reported(commands, row):
    floating = "ovn-nbctl lr-add r2 -- lr-nat-add r1 dnat_and_snat 172.16.0.77 10.0.1.10 vm1 MAC"
    problems = found(f"{floating} -- {commands}".replace("MAC", "02:00:00:00:09:0A"))
    reported = [name for name, (fact, _) in problems.items() if "floating IP 172.16.0.77" in fact]
    assert reported == [f"Logical_Switch_Port {row}"] * bool(row)
