"""Tests the answers for other availability zones, and for the address that a node of ovn-kubernetes shares with its
gateway router.
"""

from __future__ import annotations

import pytest

from tests.diagnostics.why.small_network import in_lab, type_in
from tests.diagnostics.why.verdicts import NO, UNKNOWN, YES, gate, statuses

pytestmark = pytest.mark.ci_only

FAR = "node1# ovn-sbctl --may-exist chassis-add far geneve 192.168.0.9 -- set Chassis far other_config:is-remote=true"
INTERCONNECTED = "node1# ovs-vsctl set Open_vSwitch . external_ids:ovn-is-interconn=true"
TRANSIT = f"""
{FAR}
{FAR.replace("far", "farther").replace("0.9", "0.10")}
{INTERCONNECTED}
ls-add transit -- set Logical_Switch transit other_config:requested-tnl-key=16711683
lrp-add r1 r1-transit 02:00:00:00:04:01 100.88.0.1/16 -- lsp-add-router-port transit transit-r1 r1-transit
lsp-add transit to-far -- lsp-set-type to-far remote -- lsp-set-addresses to-far '02:00:00:00:04:02 100.88.0.2/16'
lsp-set-options to-far requested-chassis=far -- lr-route-add r1 10.0.9.0/24 100.88.0.2 -- lr-nat-del r1
"""
TRANSIT_ROUTER = """
lr-add between -- lrp-add between near-side 02:00:00:00:05:01 100.65.0.1/30 peer=r1-between
lrp-add r1 r1-between 02:00:00:00:05:02 100.65.0.2/30 peer=near-side -- lr-route-add r1 10.0.8.0/24 100.65.0.1
lrp-add between far-side 02:00:00:00:05:05 100.65.0.5/30 -- lrp-set-options far-side requested-chassis=far
lr-route-add between 10.0.8.0/24 100.65.0.6 -- lr-route-add between 10.0.1.0/24 100.65.0.2
"""
GATEWAY_ROUTER = """
lrp-del-gateway-chassis r1-outside node1 -- set Logical_Router r1 options:chassis=node1 options:snat-ct-zone=0
lb-add node-port 172.16.0.1:30080 10.0.2.2:80 -- lr-lb-add r1 node-port
"""


@pytest.fixture
def zones():
    """A lab of its own, because the shared one does not restore the chassis."""
    net = in_lab()
    type_in(net, TRANSIT)
    return net


@pytest.fixture
def node(net):
    type_in(net, GATEWAY_ROUTER)
    return net


def why(net, question):
    return net.sh("node1", f"pyovn why --no-preview {question}").out


def check(net, line, options=""):
    return net.sh("node1", f"echo {line} | pyovn check {options} -")


def test_sender_in_another_zone_enters_by_the_route_to_it(zones):
    type_in(zones, "lr-nat-add r1 dnat_and_snat 172.16.0.9 10.0.1.2")
    assert statuses(zones, "10.0.9.5 vm1 tcp/80") == {YES}
    assert "path:    network to-far" in why(zones, "10.0.9.5 vm1 tcp/80")
    assert "path:    network physnet1" in why(zones, "172.16.0.254 vm1 tcp/80")
    assert check(zones, "must 10.0.9.5,172.16.0.254 vm1 tcp/80").status == YES
    type_in(zones, "acl-add web to-lport 1 'ip4.src == 10.0.9.5' drop")
    assert statuses(zones, "10.0.9.5 vm1 tcp/80") == {NO}


def test_sender_does_not_enter_from_another_zone_if_a_better_route_leads_elsewhere(zones):
    type_in(zones, "lr-route-add r1 10.0.9.0/28 172.16.0.254 -- lr-route-add r1 172.16.0.0/12 100.88.0.2")
    assert all("path:    network physnet1" in why(zones, f"{sender} vm1") for sender in ("10.0.9.5", "172.16.0.254"))


