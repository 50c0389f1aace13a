"""A `Replica` connected to a `Server` in memory: its rows, its reported changes, its locks and conditions, and
reconnection.
"""

from __future__ import annotations

from typing import Any
from unittest.mock import Mock, patch

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pyovn.core.management import Commands
from pyovn.daemons.real.log_rate import MAX_LINES
from pyovn.daemons.standby import offer_cluster_reset
from pyovn.diagnostics.tools.doctor.node import RECENT_S
from pyovn.ovsdb.client.copy import Copy, Interest
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.operation import EVERY, Condition, Delete, Insert, Mutate, Mutation, Update, by_uuid
from pyovn.ovsdb.protocol.reconnect import MAX_BACKOFF_S
from pyovn.ovsdb.row import Table, values_of
from pyovn.schemas import nb, sb
from tests.ovsdb.switch_rows import PORT, SWITCH, commit, switch_with_port
from tests.ovsdb.wires import Wire, empty_database, new_server


def pair(database: Database, *, remembers: bool = False, **how: Any) -> Wire:
    """A replica of the database, connected and synced."""
    wire = Wire(Replica(nb, ["unix:a"], **how), {"unix:a": new_server(database, remembers=remembers)})
    wire.run()
    return wire


def same(replica: Replica, database: Database) -> bool:
    """Whether the replica's rows equal the database's."""
    for table in (SWITCH, PORT, nb.NBGlobal):
        copied = {uuid: values_of(row) for uuid, row in replica.rows(table).items()}
        if copied != {uuid: values_of(row) for uuid, row in database.tables[table.__table__].rows.items()}:
            return False
    return True


def test_replica_reports_its_initial_rows_as_inserts() -> None:
    database = empty_database()
    commit(database, *switch_with_port("a"))
    wire = pair(database)
    changes = wire.replica.take_changes()
    assert wire.replica.synced
    assert {(change.table, change.old) for change in changes} == {(SWITCH, None), (PORT, None)}
    assert wire.replica.take_changes() == []
    assert same(wire.replica, database)


def test_replica_reports_a_commit_with_the_old_and_the_new_row() -> None:
    database = empty_database()
    wire = pair(database)
    commit(database, *switch_with_port("a"))
    wire.run()
    (port,) = wire.replica.rows(PORT).values()
    wire.replica.take_changes()
    commit(
        database,
        Mutate(PORT, EVERY, [Mutation("options", "delete", ("a",)), Mutation("options", "insert", {"c": "3"})]),
    )
    wire.run()
    (change,) = wire.replica.take_changes()
    assert (change.table, change.uuid, change.old) == (PORT, port.uuid, port)
    assert change.new is not None and change.new.options == {"b": "2", "c": "3"}  # type: ignore[attr-defined]


def test_replica_has_its_own_inserted_rows_when_the_transaction_completes() -> None:
    database = empty_database()
    wire = pair(database)
    pending = wire.replica.transact(switch_with_port("a"))
    assert not pending.done
    wire.run()
    assert pending.done and pending.error is None
    assert [result.uuid for result in pending.results] == [*wire.replica.rows(PORT), *wire.replica.rows(SWITCH)]


def test_refused_transaction_reports_its_error() -> None:
    database = empty_database()
    wire = pair(database)
    pending = wire.replica.transact([Insert(nb.NBGlobal, {}), Insert(nb.NBGlobal, {})])
    wire.run()
    assert pending.done and pending.error is not None and pending.error.tag == "constraint violation"


def test_replica_finds_rows_by_column_value() -> None:
    database = empty_database()
    commit(database, *switch_with_port("a"), *[Insert(SWITCH, {"name": "b"})])
    wire = pair(database)
    assert [row.name for row in wire.replica.find(SWITCH, "name", "b")] == ["b"]
    assert list(wire.replica.find(PORT, "name", "none")) == []


@pytest.mark.parametrize("remembers", [True, False])
@pytest.mark.parametrize("meanwhile", [0, 1, 3])
def test_reconnect_fetches_only_missed_changes(meanwhile: int, remembers: bool) -> None:
    database = empty_database()
    commit(database, *switch_with_port("a"))
    wire = pair(database, remembers=remembers)
    wire.replica.take_changes()
    before = dict(wire.replica.rows(SWITCH))
    wire.cut()
    assert wire.replica.synced and not wire.replica.connected
    for number in range(meanwhile):
        commit(database, Insert(SWITCH, {"name": f"new{number}"}))
    wire.run(seconds=20)
    assert wire.replica.connected and same(wire.replica, database)
    assert len(wire.replica.take_changes()) == meanwhile
    # Unchanged rows keep their object identity.
    assert all(wire.replica.rows(SWITCH)[uuid] is row for uuid, row in before.items())


