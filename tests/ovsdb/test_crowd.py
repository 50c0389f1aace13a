"""A server with many clients: they share encodings, no iteration is long, and probes are answered while
clients wait.
"""

from itertools import pairwise
from random import Random

import pytest

from pyovn.core.machine import NEVER, Closed, Reading, Slow
from pyovn.ovsdb.data.difference import set_difference
from pyovn.ovsdb.protocol.jsonrpc import Reply, Request, encode
from pyovn.ovsdb.serving import download, request
from pyovn.ovsdb.serving.download import BATCH_ROWS
from pyovn.ovsdb.serving.encodings import SHARED_BYTES
from pyovn.ovsdb.serving.scheduler import DOWNLOAD_S, MAX_DOWNLOADS
from tests.growth.sizes import deep_size
from tests.ovsdb.crowd import NB, PROBE, common_rows, crowd, insert, iterations, monitor, slow_down
from tests.ovsdb.wires import Client, deliver

ZERO = "00000000-0000-0000-0000-000000000000"


def large_parts(machine):
    return [effect for _, effect in machine.take() if isinstance(effect, bytes) and len(effect) >= SHARED_BYTES]


def test_clients_with_different_conditions_share_the_bytes_of_common_rows():
    writer, clients = crowd(10, 2 * BATCH_ROWS)
    for each in clients:
        each.send(Request("monitor_cond", [NB, "m", monitor(each.port)], 1))
    parts = large_parts(writer.server)
    assert (len(parts), len(set(map(id, parts)))) == (20, 2)
    writer.send(Request("transact", [NB, *common_rows(200, "later")], 1))
    parts = large_parts(writer.server)
    assert (len(parts), len(set(map(id, parts)))) == (10, 1)


def test_cached_rows_follow_changes_and_are_freed_when_nobody_downloads():
    writer, (first, second) = crowd(2, BATCH_ROWS)
    first.call("monitor_cond", NB, "m", monitor(1))
    writer.call(
        "transact",
        NB,
        {"op": "update", "table": "Address_Set", "where": [["name", "==", "common7"]], "row": {"name": "new"}},
    )
    names = {row["initial"]["name"] for row in second.call("monitor_cond", NB, "m", monitor(2))["Address_Set"].values()}
    assert "new" in names and "common7" not in names
    for _ in range(2):
        assert writer.server.due() < NEVER
        writer.server.tick(writer.server.due())
    assert writer.server.due() == NEVER


def test_change_of_a_large_set_reaches_only_the_clients_whose_element_is_added_or_removed():
    writer, clients = crowd(5)
    writer.call("transact", NB, insert("set", "1", "2", "3"))
    for each in clients:
        each.call(
            "monitor_cond",
            NB,
            "m",
            {"Address_Set": [{"columns": [], "where": [["addresses", "includes", str(each.port)]]}]},
        )
    update = {
        "op": "update",
        "table": "Address_Set",
        "where": [["name", "==", "set"]],
        "row": {"addresses": ["set", ["1", "2", "4"]]},
    }
    writer.send(Request("transact", [NB, update], 1))
    assert [
        port for port, each in writer.server.sessions.items() if any(watch.shares for watch in each.watches.values())
    ] == [3, 4]
    deliver(writer.server, *clients)
    rows = [[[*params[-1]["Address_Set"].values()] for _, params in each.updates()] for each in clients]
    assert rows == [[], [], [[{"delete": None}]], [[{"insert": {}}]], []]


@pytest.mark.parametrize("seed", range(6))
def test_copies_stay_right_if_conditions_test_columns_that_are_not_monitored(seed, monkeypatch):
    monkeypatch.setattr(download, "MANY_ROWS", 2)
    monkeypatch.setattr(download, "BATCH_ROWS", 3)
    random = Random(seed)
    writer, clients = crowd(8)
    table = writer.server.databases[NB].database.tables["Address_Set"]
    wanted = {}
    copies = {each.port: {} for each in clients}

    def where(client):
        wanted[client.port] = random.sample("abc", random.randrange(1, 3))
        return [["addresses", "includes", letter] for letter in wanted[client.port]]

    for each in clients:
        each.call("monitor_cond", NB, "m", {"Address_Set": [{"columns": ["external_ids"], "where": where(each)}]})
    for _ in range(60):
        letters = random.sample("abc", random.randrange(4))
        ids = ["map", [["k", random.choice("xy")]]]
        row = random.choice([{"addresses": ["set", letters]}, {"addresses": ["set", letters], "external_ids": ids}])
        update = {
            "op": "update",
            "table": "Address_Set",
            "where": [["name", "==", random.choice("12345678")]],
            "row": row,
        }
        writer.send(Request("transact", [NB, update], 1))
        changing = random.choice(clients)
        changing.send(Request("monitor_cond_change", ["m", "m", {"Address_Set": [{"where": where(changing)}]}], 1))
        deliver(writer.server, *clients)
        for each in clients:
            copy = copies[each.port]
            for uuid, change in (item for _, params in each.updates() for item in params[-1]["Address_Set"].items()):
                ((event, columns),) = change.items()
                assert (uuid in copy) == (event != "insert")
                apply_row(copy, uuid, columns)
            assert copy == {
                uuid: row.external_ids
                for uuid, row in table.rows.items()
                if set(row.addresses) & set(wanted[each.port])
            }