def test_answer_is_unknown_if_a_policy_sends_packets_for_another_zone_to_the_physical_network(zones):
    type_in(zones, "lr-policy-add r1 1 'ip4.src == 10.0.1.2' reroute 172.16.0.254")
    assert statuses(zones, "vm1 10.0.9.5") == {UNKNOWN}
    assert "10.0.9.5 may be in the availability zone behind to-far" in why(zones, "vm1 10.0.9.5")
    assert statuses(zones, "vm1 172.16.0.254") == {YES}


def test_address_of_a_remote_port_can_be_the_sender(zones):
    addresses = "lsp-set-addresses pod '02:00:00:00:01:09 10.0.1.9'"
    type_in(
        zones, f"lsp-add web pod -- lsp-set-type pod remote -- {addresses} -- lsp-set-options pod requested-chassis=far"
    )
    assert statuses(zones, "10.0.1.9 vm1") == {YES}


def test_port_group_matches_a_remote_port_as_the_input_port(zones):
    addresses = "lsp-set-addresses pod '02:00:00:00:01:09 10.0.1.9'"
    type_in(
        zones, f"lsp-add web pod -- lsp-set-type pod remote -- {addresses} -- lsp-set-options pod requested-chassis=far"
    )
    type_in(zones, "pg-add pods pod -- acl-add web to-lport 1 'inport == @pods && ip' drop")
    assert statuses(zones, "10.0.1.9 vm1") == {NO}


def test_answer_is_unknown_for_a_vip_that_the_zone_of_the_sender_may_translate(zones):
    type_in(zones, "lb-add service 10.96.0.10:80 10.0.1.2:80 -- ls-lb-add web service")
    assert statuses(zones, "10.0.9.5 10.96.0.10 tcp/80") == {UNKNOWN}


def test_answer_is_unknown_if_only_the_reply_to_another_zone_bypasses_the_load_balancer(zones):
    router = "lr-add r2 -- set Logical_Router r2 options:chassis=node1"
    link = (
        "lrp-add r1 r1-r2 02:00:00:00:06:01 100.64.0.1/30 peer=r2-r1 "
        "-- lrp-add r2 r2-r1 02:00:00:00:06:02 100.64.0.2/30 peer=r1-r2"
    )
    type_in(zones, f"{router} -- {link} -- lr-route-add r2 10.0.0.0/16 100.64.0.1")
    type_in(
        zones,
        "lb-add local 172.18.0.11:30090 10.0.1.2:80 -- lr-lb-add r2 local -- lr-route-add r1 172.18.0.11/32 100.64.0.2",
    )
    assert statuses(zones, "vm2 172.18.0.11 tcp/30090") == {NO}
    assert statuses(zones, "10.0.9.5 172.18.0.11 tcp/30090") == {UNKNOWN}


def test_answer_is_unknown_for_the_internet_if_the_sender_is_in_another_zone(zones):
    assert statuses(zones, "10.0.9.5 internet tcp/443") == {UNKNOWN}


@pytest.mark.long
def test_must_line_is_unclear_if_one_backend_works_and_the_other_is_unknown(zones):
    type_in(zones, "lb-add service 10.96.0.10:80 10.0.1.2:80,10.0.1.77:80 -- ls-lb-add db service")
    assert (
        "only sometimes" in why(zones, "vm2 10.96.0.10 tcp/80")
        and check(zones, "must vm2 10.96.0.10 tcp/80").status == NO
    )
    type_in(
        zones,
        "lrp-del-gateway-chassis r1-outside node1 -- set Logical_Router r1 options:chassis=node1 "
        "-- lr-lb-add r1 service",
    )
    assert "at least sometimes" in why(zones, "10.0.9.5 10.96.0.10 tcp/80")
    assert check(zones, "must 10.0.9.5 10.96.0.10 tcp/80").status == UNKNOWN


