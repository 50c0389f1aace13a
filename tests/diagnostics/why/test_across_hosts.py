"""Tests for answers that depend on the path between hosts, on template variables, and on names that tenants choose."""

from __future__ import annotations

import pytest

from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.path import local_faults
from pyovn.diagnostics.tools.policy.upstream import OWN_FLOWS
from pyovn.lab import load
from pyovn.lab.ovn_tools.node_system import NodeSystem
from tests.diagnostics.why.verdicts import TENANTS, change, gate, verdicts
from tests.northd.leeway import OUR_FLOWS

pytestmark = pytest.mark.long


@pytest.fixture
def lab():
    made = load(TENANTS)
    for vm in made.vms.values():
        vm.serve(80)
    return made


@pytest.mark.essential
def test_acl_behind_a_floating_ip_on_another_host_is_applied(lab):
    change(lab, "lr-nat-add r2 dnat_and_snat 172.16.0.22 10.0.2.2")
    assert verdicts(lab, "a", "172.16.0.22") == (True, True, True)
    lab.must("node1", "echo must a 172.16.0.22 tcp/80 > expected")
    drop = """acl-add blue to-lport 1000 'outport == "b" && ip' drop"""
    assert lab.sh("node1", f"ovn-nbctl --check=expected {drop}").status == 1
    change(lab, drop)
    assert verdicts(lab, "a", "172.16.0.22") == (False, False, False)
    assert "ACL to-lport 1000 of switch blue" in lab.sh("node1", "pyovn why a 172.16.0.22 tcp/80").out


def test_why_and_real_packets_agree_that_a_port_forward_of_another_tenant_is_reachable(lab):
    change(lab, "lb-add forward 172.16.0.23:8080 10.0.2.2:80 -- lr-lb-add r2 forward")
    assert verdicts(lab, "a", "172.16.0.23", 8080) == (True, True, True)


@pytest.mark.parametrize(
    ("way", "passes"), [("geneve", False), ("vxlan", True), ("vlan", True), ("unmapped vlan", False)]
)
def test_to_lport_acl_that_matches_inport_applies_on_another_host_only_over_geneve(lab, way, passes):
    for host in ("node1", "node2") if way == "vxlan" else ():
        lab.must(host, "ovs-vsctl set open . external_ids:ovn-encap-type=vxlan")
    if "vlan" in way:
        network = "outside" if way == "vlan" else "elsewhere"
        change(lab, f"lsp-add-localnet-port red wire {network} -- set logical_switch_port wire tag_request=7")
    lab.wait(1)
    change(lab, "sync")
    assert verdicts(lab, "a", "10.0.1.3") == (True, True, True)
    change(
        lab, """acl-add red to-lport 1000 'inport == "a" && outport == "c" && ip' drop -- lr-policy-add r1 1 ip drop"""
    )
    assert verdicts(lab, "a", "10.0.1.3") == (passes,) * 3
    # A missing bridge mapping does not satisfy a `never` line, and a physical router on the VLAN could return the
    # packet.
    assert lab.sh("node1", "echo never a c tcp/80 | pyovn check --well-behaved -").status == (
        2 if way == "unmapped vlan" else passes
    )


@pytest.mark.parametrize("senders", ["inport == @tenants", "(inport == @tenants || udp)"])
@pytest.mark.parametrize(("source", "passes"), [("a", True), ("d", False)])
def test_inport_match_on_a_port_group_covers_only_the_senders_on_the_receiving_host(senders, source, passes):
    lab = load(TENANTS.replace("router:", "  d: {switch: red, host: node2, address: 10.0.1.4}\nrouter:"))
    lab.vms["c"].serve(80)
    change(
        lab,
        f"""pg-add tenants a d -- acl-add red to-lport 1000 '{senders} && outport == "c" && ip' drop """
        """-- lr-policy-add r1 1 ip drop""",
    )
    assert verdicts(lab, source, "10.0.1.3") == (passes,) * 3
    assert lab.sh("node1", f"echo never {source} c tcp/80 | pyovn check --well-behaved -").status == passes


def test_verdict_is_unknown_for_a_feature_that_the_twin_lacks_too(lab):
    change(lab, "set Logical_Switch_Port c options:requested-chassis=node2,node1 options:activation-strategy=rarp")
    done = lab.sh("node1", "pyovn why a c tcp/80")
    assert done.status == 2 and "a migrating VM" in done.out
    assert_unclear(lab, "a c tcp/80", "a migrating VM")


