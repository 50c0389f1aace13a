"""Tests the answers for VIPs and NAT addresses that a physical router has to route to their OVN router."""

from __future__ import annotations

import json

import pytest

from pyovn.lab import load
from tests.diagnostics.why.layouts import DROP, SEPARATE_UPLINK
from tests.diagnostics.why.small_network import type_in
from tests.diagnostics.why.verdicts import NO, TENANTS, UNKNOWN, YES, change, gate, statuses

pytestmark = pytest.mark.ci_only

FORWARD = "lb-add forward 198.51.100.9:80 10.0.2.2:80 -- lr-lb-add r2 forward"
FLOATING_IP = "lr-nat-add r2 dnat_and_snat 198.51.100.9 10.0.2.2"
ON_LINK_FLOATING_IP = "lr-nat-add r2 dnat_and_snat 172.16.0.22 10.0.2.2"


@pytest.fixture
def lab():
    made = load(TENANTS)
    change(made, SEPARATE_UPLINK.strip())
    return made


def test_internet_reaches_a_vip_through_the_router_that_has_it(lab):
    change(lab, f"{FORWARD} -- lb-add other 198.51.100.8:80 10.0.1.2:80 -- lr-lb-add r1 other")
    assert statuses(lab, "internet 198.51.100.9 tcp/80") == statuses(lab, "internet 198.51.100.8 tcp/80") == {YES}


def test_traffic_from_the_internet_includes_that_through_load_balancers(lab):
    change(lab, FORWARD)
    assert "passes:  tcp/80\n" in lab.sh("node1", "pyovn why --no-preview internet b").out


@pytest.mark.long
@pytest.mark.parametrize("commands", [FORWARD, FLOATING_IP], ids=["VIP", "floating IP"])
def test_answer_for_another_tenant_is_unknown_unless_the_request_would_be_dropped_anyway(lab, commands):
    change(lab, commands)
    assert statuses(lab, "a 198.51.100.9 tcp/80") == {UNKNOWN}
    assert lab.sh("node1", "echo never a b | pyovn check -").status == UNKNOWN
    change(lab, DROP)
    assert statuses(lab, "a 198.51.100.9 tcp/80") == {NO}
    assert "would not arrive" in lab.sh("node1", "pyovn why a 198.51.100.9 tcp/80").out
    assert lab.sh("node1", "echo never a b | pyovn check --well-behaved -").status == YES


@pytest.mark.long
def test_only_the_ports_of_a_vip_are_unknown(lab):
    change(lab, FORWARD)
    assert "unknown  a  → 198.51.100.9  tcp/80\n" in lab.sh("node1", "pyovn why a 198.51.100.9 all").out
    assert "for tcp/80, not for tcp/81" in lab.sh("node1", "pyovn why a 198.51.100.9 tcp/81").out


def test_answer_is_no_for_a_vip_that_no_router_has(lab):
    change(lab, "lb-add forward 198.51.100.9:80 10.0.2.2:80 -- ls-lb-add blue forward")
    assert statuses(lab, "a 198.51.100.9 tcp/80") == {NO}


def test_answer_is_unknown_if_a_route_sends_an_address_of_the_physical_network_to_its_router(lab):
    change(lab, "lb-add forward 172.16.0.11:80 10.0.2.2:80 -- lr-lb-add r2 forward")
    assert statuses(lab, "a 172.16.0.11 tcp/80") == {YES}
    change(lab, "lr-route-add r1 172.16.0.11/32 172.16.0.1")
    assert statuses(lab, "a 172.16.0.11 tcp/80") == {UNKNOWN}


def apply_fix(lab, question):
    """Run the commands that `pyovn why` suggests; returns its answer before that."""
    answer = json.loads(lab.sh("node1", f"pyovn why --json {question}").out)
    for command in answer["remedy"]:
        lab.must("node1", command)
    lab.must("node1", "ovn-nbctl --wait=hv sync")
    return answer


@pytest.mark.long
def test_answer_names_a_wrong_static_mac_binding(lab):
    change(
        lab,
        "lr-nat-add r2 dnat_and_snat 172.16.0.22 10.0.2.2 "
        "-- static-mac-binding-add r1-outside 172.16.0.22 02:00:00:00:09:09",
    )
    assert statuses(lab, "a 172.16.0.22 tcp/80") == {NO}
    assert apply_fix(lab, "a 172.16.0.22")["sentence"].startswith(
        "a static MAC binding of r1-outside has 02:00:00:00:09:09"
    )
    lab.must("a", "ping -c 3 -W 1 172.16.0.22")


