"""Batch processing of many rows gives the same results as processing them one by one: in a server, its file, and a
replica.
"""

from __future__ import annotations

import json
from random import Random

import msgspec
import pytest

from pyovn.ovsdb.client import replica
from pyovn.ovsdb.client.copy import Copy
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.data import batch
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Comment, Condition, Delete, Insert, InsertRows, Update
from pyovn.ovsdb.protocol import jsonrpc, own_rows
from pyovn.ovsdb.protocol.jsonrpc import Framer, Request
from pyovn.ovsdb.protocol.wire import operation_to_json, outcome_from_json, transact_json
from pyovn.ovsdb.row import columns_of, tables_of
from pyovn.ovsdb.serving import request, scheduler, server
from pyovn.ovsdb.serving.monitor import view_of
from pyovn.ovsdb.serving.relay import Followed
from pyovn.ovsdb.storage.database_file import database_of_records
from pyovn.ovsdb.storage.log import decode
from pyovn.ovsdb.storage.record import snapshot
from pyovn.schemas import sb
from tests.ovsdb.wires import Client, Wire, deliver, empty_database, new_server, uuids

DATAPATH = "dddddddd-0000-4000-8000-000000000000"
COUNT = 150


@pytest.fixture(autouse=True)
def every_message_is_long(monkeypatch):
    monkeypatch.setattr(batch, "MAX_ROWS", 40)
    monkeypatch.setattr(own_rows, "MIN_ROWS", 40)
    monkeypatch.setattr(Framer, "take", Framer.feed)
    for module in (server, scheduler, replica):
        monkeypatch.setattr(module, "LARGE", 1000)


def insertions():
    random = Random(1)
    yield Insert(sb.DatapathBinding, {"tunnel_key": 1}, uuid=DATAPATH)
    for number in range(COUNT):
        flow = {
            "logical_datapath": DATAPATH,
            "priority": number,
            "match": f'inport == "{number}%b"',
            "controller_meter": "",
            "external_ids": {"b": "x", "a": str(number)},
            "tags": {},
        }
        some = {name: value for name, value in flow.items() if random.random() < 0.7}
        yield Insert(sb.LogicalFlow, {**some, "pipeline": "egress"}, uuid=f"{number:08x}-1111-4000-8000-000000000000")
    for number in range(1, COUNT):
        port = {
            "logical_port": str(number),
            "datapath": DATAPATH,
            "tunnel_key": number,
            "mac": ("a", "b")[: number % 3],
            "up": False,
        }
        yield Insert(sb.PortBinding, port, uuid=f"{number:08x}-2222-4000-8000-000000000000")


def contents(tables):
    return {name: {uuid: repr(columns_of(row)) for uuid, row in data.rows.items()} for name, data in tables.items()}


FLAWS = [
    {},
    {"uuid": "00000003-1111-4000-8000-000000000000"},
    {"uuid": "nonsense"},
    {"uuid": "ABCDEF03-1111-4000-8000-000000000000"},
    {"uuid": DATAPATH},
    {"more": 1},
    {"row": 5},
    {"row": {}},
    {"table": "Nothing"},
    {"uuid-name": "x"},
    *(
        {"row": {"pipeline": "ingress", name: value}}
        for name, value in (
            ("priority", 1 << 20),
            ("priority", "1"),
            ("priority", 1.0),
            ("priority", ["set", [1]]),
            ("match", 5),
            ("match", ["set", ["a"]]),
            ("nothing", 1),
            ("pipeline", "sideways"),
            ("tags", ["map", [["a", "1"], ["a", "2"]]]),
            ("_uuid", ["uuid", DATAPATH]),
            ("logical_datapath", ["named-uuid", "x"]),
            ("logical_datapath", ["uuid", DATAPATH.replace("d", "e")]),
        )
    ),
]


