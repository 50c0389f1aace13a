"""The size limits of messages, which must let `ovn-northd` write and read a whole southbound database.

The tests scale the limits down.
"""

from __future__ import annotations

import pytest

from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.protocol.jsonrpc import Framer, Request, encode
from pyovn.ovsdb.serving import rights
from pyovn.ovsdb.serving.rbac import ANYBODY, Actor
from pyovn.schemas import nb
from tests.ovsdb.roles import OWN, colours
from tests.ovsdb.switch_rows import commit, switch_with_port
from tests.ovsdb.wires import Client, Wire, deliver, empty_database, new_server


@pytest.fixture(autouse=True)
def small_limits(monkeypatch):
    monkeypatch.setattr(rights, "LARGEST_REQUEST", 1000)
    monkeypatch.setattr(rights, "LARGEST_DATABASE", 4000)


def is_answered(client, size):
    """Whether the server answers a request of about `size` bytes that arrives in two parts."""
    request = encode(Request("echo", ["x" * size], 1))
    client.send(request[:-1])
    client.send(request[-1:])
    deliver(client.server, client)
    return client.closed is None and bool(client.heard)


@pytest.mark.parametrize(
    ("calls", "actor", "read_only", "largest"),
    [
        ((), ANYBODY, False, 1000),
        (("lock",), ANYBODY, False, 4000),
        (("lock", "unlock"), ANYBODY, False, 1000),
        ((), ANYBODY, True, 1000),
        (("lock",), Actor("alice", "painter"), False, 1000),
    ],
)
def test_only_an_unrestricted_client_with_a_lock_may_send_a_whole_database(calls, actor, read_only, largest):
    for size in (largest - 100, largest + 100):
        client = Client(new_server(colours(**OWN)), 1)
        client.server.sessions[1].actor = actor
        client.server.sessions[1].read_only = read_only
        for method in calls:
            assert "error" not in client.call(method, "ovn_northd")
        assert is_answered(client, size) == (size < largest)


def test_replica_reads_a_database_that_exceeds_the_default_limit(monkeypatch):
    take = Framer.take
    monkeypatch.setattr(Framer, "take", lambda framer, data: [*take(framer, data[:-1]), *take(framer, data[-1:])])
    monkeypatch.setattr("pyovn.ovsdb.client.replica.Framer", lambda largest=1000: Framer(largest))
    monkeypatch.setattr(rights, "LARGEST_REQUEST", 100_000)
    database = empty_database()
    commit(database, *switch_with_port("x" * 2000))
    wire = Wire(Replica(nb, ["unix:a"]), {"unix:a": new_server(database)})
    wire.run()
    assert len(wire.replica.rows(nb.LogicalSwitch)) == 1