def test_answers_say_that_other_zones_are_not_examined(zones):
    assert why(zones, "vm1 10.0.9.5").startswith(
        "yes: the configuration lets vm1 reach 10.0.9.5, unless another availability zone drops it\n"
    )
    assert all(
        "in another availability zone" in check(zones, f"must {ends}").out for ends in ("vm1 10.0.9.5", "10.0.9.5 vm1")
    )
    assert "zone" not in check(zones, "must vm1 vm2").out
    assert "other availability zones" in check(zones, "never internet vm1", "--well-behaved").out


def test_answer_is_no_if_a_remote_port_has_no_chassis(zones):
    type_in(zones, "node1# ovn-sbctl chassis-del far")
    for question in ("vm1 10.0.9.5", "10.0.9.5 vm1"):
        assert statuses(zones, question) == {NO}
        assert "has no remote chassis far" in why(zones, question)


def test_answer_is_unknown_for_a_host_of_upstream_without_ovn_is_interconn(zones):
    assert statuses(zones, "vm2 10.0.9.5") == statuses(zones, "10.0.9.5 vm2") == {YES}
    zones.must("node2", "ovn-appctl -t ovn-controller debug/pause")
    try:
        zones.must("node1", "ovn-sbctl remove Chassis node2 other_config is-pyovn")
        assert statuses(zones, "vm2 10.0.9.5") == statuses(zones, "10.0.9.5 vm2") == {UNKNOWN}
        assert "node2 lacks external_ids:ovn-is-interconn=true" in why(zones, "vm2 10.0.9.5")
    finally:
        zones.must("node2", "ovn-appctl -t ovn-controller debug/resume")


def test_packets_from_another_zone_arrive_on_the_gateway_chassis(zones):
    type_in(zones, "lrp-set-gateway-chassis r1-transit node1")
    assert statuses(zones, "vm2 10.0.9.5 tcp/80") == statuses(zones, "10.0.9.5 vm1 tcp/80") == {YES}
    assert check(zones, "never 10.0.9.0/24 vm1", "--well-behaved").status == NO
    type_in(zones, "lrp-del-gateway-chassis r1-transit node1 -- lrp-set-gateway-chassis r1-transit missing")
    assert statuses(zones, "vm2 10.0.9.5 tcp/80") == statuses(zones, "10.0.9.5 vm1 tcp/80") == {NO}


def test_answer_is_unknown_across_a_transit_router(zones):
    type_in(zones, TRANSIT_ROUTER)
    for question in ("vm1 10.0.8.5", "10.0.8.5 vm1"):
        assert statuses(zones, question) == {UNKNOWN}
        assert "transit router" in why(zones, question).splitlines()[0]
    assert "far-side" not in zones.sh("node1", "ovn-nbctl problems").out


def test_answer_is_unknown_if_only_another_zone_can_lead_to_the_target(zones):
    type_in(zones, "ls-del outside -- lrp-del r1-outside -- lr-route-del r1 -- lr-route-add r1 0.0.0.0/0 100.88.0.2")
    assert statuses(zones, "10.0.9.5 vm1") == statuses(zones, "internet vm1") == {UNKNOWN}
    assert "another availability zone translates" in check(zones, "never internet vm1").out


def test_never_line_fails_if_a_vip_leads_from_the_internet_to_another_zone(zones):
    assert check(zones, "never internet 10.0.9.5").status == YES
    type_in(zones, "lb-add service 172.16.0.9:80 10.0.9.5:80 -- lr-lb-add r1 service")
    assert check(zones, "never internet 10.0.9.5").status == check(zones, "never internet 10.0.9.0/24").status == NO
    assert check(zones, "never internet 10.0.9.6").status == YES
    assert statuses(zones, "internet 10.0.9.5 tcp/80") == {UNKNOWN}


def test_answer_is_unknown_if_the_source_is_a_nat_address(net):
    type_in(net, "lr-nat-add r1 dnat_and_snat 172.16.0.8 10.0.2.2 -- lr-nat-add r1 dnat_and_snat 172.16.0.9 10.0.1.2")
    for question in ("172.16.0.8 172.16.0.9 tcp/80", "172.16.0.8 internet", "172.16.0.1 172.16.0.9"):
        assert statuses(net, question) == {UNKNOWN}
        assert "name the VM behind it" in why(net, question)


