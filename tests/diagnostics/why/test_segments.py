"""Tests for a logical switch with several localnet ports, of which each host maps one, as in Neutron's routed provider
networks.
"""

from __future__ import annotations

import pytest

from pyovn.lab import load
from tests.diagnostics.why.segments import FAR, NO, UNKNOWN, YES, answers, commits, configure, passes
from tests.diagnostics.why.verdicts import change

PLAN = """
hosts: 3
switch:
  provider: {subnet: 198.18.0.0/16}
  tenant: {subnet: 10.0.1.0/24}
vm:
  a: {switch: provider, host: node1, address: 198.18.1.11}
  b: {switch: provider, host: node3, address: 198.18.2.11}
  c: {switch: provider, host: node2, address: 198.18.1.12}
  t: {switch: tenant, host: node1, address: 10.0.1.2}
router:
  r: {switches: [tenant]}
"""
RACKS = {1: ("node1", "node2"), 2: ("node3",)}
GATEWAY = (
    "lrp-add r out 02:00:00:00:09:01 198.18.2.10/24 -- lsp-add-router-port provider to-r out "
    "-- lrp-set-gateway-chassis out node3 -- lr-route-add r 0.0.0.0/0 198.18.2.1 "
    "-- lr-nat-add r dnat_and_snat 198.18.2.20 10.0.1.2"
)
FLOATING = "198.18.2.20"
CUTS = [
    "lsp-del {port}",
    "lsp-set-enabled {port} disabled",
    "lsp-set-addresses {port}",
    "lsp-set-options {port} network_name=other",
    "set Logical_Switch_Port {port} tag_request=55",
]


@pytest.fixture
def lab():
    """Each rack has a physical network and a subnet.

    The machine `outside` routes between them, and has the address `FAR`.
    """
    made = load(PLAN)
    made.machine("outside")
    for rack, hosts in RACKS.items():
        made.lan(f"rack{rack}", ("outside", f"eth{rack}"), *((host, "eth1") for host in hosts))
        made.must("outside", f"ip addr add 198.18.{rack}.1/24 dev eth{rack}")
        change(made, f"lsp-add-localnet-port provider wire{rack} rack{rack}")
        for host in hosts:
            made.must(
                host,
                "ovs-vsctl add-br br-ex -- add-port br-ex eth1 -- set open . "
                f"external_ids:ovn-bridge-mappings=rack{rack}:br-ex",
            )
    made.must("outside", f"ip addr add {FAR}/32 dev lo && sysctl -w net.ipv4.ip_forward=1")
    for name, rack, last in (("a", 1, 11), ("b", 2, 11), ("c", 1, 12)):
        configure(made, name, f"198.18.{rack}.{last}", f"198.18.{rack}.1")
    return made


@pytest.mark.long
@pytest.mark.parametrize(
    "commands", ["sync", "lsp-set-enabled wire1 disabled", "lsp-set-enabled wire2 disabled", "lsp-del wire2"]
)
def test_answers_follow_the_localnet_port_that_the_host_maps(lab, commands):
    change(lab, f"{GATEWAY} -- lsp-add-localnet-port provider aaa unmapped")
    change(lab, commands)
    inward = [("internet", address) for address in ("198.18.1.11", "198.18.2.11", FLOATING)]
    for pair in (*inward, *((name, "internet") for name in "abt"), ("a", "198.18.1.12")):
        assert answers(lab, *pair) == {YES if passes(lab, *pair) else NO}, pair


def test_path_names_the_physical_network_of_the_host(lab):
    assert "network rack2 → switch provider → b on node3" in lab.must("node1", "pyovn why internet b")
    assert "switch provider → network rack2 on node3" in lab.must("node1", "pyovn why b internet")


@pytest.mark.long
@pytest.mark.parametrize("line", ["must internet b", "must b internet", f"must internet {FLOATING}", "must t internet"])
def test_check_protects_the_localnet_port_in_use_and_no_other(lab, line):
    change(lab, GATEWAY if "b" not in line.split() else "sync")
    assert [cut for cut in CUTS if commits(lab, line, cut.format(port="wire2"))] == []
    assert commits(lab, line, "lsp-add-localnet-port provider aaa unmapped")
    assert [cut for cut in reversed(CUTS) if not commits(lab, line, cut.format(port="wire1"))] == []


@pytest.mark.parametrize("line", ["must internet b", "must b internet", "must a b"])
def test_check_protects_every_localnet_port_if_the_hosts_are_unknown(lab, line):
    cuts = [cut.format(port=port) for cut in CUTS for port in ("wire1", "wire2")]
    assert [cut for cut in cuts if commits(lab, line, cut, "OVN_SB_DB=unix:/absent")] == []


@pytest.mark.long
def test_traffic_between_the_subnets_of_two_segments_depends_on_a_physical_router_and_on_both_ports(lab):
    assert passes(lab, "a", "198.18.2.11")
    assert answers(lab, "a", "b") == {YES}
    assert "a physical router between the physical networks rack1 and rack2" in lab.must("node1", "pyovn why a b")
    cuts = [cut.format(port=port) for cut in CUTS for port in ("wire1", "wire2")]
    assert [cut for cut in cuts if commits(lab, "must a b", cut)] == []
    change(lab, """acl-add provider to-lport 1 'outport == "b" && ip' drop""")
    assert answers(lab, "a", "b") == {NO}


def test_traffic_within_a_subnet_is_unknown_if_the_hosts_use_different_segments(lab):
    lab.must("node2", "ovs-vsctl set open . external_ids:ovn-bridge-mappings=rack2:br-ex")
    change(lab, "sync")
    assert answers(lab, "a", "c") == {UNKNOWN}


def test_answer_is_unknown_if_a_host_maps_several_segments_of_the_switch(lab):
    assert not commits(
        lab,
        "must b internet",
        "lsp-add-localnet-port provider twin rack2 -- set Logical_Switch_Port twin tag_request=9",
    )
    lab.must("node3", "ovs-vsctl add-br br-two -- set open . external_ids:ovn-bridge-mappings=rack1:br-two,rack2:br-ex")
    change(lab, "sync")
    assert answers(lab, "b", "internet") == answers(lab, "internet", "b") == {UNKNOWN}


@pytest.mark.parametrize("question", ["internet b", "b internet"])
def test_missing_bridge_mapping_is_explained_with_all_segments(lab, question):
    lab.must("node3", "ovs-vsctl remove open . external_ids ovn-bridge-mappings")
    change(lab, "sync")
    output = lab.sh("node1", f"pyovn why --no-preview {question}").out
    assert "node3 has no bridge mapping for any of the physical networks rack1, rack2" in output, output
    assert "ovn-bridge-mappings=NETWORK:BRIDGE" in output, output


@pytest.mark.parametrize("port", ["wire1", "wire2"])
def test_never_line_covers_every_segment(lab, port):
    change(lab, f"""acl-add provider from-lport 1 'inport == "{port}"' drop""")
    assert lab.sh("node1", "echo never physical provider | pyovn check -").status == NO
