"""Writes to a server whose schema lacks a column."""

import json
import logging

import pytest

from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.client.missing_columns import MissingColumns
from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.operation import EVERY, Condition, Delete, Insert, Mutate, Mutation, Update
from pyovn.ovsdb.row import schema_of
from pyovn.query.edits.writer import OPERATIONS, Writer
from pyovn.schemas import sb
from tests.controller.host import database


def older_schema():
    schema = json.loads(json.dumps(schema_of(sb).to_json()))
    del schema["tables"]["FDB"]["columns"]["timestamp"]
    del schema["tables"]["ACL_ID"]
    return schema_from_json(schema)


class OlderStore(Local):
    schema = older_schema()


LATER = Mutation("timestamp", "+=", 1)
NEXT_PORT = Mutation("port_key", "+=", 1)
OLD_ROWS = [Condition("timestamp", "<", 5)]


@pytest.mark.parametrize(
    ("operation", "sent"),
    [
        (Insert(sb.FDB, {"mac": "a", "timestamp": 1}, "name"), [Insert(sb.FDB, {"mac": "a"}, "name")]),
        (Insert(sb.FDB, {"timestamp": 1}), [Insert(sb.FDB, {})]),
        (Update(sb.FDB, OLD_ROWS, {"mac": "a", "timestamp": 1}), [Update(sb.FDB, OLD_ROWS, {"mac": "a"})]),
        (Update(sb.FDB, EVERY, {"timestamp": 1}), []),
        (Mutate(sb.FDB, OLD_ROWS, [LATER, NEXT_PORT]), [Mutate(sb.FDB, OLD_ROWS, [NEXT_PORT])]),
        (Mutate(sb.FDB, EVERY, [LATER]), []),
        (Delete(sb.FDB, OLD_ROWS), [Delete(sb.FDB, OLD_ROWS)]),
        (Insert(sb.ACLID, {"id": 1}), [Insert(sb.ACLID, {"id": 1})]),
    ],
)
def test_column_is_left_out_of_the_values_but_never_of_the_conditions(operation, sent):
    assert MissingColumns().leave_out([operation], OlderStore.schema) == sent


def test_lasting_difference_causes_one_log_line_and_no_transaction_until_the_conversion(caplog):
    store = OlderStore(database(sb, 1))
    writer = Writer("SB", store, OPERATIONS, logging.getLogger("main"))
    assert writer.send([[Insert(sb.FDB, {"mac": "a", "dp_key": 1, "port_key": 1, "timestamp": 7})]], 0)
    correction = [[Update(sb.FDB, EVERY, {"timestamp": 7})]]
    assert writer.ready(0)
    assert not writer.send(correction, 0)
    assert [row.timestamp for row in store.rows(sb.FDB).values()] == [0]
    assert caplog.text.count("FDB table in OVN_Southbound database lacks timestamp column") == 1

    store.schema = schema_of(sb)
    assert writer.send(correction, 0)
    assert [row.timestamp for row in store.rows(sb.FDB).values()] == [7]
