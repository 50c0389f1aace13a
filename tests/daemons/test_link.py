"""State machines on real streams: replicas of pyovn's and upstream's servers, and slow sessions."""

from __future__ import annotations

import json
import socket
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from pyovn.core.machine import NEVER, Open, Opened
from pyovn.daemons.dbserver import DatabaseServer
from pyovn.daemons.link import Link
from pyovn.ovsdb.client.copy import Interest
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.operation import EVERY, Condition, Delete, Insert, Named, Update
from pyovn.ovsdb.protocol.reconnect import State
from pyovn.ovsdb.row import schema_of, tables_for
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.network import Network
from pyovn.runtime.io.storage import disk_world
from pyovn.runtime.io.stream import BACKLOG_LIMIT
from pyovn.schemas import nb
from tests.ovsdb.reference import program
from tests.runtime.processes import Place
from tests.waiting import PATIENCE_S

SWITCH = nb.LogicalSwitch
PORT = nb.LogicalSwitchPort


@pytest.fixture
def loop() -> Iterator[Loop]:
    made = Loop()
    yield made
    made.close()


@pytest.fixture
def place(tmp_path: Path) -> Place:
    """A run directory with an empty northbound database file."""
    made = Place(tmp_path)
    (tmp_path / "nb.ovsschema").write_text(json.dumps(schema_of(nb).to_json()))
    made.run("ovsdb-tool", "create", "nb.db", "nb.ovsschema")
    return made


@pytest.fixture(params=["ours", "the reference's"])
def remote(request: pytest.FixtureRequest, place: Place) -> Iterator[str]:
    """Start pyovn's or upstream's ovsdb-server on that database; yields its remote."""
    words = [f"--remote=punix:{place.folder}/db.sock", "--pidfile", "--detach", "--no-chdir", "-vconsole:off"]
    if request.param == "ours":
        assert place.run("ovsdb-server", *words, "nb.db").returncode == 0
    else:
        # Do not capture upstream's output, because its daemon would keep the pipe open.
        server = [
            program("ovsdb-server"),
            *words,
            f"--unixctl={place.folder}/ctl",
            f"--pidfile={place.folder}/ovsdb-server.pid",
            "nb.db",
        ]
        subprocess.run(server, cwd=place.folder, env=place.env, check=True, timeout=120)
    yield f"unix:{place.folder}/db.sock"
    place.stop("ovsdb-server" if request.param == "ours" else f"{place.folder}/ctl")


class Users:
    """Several replicas of one server, run by one loop."""

    def __init__(self, loop: Loop, remote: str) -> None:
        self.loop = loop
        self.network = Network(loop, "/nonexistent")
        self.remote = remote

    def add(self, **how: Any) -> Replica:
        """Add a replica, and wait until it is synchronized."""
        replica = Replica(nb, [self.remote], probe_interval_s=PATIENCE_S, **how)
        self.loop.add(Link(self.network, replica))
        assert self.loop.run(until=lambda: replica.synced, timeout_s=120)
        return replica

    def until(self, holds: Any) -> None:
        """Run the loop until `holds()` is true."""
        assert self.loop.run(until=holds, timeout_s=120)


def test_replica_sees_another_replicas_transactions_and_cannot_write_without_the_lock(loop: Loop, remote: str) -> None:
    users = Users(loop, remote)
    one = users.add(lock="a_lock")
    two = users.add(lock="a_lock")
    users.until(lambda: one.has_lock)
    row = {"name": "a", "ports": (Named("p"),), "external_ids": {"k": "v"}}
    pending = one.transact(
        [Insert(PORT, {"name": "p1", "addresses": ("unknown",)}, uuid_name="p"), Insert(SWITCH, row)]
    )
    users.until(lambda: pending.done and bool(two.rows(PORT)))
    assert pending.error is None
    (switch,) = two.rows(SWITCH).values()
    assert (switch.name, switch.external_ids, switch.ports) == ("a", {"k": "v"}, tuple(two.rows(PORT)))
    refused = two.transact([Delete(SWITCH, EVERY)])
    users.until(lambda: refused.done)
    assert refused.error is not None and refused.error.tag == "not owner"
    assert not two.has_lock
    again = one.transact([Update(SWITCH, EVERY, {"external_ids": {"k": "w", "l": "x"}})])
    users.until(lambda: again.done and two.rows(SWITCH)[switch.uuid].external_ids == {"k": "w", "l": "x"})
    assert [change.old for change in two.take_changes() if change.table is SWITCH] == [None, switch]


