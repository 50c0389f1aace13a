"""A host's rows and reports count only while the host is alive."""

from __future__ import annotations

import json
from io import StringIO

import pytest

from pyovn.cli.served_database import ServedDatabase
from pyovn.commands.check import WatchedNetwork
from pyovn.diagnostics.model.network.liveness import CHECK_COMMAND
from pyovn.diagnostics.tools.policy.expectations import SAMPLED, check, parse_expectations
from pyovn.lab import load
from pyovn.lab.ovn_tools.node_system import NodeSystem
from pyovn.ovsdb.serving import request, watchers
from tests.diagnostics.reach.networks import servers
from tests.diagnostics.why.ways import through_northd

TOPOLOGY = """
hosts = 3
switch = { red = { subnet = "10.0.0.0/24" } }
vm = { a = { switch = "red", host = "node1" }, b = { switch = "red", host = "node2" }, c = { switch = "red", host = "node2" } }
router = { r1 = { switches = ["red"], outside = "172.16.0.10/24", gateway = "node3" } }
"""  # noqa: E501
NO_SESSION = "has no session with the southbound database"


def network(*, with_bfd=False):
    """With BFD, node1 is a standby gateway, so that it has a session with each other host."""
    net = load(TOPOLOGY)
    if with_bfd:
        net.must(
            "node1",
            "ovn-nbctl --wait=hv lrp-set-gateway-chassis r1-outside node3 20 "
            "-- lrp-set-gateway-chassis r1-outside node1 10",
        )
    net.wait(10)
    return net


@pytest.fixture
def upstream_server(monkeypatch):
    monkeypatch.delitem(request.METHODS, watchers.METHOD)


def why(net, question):
    outcome = net.sh("node1", f"pyovn why {question}")
    return outcome.status, outcome.out


def from_files(net, question):
    for name in ("nb", "sb"):
        net.must("node1", f"ovsdb-client backup unix:/var/run/ovn/ovn{name}_db.sock >{name}.db")
    return why(net, f"--nb=nb.db --sb=sb.db {question}")


@pytest.mark.long
def test_dead_gateway_makes_every_form_of_the_question_unknown_and_the_doctor_names_it():
    net = network()
    assert why(net, "a internet")[0] == 0 and "nothing shows" not in why(net, "a internet")[1]
    net.stop("node3")
    net.wait(60)
    for question in ("a internet", "--packets a internet", "--from red --to internet"):
        status, text = why(net, question)
        assert status == 2 and f"node3 {NO_SESSION}" in text, text
    output = StringIO()
    assert through_northd(net, ["a", "internet"], output) == 2 and f"node3 {NO_SESSION}" in output.getvalue()
    assert net.sh("node1", "echo must a internet | pyovn check -").status == 2
    assert why(net, "a b")[0] == 0
    doctor = net.sh("node1", "pyovn doctor")
    assert doctor.status == 1 and "node3 may be down" in doctor.out, doctor.out
    net.must("node1", "ovn-sbctl set Chassis node3 hostname=rack7")
    assert "pyovn doctor  # on rack7" in net.sh("node1", "pyovn doctor").out
    net.start("node3")
    net.wait(30)
    assert why(net, "a internet")[0] == 0


def test_watched_line_becomes_unclear_when_its_host_loses_its_session():
    net = network()
    (line,) = parse_expectations("", "must a b")
    watched = WatchedNetwork(*servers(net))
    assert (check(watched, line, True).result, watched.follow_sessions()) == ("ok", False)
    net.stop("node2", "ovn-controller")
    net.wait(1)
    assert (watched.follow_sessions(), check(watched, line, True).result) == (True, "unclear")


@pytest.mark.long
@pytest.mark.usefixtures("upstream_server")
def test_watched_line_follows_a_heartbeat():
    net = network()
    (line,) = parse_expectations("", "must a b")
    northbound, southbound = servers(net)
    watched = WatchedNetwork(
        northbound, ServedDatabase(southbound.client, "OVN_Southbound", NodeSystem(net.nodes["node1"]).now)
    )
    net.wait(200)
    assert any(limit.startswith("whether node") for limit in check(watched, line, True).not_examined)
    net.must("node1", CHECK_COMMAND)
    assert watched.follow(0)
    watched.follow_sessions()
    assert check(watched, line, True).not_examined == ()


