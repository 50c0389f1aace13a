"""Tests the map's reachability answers, with and without a southbound database."""

import json
from queue import Queue
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from pyovn.cli.client import Target, Unreachable
from pyovn.cli.copies import without_flows
from pyovn.diagnostics.model.database.scratch import scratch
from pyovn.diagnostics.tools.map.view import View
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.programs import map_server as program
from pyovn.schemas import nb, sb
from tests.diagnostics.why.small_network import in_lab

SERVERS = [Target(f"unix:{name}", module.SCHEMA, must_be_current=True) for name, module in (("nb", nb), ("sb", sb))]


def test_network_is_compiled_again_only_after_a_change(monkeypatch):
    monkeypatch.setattr(program, "Preview", compile_network := Mock(wraps=program.Preview))
    store = scratch(nb)
    answers = Queue()
    rows = [{"name": f"vm{number}", "addresses": f"02:00:00:00:00:0{number} 10.0.0.{number}"} for number in (1, 2)]
    ports = [{"op": "insert", "table": "Logical_Switch_Port", "uuid-name": row["name"], "row": row} for row in rows]
    switch = {"name": "web", "ports": ["set", [["named-uuid", row["name"]] for row in rows]]}
    transact_json(store.database, [*ports, {"op": "insert", "table": "Logical_Switch", "row": switch}])
    questions = program.Questions(SimpleNamespace(post=lambda call: call()), View(store, None))

    def reaches():
        questions.ask("vm1", "vm2", "icmp", answers.put)
        return json.loads(answers.get(timeout=60))["reached"]

    assert (reaches(), reaches(), compile_network.call_count) == (True, True, 1)
    transact_json(
        store.database, [{"op": "update", "table": "Logical_Switch_Port", "where": [], "row": {"enabled": False}}]
    )
    # Ask twice: the first answer tries its remedy on a copy of the databases, which must not affect the second answer.
    assert (reaches(), reaches()) == (False, False)


@pytest.mark.long
def test_fix_is_tested_with_the_state_of_the_hosts(monkeypatch):
    lab = in_lab()
    answers = Queue()
    lab.must("node1", "ovn-nbctl --wait=hv acl-add db to-lport 1 ip drop")
    server = lab.nodes["node1"].central.databases
    stores = [scratch(module, without_flows(server.connect("map"), module)) for module in (nb, sb)]
    monkeypatch.setattr(program, "connect", lambda target: server.connect("map"))
    monkeypatch.setattr(
        program, "ThreadPoolExecutor", lambda count: SimpleNamespace(submit=lambda work, *arguments: work(*arguments))
    )
    questions = program.Questions(SimpleNamespace(post=lambda call: call()), View(*stores), SERVERS)
    questions.ask_briefly("vm1", "vm2", "icmp", answers.put)
    brief = json.loads(answers.get(timeout=60))
    assert (brief["reached"], brief["effect"], brief["testable"]) == (False, "", True)
    questions.ask("vm1", "vm2", "icmp", answers.put)
    assert b"the traffic passes in a test copy" in answers.get(timeout=60)


def test_question_is_refused_by_a_server_that_is_cut_off_from_its_cluster(monkeypatch):
    def connect(target):
        raise Unreachable(target.remotes, "cut off" if target.must_be_current else "old data would be accepted")

    answers = Queue()
    monkeypatch.setattr(program, "connect", connect)
    view = View(scratch(nb), scratch(sb))
    program.Questions(SimpleNamespace(post=lambda call: call()), view, SERVERS).ask("vm1", "vm2", "icmp", answers.put)
    assert b"cut off" in answers.get(timeout=60)
