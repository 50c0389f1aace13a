"""Applying updates in each format to a `Copy`, including updates from servers with older or newer schemas."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from pyovn.ovsdb.client.copy import EVERYTHING, Copy, Interest
from pyovn.ovsdb.data.schema import DatabaseSchema
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Condition
from pyovn.ovsdb.row import schema_of, tables_of, values_of
from pyovn.schemas import nb, sb

U = "00000000-0000-4000-8000-00000000000a"
SWITCH = "Logical_Switch"


def a_copy(interest: Interest = EVERYTHING) -> Copy:
    return Copy("OVN_Northbound", tables_of(nb), {SWITCH: interest})


def held(copy: Copy) -> Any:
    """The test switch's name and `other_config`, or None if it does not exist."""
    row: Any = copy.tables[SWITCH].rows.get(U)
    return None if row is None else (row.name, row.other_config)


STEPS: list[tuple[str, Any, Any]] = [
    ("update2", {"insert": {"name": "a", "other_config": ["map", [["x", "1"]]]}}, ("a", {"x": "1"})),
    ("update2", {"modify": {"other_config": ["map", [["x", "1"], ["y", "2"]]]}}, ("a", {"y": "2"})),
    ("update2", {"modify": {"other_config": ["map", [["y", "3"]]], "name": "b", "unheard_of": 1}}, ("b", {"y": "3"})),
    ("update", {"old": {"name": "b"}, "new": {"name": "c", "other_config": ["map", []]}}, ("c", {})),
    ("update3", {"delete": None}, None),
    ("update3", {"delete": None}, None),
    ("update", {"new": {"name": "d", "unheard_of": ["set", []]}}, ("d", {})),
    ("update", {"old": {"name": "d"}}, None),
]


def test_each_monitor_update_format_is_applied_to_the_replica() -> None:
    copy = a_copy()
    for form, update, row in STEPS:
        before = copy.tables[SWITCH].rows.get(U)
        changes = copy.apply({SWITCH: {U: update}, "Unheard_Of": {}}, form=form)
        assert held(copy) == row
        assert [change.old for change in changes] == ([before] if before is not None or row is not None else [])


def test_reloading_all_rows_reports_only_the_rows_that_differ() -> None:
    copy = a_copy()
    other = U[:-1] + "b"
    rows = {uuid: {"initial": {"name": name}} for uuid, name in ((U, "a"), (other, "b"))}
    assert len(copy.replace_all({SWITCH: rows}, form="update2")) == 2
    assert copy.replace_all({SWITCH: rows}, form="update2") == []
    (gone,) = copy.replace_all({SWITCH: {U: rows[U]}}, form="update2")
    assert gone.uuid == other and gone.new is None


def test_values_outside_the_local_schemas_constraints_are_accepted() -> None:
    copy = Copy("OVN_Northbound", tables_of(nb), {"ACL": EVERYTHING})
    copy.apply({"ACL": {U: {"insert": {"action": "sing", "priority": 99999}}}}, form="update2")
    (row,) = copy.tables["ACL"].rows.values()
    assert isinstance(row, nb.ACL) and (row.action, row.priority) == ("sing", 99999)


REQUESTS: list[tuple[Interest, Any]] = [
    (Interest(columns=("name", "acls")), {"columns": ["name"]}),
    (Interest(columns=("name",), where=()), {"columns": ["name"], "where": [False]}),
    (
        Interest(columns=("name",), where=(Condition("name", "==", "a"),)),
        {"columns": ["name"], "where": [["name", "==", "a"]]},
    ),
]


@pytest.mark.parametrize(("interest", "request_"), REQUESTS)
def test_only_columns_that_the_server_has_are_requested(interest: Interest, request_: Any) -> None:
    theirs = schema_of(nb).tables[SWITCH]
    older = type(theirs)(SWITCH, {name: column for name, column in theirs.columns.items() if name != "acls"})
    schema = DatabaseSchema(nb.SCHEMA, "1.0.0", "", {SWITCH: older})
    assert a_copy(interest).requests(schema, conditional=True) == {SWITCH: [request_]}
    assert Copy("OVN_Northbound", tables_of(nb), {"ACL": EVERYTHING}).requests(schema, conditional=True) == {}


