"""A database server driven directly, without sockets: replies that match upstream's, the order of messages, and
misbehaving clients.
"""

from __future__ import annotations

from random import Random
from typing import Any

import pytest

from pyovn.core.machine import Closed, Progress, Reading, Slow
from pyovn.ovsdb.data.difference import difference
from pyovn.ovsdb.protocol.jsonrpc import Reply, Request, encode, encode_json, messages
from pyovn.ovsdb.serving import monitor
from pyovn.ovsdb.serving.scheduler import MAX_OUTPUT_BYTES, REQUESTS_A_TURN
from tests.ovsdb.wires import Client, deliver, empty_database, new_server

NB = "OVN_Northbound"
ZERO = "00000000-0000-0000-0000-000000000000"
INSERT = {"op": "insert", "table": "Logical_Switch", "row": {"name": "a"}}
MAX_COMMITS = 100


@pytest.fixture(autouse=True)
def short_history(monkeypatch):
    monkeypatch.setattr("pyovn.ovsdb.engine.history.MAX_COMMITS", MAX_COMMITS)


def client(**how: Any) -> Client:
    return Client(new_server(empty_database()), 1, **how)


def refusal(tag: str, details: str, syntax: str | None = None) -> dict[str, str]:
    return {"error": tag, "details": details} | ({} if syntax is None else {"syntax": syntax})


# (method, parameters, the reply of upstream's ovsdb-server)
ANSWERS: list[tuple[str, list[Any], Any]] = [
    ("list_dbs", [], [NB, "_Server"]),
    ("echo", ["a", 1], ["a", 1]),
    ("nope", [], "unknown method"),
    ("cancel", [99], "unknown method"),
    ("get_schema", ["x"], refusal("unknown database", "get_schema request specifies unknown database x", '["x"]')),
    ("get_schema", [], refusal("syntax error", "get_schema request params must begin with <db-name>", "[]")),
    ("transact", [1], refusal("syntax error", "transact request params must begin with <db-name>", "[1]")),
    ("transact", ["x", {}], refusal("unknown database", "transact request specifies unknown database x", '["x",{}]')),
    ("transact", [NB], []),
    (
        "transact",
        [NB, {"op": "foo"}],
        [refusal("syntax error", 'Parsing ovsdb operation 1 of 1 failed: No operation "foo"', '{"op":"foo"}')],
    ),
    ("set_db_change_aware", [True], {}),
    ("set_db_change_aware", [], refusal("syntax error", "set_db_change_aware: true or false parameter expected", "[]")),
    ("lock", ["l"], {"locked": True}),
    ("lock", ["1l"], refusal("syntax error", "lock request params must be <id>", '["1l"]')),
    ("unlock", ["l"], refusal("syntax error", 'unlock: "unlock" without "lock" or "steal"', '["l"]')),
    (
        "monitor",
        ["x", 1, {}],
        refusal("unknown database", "monitor request specifies unknown database x", '["x",1,{}]'),
    ),
    ("monitor", [NB, 1, {}], {}),
    ("monitor", [NB], refusal("syntax error", "invalid parameters", '["OVN_Northbound"]')),
    ("monitor", [NB, 1, {"Nope": {}}], refusal("syntax error", "no table named Nope")),
    ("monitor", [NB, 1, {"ACL": {"columns": ["x"]}}], refusal("syntax error", "x is not a valid column name", '["x"]')),
    (
        "monitor",
        [NB, 1, {"ACL": {"columns": ["name", "name"]}}],
        refusal("syntax error", "column name mentioned more than once", '["name","name"]'),
    ),
    (
        "monitor",
        [NB, 1, {"ACL": {"bogus": 1}}],
        refusal(
            "syntax error", "Parsing table ACL failed: Member 'bogus' is present but not allowed here.", '{"bogus":1}'
        ),
    ),
    ("monitor", [NB, 1, {"ACL": 5}], refusal("syntax error", "Parsing table ACL failed: Object expected.")),
    ("monitor_cond", [NB, 1, {"ACL": {"where": ["x"]}}], refusal("syntax error", "Parse error in condition.", '"x"')),
    (
        "monitor_cond",
        [NB, 1, {"ACL": {"select": {"initial": 3}}}],
        refusal(
            "syntax error", "Parsing table ACL select failed: Type mismatch for member 'initial'.", '{"initial":3}'
        ),
    ),
    ("monitor_cond_since", [NB, 1, {}, "zz"], refusal("syntax error", "last-txn-id must be UUID format.", '"zz"')),
    ("monitor_cond_since", [NB, 1, {}, ZERO], [False, ZERO, {}]),
    ("monitor_cond_change", ["m", "n", {}], refusal("syntax error", "unknown monitor session", '"m"')),
    ("monitor_cancel", ["m"], "unknown monitor"),
    (
        "transact",
        ["_Server", {"op": "delete", "table": "Database", "where": []}],
        [refusal("not allowed", "delete operation not allowed when database server is in read only mode")],
    ),
    (
        "transact",
        [
            "_Server",
            {"op": "select", "table": "Database", "where": [["name", "==", NB]], "columns": ["model", "leader"]},
        ],
        [{"rows": [{"model": "standalone", "leader": True}]}],
    ),
]


