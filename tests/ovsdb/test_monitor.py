"""Monitor views: the rows that they select, their initial rows, and the caching of updates."""

from __future__ import annotations

from typing import Any

import pytest

from pyovn.ovsdb.data.condition import ALWAYS, NEVER
from pyovn.ovsdb.operation import Condition, Insert
from pyovn.ovsdb.serving.monitor import any_of, view_of
from pyovn.schemas import nb
from tests.ovsdb.wires import empty_database

ROW = nb.LogicalSwitch("00000000-0000-4000-8000-00000000000a", name="a", external_ids={"k": "v"}, ports=())

MATCHES = [
    ([Condition("name", "==", "a")], True),
    ([Condition("name", "==", "b")], False),
    ([Condition("name", "==", "b"), Condition("_uuid", "==", ROW.uuid)], True),
    ([Condition("name", "!=", "a"), Condition("external_ids", "includes", {"k": "v"})], True),
    ([Condition("external_ids", "==", {"k": "w"})], False),
    ([NEVER], False),
    ([NEVER, ALWAYS], True),
]


@pytest.mark.parametrize(("conditions", "shown"), MATCHES)
def test_monitor_selects_a_row_that_meets_any_condition(conditions: list[Condition], shown: bool) -> None:
    matches = any_of(empty_database().tables["Logical_Switch"], conditions)
    assert matches is not None and matches(ROW) == shown


def test_monitor_without_conditions_selects_every_row() -> None:
    assert any_of(empty_database().tables["Logical_Switch"], []) is None


INITIALS: list[tuple[Any, bytes]] = [
    ({"columns": ["name"]}, b'{"initial":{"name":"a"}}'),
    ({"columns": []}, b'{"initial":{}}'),
    ({"columns": ["ports", "other_config"]}, b'{"initial":{}}'),
    ({"columns": ["name"], "select": {"initial": False}}, b""),
    (
        [{"columns": ["name"], "select": {"initial": False}}, {"columns": ["external_ids"]}],
        b'{"initial":{"external_ids":["map",[["k","v"]]]}}',
    ),
    ({"columns": ["name"], "where": [["name", "==", "b"]]}, b""),
]


@pytest.mark.parametrize(("request_", "row"), INITIALS)
def test_monitor_reply_encodes_the_requested_columns_of_the_initial_rows(request_: Any, row: bytes) -> None:
    database = empty_database()
    database.transact([Insert(nb.LogicalSwitch, {"name": "a", "external_ids": {"k": "v"}}, uuid=ROW.uuid)])
    initial = view_of(database, "update2", {"Logical_Switch": request_}, None).initial()
    assert initial == (b'{"Logical_Switch":{"%b":%b}}' % (ROW.uuid.encode(), row) if row else b"{}")


def test_encoded_monitor_update_is_cached() -> None:
    view = view_of(empty_database(), "update2", {"Logical_Switch": {}}, None)
    assert view.update("t", []) is view.update("t", [])