@pytest.mark.parametrize(
    ("commands", "port", "address"),
    [
        (ON_LINK_FLOATING_IP, "r1-outside", "172.16.0.22"),
        (f"{ON_LINK_FLOATING_IP} b 02:00:00:00:00:22", "r1-outside", "172.16.0.22"),
        ("lb-add forward 172.16.0.22 10.0.2.2 -- lr-lb-add r2 forward", "r1-outside", "172.16.0.22"),
        (f"{ON_LINK_FLOATING_IP} -- lr-nat-add r1 dnat_and_snat 172.16.0.21 10.0.1.2", "r2-outside", "172.16.0.21"),
    ],
    ids=["floating IP", "distributed floating IP", "VIP", "reply"],
)
def test_answer_names_a_stale_mac_binding_for_an_address_of_another_router(lab, commands, port, address):
    change(lab, commands)
    ping = "ping -c 3 -W 1 172.16.0.22"
    lab.must("a", ping)
    row = f"$(ovn-sbctl --bare --columns=_uuid find MAC_Binding ip={address} logical_port={port})"
    lab.must("node1", f"""ovn-sbctl set MAC_Binding {row} 'mac="02:00:00:00:de:ad"'""")
    change(lab, "sync")
    assert lab.sh("a", ping).status != 0
    answer = apply_fix(lab, "a 172.16.0.22")
    assert answer["sentence"].startswith(f"a stale MAC binding of {port} has 02:00:00:00:de:ad for {address}")
    lab.must("a", ping)


def test_check_refuses_a_change_that_turns_an_unknown_answer_into_no(lab):
    change(lab, FORWARD)
    lab.must("node1", "echo must a 198.51.100.9 tcp/80 > expected")
    assert lab.sh("node1", "ovn-nbctl --check=expected acl-add blue to-lport 1 udp drop").status == 0
    refused = lab.sh("node1", f"ovn-nbctl --check=expected {DROP}")
    assert refused.status == 1 and "FAILED" in refused.err


def test_address_that_nat_translates_to_itself_is_not_ambiguous(lab):
    addresses = (
        "add Logical_Router_Port r2-blue networks 198.51.100.1/24 "
        "-- lsp-set-addresses b '02:00:00:00:02:02 198.51.100.9'"
    )
    change(
        lab,
        f"{addresses} -- lsp-set-port-security b -- --stateless lr-nat-add r2 dnat_and_snat 198.51.100.9 198.51.100.9",
    )
    assert statuses(lab, "internet 198.51.100.9 tcp/80") == {YES}
    assert statuses(lab, "a 198.51.100.9 tcp/80") == {UNKNOWN}


def test_check_accepts_a_sender_that_reaches_the_same_next_hop_through_another_switch(lab):
    change(lab, "pg-add clients a")
    lab.must("node1", "echo must @clients internet > expected")
    assert lab.sh("node1", "ovn-nbctl --check=expected --dry-run pg-set-ports clients a b").status == 0
    change(lab, "set Logical_Switch_Port wire tag_request=7")
    assert "behind wire" in lab.sh("node1", "ovn-nbctl --check=expected pg-set-ports clients a b").err


@pytest.mark.parametrize(
    "ends", ["internet 203.0.113.5", "internet 203.0.113.0/24", "internet 203.0.0.0/16", "203.0.113.5 internet"]
)
def test_never_line_is_unclear_for_a_public_address_that_a_route_sends_to_a_vm(net, ends):
    net.must("node1", "ovn-nbctl --wait=hv lr-route-add r1 203.0.113.0/24 10.0.1.2")
    done = net.sh("node1", f"echo never {ends} tcp/80 | pyovn check -")
    assert done.status == UNKNOWN and "vm1@" in done.out, done


@pytest.mark.parametrize(
    ("targets", "status"),
    [
        ("172.16.0.8/29", NO),
        ("172.16.0.20/32", NO),
        ("172.16.0.32/29", YES),
        ("172.16.0.8/29,172.16.0.32/29,-172.16.0.8/30", YES),
    ],
    ids=["floating IP", "VIP", "neither", "excluded"],
)
def test_never_line_for_a_subnet_covers_its_nat_addresses_and_vips(net, targets, status):
    net.must("node1", "ovn-nbctl lr-nat-add r1 dnat_and_snat 172.16.0.9 10.0.1.2")
    net.must("node1", "ovn-nbctl --wait=hv lb-add ssh 172.16.0.20:22 10.0.1.3:22 -- lr-lb-add r1 ssh")
    done = net.sh("node1", f"echo never internet {targets} tcp/22 | pyovn check -")
    assert done.status == status, done


@pytest.mark.long
def test_answer_is_unknown_if_a_physical_router_may_return_the_packets_for_a_vip_of_the_senders_own_router(lab):
    change(lab, "lb-add own 198.51.100.8:80 10.0.1.2:80 -- lr-lb-add r1 own")
    assert statuses(lab, "c 198.51.100.8 tcp/80") == {UNKNOWN}
    assert "load balancer own, which switch red does not have" in lab.sh("node1", "pyovn why c 198.51.100.8 tcp/80").out
    change(lab, """acl-add red to-lport 1 'outport == "a" && ip' drop""")
    assert statuses(lab, "c 198.51.100.8 tcp/80") == {NO}


@pytest.mark.parametrize("name", ["internet", "r1-outside", "10.9.9.9"])
def test_address_after_a_name_that_is_no_vm_stands_for_itself(lab, name):
    done, plain = (
        lab.sh("node1", f"echo never a {target} | pyovn check -") for target in (f"{name}@8.8.8.8", "8.8.8.8")
    )
    assert done.status == plain.status == NO