@pytest.mark.essential
def test_answer_for_a_forwarding_group_depends_on_the_address_in_the_vm(lab):
    change(lab, "fwd-group-add group red 10.0.1.9 02:00:00:00:00:09 c")
    answer = lab.must("node1", "pyovn why a 10.0.1.9 tcp/80")
    assert "the connection works" in answer and "that c has the address 10.0.1.9" in answer


def test_pipeline_decides_for_a_distributed_load_balancer(lab):
    change(lab, "lb-add web 10.0.5.9 10.0.1.3 -- lr-lb-add r1 web")
    change(lab, "set Load_Balancer web options:distributed=true ip_port_mappings:10.0.1.3=c")
    assert verdicts(lab, "a", "10.0.5.9") == (False, False, False)


def assert_unclear(lab, question, reason):
    """Assert that the question is unclear as a `must` line, for this reason."""
    done = lab.sh("node1", f"echo must {question} | pyovn check -")
    assert done.status == 2 and reason in done.out, done.out


@pytest.mark.parametrize("backends", ["10.0.2.2:80", "10.0.2.1:80,10.0.2.2:80", "10.0.2.2:80,10.0.2.9:80"])
def test_verdict_is_unknown_if_load_balancers_disagree_on_the_replies_of_a_shared_backend(lab, backends):
    change(lab, "lb-add forward 172.16.0.23:80 10.0.2.2:80 -- lr-lb-add r2 forward")
    change(lab, f"lb-add other 172.16.0.24:80 {backends} -- lr-lb-add r2 other")
    assert lab.sh("node1", "pyovn why a 172.16.0.23 tcp/80").status == 0
    change(lab, "set Load_Balancer other options:skip_snat=true")
    assert lab.sh("node1", "pyovn why --no-preview a 172.16.0.23 tcp/80").status == 2
    assert_unclear(lab, "a 172.16.0.23 tcp/80", "disagree")
    assert lab.sh("node1", "pyovn why b internet tcp/80").status == 0


def test_only_the_pairs_whose_path_uses_an_unverified_feature_are_unclear(lab):
    change(
        lab, "lsp-add red d -- lsp-set-addresses d '02:00:00:00:00:09 10.0.1.9' -- lsp-set-options d ethtype=802.1ad"
    )
    assert lab.sh("node1", "echo must a c | pyovn check --no-hosts -").status == 0
    output = lab.sh("node1", "pyovn why --no-hosts --from a --to red icmp").out
    assert "passes   a  → c  icmp" in output and "unknown  a  → d  icmp" in output, output


def test_check_option_still_protects_a_line_that_is_unclear_because_of_an_unverified_feature(lab):
    change(lab, "set Logical_Switch red other_config:dynamic-routing-vni=10")
    assert gate(lab, "must a internet", "lr-nat-add r1 snat 172.16.0.77 10.0.1.2").status == 0
    for harmful in ("acl-add red from-lport 1 ip drop", "lrp-set-gateway-chassis r1-outside node2 99"):
        assert gate(lab, "must a internet", harmful).status == 1, harmful


def test_snat_rule_without_a_gateway_chassis_makes_a_must_line_unclear(lab):
    change(lab, "lrp-del-gateway-chassis r1-outside node1")
    assert lab.sh("node1", "pyovn why --no-preview a 172.16.0.1").status == 2
    assert_unclear(lab, "a 172.16.0.1", "only an external route")


def test_disabled_router_is_reported_even_if_the_switch_has_a_vlan_localnet_port(lab):
    change(lab, "lsp-add-localnet-port red wire outside -- set logical_switch_port wire tag_request=7")
    change(lab, "set Logical_Router r1 enabled=false")
    assert lab.sh("node1", "echo must a internet | pyovn check -").status == 1
    assert "router r1 is disabled" in lab.sh("node1", "pyovn why a internet").out
    assert verdicts(lab, "a", "10.0.1.3") == (True, True, True)


