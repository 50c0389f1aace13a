"""A proposed fix neither cuts off a running VM, nor exposes a tenant's switch, nor changes a row that is right."""

import pytest

from tests.diagnostics.faulty_labs import MIGRATION, faults, lab_with, pings, problems, why
from tests.diagnostics.why.mistakes import NEW_LOCALNET
from tests.diagnostics.why.small_network import type_in

pytestmark = pytest.mark.long

EMPTY = (
    "ls-add empty -- lrp-add r1 r1-empty 02:00:00:00:05:01 10.0.5.1/24 -- lsp-add-router-port empty empty-r1 r1-empty"
)
INNER = "lb-add inner {vip}:80 10.0.2.2:80 -- ls-lb-add db inner"


@pytest.mark.essential
def test_fix_for_a_waiting_migration_requests_both_hosts():
    lab = lab_with(MIGRATION)
    (fault,) = faults(lab, "node1")
    (problem,) = problems(lab)
    assert "node2,node1" in fault["fix"] and "node2,node1" in problem["fix"]
    type_in(lab, f"node1# {fault['fix']}")
    assert pings(lab, "10.0.1.3") and problems(lab) == []


def test_port_of_a_cloud_is_not_moved_while_its_vm_runs():
    lab = lab_with(f"set Logical_Switch_Port vm3 external_ids:neutron\\\\:revision_number=1\n{MIGRATION}")
    (problem,) = problems(lab)
    assert problem["fix"].startswith("# correct") and "node2,node1" in problem["fix"]


@pytest.mark.parametrize(
    ("commands", "question"),
    [
        (EMPTY, "vm1 10.0.5.9"),
        (f"{EMPTY} -- lr-route-add r1 1.1.1.0/24 10.0.5.9", "vm1 1.1.1.1"),
        (f"{EMPTY} -- lrp-set-gateway-chassis r1-empty node1", "vm1 10.0.5.9"),
    ],
    ids=["neighbor", "next hop", "gateway port"],
)
def test_switch_without_vms_is_not_connected_to_a_physical_network(commands, question):
    answer = why(lab_with(commands), question)
    assert not answer["reached"] and "localnet" not in " ".join(answer["remedy"]), answer


def test_snat_rule_shows_that_a_switch_is_an_uplink():
    answer = why(lab_with("lsp-del outside-physical -- lr-route-del r1"), "vm1 172.16.0.254")
    assert answer["remedy"] == [NEW_LOCALNET]


def test_uplink_is_not_connected_to_an_arbitrary_one_of_several_physical_networks():
    mappings = (
        "node1# ovs-vsctl add-br br-2 -- set Open_vSwitch . external_ids:ovn-bridge-mappings=admin:br-2,physnet1:br-ex"
    )
    answer = why(lab_with(f"{mappings}\nlsp-del outside-physical"), "vm1 internet")
    assert answer["remedy"] == [NEW_LOCALNET]


@pytest.mark.parametrize("vip", ["10.0.2.9", "10.96.0.9"])
@pytest.mark.parametrize(
    "forward",
    ["lb-add outer 172.16.0.9:80 {vip}:80 -- lr-lb-add r1 outer", "lr-nat-add r1 dnat_and_snat 172.16.0.9 {vip}"],
)
def test_forward_to_a_vip_is_replaced_by_one_to_its_backends(forward, vip):
    lab = lab_with(f"{INNER} -- {forward}".format(vip=vip))
    answer = why(lab, "172.16.0.254 172.16.0.9 tcp/80")
    get = "curl -m 2 http://172.16.0.9/"
    assert "load balancer inner" in answer["sentence"] and lab.sh("outside", get).status, answer
    type_in(lab, f"node1# {answer['remedy'][0]}")
    assert lab.sh("outside", get).status == 0


def test_problems_labels_its_choice_between_two_ports_with_one_address_as_a_guess():
    lab = lab_with("lsp-add web new -- set Logical_Switch_Port new 'addresses=\"02:00:00:00:00:44 10.0.1.2\"'")
    (duplicate,) = [problem for problem in problems(lab) if "both have" in problem["text"]]
    assert duplicate["guesses"] == ["vm1 is a guess: if its VM uses the address, change new instead"]
