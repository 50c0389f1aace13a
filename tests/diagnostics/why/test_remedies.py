"""Tests the fixes that `pyovn why` suggests: each works, allows little other traffic, and lists that traffic."""

from __future__ import annotations

import json
from unittest.mock import Mock

import pytest

from pyovn.cli.client import CommandError
from pyovn.diagnostics.engine.explain.causes.permissions import PUBLIC
from pyovn.diagnostics.model.endpoints.lookup import INTERNET
from pyovn.diagnostics.tools.repair import search, trial
from tests.diagnostics.why.small_network import type_in

pytestmark = pytest.mark.ci_only


def asked(net, question):
    return json.loads(net.sh("node1", f"pyovn why --json {question}").out)


def connects(net, vm, address):
    return net.sh("node1" if vm == "vm1" else "node2", f"ip netns exec {vm} nc -z -w1 {address} 80").status == 0


@pytest.mark.parametrize(
    "mistake",
    [
        "set NB_Global . options:default_acl_drop=true -- acl-add db to-lport 10 udp allow",
        "lr-policy-add r1 32767 'ip4.dst == 10.0.2.0/24' drop",
        "acl-add db to-lport 32767 ip drop",
        """acl-add db to-lport 1000 'outport == "vm2" && ip' drop""",
    ],
    ids=["default_acl_drop", "policy", "highest priority", "stateless switch"],
)
def test_suggested_fix_allows_only_the_requested_l4_port_between_the_two_vms(net, mistake):
    type_in(net, mistake)
    found = asked(net, "vm1 vm2 tcp/80")
    assert found["effect"].startswith("the traffic passes in a test copy of the network") and not connects(
        net, "vm1", "10.0.2.2"
    )
    type_in(net, "\n".join(f"node1# {command}" for command in found["remedy"]))
    assert (
        connects(net, "vm1", "10.0.2.2")
        and not connects(net, "vm3", "10.0.2.2")
        and not connects(net, "vm2", "10.0.1.2")
    )
    assert (
        all("if they forge" in line or "for unusual packets" in line for line in found["opens"])
        and found["closes"] == []
    )


def test_fix_lists_the_traffic_that_it_opens_to_spoofing_senders(net):
    type_in(net, "acl-add db to-lport 5 ip drop")
    assert any(
        "vm3" in line and "forge a source address such as 10.0.1.2; port" in line
        for line in asked(net, "vm1 vm2 tcp/80")["opens"]
    )


def test_fix_for_an_external_sender_publishes_only_the_requested_l4_port(net):
    found = asked(net, "internet vm2 tcp/80")
    assert found["remedy"] == ["ovn-nbctl lb-add vm2-tcp-80 172.16.0.2:80 10.0.2.2:80 tcp -- lr-lb-add r1 vm2-tcp-80"]
    type_in(net, f"node1# {found['remedy'][0]}")
    assert [
        net.sh("outside", command).status for command in ("nc -z -w1 172.16.0.2 80", "ping -c1 -W1 172.16.0.2")
    ] == [0, 1]


def test_broad_fix_lists_all_traffic_that_it_allows(net):
    output = net.sh("node1", "pyovn why internet vm2 icmp").out
    assert "dnat_and_snat" in output and "→ 172.16.0.2  all" in output.partition("  opens:")[2]


def test_fix_is_tested_and_complete_in_a_large_network(net, ordinary_only):
    type_in(
        net,
        "ls-add crowd "
        + " ".join(f"-- lsp-add crowd p{number}" for number in range(210))
        + " -- acl-add web to-lport 9 ip drop",
    )
    assert "effect:  not tested" in net.sh("node1", "pyovn why --no-preview vm1 vm3 tcp/80").out
    found = asked(net, "vm1 vm3 tcp/80")
    assert len(found["remedy"]) == 2 and found["effect"].startswith("the traffic passes in a test copy")