@pytest.mark.parametrize("flaw", FLAWS, ids=str)
def test_batched_inserts_give_the_same_results_and_rows_as_single_operations(flaw):
    operations = [operation_to_json(each) for each in insertions()]
    operations[50] |= flaw
    operations.append({"op": "select", "table": "Datapath_Binding", "where": [], "columns": ["tunnel_key"]})
    plain, batched = (empty_database(sb, lambda: DATAPATH.replace("d", "a")) for _ in range(2))
    assert Client(new_server(batched), 1).call("transact", sb.SCHEMA, *operations) == transact_json(plain, operations)
    assert contents(batched.tables) == contents(plain.tables)


def downloaded_ids(*maps):
    """The `external_ids` that a copy reads from initial flows with these lists of pairs."""
    rows = {str(number): {"initial": {"external_ids": ["map", pairs]}} for number, pairs in enumerate(maps)}
    copy = Copy(sb.SCHEMA, tables_of(sb), {})
    changes = copy.replace_all(msgspec.Raw(json.dumps({"Logical_Flow": rows})), form="update3")
    return [change.new.external_ids for change in changes]


def test_downloaded_maps_are_sorted_and_share_their_strings():
    first, second = downloaded_ids([["stage", "ls_in"], ["hint", "one"]], [["hint", "two"], ["stage", "ls_in"]])
    assert list(first.items()) == [("hint", "one"), ("stage", "ls_in")]
    assert first["stage"] is second["stage"]


@pytest.mark.parametrize(
    ("pairs", "error"),
    [([["a", "1"], ["a", "2"]], "duplicate key"), ([["a", 1]], "expected string"), ([["a"]], "2-element array")],
)
def test_invalid_map_in_a_download_is_refused(pairs, error):
    with pytest.raises(OvsdbError, match=error):
        downloaded_ids(pairs)


def test_batched_rows_load_from_a_file():
    database = empty_database(sb)
    assert database.transact(list(insertions())).error is None
    records = decode(snapshot(database, 0, ""), "file", members=msgspec.Raw)
    assert contents(database_of_records(records, "file", uuids(), lambda _: tables_of(sb)).tables) == contents(
        database.tables
    )


def test_relay_gets_all_rows_and_then_only_differences():
    source = empty_database(sb)
    copy = empty_database(sb)
    source.transact(list(insertions()))
    followed = Followed(sb.SCHEMA, lambda schema: copy)
    commits = []
    copy.listeners.append(commits.append)
    requests = followed.requests(source.schema, conditional=True)
    for change in ([], [Delete(sb.PortBinding, [Condition("tunnel_key", "==", 1)])]):
        source.transact(change)
        followed.replace_all(
            msgspec.Raw(view_of(source, "update3", requests, None).initial()), form="update3", transaction_id=DATAPATH
        )
        assert contents(copy.tables) == contents(source.tables)
    assert [len(commit.changes) for commit in commits] == [2 * COUNT, 1]


@pytest.mark.parametrize("case", ["long update", "short update", "other server", "changed by the same transaction"])
def test_replicas_get_bulk_inserts_and_the_inserting_client_reuses_its_own_values(case, monkeypatch):
    if case == "short update":
        monkeypatch.setattr(replica, "LARGE", 1 << 30)
    if case == "other server":
        monkeypatch.delitem(request.METHODS, own_rows.METHOD)
    source = empty_database(sb)
    database = empty_database(sb)
    source.transact(list(insertions()))
    flows = InsertRows(
        sb.LogicalFlow, [(uuid, columns_of(row)) for uuid, row in source.tables["Logical_Flow"].rows.items()]
    )
    later = [Update(sb.LogicalFlow, [], {"table_id": 7})] if case.startswith("changed") else []
    source.transact(later)
    servers = {"tcp:a": new_server(database)}
    sender, late = (Wire(Replica(sb, ["tcp:a"]), servers, port=port) for port in (10, 20))
    sender.run(1)
    pending = sender.replica.transact(
        [flows, *(each for each in insertions() if each.table is not sb.LogicalFlow), *later]
    )
    for wire in (sender, late):
        wire.run(1)
    assert (pending.error, len(pending.results), sender.replica.epoch) == (None, 2 * COUNT + len(later), 1)
    for table in (sb.LogicalFlow, sb.PortBinding):
        wanted = contents(source.tables)[table.__table__]
        assert all(
            {uuid: repr(columns_of(row)) for uuid, row in wire.replica.rows(table).items()} == wanted
            for wire in (sender, late)
        )
    sent = source.tables["Logical_Flow"].rows
    is_shared = all(
        row.external_ids is sent[uuid].external_ids for uuid, row in sender.replica.rows(sb.LogicalFlow).items()
    )
    assert is_shared == case.endswith("update")


