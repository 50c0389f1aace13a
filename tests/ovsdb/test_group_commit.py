"""A server tells nobody of a commit that a power failure could lose, and a slow disk delays only the writers."""

from __future__ import annotations

import errno
import os
import random
import re
from collections.abc import Callable
from typing import Any

import pytest

from pyovn.ovsdb.change import Change
from pyovn.ovsdb.engine.database import Committed
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.protocol.jsonrpc import Reply, Request
from pyovn.ovsdb.storage.database_file import create_file, load, open_file
from pyovn.ovsdb.storage.group_commit import Stage
from pyovn.ovsdb.storage.sync_rules import OPT_OUT, sync_rule
from pyovn.ovsdb.storage.world import World
from pyovn.schemas import sb
from tests.ovsdb.memory_storage import MemoryStorage
from tests.ovsdb.sample import TABLES, check_integrity, contents, counting_uuids, run, sample_schema
from tests.ovsdb.wires import Client, deliver, new_server

SEEDS = int(os.environ.get("PYOVN_SEEDS", "40"))
"""`PYOVN_SEEDS=5000 pytest tests/ovsdb/test_group_commit.py` runs more histories."""
NAME = sample_schema().name
SELECT = {"op": "select", "table": "House", "where": [], "columns": ["name"]}


class Sync:
    """A sync in another thread, which ends when the test says so, or when somebody waits for it without a limit."""

    def __init__(self, call: Callable[[], None]) -> None:
        self._call: Callable[[], None] | None = call
        self._error: OvsdbError | None = None

    def end(self) -> None:
        call, self._call = self._call, None
        try:
            if call is not None:
                call()
        except OvsdbError as error:
            self._error = error

    def done(self) -> bool:
        return self._call is None

    def result(self, timeout: float | None = None) -> None:
        if timeout is not None and not self.done():
            raise TimeoutError
        self.end()
        if self._error is not None:
            raise self._error


class Site:
    """A server with one database file, and some clients."""

    def __init__(self, clients: int) -> None:
        self.storage = MemoryStorage()
        self.world = World(self.storage, counting_uuids(), lambda: 0, lambda schema: TABLES)
        create_file(self.world, "db", sample_schema())
        self.file = open_file(self.world, "db")
        self.file.must_sync = sync_rule(NAME, {})
        self.file.group.in_background = self._start
        self.is_slow = False
        self.syncs: list[Sync] = []
        self.server = new_server()
        self.server.add_database(self.file.database, group=self.file.group)
        self.clients = [Client(self.server, port) for port in range(1, clients + 1)]

    def _start(self, call: Callable[[], None]) -> Sync:
        self.syncs.append(Sync(call))
        if not self.is_slow:
            self.syncs[-1].end()
        return self.syncs[-1]

    def turn(self) -> None:
        self.server.sync_commits()
        self.server.tick(0.0)
        deliver(self.server, *self.clients)

    def settle(self) -> None:
        self.is_slow = False
        for sync in self.syncs:
            sync.end()
        self.turn()
        while self.server.due() <= 0.0:
            self.turn()

    def after_power_failure(self) -> set[str]:
        """The houses that are left if all that has not been synced is lost."""
        survivor = MemoryStorage()
        survivor.files["db"] = self.storage.files["db"][: self.storage.synced["db"]]
        database, _ = load(World(survivor, counting_uuids(), lambda: 0, lambda schema: TABLES), "db")
        return {row.name for row in database.tables["House"].rows.values()}  # type: ignore[attr-defined]


def build(name: str) -> list[dict[str, Any]]:
    """The operations that insert a house with a room."""
    room = {"op": "insert", "table": "Room", "uuid-name": "room", "row": {"number": 1}}
    return [room, {"op": "insert", "table": "House", "row": {"name": name, "rooms": ["named-uuid", "room"]}}]


def transact(client: Client, ident: str, *operations: dict[str, Any]) -> None:
    client.send(Request("transact", [NAME, *operations], ident))


def replies(client: Client) -> dict[str, Any]:
    return {message.id: message.result for message in client.heard if isinstance(message, Reply)}


def has_error(result: list[Any]) -> bool:
    return any(each is not None and "error" in each for each in result)


def test_concurrent_commits_share_one_sync() -> None:
    site = Site(16)
    for client in site.clients:
        transact(client, "id", *build(f"house{client.port}"))
    site.turn()
    assert len(site.syncs) == 1
    assert all(not has_error(replies(client)["id"]) for client in site.clients)
    assert len(site.after_power_failure()) == 16


@pytest.mark.parametrize(("is_durable", "survivors"), [(False, set()), (True, {"house1"})])
def test_server_that_has_opted_out_syncs_only_a_durable_commit(is_durable: bool, survivors: set[str]) -> None:
    site = Site(1)
    (client,) = site.clients
    site.file.must_sync = sync_rule(NAME, {OPT_OUT: "1"})
    transact(client, "id", *build("house1"), {"op": "commit", "durable": is_durable})
    site.settle()
    assert not has_error(replies(client)["id"])
    assert site.after_power_failure() == survivors


