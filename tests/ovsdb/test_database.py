"""Transactions as a whole: results, rollback, reporting commits to the journal callback and to listeners,
and waiting.
"""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pyovn.ovsdb.engine.database import Committed, Database
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Assert, Comment, Commit, Delete, Insert, Named, Update, Wait, by_uuid
from pyovn.ovsdb.protocol.wire import transact_json
from tests.ovsdb.sample import House, Room, check_integrity, contents, run, sample_database
from tests.ovsdb.strategies import operations


def test_failed_transaction_changes_nothing_and_returns_null_for_the_remaining_operations() -> None:
    database = sample_database()
    run(database, {"op": "insert", "table": "House", "row": {"name": "a"}})
    before = contents(database)
    results = run(
        database,
        {"op": "insert", "table": "House", "row": {"name": "b"}},
        {"op": "update", "table": "House", "where": [], "row": {"height": 3}},
        {"op": "delete", "table": "House", "where": [["name", "==", "a"]]},
        {"op": "insert", "table": "House", "row": {"name": 3}},
        {"op": "comment", "comment": "never"},
    )
    assert results[1:] == [
        {"count": 2},
        {"count": 1},
        {"error": "syntax error", "details": "expected string", "syntax": "3"},
        None,
    ]
    assert contents(database) == before
    check_integrity(database)


def test_error_at_commit_is_appended_as_an_extra_result() -> None:
    database = sample_database()
    mill = {"op": "insert", "table": "House", "row": {"name": "mill"}}
    results = run(database, mill, mill)
    assert [set(result) for result in results] == [{"uuid"}, {"uuid"}, {"error", "details"}]
    assert contents(database) == {"House": {}, "Room": {}, "Guest": {}}


def test_commit_is_journaled_before_listeners_run() -> None:
    database = sample_database()
    calls: list[tuple[str, Committed]] = []
    database.journal = lambda committed: calls.append(("journal", committed))
    database.listeners.append(lambda committed: calls.append(("listener", committed)))
    outcome = database.transact([Insert(House, {"name": "a"}), Comment("one"), Comment("two"), Commit(durable=True)])
    assert outcome is not None and outcome.error is None
    assert [caller for caller, _ in calls] == ["journal", "listener"]
    committed = calls[0][1]
    assert (committed.comment, committed.durable, len(committed.changes)) == ("one\ntwo", True, 1)
    assert database.last_transaction_id == committed.transaction_id
    calls.clear()
    database.transact([Update(House, [], {"name": "a"})])
    assert not calls


def test_journal_write_failure_rolls_back_the_transaction() -> None:
    database = sample_database()
    commits: list[Committed] = []
    database.listeners.append(commits.append)

    def fail(committed: Committed) -> None:
        raise OvsdbError("I/O error", "disk: write failed", io_error="No space left on device")

    database.journal = fail
    outcome = database.transact([Insert(House, {"name": "a"})])
    assert outcome is not None and outcome.error is not None and outcome.error.tag == "I/O error"
    assert not commits
    assert not database.tables["House"].rows


def test_commits_made_by_a_listener_are_reported_to_all_listeners_in_order() -> None:
    database = sample_database()
    first: list[str] = []
    second: list[str] = []

    def echo(committed: Committed) -> None:
        name = committed.changes[0].new.name  # type: ignore[union-attr]
        first.append(name)
        if len(name) < 3:
            database.transact([Insert(House, {"name": name + "x"})])

    database.listeners.append(echo)
    database.listeners.append(lambda committed: second.append(committed.changes[0].new.name))  # type: ignore[union-attr]
    database.transact([Insert(House, {"name": "a"})])
    assert first == second == ["a", "ax", "axx"]


@pytest.mark.parametrize(
    ("timeout_ms", "elapsed_ms", "waits", "details"),
    [
        (None, 1e9, True, ""),
        (100, 50, True, ""),
        (100, 101.5, False, '"wait" timed out after 101 ms'),
        (100, float("inf"), False, '"wait" timed out after 100 ms'),
        (0, 0, False, '"where" clause test failed'),
    ],
)
def test_wait_operation_times_out_with_error_details(
    timeout_ms: int | None, elapsed_ms: float, waits: bool, details: str
) -> None:
    database = sample_database()
    wait = Wait(House, [], ["name"], [{"name": "a"}], "==", timeout_ms)
    outcome = database.transact([Insert(House, {"name": "b"}), wait], elapsed_ms=elapsed_ms)
    assert (outcome is None) == waits
    assert not database.tables["House"].rows
    if outcome is not None:
        assert outcome.error is not None
        assert (outcome.error.tag, outcome.error.details) == ("timed out", details)


def test_assert_operation_fails_unless_the_client_holds_the_lock() -> None:
    database = sample_database()
    outcome = database.transact([Assert("l")])
    assert outcome is not None and outcome.error is not None
    assert str(outcome.error) == "not owner: Asserted lock l not held."
    held = database.transact([Assert("l")], holds_lock=lambda name: name == "l")
    assert held is not None and held.error is None


def test_rows_applied_from_a_file_or_server_must_keep_referential_integrity() -> None:
    database = sample_database()
    data = database.tables["House"]
    with pytest.raises(OvsdbError, match="references nonexistent row"):
        database.apply([(data, "u", House("u", rooms=("nowhere",)))])
    assert not data.rows


def test_named_uuid_may_be_used_before_its_row_is_inserted() -> None:
    database = sample_database()
    outcome = database.transact(
        [Insert(House, {"name": "a", "rooms": (Named("r"),)}), Insert(Room, {"number": 1}, uuid_name="r")]
    )
    assert outcome is not None and outcome.error is None
    (house,) = database.tables["House"].rows.values()
    assert getattr(house, "rooms") == (outcome.results[1].uuid,)  # noqa: B009
    database.transact([Delete(House, by_uuid(house.uuid))])
    assert not database.tables["Room"].rows


# Random transactions: integrity always holds, and a failed transaction changes nothing.


@settings(deadline=None, max_examples=150)
@given(st.lists(st.lists(operations(), min_size=1, max_size=4), max_size=6))
def test_random_transactions_keep_referential_integrity(transactions: list[list[dict[str, Any]]]) -> None:
    database = sample_database()
    database.tables["House"].find("height", 0.0)
    for transaction in transactions:
        check_transaction(database, transaction)


def check_transaction(database: Database, transaction: list[dict[str, Any]]) -> None:
    """Run a transaction, and check that integrity holds, that the reported changes are exact, and that a failure
    changes nothing.
    """
    before = contents(database)
    commits: list[Committed] = []
    database.listeners[:] = [commits.append]
    results = transact_json(database, transaction)
    assert results is not None
    after = contents(database)
    check_integrity(database)
    if any(result is None or "error" in result for result in results):
        assert after == before
        assert not commits
    different = {
        uuid
        for name in before
        for uuid in before[name].keys() | after[name].keys()
        if before[name].get(uuid) != after[name].get(uuid)
    }
    assert {change.uuid for committed in commits for change in committed.changes} == different