def test_node_port_with_a_template_address_is_found_reachable(lab):
    change(lab, "lrp-del-gateway-chassis r1-outside node1 -- set Logical_Router r1 options:chassis=node1")
    change(lab, "create Chassis_Template_Var chassis=node1 variables:NODEIP=172.16.0.10")
    change(lab, "--template lb-add nodeport ^NODEIP:30080 10.0.1.3:80 tcp ipv4 -- lr-lb-add r1 nodeport")
    assert lab.sh("outside", "nc -z -w 3 172.16.0.10 30080").status == 0
    assert lab.must("node1", "pyovn why internet c tcp/30080").startswith("yes")
    assert "c@172.16.0.10" in lab.must("node1", "pyovn why --from internet --to any")
    change(lab, "remove Chassis_Template_Var node1 variables NODEIP")
    answer = lab.sh("node1", "pyovn why internet 172.16.0.10 tcp/30080").out
    assert answer.startswith(
        "no: load balancer nodeport has the VIP ^NODEIP:30080, but node1 has no template variable NODEIP"
    ), answer
    change(lab, "set Chassis_Template_Var node1 variables:NODEIP=172.16.0.10")
    change(lab, """set Load_Balancer nodeport 'vips={"^NODEIP:30080"="^PODS"}'""")
    assert "node1 has no template variable PODS" in lab.sh("node1", "pyovn why internet 172.16.0.10 tcp/30080").out
    change(lab, """set Chassis_Template_Var node1 'variables:PODS=""'""")
    answer = lab.sh("node1", "pyovn why internet 172.16.0.10 tcp/30080").out
    assert "has no backends" in answer and "lb-add" not in answer, answer


def test_fix_for_a_missing_route_to_a_private_address_is_no_default_route(lab):
    change(lab, "lr-route-del r1")
    assert "lr-route-add r1 10.7.0.7/32 " in lab.sh("node1", "pyovn why --no-history a 10.7.0.7").out
    change(lab, "static-mac-binding-add r1-outside 169.254.0.4 02:00:00:00:00:04")
    answer = lab.sh("node1", "pyovn why --no-history a 8.8.8.8").out
    assert "lr-route-add r1 0.0.0.0/0 " in answer and "169.254.0.4" not in answer, answer


def test_backend_that_calls_its_own_vip_sees_the_hairpin_address(lab):
    change(
        lab,
        "lb-add own 10.96.0.1:80 10.0.1.2:80 -- ls-lb-add red own "
        "-- set load_balancer own options:hairpin_snat_ip=169.254.169.5",
    )
    change(
        lab, "acl-add red to-lport 1000 'ip4.src == 10.96.0.0/16' drop -- acl-add red from-lport 1000 ip allow-related"
    )
    assert verdicts(lab, "a", "10.96.0.1")[:2] == (True, True)


def test_name_shared_by_a_vm_and_a_network_is_reported_as_ambiguous(lab):
    change(lab, """set Logical_Switch_Port b 'external_ids:"neutron:port_name"=db'""")
    change(lab, """set Logical_Switch red 'external_ids:"neutron:network_name"=db'""")
    done = lab.sh("node1", "echo never internet db | pyovn check -")
    assert done.status == 2 and "db is ambiguous; name one of these: b (10.0.2.2), switch:db" in done.out + done.err


@pytest.mark.parametrize("ids", ["iface-id=c-typo", "iface-id-ver=2"])
def test_why_blames_a_wrong_iface_id_and_not_the_requested_chassis(lab, ids):
    lab.must("node2", "ovs-vsctl set Interface c external_ids:iface-id-ver=1")
    change(lab, "lsp-set-options c requested-chassis=node2 iface-id-ver=1")
    lab.must("node2", f"ovs-vsctl set Interface c external_ids:{ids}")
    change(lab, "sync")
    output = lab.sh("node1", "pyovn why a c tcp/80").out
    assert "external_ids:iface-id=c external_ids:iface-id-ver=1  # on node2" in output and "remove" not in output


def test_fix_that_depends_on_a_host_is_reported_as_not_verified(lab):
    change(lab, "lsp-set-options c requested-chassis=node9")
    assert "effect:  not verified" in lab.sh("node1", "pyovn why a c tcp/80").out


def test_path_through_an_evpn_switch_is_unknown(lab):
    change(lab, "set Logical_Switch red other_config:dynamic-routing-vni=10")
    done = lab.sh("node1", "pyovn why a c tcp/80")
    assert done.status == 2 and "depends on EVPN" in done.out
    assert_unclear(lab, "a c", "depends on EVPN")


def test_yes_verdict_names_the_mac_binding_that_it_depends_on(lab):
    assert lab.sh("a", "ping -c 2 172.16.0.1").status == 0
    mac = lab.must(
        "node1", "ovn-sbctl --bare --columns=mac find MAC_Binding ip=172.16.0.1 logical_port=r1-outside"
    ).strip()
    assert f"the MAC binding of r1-outside: 172.16.0.1 has {mac}" in lab.must("node1", "pyovn why a 172.16.0.1")


def test_missing_uplink_makes_the_verdict_unknown_only_for_external_paths(lab):
    lab.must("node1", "ovs-vsctl del-port br-ex eth1")
    done = lab.sh("node1", "pyovn why a internet")
    assert done.status == 2 and "on node1, the bridge br-ex has no uplink" in done.out
    assert lab.must("node1", "pyovn why a c").startswith("yes: the configuration lets a reach c")