def apply_row(copy, uuid, columns):
    if columns is None:
        del copy[uuid]
    else:
        copy[uuid] = dict(columns.get("external_ids", ["map", []])[1])


def test_difference_of_large_sets():
    random = Random(0)
    for _ in range(200):
        old = set(random.sample(range(1000), random.randrange(500)))
        changed = set(random.sample(range(1000), random.randrange(4)))
        assert set_difference(tuple(sorted(old)), tuple(sorted(old ^ changed))) == tuple(sorted(changed))


def test_rows_with_the_same_large_set_share_it_after_the_same_change():
    writer, _ = crowd(0)
    writer.call("transact", NB, *(insert(name, *map(str, range(100))) for name in "abc"))
    writer.call(
        "transact",
        NB,
        {"op": "mutate", "table": "Address_Set", "where": [], "mutations": [["addresses", "insert", "new"]]},
    )
    rows = writer.server.databases[NB].database.tables["Address_Set"].rows.values()
    assert len({id(row.addresses) for row in rows}) == 1 and all("new" in row.addresses for row in rows)


NAMES = [f"vm-{number}.tenant.example.org" for number in range(2000)]
LARGE_VALUES = {
    "a set is mutated": lambda new: {"op": "mutate", "mutations": [["addresses", "insert", new]]},
    "a set is rewritten": lambda new: {"op": "update", "row": {"addresses": ["set", [*NAMES, new]]}},
    "a map is mutated": lambda new: {"op": "mutate", "mutations": [["external_ids", "insert", ["map", [[new, "x"]]]]]},
    "a map is rewritten": lambda new: {
        "op": "update",
        "row": {"external_ids": ["map", [[name, new] for name in NAMES]]},
    },
    "a string is rewritten": lambda new: {"op": "update", "row": {"name": new * 10_000}},
    "a map's value is rewritten": lambda new: {
        "op": "update",
        "row": {"external_ids": ["map", [["key", new * 10_000]]]},
    },
}


@pytest.mark.parametrize("has_slow_client", [False, True], ids=["kept history", "slow client"])
@pytest.mark.parametrize("change", LARGE_VALUES.values(), ids=LARGE_VALUES)
def test_old_versions_of_a_large_value_take_bounded_memory(monkeypatch, change, has_slow_client):
    monkeypatch.setattr("pyovn.ovsdb.engine.history.MIN_BYTES", 200_000)
    writer, (reader,) = crowd(1, remembers=not has_slow_client)
    if has_slow_client:
        reader.call("monitor_cond", NB, "m", {"Address_Set": [{}]})
        writer.server.receive(reader.port, Slow(True), 0.0)
    large = {"addresses": ["set", NAMES], "external_ids": ["map", [[name, "x"] for name in NAMES]]}
    only_row = {"table": "Address_Set", "where": []}
    writer.call("transact", NB, {"op": "update", "row": large, **only_row})
    for number in range(40):
        assert writer.call("transact", NB, change(f"new{number}") | only_row) == [{"count": 1}]
    commits = writer.server.databases[NB].history.commits
    assert deep_size([change.old for commit in commits for change in commit.changes]) < 1_200_000
    assert len(commits) < 15


@pytest.mark.parametrize("size", [1, 40])
@pytest.mark.parametrize("column", ["addresses", "external_ids"])
def test_long_elements_that_mutations_replace_take_bounded_memory(monkeypatch, column, size):
    monkeypatch.setattr("pyovn.ovsdb.engine.history.MIN_BYTES", 200_000)
    writer, _ = crowd(1, remembers=True)
    only_row = {"table": "Address_Set", "where": []}
    others = {"addresses": ["set", NAMES[:size]], "external_ids": ["map", [[name, "x"] for name in NAMES[:size]]]}
    writer.call("transact", NB, {"op": "update", "row": others, **only_row})
    texts = [f"z{number}" * 20_000 for number in range(40)]
    values = texts if column == "addresses" else [["map", [["z", text]]] for text in texts]
    for old, new in pairwise(values):
        mutations = [[column, "delete", old], [column, "insert", new]]
        assert writer.call("transact", NB, {"op": "mutate", "mutations": mutations, **only_row}) == [{"count": 1}]
    commits = writer.server.databases[NB].history.commits
    assert deep_size([change.old for commit in commits for change in commit.changes]) < 400_000