@pytest.mark.parametrize(
    ("method", "params", "answer"), ANSWERS, ids=[f"{method}-{n}" for n, (method, _, _) in enumerate(ANSWERS)]
)
def test_json_rpc_requests_get_the_expected_replies(method: str, params: list[Any], answer: Any) -> None:
    assert client().call(method, *params) == answer


def test_duplicate_monitor_id_is_refused() -> None:
    session = client()
    session.call("monitor", NB, ["a", 1], {})
    assert session.call("monitor_cond", NB, ["a", 1], {}) == refusal("syntax error", "duplicate monitor ID", '["a",1]')


def test_updates_of_every_monitor_version_come_before_the_transaction_reply() -> None:
    session = client()
    columns = {"Logical_Switch": {"columns": ["name", "ports"]}}
    session.call("monitor", NB, "one", columns)
    session.call("monitor_cond", NB, "two", columns)
    session.call("monitor_cond_since", NB, "three", columns, ZERO)
    session.send(Request("transact", [NB, INSERT], 9))
    deliver(session.server, session)
    assert isinstance(session.heard[-1], Reply)
    uuid = session.heard[-1].result[0]["uuid"][1]
    updates = {params[0]: (method, params[-1]["Logical_Switch"][uuid]) for method, params in session.updates()}
    assert updates == {
        "one": ("update", {"new": {"name": "a", "ports": ["set", []]}}),
        "two": ("update2", {"insert": {"name": "a"}}),
        "three": ("update3", {"insert": {"name": "a"}}),
    }


CHANGES: list[tuple[dict[str, Any], Any, Any]] = [
    ({"op": "update", "row": {"external_ids": ["map", [["k", "v"]]]}}, None, None),
    (
        {"op": "update", "row": {"name": "b"}},
        {"old": {"name": "a"}, "new": {"name": "b", "other_config": ["map", [["x", "1"]]]}},
        {"modify": {"name": "b"}},
    ),
    (
        {"op": "update", "row": {"other_config": ["map", [["x", "2"], ["y", "1"]]]}},
        {
            "old": {"other_config": ["map", [["x", "1"]]]},
            "new": {"name": "a", "other_config": ["map", [["x", "2"], ["y", "1"]]]},
        },
        {"modify": {"other_config": ["map", [["x", "2"], ["y", "1"]]]}},
    ),
    (
        {"op": "mutate", "mutations": [["other_config", "delete", ["set", ["x"]]]]},
        {"old": {"other_config": ["map", [["x", "1"]]]}, "new": {"name": "a", "other_config": ["map", []]}},
        {"modify": {"other_config": ["map", [["x", "1"]]]}},
    ),
    ({"op": "delete"}, {"old": {"name": "a", "other_config": ["map", [["x", "1"]]]}}, {"delete": None}),
]


@pytest.mark.parametrize(("change", "old_form", "new_form"), CHANGES)
def test_update_and_update2_encode_each_kind_of_change(change: dict[str, Any], old_form: Any, new_form: Any) -> None:
    session = client()
    row = {"name": "a", "other_config": ["map", [["x", "1"]]]}
    (inserted,) = session.call("transact", NB, {"op": "insert", "table": "Logical_Switch", "row": row})
    columns = {"Logical_Switch": {"columns": ["name", "other_config"]}}
    session.call("monitor", NB, "old", columns)
    session.call("monitor_cond", NB, "new", columns)
    session.call("transact", NB, {"table": "Logical_Switch", "where": [], **change})
    updates = {params[0]: params[1]["Logical_Switch"][inserted["uuid"][1]] for _, params in session.updates()}
    assert (updates.get("old"), updates.get("new")) == (old_form, new_form)


