"""Tests for a router with a tunneled switch and a VLAN switch, whose router port has `reside-on-redirect-chassis`."""

import re
from itertools import product

import pytest

from pyovn.lab import load
from tests.diagnostics.why.verdicts import change, gate, verdicts
from tests.diagnostics.why.vlan_tenants import TUNNELED_AND_VLAN, add_external_port, set_chassis_macs


@pytest.fixture
def lab():
    lab = load(TUNNELED_AND_VLAN)
    for name in lab.vms:
        lab.must(name, "python3 -m http.server 80 &")
    change(lab, "lsp-add-localnet-port db vlan outside -- set Logical_Switch_Port vlan tag_request=12")
    change(
        lab,
        "set Logical_Router_Port r1-db options:reside-on-redirect-chassis=true "
        "-- acl-add db to-lport 1 ip allow-related",
    )
    return lab


@pytest.mark.long
def test_pipeline_decides_if_a_host_sends_from_the_mac_address_of_a_router_port_on_another_host(lab):
    assert lab.sh("w3", "nc -z -w 3 10.0.2.3 80").status == 1
    for question in ("w3 d2 tcp/80", "d2 w3 tcp/80"):
        done = lab.sh("node1", f"pyovn why {question}")
        assert done.status != 0 and "a host without ovn-chassis-mac-mappings" in done.out
    for source, address in (("w3", "10.0.2.2"), ("w1", "10.0.2.3"), ("w2", "10.0.2.3")):
        assert verdicts(lab, source, address) == (True, True, True)


@pytest.mark.long
def test_load_balancer_on_a_vlan_switch_drops_replies_that_only_the_gateway_host_routes(lab):
    set_chassis_macs(lab)
    change(lab, "lb-add lb 10.0.9.9:80 10.0.2.3:80")
    assert verdicts(lab, "w3", "10.0.2.3") == (True, True, True)
    lab.must("node1", "echo must w3 d2 tcp/80 > expected")
    assert lab.sh("node1", "ovn-nbctl --check=expected ls-lb-add db lb").status == 1
    change(lab, "ls-lb-add db lb")
    for source, address in product(("w1", "w2", "w3"), ("10.0.2.2", "10.0.2.3")):
        works = lab.sh(source, f"curl -m 3 {address}").status == 0
        assert (works, *verdicts(lab, source, address)[1:]) == (source == "w1",) * 3
    # The frames for the router are flooded, so the host of w3 has seen the request when it routes the reply.
    assert [lab.sh(*each).status for each in (("d2", "ping -c 2 10.0.1.4"), ("node1", "pyovn why d2 w3 icmp"))] == [
        0,
        0,
    ]
    assert lab.sh("d2", "curl -m 3 10.0.1.4").status != 0
    assert "from the second packet on" in lab.sh("node1", "pyovn why d2 w3 tcp/80").out
    answer = lab.sh("node1", "pyovn why w3 d2 tcp/80").out
    assert "its load balancer makes vlan use conntrack" in answer and "ls-lb-del db lb" in answer
    assert "drops routed TCP replies" in lab.must("node1", "ovn-nbctl problems")


@pytest.mark.long
def test_missing_uplink_makes_the_verdict_unknown_for_a_detour_through_the_gateway(lab):
    set_chassis_macs(lab)
    assert verdicts(lab, "d2", "10.0.1.3") == (True, True, True)
    lab.must("node1", "ovs-vsctl del-port br-ex eth1")
    assert lab.sh("d2", "nc -z -w 3 10.0.1.3 80").status == 1
    for question in ("d2 w2", "w2 d2"):
        done = lab.sh("node1", f"pyovn why {question}")
        assert done.status == 2 and "on node1, the bridge br-ex has no uplink" in done.out