def test_reconnecting_to_a_server_with_another_history_reports_only_differences() -> None:
    one = empty_database()
    two = empty_database()
    for database in (one, two):
        commit(database, *switch_with_port("a"))
    wire = pair(one)
    wire.replica.take_changes()
    commit(two, Insert(SWITCH, {"name": "extra"}))
    wire.servers["unix:a"] = new_server(two)
    wire.cut()
    wire.run(seconds=20)
    assert same(wire.replica, two)
    assert [getattr(change.new, "name", None) for change in wire.replica.take_changes()] == ["extra"]


def test_the_next_remote_is_tried_when_one_is_dead() -> None:
    wire = Wire(Replica(nb, ["unix:dead", "unix:a"]), {"unix:a": new_server(empty_database())})
    wire.run()
    assert wire.replica.connected


def test_transaction_fails_at_once_without_a_connection() -> None:
    replica = Replica(nb, ["unix:dead"])
    pending = replica.transact([Insert(SWITCH, {"name": "x"})])
    assert pending.done and pending.error is not None


def test_transaction_in_flight_fails_when_the_connection_is_lost() -> None:
    wire = pair(empty_database())
    pending = wire.replica.transact([Insert(SWITCH, {"name": "x"})])
    wire.cut()
    assert pending.done and pending.error is not None and pending.error.tag == "disconnected"


def test_only_the_replica_that_holds_the_lock_can_commit() -> None:
    database = empty_database()
    server = new_server(database)
    first = Wire(Replica(nb, ["unix:a"], lock="ovn_northd"), {"unix:a": server})
    first.run()
    second = Wire(Replica(nb, ["unix:a"], lock="ovn_northd"), {"unix:a": server}, port=2000)
    second.run()
    assert (first.replica.has_lock, second.replica.has_lock) == (True, False)
    refused = second.replica.transact([Insert(SWITCH, {"name": "x"})])
    second.run()
    assert refused.error is not None and refused.error.tag == "not owner"
    first.cut()
    second.run()
    assert second.replica.has_lock and not first.replica.has_lock
    allowed = second.replica.transact([Insert(SWITCH, {"name": "x"})])
    second.run()
    assert allowed.error is None and len(allowed.results) == 1


def test_lock_is_released_and_requested_again_on_the_same_connection() -> None:
    server = new_server(empty_database())
    first = Wire(Replica(nb, ["unix:a"], lock="ovn_northd"), {"unix:a": server})
    second = Wire(Replica(nb, ["unix:a"], lock="ovn_northd"), {"unix:a": server}, port=2000)
    for wire in (first, second):
        wire.run()
    first.replica.want_lock(None)
    for data in first.replica.take():
        server.receive(first.port, data, 0.0)
    second.run()
    assert second.replica.has_lock
    first.replica.want_lock("ovn_northd")
    first.run()
    assert not first.replica.has_lock
    second.cut()
    first.run()
    assert first.replica.has_lock and first.replica.epoch == 1


def test_transaction_result_omits_the_lock_assert_even_if_the_lock_was_released_meanwhile() -> None:
    wire = pair(empty_database(), lock="ovn_northd")
    pending = wire.replica.transact([Insert(SWITCH, {"name": "x"})])
    wire.replica.want_lock(None)
    wire.run()
    assert pending.error is None and len(pending.results) == 1


def test_monitor_conditions_select_rows_and_can_be_changed() -> None:
    database = empty_database()
    for name in ("a", "b", "c"):
        commit(database, Insert(SWITCH, {"name": name}))
    wire = pair(database, tables={SWITCH: Interest(where=(Condition("name", "==", "a"),))})
    assert [row.name for row in wire.replica.rows(SWITCH).values()] == ["a"]
    wire.replica.set_conditions(SWITCH, [Condition("name", "==", "b"), Condition("name", "==", "c")])
    assert not wire.replica.conditions_applied
    wire.run()
    assert wire.replica.conditions_applied
    assert sorted(row.name for row in wire.replica.rows(SWITCH).values()) == ["b", "c"]
    wire.replica.set_conditions(SWITCH, [])
    wire.run()
    assert not wire.replica.rows(SWITCH)
    wire.replica.set_conditions(SWITCH, None)
    wire.run()
    assert len(wire.replica.rows(SWITCH)) == 3


def test_conditions_changed_while_disconnected_apply_after_the_reconnect() -> None:
    database = empty_database()
    for name in ("a", "b"):
        commit(database, Insert(SWITCH, {"name": name}))
    wire = pair(database, tables={SWITCH: Interest(where=(Condition("name", "==", "a"),))})
    wire.replica.set_conditions(SWITCH, [Condition("name", "==", "b")])
    wire.cut()
    wire.run(seconds=20)
    assert [row.name for row in wire.replica.rows(SWITCH).values()] == ["b"]