def test_command_that_would_close_working_traffic_becomes_advice(net, ordinary_only):
    type_in(net, "acl-add outside from-lport 5 'ip4.src == 172.16.0.2 && tcp.dst == 443' drop")
    found = asked(net, "internet vm2 icmp")
    assert not found["remedy"] and "dnat_and_snat" in found["advice"][0] and found["row"]
    assert "closes traffic that works" in found["effect"] and found["closes"][0].endswith("tcp/443")


def test_untested_acl_lets_the_replies_pass(net):
    type_in(net, "acl-add web to-lport 9 ip drop")
    [fix] = asked(net, "--no-preview vm1 vm3 tcp/80")["remedy"]
    type_in(net, f"node1# {fix}")
    assert fix.endswith("allow-related") and connects(net, "vm1", "10.0.1.3")


def test_verdict_is_printed_before_the_fix_is_tested(net, monkeypatch):
    monkeypatch.setattr(search, "with_tested_fix", Mock(side_effect=CommandError("stopped")))
    type_in(net, "lsp-set-enabled vm2 disabled")
    assert net.sh("node1", "pyovn why vm1 vm2").out == "no: vm2 is disabled\n"


@pytest.mark.parametrize("address", ["10.0.1.3", "10.0.1.9"])
def test_fix_does_not_move_a_vm_into_another_tenants_network(net, address):
    router = (
        "lr-add r2 -- lrp-add r2 r2-other 02:00:00:00:09:01 10.0.1.1/24 -- lsp-add-router-port other other-r2 r2-other"
    )
    type_in(
        net, f"ls-add other -- {router} -- lsp-add other far -- lsp-set-addresses far '02:00:00:00:09:02 {address}'"
    )
    answer = asked(net, "--no-hosts vm3 far")
    assert not answer["remedy"] and "separate networks with the same addresses" in answer["sentence"], answer


def test_wrong_mac_address_of_a_local_vm_is_not_blamed_on_ovn_northd(net):
    net.must("node1", "ovs-vsctl set Interface vm1 external_ids:attached-mac=02:00:00:00:01:77")
    output = net.sh("node1", "pyovn why vm1 vm2").out
    assert output.startswith("no: vm1 has the MAC address 02:00:00:00:01:02, but its VM has 02:00:00:00:01:77"), output
    assert "fix:" in output


def test_fix_for_a_wrong_mac_address_also_changes_port_security(net):
    type_in(net, "lsp-set-port-security vm1 '02:00:00:00:01:02 10.0.1.2'")
    net.must("node1", "ovs-vsctl set Interface vm1 external_ids:attached-mac=02:00:00:00:01:77")
    [fix] = asked(net, "vm1 vm2")["remedy"]
    assert fix.endswith("-- lsp-set-port-security vm1 '02:00:00:00:01:77 10.0.1.2'")
    net.must("node1", fix)
    type_in(net, "")
    assert asked(net, "vm1 vm2")["reached"]


@pytest.mark.long
def test_fix_opens_all_backends_or_is_not_enough(net, monkeypatch):
    type_in(net, "lb-add service 10.96.0.11:80 10.0.2.2:80,10.0.1.3:80 -- ls-lb-add web service")
    type_in(net, """--apply-after-lb acl-add web from-lport 5 'inport == "vm1" && tcp' drop""")
    found = asked(net, "vm1 10.96.0.11 tcp/80")
    assert found["effect"].startswith("the traffic passes")
    monkeypatch.setattr(trial, "MAX_COMMANDS", 1)
    partial = asked(net, "vm1 10.96.0.11 tcp/80")
    assert partial["effect"].startswith("not enough") and not partial["remedy"] and "acl-add" in partial["advice"][0]
    type_in(net, "\n".join(f"node1# {command}" for command in found["remedy"]))
    assert all(connects(net, "vm1", backend) for backend in ("10.0.2.2", "10.0.1.3"))