@pytest.mark.long
@pytest.mark.parametrize("kind", ["virtual options:virtual-ip=10.0.2.9 options:virtual-parents=d2", "'\"\"'"])
def test_doctor_accepts_the_mac_binding_of_a_vm_that_holds_the_address_of_another_port(lab, kind):
    set_chassis_macs(lab)
    change(
        lab,
        "lsp-add db vip -- lsp-set-addresses vip '02:00:00:00:00:09 10.0.2.9' "
        f"-- set Logical_Switch_Port vip type={kind}",
    )
    mac = lab.must("node1", "ovn-nbctl lsp-get-addresses d2").split()[0]
    datapath = "datapath=$(ovn-sbctl get Port_Binding r1-db datapath)"
    lab.must("node1", f"""ovn-sbctl create MAC_Binding logical_port=r1-db ip=10.0.2.9 'mac="{mac}"' {datapath}""")
    assert re.search("^passed: .*MAC bindings", lab.sh("node1", "pyovn doctor").out, re.MULTILINE)


@pytest.mark.long
def test_distributed_floating_ip_behind_a_centralized_router_port_is_named_with_a_working_fix(lab):
    set_chassis_macs(lab)
    change(lab, "lr-nat-add r1 dnat_and_snat 172.16.0.22 10.0.2.3 d2 02:00:00:00:00:22")
    assert lab.sh("w3", "curl -m 3 172.16.0.22").status != 0
    answers = [lab.sh("node1", f"pyovn why {question}").out for question in ("internet 172.16.0.22", "w3 172.16.0.22")]
    for text in (*answers, lab.must("node1", "ovn-nbctl problems")):
        assert "r1-db has reside-on-redirect-chassis" in text
        (fix,) = re.findall(r"ovn-nbctl clear NAT \S+ external_mac", text)
    change(lab, fix.removeprefix("ovn-nbctl "))
    assert lab.sh("w3", "curl -m 3 172.16.0.22").status == 0
    assert "reside-on-redirect-chassis" not in lab.must("node1", "ovn-nbctl problems")


@pytest.mark.long
@pytest.mark.parametrize("sender", ["10.0.2.77", "192.168.50.5"])
def test_physical_machine_on_the_vlan_enters_by_that_vlan(lab, sender):
    set_chassis_macs(lab)
    change(lab, "lr-route-add r1 192.168.50.0/24 10.0.2.77 -- lr-nat-add r1 snat 172.16.0.10 192.168.50.0/24")
    for target in ("w3", "d2", "internet"):
        assert "assumed to enter through vlan" in lab.must("node1", f"pyovn why {sender} {target} tcp/80")
    assert "a machine with the address 10.0.2.77 behind vlan" in lab.must("node1", f"pyovn why w3 {sender} tcp/80")


@pytest.mark.long
@pytest.mark.parametrize(
    "outage",
    [
        "lsp-set-enabled vlan disabled",
        "lsp-del vlan",
        "lrp-del r1-db -- lsp-del db-r1",
        "lr-policy-add r1 100 'ip4.src == 10.0.2.77' drop",
        "set Logical_Switch_Port vlan tag_request=13",
    ],
)
def test_check_refuses_to_cut_off_a_physical_machine_on_the_vlan(lab, outage):
    set_chassis_macs(lab)
    lab.must("node1", "echo must 10.0.2.77 w3 tcp/80 > expected; pyovn check expected")
    assert lab.sh("node1", f"ovn-nbctl --check=expected {outage}").status == 1
    lab.must("node1", "ovn-nbctl --check=expected ls-add unrelated")


@pytest.mark.long
def test_answer_is_unknown_if_two_vlans_have_the_subnet_of_a_physical_machine(lab):
    set_chassis_macs(lab)
    change(
        lab, "ls-add other -- lsp-add-localnet-port other vlan2 outside -- set Logical_Switch_Port vlan2 tag_request=13"
    )
    for name, switch, address in (
        ("in", "other", "02:00:00:00:01:01 10.0.2.1/24"),
        ("out", "outside", "02:00:00:00:01:02 172.16.0.11/24"),
    ):
        change(
            lab,
            f"--may-exist lr-add r2 -- lrp-add r2 {name} {address} -- lsp-add-router-port {switch} to-{name} {name}",
        )
    change(
        lab,
        "lrp-set-gateway-chassis out node1 -- lr-route-add r2 0.0.0.0/0 172.16.0.1 "
        "-- lr-nat-add r2 snat 172.16.0.11 10.0.2.0/24",
    )
    done = lab.sh("node1", "pyovn why 10.0.2.77 internet tcp/80")
    assert done.status == 2 and "10.0.2.77 may be behind vlan or vlan2" in done.out
    assert lab.sh("node1", "echo must 10.0.2.77 internet tcp/80 | pyovn check -").status == 2
    assert "assumed to enter through vlan\n" in lab.must("node1", "pyovn why 10.0.2.77 w3 tcp/80")


