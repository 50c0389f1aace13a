"""A look-up that fails leads back to the row that was changed, and the fix restores the traffic."""

import json

import pytest

from tests.diagnostics.faulty_labs import SET, faults, lab_with, pings, problems, why
from tests.diagnostics.why.layouts import ROUTER, SECOND_ROUTER
from tests.diagnostics.why.small_network import type_in

pytestmark = pytest.mark.long

SET_ROUTE = "lr-route-del r1 -- lr-route-add r1 0.0.0.0/0"
GROUPS = "pg-add all vm1 vm2 vm3 -- acl-add all to-lport 1 'outport == @all && icmp4.type == 8' drop"
CASES = {
    "narrow uplink": (
        "set Logical_Router_Port r1-outside networks=172.16.0.1/30",
        "1.1.1.1",
        "r1-outside has 172.16.0.1/30",
    ),
    "uplink without an address": (
        "clear Logical_Router_Port r1-outside networks",
        "1.1.1.1",
        "r1-outside has no address",
    ),
    "unused route table": (
        "lr-route-del r1 -- --route-table=blue lr-route-add r1 0.0.0.0/0 172.16.0.254",
        "1.1.1.1",
        "no port uses",
    ),
    "misspelled gateway": (
        (
            "node1# ovn-nbctl set Gateway_Chassis $(ovn-nbctl --bare --columns=_uuid list Gateway_Chassis) "
            "chassis_name=nod1"
        ),
        "1.1.1.1",
        "it is assigned to nod1",
    ),
    "wrong VLAN": (
        "set Logical_Switch_Port outside-physical tag_request=7",
        "1.1.1.1",
        "uplink has 172.16.0.254 without a VLAN",
    ),
    "wrong next hop": (f"{SET_ROUTE} 172.16.0.253", "1.1.1.1", "is not an address of a physical router"),
    "floating IP for a subnet": (
        "node1# ovn-nbctl set NAT $(ovn-nbctl --bare --columns=_uuid list NAT) type=dnat_and_snat",
        "1.1.1.1",
        "only snat",
    ),
    "routing policy": (
        "lr-policy-add r1 5 'ip4.src == 10.0.1.2' drop",
        "1.1.1.1",
        "the routing policy 5 of r1 drops it",
    ),
    "misspelled mapping": (
        f"node1# {SET}ovn-bridge-mappings=physnett1:br-ex",
        "1.1.1.1",
        "its mapping for physnett1 looks like a typo",
    ),
    "unplugged uplink": ("node1# ovs-vsctl del-port eth1", "1.1.1.1", "br-ex has no uplink"),
    "foreign tunnel endpoint": (f"node1# {SET}ovn-encap-ip=192.168.0.2", "10.0.2.2", "is not an address of this host"),
    "router port in two switches": (
        "node1# ovn-nbctl add Logical_Switch outside ports $(ovn-nbctl get Logical_Switch_Port web-r1 _uuid) -- "
        "add Logical_Switch outside ports $(ovn-nbctl get Logical_Switch_Port db-r1 _uuid)",
        "10.0.2.2",
        "and works only in outside",
    ),
    "MAC address of the health checks": (
        "set NB_Global . options:svc_monitor_mac='02:00:00:00:01:03'",
        "10.0.1.3",
        "NB_Global reserves",
    ),
    "disabled link of a gateway": ("lsp-set-enabled outside-r1 disabled", "172.16.0.254", "outside-r1 is disabled"),
    "host address on a router port": (
        "set Logical_Router_Port r1-db networks=10.0.2.1/32",
        "10.0.2.2",
        "r1-db has 10.0.2.1/32",
    ),
    "gateway port on another host": (
        "lrp-set-gateway-chassis r1-db node1",
        "10.0.2.2",
        "all VMs of its switch are on node2",
    ),
    "second router without SNAT": (f"{SECOND_ROUTER} -- lr-nat-del r1", "172.16.0.2", "none of its NAT rules covers"),
    "second router without a physical network": (
        f"{SECOND_ROUTER} -- lsp-del far-ln",
        "172.16.0.2",
        "172.16.0.2 belongs to router r2",
    ),
}