@pytest.mark.parametrize("is_update_in_flight", [False, True])
def test_client_does_not_resume_from_a_transaction_id_that_predates_its_new_conditions(
    is_update_in_flight: bool,
) -> None:
    database = empty_database()
    same_row = Insert(SWITCH, {"name": "b"}, uuid="00000000-0000-4000-8000-00000000000b")
    names = [Condition("name", "==", name) for name in "ab"]
    wire = pair(database, remembers=True, tables={SWITCH: Interest(where=(names[0],))})
    commit(database, Insert(SWITCH, {"name": "a"}), same_row)
    if not is_update_in_flight:
        wire.run()
    commit(database, Delete(SWITCH, [names[1]]))
    wire.replica.set_conditions(SWITCH, names)
    wire.run()
    wire.cut()
    commit(database, same_row)
    wire.run(seconds=20)
    assert sorted(row.name for row in wire.replica.rows(SWITCH).values()) == ["a", "b"]


def test_client_resumes_from_the_update_sent_for_its_new_conditions() -> None:
    database = empty_database()
    wire = pair(database, remembers=True, tables={SWITCH: Interest(where=())})
    commit(database, Insert(SWITCH, {"name": "a"}))
    wire.replica.set_conditions(SWITCH, None)
    wire.run()
    wire.cut()
    with patch.object(Copy, "replace_all") as fetched_all:
        wire.run(seconds=20)
    assert wire.replica.connected and not fetched_all.called


def test_client_fetches_all_rows_when_an_update_modifies_an_unknown_row() -> None:
    database = empty_database()
    wire = pair(database, remembers=True)
    commit(database, Insert(SWITCH, {"name": "a"}))
    wire.servers["unix:a"].take()
    commit(database, Update(SWITCH, EVERY, {"name": "b"}))
    wire.run(seconds=20)
    assert same(wire.replica, database)


def test_unmonitored_columns_hold_their_default_values() -> None:
    database = empty_database()
    commit(database, *switch_with_port("a"))
    wire = pair(database, tables={PORT: Interest(columns=("name",))})
    (port,) = wire.replica.rows(PORT).values()
    assert (port.name, port.options, port.addresses) == ("a-1", {}, ())
    assert not wire.replica.rows(SWITCH)


def test_leader_only_client_rejects_a_follower() -> None:
    server = new_server(empty_database())
    bystander = empty_database(sb)
    wire = Wire(Replica(nb, ["unix:a"], leader_only=True), {"unix:a": server})
    wire.run()
    assert wire.replica.connected
    server.add_database(bystander)
    wire.run()
    assert wire.replica.connected and wire.replica.epoch == 1
    own = server.databases["_Server"].database
    commit(own, Update(own.classes["Database"], [Condition("name", "==", "OVN_Northbound")], {"leader": False}))
    wire.run()
    assert not wire.replica.connected


@pytest.mark.parametrize(
    ("status", "stays"),
    [({"leader": False}, True), ({"connected": False}, False), ({"index": 8}, True), ({"index": 6}, False)],
)
def test_client_disconnects_from_a_cluster_member_that_is_stale_or_cut_off_from_its_cluster(
    status: dict[str, Any], stays: bool
) -> None:
    server = new_server(empty_database())
    own = server.databases["_Server"].database
    where = [Condition("name", "==", "OVN_Northbound")]
    commit(own, Update(own.classes["Database"], where, {"index": 7}))
    wire = Wire(Replica(nb, ["unix:a"]), {"unix:a": server})
    wire.run()
    assert wire.replica.connected
    commit(own, Update(own.classes["Database"], where, status))
    wire.run()
    assert wire.replica.connected is stays


def refusing_a_stale_cluster():
    """A replica whose cluster of three has gone back to older data, and the management commands of its daemon."""
    server = new_server(empty_database())
    own = server.databases["_Server"].database
    commit(own, Update(own.classes["Database"], EVERY, {"index": 7}))
    members = ["unix:a", "unix:b", "unix:c"]
    wire = Wire(Replica(nb, members), dict.fromkeys(members, server))
    commands = Commands()
    offer_cluster_reset(commands, {"nb": wire.replica})
    wire.run()
    commit(own, Update(own.classes["Database"], EVERY, {"index": 2}))
    wire.run(30)
    return wire, commands


def test_each_member_of_a_stale_cluster_gets_a_warning_that_names_the_command_to_accept_it(caplog):
    caplog.set_level("INFO")
    wire, commands = refusing_a_stale_cluster()
    warnings = [record.message for record in caplog.records if record.levelname == "WARNING"]
    assert [warning.partition(": ")[0] for warning in warnings] == ["unix:a", "unix:b", "unix:c"]
    assert all("stale data" in warning and "nb-cluster-state-reset" in warning for warning in warnings)
    assert not wire.replica.connected

    caplog.clear()
    commands.call("nb-cluster-state-reset", [])
    wire.run(10)
    assert wire.replica.connected
    assert caplog.messages == [f"{wire.replica.reconnect.remote}: connected"]