def test_missing_uplink_makes_the_verdict_unknown_between_two_hosts_of_a_vlan(lab):
    change(lab, "lsp-add-localnet-port red red-wire outside -- set Logical_Switch_Port red-wire tag_request=101")
    assert verdicts(lab, "a", "10.0.1.3") == (True, True, True)
    lab.must("node1", "ovs-vsctl del-port br-ex eth1")
    done = lab.sh("node1", "pyovn why a c tcp/80")
    assert lab.sh("a", "nc -z -w 3 10.0.1.3 80").status != 0
    assert done.status == 2 and "on node1, the bridge br-ex has no uplink" in done.out


def test_verdict_is_unknown_for_a_tunnel_whose_device_is_down(lab):
    lab.must("node1", "ip link set ens3 down")
    done = lab.sh("node1", "pyovn why a c")
    assert done.status == 2 and "on node1, the device of the tunnel endpoint" in done.out, done.out
    lab.must("node1", "ip link set ens3 up && pyovn why a c")


def test_no_verdict_reports_that_northd_is_not_running(lab):
    change(lab, "acl-add red to-lport 1000 tcp drop")
    lab.stop("node1", "ovn-northd")
    done = lab.sh("node1", "pyovn why a c tcp/80")
    assert done.status == 1 and "ovn-northd does not answer" in done.out


def test_why_does_not_suggest_an_acl_that_exists_but_is_not_yet_compiled(lab):
    change(lab, "acl-add red to-lport 1000 tcp drop")
    lab.stop("node1", "ovn-northd")
    lab.must("node1", "ovn-nbctl acl-add red to-lport 1001 tcp allow-related")
    output = lab.sh("node1", "pyovn why a c tcp/80").out
    assert "lacks ACL to-lport 1001" in output and "acl-add" not in output


def provider_switch(lab):
    return lab.must("node1", "ovn-nbctl --bare --columns=name find Logical_Switch name!=red name!=blue").strip()


@pytest.mark.parametrize("is_learned", [False, True])
def test_vm_with_address_unknown_is_not_mistaken_for_the_physical_network(lab, is_learned):
    change(
        lab, f"lsp-add {provider_switch(lab)} open -- lsp-set-addresses open '02:00:00:00:09:09 172.16.0.99' unknown"
    )
    lab.guest("node1", "open", "02:00:00:00:09:09", "172.16.0.99/24", port="open")
    assert not is_learned or lab.sh("a", "ping -c 3 172.16.0.1").status == 0
    output = lab.must("node1", "pyovn why a internet")
    assert "→ network " in output and "open" not in output
    localnet = lab.must("node1", "ovn-nbctl --bare --columns=name find Logical_Switch_Port type=localnet").strip()
    change(lab, f"lsp-set-enabled {localnet} disabled")
    assert lab.sh("a", "ping -c 2 172.16.0.1").status != 0
    assert all(lab.sh("node1", f"pyovn why a {target}").status for target in ("172.16.0.1", "internet"))


def test_why_points_to_an_existing_port_forward_instead_of_suggesting_a_new_one(lab):
    change(lab, "lb-add forward 172.16.0.23:8080 10.0.2.2:80 -- lr-lb-add r2 forward")
    output = lab.sh("node1", "pyovn why internet b tcp/80").out
    assert "172.16.0.23:8080" in output.splitlines()[0] and "lb-add" not in output


def test_fix_that_publishes_a_port_also_adds_the_needed_acl(lab):
    change(lab, """acl-add blue to-lport 1000 'outport == "b" && ip' drop""")
    output = lab.sh("node1", "pyovn why internet b tcp/80").out
    assert (output.count(" lb-add "), output.count(" acl-add ")) == (1, 1) and "ip4.src == CIDR" in output
    assert "the traffic passes in a test copy" in output and "replace CIDR" in output


def test_pipeline_decides_for_a_gateway_router_behind_a_chassis_mac(lab):
    change(lab, "lrp-del-gateway-chassis r1-outside node1 -- set Logical_Router r1 options:chassis=node1")
    change(lab, "lr-nat-add r2 dnat_and_snat 172.16.0.22 10.0.2.2")
    assert lab.sh("node1", "pyovn why a 172.16.0.22 tcp/80").status == 0
    lab.must("node1", "ovs-vsctl set open . external_ids:ovn-chassis-mac-mappings=outside:1e:00:00:00:00:01")
    change(lab, "sync")
    assert len(set(verdicts(lab, "a", "172.16.0.22"))) == 1
    assert lab.sh("node1", "pyovn why a internet").status == 0
    assert lab.sh("node1", "echo must a internet | pyovn check -").status == 0


