"""`ovn-northd` as a process: it computes southbound rows, and a standby instance takes over when it exits or pauses."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from pyovn.command_io.blocking import BlockingClient, connect
from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb, sb
from tests.runtime.processes import Place

MAIN = "import sys; from pyovn.programs.ovn_northd import main; sys.argv[0] = 'ovn-northd'; sys.exit(main())"
FLAGS = ("--detach", "--no-chdir", "--log-file", "-vconsole:off", "--ovnnb-db=unix:db.sock", "--ovnsb-db=unix:db.sock")


@pytest.fixture
def place(tmp_path: Path) -> Iterator[Place]:
    """An ovsdb-server with the northbound and southbound databases."""
    made = Place(tmp_path)
    for name, module in (("nb", nb), ("sb", sb)):
        (tmp_path / f"{name}.ovsschema").write_text(json.dumps(schema_of(module).to_json()))
        assert made.run("ovsdb-tool", "create", f"{name}.db", f"{name}.ovsschema").returncode == 0
    assert made.start("ovsdb-server", "--remote=punix:db.sock", "nb.db", "sb.db").returncode == 0
    yield made
    made.end()


def start(place: Place, name: str) -> None:
    """Start an ovn-northd whose control socket and pid file are called `name`."""
    done = place.program(
        [sys.executable, "-c", MAIN, *FLAGS, f"--pidfile={name}.pid", f"--unixctl={place.folder}/{name}.ctl"]
    )
    assert done.returncode == 0, done.stderr
    place.started.append(f"{place.folder}/{name}.ctl")


def tell(place: Place, name: str, *words: str) -> str:
    """Send a management command to the ovn-northd `name`; returns its reply."""
    return place.appctl(*words, target=f"{place.folder}/{name}.ctl")


def add_switch(client: BlockingClient, name: str) -> None:
    """Add a logical switch, and wait until the southbound database has it."""
    insert = {"op": "insert", "table": "Logical_Switch", "row": {"name": name}}
    count = {"op": "mutate", "table": "NB_Global", "where": [], "mutations": [["nb_cfg", "+=", 1]]}
    read = {"op": "select", "table": "NB_Global", "where": [], "columns": ["nb_cfg"]}
    wanted = rows_of(client.call("transact", ["OVN_Northbound", insert, count, read]))[0]["nb_cfg"]
    rows = {"columns": ["sb_cfg"], "until": "==", "rows": [{"sb_cfg": wanted}]}
    until = {"op": "wait", "table": "NB_Global", "where": [], "timeout": 120_000, **rows}
    assert client.call("transact", ["OVN_Northbound", until]) == [{}]


def datapaths(client: BlockingClient) -> int:
    """The number of datapaths in the southbound database."""
    select = {"op": "select", "table": "Datapath_Binding", "where": [], "columns": ["tunnel_key"]}
    return len(rows_of(client.call("transact", ["OVN_Southbound", select])))


def rows_of(results: Any) -> list[dict[str, Any]]:
    """The rows that the last operation of a transaction selected."""
    rows: list[dict[str, Any]] = results[-1]["rows"]
    return rows


@pytest.mark.long
def test_only_one_of_several_ovn_northd_instances_is_active(place: Place) -> None:
    client = connect(f"unix:{place.folder}/db.sock")
    client.call("transact", ["OVN_Northbound", {"op": "insert", "table": "NB_Global", "row": {}}])
    start(place, "first")
    add_switch(client, "a")
    start(place, "second")
    assert tell(place, "first", "status") == "Status: active\n"
    assert tell(place, "first", "nb-connection-status") == "connected\n"
    assert tell(place, "second", "status") == "Status: standby\n"
    tell(place, "first", "exit")
    add_switch(client, "b")
    assert tell(place, "second", "status") == "Status: active\n"
    assert datapaths(client) == 2
    tell(place, "second", "pause")
    assert tell(place, "second", "is-paused") == "true\n"
    assert tell(place, "second", "status") == "Status: paused\n"
    start(place, "third")
    add_switch(client, "c")
    assert tell(place, "third", "status") == "Status: active\n", "a paused instance must release the lock"
    tell(place, "second", "resume")
    assert tell(place, "second", "status") == "Status: standby\n"
    assert "Node: contents.empty_stages" in tell(place, "second", "inc-engine/show-stats")
