"""Permissions of read-only sessions and sessions with an RBAC role: access to other databases, locks, transactions that
wait, and transactions that a relay forwards.
"""

from __future__ import annotations

import pytest

from pyovn.ovsdb.protocol.jsonrpc import Reply, Request
from pyovn.ovsdb.serving.rbac import Actor
from pyovn.schemas import sb
from tests.ovsdb.roles import BOTH, BY_KEY, CASES, MINE, OWN, colours, delete, insert, update
from tests.ovsdb.sample import run
from tests.ovsdb.wires import Client, deliver, empty_database, new_server

NB = "OVN_Northbound"
PAINTERS = [Actor("alice", "painter"), Actor("alice", "painter", "colours")]
UNTIL_CAROL = {
    "op": "wait",
    "table": "Colour",
    "where": [["creator", "==", "carol"]],
    "columns": ["creator"],
    "until": "!=",
    "rows": [],
}


def session_of(server, actor=PAINTERS[0], *, read_only=False):
    client = Client(server, 1)
    server.sessions[1].actor = actor
    server.sessions[1].read_only = read_only
    return client


@pytest.mark.parametrize("actor", PAINTERS)
@pytest.mark.parametrize(
    "call",
    [
        ("get_schema", NB),
        ("transact", NB, {"op": "select", "table": "ACL", "where": []}),
        ("transact", NB, delete([], "ACL")),
        ("monitor", NB, 1, {}),
        ("monitor_cond", NB, 1, {}),
        ("convert", NB, {}),
        ("monitor_cond_since", NB, 1, {}, "00000000-0000-0000-0000-000000000000"),
    ],
)
def test_client_with_an_rbac_role_sees_only_the_database_of_that_role(actor, call):
    client = session_of(new_server(colours(**OWN), empty_database()), actor)
    assert client.call(*call)["error"] == "unknown database"
    assert client.call("list_dbs") == ["_Server", "colours"]
    assert client.call("monitor", "_Server", 2, {}) == {}
    assert client.call("transact", "colours", update(MINE, value=1)) == [{"count": 1}]


def test_role_from_a_configuration_file_cannot_see_a_database_without_roles():
    assert session_of(new_server(empty_database())).call("list_dbs") == ["_Server"]


@pytest.mark.parametrize("method", ["lock", "steal"])
def test_client_with_an_rbac_role_can_take_locks_only_on_a_server_with_one_database(method):
    server = new_server(colours(**OWN))
    client = session_of(server)
    client.call("set_db_change_aware", True)
    assert client.call(method, "x") == {"locked": True}
    server.add_database(empty_database())
    deliver(server, client)
    assert client.closed is not None and server.locks.owner("x") is None
    assert session_of(server).call(method, "x")["error"] == "permission error"


@pytest.mark.parametrize("method", ["lock", "steal", "unlock"])
@pytest.mark.parametrize("model", ["active", "backup", "relay"])
@pytest.mark.parametrize("is_host", [False, True], ids=["read-only", "host"])
def test_restricted_client_cannot_take_the_lock_of_ovn_northd(method, model, is_host):
    server = new_server()
    server.add_database(empty_database(sb), forward=(lambda params, then: None) if model == "relay" else None)
    server.databases[sb.SCHEMA].read_only = model == "backup"
    northd = Client(server, 2)
    assert northd.call("lock", "ovn_northd") == {"locked": True}

    if is_host:
        host = session_of(server, Actor("host1", "ovn-controller", sb.SCHEMA))
        refusal = "syntax error" if method == "unlock" else "permission error"
        assert host.call(method, "ovn_northd")["error"] == refusal
    else:
        reader = session_of(server, Actor(), read_only=True)
        assert reader.call(method, "ovn_northd") == "lock and unlock methods not allowed, DB server is read only."
    assert server.locks.owner("ovn_northd") is server.sessions[2]

    northd.call("unlock", "ovn_northd")
    assert server.locks.owner("ovn_northd") is None


def test_role_loses_a_lock_that_it_took_before_the_southbound_database_was_added():
    server = new_server()
    host = session_of(server, Actor("host1", "ovn-controller"))
    host.call("set_db_change_aware", True)
    assert host.call("lock", "ovn_northd") == {"locked": True}
    server.add_database(empty_database(sb))
    deliver(server, host)
    assert server.locks.owner("ovn_northd") is None


class Relayed:
    """A relay whose copy never changes. Forwarded transactions are held until `finish` runs them on `source`."""

    def __init__(self, **permission):
        self.source = colours(**permission)
        self.server = new_server()
        self.forwarded = []
        self.server.add_database(
            colours(**permission), forward=lambda params, then: self.forwarded.append((params, then))
        )

    def finish(self, client):
        for params, then in self.forwarded:
            then(Reply(0, run(self.source, *params[1:])))
        deliver(self.server, client)
        return client.heard[-1].result


@pytest.mark.parametrize("is_relay", [False, True])
@pytest.mark.parametrize(
    ("actor", "read_only", "error"), [(Actor(), True, "not allowed"), (PAINTERS[0], False, "permission error")]
)
def test_forbidden_transaction_is_refused_before_it_waits(is_relay, actor, read_only, error):
    relay = Relayed(**OWN)
    client = session_of(relay.server if is_relay else new_server(colours(**OWN)), actor, read_only=read_only)
    waited, refused, not_run = client.call("transact", "colours", UNTIL_CAROL, delete(BOTH), delete(MINE))
    assert (waited, refused["error"], not_run, relay.forwarded) == ({}, error, None, [])


@pytest.mark.parametrize(("permission", "operation", "refused"), CASES)
def test_relay_gives_a_client_with_a_role_the_same_result_as_the_source_would(permission, operation, refused):
    relay = Relayed(**permission)
    client = session_of(relay.server)
    client.send(Request("transact", ["colours", operation], 1))
    (result,) = relay.finish(client)
    (direct,) = session_of(new_server(colours(**permission))).call("transact", "colours", operation)
    assert result == direct or result.keys() == direct.keys() == {"uuid"}


MEANWHILE = [
    [],
    [{"op": "update", "table": "RBAC_Permission", "where": [], "row": {"insert_delete": False}}],
    [{"op": "delete", "table": "RBAC_Role", "where": []}],
    [update([["creator", "==", "bob"]], value=7)],
]


@pytest.mark.parametrize("permission", [OWN, BY_KEY])
@pytest.mark.parametrize(
    "meanwhile", MEANWHILE, ids=["nothing", "permission changed", "role deleted", "another's row matches"]
)
def test_permissions_are_checked_again_when_the_source_runs_the_transaction(permission, meanwhile):
    relay = Relayed(**permission)
    client = session_of(relay.server)
    client.send(Request("transact", ["colours", UNTIL_CAROL, delete([["value", "==", 7]])], 1))
    run(relay.source, insert("carol"), update(MINE, value=7), *meanwhile)
    waited, deleted = relay.finish(client)
    left = {row.creator for row in relay.source.tables["Colour"].rows.values()}
    if meanwhile:
        assert (waited, deleted["error"], left) == ({}, "permission error", {"alice", "bob", "carol"})
    else:
        assert (waited, deleted, left) == ({}, {"count": 1}, {"bob", "carol"})


def test_relay_refuses_schema_conversion():
    relay = Relayed(**OWN)
    relay.server.convert = lambda database, schema: pytest.fail("converted")
    assert Client(relay.server, 1).call("convert", "colours", {})["error"] == "not allowed"