def test_no_verdict_names_a_stale_mac_binding_of_this_host(lab):
    change(
        lab,
        "lr-nat-add r2 dnat_and_snat 172.16.0.22 10.0.2.2 "
        "-- set Logical_Switch_Port outside-r2 options:nat-addresses=router",
    )
    assert lab.sh("a", "ping -c 3 172.16.0.22").status == 0
    row = "$(ovn-sbctl --bare --columns=_uuid find MAC_Binding ip=172.16.0.22 logical_port=r1-outside)"
    lab.must("node1", f"""ovn-sbctl set MAC_Binding {row} 'mac="02:00:00:00:de:ad"'""")
    done = lab.sh("node1", "pyovn why a 172.16.0.22")
    assert done.status == 1 and "ovn-sbctl destroy MAC_Binding" in done.out


def test_verdict_is_unknown_on_a_host_whose_system_id_has_changed(lab):
    lab.stop("node1", "ovn-controller")
    lab.must("node1", "ovs-vsctl set open . external_ids:system-id=renamed")
    done = lab.sh("node1", "pyovn why a c")
    assert done.status == 2 and "system-id changed" in done.out


def test_verdict_is_unknown_for_a_path_through_a_bridge_without_flows(lab):
    lab.must("node1", "ovs-ofctl del-flows br-ex")
    done = lab.sh("node1", "pyovn why a internet")
    assert done.status == 2 and "br-ex has no flows" in done.out


def test_missing_northd_is_not_a_fault_if_the_northbound_socket_is_outside_the_run_directory(lab):
    lab.stop("node1", "ovn-northd")
    system = NodeSystem(lab.nodes["node1"])
    for remote, count in (("unix:/var/run/ovn/ovnnb_db.sock", 1), ("unix:/container/ovnnb_db.sock", 0)):
        assert len(list(local_faults(Node(system, {"OVN_NB_DB": remote}, {}), as_host=False))) == count


def test_snat_that_starts_after_the_handshake_breaks_the_connection(lab):
    lab.must("c", "python3 -m http.server 8080 &")
    change(lab, "lr-route-add r2 10.0.1.0/24 172.16.0.10")
    lab.must("b", "curl -m 5 10.0.1.3:8080")
    assert verdicts(lab, "b", "10.0.1.3", 8080) == (True, True, True)
    change(lab, "lr-nat-add r1 dnat_and_snat 172.16.0.22 10.0.1.3 c 02:00:00:00:09:02")
    assert lab.sh("b", "curl -m 5 10.0.1.3:8080").status
    assert verdicts(lab, "b", "10.0.1.3", 8080) == (True, False, False)
    assert "172.16.0.22" in lab.sh("node1", "pyovn why b 10.0.1.3 tcp/8080").out


def test_snat_that_starts_after_the_handshake_breaks_a_connection_to_a_vip(lab):
    lab.must("c", "python3 -m http.server 8080 &")
    change(
        lab, "lr-route-add r2 10.0.1.0/24 172.16.0.10 -- lb-add web 10.96.0.1:80 10.0.1.3:8080 -- ls-lb-add blue web"
    )
    lab.must("b", "curl -m 5 10.96.0.1")
    assert verdicts(lab, "b", "10.96.0.1") == (True, True, True)
    change(lab, "lr-nat-add r1 dnat_and_snat 172.16.0.22 10.0.1.3 c 02:00:00:00:09:02")
    assert lab.sh("b", "curl -m 5 10.96.0.1").status
    assert verdicts(lab, "b", "10.96.0.1") == (True, False, False)
    assert "rule for 10.0.1.3 translates only the reply" in lab.sh("node1", "pyovn why b 10.96.0.1 tcp/80").out


VLAN_WITH_REMOTE_ROUTER = """
hosts: 3
switch:
  red: {subnet: 10.0.1.0/24}
vm:
  a: {switch: red, host: node2, address: 10.0.1.2}
  b: {switch: red, host: node3, address: 10.0.1.3}
  c: {switch: red, host: node1, address: 10.0.1.4}
router:
  r1: {switches: [red], outside: 172.16.0.10/24, gateway: node1}
"""


