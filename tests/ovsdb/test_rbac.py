"""Role-based access control: the changes that a role allows on owned and foreign rows, with upstream's
error messages.
"""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pyovn.ovsdb.change import Change, changed_columns
from pyovn.ovsdb.engine.database import Committed
from pyovn.ovsdb.protocol.wire import operation_from_json
from pyovn.ovsdb.serving.rbac import Actor, check_allowed
from tests.ovsdb.roles import (
    ALL,
    BOTH,
    CASES,
    MINE,
    OWN,
    Colour,
    colours,
    delete,
    insert,
    mutate,
    update,
)
from tests.ovsdb.sample import run
from tests.ovsdb.wires import Client, new_server


@pytest.mark.parametrize(("permission", "operation", "refused"), CASES)
def test_role_permissions_are_enforced(permission: dict[str, Any], operation: dict[str, Any], refused: str) -> None:
    server = new_server(colours(**permission))
    client = Client(server, 1)
    server.sessions[1].actor = Actor("alice", "painter")
    (result,) = client.call("transact", "colours", operation)
    if not refused:
        assert "error" not in result, result
    else:
        details = f'RBAC rules for client "alice" role "painter" prohibit {refused}.'
        assert result == {"error": "permission error", "details": details}


@pytest.mark.parametrize("actor", [Actor("", "painter"), Actor("alice", "nobody's"), Actor("", "nobody's")])
def test_client_without_a_certificate_name_or_with_an_unknown_role_cannot_write(actor: Actor) -> None:
    server = new_server(colours(**ALL))
    client = Client(server, 1)
    server.sessions[1].actor = actor
    assert client.call("transact", "colours", update(MINE, value=1))[0]["error"] == "permission error"


def test_client_without_a_role_may_change_every_table() -> None:
    client = Client(new_server(colours(**OWN)), 1)
    assert client.call("transact", "colours", delete(BOTH), delete(BOTH, "Fixed")) == [{"count": 2}, {"count": 1}]


def test_role_is_not_restricted_in_a_database_without_rbac_tables() -> None:
    database = colours(**OWN)
    tables = {name: data for name, data in database.tables.items() if not name.startswith("RBAC")}
    check_allowed(tables, operation_from_json(tables, delete(BOTH), None, (1, 1)), Actor("eve", "painter"))


NAMES = st.sampled_from(["alice", "bob", "eve"])
WHERE = (
    st.just(list[Any]())
    | NAMES.map(lambda name: [["creator", "==", name]])
    | st.integers(0, 2).map(lambda n: [["value", "==", n]])
)
OPERATIONS = st.one_of(
    st.builds(insert, NAMES),
    st.builds(insert, NAMES, st.just("Fixed")),
    st.builds(lambda where, value: update(where, value=value), WHERE, st.integers(0, 2)),
    st.builds(lambda where, creator: update(where, creator=creator), WHERE, NAMES),
    st.builds(lambda where, mutator: mutate(where, ["value", mutator, 1]), WHERE, st.sampled_from(["+=", "-="])),
    st.builds(lambda where: mutate(where, ["owners", "insert", ["map", [["chassis", "alice"]]]]), WHERE),
    st.builds(delete, WHERE),
    st.builds(delete, st.just(BOTH), st.sampled_from(["Fixed", "RBAC_Role", "RBAC_Permission"])),
    st.builds(
        lambda where: {"op": "update", "table": "RBAC_Permission", "where": [], "row": {"authorization": ""}}, WHERE
    ),
)


@given(st.lists(st.lists(OPERATIONS, min_size=1, max_size=4), max_size=6))
def test_random_operations_change_only_permitted_columns(transactions: list[list[dict[str, Any]]]) -> None:
    database = colours(**OWN)
    free = colours(**OWN)
    server = new_server(database)
    client = Client(server, 1)
    server.sessions[1].actor = Actor("alice", "painter")
    committed: list[Committed] = []
    database.listeners.append(committed.append)
    for operations in transactions:
        results = client.call("transact", "colours", *operations)
        if not any(result is None or "error" in result for result in results):
            counts = [result.get("count") for result in run(free, *operations)]
            assert [result.get("count") for result in results] == counts, (
                "an allowed transaction must have the same results as without roles"
            )
    for old, new in ((change.old, change.new) for each in committed for change in each.changes):
        rows = [row for row in (old, new) if row is not None]
        assert all(isinstance(row, Colour) and row.creator == "alice" for row in rows)
        assert len(rows) == 1 or changed_columns(Change(Colour, "", old, new)) == ("value",)