def test_row_that_starts_or_stops_matching_a_monitor_condition_is_sent_as_insert_or_delete() -> None:
    session = client()
    session.call("transact", NB, INSERT)
    session.call("monitor_cond", NB, "m", {"Logical_Switch": {"columns": ["name"], "where": [["name", "==", "b"]]}})
    for name, expected in (("b", {"insert": {"name": "b"}}), ("c", {"delete": None})):
        session.call("transact", NB, {"op": "update", "table": "Logical_Switch", "where": [], "row": {"name": name}})
        ((_, (_, updates)),) = session.updates()
        assert list(updates["Logical_Switch"].values()) == [expected]


def test_condition_change_sends_the_difference_under_the_new_id() -> None:
    session = client()
    session.call("transact", NB, INSERT, {**INSERT, "row": {"name": "b"}})
    session.call("monitor_cond", NB, "m", {"Logical_Switch": {"columns": ["name"], "where": [["name", "==", "a"]]}})
    assert session.call("monitor_cond_change", "m", "n", {"Logical_Switch": {"where": [["name", "==", "b"]]}}) == {}
    ((_, (ident, updates)),) = session.updates()
    assert ident == "n"
    assert sorted(updates["Logical_Switch"].values(), key=str) == [{"delete": None}, {"insert": {"name": "b"}}]
    assert session.call("monitor_cancel", "m") == "unknown monitor"
    assert session.call("monitor_cancel", "n") == {}


def test_equal_monitor_requests_share_one_view() -> None:
    server = new_server(empty_database())
    sessions = [Client(server, port) for port in range(5)]
    for session in sessions:
        session.call("monitor_cond", NB, f"m{session.port}", {"Logical_Switch": {"columns": ["name"]}})
    assert len(server.views) == 1
    for session in sessions:
        server.receive(session.port, Closed(""), 0.0)
    assert not server.views


NAMES = {"Logical_Switch": {"columns": ["name"]}}


def test_monitor_cond_since_sends_only_later_changes() -> None:
    session = Client(new_server(empty_database(), remembers=True), 1)
    session.call("transact", NB, INSERT)
    _, last, _ = session.call("monitor_cond_since", NB, "m", NAMES, ZERO)
    session.call("transact", NB, {**INSERT, "row": {"name": "b"}})
    found, _, missed = session.call("monitor_cond_since", NB, "n", NAMES, last)
    assert found and list(missed["Logical_Switch"].values()) == [{"insert": {"name": "b"}}]


def test_standalone_server_resends_everything_without_keep_history() -> None:
    session = client()
    session.call("transact", NB, INSERT)
    assert session.call("monitor_cond_since", NB, "m", NAMES, ZERO)[:2] == [False, ZERO]
    session.call("transact", NB, {**INSERT, "row": {"name": "b"}})
    ((method, (_, transaction_id, _)),) = session.updates()
    assert (method, transaction_id) == ("update3", ZERO)
    session.call("monitor_cond_change", "m", "m", {"Logical_Switch": [{"where": [["name", "==", "a"]]}]})
    assert [transaction_id for _, (_, transaction_id, _) in session.updates()] == [ZERO]
    last = session.server.databases[NB].database.last_transaction_id
    for known in (ZERO, last):
        found, transaction_id, rows = session.call("monitor_cond_since", NB, known, NAMES, known)
        assert (found, transaction_id, len(rows["Logical_Switch"])) == (False, ZERO, 2)


def test_history_is_dropped_when_no_client_needs_it() -> None:
    server = new_server(empty_database())
    history = server.databases[NB].history
    writer = Client(server, 1)
    slow = Client(server, 2)
    slow.call("monitor_cond", NB, "m", NAMES)
    for lags, kept in ((True, 1), (True, 2), (False, 0), (False, 0)):
        server.receive(2, Slow(lags), 0.0)
        writer.call("transact", NB, INSERT)
        assert len(history.commits) == kept