def test_history_of_a_large_database_may_be_larger(monkeypatch):
    monkeypatch.setattr("pyovn.ovsdb.engine.history.MIN_BYTES", 4000)
    kept = []
    for rows in (1, 100):
        writer, _ = crowd(0, rows, remembers=True)
        for number in range(200):
            update = {
                "op": "update",
                "table": "Address_Set",
                "where": [["name", "==", "common0"]],
                "row": {"addresses": str(number)},
            }
            writer.call("transact", NB, update)
        kept.append(len(writer.server.databases[NB].history.commits))
    assert kept == [10, 100]


def test_commit_for_many_clients_takes_several_iterations_in_which_probes_are_answered():
    writer, clients = crowd(20)
    for each in clients:
        each.call("monitor_cond", NB, "m", monitor(each.port))
    slow_down(writer.server)
    prober = Client(writer.server, 99)
    reached = []
    writer.send(Request("transact", [NB, *common_rows(1)], 1))
    prober.send(PROBE)
    for _ in iterations(writer.server, prober, *clients):
        reached.append(sum(len(each.heard) for each in clients))
        assert len(prober.heard) == len(reached)
        if reached[-1] < 20:
            prober.send(PROBE)
    assert reached == [3, 6, 9, 12, 15, 18, 20]


def test_request_that_arrives_during_a_round_of_updates_is_answered_after_the_update():
    writer, clients = crowd(20)
    for each in clients:
        each.call("monitor_cond", NB, "m", monitor(each.port))
    slow_down(writer.server)
    writer.call("transact", NB, *common_rows(1))
    clients[-1].send(Request("echo", [], "barrier"))
    deliver(writer.server, clients[-1])
    assert [isinstance(message, Reply) for message in clients[-1].heard] == [False, True]


def test_waiting_clients_get_answers_to_probes_and_do_not_delay_transactions():
    writer, clients = crowd(30, 2 * BATCH_ROWS)
    slow_down(writer.server)
    for each in clients:
        each.send(Request("monitor_cond", [NB, "m", monitor(each.port)], 1))
        each.send(Request("echo", [], "barrier"))
    writer.send(Request("transact", [NB, *common_rows(1, "later")], 1))
    assert (30, Reading(False)) not in writer.server._effects
    steps = iterations(writer.server, writer, *clients)
    next(steps)
    clients[-1].send(PROBE)
    next(steps)
    assert clients[-1].heard == [Reply("echo", [])] and len(writer.heard) == 1
    list(steps)
    for each in clients:
        replies = [message for message in each.heard if isinstance(message, Reply) and message.id != "echo"]
        assert [reply.id for reply in replies] == [1, "barrier"]
        assert len(replies[0].result["Address_Set"]) + len(each.updates()) == 2 * BATCH_ROWS + 2


def test_download_is_a_snapshot_that_is_encoded_only_while_the_client_reads():
    writer, (client,) = crowd(1, 4 * BATCH_ROWS)
    slow_down(writer.server)
    assert client.call("monitor_cond", NB, "m", monitor(1)) is None
    writer.server.receive(1, Slow(True), 0.0)
    writer.send(Request("transact", [NB, {"op": "delete", "table": "Address_Set", "where": []}], 1))
    assert {port for port, _ in writer.server.take()} == {0} and writer.server.due() > 0
    writer.server.receive(1, Slow(False), 0.0)
    list(iterations(writer.server, client))
    reply, update = client.heard
    assert len(reply.result["Address_Set"]) == len(update.params[-1]["Address_Set"]) == 4 * BATCH_ROWS + 1


@pytest.mark.parametrize("ending", ["disconnection", "time"])
def test_new_client_waits_while_many_downloads_are_stuck(ending):
    writer, (*stuck, late) = crowd(MAX_DOWNLOADS + 1, 2 * BATCH_ROWS)
    for each in stuck:
        each.send(Request("monitor_cond", [NB, "m", monitor(each.port)], 1))
        writer.server.receive(each.port, Slow(True), 0.0)
    assert late.call("monitor_cond", NB, "m", monitor(0)) is None
    if ending == "disconnection":
        writer.server.receive(1, Closed(""), 0.0)
    while not late.heard and writer.server.due() <= DOWNLOAD_S:
        writer.server.tick(writer.server.due())
        deliver(writer.server, late)
    assert len(late.heard) == 1 and writer.server.now() == (DOWNLOAD_S if ending == "time" else 0)