@pytest.mark.long
def test_doctor_reports_a_host_that_sends_from_the_mac_address_of_a_centralized_router_port(lab):
    def is_reported(host):
        line = f"pyovn doctor --sb=tcp:{lab.addresses['node1']}:6642"
        return "has no MAC address of its own on the physical network outside" in lab.sh(host, line).out

    assert [is_reported(host) for host in lab.nodes] == [False, True, True]
    set_chassis_macs(lab)
    assert not any(map(is_reported, lab.nodes))


@pytest.mark.long
@pytest.mark.parametrize("sender", ["10.0.2.77", "192.168.50.5"])
def test_machine_on_a_vlan_with_a_physical_gateway_reaches_the_tenant_through_that_vlan(lab, sender):
    set_chassis_macs(lab)
    options = (
        "options:router=10.0.2.254 options:server_id=10.0.2.254 options:lease_time=3600 "
        "options:server_mac='\"02:00:00:00:00:99\"'"
    )
    change(
        lab,
        f"--id=@dhcp create DHCP_Options cidr=10.0.2.0/24 {options} -- set Logical_Switch_Port d2 dhcpv4_options=@dhcp",
    )
    change(lab, "lr-route-add r1 192.0.0.0/8 10.0.2.254 -- lr-nat-add r1 dnat_and_snat 172.16.0.24 10.0.1.4")
    assert "assumed to enter through vlan" in lab.must("node1", f"pyovn why {sender} w3 tcp/80")
    assert "gateway chassis" not in lab.must("node1", f"pyovn why w3 {sender} tcp/80")
    assert lab.sh("node1", f"pyovn why {sender} 172.16.0.24 tcp/80").status != 0
    lab.must("node1", f"echo must {sender} w3 tcp/80 > expected; pyovn check expected")
    assert lab.sh("node1", "ovn-nbctl --check=expected lrp-del r1-db -- lsp-del db-r1").status == 1


def test_answer_is_unknown_if_the_reply_leaves_by_another_physical_network(lab):
    change(lab, "lr-policy-add r1 100 'ip4.dst == 192.168.50.5' reroute 10.0.2.254")
    done = lab.sh("node1", "pyovn why 192.168.50.5 w1 tcp/80")
    assert done.status == 2 and "the reply leaves by the physical network outside (VLAN 12)" in done.out
    assert lab.sh("node1", "echo must 192.168.50.5 w1 tcp/80 | pyovn check -").status == 2


@pytest.mark.long
def test_fix_does_not_remove_a_load_balancer_that_the_traffic_needs(lab):
    set_chassis_macs(lab)
    change(
        lab,
        "lb-add lb 10.0.1.100:80 10.0.1.4:80 -- lb-add other 10.0.9.9:80 10.0.1.4:80 -- ls-lb-add db lb "
        "-- ls-lb-add db other",
    )
    done = lab.sh("node1", "pyovn why d2 10.0.1.100 tcp/80")
    assert done.status == 1 and "ls-lb-add db" not in done.out and "ls-lb-del" not in done.out