@pytest.mark.parametrize(
    ("commands", "status"),
    [
        ("set Logical_Switch transit other_config:requested-tnl-key=16711684", 1),
        ("lsp-set-options to-far requested-chassis=farther", 1),
        ("lr-policy-add r1 1 'ip4.dst == 172.16.0.254' reroute 100.88.0.2", 1),
        ("set NB_Global . options:ic-route-learn=false", 1),
        ("set Logical_Router r1 options:ic-route-filter-adv=10.9.0.0/16", 1),
        ("set Logical_Switch web other_config:requested-tnl-key=77", 0),
        ("--may-exist lb-add service 10.96.0.10:80 10.0.9.6:80", 0),
        ("ls-add apart -- set Logical_Switch apart other_config:interconn-ts=apart", 0),
        ("set Logical_Switch transit other_config:interconn-ts=transit", 1),
        ("ls-add rival -- set Logical_Switch rival other_config:requested-tnl-key=16711683", 1),
    ],
    ids=[
        "key of the transit switch",
        "host of the remote port",
        "reroute to the other zone",
        "learning routes",
        "advertising routes",
        "key of a local switch",
        "remote backend",
        "transit switch of another network",
        "name of the transit switch",
        "another switch with the transit switch's key",
    ],
)
def test_check_refuses_only_changes_that_need_something_of_another_zone(zones, commands, status):
    type_in(zones, "lb-add service 10.96.0.10:80 10.0.2.2:80 -- ls-lb-add web service")
    zones.must("node1", "echo must vm1 10.0.9.5,10.96.0.10,172.16.0.254 tcp/80 > expected && pyovn check expected")
    assert zones.sh("node1", f"ovn-nbctl --check=expected {commands}").status == status


def test_check_refuses_to_send_traffic_for_another_zone_to_the_physical_network(zones):
    type_in(zones, "lr-nat-add r1 snat 172.16.0.1 10.0.1.0/24")
    zones.must("node1", "echo must vm1 10.0.9.5 tcp/80 > expected && pyovn check expected")
    for commands in ("lr-route-add r1 10.0.9.0/25 172.16.0.254", "lr-route-del r1 10.0.9.0/24"):
        done = zones.sh("node1", f"ovn-nbctl --check=expected {commands}")
        assert (done.status, "a machine with the address 10.0.9.5 behind outside-physical" in done.err) == (1, True)


@pytest.mark.parametrize(
    ("target", "commands", "reason"),
    [
        ("10.0.9.5", "--ecmp lr-route-add r1 10.0.9.0/24 172.16.0.254", "to a physical network"),
        ("10.77.0.5", "--ecmp lr-route-add r1 10.77.0.0/24 172.16.0.254", "behind outside-physical"),
        ("10.0.9.5", "--gateway-port=r1-transit lr-nat-add r1 snat 172.16.0.50 10.0.1.2", "a route to 172.16.0.50"),
    ],
    ids=["ECMP for another zone", "ECMP for an address behind a VM", "SNAT toward another zone"],
)
def test_check_refuses_to_divert_or_translate_traffic_for_another_zone_or_behind_a_vm(zones, target, commands, reason):
    type_in(zones, "lrp-set-gateway-chassis r1-transit node1 -- lr-route-add r1 10.77.0.0/24 10.0.2.2")
    type_in(zones, "--gateway-port=r1-outside lr-nat-add r1 snat 172.16.0.1 10.0.1.0/24")
    zones.must("node1", f"echo must vm1 {target} tcp/80 > expected && pyovn check expected")
    done = zones.sh("node1", f"ovn-nbctl --check=expected {commands}")
    assert done.status == 1 and reason in done.err, done