def test_client_on_the_unix_socket_does_not_wait_for_stuck_downloads():
    writer, clients = crowd(MAX_DOWNLOADS + 1, 2 * BATCH_ROWS)
    for each in clients:
        each.send(Request("monitor_cond", [NB, "m", monitor(each.port)], 1))
        writer.server.receive(each.port, Slow(True), 0.0)
    writer.send(Request("monitor_cond", [NB, "m", monitor(0)], 1))
    list(iterations(writer.server, writer))
    assert len(writer.heard[-1].result["Address_Set"]) == 2 * BATCH_ROWS


def test_client_that_gets_no_updates_is_kept_able_to_resume(monkeypatch):
    monkeypatch.setattr("pyovn.ovsdb.engine.history.MAX_COMMITS", 16)
    writer, (client,) = crowd(1, remembers=True)
    client.call("monitor_cond_since", NB, "m", monitor(1), ZERO)
    for number in range(32):
        writer.send(Request("transact", [NB, insert(f"other{number}")], 1))
        deliver(writer.server, client)
    updates = [params for _, params in client.updates()]
    assert [params[-1] for params in updates] == [{}] * 8
    assert client.call("monitor_cond_since", NB, "n", monitor(1), updates[-1][1])[0]


def test_change_of_conditions_without_new_rows_gives_a_transaction_id_to_resume_from():
    _, (client,) = crowd(1, remembers=True)
    _, latest, _ = client.call("monitor_cond_since", NB, "m", monitor("nothing"), ZERO)
    client.call("monitor_cond_change", "m", "n", {"Address_Set": [{"where": [False]}]})
    assert client.updates() == [("update3", ["n", latest, {}])]


def test_client_with_conditions_downloads_its_rows_instead_of_resuming_across_a_bulk_change(monkeypatch):
    monkeypatch.setattr(request, "MAX_MISSED", 10)
    writer, (client,) = crowd(1, remembers=True)
    _, latest, _ = client.call("monitor_cond_since", NB, "m", monitor(1), ZERO)
    writer.call("transact", NB, *common_rows(11))
    assert not client.call("monitor_cond_since", NB, "n", monitor(1), latest)[0]
    assert client.call("monitor_cond_since", NB, "o", {"Address_Set": [{}]}, latest)[0]


def test_long_requests_and_ended_sessions_of_a_crowd_are_handled_over_several_iterations():
    writer, clients = crowd(20)
    machine = writer.server
    audience = writer.server.databases[NB].audience
    slow_down(machine)
    for each in clients:
        data = encode(Request("monitor_cond", [NB, "m" * 3000, monitor(each.port)], 1))
        each.send(data[:2000])
        each.send(data[2000:])
    assert (
        sum(bool(session.framer.pending or session.frames or session.watches) for session in machine.sessions.values())
        < 4
    )
    list(iterations(machine, *clients))
    assert [len(each.heard) for each in clients] == [1] * 20
    for each in clients:
        machine.receive(each.port, Closed(""), 0.0)
    left = [len(audience.sessions) for _ in iterations(machine)]
    assert len(left) > 4 and left[-1] == 0


@pytest.mark.parametrize(
    ("left_out", "sent"), [("insert", ["delete"]), ("delete", ["insert"]), ("modify", ["delete", "insert"])]
)
def test_change_of_conditions_sends_only_the_selected_events(left_out, sent):
    _, (client, _) = crowd(2)
    client.call(
        "monitor_cond", NB, "m", {"Address_Set": [{"where": [["name", "==", "1"]], "select": {left_out: False}}]}
    )
    client.call("monitor_cond_change", "m", "m", {"Address_Set": [{"where": [["name", "==", "2"]]}]})
    ((_, (_, tables)),) = client.updates()
    assert sorted(event for update in tables["Address_Set"].values() for event in update) == sent


def test_change_of_conditions_cannot_change_the_columns():
    _, (client, _) = crowd(2)
    client.call("monitor_cond", NB, "m", {"Address_Set": [{}]})
    client.send(Request("monitor_cond_change", ["m", "m", {"Address_Set": [{"columns": ["name"], "where": []}]}], 7))
    deliver(client.server, client)
    assert client.heard[-1].error["details"] == "changing columns is unsupported"