def test_slow_disk_delays_the_writers_but_no_reader_and_no_probe() -> None:
    site = Site(4)
    first, second, reader, watcher = site.clients
    watcher.call("monitor", NAME, 1, {"House": {}})
    site.is_slow = True
    transact(first, "write", *build("house1"))
    transact(first, "read", SELECT)
    site.turn()
    transact(second, "write", *build("house2"))
    transact(reader, "read", SELECT)
    for client in (first, second):
        client.send(Request("echo", [], 7))
    site.turn()
    assert [replies(client) for client in site.clients] == [{7: []}, {7: []}, {"read": [{"rows": []}]}, {}]
    assert not watcher.updates()

    site.settle()
    assert list(replies(first)) == [7, "write", "read"] and {"name": "house1"} in replies(first)["read"][0]["rows"]
    assert site.after_power_failure() == {"house1", "house2"} and watcher.updates()


def test_compaction_on_a_slow_disk_delays_no_reader_and_loses_no_write() -> None:
    site = Site(2)
    writer, reader = site.clients
    site.is_slow = True
    written = set()
    for number, _ in enumerate(site.file.compaction("slowly")):
        if site.file.group.stage is not Stage.SYNCING:
            continue
        written.add(f"house{number}")
        transact(writer, str(number), *build(f"house{number}"))
        transact(reader, str(number), SELECT)
        site.turn()
        assert str(number) in replies(reader) and str(number) not in replies(writer)
        site.settle()
        assert not has_error(replies(writer)[str(number)])
        site.is_slow = True
    assert len(written) >= 2 and b"slowly" in site.storage.files["db"]
    assert site.after_power_failure() == written


@pytest.mark.parametrize("is_slow", [False, True])
def test_failed_sync_is_not_acknowledged_and_leaves_no_trace(is_slow: bool) -> None:
    site = Site(2)
    writer, watcher = site.clients
    watcher.call("monitor", NAME, 1, {"House": {}})
    before = bytes(site.storage.files["db"])
    site.is_slow = is_slow
    site.storage.fail_sync = OSError(errno.EIO, "Input/output error")
    transact(writer, "id", *build("house1"))
    site.turn()
    site.settle()
    assert replies(writer)["id"][-1]["error"] == "I/O error"
    assert not watcher.updates() and watcher.call("transact", NAME, SELECT) == [{"rows": []}]
    assert site.storage.files["db"] == before


def random_request(rng: random.Random, site: Site, number: int) -> None:
    client = rng.choice(site.clients)
    name = f"house{number}"
    earlier = [["name", "==", f"house{rng.randrange(number + 1)}"]]
    wait = {"op": "wait", "table": "House", "where": earlier, "columns": ["name"], "until": "!=", "rows": []}
    clear = {"op": "update", "table": "House", "where": earlier, "row": {"rooms": ["set", []], "height": number}}
    monitor = Request("monitor", [NAME, number, {"House": {"columns": ["name"]}}], f"monitor {number}")
    rng.choice(
        [
            lambda: transact(client, name, *build(name)),
            lambda: transact(client, name, *build(name), clear),
            lambda: transact(client, name, wait, *build(name)),
            lambda: transact(client, f"read {number}", SELECT),
            lambda: client.send(monitor),
            # As ovn-northd does in the process of `ovn-central`.
            lambda: run(site.file.database, *build(name)),
        ]
    )()


def heard_of(client: Client) -> set[str]:
    """The houses that a client has seen in a row, or whose insertion was acknowledged."""
    failed = [
        message
        for message in client.heard
        if isinstance(message, Reply) and isinstance(message.result, list) and has_error(message.result)
    ]
    return set(re.findall(r"house\d+", str([message for message in client.heard if message not in failed])))


@pytest.mark.parametrize("seed", range(SEEDS))
def test_whatever_a_client_has_heard_survives_a_power_failure_at_any_point(seed: int) -> None:
    rng = random.Random(seed)
    site = Site(3)
    failure_at = rng.randrange(120)
    for number in range(60):
        random_request(rng, site, number)
        site.is_slow = rng.random() < 0.4
        if number == failure_at:
            site.storage.fail_sync = OSError(errno.EIO, "Input/output error")
        if site.syncs and rng.random() < 0.3:
            site.syncs[-1].end()
        if rng.random() < 0.5:
            site.turn()
            assert set().union(*map(heard_of, site.clients)) <= site.after_power_failure()
            check_integrity(site.file.database)

    site.settle()
    assert not any(session.frames or session.held_replies for session in site.server.sessions.values())
    if failure_at >= 60:
        stored, _ = load(site.world, "db")
        assert contents(stored) == contents(site.file.database)
    houses = {row.name for row in site.file.database.tables["House"].rows.values()}  # type: ignore[attr-defined]
    assert houses == site.after_power_failure()


@pytest.mark.parametrize(
    ("old", "new", "is_synced"),
    [
        (None, sb.LogicalFlow("row"), False),
        (sb.SBGlobal("row"), sb.SBGlobal("row", nb_cfg=1), False),
        (sb.Chassis("row"), sb.Chassis("row", nb_cfg=1), False),
        (sb.SBGlobal("row"), sb.SBGlobal("row", connections=("other",)), True),
        (sb.Connection("row"), sb.Connection("row", role="ovn-controller"), True),
        (sb.Chassis("row"), None, True),
    ],
)
def test_southbound_commit_is_synced_only_if_nothing_can_rebuild_it(old: Any, new: Any, is_synced: bool) -> None:
    committed = Committed([Change(type(old or new), "row", old, new)], "id")
    assert sync_rule("OVN_Southbound", {})(committed) == is_synced
    assert not sync_rule("OVN_Southbound", {OPT_OUT: "1"})(committed)
