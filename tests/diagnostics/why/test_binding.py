"""`why`, `problems` and `doctor` name the first condition for binding a port that fails."""

import json

import pytest

from tests.diagnostics.probe.cloud import build, nb

EXTERNAL = (
    "lsp-add vlan bm -- lsp-set-type bm external -- lsp-set-addresses bm '02:00:00:00:aa:aa 172.16.1.50' "
    "-- lrp-add r1 r1-vlan 02:00:00:00:bb:bb 172.16.1.254/24 -- lsp-add-router-port vlan vlan-r1 r1-vlan"
)
GROUP = "-- --id=@g create HA_Chassis_Group name=metal -- set Logical_Switch_Port bm ha_chassis_group=@g"
SPARE = (
    "lsp-add web spare -- lsp-set-addresses spare '02:00:00:00:aa:aa 10.0.1.50' "
    "-- lr-nat-add r1 dnat_and_snat 172.16.0.50 10.0.1.50"
)


@pytest.fixture
def net():
    return build()


def why(net, question):
    return json.loads(net.sh("n1", f"pyovn why --json --no-preview {question}").out)


def problems(net):
    return net.sh("n1", "pyovn problems").out


def test_all_tools_name_an_unfinished_migration_and_its_fix_works(net):
    nb(net, "lsp-set-options vm2 requested-chassis=n1,n2 activation-strategy=rarp")
    net.wait(1)
    answer = why(net, "vm1 vm2 icmp")
    for text in (answer["sentence"], problems(net), net.sh("n2", "pyovn doctor").out):
        assert "is in an unfinished migration: its interface is on n2" in text and "iface-id" not in text, text
    net.must("n1", *answer["remedy"])
    net.sync()
    net.must("vm1", "ping -c 1 10.0.2.2")


def test_no_tool_advises_an_iface_id_for_a_port_that_requests_another_host(net):
    nb(net, "lsp-set-options vm2 requested-chassis=n1")
    net.wait(1)
    for text in (why(net, "vm1 vm2 icmp")["sentence"], problems(net), net.sh("n2", "pyovn doctor").out):
        assert "may only be on host n1, but its interface is on" in text and "iface-id=" not in text, text


@pytest.mark.parametrize(
    ("group", "condition"),
    [("", "is an external port without an HA chassis group"), (GROUP, "its HA chassis group metal has no member")],
)
def test_external_port_needs_a_group_with_a_member(net, group, condition):
    nb(net, f"{EXTERNAL} {group}")
    answer = why(net, "bm vm1 icmp")
    assert condition in answer["sentence"] and answer["row"]["column"] == "ha_chassis_group"
    assert condition in problems(net)


def test_answer_for_a_packet_that_misses_an_external_port_names_its_missing_group(net):
    nb(net, "lsp-add web bm -- lsp-set-type bm external -- lsp-set-addresses bm '02:00:00:00:aa:aa 10.0.1.50'")
    answer = why(net, "--no-history vm1 bm icmp")
    assert "bm is an external port without an HA chassis group" in answer["sentence"]
    assert answer["row"]["column"] == "ha_chassis_group"


def test_external_port_without_a_host_still_reaches_its_neighbors(net):
    nb(net, f"{EXTERNAL} {GROUP}")
    assert why(net, "bm p1 icmp")["reached"]


def test_port_of_a_floating_ip_may_only_reserve_its_address(net):
    nb(net, SPARE)
    for text in (net.sh("n1", "pyovn why internet 172.16.0.50 icmp").out, problems(net)):
        assert "it must be a virtual port" in text and "only if spare has a VM of its own" in text, text


def test_port_whose_address_another_vm_may_use_gets_no_advice_for_an_interface(net):
    nb(net, f"{SPARE} -- lsp-set-port-security vm1 '{net.device('vm1').mac} 10.0.1.2 10.0.1.50'")
    for text in (net.sh("n1", "pyovn why --no-preview internet 172.16.0.50 icmp").out, problems(net)):
        assert "type=virtual" in text and "iface-id" not in text, text


def leave_interface(net, host, port, *settings):
    """Add an interface for a port on a host on which its VM does not run."""
    ids = " ".join(f"external_ids:{setting}" for setting in (f"iface-id={port}", *settings))
    net.must(host, f"ovs-vsctl add-port br-int stale -- set Interface stale type=internal {ids}")
    net.wait(1)


def test_similar_hostname_is_no_cause_if_the_interface_is_on_another_host(net):
    nb(net, "lsp-set-options vm2 requested-chassis=n1.example.org")
    net.wait(1)
    for text in (why(net, "vm1 vm2 icmp")["sentence"], net.sh("n2", "pyovn doctor").out):
        assert "its interface is on n2" in text and "calls itself" not in text, text


def test_moving_a_port_from_an_unknown_host_to_an_interface_is_a_guess(net):
    nb(net, "lsp-set-options vm2 requested-chassis=n9")
    leave_interface(net, "n1", "vm2")
    assert why(net, "vm1 vm2 icmp")["guesses"]


def test_doctor_keeps_the_port_of_a_stopped_controller_away_from_a_stale_interface(net):
    nb(net, "lsp-set-options vm2 requested-chassis=n2")
    leave_interface(net, "n1", "vm2")
    net.must("n2", "ovn-ctl stop_controller")
    net.wait(1)
    text = net.sh("n1", "pyovn doctor").out
    assert "start_controller" in text and "requested-chassis=n1" not in text, text


def test_doctor_does_not_give_a_stale_interface_the_version_of_a_bound_port(net):
    net.must("n2", "ovs-vsctl set Interface vm2 external_ids:iface-id-ver=new")
    nb(net, "lsp-set-options vm2 iface-id-ver=new")
    leave_interface(net, "n1", "vm2", "iface-id-ver=old")
    text = net.sh("n1", "pyovn doctor").out
    assert "vm2 is bound to another host" in text and "iface-id-ver=new" not in text, text


@pytest.mark.xfail(strict=True, reason="the source's interface may as well be left over, so the migration is named")
def test_wrong_version_on_the_source_of_a_migration_is_named(net):
    nb(net, "lsp-set-options vm1 requested-chassis=n1,n2 activation-strategy=rarp iface-id-ver=new")
    leave_interface(net, "n2", "vm1", "iface-id-ver=new")
    assert "iface-id-ver" in why(net, "vm1 vm2 icmp")["sentence"]


@pytest.mark.xfail(strict=True, reason="the procedure has no conditions for the rare type l2gateway")
def test_l2_gateway_on_an_unknown_host_is_named(net):
    nb(net, "lsp-add web gw -- lsp-set-type gw l2gateway -- lsp-set-options gw network_name=x l2gateway-chassis=n9")
    assert "n9" in problems(net)
