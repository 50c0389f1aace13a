"""The databases show that no host has claimed a port, but not why.

The tools say only that, and name the hosts that may be the cause.
"""

import json

import pytest

from pyovn.lab import Network

REMOTES = "--nb=tcp:192.168.0.1:6641 --sb=tcp:192.168.0.1:6642"
CUT_OFF = "ovs-vsctl set open . external_ids:ovn-remote=tcp:192.168.0.1:6652"


@pytest.fixture
def net():
    net = Network()
    for number in (1, 2):
        net.node(f"n{number}", f"192.168.0.{number}", central=number == 1)
    net.overlay()
    net.switch("a", "10.0.1.0/24")
    net.vm("vm1", "a", host="n1")
    net.vm("vm2", "a", host="n2")
    return net


def start_new_vm(net):
    net.must("n1", "ovn-nbctl lsp-add a new -- lsp-set-addresses new '02:00:00:00:cc:01 10.0.1.9'")
    net.guest("n2", "new", "02:00:00:00:cc:01", "10.0.1.9/24", port="new")
    net.wait(20)


def why(net, host, words):
    return json.loads(net.sh(host, f"pyovn why --json {words}").out)


def test_host_that_is_cut_off_is_named_with_the_command_to_run_there(net):
    net.must("n2", CUT_OFF)
    start_new_vm(net)
    answer = why(net, "n1", "vm1 new")
    assert "none has claimed it, and n2 has no session with the southbound database" in answer["sentence"]
    assert answer["remedy"] == ["pyovn doctor  # on n2"]
    problem, fix = net.must("n1", "pyovn problems").splitlines()
    assert "n2 has no session with the southbound database" in problem and fix.strip() == "pyovn doctor  # on n2"


def test_host_that_is_behind_is_named_unless_the_port_requests_another(net):
    net.must("n2", "ovn-appctl -t ovn-controller debug/pause")
    start_new_vm(net)
    net.sh("n1", "ovn-nbctl --wait=hv --timeout=2 sync")
    assert "n2 has not applied the latest changes" in why(net, "n1", "vm1 new")["sentence"]
    assert "n2 has not applied the latest changes" in net.must("n1", "pyovn problems")
    net.must("n1", "ovn-nbctl --wait=sb lsp-set-options new requested-chassis=n1")
    net.wait(1)
    sentence = why(net, "n1", "vm1 new")["sentence"]
    assert "its requested-chassis n1 has not claimed it" in sentence and "n2" not in sentence


def test_problems_points_to_ovn_northd_for_a_port_that_it_has_not_compiled(net):
    net.stop("n1", "ovn-northd")
    start_new_vm(net)
    text = net.must("n1", "pyovn problems")
    assert "is ovn-northd running?" in text and "interface" not in text.lower()


def test_missing_setting_comes_before_its_consequences(net):
    net.must("n1", "ovn-nbctl set-connection ptcp:6641")
    net.must("n2", "ovn-appctl -t ovn-controller exit; ovs-vsctl remove open . external_ids ovn-encap-ip")
    net.wait(2)
    net.sh("n2", "ovn-ctl start_controller")
    net.wait(20)
    assert net.sh("n2", "pyovn doctor").out.startswith("fault: no tunnel endpoint is set\n")
    answer = why(net, "n2", f"{REMOTES} vm1 vm2")
    assert answer["sentence"].startswith("on n2, no tunnel endpoint is set")
    net.must("n2", answer["remedy"][0])
    net.wait(20)
    net.must("vm1", "ping -c 1 10.0.1.3")


def test_binding_that_flaps_is_unknown_until_one_interface_is_deleted(net):
    net.guest("n1", "other", "02:00:00:00:cc:07", "10.0.1.77/24", port="vm2")
    for _ in range(4):
        net.wait(3)
        done = net.sh("n1", "pyovn why vm1 vm2")
        assert done.status == 2 and "which take it from each other" in done.out, done.out
    device = net.must("n1", "ovs-vsctl --bare --columns=name find Interface external_ids:iface-id=vm2").strip()
    net.must("n1", f"ovs-vsctl del-port {device}")
    net.wait(30)
    assert net.sh("n1", "pyovn why vm1 vm2").status == 0
