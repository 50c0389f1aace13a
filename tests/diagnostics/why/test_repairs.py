"""The rows around a changed one show how it was meant, and the log shows a deleted one.

Each fix then restores the traffic.
"""

import json

import pytest

from tests.diagnostics.faulty_labs import SET, lab_with, pings
from tests.diagnostics.why.layouts import ROUTER, SECOND_ROUTER
from tests.diagnostics.why.small_network import type_in

pytestmark = pytest.mark.long

COMPLETE = f'[[segment]]\nnetworks = ["physnet1", "rack1"]\ncomplete = true\n{ROUTER}'
GUEST = '[[guest]]\nport = "vm2"\nroutes = [{ prefix = "0.0.0.0/0", via = "10.0.2.1" }]\n'
ATTACHED = "node{0}# ovs-vsctl set Interface vm{0} external_ids:attached-mac='\"02:00:00:00:0{0}:02\"'\n"
UUID = "$(ovn-nbctl get Logical_Switch_Port {} _uuid)"
FLOATING = "lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.2.2"
FOREIGN_ROUTE = "$(ovn-nbctl get Logical_Router r2 static_routes)"


def asked(lab, question, outside=COMPLETE, host="node1", *, with_log=False):
    lab.nodes[host].shell.files.write("/root/outside.toml", outside)
    lab.must("node1", "ovn-nbctl set-connection ptcp:6641")
    remotes = "--nb=tcp:192.168.0.1:6641 --sb=tcp:192.168.0.1:6642" * (host != "node1")
    options = remotes if with_log else f"{remotes} --no-history"
    return json.loads(lab.sh(host, f"pyovn why --json --outside=/root/outside.toml {options} {question}").out)


def apply(lab, answer):
    assert answer["remedy"] and not answer["closes"], answer
    type_in(lab, "\n".join(f"node1# {command}" for command in answer["remedy"]))
    lab.wait(6)


CASES = {
    "renamed port": (ATTACHED.format(1) + "set Logical_Switch_Port vm1 name=mv1", "vm1 10.0.2.2", "mv1 name=vm1"),
    "localnet port with two mapped networks": (
        (
            f"node2# ovs-vsctl add-br br-other\nnode2# {SET}ovn-bridge-mappings=physnet1:br-ex,other:br-other\n"
            "lsp-del outside-physical"
        ),
        "vm1 1.1.1.1",
        "outside-physnet1 physnet1",
    ),
    "route of another router": (
        f"{SECOND_ROUTER} r2-far\nnode1# ovn-nbctl set Logical_Router r1 static_routes={FOREIGN_ROUTE}",
        "vm1 1.1.1.1",
        "remove Logical_Router r1 static_routes",
    ),
    "misspelled field": (
        "acl-add db to-lport 1 ip drop -- acl-add db to-lport 2 'ip4.scr == 10.0.1.2' allow-related",
        "vm1 10.0.2.2",
        "ip4.src == 10.0.1.2",
    ),
    "ACL before the internet": (
        "acl-add web from-lport 1 'inport == \"vm1\" && ip' drop",
        "vm1 internet",
        "ip4.dst != {10.0.0.0/8",
    ),
    "floating IP of the type snat": (FLOATING.replace("dnat_and_snat", "snat"), "vm1 172.16.0.2", "type=dnat_and_snat"),
    "floating IP of another VM": (
        f"{FLOATING.replace('10.0.2.2', '10.0.1.3')} vm2 02:00:00:00:0f:02 -- "
        "lr-nat-add r1 dnat_and_snat 172.16.0.3 10.0.1.3 vm3 02:00:00:00:0f:03 -- lsp-set-enabled vm3 disabled",
        "vm1 172.16.0.2",
        "logical_ip=10.0.2.2",
    ),
    "second router on another VLAN": (
        f"{SECOND_ROUTER} -- set Logical_Switch_Port far-ln tag_request=7",
        "vm1 172.16.0.2",
        "clear Logical_Switch_Port far-ln tag_request",
    ),
    "bridge of one segment": (
        (
            "lsp-set-options outside-physical network_name=rack1\n"
            f"node1# {SET}ovn-bridge-mappings=physnet1:br-ex,rack1:br-e"
        ),
        "vm1 1.1.1.1",
        "physnet1:br-ex,rack1:br-ex",
    ),
}


@pytest.mark.essential(step=3)
@pytest.mark.parametrize(("mistake", "question", "words"), CASES.values(), ids=CASES)
def test_tested_fix_restores_the_traffic(mistake, question, words):
    lab = lab_with(mistake)
    address = question.split()[1].replace("internet", "1.1.1.1")
    answer = asked(lab, question)
    assert words in " ".join(answer["remedy"]) and not pings(lab, address), answer
    apply(lab, answer)
    assert pings(lab, address), answer


