"""Tests for `pyovn why` on lab networks."""

from __future__ import annotations

import json

import pytest

from pyovn.diagnostics.engine.explain.answer import answer
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.lab import Network
from pyovn.ovsdb.client.local import Local


@pytest.fixture(scope="module")
def net():
    """vm1 on switch web and vm2 on switch db, on separate hosts, with a router between them."""
    made = Network()
    made.node("node1", "192.168.0.1", central=True)
    made.node("node2", "192.168.0.2")
    made.overlay()
    made.must("node1", "ovn-nbctl lr-add r1")
    for number, switch in ((1, "web"), (2, "db")):
        made.must(
            "node1", f"ovn-nbctl ls-add {switch} -- lrp-add r1 r1-{switch} 02:00:00:00:0{number}:01 10.0.{number}.1/24"
        )
        made.must(
            "node1", f"ovn-nbctl lsp-add-router-port {switch} {switch}-r1 r1-{switch} -- lsp-add {switch} vm{number}"
        )
        made.must("node1", f"ovn-nbctl lsp-set-addresses vm{number} '02:00:00:00:0{number}:02 10.0.{number}.2'")
        made.guest(
            f"node{number}", f"vm{number}", f"02:00:00:00:0{number}:02", f"10.0.{number}.2/24", port=f"vm{number}"
        )
    made.must("node1", "ovn-nbctl --wait=hv sync")
    return made


def test_why_prints_the_path_of_traffic_that_passes(net):
    outcome = net.sh("node1", "pyovn why vm1 vm2 tcp/443")
    assert (outcome.status, outcome.err) == (0, "")
    assert outcome.out.startswith("yes: the configuration lets vm1 reach vm2\n")
    assert "vm1 on node1 → switch web → router r1 → switch db → vm2 on node2" in outcome.out


def test_why_prints_its_verdict_as_json(net):
    result = json.loads(net.must("node1", "pyovn why --json vm1 10.0.2.2"))
    assert result["reached"] and [hop["name"] for hop in result["way"]] == ["vm1", "web", "r1", "db", "vm2"]


def test_why_reads_in_process_databases_without_a_server(net):
    databases = net.nodes["node1"].central
    fetches = [fetch_in(Local(databases.nb)), fetch_in(Local(databases.sb))]
    found = answer(*fetches, "vm1", "vm2")
    assert isinstance(found, Answer) and found.reached and len(found.back) == 5


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("vm1 vm3", "there is no port, VM or address vm3; did you mean vm2 or vm1?"),
        ("vm1 vm2 tcp/0", "'0' is not a port: write a number from 1 to 65535, or a range such as 8000-8080"),
        ("VM1 vm2", "there is no port, VM or address VM1; did you mean vm1 or vm2?"),
        ("vm1 r1", "r1 is a router; name one of its ports: r1-db, r1-web"),
        ("r1-db vm1", "r1-db is a router port, which does not open connections; name a VM"),
        ("vm1 224.0.0.5", "224.0.0.5 is not a unicast address"),
        ("vm1", "a source and a destination are required, for example: pyovn why vm1 vm2 tcp/443"),
    ],
)
def test_unanswerable_question_gets_a_one_line_error(net, words, message):
    outcome = net.sh("node1", f"pyovn why {words}")
    assert (outcome.status, outcome.out, outcome.err) == (2, "", f"pyovn why: {message}\n")


def test_why_accepts_the_name_of_a_load_balancer(net):
    net.must("node1", "ovn-nbctl --wait=hv lb-add shop 10.0.9.9:80 10.0.2.2:80 -- ls-lb-add web shop")
    assert net.must("node1", "pyovn why vm1 shop tcp/80").startswith("yes: the configuration lets vm1 reach 10.0.9.9")

    net.must("node1", "ovn-nbctl --wait=hv lb-add shop 10.0.9.8:80 10.0.2.2:80")
    refusal = net.sh("node1", "pyovn why vm1 shop tcp/80")
    assert refusal.status == 2
    assert "the load balancer shop has several addresses; name one: 10.0.9.8" in refusal.err
    net.must("node1", "ovn-nbctl --wait=hv lb-del shop")


@pytest.mark.parametrize("name", ["db", "dns", "vm2"])
def test_name_of_a_load_balancer_yields_to_other_meanings(net, name):
    before = net.sh("node1", f"pyovn why --no-preview vm1 {name}")
    net.must("node1", f"ovn-nbctl --wait=hv lb-add {name} 10.0.9.9:80 10.0.2.2:80")
    after = net.sh("node1", f"pyovn why --no-preview vm1 {name}")
    net.must("node1", f"ovn-nbctl --wait=hv lb-del {name}")
    assert after.out == before.out != ""
