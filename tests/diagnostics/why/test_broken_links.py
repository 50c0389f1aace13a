"""A look-up that fails leads back to the row that was changed, and the fix restores the traffic."""

import pytest

from tests.diagnostics.test_catalogue import lab_with, pings, problems
from tests.diagnostics.test_harmless_fixes import why
from tests.diagnostics.why.small_network import type_in

pytestmark = pytest.mark.long

SET_ROUTE = "lr-route-del r1 -- lr-route-add r1 0.0.0.0/0"
GROUPS = "pg-add all vm1 vm2 vm3 -- acl-add all to-lport 1 'outport == @all && icmp4.type == 8' drop"
ROUTER = '[[router]]\nname = "uplink"\ninterfaces = [{ address = "172.16.0.254/24", network = "physnet1" }]\ncomplete = true\n'
CASES = {
    "deleted router port": ("lrp-del r1-web", "10.0.2.2", "there is no router port r1-web"),
    "narrow uplink": ("set Logical_Router_Port r1-outside networks=172.16.0.1/30", "1.1.1.1", "r1-outside has 172.16.0.1/30"),
    "uplink without an address": ("clear Logical_Router_Port r1-outside networks", "1.1.1.1", "r1-outside has no address"),
    "unused route table": ("lr-route-del r1 -- --route-table=blue lr-route-add r1 0.0.0.0/0 172.16.0.254", "1.1.1.1", "no port uses"),
    "misspelled gateway": (
        "node1# ovn-nbctl set Gateway_Chassis $(ovn-nbctl --bare --columns=_uuid list Gateway_Chassis) chassis_name=nod1",
        "1.1.1.1",
        "it is assigned to nod1",
    ),
    "wrong VLAN": ("set Logical_Switch_Port outside-physical tag_request=7", "1.1.1.1", "uplink has 172.16.0.254 without a VLAN"),
    "wrong next hop": (f"{SET_ROUTE} 172.16.0.253", "1.1.1.1", "is not an address of a physical router"),
    "floating IP for a subnet": (
        "node1# ovn-nbctl set NAT $(ovn-nbctl --bare --columns=_uuid list NAT) type=dnat_and_snat",
        "1.1.1.1",
        "only snat",
    ),
}


@pytest.mark.parametrize(("mistake", "address", "words"), CASES.values(), ids=CASES)
def test_cause_is_named_and_its_fix_restores_the_traffic(mistake, address, words):
    lab = lab_with(mistake)
    lab.nodes["node1"].shell.files.write("/root/outside.toml", ROUTER)
    answer = why(lab, f"--outside=/root/outside.toml vm1 {address}")
    assert words in answer["sentence"] and not answer["reached"] and not pings(lab, address), answer
    type_in(lab, "\n".join(f"node1# {command}" for command in answer["remedy"]))
    assert pings(lab, address), answer


def test_notes_and_clauses_name_the_rows_that_were_looked_for():
    lab = lab_with(f"{GROUPS} -- pg-add pinged vm1 -- acl-add pinged to-lport 2 'outport == @pinged && icmp4' allow")
    assert any("vm3 is not in that group" in note for note in why(lab, "vm1 vm3")["notes"])
    assert any("assumed to be a machine outside" in note for note in why(lab, "vm1 172.16.0.77")["notes"])
    type_in(lab, "lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.2.2")
    question = "172.16.0.254 172.16.0.2 tcp/80"
    assert any("no options:nat-addresses" in note for note in why(lab, question)["notes"])
    type_in(lab, "set Logical_Switch_Port outside-r1 options:nat-addresses=router")
    assert not any("nat-addresses" in note for note in why(lab, question)["notes"])
    type_in(
        lab,
        "ls-add ts -- lrp-add r1 r1-ts 02:00:00:00:08:01 100.88.0.1/24 -- lsp-add-router-port ts ts-r1 r1-ts -- lsp-add ts far -- "
        "lsp-set-type far remote -- lr-route-del r1 -- set NB_Global . options:ic-route-learn=true options:ic-route-denylist=10.9.0.0/16",
    )
    assert "ic-route-denylist" in why(lab, "vm1 10.9.0.5")["sentence"]
    assert "ic-route-denylist" not in why(lab, "vm1 10.8.0.5")["sentence"]


def test_vlan_tag_of_a_port_without_a_parent_is_ignored():
    assert pings(lab_with("set Logical_Switch_Port vm1 tag_request=7"), "10.0.2.2")


def test_segment_without_hosts_is_no_error_beside_a_mapped_one():
    (problem,) = problems(lab_with("lsp-add-localnet-port outside spare physnet2"))
    assert problem["severity"] == "warning" and "did you mean" not in problem["text"]


def test_disabled_router_is_not_mistaken_for_port_security():
    lab = lab_with("lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.2.2 -- set Logical_Router r1 enabled=false")
    assert "port_security" not in why(lab, "internet 172.16.0.2 tcp/80")["sentence"]