def test_wait_is_answered_when_it_is_satisfied_or_times_out() -> None:
    session = client()
    other = Client(session.server, 2)
    wait = {
        "op": "wait",
        "table": "Logical_Switch",
        "where": [],
        "columns": ["name"],
        "until": "==",
        "rows": [{"name": "a"}],
    }
    session.send(Request("transact", [NB, {**wait, "timeout": 1000}], 1))
    session.send(Request("transact", [NB, {**wait, "timeout": 9000}], 2))
    deliver(session.server, session)
    assert session.heard == []
    assert 1.0 <= session.server.due() < 1.1
    session.server.tick(1.1)
    deliver(session.server, session)
    (late,) = session.heard
    assert isinstance(late, Reply) and (late.id, late.result[0]["error"]) == (1, "timed out")
    other.send(Request("transact", [NB, INSERT], 3))
    deliver(session.server, session, other)
    assert session.heard[-1] == Reply(2, [{}])


def test_waiting_transaction_can_be_canceled() -> None:
    session = client()
    wait = {"op": "wait", "table": "ACL", "where": [], "columns": ["name"], "until": "!=", "rows": []}
    session.send(Request("transact", [NB, wait], 5))
    session.send(b'{"id":null,"method":"cancel","params":[5]}')
    deliver(session.server, session)
    assert session.heard == [Reply(5, None, "canceled")]


def test_lock_goes_to_the_next_waiter_on_unlock_or_disconnect_and_can_be_stolen() -> None:
    server = new_server(empty_database())
    a, b, c = everyone = [Client(server, port) for port in (1, 2, 3)]

    def notifications(session: Client, method: str) -> list[list[str]]:
        """Send a lock request. Returns the notifications that each of the three clients receives."""
        session.send(Request(method, ["x"], 1))
        deliver(server, *everyone)
        return [[method for method, _ in each.updates()] for each in everyone]

    assert notifications(a, "lock") == notifications(b, "lock") == [[], [], []]
    assert notifications(c, "steal") == [["stolen"], [], []]
    assert notifications(c, "unlock") == [["locked"], [], []]
    assert notifications(a, "unlock") == [[], ["locked"], []]
    notifications(c, "lock")
    server.receive(2, Closed(""), 0.0)
    deliver(server, *everyone)
    assert c.updates() == [("locked", ["x"])]


def test_removing_a_database_cancels_monitors_and_disconnects_clients_that_are_not_change_aware() -> None:
    server = new_server(empty_database())
    aware = Client(server, 1)
    unaware = Client(server, 2)
    aware.call("set_db_change_aware", True)
    aware.call("monitor", NB, "m", {})
    server.remove_database(NB)
    deliver(server, aware, unaware)
    assert aware.updates() == [("monitor_canceled", ["m"])]
    assert (aware.closed, unaware.closed is not None) == (None, True)
    assert aware.call("list_dbs") == ["_Server"]


@pytest.mark.parametrize("peer", ["unix#1", "tcp:127.0.0.1:9"])
def test_idle_tcp_clients_are_disconnected_but_unix_socket_clients_are_not(peer: str) -> None:
    session = client(peer=peer)
    for now in (4.9, 5.1, 9.9, 10.2):
        session.server.tick(now)
    deliver(session.server, session)
    assert (session.closed is not None) == peer.startswith("tcp")


def test_probe_reply_keeps_the_session_open() -> None:
    session = client(peer="tcp:127.0.0.1:9")
    for now in range(1, 40):
        session.server.tick(now)
        deliver(session.server, session)
        for message in session.heard:
            if isinstance(message, Request):
                session.server.receive(1, encode(Reply(message.id, [])), float(now))
        session.heard.clear()
    assert session.closed is None


def test_client_that_keeps_reading_is_not_probed():
    session = client(peer="tcp:127.0.0.1:9")
    for now in range(1, 40):
        session.server.receive(1, Progress(), float(now))
        session.server.tick(now)
    deliver(session.server, session)
    assert (session.closed, session.heard) == (None, [])


@pytest.mark.parametrize("ticks", [(30, 34.9), (5, 30, 34.9)], ids=["before the probe", "after the probe"])
def test_stalled_server_gives_clients_a_full_interval_to_answer_its_probe(ticks):
    session = client(peer="tcp:127.0.0.1:9")
    for now in ticks:
        session.server.tick(now)
        deliver(session.server, session)
    assert session.closed is None
    session.server.tick(35)
    deliver(session.server, session)
    assert session.closed == "no response to inactivity probe after 5 seconds"