def test_equal_references_are_interned() -> None:
    copy = Copy("OVN_Southbound", tables_of(sb), dict.fromkeys(tables_of(sb), EVERYTHING))
    rows = {
        f"{number:08x}-0000-4000-8000-000000000000": {
            "initial": {"logical_datapath": ["uuid", "D" * 8 + "-0000-4000-8000-000000000001"]}
        }
        for number in range(3)
    }
    copy.replace_all({"Logical_Flow": rows}, form="update2")
    read: list[Any] = list(copy.tables["Logical_Flow"].rows.values())
    found = [row.logical_datapath for row in read]
    assert found == ["d" * 8 + "-0000-4000-8000-000000000001"] * 3
    assert found[1] is found[2]


D = ["uuid", "D" * 8 + "-0000-4000-8000-000000000001"]
INITIAL_ROWS: list[tuple[str, dict[str, Any]]] = [
    ("Logical_Flow", {}),
    (
        "Logical_Flow",
        {
            "logical_datapath": D,
            "priority": 3,
            "match": '"é" && "\\"',
            "external_ids": ["map", [["b", "1"], ["a", "2"]]],
        },
    ),
    ("Logical_Flow", {"pipeline": "ingress", "table_id": 5, "controller_meter": "m"}),
    (
        "Logical_Flow",
        {"logical_datapath": ["set", []], "tags": ["map", []], "a column of a newer schema": ["set", [1, 2]]},
    ),
    ("Logical_Flow", {"priority": 3.0, "match": ["set", ["x"]], "_version": D}),
    (
        "Port_Binding",
        {"tag": 5, "up": True, "mac": ["set", ["b", "a"]], "nat_addresses": "c", "chassis": D, "_version": D},
    ),
    ("Chassis", {"encaps": D, "nb_cfg": 7}),
]


@pytest.mark.parametrize("table, columns", INITIAL_ROWS)
def test_initial_rows_loaded_from_raw_json_equal_those_loaded_from_decoded_json(
    table: str, columns: dict[str, Any]
) -> None:
    updates = {table: {f"0000000{number}-0000-4000-8000-000000000000": {"initial": columns} for number in range(2)}}
    found = []
    for given in (updates, msgspec.Raw(msgspec.json.encode(updates))):
        copy = Copy("OVN_Southbound", tables_of(sb), dict.fromkeys(tables_of(sb), EVERYTHING))
        assert len(copy.replace_all(given, form="update2")) == 2
        assert copy.replace_all(given, form="update2") == []
        found.append([(row.uuid, row.version, values_of(row)) for row in copy.tables[table].rows.values()])
    assert found[0] == found[1]


@pytest.mark.parametrize(
    "columns",
    [
        {"match": 5},
        {"priority": "x"},
        {"priority": True},
        {"logical_datapath": ["uuid", "x"]},
        {"logical_datapath": ["uuid", 5]},
        {"external_ids": ["map", [["a", 5]]]},
        {"external_ids": ["map", [["a"]]]},
        {"external_ids": ["map", [["a", "b"], ["a", "c"]]]},
    ],
)
def test_monitor_update_with_an_invalid_column_value_is_refused(columns: dict[str, Any]) -> None:
    copy = Copy("OVN_Southbound", tables_of(sb), dict.fromkeys(tables_of(sb), EVERYTHING))
    updates = {"Logical_Flow": {"00000000-0000-4000-8000-000000000000": {"initial": columns}}}
    with pytest.raises(OvsdbError):
        copy.replace_all(updates, form="update2")
    with pytest.raises(OvsdbError):
        copy.replace_all(msgspec.Raw(msgspec.json.encode(updates)), form="update2")
    assert not copy.tables["Logical_Flow"].rows
