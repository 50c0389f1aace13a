"""Tests that the writer isolates refused rows, so that they delay no other rows."""

import logging

import pytest

from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Insert, Named, Update, by_uuid
from pyovn.ovsdb.store import Pending
from pyovn.query.edits.writer import OPERATIONS, Writer
from pyovn.schemas import sb
from tests.controller.host import database


def writer_of(store):
    return Writer("OVNSB", store, OPERATIONS, logging.getLogger("main"))


def meter(name):
    """The operations that insert a meter. Meter names are unique, so tests can provoke refusals."""
    band = Insert(sb.MeterBand, {"action": "drop", "rate": 1}, uuid_name=f"band_{name}")
    return [Insert(sb.Meter, {"name": name, "unit": "pktps", "bands": (Named(band.uuid_name),)}), band]


@pytest.fixture
def store():
    made = Local(database(sb, 1))
    made.transact(meter("taken") + meter("gone"))
    return made


def missing(store, *names):
    """The groups of operations to write: an insert for each missing meter in `names`, and a rename that is refused as a
    duplicate.
    """
    wrong = (
        [[Update(sb.Meter, by_uuid(uuid_of(store, "gone")), {"name": "taken"})]]
        if store.find(sb.Meter, "name", "gone")
        else []
    )
    return [*(meter(name) for name in names if not store.find(sb.Meter, "name", name)), *wrong]


def uuid_of(store, name):
    return next(iter(store.find(sb.Meter, "name", name))).uuid


def run(writer, store, now, *names):
    """Let the writer send until it has nothing left to do at `now`."""
    for _ in range(40):
        if writer.ready(now):
            writer.send(missing(store, *names), now)


def names_of(store):
    return {row.name for row in store.rows(sb.Meter).values()}


def test_other_rows_are_written_and_the_refusal_is_logged_once(store, caplog):
    writer = writer_of(store)
    run(writer, store, 0.0, *"abcdefgh")
    assert names_of(store) == {"taken", "gone", *"abcdefgh"}
    assert [text.partition(":")[0] for text in caplog.messages] == [
        f"OVNSB commit failed, Meter {uuid_of(store, 'gone')}"
    ]
    sent = writer.count
    assert sent < 16
    assert writer.due(0.0) == 1.0
    # The refused row is retried later in its own transaction, and again delays no other row.
    run(writer, store, 1.0, *"abcdefghi")
    assert "i" in names_of(store)
    assert writer.count == sent + 2
    assert len(caplog.messages) == 1
    assert writer.due(1.0) == 3.0


def test_new_refusal_reason_is_logged_again(store, caplog):
    writer = writer_of(store)
    wrong = uuid_of(store, "gone")
    for now, column, value in ((0.0, "name", "taken"), (10.0, "name", "taken"), (20.0, "unit", "bananas")):
        assert writer.ready(now)
        writer.send([[Update(sb.Meter, by_uuid(wrong), {column: value})]], now)
        assert writer.ready(now)
    assert ["multiple rows" in text for text in caplog.messages] == [True, False]


def test_corrected_row_is_written_with_the_others(store):
    writer = writer_of(store)
    run(writer, store, 0.0)
    store.transact([Update(sb.Meter, by_uuid(uuid_of(store, "taken")), {"name": "moved"})])
    run(writer, store, 1.0)
    assert names_of(store) == {"moved", "taken"}
    assert writer.due(1.0) == float("inf")


class Deaf:
    """A database that cannot be reached."""

    schema = None
    connected = False

    def transact(self, operations):
        return Pending(done=True, error=OvsdbError("disconnected", "connection closed"))


def test_disconnect_marks_no_row_as_refused():
    writer = writer_of(Deaf())
    assert writer.send([meter("a"), meter("b")], 0.0)
    assert not writer.ready(0.0)
    assert writer.due(0.0) == 1.0
    assert writer.ready(1.0)
    assert writer.count == 1


def test_disconnect_is_logged_once(store, caplog):
    class Reachable(Deaf):
        connected = True

    caplog.set_level("INFO")
    away = Reachable()
    writer = writer_of(away)
    assert writer.ready(0.0)
    away.connected = False
    assert writer.ready(1.0)
    assert writer.ready(2.0)
    assert len(caplog.messages) == 1
    assert caplog.messages[0].startswith("OVNSB commit failed")


def test_refused_column_does_not_block_other_columns(store):
    writer = writer_of(store)
    row = by_uuid(uuid_of(store, "gone"))
    for now, unit in ((0.0, "pktps"), (0.5, "kbps")):
        for _ in range(9):
            if writer.ready(now):
                writer.send([[Update(sb.Meter, row, {"name": "taken"})], [Update(sb.Meter, row, {"unit": unit})]], now)
        (changed,) = store.find(sb.Meter, "name", "gone")
        assert changed.unit == unit


class Distant:
    """A database that answers transactions only at the next `round_trip`."""

    schema = None
    connected = True

    def __init__(self, store):
        self._store = store
        self._waiting = []

    def transact(self, operations):
        self._waiting.append((pending := Pending(), operations))
        return pending

    def round_trip(self, answered=None):
        """Answer the waiting transactions. With `answered`, the connection ends after that many."""
        for pending, operations in self._waiting[:answered]:
            pending.done, pending.error = True, self._store.transact(operations).error
        for pending, _ in self._waiting:
            if not pending.done:
                pending.done, pending.error = True, OvsdbError("disconnected", "connection closed")
        self._waiting.clear()


def binding_of_deleted_router(number):
    datapath = "00000000-0000-4000-8000-00000000dead"
    return [
        Insert(
            sb.MACBinding,
            {"logical_port": f"r{number}", "ip": "192.0.2.1", "mac": "02:00:00:00:00:01", "datapath": datapath},
        )
    ]


def round_trips_until_ready(writer, now):
    for count in range(1, 2000):
        writer.store.round_trip()
        if writer.ready(now):
            return count
    raise AssertionError("the writer never becomes ready")


def test_many_refused_rows_delay_other_writes_by_few_round_trips(store):
    writer = writer_of(Distant(store))
    refused = list(map(binding_of_deleted_router, range(500)))
    writer.send([*refused, meter("a")], 0.0)
    assert round_trips_until_ready(writer, 0.0) <= 4
    assert len(writer.left_out) == 500
    writer.send([*refused, meter("b")], 1.0)
    assert round_trips_until_ready(writer, 1.0) == 1
    assert names_of(store) == {"taken", "gone", "a", "b"}


def test_disconnect_ends_the_search_for_refused_rows(store):
    writer = writer_of(Distant(store))
    writer.send(map(binding_of_deleted_router, range(100)), 0.0)
    for answered in (None, 2):
        writer.store.round_trip(answered)
        assert not writer.ready(0.0)
    assert (writer.idle, writer.left_out, writer.take_loss(), writer.due(0.0)) == (True, [], True, 1.0)