@pytest.mark.parametrize(("backend", "address", "works"), [("b", "10.0.1.3", False), ("c", "10.0.1.4", True)])
def test_gateway_on_a_vlan_drops_a_connection_whose_replies_bypass_it(backend, address, works):
    lab = load(VLAN_WITH_REMOTE_ROUTER)
    lab.must(backend, "python3 -m http.server 80 &")
    change(lab, "lsp-add-localnet-port red vlan outside -- set Logical_Switch_Port vlan tag_request=11")
    change(
        lab,
        "set Logical_Router_Port r1-red options:reside-on-redirect-chassis=true "
        "-- acl-add red to-lport 1 ip allow-related",
    )
    change(lab, f"lb-add web 172.16.0.23:80 {address}:80 -- ls-lb-add red web")
    assert (lab.sh("a", "curl -m 3 172.16.0.23").status == 0, *verdicts(lab, "a", "172.16.0.23")[1:]) == (works,) * 3


@pytest.mark.parametrize("in_group", [False, True])
def test_nbctl_check_allows_removing_the_standby_gateway_but_not_the_active_one(lab, in_group):
    if in_group:
        change(lab, "ha-chassis-group-add edge -- lrp-del-gateway-chassis r1-outside node1")
        change(
            lab, "--id=@group get HA_Chassis_Group edge -- set Logical_Router_Port r1-outside ha_chassis_group=@group"
        )
    add = "ha-chassis-group-add-chassis edge" if in_group else "lrp-set-gateway-chassis r1-outside"
    remove = "ha-chassis-group-remove-chassis edge" if in_group else "lrp-del-gateway-chassis r1-outside"
    # The gateway with the highest priority is down, so the priorities do not tell which one is active.
    change(lab, f"{add} down 30 -- {add} node1 20 -- {add} node2 10")
    lab.wait(10)
    lab.must("node1", "echo must a internet > expected")
    assert [lab.sh("node1", f"ovn-nbctl --check=expected {remove} {host}").status for host in ("node1", "node2")] == [
        1,
        0,
    ]


def test_why_reports_that_an_external_sender_reaches_the_vm_at_its_floating_ip(lab):
    change(lab, "lr-nat-add r1 dnat_and_snat 172.16.0.22 10.0.1.3")
    assert lab.must("node1", "pyovn why 172.16.0.1 10.0.1.3 tcp/80").startswith(
        "yes: the configuration lets 172.16.0.1 reach 10.0.1.3 at 172.16.0.22\n"
    )


def test_vm_with_a_distributed_floating_ip_reaches_a_forwarded_port_of_its_own_router(lab):
    change(lab, "lr-nat-add r1 dnat_and_snat 172.16.0.22 10.0.1.3 c 02:00:00:00:09:02")
    change(lab, "lb-add forward 172.16.0.23:8080 10.0.1.2:80 -- lr-lb-add r1 forward")
    # Ask before the first connection, which creates a MAC binding for the VIP.
    assert lab.sh("node1", "pyovn why --no-preview c 172.16.0.23 tcp/8080").status == 0
    assert lab.sh("node1", "echo never c 172.16.0.23 tcp/8080 | pyovn check -").status == 1
    assert verdicts(lab, "c", "172.16.0.23", 8080) == (True, True, True)


def test_nbctl_check_refuses_a_nat_address_or_vip_that_another_machine_or_router_has(lab):
    for is_learned in (False, True):
        assert not is_learned or lab.sh("a", "ping -c 2 172.16.0.1").status == 0
        assert bool(lab.must("node1", "ovn-sbctl find MAC_Binding ip=172.16.0.1 logical_port=r1-outside")) == is_learned
        for claim in (
            "lr-nat-add r2 dnat_and_snat 172.16.0.1 10.0.2.77",
            "lb-add web 172.16.0.1:80 10.0.2.2:80 -- lr-lb-add r2 web",
        ):
            assert "FAILED" in gate(lab, "must a internet", claim).err, claim
    refused = gate(lab, "must a internet", "lr-nat-add r2 dnat_and_snat 172.16.0.10 10.0.2.77")
    assert refused.status == 1 and "router r1 and router r2 both have the address 172.16.0.10" in refused.err, (
        refused.err
    )
    assert gate(lab, "must a internet", "lr-nat-add r2 dnat_and_snat 172.16.0.77 10.0.2.77").status == 0
    change(lab, "lrp-del-gateway-chassis r2-outside node2 -- set Logical_Router r2 options:chassis=node2")
    assert (
        "both have the address" in gate(lab, "must a internet", "lr-nat-add r2 dnat_and_snat 172.16.0.10 10.0.2.77").err
    )