GATEWAY_ROUTER = "lrp-del-gateway-chassis r1-outside node1 -- set Logical_Router r1 options:chassis=node1"
DELETIONS = {
    "port": (ATTACHED.format(1) + "lsp-del vm1", "vm1@10.0.1.2 10.0.2.2", "vm1"),
    "all ports of a switch": (ATTACHED.format(1) + "clear Logical_Switch web ports", "vm1@10.0.1.2 10.0.2.2", "vm1"),
    "switch of VMs": (ATTACHED.format(1) + "ls-del web", "vm1@10.0.1.2 10.0.2.2", "vm1"),
    "uplink switch": ("ls-del outside", "vm1 1.1.1.1", "r1-outside"),
    "uplink switch of a gateway router": (f"{GATEWAY_ROUTER}\nls-del outside", "vm1 1.1.1.1", "r1-outside"),
    "router": ("lr-del r1", "vm1 1.1.1.1", "r1-web"),
    "router port": ("lrp-del r1-web", "vm1 10.0.2.2", "r1-web"),
    "all ports of a router": ("clear Logical_Router r1 ports", "vm1 10.0.2.2", "r1-web"),
    "link of a second router": (f"{SECOND_ROUTER}\nlsp-del far-r2", "vm1 172.16.0.2", "r2-far"),
}


@pytest.mark.essential(step=9)
@pytest.mark.parametrize(("mistake", "question", "name"), DELETIONS.values(), ids=DELETIONS)
def test_deleted_row_comes_from_the_log_and_is_not_guessed(mistake, question, name):
    lab = lab_with(mistake)
    address = question.split()[1]
    without_log = asked(lab, question)
    assert without_log["row"]["name"] == name and without_log["blanks"] and not without_log["guesses"], without_log
    answer = asked(lab, question, with_log=True)
    assert answer["remedy"][0].startswith("pyovn undo") and not pings(lab, address), answer
    apply(lab, answer)
    assert pings(lab, address), answer


def test_fix_for_a_deleted_receiver_has_its_mac_address_on_its_host():
    lab = lab_with(ATTACHED.format(2) + "lsp-del vm2")
    (fix,) = asked(lab, "vm1 10.0.2.2", GUEST)["remedy"]
    assert "lsp-set-addresses vm2 'MAC 10.0.2.2'" in fix and "on its host" in fix
    apply(lab, asked(lab, "vm1 10.0.2.2", GUEST, "node2"))
    assert pings(lab, "10.0.2.2")


def test_name_without_an_interface_is_refused_with_advice():
    outcome = lab_with("lsp-del vm2").sh("node1", "pyovn why vm2@10.0.2.2 vm1")
    assert outcome.status == 2 and "ask on the host of its VM" in outcome.err


def test_port_of_a_subnet_that_two_tenants_have_gets_no_switch():
    twin = (
        "lr-add r2 -- ls-add twin -- lrp-add r2 r2-twin 02:00:00:00:09:01 10.0.1.1/24 "
        "-- lsp-add-router-port twin twin-r2 r2-twin"
    )
    (fix,) = asked(lab_with(ATTACHED.format(1) + f"lsp-del vm1 -- {twin}"), "vm1@10.0.1.2 vm2")["remedy"]
    assert "lsp-add SWITCH vm1" in fix and "may be" not in fix


def test_localnet_port_in_two_switches_leaves_the_one_without_an_uplink():
    lab = lab_with(
        "lsp-del outside-physical -- lsp-add-localnet-port outside wire physnet1 -- lsp-set-enabled wire disabled\n"
        f"node1# ovn-nbctl add Logical_Switch web ports {UUID.format('wire')}"
    )
    answer = asked(lab, "--no-preview vm1 1.1.1.1")
    assert "wire: is in the switches outside, web" in " ".join([answer["sentence"], *answer["notes"]])
    assert "remove Logical_Switch web ports" in lab.sh("node1", "pyovn problems").out


@pytest.mark.parametrize(("others", "backends"), [(1, "IP:PORT"), (2, "10.0.2.2:80")])
def test_emptied_balancer_gets_the_backends_on_which_several_others_agree(others, backends):
    siblings = [f"lb-add other{number} 10.0.{number}.1:81 10.0.2.2:80" for number in range(1, others + 1)]
    lab = lab_with(
        " -- ".join(
            [*siblings, "lb-add shop 172.16.0.1:81 10.0.2.2:80", "lr-lb-add r1 shop", "clear Load_Balancer shop vips"]
        )
    )
    assert asked(lab, "172.16.0.254 172.16.0.1 tcp/81")["remedy"] == [f"ovn-nbctl lb-add shop 172.16.0.1:81 {backends}"]


def test_floating_ip_in_another_subnet_is_only_advice_while_vms_can_use_it():
    lab = lab_with(FLOATING.replace("16.0.2", "16.1.2"))
    answer = asked(lab, "vm1 172.16.0.2")
    assert (
        not answer["remedy"] and "external_ip=172.16.0.2" in answer["advice"][0] and "172.16.1.2" in answer["closes"][0]
    )
    apply(lab, asked(lab, "--no-preview vm1 172.16.0.2"))
    assert pings(lab, "172.16.0.2")