def test_update_omits_inserted_values_only_for_the_session_that_asked_and_only_once():
    served = new_server(empty_database(sb))
    sender = Client(served, 1)
    other = Client(served, 2)
    for client in (sender, other):
        client.call("monitor_cond", sb.SCHEMA, "m", {"Address_Set": [{"columns": ["name"]}]})
    sender.call(own_rows.METHOD, "Address_Set")
    for name in "ab":
        sender.send(
            Request("transact", [sb.SCHEMA, {"op": "insert", "table": "Address_Set", "row": {"name": name}}], name)
        )
    deliver(served, sender, other)
    inserts = [
        [row["insert"] for _, (_, update) in client.updates() for row in update["Address_Set"].values()]
        for client in (sender, other)
    ]
    assert inserts == [[True, {"name": "b"}], [{"name": "a"}, {"name": "b"}]]


@pytest.mark.parametrize("guesses", [0, 2, 1000])
@pytest.mark.parametrize("seed", range(10))
def test_long_messages_are_framed_wherever_the_stream_is_split(seed, guesses, monkeypatch):
    monkeypatch.setattr(jsonrpc, "WORTH_A_GUESS", 2000)
    monkeypatch.setattr(jsonrpc, "MAX_GUESSES", guesses)
    random = Random(seed)
    words = ["}", "{", '"', "\\", '\\"}', "x" * 3000, "y"]
    values = [
        {"a": [{"b": "".join(random.choices(words, k=3))} for _ in range(random.choice([0, 5, 100]))]} for _ in range(6)
    ]
    stream = " \n"[: seed % 3].join(map(json.dumps, values)).encode()
    framer = Framer()
    frames = []
    while stream:
        size = random.choice([1, 700, 5000, 100_000])
        frames += framer.feed(stream[:size])
        stream = stream[size:]
    assert list(map(json.loads, frames)) == values


def test_long_invalid_json_is_framed_by_its_braces():
    message = b'{"a":[%b nonsense]}' % (b"{}," * 100_000)
    assert Framer().feed(message + b"{}") == [message, b"{}"]


@pytest.mark.parametrize(
    ("answer", "results", "error"),
    [
        ([{}, {"uuid": ["uuid", "a"]}, {"uuid": ["uuid", "b"]}], 3, None),
        ([{}, {"uuid": ["uuid", "a"]}, {"uuid": ["uuid", "b"]}, {"error": "at commit"}], 3, "at commit"),
        ([{}, {"uuid": ["uuid", "a"]}, {"error": "second"}], 2, "second"),
        ([{}, {"error": "first"}, None], 1, "first"),
        ([{"error": "before"}, None, None], 0, "before"),
    ],
)
def test_insert_rows_gets_one_result_per_row_up_to_the_first_error(answer, results, error):
    outcome = outcome_from_json([Comment(""), InsertRows(sb.LogicalFlow, [("a", ()), ("b", ())])], answer)
    assert [result.uuid for result in outcome.results] == [None, "a", "b"][:results]
    assert (outcome.error and outcome.error.tag) == error