@pytest.mark.parametrize("line", ["a new", "new 172.16.0.22", "new 172.16.0.23"])
def test_vm_on_a_provider_network_that_has_not_started_reaches_the_routers_there(lab, line):
    change(
        lab,
        "lr-nat-add r1 dnat_and_snat 172.16.0.22 10.0.1.2 -- lr-nat-add r1 dnat_and_snat 172.16.0.23 10.0.1.3 c "
        "02:00:00:00:09:02",
    )
    change(lab, "lsp-add outside new -- lsp-set-addresses new '02:00:00:00:09:09 172.16.0.77'")
    for command in (f"pyovn why --no-hosts {line}", f"echo must {line} | pyovn check --no-hosts -"):
        assert (done := lab.sh("node1", command)).status == 0, done.out


def test_nbctl_check_refuses_a_running_vm_that_takes_the_address_of_the_next_hop(lab):
    change(lab, "lsp-add outside new -- lsp-set-addresses new '02:00:00:00:09:09 172.16.0.77'")
    lab.must("node2", "ovs-vsctl add-port br-int new -- set Interface new type=internal external_ids:iface-id=new")
    lab.wait(2)
    assert (
        gate(
            lab, "must a internet", "--dry-run lsp-set-addresses new '02:00:00:00:09:09 172.16.0.77 172.16.0.78'"
        ).status
        == 0
    )
    refused = gate(lab, "must a internet", "lsp-set-addresses new '02:00:00:00:09:09 172.16.0.77 172.16.0.1'")
    assert refused.status == 1 and "that new has" in refused.err, refused.err


@pytest.mark.parametrize(("source", "status"), [("10.0.2.250", 0), ("10.9.2.250", 1)])
def test_nbctl_check_refuses_health_checks_from_outside_the_subnet_of_the_backend(lab, source, status):
    change(lab, "lb-add web 10.96.0.1:80 10.0.2.2:80 -- ls-lb-add blue web")
    check = (
        """-- --id=@c create Load_Balancer_Health_Check 'vip="10.96.0.1:80"' -- set Load_Balancer web health_check=@c"""
    )
    change(lab, f"{check} ip_port_mappings:10.0.2.2=b:10.0.2.251")
    lab.wait(20)
    outcome = gate(lab, "must b 10.96.0.1 tcp/80", f"set Load_Balancer web ip_port_mappings:10.0.2.2=b:{source}")
    assert (outcome.status, "outside the subnet" in outcome.err) == (status, bool(status)), outcome.err


def test_nbctl_check_does_not_rely_on_logical_flows_that_upstream_northd_lacks(lab, ordinary_only):
    change(
        lab,
        "lr-nat-add r1 dnat_and_snat 172.16.0.22 10.0.1.3 c 02:00:00:00:09:02 "
        "-- lb-add forward 172.16.0.23:80 10.0.1.3:80",
    )
    line = "must internet 172.16.0.22 tcp/80"
    backend = "lr-lb-add r1 forward"
    assert gate(lab, "must internet 172.16.0.22 tcp/81", f"--dry-run {backend}").status == 0
    # Release 26.03.2 of upstream writes the same version as pyovn, so the databases do not tell which of them runs.
    lab.stop("node1", "ovn-northd")
    assert (
        "UNCLEAR  must internet" in (refused := gate(lab, line, backend)).err and "upstream's ovn-northd" in refused.err
    )
    lab.must("node1", "ovn-nbctl set NB_Global . options:northd_internal_version=25.09.0-21.5.0-81.11")
    assert "FAILED   must internet" in gate(lab, line, backend).err
    assert "Reachability: lost" in lab.must("node1", f"ovn-nbctl --preview {backend}")
    assert "UNCLEAR" in gate(lab, "must a internet tcp/80", "lb-add all 172.16.0.10 10.0.1.2 -- lr-lb-add r1 all").err
    assert "UNCLEAR" in gate(lab, "must a c", "lsp-set-addresses c '02:00:0a:00:01:03 10.0.1.9,10.0.1.3'").err
    lab.must("node1", """ovn-nbctl acl-add red to-lport 1 'outport == "c" && ip' drop""")
    acl = lab.must("node1", "ovn-nbctl --bare --columns=_uuid find ACL priority=1").strip()
    redirect = (
        f"-- --id=@g create Network_Function_Group name=g id=1 mode=inline -- set ACL {acl} network_function_group=@g"
    )
    assert "FAILED" in gate(lab, "never a c tcp/80", f"--well-behaved {redirect}").err


def test_analysis_lists_every_logical_flow_that_upstream_northd_lacks():
    # The flows that solicit IPv6 next hops do not affect the analysis.
    assert OUR_FLOWS.keys() - {("lr_in_arp_request", 200)} == OWN_FLOWS