def test_unknown_answer_has_advice():
    lab = lab_with("comment")
    lab.stop("node2", "ovn-controller")
    lab.wait(20)
    answer = asked(lab, "vm1 vm2")
    assert answer["reached"] and not answer["certain"] and "pyovn doctor" in answer["advice"][0], answer


def test_localnet_port_gets_no_physical_network_that_only_the_hosts_suggest():
    """The switch may have had a VLAN, or its next hop may have been a VM."""
    lab = lab_with("lsp-del outside-physical")
    (fix,) = asked(lab, "vm1 1.1.1.1", "")["remedy"]
    assert "outside-physical NETWORK  # with tag_request for a VLAN; if the next hop is a VM" in fix
    assert "outside-physical NETWORK" in lab.sh("node1", "pyovn problems").out


@pytest.mark.parametrize("other", ["physnet2", "storage"])
def test_lost_mapping_does_not_move_a_switch_to_another_physical_network(other):
    lab = lab_with("\n".join(f"node{number}# {SET}ovn-bridge-mappings={other}:br-ex" for number in (1, 2)))
    for outside in ("", ROUTER):
        (fix,) = asked(lab, "vm1 1.1.1.1", outside)["remedy"]
        assert f"{other}:br-ex,physnet1:BRIDGE" in fix
    assert "network_name=" not in lab.sh("node1", "pyovn problems").out


def test_stated_router_shows_the_physical_network_that_a_port_should_name():
    lab = lab_with("lsp-set-options outside-physical network_name=physnet2")
    apply(lab, asked(lab, "vm1 1.1.1.1", ROUTER))
    assert pings(lab, "1.1.1.1")


def test_free_router_port_does_not_go_to_another_tenant_with_its_subnet():
    lab = lab_with(
        "lsp-del web-r1 -- ls-add twin -- lsp-add twin other -- lsp-set-addresses other '02:00:00:00:09:02 10.0.1.9'"
    )
    answer = asked(lab, "--no-hosts other vm2")
    assert answer["blanks"] == ["SWITCH"] and "another tenant" in answer["remedy"][0]


def test_missing_next_hop_beside_vms_may_be_a_missing_localnet_port():
    lab = lab_with(
        "lsp-del outside-physical -- lsp-add outside other -- lsp-set-addresses other '02:00:00:00:09:02 172.16.0.9'"
    )
    answer = asked(lab, "vm1 1.1.1.1", "")
    assert "switch outside has no port to a physical network" in answer["sentence"] and "localnet" not in " ".join(
        answer["remedy"]
    )


def test_vm_with_a_stated_route_reaches_its_neighbor_without_its_router():
    lab = lab_with("lsp-set-type web-r1 localnet")
    assert (
        pings(lab, "10.0.1.3")
        and asked(lab, "vm1 vm3", GUEST.replace("vm2", "vm1").replace("10.0.2.", "10.0.1."))["reached"]
    )


def test_path_through_a_port_of_two_routers_is_unknown():
    lab = lab_with(
        "lr-add r2\nnode1# ovn-nbctl add Logical_Router r2 ports $(ovn-nbctl get Logical_Router_Port r1-db _uuid)"
    )
    answer = asked(lab, "vm1 vm2")
    assert not (answer["reached"] and answer["certain"]), answer


@pytest.mark.parametrize(("mapped", "words"), [("rackk2", "physnet1:br-ex,rack2:BRIDGE"), ("other", "NETWORK:BRIDGE")])
def test_switch_with_several_segments_gets_no_localnet_port_that_makes_a_loop(mapped, words):
    lab = lab_with(
        "lsp-set-options outside-physical network_name=rack1 -- lsp-add-localnet-port outside second rack2\n"
        f"node1# {SET}ovn-bridge-mappings=physnet1:br-ex,{mapped}:br-ex\n"
        f"node2# ovs-vsctl --may-exist add-br br-ex\nnode2# {SET}ovn-bridge-mappings=physnet1:br-ex,rack1:br-ex"
    )
    (fix,) = asked(lab, "--no-preview vm1 1.1.1.1")["remedy"]
    assert words in fix


def test_sender_with_the_broadcast_address_of_its_router_port_gets_that_row():
    lab = lab_with("set Logical_Router_Port r1-web networks='\"10.0.1.1/30\"'")
    answer = asked(lab, "vm3 vm2")
    assert "broadcast address of the router port r1-web" in answer["sentence"] and answer["row"]["column"] == "networks"


def test_problems_takes_no_address_from_a_vm_because_a_router_port_has_it_too():
    out = lab_with("set Logical_Router_Port r1-web networks='\"10.0.1.3/24\"'").sh("node1", "pyovn problems").out
    assert "lsp-set-addresses vm3 '02:00:00:00:01:03 IP'" in out
