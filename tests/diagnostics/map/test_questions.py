"""Tests the map's reachability answers when it has no southbound database and compiles the network itself."""

import json
from queue import Queue
from types import SimpleNamespace
from unittest.mock import Mock

from pyovn.cli.copies import scratch
from pyovn.diagnostics.map.view import View
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.programs.subcommands import map as program
from pyovn.schemas import nb


def test_network_is_compiled_again_only_after_a_change(monkeypatch):
    monkeypatch.setattr(program, "Preview", compile_network := Mock(wraps=program.Preview))
    store, answers = scratch(nb), Queue()
    rows = [{"name": f"vm{number}", "addresses": f"02:00:00:00:00:0{number} 10.0.0.{number}"} for number in (1, 2)]
    ports = [{"op": "insert", "table": "Logical_Switch_Port", "uuid-name": row["name"], "row": row} for row in rows]
    switch = {"name": "web", "ports": ["set", [["named-uuid", row["name"]] for row in rows]]}
    transact_json(store.database, [*ports, {"op": "insert", "table": "Logical_Switch", "row": switch}])
    questions = program.Questions(SimpleNamespace(post=lambda call: call()), View(store, None), (), {})

    def reaches():
        questions.ask("vm1", "vm2", "icmp", answers.put)
        return json.loads(answers.get(timeout=60))["reached"]

    assert (reaches(), reaches(), compile_network.call_count) == (True, True, 1)
    transact_json(store.database, [{"op": "update", "table": "Logical_Switch_Port", "where": [], "row": {"enabled": False}}])
    # Ask twice: the first answer tries its remedy on a copy of the databases, which must not affect the second answer.
    assert (reaches(), reaches()) == (False, False)