@pytest.mark.long
def test_offline_backend_is_not_blamed_on_a_probe_source_that_a_localport_reserves(lab):
    change(lab, "lsp-add web hm -- lsp-set-type hm localport -- lsp-set-addresses hm '02:00:00:00:00:05 10.0.1.5'")
    check = (
        """--id=@check create Load_Balancer_Health_Check vip='"10.0.9.9:81"' options:interval=1 """
        """options:failure_count=1"""
    )
    change(lab, "lb-add lb 10.0.9.9:81 10.0.1.3:81 -- ls-lb-add web lb")
    change(lab, f"{check} -- set Load_Balancer lb health_check=@check ip_port_mappings:10.0.1.3=w2:10.0.1.5")
    lab.wait(10)
    done = lab.sh("node1", "pyovn why w3 10.0.9.9 tcp/81")
    assert done.status == 1 and "offline" in done.out and "not a free address" not in done.out


@pytest.mark.long
def test_machine_on_a_vlan_with_a_physical_gateway_gets_no_wrong_answer_for_a_vip(lab):
    set_chassis_macs(lab)
    change(lab, "lr-route-add r1 192.0.0.0/8 10.0.2.254")
    for name, vip in (("inner", "10.0.1.100"), ("outer", "172.16.0.50")):
        change(lab, f"lb-add {name} {vip}:80 10.0.1.2:80 -- lr-lb-add r1 {name} -- ls-lb-add db {name}")
    assert "assumed to enter through vlan" in lab.sh("node1", "pyovn why 192.168.50.5 10.0.1.100 tcp/80").out
    done = lab.sh("node1", "pyovn why 192.168.50.5 172.16.0.50 tcp/80")
    assert done.status == 2 and "192.168.50.5 may send through vlan instead" in done.out


@pytest.mark.long
def test_check_refuses_changes_that_move_or_unbind_an_external_port_or_its_router(lab):
    add_external_port(lab)
    change(lab, "lb-add lb 10.0.9.9:80 10.0.1.3:80")
    for commands in (
        "ha-chassis-group-remove-chassis g node1",
        "ha-chassis-group-add-chassis g node2 20",
        "clear Logical_Switch_Port xp ha_chassis_group",
        "lrp-set-gateway-chassis r1-outside node3 200",
        "ls-lb-add db lb",
    ):
        assert gate(lab, "must w3 xp tcp/80", commands).status == 1, commands
    for commands in (
        "ha-chassis-group-add-chassis g node2 0",
        "ha-chassis-group-add-chassis g node1 50",
        "ha-chassis-group-add-chassis g node2 49",
        "lrp-set-gateway-chassis r1-outside node1 77",
        "lr-lb-add r1 lb",
    ):
        assert gate(lab, "must w3 xp tcp/80", commands).status == 0, commands
        # A member of a group of two serves the port only once it has a BFD session.
        lab.wait(10)
    for priority in (50, 51):
        assert gate(lab, "must w3 xp tcp/80", f"ha-chassis-group-add-chassis g node2 {priority}").status == 1


@pytest.mark.long
def test_disabled_external_port_still_gets_the_packets_of_its_switch(lab):
    add_external_port(lab)
    change(lab, "lsp-set-enabled xp disabled")
    lines = "pyovn why d2 xp tcp/80", "echo never d2 xp tcp/80 | pyovn check -"
    assert [lab.sh("node1", line).status for line in lines] == [0, 1]


@pytest.mark.long
def test_packets_of_an_external_port_enter_by_the_localnet_port_and_miss_its_acls(lab):
    add_external_port(lab)
    change(lab, """acl-add db from-lport 1000 'inport == "xp" && ip' drop""")
    for target in ("d2", "w3", "internet"):
        done = lab.sh("node1", f"pyovn why xp {target} tcp/80")
        named = target.replace("internet", "the internet")
        assert done.status == 0 and done.out.startswith(f"yes: the configuration lets xp reach {named}"), done.out
        lines = (
            f"echo {line} {target} tcp/80 | pyovn check -"
            for line in ("must xp", "never xp", "never switch:db,-d1,-d2")
        )
        assert [lab.sh("node1", line).status for line in lines] == [0, 1, 1]
    change(lab, "acl-add web to-lport 1000 'ip4.src == 10.0.2.88' drop")
    assert lab.sh("node1", "echo never xp w3 | pyovn check --well-behaved -").status == 0
    # No port security applies either.
    change(lab, "lsp-set-port-security xp '02:00:00:00:00:88 10.0.2.88'")
    assert lab.sh("node1", "echo never xp w3 | pyovn check -").status == 1


