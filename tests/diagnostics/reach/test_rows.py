"""The caches between the analysis and a database: they return current rows, and avoid large or repeated requests."""

import random

import pytest

from pyovn.cli import served_database
from pyovn.diagnostics.model.database.fetch import MANY_CONDITIONS, fetch_in, undone
from pyovn.diagnostics.model.database.memory import ROWS_PER_ENTRY, ResultCache, RowListCache
from pyovn.diagnostics.model.database.rows import FEW, MANY, FetchedRows
from pyovn.lab import load
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.operation import Condition, Delete, Insert, Update
from pyovn.schemas import nb, sb
from tests.diagnostics.reach import networks
from tests.diagnostics.why.verdicts import TENANTS
from tests.ovsdb.wires import empty_database

TABLE = nb.LoadBalancer
PROTOCOLS = ("tcp", "udp", "sctp")


def balancers(count):
    store = Local(empty_database())
    commit(
        store,
        *(
            Insert(nb.LoadBalancer, {"name": f"lb{each}", "protocol": PROTOCOLS[each % 20 == 0]})
            for each in range(count)
        ),
    )
    return store


def commit(store, *operations):
    assert store.transact(operations).error is None


def counting(store):
    """A cache of the store's rows, and the list of the conditions of each request that it makes."""
    requests = []
    fetch = fetch_in(store)

    def counted(table, conditions, columns):
        requests.append(conditions)
        return fetch(table, conditions, columns)

    return FetchedRows(counted, {TABLE: "name protocol"}, ResultCache()), requests


@pytest.mark.parametrize(
    ("condition", "names"),
    [
        ([], "a b c"),
        (["protocol", "==", "udp"], "b"),
        (["protocol", "==", ["set", []]], "a"),
        (["protocol", "includes", "tcp"], "c"),
        (["selection_fields", "==", ["set", []]], "a"),
        (["selection_fields", "==", ["set", ["ip_src", "ip_dst"]]], "c"),
        (["selection_fields", "includes", "ip_src"], "b c"),
        (["options", "==", ["map", []]], "a"),
        (["options", "includes", ["map", [["reject", "true"]]]], "b c"),
        (["options", "includes", ["map", [["reject", "false"]]]], ""),
    ],
    ids=str,
)
def test_conditions_select_rows_in_a_store_and_among_deleted_rows(condition, names):
    store = Local(empty_database())
    rows = [
        {"name": "a"},
        {"name": "b", "protocol": "udp", "selection_fields": ("ip_src",), "options": {"reject": "true"}},
        {
            "name": "c",
            "protocol": "tcp",
            "selection_fields": ("ip_dst", "ip_src"),
            "options": {"event": "true", "reject": "true"},
        },
    ]

    def selected(fetch):
        return sorted(row.name for row in fetch(TABLE, [condition], ("_uuid", "name"))[0])

    commit(store, *(Insert(TABLE, row) for row in rows))
    assert selected(fetch_in(store)) == names.split()
    store.take_changes()
    commit(store, Delete(TABLE, []))
    assert selected(undone(fetch_in(store), store.take_changes())) == names.split()


@pytest.mark.parametrize("capacity", [0, 50, 1000])
@pytest.mark.parametrize("seed", range(3))
def test_kept_results_follow_changes_of_the_table(seed, capacity):
    rng = random.Random(seed)
    store = balancers(100)
    fetch = fetch_in(store, capacity)
    names = [f"lb{each}" for each in range(MANY_CONDITIONS + 1)]
    for step in range(60):
        where = [Condition("name", "==", f"lb{rng.randrange(100)}")]
        row = {"name": f"new{step}", "protocol": rng.choice(PROTOCOLS)}
        commit(
            store,
            *rng.choice(
                (
                    [],
                    [Insert(nb.LoadBalancer, row)],
                    [Update(nb.LoadBalancer, where, row)],
                    [Delete(nb.LoadBalancer, where)],
                )
            ),
        )
        for column, asked in (("protocol", rng.sample(PROTOCOLS, 2)), ("name", names)):
            results = fetch(TABLE, [[column, "==", each] for each in asked], ("_uuid", "name"))
            expected = [
                {row.name for row in store.rows(nb.LoadBalancer).values() if getattr(row, column) == each}
                for each in asked
            ]
            assert [{row.name for row in rows} for rows in results] == expected


def test_cache_drops_the_least_recently_used_entry_and_refuses_one_beyond_its_capacity():
    cache = RowListCache(2 * (10 + ROWS_PER_ENTRY))
    version = object()
    for key, size in (("first", 10), ("second", 10), ("first", 10), ("third", 10), ("huge", 100)):
        assert cache.get(key, [key] * size, key.upper, version) == key.upper()
    assert [cache.at_version(key, version) for key in ("first", "second", "third", "huge")] == [
        "FIRST",
        None,
        "THIRD",
        None,
    ]


def test_few_requests_do_not_fetch_the_whole_table():
    rows, requests = counting(balancers(2 * MANY))
    for start in (0, MANY):
        assert len(rows.among(TABLE, "name", [f"lb{each}" for each in range(start, start + MANY)])) == MANY
    assert [len(conditions) for conditions in requests] == [MANY, MANY]


def test_cached_table_answers_lookups_by_other_columns():
    rows, requests = counting(balancers(100))
    rows.where(TABLE)
    assert [rows.where(TABLE, "name", f"lb{each}", columns="protocol")[0].protocol for each in range(0, 100, 2)].count(
        "udp"
    ) == 5
    assert len(requests) == 1 + FEW


@pytest.mark.long
@pytest.mark.parametrize("many", [1, 1000])
def test_flows_of_many_datapath_groups_are_fetched_with_few_scans_in_each_request(monkeypatch, many):
    lab = load(TENANTS)
    server = networks.servers(lab)[1]
    scans = []
    conditions = [["logical_dp_group", "==", ["uuid", row.uuid]] for row in lab.rows(sb.LogicalDPGroup)][1:]
    expected = [server.fetch("Logical_Flow", [each], ("_uuid", "match"))[0] for each in conditions]
    call = server.client.call
    monkeypatch.setattr(
        server.client, "call", lambda method, params: scans.append(len(params) - 1) or call(method, params)
    )
    monkeypatch.setattr(served_database, "SCANS_AT_ONCE", 1)
    monkeypatch.setattr(served_database, "MANY_GROUPS", many)
    found = server.fetch("Logical_Flow", conditions, ("_uuid", "match"))
    assert [sorted(rows, key=str) for rows in found] == [sorted(rows, key=str) for rows in expected]
    assert len(conditions) > 1 and scans == [1] * (1 if many == 1 else len(conditions))