def test_server_answers_an_inactivity_probe(loop: Loop, remote: str) -> None:
    users = Users(loop, remote)
    replica = users.add()
    loop.clock = lambda: time.monotonic() + PATIENCE_S
    users.until(lambda: replica.reconnect.state is State.PROBED)
    users.until(lambda: replica.reconnect.state is not State.PROBED)
    assert replica.reconnect.state is State.ACTIVE and replica.connected


def test_monitor_conditions_can_change_on_a_live_connection(loop: Loop, remote: str) -> None:
    users = Users(loop, remote)
    writer = users.add()
    written = [writer.transact([Insert(SWITCH, {"name": name})]) for name in ("a", "b")]
    users.until(lambda: all(pending.done for pending in written))
    reader = users.add(tables={SWITCH: Interest(columns=("name",), where=(Condition("name", "==", "a"),))})
    users.until(lambda: [row.name for row in reader.rows(SWITCH).values()] == ["a"])
    reader.set_conditions(SWITCH, [Condition("name", "==", "b")])
    users.until(lambda: reader.conditions_applied)
    assert [row.name for row in reader.rows(SWITCH).values()] == ["b"]


def test_leader_only_client_connects_to_a_standalone_server(loop: Loop, remote: str) -> None:
    assert Users(loop, remote).add(leader_only=True).connected


@pytest.fixture
def server(loop: Loop, place: Place) -> Iterator[DatabaseServer]:
    """A server in this process."""
    made = DatabaseServer(Network(loop, str(place.folder)), disk_world(tables_for))
    made.add_file(str(place.folder / "nb.db"))
    made.add_remote("punix:db.sock")
    yield made
    made.close()


def test_output_backlog_stays_bounded_for_a_client_that_does_not_read(
    loop: Loop, place: Place, server: DatabaseServer
) -> None:
    database = server.databases()["OVN_Northbound"]
    deaf = socket.socket(socket.AF_UNIX)
    deaf.connect(str(place.folder / "db.sock"))
    request = {
        "id": 1,
        "method": "monitor_cond",
        "params": ["OVN_Northbound", 1, {"Logical_Switch": [{"columns": ["name"]}]}],
    }
    deaf.sendall(json.dumps(request).encode())
    assert loop.run(until=lambda: any(session.watches for session in server.server.sessions.values()), timeout_s=120)
    (session,) = server.server.sessions.values()
    for _ in range(30):
        database.transact([Insert(SWITCH, {"name": "x" * 200_000})])
        loop.run(until=lambda: True)
    assert session.slow
    (stream,) = server.endpoints.service._streams.values()
    assert BACKLOG_LIMIT < stream.backlog < 2 * BACKLOG_LIMIT
    heard = b""
    deaf.setblocking(False)

    def listen() -> bool:
        nonlocal heard
        try:
            heard += deaf.recv(1 << 20)
        except BlockingIOError:
            return False
        return heard.count(b'"update2"') == 30

    assert loop.run(until=listen, timeout_s=120)
    deaf.close()


class Talker:
    """A state machine that connects, sends more than a socket holds, and counts the bytes that it receives."""

    def __init__(self, remote):
        self.effects = [Open(remote)]
        self.received = 0

    def receive(self, port, data, now):
        self.effects += [bytes(4 * BACKLOG_LIMIT)] if isinstance(data, Opened) else []
        self.received += len(data) if isinstance(data, bytes) else 0

    def due(self):
        return NEVER

    def take(self):
        effects, self.effects = self.effects, []
        return effects


def test_client_with_a_backlog_reads_from_a_server_that_waits_for_that(loop: Loop, tmp_path: Path) -> None:
    with socket.create_server(str(tmp_path / "s.sock"), family=socket.AF_UNIX) as listener:
        talker = Talker("unix:s.sock")
        loop.add(link := Link(Network(loop, str(tmp_path)), talker))
        assert loop.run(
            until=lambda: link.stream is not None and link.stream.backlog > BACKLOG_LIMIT, timeout_s=PATIENCE_S
        )
        link.turn(loop.now())
        with listener.accept()[0] as server:
            server.sendall(b"update")
            assert link.is_slow() and loop.run(until=lambda: talker.received > 0, timeout_s=10)