def test_no_between_tenants_names_the_floating_ip_that_works(lab):
    change(lab, "lr-nat-add r2 dnat_and_snat 172.16.0.22 10.0.2.2")
    done = lab.sh("node1", "pyovn why --no-preview a b tcp/80")
    assert done.status == NO and "note:    a reaches b@172.16.0.22" in done.out, done.out


@pytest.mark.parametrize("is_announced", [True, False])
def test_check_accepts_a_new_external_mac_only_if_other_routers_will_learn_it(lab, is_announced):
    announce = " -- set Logical_Switch_Port uplink-r2 options:nat-addresses=router" * is_announced
    change(lab, f"lr-nat-add r2 dnat_and_snat 172.16.0.22 10.0.2.2 b 02:00:00:00:00:22{announce}")
    ping = "ping -c 3 -W 1 172.16.0.22"
    lab.must("a", ping)
    nat = "set NAT $(ovn-nbctl --bare --columns=_uuid find NAT type=dnat_and_snat) 'external_mac=\"02:00:00:00:00:23\"'"
    outcome = lab.sh("node1", f"echo must a 172.16.0.22 | ovn-nbctl --check=- {nat}")
    change(lab, nat)
    assert (outcome.status == 0, lab.sh("a", ping).status == 0) == (is_announced, is_announced), outcome.err


@pytest.mark.long
def test_port_range_breaks_only_the_traffic_to_a_floating_ip(lab):
    change(lab, "lr-nat-add r2 dnat_and_snat 172.16.0.22 10.0.2.2")
    lab.must("node1", "echo must internet b tcp/80 > floating.reach")
    ranged = "set NAT $(ovn-nbctl --bare --columns=_uuid find NAT type=dnat_and_snat) external_port_range=2000-3000"
    assert lab.sh("node1", f"ovn-nbctl --check=floating.reach {ranged}").status == 1
    change(lab, ranged)
    assert (statuses(lab, "internet b tcp/80"), statuses(lab, "b internet tcp/80")) == ({NO}, {YES})


@pytest.mark.parametrize("target", ["172.16.0.254", "10.50.0.5", "10.96.0.1"], ids=["neighbor", "routed", "VIP"])
def test_check_refuses_to_take_snat_from_traffic_to_a_private_address_outside(net, target):
    type_in(
        net, "lb-add api 10.96.0.1:443 172.16.0.254:443 -- ls-lb-add web api -- lr-nat-add r1 snat 172.16.0.1 10.0.1.2"
    )
    line = f"must vm1,vm3 {target} tcp/443"
    assert gate(net, line, "--dry-run lr-nat-del r1 snat 10.0.1.2").status == 0
    refused = gate(net, line, "lr-nat-del r1 snat 10.0.0.0/16")
    assert refused.status == 1 and "it would need a route to 10.0.1.3" in refused.err, refused.err
    type_in(net, "lr-nat-del r1")
    assert gate(net, line, "--dry-run acl-add web to-lport 1 udp drop").status == 0


@pytest.mark.parametrize(
    ("commands", "source", "status"),
    [
        ("lr-route-add r1 45.11.0.8/29 10.0.1.2", "45.11.0.9", UNKNOWN),
        ("lsp-set-port-security a '02:00:00:00:01:02 10.0.1.2 10.0.1.200'", "10.0.1.200", UNKNOWN),
        ("lr-route-add r1 45.0.0.0/8 10.0.1.2", "45.11.0.9", YES),
        ("lsp-set-port-security a '02:00:00:00:01:02 0.0.0.0/0'", "45.11.0.9", YES),
    ],
    ids=["routed prefix", "allowed address pair", "route for a VPN", "any address allowed"],
)
def test_traffic_that_would_pass_from_outside_is_unknown_if_a_vm_probably_has_its_source(lab, commands, source, status):
    change(lab, ON_LINK_FLOATING_IP)
    assert statuses(lab, f"{source} 172.16.0.22 tcp/80") == {YES}
    change(lab, commands)
    assert statuses(lab, f"{source} 172.16.0.22 tcp/80") == {status}


def test_answer_stays_unknown_if_a_wrong_mac_binding_leads_to_the_physical_router(lab):
    change(lab, ON_LINK_FLOATING_IP)
    for address in ("172.16.0.1", "172.16.0.22"):
        change(lab, f"static-mac-binding-add r1-outside {address} 02:00:00:00:09:09")
    assert statuses(lab, "a 172.16.0.22 tcp/80") == {UNKNOWN}


def test_check_accepts_the_loss_of_snat_for_a_backend_that_has_a_floating_ip(lab):
    change(
        lab, f"{ON_LINK_FLOATING_IP} b 02:00:00:00:00:22 -- lb-add web 172.16.0.30:80 10.0.2.2:8080 -- lr-lb-add r2 web"
    )
    outcome = gate(lab, "must b 10.50.0.5 tcp/443", "lr-nat-del r2 snat")
    assert outcome.status == 0, outcome.err