@pytest.mark.long
def test_packets_for_an_external_port_arrive_by_the_localnet_port(lab):
    add_external_port(lab)
    # OVN applies no ACL at an external port.
    change(lab, """acl-add db to-lport 1000 'outport == "xp" && ip' drop""")
    for source in ("d2", "w3", "internet"):
        lines = (
            f"pyovn why {source} xp tcp/80",
            *(f"echo {word} {source} xp tcp/80 | pyovn check -" for word in ("must", "never")),
        )
        assert [lab.sh("node1", line).status for line in lines] == [0, 0, 1]
    lab.must("node1", "echo must d2 xp tcp/80 > expected")
    assert lab.sh("node1", "ovn-nbctl --check=expected lsp-set-enabled vlan disabled").status == 1
    change(lab, "lr-policy-add r1 100 'ip4.dst == 10.0.2.88' drop")
    assert lab.sh("node1", "pyovn why w3 xp tcp/80").status == 1
    assert "forged packets for the external port xp" in lab.must("node1", "echo never w3 xp tcp/80 | pyovn check -")


@pytest.mark.long
def test_traffic_from_outside_to_an_external_port_on_the_same_network_is_unknown(lab):
    change(
        lab, "lsp-add outside xq -- lsp-set-type xq external -- lsp-set-addresses xq '02:00:00:00:00:89 172.16.0.89'"
    )
    change(lab, "ha-chassis-group-add g -- ha-chassis-group-add-chassis g node1 1")
    change(lab, "--id=@g get HA_Chassis_Group g -- set Logical_Switch_Port xq ha_chassis_group=@g")
    change(lab, "acl-add outside to-lport 1000 ip drop")
    checks = (f"echo {word} 172.16.0.1 xq tcp/80 | pyovn check --well-behaved -" for word in ("must", "never"))
    for done in (lab.sh("node1", line) for line in ("pyovn why 172.16.0.1 xq tcp/80", *checks)):
        assert done.status == 2 and "do not pass OVN" in done.out, done.out


@pytest.mark.long
def test_pipeline_decides_if_a_switch_balances_the_frames_that_every_host_receives(lab):
    set_chassis_macs(lab)
    change(lab, "lb-add lb 10.0.1.100:80 10.0.1.4:80 -- lr-lb-add r1 lb -- ls-lb-add db lb")
    done = lab.sh("node1", "pyovn why 10.0.2.77 10.0.1.100 tcp/80")
    assert done.status == 1 and "request: a machine on outside" in done.out, done.out


@pytest.mark.long
@pytest.mark.parametrize("option", ["", "--well-behaved"])
def test_never_line_from_another_tenant_to_a_vlan_holds_if_an_acl_drops_the_traffic(lab, option):
    change(lab, "lr-add r2 -- ls-add other -- lsp-add other o -- lsp-set-addresses o '02:00:00:00:09:02 10.0.9.2'")
    change(lab, "lrp-add r2 in2 02:00:00:00:09:01 10.0.9.1/24 -- lsp-add-router-port other other-r2 in2")
    change(lab, "lrp-add r2 out2 02:00:00:00:09:03 172.16.0.12/24 -- lsp-add-router-port outside outside-r2 out2")
    change(
        lab,
        "lrp-set-gateway-chassis out2 node2 -- lr-route-add r2 0.0.0.0/0 172.16.0.1 "
        "-- lr-nat-add r2 snat 172.16.0.12 10.0.9.0/24",
    )
    line = f"echo never o d1 tcp/22 | pyovn check {option} -"
    assert lab.sh("node1", line).status == 2
    change(lab, """acl-add db to-lport 1000 'outport == "d1" && ip' drop""")
    assert lab.sh("node1", line).status == 0