def test_removing_a_database_disconnects_only_clients_that_are_not_change_aware():
    server = new_server(empty_database())
    plain = Client(server, 1)
    aware = Client(server, 2)
    aware.call("set_db_change_aware", True)
    plain.call("monitor", NB, "m", NAMES)
    plain.send(
        Request(
            "transact", [NB, {"op": "wait", "table": "ACL", "where": [], "until": "!=", "rows": [], "timeout": 1}], 5
        )
    )
    server.remove_database(NB)
    server.tick(1.0)
    deliver(server, plain, aware)
    assert plain.closed is not None and aware.call("list_dbs") == ["_Server"]


@pytest.mark.parametrize("broken", ["update", "retry"])
def test_exception_while_serving_another_clients_commit_ends_only_the_affected_session(broken, monkeypatch, caplog):
    server = new_server(empty_database())
    writer = Client(server, 1)
    victim = Client(server, 2)
    if broken == "update":
        victim.call("monitor", NB, "m", NAMES)
        monkeypatch.setattr("pyovn.ovsdb.serving.monitor.View.parts", lambda *_: 1 / 0)
    else:
        victim.send(
            Request("transact", [NB, {"op": "wait", "table": "ACL", "where": [], "until": "!=", "rows": []}], 5)
        )
        (parked,) = server.sessions[2].parked
        server.sessions[2].parked[0] = parked._replace(operations=None)
    writer.send(Request("transact", [NB, INSERT], 1))
    deliver(server, writer, victim)
    assert (victim.closed, writer.closed, len(writer.heard)) == ("internal error", None, 1)
    assert "unix#1: internal error" in caplog.text


def test_inactivity_probe_is_sent_at_its_deadline_despite_float_rounding() -> None:
    server = client(peer="tcp:127.0.0.1:9").server
    server.receive(1, encode(Reply("echo", [])), 15.00015)
    server.tick(15.00015 + 5)
    assert server.due() > 25


ABUSE = [
    b"nope",
    b'{"id":1,"method":"transact","params":' + b"[" * 200_000 + b"]" * 200_000 + b"}",
    b'{"id":1,"method":"transact","params":["OVN_Northbound",{"op":'
    + b'{"op":' * 10_000
    + b"1"
    + b"}" * 10_002
    + b"]}",
    b'{"id":1,"method":7}',
    b'{"id":1,"method":"echo","params":["\xff\xfe"]}',
]


@pytest.mark.parametrize("data", ABUSE, ids=lambda data: repr(data[:20]))
def test_protocol_error_disconnects_only_that_client(data: bytes) -> None:
    server = new_server(empty_database())
    good = Client(server, 1)
    bad = Client(server, 2)
    bad.send(data)
    deliver(server, good, bad)
    assert bad.closed is not None and good.closed is None
    assert good.call("echo", 1) == [1]


def test_partial_message_blocks_no_other_client() -> None:
    server = new_server(empty_database())
    good = Client(server, 1)
    half = Client(server, 2)
    half.send(b'{"id":1,"method":"echo","params":["')
    assert good.call("echo", 1) == [1]
    half.send(b'x"]}')
    deliver(server, half)
    assert half.heard == [Reply(1, ["x"])]


def test_slow_client_gets_delayed_and_then_merged_updates() -> None:
    server = new_server(empty_database())
    writer = Client(server, 1)
    slow = Client(server, 2)
    slow.call("monitor_cond", NB, "m", {"Logical_Switch": {"columns": ["name"]}})
    server.receive(2, Slow(True), 0.0)
    for number in range(3):
        writer.call("transact", NB, {**INSERT, "row": {"name": str(number)}})
    deliver(server, slow)
    assert slow.updates() == []
    server.receive(2, Slow(False), 0.0)
    deliver(server, slow)
    assert len(slow.updates()) == 3
    server.receive(2, Slow(True), 0.0)
    for number in range(MAX_COMMITS + 1):
        writer.call("transact", NB, {**INSERT, "row": {"name": str(number)}})
    writer.call("transact", NB, {"op": "delete", "table": "Logical_Switch", "where": [["name", "!=", "0"]]})
    assert len(server.databases[NB].history.commits) == MAX_COMMITS
    server.receive(2, Slow(False), 0.0)
    deliver(server, slow)
    ((_, (_, update)),) = slow.updates()
    assert list(update["Logical_Switch"].values()) == [{"insert": {"name": "0"}}, {"delete": None}, {"delete": None}]
    assert slow.closed is None