NEUTRON_DROP = "pg-add neutron_pg_drop vm2 -- acl-add neutron_pg_drop {} 1001 ip drop"
DUAL_STACK = """
add Logical_Router_Port r1-db networks '"2001:db8:2::1/64"' -- add Logical_Router_Port r1-outside networks '"2001:db8::1/64"'
lr-route-add r1 ::/0 2001:db8::fe -- lsp-set-addresses vm2 '02:00:00:00:02:02 10.0.2.2 2001:db8:2::2'
lr-nat-add r1 dnat_and_snat 172.16.0.9 10.0.2.2
"""  # noqa: E501


@pytest.mark.parametrize("address", ["10.0.2.2", "2001:db8:2::2"])
@pytest.mark.parametrize(
    ("mistake", "question"),
    [
        (NEUTRON_DROP.format("to-lport"), "internet {} tcp/80"),
        (NEUTRON_DROP.format("from-lport"), "vm2@{} internet tcp/80"),
        ("acl-add db to-lport 5 ip drop", "vm2@{} internet udp/53"),
        ("lr-policy-add r1 5 tcp drop", "internet {} tcp/80"),
    ],
)
def test_fix_for_the_internet_has_all_its_servers_or_a_placeholder_for_its_senders(net, mistake, question, address):
    type_in(net, DUAL_STACK + mistake)
    found = asked(net, question.format(address))
    commands = found["remedy"]
    servers = [] if question.startswith("internet") else [f".dst {condition}" for condition in PUBLIC.values()]
    assert commands and all(
        any(words in command for words in (".src == CIDR", *(servers or ["CIDR"]))) for command in commands
    ), found
    assert not any(sample in command for sample in INTERNET.addresses for command in commands)
    assert any("CIDR" in note for note in found["notes"]) == any("CIDR" in command for command in commands)


@pytest.mark.long
@pytest.mark.parametrize(("address", "everybody"), [("10.0.2.2", "0.0.0.0/0"), ("2001:db8:2::2", "::/0")])
@pytest.mark.parametrize("question", ["vm2@{} internet udp/53", "internet {} udp/53"])
def test_fix_for_the_internet_has_all_commands_that_are_needed(net, question, address, everybody):
    type_in(net, DUAL_STACK + "acl-add db to-lport 5 udp drop -- acl-add db from-lport 5 udp drop")
    found = asked(net, question.format(address))
    assert "the traffic passes" in found["effect"] and sum("replace CIDR" in note for note in found["notes"]) == 1
    type_in(net, "\n".join(f"node1# {command.replace('CIDR', everybody)}" for command in found["remedy"]))
    assert asked(net, question.format(address))["reached"]


def test_no_fix_is_suggested_that_would_help_only_the_sample_address(net):
    type_in(net, "lr-route-add r1 1.1.1.1 discard")
    assert asked(net, "vm1 internet")["remedy"] == []
    assert asked(net, "vm1 1.1.1.1")["remedy"] == ["ovn-nbctl lr-route-del r1 1.1.1.1"]


def test_stateless_fix_for_replies_does_not_let_the_server_open_connections(net):
    type_in(net, "acl-add web to-lport 1000 ip drop")
    type_in(net, "\n".join(f"node1# {command}" for command in asked(net, "vm1 vm3 tcp/81")["remedy"]))
    assert asked(net, "vm1 vm3 tcp/81")["reached"]
    assert net.sh("node2", "ip netns exec vm3 nc -z -w1 -p 81 10.0.1.2 80").status != 0


def test_stateless_fix_for_udp_lists_the_packets_that_the_server_may_now_send(net):
    type_in(net, "lsp-set-port-security vm1 '02:00:00:00:01:02 10.0.1.2' -- acl-add web to-lport 1000 ip drop")
    found = asked(net, "vm1 vm3 udp/53")
    assert "no other traffic" not in found["effect"] and any("vm3 → vm1" in line for line in found["opens"])


def test_replies_from_the_internet_get_a_stateful_rule(net, ordinary_only):
    type_in(net, """acl-add db to-lport 5 'outport == "vm2" && ip' drop""")
    [fix] = asked(net, "vm2 internet tcp/80")["remedy"]
    assert fix.endswith("ip4.dst != {10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16} && tcp.dst == 80' allow-related")


