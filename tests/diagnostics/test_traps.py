"""Valid rows that silently cut traffic off are named by `problems` or `why`, and the fix restores the traffic."""

import pytest

from tests.diagnostics.faulty_labs import lab_with, pings, problems, why
from tests.diagnostics.why.small_network import type_in

pytestmark = pytest.mark.long

EMPTY_GROUP = (
    "lrp-del-gateway-chassis r1-outside node1 -- --id=@g create HA_Chassis_Group name=edge -- "
    "set Logical_Router_Port r1-outside ha_chassis_group=@g"
)
VIRTUAL = (
    "lsp-add web vip -- lsp-set-type vip virtual -- lsp-set-addresses vip '02:00:00:00:01:48 10.0.1.48' -- "
    "lsp-set-options vip virtual-ip=10.0.1.48 virtual-parents=vm3\n"
    "node2# ip netns exec vm3 ip addr add 10.0.1.48/24 dev vm3"
)
GROUPS = (
    "pg-add senders vm1 -- pg-add net vm1 vm3 -- acl-add net to-lport 1 'outport == @net && ip' drop -- "
    "acl-add net to-lport 2 'outport == @net && inport == @senders && icmp4' allow-related"
)


@pytest.mark.parametrize(
    ("mistake", "words"),
    [
        ("lsp-del outside-physical", "switch outside has no port to a physical network"),
        (EMPTY_GROUP, "group edge has no members"),
    ],
)
def test_router_that_is_cut_off_from_its_uplink_is_reported(mistake, words):
    lab = lab_with(mistake)
    (problem,) = problems(lab)
    assert words in problem["text"] and not pings(lab, "1.1.1.1")
    type_in(lab, f"node1# {problem['fix'].replace('HOST', 'node1').replace('NETWORK', 'physnet1')}")
    assert pings(lab, "1.1.1.1") and problems(lab) == []


def test_uplink_with_a_vm_as_its_router_needs_no_localnet_port():
    router = (
        "lsp-add outside far -- lsp-set-addresses far unknown -- set Logical_Switch_Port far external_ids:owner=test"
    )
    assert problems(lab_with(f"lsp-del outside-physical -- {router}")) == []


def test_acl_for_a_group_of_senders_on_another_host_is_named():
    lab = lab_with(GROUPS)
    (problem,) = problems(lab)
    answer = why(lab, "vm1 vm3")
    assert "only senders on the receiver's host" in problem["text"] and not pings(lab, "10.0.1.3")
    assert "only senders on the receiver's host" in answer["sentence"] and answer["remedy"] == [problem["fix"]]
    assert "senders" not in why(lab, "vm1 vm3 tcp/80")["sentence"]
    type_in(lab, f"node1# {problem['fix']}")
    assert pings(lab, "10.0.1.3") and problems(lab) == []


def test_acl_for_a_group_of_senders_on_the_same_host_is_not_reported():
    assert problems(lab_with(GROUPS.replace("senders vm1", "senders vm3").replace("net vm1 vm3", "net vm3"))) == []


def test_virtual_ip_that_no_parent_may_use_is_named():
    lab = lab_with(f"{VIRTUAL}\nlsp-set-port-security vm3 '02:00:00:00:01:03 10.0.1.3'")
    (problem,) = problems(lab)
    answer = why(lab, "vm1 10.0.1.48")
    assert "port_security" in answer["sentence"] and problem["text"].endswith(answer["sentence"]) and answer["certain"]
    announce = "node2# ip netns exec vm3 arping -U -c 2 -I vm3 10.0.1.48 || true"
    type_in(lab, announce)
    assert not pings(lab, "10.0.1.48")
    type_in(lab, f"node1# {problem['fix']} && ovn-nbctl --wait=hv sync\n{announce}")
    assert pings(lab, "10.0.1.48") and problems(lab) == []


@pytest.mark.parametrize("security", ["", "02:00:00:00:01:03", "'02:00:00:00:01:03 10.0.1.0/24'"])
def test_virtual_ip_that_a_parent_may_use_is_not_reported(security):
    lab = lab_with(f"{VIRTUAL}\nlsp-set-port-security vm3 {security}")
    assert problems(lab) == [] and not why(lab, "vm1 10.0.1.48")["certain"]


def test_bfd_session_that_no_host_runs_is_named():
    lab = lab_with("--bfd lr-route-add r1 10.0.7.0/24 10.0.2.2 r1-db -- lr-route-del r1 0.0.0.0/0")
    (problem,) = problems(lab)
    assert all(
        "r1-db has no gateway chassis" in text for text in (problem["text"], why(lab, "vm1 10.0.7.7")["sentence"])
    )


def test_answer_for_an_unlisted_address_says_how_to_ask_about_a_vm_that_has_it():
    lab = lab_with("node2# ip netns exec vm3 ip addr add 10.0.1.48/24 dev vm3")
    assert pings(lab, "10.0.1.48") and "VM@10.0.1.48" in why(lab, "vm1 10.0.1.48")["sentence"]
    assert why(lab, "vm1 vm3@10.0.1.48")["reached"]


def test_router_without_a_gateway_chassis_on_a_transit_switch_is_named():
    lab = lab_with(
        "lr-add r2 -- lrp-del r1-web -- lrp-add r2 r1-web 02:00:00:00:01:01 10.0.1.1/24 -- ls-add ts -- "
        "lrp-add r2 r2-ts 02:00:00:00:08:01 100.88.0.1/24 -- lsp-add-router-port ts ts-r2 r2-ts -- lsp-add ts far "
        "-- lsp-set-type far remote -- lsp-set-addresses far '02:00:00:00:08:02 100.88.0.2/24' "
        "-- lr-route-add r2 10.0.9.0/24 100.88.0.2\n"
        "node1# ovn-sbctl chassis-add gw geneve 192.168.0.9 -- set Chassis gw other_config:is-remote=true "
        "-- lsp-bind far gw"
    )
    answer = why(lab, "vm1 10.0.9.9")
    assert not answer["reached"] and answer["sentence"].startswith("r2-ts has no gateway chassis"), answer
    type_in(lab, answer["remedy"][0].removeprefix("ovn-nbctl ").replace("HOST", "node1"))
    assert why(lab, "vm1 10.0.9.9")["reached"]


@pytest.mark.parametrize(
    "change", ["", "lrp-del-gateway-chassis r1-outside node1 -- set Logical_Router r1 options:chassis=node1"]
)
def test_request_for_an_snat_address_is_explained_by_its_rule(change):
    answer = why(lab_with(f"lr-nat-add r1 snat 172.16.0.7 10.0.2.0/24\n{change}"), "172.16.0.254 172.16.0.7 tcp/80")
    assert answer["sentence"] == "r1 has only a snat rule for 172.16.0.7, which lets in replies but no new connections"