def test_answer_is_unknown_for_traffic_that_the_host_of_a_gateway_router_may_accept(node):
    assert statuses(node, "internet 172.16.0.1 tcp/22") == {UNKNOWN}
    assert "its host may share the address 172.16.0.1" in why(node, "internet 172.16.0.1 tcp/22")
    assert [check(node, f"never {sender} 172.16.0.1 tcp/22").status for sender in ("internet", "physical")] == [
        UNKNOWN
    ] * 2
    assert statuses(node, "internet 172.16.0.1 tcp/30080") == statuses(node, "internet 172.16.0.1 icmp") == {YES}
    type_in(node, "remove Logical_Router r1 options snat-ct-zone")
    assert statuses(node, "internet 172.16.0.1 tcp/22") == {NO}


def test_shared_address_does_not_make_the_answers_for_a_node_port_unknown(node):
    assert check(node, "never internet vm2 tcp/22").status == YES
    type_in(node, """set Load_Balancer node-port 'vips={"172.16.0.1:30080"=""}' options:reject=true""")
    assert statuses(node, "internet 172.16.0.1 tcp/30080") == {NO}


def test_shared_address_is_refused_as_a_sender(node):
    assert statuses(node, "172.16.0.1 vm2") == {UNKNOWN}
    assert "name the host's management port" in node.sh("node1", "pyovn why 172.16.0.1 vm2").err


def test_node_port_is_not_blamed_if_a_policy_sends_other_traffic_to_the_management_port(node):
    type_in(node, "lb-add other 172.16.0.7:30080 10.0.2.2:80 -- ls-lb-add db other")
    type_in(node, "lr-policy-add r1 1004 'ip4.dst == 172.16.0.7' reroute 10.0.1.3")
    assert statuses(node, "vm2 172.16.0.7 tcp/22") == {YES}


@pytest.mark.parametrize("acl", ["from-lport 1 'ip4.src == 10.0.9.5'", "to-lport 1 'ip4.dst == 10.0.9.5'"])
def test_acls_do_not_apply_to_the_pipelines_that_run_in_another_zone(zones, acl):
    type_in(zones, f"acl-add transit {acl} drop")
    assert statuses(zones, "vm1 10.0.9.5 tcp/80") == statuses(zones, "10.0.9.5 vm1 tcp/80") == {YES}
    assert check(zones, "never vm1 10.0.9.5 tcp/80").status == NO


def test_acls_of_a_transit_switch_apply_at_the_local_port_without_conntrack(zones):
    type_in(
        zones, "acl-add transit to-lport 1 'ip4.dst == 10.0.1.2' drop -- acl-add transit from-lport 1 ip4 allow-related"
    )
    assert statuses(zones, "vm1 10.0.9.5 tcp/80") == statuses(zones, "10.0.9.5 vm1 tcp/80") == {NO}


def test_acls_apply_only_to_the_local_senders_of_a_list(zones):
    addresses = "lsp-set-addresses pod '02:00:00:00:01:09 10.0.1.9'"
    type_in(
        zones, f"lsp-add web pod -- lsp-set-type pod remote -- {addresses} -- lsp-set-options pod requested-chassis=far"
    )
    type_in(zones, "acl-add web from-lport 1 'ip4.dst == 10.0.1.2' drop")
    result = check(zones, "must 10.0.1.9,vm3 vm1 tcp/80")
    assert result.status == NO
    assert "missing  vm3  → vm1" in result.out


@pytest.mark.parametrize(("key", "status"), [(1, 1), (2, 1), (3, 0)], ids=["of this zone", "of another zone", "free"])
def test_check_refuses_a_new_port_with_the_tunnel_key_of_a_port_on_the_path(zones, key, status):
    keyed = "set Logical_Switch_Port {} options:requested-tnl-key={}".format
    type_in(zones, f"{keyed('transit-r1', 1)} -- {keyed('to-far', 2)}")
    new = (
        "lsp-add transit new -- lsp-set-type new remote -- lsp-set-options new requested-chassis=farther "
        f"-- {keyed('new', key)}"
    )
    outcome = zones.sh("node1", f"echo must vm1 10.0.9.5 | ovn-nbctl --check=- {new}")
    assert outcome.status == status, outcome.err


