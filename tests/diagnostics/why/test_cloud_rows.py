"""Answers about rows that a cloud has made: reserved addresses, shown names in `--outside`, and rules between hosts."""

import json

import pytest

from pyovn.lab import load

PORT = "00000000-0000-4000-8000-0000000000bb"


@pytest.fixture
def lab():
    made = load("hosts = 2")
    red = made.switch("red", "10.0.0.0/24")
    made.vm("a", red, host="node1")
    made.vm("b", red, host="node2")
    return made


def neutron_ids(**ids):
    return [f'external_ids:"neutron:{key}"="{value}"' for key, value in (ids | {"revision_number": 1}).items()]


def why(lab, words):
    outcome = lab.sh("node1", f"pyovn why --json --no-preview {words}")
    assert not outcome.err
    return json.loads(outcome.out)


def test_group_of_vms_leaves_out_a_port_that_only_reserves_an_address(lab):
    lab.nbctl("lsp-add", "red", PORT, "--", "lsp-set-addresses", PORT, "fa:16:3e:00:00:01 10.0.0.211")
    lab.sync()
    assert lab.sh("node1", "echo must red b icmp | pyovn check -").status == 1
    lab.nbctl("set", "Logical_Switch_Port", PORT, *neutron_ids(device_owner="ovn-lb:vip", port_name="ovn-lb-vip-1"))
    lab.sync()
    lab.must("node1", "echo must red b icmp | pyovn check -")
    lab.must("node1", "echo must b red icmp | pyovn check -")


def test_outside_file_accepts_the_name_that_the_tools_show(lab):
    lab.nbctl("set", "Logical_Switch_Port", "b", f"name={PORT}", *neutron_ids(port_name="db1"))
    lab.must("node2", f"ovs-vsctl set Interface {lab.vms['b'].device} external_ids:iface-id={PORT}")
    lab.sync()
    answers = []
    for name in (PORT, "db1"):
        guests = json.dumps({"guest": [{"port": name, "addresses": ["10.0.0.77"]}]})
        lab.must("node1", f"echo '{guests}' >outside.json")
        answers.append(why(lab, "--outside=outside.json a 10.0.0.77"))
    assert answers[0] == answers[1] != why(lab, "a 10.0.0.77")


def test_rule_of_incus_for_senders_on_another_host_is_named_as_the_cause(lab):
    group = "incus_acl1"
    lab.nbctl("pg-add", group, "a", "b", "--", "set", "Port_Group", group, "external_ids:incus_project_id=1")
    lab.nbctl("acl-add", group, "to-lport", "0", f"outport == @{group} && ip", "drop")
    match = f"outport == @{group} && inport == @{group} && tcp.dst == 80"
    lab.nbctl("acl-add", group, "to-lport", "300", match, "allow-related")
    for acl in lab.must("node1", "ovn-nbctl --bare --columns=_uuid list ACL").split():
        lab.nbctl("set", "ACL", acl, f"external_ids:incus_port_group={group}")
    lab.sync()
    answer = why(lab, "a b tcp/80")
    assert "Incus" in answer["owner"][0]
    assert "matches only senders on the receiver's host" in answer["sentence"]
    assert answer["remedy"][0].startswith("incus network acl rule add")


def test_json_names_the_host_of_a_fix(lab):
    lab.must("node2", "ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-type=geneve,gre")
    lab.sync()
    (problem,) = json.loads(lab.must("node1", "pyovn problems --json"))["problems"]
    assert problem["fix"] == "ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-type=geneve"
    assert problem["run_on"] == "node2"


def test_undo_accepts_nb(lab):
    lab.nbctl("ls-add", "spare")
    lab.must("node1", "pyovn undo --nb=unix:/var/run/ovn/ovnnb_db.sock last")
    assert "spare" not in lab.must("node1", "ovn-nbctl ls-list")
    assert "ls-add spare" in lab.must("node1", "pyovn undo --nb=/var/lib/ovn/ovnnb_db.db")
    assert "unix:/none" in lab.sh("node1", "pyovn undo --nb=unix:/none last").err


def test_problems_accepts_a_router_that_has_its_address_in_several_rows(lab):
    lab.router("r1", "red", outside="172.16.0.2/24")
    lab.nbctl("lr-nat-add", "r1", "snat", "172.16.0.2", "10.8.0.0/24")
    lab.sync()
    assert "both have" not in lab.must("node1", "pyovn problems")
