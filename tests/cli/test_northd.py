"""`ovn-northd` as a process: it computes southbound rows, and a standby instance takes over when it exits or pauses."""

from __future__ import annotations

import pytest

from pyovn.command_io.blocking import BlockingClient, connect
from tests.cli.northd_process import (
    place,
    rows_of,
    start,
    tell,
)
from tests.runtime.processes import Place

__all__ = ["place"]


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
