"""Tests the server's side of the request `look_ahead`."""

import pytest

from pyovn.ovsdb.operation import Insert
from pyovn.ovsdb.serving import lookahead
from pyovn.schemas import nb
from tests.ovsdb.wires import Client, empty_database, new_server

SETS = "Address_Set"
NEXT = {"table": SETS, "column": "external_ids", "key": "next"}
BY_NAME = {"table": SETS, "column": "name", "sources": [NEXT]}
BY_ADDRESS = {"table": SETS, "column": "addresses"}
SEARCH = {"lookups": [BY_NAME, BY_ADDRESS], "starts": [[0, "a"]], "columns": {SETS: ["name"]}, "many": 9}


def search(**members):
    database = empty_database()
    rows = [
        {"name": name, "addresses": ("all", name), "external_ids": {"next": to, name: ""}}
        for name, to in ("ab", "bc", "ca", "da")
    ]
    database.transact([Insert(nb.AddressSet, row) for row in rows])
    return Client(new_server(database), 1).call("look_ahead", nb.SCHEMA, SEARCH | members)


@pytest.mark.parametrize(
    ("members", "names"),
    [
        ({}, "abc"),
        ({"lookups": [BY_NAME | {"only": ["name", ["a", "c"]]}]}, "a"),
        ({"lookups": [BY_NAME | {"sources": [NEXT | {"unless": [["external_ids", "b"]]}]}]}, "ab"),
        ({"starts": [[1, "all"]]}, "abcd"),
        ({"starts": [[1, "all"]], "many": 1}, "ab"),
    ],
)
def test_search_follows_the_rows_that_it_may(members, names):
    assert "".join(row["name"] for row in search(**members)[SETS].values()) == names


def test_result_has_only_the_elements_that_were_looked_up():
    assert [*search(lookups=[BY_ADDRESS], columns={SETS: ["addresses"]})[SETS].values()] == [{"addresses": "a"}]


@pytest.mark.parametrize(("limit", "value"), [("MAX_ROWS", 2), ("MAX_STEPS", 4)])
def test_search_ends_at_its_limits(monkeypatch, limit, value):
    monkeypatch.setattr(lookahead, limit, value)
    assert len(search()[SETS]) == 2


@pytest.mark.parametrize(
    "members",
    [
        {"many": "x"},
        {"starts": [[2, "a"]]},
        {"columns": {"None": ["name"]}},
        {"lookups": [BY_NAME | {"column": "__class__"}]},
        {"lookups": [BY_NAME | {"sources": [NEXT | {"column": "name"}]}]},
        {"lookups": [BY_NAME] * 100},
    ],
)
def test_invalid_search_gets_an_error(members):
    assert search(**members)["error"] == "syntax error"