def test_host_without_its_switch_is_doubted():
    net = network()
    net.stop("node2", "ovs-vswitchd")
    net.wait(10)
    status, text = why(net, "a b")
    assert status == 2 and "ovn-controller on node2 has no connection to ovs-vswitchd" in text, text
    assert "ovs-vswitchd on node2 may be down" in net.sh("node1", "pyovn doctor").out
    net.start("node2", "ovs-vswitchd")
    net.wait(10)
    assert why(net, "a b")[0] == 0


def test_dead_host_off_the_path_is_no_reason_for_doubt():
    net = network(with_bfd=True)
    net.stop("node3")
    net.wait(30)
    assert why(net, "a b")[0] == 0


def test_lost_session_and_a_live_peers_report_give_no_only_where_a_tunnel_is_needed():
    net = network(with_bfd=True)
    net.stop("node2")
    net.wait(60)
    status, text = why(net, "a b")
    assert status == 1 and text.startswith("no: node2 is down or cut off"), text
    assert why(net, "b c")[0] == 2


def test_dead_gateway_gives_no_verdict_while_a_standby_without_its_controller_may_serve():
    net = network(with_bfd=True)
    net.must("b", "ping -c1 172.16.0.1")
    net.stop("node1", "ovn-controller")
    net.stop("node3")
    net.wait(60)
    net.must("b", "ping -c1 172.16.0.1")
    status, text = why(net, "b 172.16.0.1")
    assert status == 2 and "the switch of node1 may have taken over" in text, text


@pytest.mark.long
def test_report_of_a_stopped_controller_does_not_count():
    net = network(with_bfd=True)
    net.stop("node1", "ovs-vswitchd")
    net.wait(15)
    net.stop("node2", "ovn-controller")
    net.start("node1", "ovs-vswitchd")
    net.wait(60)
    assert net.vms["a"].ping(net.vms["b"]).received
    status, text = why(net, "a b")
    assert status == 2 and "BFD is down" not in text, text
    status, text = from_files(net, "a b")
    assert status == 2 and "only one host reports that" in text, text


def test_lasting_report_outweighs_the_new_one_of_a_host_that_has_died():
    net = network(with_bfd=True)
    net.stop("node1", "ovs-vswitchd")
    while "newly" not in net.must("node1", "ovn-sbctl get Chassis_Private node2 external_ids"):
        net.wait(0.5)
    net.stop("node2")
    net.start("node1", "ovs-vswitchd")
    net.wait(60)
    assert why(net, "a b")[0] == from_files(net, "a b")[0] == 1


@pytest.mark.long
@pytest.mark.usefixtures("upstream_server")
def test_yes_stays_where_nothing_shows_liveness_and_the_printed_command_settles_it():
    net = network()
    net.wait(200)
    net.stop("node3")
    line = f"nothing shows that node1, node3 are alive; `{CHECK_COMMAND}` checks that"
    status, text = why(net, "a internet")
    assert status == 0 and line in text, text
    assert json.loads(why(net, "--json a internet")[1])["unchecked"] == line
    assert f"Not examined:\n  {SAMPLED}\n  whether node1, node3 are alive; `" in net.must(
        "node1", "echo must a internet | pyovn check -"
    )
    doctor = net.sh("node1", "pyovn doctor")
    assert doctor.status == 0 and "nothing shows whether these hosts are alive: node2, node3" in doctor.out, doctor.out
    net.sh("node1", CHECK_COMMAND)
    assert why(net, "a internet")[0] == 2
    status, text = why(net, "a b")
    assert status == 0 and "nothing shows" not in text, text


@pytest.mark.long
@pytest.mark.usefixtures("upstream_server")
def test_report_of_a_third_host_doubts_a_host_without_any_session_data():
    net = network(with_bfd=True)
    net.wait(200)
    net.stop("node2")
    net.wait(30)
    status, text = why(net, "b c")
    assert status == 2 and "another host reports that BFD to node2 is down" in text, text


def test_host_that_copies_all_rows_as_a_relay_does_is_not_taken_for_dead():
    net = network()
    net.must("node2", "ovs-vsctl set Open_vSwitch . external_ids:ovn-monitor-all=true")
    net.wait(200)
    status, text = why(net, "a b")
    assert status == 0 and "nothing shows that node2 is alive" in text, text