def test_server_answers_a_limited_number_of_requests_per_iteration_and_stops_reading_meanwhile() -> None:
    session = client()
    session.send(b"".join(encode(Request("echo", [number], number)) for number in range(2 * REQUESTS_A_TURN + 1)))
    for answered, reading in (
        (REQUESTS_A_TURN, [Reading(False)]),
        (2 * REQUESTS_A_TURN, []),
        (2 * REQUESTS_A_TURN + 1, [Reading(True)]),
    ):
        effects = session.server.take()
        assert [effect for _, effect in effects if isinstance(effect, Reading)] == reading
        session.heard += [
            message
            for _, effect in effects
            if isinstance(effect, bytes)
            for message in messages(session.framer, effect)
        ]
        assert [message.result for message in session.heard if isinstance(message, Reply)] == [
            [number] for number in range(answered)
        ]
        assert session.server.due() == (session.now if reading != [Reading(True)] else float("inf"))
        session.server.tick(session.now)


def test_large_replies_are_sent_one_at_a_time_to_a_slow_client() -> None:
    session = client()
    text = "x" * (MAX_OUTPUT_BYTES + 1)
    session.send(b"".join(encode(Request("echo", [text], number)) for number in range(3)))
    assert sum(len(effect) for _, effect in session.server.take() if isinstance(effect, bytes)) < 2 * MAX_OUTPUT_BYTES
    session.server.receive(1, Slow(True), 0.0)
    session.server.tick(0.0)
    assert [effect for _, effect in session.server.take() if isinstance(effect, bytes)] == []
    session.server.receive(1, Slow(False), 0.0)
    session.server.tick(session.server.due())
    assert len([effect for _, effect in session.server.take() if isinstance(effect, bytes)]) == 1


@pytest.fixture
def encoded(monkeypatch):
    """The updates that monitors encode."""
    values = []
    monkeypatch.setattr(monitor, "encode_json", lambda value: values.append(value) or encode_json(value))
    return values


def test_update_is_serialized_once_for_equal_monitors(encoded) -> None:
    server = new_server(empty_database())
    clients = [Client(server, port) for port in range(1, 11)]
    for number, each in enumerate(clients):
        each.call("monitor_cond", NB, f"id{number}", {"Logical_Switch": {"columns": ["name"]}})
    Client(server, 0).send(Request("transact", [NB, INSERT], 1))
    updates = [effect for _, effect in server.take() if isinstance(effect, bytes) and b"update2" in effect]
    assert len(updates) == len(clients) and len({update[update.index(b"{", 30) :] for update in updates}) == 1
    assert len(encoded) == 1


def test_replicated_commits_with_the_same_id_get_separate_updates():
    database = empty_database()
    session = Client(new_server(database, remembers=True), 1)
    session.call("transact", NB, INSERT)
    session.call("monitor_cond", NB, "m", NAMES)
    data = database.tables["Logical_Switch"]
    ((uuid, row),) = data.rows.items()
    for after in (None, row):
        database.apply([(data, uuid, after)], uuid)
    deliver(session.server, session)
    assert [params[1]["Logical_Switch"][uuid] for _, params in session.updates()] == [
        {"delete": None},
        {"insert": {"name": "a"}},
    ]


def random_where(random):
    name = random.choice("abcd")
    key = random.choice("xy")
    choices = [
        ["name", "==", name], ["name", "==", name], ["name", "!=", name], ["addresses", "includes", name], False,
        ["addresses", "includes", ["set", ["a", "b"]]], ["addresses", "==", ["set", []]],
        ["addresses", "excludes", name], ["external_ids", "includes", ["map", [[key, name]]]],
        ["external_ids", "==", ["map", [[key, name]]]],
    ]  # fmt: skip
    return random.sample(choices, random.randrange(4))