def user_defined_network(name, mac="02:00:00:00:03:01"):
    """The commands for a further network of an ovn-kubernetes node.

    Its gateway router has the MAC and IP address of r1.
    """
    commands = f"""
        lr-add {name} -- set Logical_Router {name} options:chassis=node1
        lrp-add {name} {name}-outside {mac} 172.16.0.1/24 169.254.0.11/32
        ls-add ext-{name} -- lsp-add-localnet-port ext-{name} physical-{name} physnet1
        lsp-add-router-port ext-{name} outside-{name} {name}-outside
        lr-route-add {name} 0.0.0.0/0 172.16.0.254 {name}-outside -- lr-nat-add {name} snat 169.254.0.12 10.128.1.0/24
        ls-add pods -- lrp-add {name} {name}-pods 02:00:00:00:09:01 10.128.1.1/24 -- lsp-add-router-port pods pods-{name} {name}-pods
        lsp-add pods pod -- lsp-set-addresses pod '02:00:00:00:09:05 10.128.1.5'
        lb-add further 172.16.0.1:30099 10.128.1.5:80 -- lr-lb-add {name} further
    """  # noqa: E501
    return " -- ".join(map(str.strip, commands.strip().splitlines()))


def test_template_node_port_of_another_network_does_not_attract_the_hosts_own_traffic(node):
    variables = "create Chassis_Template_Var chassis=node1 variables:NODEIP=172.16.0.1"
    template = (
        """set Load_Balancer further 'vips={"^NODEIP:30099"="10.128.1.5:80"}' options:template=true """
        """options:address-family=ipv4"""
    )
    type_in(node, f"{user_defined_network('blue')}\n{variables} -- {template}")
    assert node.sh("node1", "pyovn why --no-hosts internet 172.16.0.1 tcp/30099").status == YES
    assert statuses(node, "internet 172.16.0.1 tcp/22") == {UNKNOWN}
    assert check(node, "never internet 172.16.0.1 tcp/22").status == UNKNOWN
    type_in(node, "ls-add local -- lsp-add-localnet-port local wire physnet1 -- lsp-add local near")
    type_in(node, "lsp-set-addresses near '02:00:00:00:08:05 172.16.0.50'")
    assert node.sh("node1", "pyovn why --no-hosts near 172.16.0.1 tcp/22").status == UNKNOWN
    assert check(node, "never near 172.16.0.1 tcp/22", "--no-hosts").status == UNKNOWN
    type_in(node, """set Load_Balancer further 'vips={"^NODEIP:30099"=""}' options:reject=true""")
    assert "router blue" in why(node, "internet 172.16.0.1 tcp/30099")


@pytest.mark.long
@pytest.mark.parametrize("name", ["blue", "violet"])
def test_node_ports_enter_at_the_gateway_router_of_their_network(node, name):
    assert gate(node, "must vm1 internet", user_defined_network(name, "02:00:00:00:03:09")).status == 1
    added = gate(node, "must vm1 internet", user_defined_network(name))
    assert added.status == 0, added.err
    type_in(node, "")
    for question, status in {
        "internet 172.16.0.1 tcp/30080": YES,
        "internet 172.16.0.1 tcp/30099": YES,
        "internet pod tcp/30099": YES,
        "internet 172.16.0.1 tcp/22": UNKNOWN,
        "vm1 internet": YES,
        "pod internet": UNKNOWN,
    }.items():
        outcome = node.sh("node1", f"pyovn why --no-hosts {question}")
        assert outcome.status == status, outcome.out
        assert "pod tcp" in question or check(node, f"must {question}", "--no-hosts").status == status, question
    assert check(node, "never internet pod", "--no-hosts").status == NO
    assert gate(node, "must internet 172.16.0.1 tcp/30080", "lr-lb-del r1 node-port").status == 1
    type_in(node, "acl-add pods to-lport 1 tcp drop")
    assert node.sh("node1", "pyovn why --no-hosts internet 172.16.0.1 tcp/30099").out.startswith(
        "no: ACL to-lport 1 of switch pods"
    )


