"""The database of a relay or backup (`Followed`) equals its source server's after every commit, and has the same
transaction ids.
"""

from __future__ import annotations

import logging

import pytest

from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import EVERY, Delete, Insert, Named, Operation, Update
from pyovn.ovsdb.row import schema_of, tables_of
from pyovn.ovsdb.serving.relay import Followed, check_replicable
from pyovn.schemas import nb
from tests.ovsdb.wires import Wire, empty_database, new_server

SWITCH = nb.LogicalSwitch


def contents(database: Database) -> dict[str, dict[str, str]]:
    """Every row, by table and uuid."""
    return {
        name: {uuid: repr(row) for uuid, row in data.rows.items()}
        for name, data in database.tables.items()
        if data.rows
    }


def wired(source: Database, copy: Database, *, exclude: frozenset[str] = frozenset()) -> Wire:
    followed = Followed(nb.SCHEMA, lambda schema: copy, exclude)
    return Wire(Replica(followed, ["unix:a"], not_server="another"), {"unix:a": new_server(source, remembers=True)})


STEPS: list[list[Operation]] = [
    [Insert(SWITCH, {"name": "a", "external_ids": {"k": "v"}})],
    [
        Insert(nb.LogicalSwitchPort, {"name": "p", "tag": 7}, uuid_name="p"),
        Update(SWITCH, EVERY, {"ports": (Named("p"),)}),
    ],
    [Update(SWITCH, EVERY, {"external_ids": {"k": "w", "l": "x"}}), Update(nb.LogicalSwitchPort, EVERY, {"tag": None})],
    [Update(SWITCH, EVERY, {"ports": ()})],
    [Delete(SWITCH, EVERY), Insert(SWITCH, {"name": "b"})],
]


def test_relay_has_the_same_rows_and_transaction_id_as_its_source_after_each_commit() -> None:
    source = empty_database()
    copy = empty_database()
    copy.transact([Insert(SWITCH, {"name": "of old"})])
    wire = wired(source, copy)
    wire.run()
    for step in STEPS:
        outcome = source.transact(step)
        assert outcome is not None and outcome.error is None
        wire.run()
        assert contents(copy) == contents(source)
        assert copy.last_transaction_id == source.last_transaction_id


def test_relay_catches_up_after_a_disconnect() -> None:
    source = empty_database()
    copy = empty_database()
    source.transact(STEPS[0])
    wire = wired(source, copy)
    wire.run()
    commit_sizes: list[int] = []
    copy.listeners.append(lambda committed: commit_sizes.append(len(committed.changes)))
    wire.cut()
    source.transact(STEPS[1])
    source.transact(STEPS[2])
    wire.run(20)
    assert contents(copy) == contents(source)
    assert commit_sizes == [2]


def test_excluded_tables_are_not_replicated() -> None:
    source = empty_database()
    copy = empty_database()
    copy.transact([Insert(nb.AddressSet, {"name": "own"})])
    source.transact([Insert(nb.AddressSet, {"name": "other"}), *STEPS[0]])
    wired(source, copy, exclude=frozenset({"Address_Set"})).run()
    assert [getattr(row, "name", "") for row in copy.tables["Address_Set"].rows.values()] == ["own"]
    assert copy.tables["Logical_Switch"].rows.keys() == source.tables["Logical_Switch"].rows.keys()


def test_server_refuses_to_replicate_itself() -> None:
    source = empty_database()
    copy = empty_database()
    server = new_server(source)
    wire = Wire(
        Replica(Followed(nb.SCHEMA, lambda schema: copy), ["unix:a"], not_server=server.server_id), {"unix:a": server}
    )
    source.transact(STEPS[0])
    wire.run()
    assert wire.replica.has_reached_itself
    assert not contents(copy)


def test_source_with_a_smaller_schema_is_accepted() -> None:
    ours = schema_of(nb)
    schema_json = schema_of(nb).to_json()
    del schema_json["tables"]["Mirror"], schema_json["tables"]["Logical_Switch"]["columns"]["copp"]
    schema_json["tables"]["Logical_Switch_Port"]["columns"].pop("mirror_rules")
    schema_json["version"] = "1.0.0"
    smaller = schema_from_json(schema_json)
    check_replicable(nb.SCHEMA, ours, smaller)
    with pytest.raises(OvsdbError, match="does not fit"):
        check_replicable(nb.SCHEMA, smaller, ours)


def test_source_with_a_larger_schema_is_refused_with_a_growing_backoff(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    schema_json = schema_of(nb).to_json()
    schema_json["tables"]["Logical_Switch"]["columns"]["more"] = {"type": "string"}
    schema_json["version"] = "99.0.0"
    schema = schema_from_json(schema_json)
    source = Database(schema, tables_of(nb), empty_database().new_uuid)
    copy = empty_database()

    def accept(theirs: object) -> Database:
        check_replicable(nb.SCHEMA, copy.schema, schema)
        return copy

    wire = Wire(Replica(Followed(nb.SCHEMA, accept), ["unix:a"]), {"unix:a": new_server(source)})
    wire.run(60)
    assert not wire.replica.connected
    assert "does not fit" in caplog.text
    assert wire.replica.reconnect.backoff_s == wire.replica.reconnect.max_backoff_s
