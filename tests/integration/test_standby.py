"""When ovn-northd is killed in the middle of its work, a standby takes over and rewrites no correct row."""

from __future__ import annotations

import os
import signal
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from pyovn.command_io.blocking import BlockingClient, connect
from tests.cli.northd_process import place, rows_of, start, tell
from tests.waiting import PATIENCE_S

__all__ = ["place"]

pytestmark = pytest.mark.long

SWITCHES, PORTS = 20, 10
"""The number of logical switches that each round adds, and the number of ports on each."""

KILLED_AFTER = (1, 7, 14, SWITCHES)
"""For each round, the number of switches added before ovn-northd is killed."""

TABLES = ("Datapath_Binding", "Port_Binding", "Logical_Flow", "Multicast_Group", "Address_Set")


def transact(client: BlockingClient, database: str, *operations: dict[str, Any]) -> Any:
    """The results of a transaction that must succeed."""
    results: Any = client.call("transact", [database, *operations])
    assert not any("error" in result for result in results), results
    return results


def grow(client: BlockingClient, turn: int, numbers: range = range(SWITCHES)) -> None:
    """Add logical switches with ports, one transaction for each."""
    for number in numbers:
        names = [f"s{turn}-{number}-{port}" for port in range(PORTS)]
        ports: list[dict[str, Any]] = [
            {"op": "insert", "table": "Logical_Switch_Port", "row": {"name": name}, "uuid-name": f"p{at}"}
            for at, name in enumerate(names)
        ]
        held = ["set", [["named-uuid", f"p{at}"] for at in range(PORTS)]]
        switch = {"op": "insert", "table": "Logical_Switch", "row": {"name": f"s{turn}-{number}", "ports": held}}
        transact(client, "OVN_Northbound", *ports, switch)


def settle(client: BlockingClient) -> None:
    """Increment `nb_cfg` and wait until `sb_cfg` follows."""
    count = {"op": "mutate", "table": "NB_Global", "where": [], "mutations": [["nb_cfg", "+=", 1]]}
    read = {"op": "select", "table": "NB_Global", "where": [], "columns": ["nb_cfg"]}
    number = rows_of(transact(client, "OVN_Northbound", count, read))[0]["nb_cfg"]
    rows = {"columns": ["sb_cfg"], "until": "==", "rows": [{"sb_cfg": number}]}
    transact(
        client,
        "OVN_Northbound",
        {"op": "wait", "table": "NB_Global", "where": [], "timeout": 1000 * PATIENCE_S, **rows},
    )


def versions(client: BlockingClient) -> dict[str, str]:
    """The `_version` of every row in ovn-northd's tables, by UUID. It changes whenever the row is written."""
    found: dict[str, str] = {}
    for table in TABLES:
        select = {"op": "select", "table": table, "where": [], "columns": ["_uuid", "_version"]}
        found |= {row["_uuid"][1]: row["_version"][1] for row in rows_of(transact(client, "OVN_Southbound", select))}
    return found


def compilers(place: Any) -> Iterator[str]:
    """Start another ovn-northd for each `next`, and yield its name. All but the first start as standbys."""
    for number in range(100):
        start(place, f"n{number}")
        yield f"n{number}"


def test_standby_takes_over_without_rewriting_rows(place: Any) -> None:
    client = connect(f"unix:{place.folder}/db.sock")
    transact(client, "OVN_Northbound", {"op": "insert", "table": "NB_Global", "row": {}})
    names = compilers(place)
    active = next(names)
    grow(client, 0)
    settle(client)
    for turn, killed_after in enumerate(KILLED_AFTER, start=1):
        standby = next(names)
        assert tell(place, standby, "status") == "Status: standby\n"
        before = versions(client)
        grow(client, turn, range(killed_after))
        os.kill(int(Path(place.folder, f"{active}.pid").read_text()), signal.SIGKILL)
        place.started.remove(f"{place.folder}/{active}.ctl")
        grow(client, turn, range(killed_after, SWITCHES))
        settle(client)
        after = versions(client)
        rewritten = [uuid for uuid, version in before.items() if after.get(uuid) != version]
        # No earlier row may be rewritten. Only the shared Logical_DP_Group grows, and that table is not in `TABLES`.
        assert not rewritten, f"{len(rewritten)} of {len(before)} rows"
        assert tell(place, standby, "status") == "Status: active\n"
        active = standby