def test_packets_from_outside_need_snat_for_a_backend_in_another_zone(zones):
    type_in(
        zones,
        GATEWAY_ROUTER.replace("10.0.2.2:80", "10.0.9.5:80")
        + "set Logical_Router r1 options:lb_force_snat_ip=router_ip",
    )
    question = "internet 172.16.0.1 tcp/30080"
    change = "set Load_Balancer node-port options:skip_snat=true"
    assert statuses(zones, question) == {YES}
    assert zones.sh("node1", f"echo must {question} | ovn-nbctl --check=- {change}").status == 1
    type_in(zones, change)
    assert statuses(zones, question) == {UNKNOWN}


def test_never_line_ignores_the_packets_that_a_vip_of_the_target_sends_to_another_zone(zones):
    type_in(zones, "set Logical_Router r1 options:chassis=node1 -- lrp-del-gateway-chassis r1-outside node1")
    type_in(zones, "lb-add service 10.96.0.10:80 10.0.1.2:80,10.0.9.6:80 -- ls-lb-add db service")
    assert check(zones, "never vm2 vm1", "--well-behaved").status == NO
    type_in(zones, """acl-add web to-lport 1 'outport == "vm1" && ip' drop""")
    assert check(zones, "never vm2 vm1", "--well-behaved").status == YES


def test_answer_is_unknown_for_an_address_on_the_physical_network_that_another_zone_may_have(net, zones):
    assert statuses(net, "internet 172.16.0.12 tcp/30080") == {NO}
    assert statuses(zones, "internet 172.16.0.12 tcp/30080") == {UNKNOWN}


def test_answer_names_a_template_node_port_without_backends_on_this_node(node):
    type_in(node, """create Chassis_Template_Var chassis=node1 variables:NODEIP=172.16.0.1 'variables:BACKENDS=""'""")
    type_in(
        node,
        """set Load_Balancer node-port 'vips={"^NODEIP:30080"="^BACKENDS"}' options:template=true """
        """options:address-family=ipv4""",
    )
    assert why(node, "internet 172.16.0.1 tcp/30080").startswith(
        "no: load balancer node-port has no backends for 172.16.0.1:30080"
    )


@pytest.mark.long
def test_replies_through_a_transit_router_are_unknown_and_need_its_tunnel_key(zones):
    type_in(zones, TRANSIT_ROUTER)
    type_in(
        zones,
        "ls-add pods -- lrp-add between between-pods 02:00:00:00:07:01 10.0.7.1/24 "
        "-- lr-route-add r1 10.0.7.0/24 100.65.0.1",
    )
    type_in(zones, "lsp-add-router-port pods pods-between between-pods -- lsp-add pods pod -- lsp-set-type pod remote")
    type_in(zones, "lsp-set-addresses pod '02:00:00:00:07:05 10.0.7.5' -- lsp-set-options pod requested-chassis=far")
    assert statuses(zones, "vm1 10.0.7.5 tcp/80") == {UNKNOWN}
    assert "the transit router between" in why(zones, "vm1 10.0.7.5 tcp/80")
    type_in(zones, "lsp-add pods near -- lsp-set-addresses near '02:00:00:00:07:06 10.0.7.6'")
    type_in(zones, "lb-add service 10.96.1.3:80 10.0.7.5:80 -- ls-lb-add pods service")
    assert check(zones, "must near 10.96.1.3 tcp/80", "--no-hosts").status == YES
    for row in ("Logical_Router between", "Logical_Router_Port r1-web"):
        outcome = gate(zones, "must vm1 10.0.7.5", f"--dry-run set {row} options:requested-tnl-key=99")
        assert outcome.status == ("between" in row), outcome.err


def test_unknown_name_may_be_in_another_availability_zone(zones):
    assert "If it is in another availability zone" in zones.sh("node1", "pyovn why shop/app vm1").err