def test_stale_cluster_is_retried_slowly_and_logged_so_that_doctor_always_finds_the_warning(caplog):
    caplog.set_level("INFO")
    wire, _ = refusing_a_stale_cluster()
    connections = wire.replica.epoch
    lines = []
    for _ in range(60):
        caplog.clear()
        wire.run(RECENT_S)
        assert caplog.messages
        lines += caplog.messages
    assert all("stale data" in line for line in lines)
    assert len(lines) <= MAX_LINES
    assert wire.replica.epoch - connections <= 3 * 60 * RECENT_S / MAX_BACKOFF_S


def test_client_disconnects_from_an_unresponsive_server() -> None:
    wire = pair(empty_database())
    wire.servers.clear()
    wire.run(seconds=9.9)
    assert wire.replica.connected
    wire.run(seconds=0.2)
    assert not wire.replica.connected


STEP = st.one_of(
    st.tuples(st.just("insert"), st.sampled_from("abc")),
    st.tuples(st.just("delete"), st.sampled_from("abc")),
    st.tuples(st.just("options"), st.dictionaries(st.sampled_from("xyz"), st.sampled_from("12"), max_size=3)),
    st.tuples(st.just("addresses"), st.sets(st.sampled_from(["a", "b", "c"]))),
    st.tuples(st.just("tag"), st.none() | st.integers(1, 9)),
    st.tuples(st.just("cut"), st.none()),
)


@settings(max_examples=60, deadline=None)
@given(st.lists(STEP, max_size=12))
def test_replica_equals_the_database_after_random_events(steps: list[tuple[str, Any]]) -> None:
    database = empty_database()
    wire = pair(database)
    copy: dict[str, Table] = {}
    for what, value in steps:
        if what == "insert":
            # Ignore the outcome, because the insertion fails if the port's name is already taken.
            database.transact(switch_with_port(value))
        elif what == "delete":
            commit(database, Delete(SWITCH, [Condition("name", "==", value)]))
        elif what == "cut":
            wire.cut()
            continue
        else:
            given_value = tuple(sorted(value)) if isinstance(value, set) else value
            commit(
                database,
                *[
                    Update(PORT, by_uuid(uuid), {what: given_value})
                    for uuid in database.tables["Logical_Switch_Port"].rows
                ],
            )
        wire.run()
    wire.run(seconds=20)
    assert same(wire.replica, database)
    for change in wire.replica.take_changes():
        assert copy.get(change.uuid) is change.old
        if change.new is None:
            del copy[change.uuid]
        else:
            copy[change.uuid] = change.new
    assert copy.keys() == wire.replica.rows(SWITCH).keys() | wire.replica.rows(PORT).keys()


def test_an_update_that_fails_half_way_changes_nothing_and_all_rows_are_fetched_again():
    database = empty_database()
    wire = Wire(Replica(nb, ["unix:a"]), {"unix:a": new_server(database, remembers=True)})
    wire.run()
    database.transact([Insert(nb.LogicalSwitch, {"name": "real"})])
    wire.servers["unix:a"].take()
    rows = b'{"Logical_Switch":{"a":{"insert":{"name":"half"}},"b":7}}'
    update = b'{"id":null,"method":"update3","params":[["monid","OVN_Northbound"],"%b",%b]}' % (
        database.last_transaction_id.encode(),
        rows,
    )
    wire.replica.receive(None, update, 0.0)
    assert (wire.replica.connected, wire.replica.rows(nb.LogicalSwitch), wire.replica.take_changes()) == (False, {}, [])
    wire.run(10)
    assert [change.new.name for change in wire.replica.take_changes()] == ["real"]


def test_removing_all_remotes_disconnects_the_replica():
    wire = Wire(Replica(nb, ["unix:a"]), {"unix:a": new_server(empty_database())})
    wire.run()
    wire.replica.set_remotes([])
    wire.run(10)
    assert not wire.replica.connected and not wire.servers["unix:a"].sessions


def test_conversion_between_get_schema_and_monitor_causes_a_reconnect():
    server = new_server(empty_database())
    wire = Wire(Replica(nb, ["unix:a"]), {"unix:a": server})
    receive = server.receive

    def convert_once(port, data, now):
        if isinstance(data, bytes) and b"monitor_cond_since" in data and wire.replica.epoch == 1:
            server.replace_database(empty_database())
        receive(port, data, now)

    wire.servers["unix:a"] = Mock(wraps=server, receive=convert_once)
    wire.run(10)
    assert (wire.replica.connected, wire.replica.epoch) == (True, 2)