@pytest.mark.parametrize(
    ("row", "key"), [("Logical_Switch_Port c options", 3000), ("Logical_Switch red other_config", 5000)]
)
def test_tunnel_key_that_is_too_large_for_vxlan_blocks_traffic_between_hosts(lab, row, key):
    change(lab, f"set NB_Global . options:vxlan_mode=false -- set {row}:requested-tnl-key={key}")
    assert verdicts(lab, "a", "10.0.1.3") == (True, True, True)
    assert "VXLAN" not in lab.must("node1", "pyovn problems")
    for host in ("node1", "node2"):
        lab.must(host, "ovs-vsctl set open . external_ids:ovn-encap-type=vxlan")
    lab.wait(1)
    change(lab, "sync")
    assert verdicts(lab, "a", "10.0.1.3") == (False, False, False)
    assert f"has the tunnel key {key}, which is too large for the VXLAN tunnel" in lab.sh("node1", "pyovn why a c").out
    assert f"{row.split()[1]} has the tunnel key {key}, which is too large" in lab.must("node1", "pyovn problems")


def test_hosts_whose_tunnel_endpoints_have_different_families_cannot_exchange_traffic(lab):
    lab.must("node2", """ovs-vsctl set open . 'external_ids:ovn-encap-ip="fd00::2"'""")
    lab.wait(1)
    change(lab, "sync")
    assert verdicts(lab, "a", "10.0.1.3") == (False, False, False)
    assert "their endpoints are of different address families" in lab.sh("node1", "pyovn why a c").out


def test_fix_for_different_tunnel_types_changes_the_host_that_differs_from_the_rest():
    lab = load(TENANTS.replace("hosts: 2", "hosts: 3"))
    lab.must("node1", "ovs-vsctl set open . external_ids:ovn-encap-type=vxlan")
    lab.wait(1)
    assert "ovn-encap-type=geneve  # on node1" in lab.sh("node1", "pyovn why a c").out


def test_verdict_is_unknown_for_a_bridged_redirect_from_a_host_without_a_chassis_mac(lab):
    lab.must("node1", "echo must c internet > expected")
    assert lab.sh("node1", "ovn-nbctl --check=expected lrp-set-redirect-type r1-outside bridged").status == 1
    change(lab, "lrp-set-redirect-type r1-outside bridged")
    assert [lab.sh("node1", f"pyovn why {vm} internet").status for vm in "ac"] == [0, 2]
    lab.must("node2", "ovs-vsctl set open . external_ids:ovn-chassis-mac-mappings=outside:1e:00:00:00:00:02")
    change(lab, "sync")
    assert lab.sh("node1", "pyovn why c internet").status == 0


@pytest.mark.parametrize(("action", "connects"), [("allow-related", True), ("allow-stateless", False)])
def test_backend_reaches_its_own_vip_only_if_the_returned_request_is_tracked(lab, action, connects):
    change(
        lab,
        f"lb-add lb 10.0.9.9:80 10.0.1.2:80 tcp -- ls-lb-add red lb -- acl-add red to-lport 100 tcp.dst==80 {action}",
    )
    assert verdicts(lab, "a", "10.0.9.9") == (connects,) * 3


def test_pipeline_decides_if_the_provider_switch_balances_packets_from_a_router_on_another_host(lab):
    change(
        lab,
        "lb-add f 172.16.0.50:80 10.0.1.2:80 -- lr-lb-add r1 f -- lr-nat-add r1 dnat_and_snat 172.16.0.21 10.0.1.3 c "
        "02:00:00:ff:00:21",
    )
    assert verdicts(lab, "b", "172.16.0.50") == (True, True, True)
    change(lab, "ls-lb-add outside f")
    assert verdicts(lab, "b", "172.16.0.50") == (True, True, True)


def test_hairpin_snat_ip_applies_only_to_the_services_of_its_own_load_balancer(lab):
    change(
        lab,
        "lb-add own 10.96.0.1:80 10.0.1.2:80 -- lb-add other 10.96.0.1:81 10.0.1.2:80 "
        "-- lb-add dns 10.96.0.1:80 10.0.1.2:80 udp",
    )
    change(lab, "ls-lb-add red own -- ls-lb-add red other -- ls-lb-add red dns")
    change(lab, "set load_balancer own options:hairpin_snat_ip=169.254.169.5")
    change(
        lab,
        """acl-add red to-lport 1 'outport == "a" && ip' drop """
        """-- acl-add red to-lport 2 'ip4.src == 169.254.169.5' allow-related""",
    )
    assert verdicts(lab, "a", "10.96.0.1") == (True, True, True)
    assert verdicts(lab, "a", "10.96.0.1", 81) == (False, False, False)
    assert lab.sh("node1", "pyovn why a 10.96.0.1 udp/80").status == 1
