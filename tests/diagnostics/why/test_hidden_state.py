"""Traffic whose fate depends on something that the logical flows do not show gets no certain answer."""

import pytest

from tests.diagnostics.faulty_labs import MIGRATION, SET, faults, lab_with, pings, problems, why
from tests.diagnostics.fixes import filled
from tests.diagnostics.why.small_network import type_in

pytestmark = pytest.mark.long


def test_gateway_that_has_moved_without_an_announcement_is_doubted_until_its_bridge_forgets_the_old_place():
    lab = lab_with("set Logical_Router r1 options:disable_garp_rarp=true")
    ping = "ping -c 1 -W 1 172.16.0.1"
    question = "pyovn why --no-preview --nb=tcp:192.168.0.1:6641 172.16.0.254 172.16.0.1"
    lab.must("node1", "ovn-nbctl set-connection ptcp:6641")
    lab.must("node1", "ovn-sbctl --all destroy MAC_Binding")
    assert pings(lab, "1.1.1.1") and lab.sh("outside", ping).status == 0
    lab.must(
        "node1",
        "ovn-nbctl --wait=hv lrp-del-gateway-chassis r1-outside node1 -- lrp-set-gateway-chassis r1-outside node2",
    )
    question += " --sb=tcp:192.168.0.1:6642"
    assert lab.sh("outside", ping).status == 1
    answer = lab.sh("node2", question)
    assert (
        answer.status == 2
        and "sends the frames for r1-outside to its uplink" in answer.out
        and not faults(lab, "node2")
    )
    lab.must("node2", "ovs-appctl fdb/flush br-ex")
    assert lab.sh("node2", question).status == 0


@pytest.mark.xfail(
    strict=True, reason="no database shows that a machine outside still remembers a router's former MAC address"
)
def test_router_with_an_unannounced_new_mac_address_is_not_reached_for_certain():
    lab = lab_with("set Logical_Router r1 options:disable_garp_rarp=true")
    assert lab.sh("outside", "ping -c 1 -W 1 172.16.0.1").status == 0
    lab.must("node1", "ovn-nbctl --wait=hv set Logical_Router_Port r1-outside mac='\"02:00:00:00:09:4c\"'")
    works = lab.sh("outside", "ping -c 1 -W 1 172.16.0.1").status == 0
    assert works or lab.sh("node1", "pyovn why --no-preview 172.16.0.254 172.16.0.1").status != 0


def test_gateway_mtu_that_no_packet_fits_is_named():
    lab = lab_with("set Logical_Router_Port r1-web options:gateway_mtu=24")
    answer = why(lab, "vm1 vm2")
    assert not pings(lab, "10.0.2.2") and not answer["reached"] and answer["row"]["name"] == "r1-web"


def test_port_that_was_switched_over_before_its_vm_is_not_reached_for_certain():
    lab = lab_with(f"{MIGRATION}\nlsp-set-options vm3 requested-chassis=node1")
    answer = why(lab, "vm1 vm3")
    assert not pings(lab, "10.0.1.3") and not answer["certain"] and "node1,node2" in " ".join(answer["notes"])
    type_in(lab, "lsp-set-options vm3 requested-chassis=node1,node2")
    assert pings(lab, "10.0.1.3") and why(lab, "vm1 vm3")["certain"]


def test_vm_whose_port_has_another_mac_address_may_still_be_its_own_backend():
    lab = lab_with(
        "lb-add own 10.0.9.9:80 10.0.2.2:80 -- ls-lb-add db own -- lsp-set-port-security vm2 '02:00:00:00:02:02 "
        "10.0.2.2' -- lsp-set-addresses vm2 '02:00:00:00:02:42 10.0.2.2'"
    )
    assert (
        lab.sh("node2", "ip netns exec vm2 curl -m 3 10.0.9.9").status == 0
        and not why(lab, "vm2 10.0.9.9 tcp/80")["certain"]
    )
    answer = why(lab, "vm2 vm1")
    assert answer["certain"] and not answer["reached"]


@pytest.mark.parametrize(
    ("commands", "right"),
    [
        ("lsp-set-options outside-physical network_name=physnte1", "network_name=physnet1"),
        (f"node1# {SET}ovn-bridge-mappings=physnte1:br-ex", "mappings=physnet1:br-ex"),
    ],
)
def test_every_fix_for_a_misspelled_physical_network_corrects_the_name(commands, right):
    lab = lab_with(commands)
    fixes = [each["fix"] for each in (*problems(lab), *faults(lab, "node1"))]
    assert len(fixes) == 3 and all(right in filled(fix) for fix in fixes), fixes


def test_gateway_that_no_registered_chassis_has_claimed_is_a_problem_but_not_in_a_preview():
    lab = lab_with("")
    assert "no host is the gateway" not in lab.must("node1", "ovn-nbctl --preview lrp-set-gateway-chassis r1-db node2")
    lab.must("node1", "ovn-appctl -t ovn-controller debug/pause && ovn-sbctl clear Port_Binding cr-r1-outside chassis")
    (problem,) = problems(lab)
    assert "no host is the gateway of r1-outside" in problem["text"] and problem["fix"] == "pyovn doctor  # on node1"


def test_pipeline_leaves_out_a_localnet_port_without_a_network():
    lab = lab_with("lsp-add outside nameless -- lsp-set-type nameless localnet")
    assert why(lab, "--pipeline vm1 vm2")["pipeline"][-1] == "the connection works"