@pytest.mark.parametrize(("mistake", "address", "words"), CASES.values(), ids=CASES)
def test_cause_is_named_and_its_fix_restores_the_traffic(mistake, address, words):
    lab = lab_with(mistake)
    lab.nodes["node1"].shell.files.write("/root/outside.toml", ROUTER)
    answer = why(lab, f"--outside=/root/outside.toml vm1 {address}")
    assert words in " ".join([answer["sentence"], *answer["notes"]]) and not (
        answer["reached"] and answer["certain"]
    ), answer
    assert not pings(lab, address)
    type_in(lab, "\n".join(f"node1# {command}" for command in answer["remedy"]))
    lab.wait(6)
    assert pings(lab, address), answer


def test_complete_segment_has_no_machine_for_a_deleted_floating_ip():
    lab = lab_with("lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.2.2\nlr-nat-del r1 dnat_and_snat 172.16.0.2")
    machine = '[[machine]]\naddress = "172.16.0.3"\nnetwork = "physnet1"\n'
    lab.nodes["node1"].shell.files.write(
        "/root/outside.toml", f'[[segment]]\nnetworks = ["physnet1"]\ncomplete = true\n{machine}{ROUTER}'
    )
    for address, status in {"172.16.0.2": 1, "172.16.0.3": 0, "172.16.0.254": 0, "1.1.1.1": 0}.items():
        for senders in ("vm1", "web"):
            assert (
                lab.sh("node1", f"pyovn why --outside=/root/outside.toml {senders} {address} icmp").status == status
            ), (senders, address)
    assert "--history" in why(lab, "--outside=/root/outside.toml vm1 172.16.0.2")["advice"][0]


def test_fix_for_a_physical_network_does_not_claim_to_open_nothing_else():
    lab = lab_with("lsp-set-options outside-physical network_name=phsynet1")
    for options in ("", "--history"):
        output = lab.sh("node1", f"pyovn why {options} vm1 internet").out
        assert "it also restores all other traffic" in output and "no other traffic" not in output, output


def test_history_finds_the_change_that_took_a_gateway_away():
    lab = lab_with("lrp-del-gateway-chassis r1-outside node1 -- lrp-set-gateway-chassis r1-outside gone")
    history = why(lab, "--history vm1 internet")["history"]
    assert "r1-outside gone" in history["causes"][0]["comment"], history


def test_history_undoes_both_halves_of_a_replaced_route():
    lab = lab_with("lr-route-del r1\nlr-route-add r1 0.0.0.0/0 172.16.0.253")
    lab.nodes["node1"].shell.files.write(
        "/root/outside.toml", f'[[segment]]\nnetworks = ["physnet1"]\ncomplete = true\n{ROUTER}'
    )
    history = json.loads(lab.sh("node1", "pyovn why --json --history --outside=/root/outside.toml vm1 internet").out)[
        "history"
    ]
    assert len(history["causes"]) == 2 and not history["closes"], history
    type_in(lab, f"node1# {history['remedy'][0]}")
    assert pings(lab, "1.1.1.1")


def test_traffic_that_begins_to_pass_sometimes_is_not_reported_as_closed():
    lab = lab_with("lb-add shop 10.96.0.1:80 10.0.1.3:80,10.0.2.2:80 -- acl-add db to-lport 5 tcp drop")
    output = lab.must("node1", "ovn-nbctl --preview ls-lb-add web shop")
    assert "gained sometimes" in output and "only sometimes" not in output, output


def test_floating_ip_with_the_port_of_another_vm_is_corrected():
    lab = lab_with("lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.1.2 vm2 02:00:00:00:0f:02")
    answer = why(lab, "172.16.0.254 172.16.0.2")
    ping = "curl -m 2 http://172.16.0.2/"
    assert answer["row"]["column"] == "logical_port" and lab.sh("outside", ping).status, answer
    type_in(lab, f"node1# {answer['remedy'][0]}")
    assert lab.sh("outside", ping).status == 0


def test_pipeline_has_no_next_hop_that_a_complete_segment_lacks():
    lab = lab_with(f"{SET_ROUTE} 172.16.0.253")
    lab.nodes["node1"].shell.files.write(
        "/root/outside.toml", f'[[segment]]\nnetworks = ["physnet1"]\ncomplete = true\n{ROUTER}'
    )
    assert lab.sh("node1", "pyovn why --pipeline --no-preview --outside=/root/outside.toml vm1 internet").status == 1


