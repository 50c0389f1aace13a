"""Tests the request `list_watched`."""

import pytest

from pyovn.schemas import nb
from tests.ovsdb.wires import Client, empty_database, new_server

QUESTION = nb.SCHEMA, "Address_Set", "name", "ACL"
EVERYTHING = {"Address_Set": {}, "ACL": {}}


def watching(name):
    return {"Address_Set": {"where": [["name", "==", name]]}, "ACL": {}}


def test_values_are_those_that_clients_select_now():
    server = new_server(empty_database())
    asking, first, second = (Client(server, port) for port in (1, 2, 3))
    first.call("monitor_cond", nb.SCHEMA, 1, watching("a"))
    second.call("monitor_cond", nb.SCHEMA, 1, watching("b"))
    assert asking.call("list_watched", *QUESTION) == {"values": ["a", "b"], "complete": True}
    first.call("monitor_cancel", 1)
    assert asking.call("list_watched", *QUESTION) == {"values": ["b"], "complete": True}


@pytest.mark.parametrize(
    ("method", "tables", "has_lock", "is_complete"),
    [
        ("monitor_cond", EVERYTHING, False, False),
        ("monitor_cond", EVERYTHING, True, True),
        ("monitor_cond", {"Address_Set": {}}, False, True),
        ("monitor", EVERYTHING, False, True),
    ],
)
def test_client_that_may_be_a_relay_hides_others(method, tables, has_lock, is_complete):
    server = new_server(empty_database())
    asking = Client(server, 1)
    other = Client(server, 2)
    other.call(method, nb.SCHEMA, 1, tables)
    if has_lock:
        other.call("lock", "ovn_northd")
    assert asking.call("list_watched", *QUESTION)["complete"] == is_complete


def test_relay_never_knows_all_clients():
    server = new_server(empty_database())
    server.databases[nb.SCHEMA].forward = lambda params, reply: None
    assert not Client(server, 1).call("list_watched", *QUESTION)["complete"]


@pytest.mark.parametrize("params", [(), ("Address_Set",), ("Address_Set", 1, "ACL"), ("Address_Set", "name", [])])
def test_invalid_request_gets_an_error(params):
    assert Client(new_server(empty_database()), 1).call("list_watched", nb.SCHEMA, *params)["error"] == "syntax error"
