"""`pyovn why --pipeline`, beside the connections of the lab's guests."""

import json

import pytest

from pyovn.diagnostics.engine.twin import connection
from pyovn.schemas import sb
from tests.diagnostics.twin.servers import serving
from tests.diagnostics.why.verdicts import TENANTS, change
from tests.diagnostics.why.vlan_tenants import TUNNELED_AND_VLAN, add_external_port, set_chassis_macs


@pytest.fixture(scope="module")
def tenants():
    lab = serving(TENANTS)
    change(
        lab,
        "lr-nat-add r2 dnat_and_snat 172.16.0.22 10.0.2.2 -- lb-add web 10.9.9.9:8080 10.0.1.3:80 -- ls-lb-add red web",
    )
    change(lab, "acl-add red to-lport 1000 'tcp.dst == 22' reject")
    return lab


def ask(lab, question):
    done = lab.sh("node1", f"pyovn why --pipeline --no-preview --json {question}")
    assert not done.err
    return done.status, json.loads(done.out)


def test_answer_shows_the_hosts_that_the_request_and_the_reply_pass(tenants):
    lines = tenants.must("node1", "pyovn why --pipeline a c tcp/80").splitlines()
    assert lines[0] == "yes: the configuration lets a reach c"
    assert lines[3:6] == [
        "  hosts:   request: a → node1 → node2 → c",
        "           reply: c → node2 → node1 → a",
        "           the connection works",
    ]


@pytest.mark.parametrize(
    ("question", "request_path"),
    [
        ("a 172.16.0.22 tcp/80", "a → node1 → network outside → node2 → b"),
        ("a 10.9.9.9 tcp/8080", "a → node1 → node2 → c"),
        ("c internet udp/53", "c → node2 → node1 → network outside → a machine on outside"),
        ("internet b icmp", "a machine on outside → network outside → node2 → b"),
        ("a 10.0.1.1 icmp", "a → node1 → a"),
    ],
)
def test_pipeline_confirms_a_yes(tenants, question, request_path):
    status, answer = ask(tenants, question)
    assert (status, answer["pipeline"][0], answer["pipeline"][-1]) == (
        0,
        f"request: {request_path}",
        "the connection works",
    )


def test_pipeline_confirms_a_no_and_the_answer_keeps_its_row(tenants):
    status, answer = ask(tenants, "a c tcp/22")
    assert (status, answer["row"]["table"]) == (1, "ACL")
    assert answer["pipeline"] == ["request: a → node1 → node2 (lost)", "the request gets no further than node2"]


def test_connection_that_loses_its_segments_after_the_handshake_does_not_work():
    lab = serving(TENANTS)
    change(lab, "acl-add red to-lport 1000 'tcp.dst == 80 && tcp.flags == 0x000/0x002' drop")
    status, answer = ask(lab, "a c tcp/80")
    assert status != 0 and answer["pipeline"][-1] == "the sender's second packet gets no further than node2"


def test_real_databases_stay_as_they_are(tenants):
    tables = sb.Chassis, sb.PortBinding, sb.MACBinding, sb.HAChassisGroup
    before = [tenants.rows(table) for table in tables]
    assert ask(tenants, "a 172.16.0.22 tcp/80")[0] == 0
    assert [tenants.rows(table) for table in tables] == before


def test_copy_leaves_out_the_other_tenant(tenants, monkeypatch):
    copies = []
    copy = connection.copy_southbound
    monkeypatch.setattr(connection, "copy_southbound", lambda *scope: copies.append(copy(*scope)) or copies[-1])
    assert ask(tenants, "a internet tcp/80")[0] == 0
    names = {table: set(copies[0].tables[table].rows.values()) for table in ("Datapath_Binding", "Port_Binding")}
    assert {row.external_ids["name"] for row in names["Datapath_Binding"]} == {"red", "r1", "outside"}
    assert {row.logical_port for row in names["Port_Binding"]}.isdisjoint({"b", "outside-r2"})
    macs = {row.logical_port: row.mac[0].split()[0] for row in tenants.rows(sb.PortBinding) if row.mac}
    matches = " ".join(row.match for row in copies[0].tables["Logical_Flow"].rows.values())
    assert f"eth.src == {{{macs['r1-outside']}" in matches and f"eth.src == {{{macs['r2-outside']}" not in matches


@pytest.mark.parametrize(
    ("question", "message"),
    [("red blue", "needs two single endpoints"), ("--no-hosts a c", "needs the hosts of a southbound database")],
)
def test_question_that_no_single_connection_answers_is_refused(tenants, question, message):
    done = tenants.sh("node1", f"pyovn why --pipeline {question}")
    assert (done.status, done.out) == (2, "") and message in done.err


def test_answer_says_why_the_pipeline_has_not_run(tenants):
    status, answer = ask(tenants, "internet a tcp/80")
    assert (status, answer["pipeline"]) == (1, ["not run, because the internet has no route to 10.0.1.2"])