@pytest.mark.parametrize(
    "mistake",
    [
        "static-mac-binding-add r1-outside 172.16.0.254 02:00:00:00:00:be\nnode1# ovn-sbctl --all destroy MAC_Binding",
        "node1# for row in $(ovn-sbctl --bare --columns=_uuid list MAC_Binding); do "
        "ovn-sbctl set MAC_Binding $row 'mac=\"02:00:00:00:00:be\"'; done",
    ],
    ids=["static", "learned"],
)
def test_mac_binding_is_compared_with_the_stated_router(mistake):
    lab = lab_with("node1# ip netns exec vm1 ping -c 2 1.1.1.1")
    mac = lab.must("node1", "ovn-sbctl --bare --columns=mac find MAC_Binding ip=172.16.0.254").strip()
    lab.nodes["node1"].shell.files.write("/root/outside.toml", ROUTER.replace(" }]", f', mac = "{mac}" }}]'))
    assert why(lab, "--outside=/root/outside.toml vm1 internet")["certain"]
    type_in(lab, mistake)
    answer = why(lab, "--outside=/root/outside.toml vm1 internet")
    assert f"that address is at {mac}" in answer["sentence"] and not pings(lab, "1.1.1.1"), answer
    type_in(lab, f"node1# {answer['remedy'][0]}")
    assert pings(lab, "1.1.1.1")


def test_floating_ip_for_itself_is_explained_without_a_logical_flow():
    answer = why(lab_with("lr-nat-add r1 dnat_and_snat 172.16.0.2 172.16.0.2"), "172.16.0.254 172.16.0.2 udp/53")
    assert not answer["reached"] and "lr_in_" not in answer["sentence"], answer


def test_doctor_finds_a_device_that_is_named_after_an_unbound_port():
    lab = lab_with("node1# ovs-vsctl clear Interface vm1 external_ids")
    assert [fault["fix"] for fault in faults(lab, "node1")] == ["ovs-vsctl set Interface vm1 external_ids:iface-id=vm1"]


def test_failing_backend_gets_a_tested_fix():
    lab = lab_with(
        "lb-add shop 10.96.0.1:80 10.0.1.3:80,10.0.2.2:80 -- ls-lb-add web shop -- acl-add db to-lport 5 tcp drop"
    )
    answer = json.loads(lab.sh("node1", "pyovn why --json vm1 10.96.0.1 tcp/80").out)
    assert answer["always"] is False and "the traffic passes" in answer["effect"], answer
    type_in(lab, "\n".join(f"node1# {command}" for command in answer["remedy"]))
    assert why(lab, "vm1 10.96.0.1 tcp/80")["always"]


def test_mac_address_that_only_port_security_has_is_found_on_the_host():
    lab = lab_with(
        "lsp-set-port-security vm1 '02:00:00:00:01:02 10.0.1.2' '02:00:00:00:01:42 10.0.1.2' -- "
        "lsp-set-addresses vm1 '02:00:00:00:01:42 10.0.1.2'\n"
        "node1# ovs-vsctl set Interface vm1 external_ids:attached-mac='\"02:00:00:00:01:02\"'"
    )
    answer = why(lab, "vm1 vm2")
    assert "its VM has 02:00:00:00:01:02" in answer["sentence"] and not pings(lab, "10.0.2.2"), answer
    type_in(lab, f"node1# {answer['remedy'][0]}")
    assert pings(lab, "10.0.2.2")


@pytest.mark.parametrize(
    ("rule", "words"),
    [
        (
            "acl-add db to-lport 1 ip drop -- acl-add db from-lport 2 'outport == \"vm2\"' allow",
            "only a to-lport ACL can match outport",
        ),
        (
            "acl-add web from-lport 1 ip drop -- --apply-after-lb acl-add web from-lport 2 icmp allow",
            "has apply-after-lb",
        ),
        (
            "lr-policy-add r1 5 ip drop -- lr-policy-add r1 4 icmp allow",
            "routing policy 4 would allow it, but has a lower priority",
        ),
        (
            "lr-policy-add r1 5 ip drop -- lr-policy-add r1 6 'icmp && ip4.src == $web' allow",
            "there is no address set web",
        ),
    ],
)
def test_rule_that_nearly_allows_the_traffic_is_named(rule, words):
    assert any(words in note for note in why(lab_with(rule), "vm1 vm2")["notes"])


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
        "ls-add ts -- lrp-add r1 r1-ts 02:00:00:00:08:01 100.88.0.1/24 -- lsp-add-router-port ts ts-r1 r1-ts "
        "-- lsp-add ts far -- lsp-set-type far remote -- lr-route-del r1 -- set NB_Global . "
        "options:ic-route-learn=true options:ic-route-denylist=10.9.0.0/16",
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