@pytest.mark.parametrize("seed", range(5))
def test_each_client_receives_exactly_the_rows_that_match_its_monitor_conditions(seed):
    random = Random(seed)
    server = new_server(empty_database())
    writer = Client(server, 0)
    clients = [Client(server, port) for port in range(1, 7)]
    wheres = {}
    copies = {each.port: set() for each in clients}

    def apply(port, update):
        for uuid, row_update in update.get("Address_Set", {}).items():
            assert (uuid in copies[port]) == ("delete" in row_update or "modify" in row_update)
            copies[port] ^= set() if "modify" in row_update else {uuid}

    def call(session, method, *params):
        session.send(Request(method, list(params), "id"))
        deliver(server, writer, *clients)
        return next(message for message in reversed(session.heard) if isinstance(message, Reply)).result

    def selected(where):
        selects = [
            {"op": "select", "table": "Address_Set", "where": [each], "columns": ["_uuid"]} for each in where or [True]
        ]
        return {row["_uuid"][1] for result in call(writer, "transact", NB, *selects) for row in result["rows"]}

    for each in clients:
        wheres[each.port] = random_where(random)
        apply(each.port, call(each, "monitor_cond", NB, "m", {"Address_Set": [{"where": wheres[each.port]}]}))
    for _ in range(60):
        row = {"addresses": ["set", random.sample("abcd", random.randrange(3))], "name": random.choice("abcdef")}
        row["external_ids"] = ["map", [[random.choice("xy"), random.choice("abcd")]]]
        where = {"where": [["name", "==", random.choice("abcdef")]]}
        operation = random.choice(
            [{"op": "insert", "row": row}, {"op": "update", "row": row, **where}, {"op": "delete", **where}]
        )
        call(writer, "transact", NB, {"table": "Address_Set", **operation})
        changing = random.choice(clients)
        wheres[changing.port] = random_where(random)
        call(changing, "monitor_cond_change", "m", "m", {"Address_Set": [{"where": wheres[changing.port]}]})
        for each in clients:
            for _, (_, update) in each.updates():
                apply(each.port, update)
            assert copies[each.port] == selected(wheres[each.port])
    for each in clients:
        server.receive(each.port, Closed(""), 0.0)
    assert server.databases[NB].audience.sessions == {}


def test_commit_is_encoded_only_for_affected_clients():
    server = new_server(empty_database())
    for port in range(1, 101):
        Client(server, port).call("monitor_cond", NB, "m", {"Logical_Switch": [{"where": [["name", "==", str(port)]]}]})
    Client(server, 0).send(Request("transact", [NB, {**INSERT, "row": {"name": "7"}}], 1))
    assert [
        port for port, session in server.sessions.items() if any(watch.shares for watch in session.watches.values())
    ] == [7]


def test_differences_of_a_commit_are_computed_once_for_clients_with_different_conditions(monkeypatch):
    server = new_server(empty_database())
    computed = []
    monkeypatch.setattr(monitor, "difference", lambda *values: computed.append(values) or difference(*values))
    writer = Client(server, 0)
    writer.call("transact", NB, *({**INSERT, "row": {"name": str(number)}} for number in range(20)))
    clients = [Client(server, port) for port in range(1, 11)]
    for number, each in enumerate(clients):
        each.call(
            "monitor_cond",
            NB,
            "m",
            {"Logical_Switch": [{"columns": ["external_ids"], "where": [["name", "!=", str(number)]]}]},
        )
    for value in ("first", "second"):
        computed.clear()
        ids = ["map", [["key", value]]]
        writer.send(
            Request(
                "transact",
                [NB, {"op": "update", "table": "Logical_Switch", "where": [], "row": {"external_ids": ids}}],
                1,
            )
        )
        deliver(server, *clients)
        assert len(computed) == 20
        for each in clients:
            assert (
                list(each.updates()[-1][-1][-1]["Logical_Switch"].values()) == [{"modify": {"external_ids": ids}}] * 19
            )


def test_memory_for_a_client_that_stops_reading_is_bounded():
    server = new_server(empty_database())
    writer = Client(server, 1)
    stuck = Client(server, 2)
    other = Client(server, 3)
    for each in (stuck, other):
        each.call("monitor_cond", NB, "m", NAMES)
    server.receive(2, Slow(True), 0.0)
    writer.call("transact", NB, INSERT)
    for number in range(2 * MAX_COMMITS):
        writer.send(
            Request(
                "transact",
                [NB, {"op": "update", "table": "Logical_Switch", "where": [], "row": {"name": f"n{number}"}}],
                1,
            )
        )
        deliver(server, stuck, other)
    (watch,) = server.sessions[2].watches.values()
    assert (len(watch.shares), len(watch.missed), server.sessions[2].out) == (MAX_COMMITS, 1, [])
    assert (len(other.updates()), stuck.updates()) == (2 * MAX_COMMITS, [])