@pytest.mark.long
def test_disagreement_makes_the_answer_unknown(monkeypatch):
    """VXLAN cannot carry the key of the port for the gateway. The twin shows that even if no check knows it."""
    lab = serving(TENANTS)
    change(lab, "set NB_Global . options:vxlan_mode=false")
    for host in lab.nodes:
        lab.must(host, "ovs-vsctl set open . external_ids:ovn-encap-type=vxlan")
    lab.wait(1)
    assert (lab.sh("c", "ping -c 2 172.16.0.1").status, ask(lab, "c 172.16.0.1 icmp")[0]) == (0, 0)
    lab.stop("node1", "ovn-northd")
    lab.must("node1", "ovn-sbctl set Port_Binding cr-r1-outside tunnel_key=3000")
    lab.wait(1)
    assert ask(lab, "c 172.16.0.1 icmp")[0] == lab.sh("node1", "echo must c 172.16.0.1 | pyovn check -").status == 1
    monkeypatch.setattr("pyovn.diagnostics.engine.explain.causes.trace.host_faults", lambda question, leg: ())
    status, answer = ask(lab, "c 172.16.0.1 icmp")
    assert (lab.sh("c", "ping -c 2 172.16.0.1").status, status) == (1, 2)
    assert answer["sentence"] == "the logical flows and the hosts' pipeline disagree"
    assert answer["pipeline"][0] == "request: c → node2 → node1 (lost)"


@pytest.mark.long
def test_pipeline_decides_for_an_external_port():
    lab = serving(TUNNELED_AND_VLAN)
    change(
        lab,
        "lsp-add-localnet-port db vlan outside "
        "-- set Logical_Router_Port r1-db options:reside-on-redirect-chassis=true",
    )
    change(lab, "set Logical_Switch_Port vlan tag_request=12")
    set_chassis_macs(lab)
    add_external_port(lab)
    for question in ("xp w3 tcp/80", "d2 xp tcp/80"):
        assert lab.sh("node1", f"pyovn why {question}").status == 0
        assert ask(lab, question)[0] == 0
    change(lab, "acl-add web to-lport 1000 'ip4.src == 10.0.2.88' drop")
    status, answer = ask(lab, "xp w3 tcp/80")
    assert (status, answer["row"]["table"]) == (1, "ACL")


@pytest.mark.long
def test_subport_whose_parent_is_on_an_unconnected_switch():
    lab = serving(TENANTS)
    change(lab, "lsp-add red child b 7 -- lsp-set-addresses child '02:00:00:00:00:77 10.0.1.77'")
    status, answer = ask(lab, "child a tcp/80")
    assert (status, answer["pipeline"][0]) == (0, "request: child → node2 → node1 → a")


@pytest.mark.long
def test_bridge_with_several_networks_is_cabled_to_the_one_in_use():
    lab = serving(TENANTS)
    lab.must("node1", "ovs-vsctl set open . external_ids:ovn-bridge-mappings=another:br-ex,outside:br-ex")
    change(lab, "sync")
    assert ask(lab, "a internet tcp/80")[1]["pipeline"][-1] == "the connection works"


@pytest.mark.long
def test_copy_does_not_hide_a_fault_of_the_hosts():
    lab = serving(TENANTS)
    lab.must("node2", "ovs-vsctl set open . external_ids:ovn-transport-zones=other")
    lab.wait(1)
    status, answer = ask(lab, "a c tcp/80")
    assert (status, answer["pipeline"]) == (1, ["not run, because the copy would lack a fault of the hosts"])


@pytest.mark.long
def test_pipeline_decides_for_an_l2_gateway():
    lab = serving(TENANTS)
    lab.must("outside", "ip addr add 10.0.1.77/24 dev eth0")
    change(lab, "ls-del outside -- lsp-add red gw -- lsp-set-type gw l2gateway -- lsp-set-addresses gw unknown")
    for network, status in (("outside", 0), ("unmapped", 1)):
        change(lab, f"lsp-set-options gw l2gateway-chassis=node2 network_name={network}")
        lab.wait(2)
        assert lab.sh("a", "ping -c 2 10.0.1.77").status == status
        commands = "pyovn why a 10.0.1.77", "pyovn why 10.0.1.77 a", "echo must a 10.0.1.77 | pyovn check -"
        assert [lab.sh("node1", command).status for command in commands] == [status] * 3


@pytest.mark.long
def test_pipeline_decides_for_a_learned_route():
    lab = serving(TENANTS)
    lab.must("outside", "ip addr add 192.0.2.7/32 dev lo")
    change(lab, "lr-route-del r1 -- set Logical_Router r1 options:dynamic-routing=true")
    assert (
        lab.sh("a", "ping -c 2 192.0.2.7").status,
        lab.sh("node1", "pyovn why --no-preview a 192.0.2.7").status,
    ) == (1, 1)
    port = next(row for row in lab.rows(sb.PortBinding) if row.logical_port == "r1-outside")
    lab.must(
        "node1",
        f"ovn-sbctl create Learned_Route datapath={port.datapath} logical_port={port.uuid} ip_prefix=192.0.2.0/24 "
        "nexthop=172.16.0.1",
    )
    change(lab, "sync")
    assert lab.sh("a", "ping -c 2 192.0.2.7").status == 0
    assert "the connection works" in lab.must("node1", "pyovn why a 192.0.2.7")