@pytest.mark.parametrize(
    ("mistake", "tool", "fix"),
    [
        ("options:requested-chassis=node2", "doctor", "openstack port set --host node1 vm1"),
        ("options:requested-chassis=node2", "problems", "openstack port set --host node1 vm1"),
        ("addresses='\"02:00:00:00:09:09 10.0.1.2\"'", "doctor", "correct port vm1 in Neutron"),
        ("options:requested-chassis=node2", "why vm1 vm2", "openstack port set --host node1 vm1"),
        ("options:requested-chassis=node1.example", "why vm1 vm2", "external_ids:hostname=node1.example  # on node1"),
        ("options:requested-chassis=gone", "problems", "correct port vm1 in Neutron"),
        ("enabled=false", "why vm1 vm2", "openstack port set --enable vm1"),
    ],
)
def test_no_tool_suggests_a_northbound_change_for_a_port_of_a_cloud(net, ordinary_only, mistake, tool, fix):
    type_in(net, f"""set Logical_Switch_Port vm1 'external_ids:"neutron:revision_number"=1' {mistake}""")
    device = net.must("node1", "ovs-vsctl --bare --columns=name find Interface external_ids:iface-id=vm1").strip()
    net.must("node1", f"""ovs-vsctl set Interface {device} 'external_ids:attached-mac="02:00:00:00:01:02"'""")
    output = net.sh("node1", f"pyovn {tool}").out
    assert fix in output and "ovn-nbctl" not in output, output


@pytest.mark.parametrize("tool", ["doctor", "problems"])
def test_text_has_the_name_of_an_instance_and_json_its_port(net, ordinary_only, tool):
    ids = """'external_ids:"neutron:device_id"=i7' 'external_ids:"neutron:device_owner"="compute:nova"'"""
    type_in(net, f"set Logical_Switch_Port vm1 {ids} options:requested-chassis=node2")
    assert "instance/i7" in net.sh("node1", f"pyovn {tool}").out
    report = net.sh("node1", f"pyovn {tool} --json").out
    assert "vm1" in report and "instance/i7" not in report


def test_disabled_router_is_the_cause_for_a_sender_outside(net):
    type_in(net, "set Logical_Router r1 enabled=false")
    assert asked(net, "--no-preview internet vm2")["sentence"] == "router r1 is disabled"


def test_host_that_refuses_a_port_is_named_on_other_hosts_too(net, ordinary_only):
    type_in(
        net,
        """set Logical_Switch_Port vm2 'external_ids:"neutron:revision_number"=1' options:requested-chassis=node1""",
    )
    assert asked(net, "vm1 vm2")["remedy"] == ["openstack port set --host node2 vm2"]


def test_port_that_only_reserves_a_vip_is_not_blamed_for_a_missing_listener(net):
    type_in(net, "lsp-add db vip -- lsp-set-addresses vip '02:00:00:00:02:09 10.0.2.9'")
    type_in(
        net,
        """lb-add service 10.0.2.9:80 10.0.2.2:80 -- ls-lb-add db service """
        """-- acl-add db to-lport 5 'outport == "vip"' drop""",
    )
    assert asked(net, "--no-preview vm1 10.0.2.9 tcp/99")["sentence"].endswith("for tcp/80, not for tcp/99")


@pytest.mark.parametrize("sender", ["internet", "172.16.0.254"])
@pytest.mark.parametrize("mistake", ["set Logical_Router r1 enabled=false", "lrp-set-enabled r1-outside disabled"])
def test_floating_ip_of_a_disabled_router_is_blamed_on_that_router(net, ordinary_only, sender, mistake):
    type_in(net, f"lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.2.2 -- {mistake}")
    found = asked(net, f"{sender} 172.16.0.2 tcp/80")
    assert found["certain"] and not found["reached"] and found["row"]["column"] == "enabled", found
    type_in(net, "\n".join(f"node1# {command}" for command in found["remedy"]))
    assert net.sh("outside", "nc -z -w1 172.16.0.2 80").status == 0
