"""Under RBAC, a host cannot bind a port to a chassis that `requested-chassis` excludes, at a server or at a relay."""

from __future__ import annotations

from typing import Any

import pytest

from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.operation import Insert, Named
from pyovn.ovsdb.protocol.jsonrpc import Reply, Request
from pyovn.ovsdb.serving.rbac import Actor
from pyovn.schemas import sb
from tests.ovsdb.sample import run
from tests.ovsdb.wires import Client, deliver, empty_database, new_server

CHASSIS = {name: f"00000000-0000-4000-8000-00000000000{number}" for number, name in enumerate(("h1", "h2", "h3"))}
DATAPATH = "00000000-0000-4000-8000-000000000010"
PORTS: dict[str, dict[str, Any]] = {
    "free": {},
    "mine": {"options": {"requested-chassis": "h1"}},
    "by hostname": {"options": {"requested-chassis": "h1.example"}},
    "arriving": {"options": {"requested-chassis": "h2,h1"}, "chassis": CHASSIS["h2"]},
    "moved away": {"options": {"requested-chassis": "h2"}, "chassis": CHASSIS["h1"]},
    "theirs": {"options": {"requested-chassis": "h2"}, "requested_chassis": CHASSIS["h2"]},
    "of an absent host": {"options": {"requested-chassis": "h9"}},
    "virtual": {"type": "virtual", "options": {"requested-chassis": "h2"}},
    "in mine": {"parent_port": "mine", "options": {"requested-chassis": "h2"}},
    "in theirs": {"parent_port": "theirs"},
}


def southbound(*, without: str = "") -> Database:
    database = empty_database(sb)
    anybody = {"authorization": ("",), "update": ("additional_chassis", "chassis", "options", "up")}
    tables = ("Chassis", "Encap", "Port_Binding")
    rows = [
        Insert(sb.RBACPermission, {"table": name, "insert_delete": name != "Port_Binding", **anybody}, name)
        for name in tables
    ]
    rows.append(Insert(sb.RBACRole, {"name": "host", "permissions": {name: Named(name) for name in tables}}))
    rows.append(Insert(sb.DatapathBinding, {"tunnel_key": 1}, uuid=DATAPATH))
    for name, uuid in CHASSIS.items():
        rows.append(Insert(sb.Encap, {"type": "geneve", "ip": name}, name))
        rows.append(
            Insert(sb.Chassis, {"name": name, "hostname": f"{name}.example", "encaps": (Named(name),)}, uuid=uuid)
        )
    for key, (name, columns) in enumerate(PORTS.items(), 1):
        if name != without:
            rows.append(
                Insert(sb.PortBinding, {"logical_port": name, "datapath": DATAPATH, "tunnel_key": key, **columns})
            )
    assert database.transact(rows).error is None
    return database


def update(port: str, **row: Any) -> dict[str, Any]:
    return {"op": "update", "table": "Port_Binding", "where": [["logical_port", "==", port]], "row": row}


def bind(port: str, host: str = "h1") -> dict[str, Any]:
    return update(port, chassis=["uuid", CHASSIS[host]])


def bind_also(port: str) -> dict[str, Any]:
    mutations = [["additional_chassis", "insert", ["uuid", CHASSIS["h1"]]]]
    return {"op": "mutate", "table": "Port_Binding", "where": [["logical_port", "==", port]], "mutations": mutations}


def bind_then_register(port: str, hostname: str) -> list[dict[str, Any]]:
    chassis = {"name": "new", "hostname": hostname, "encaps": ["named-uuid", "encap"]}
    return [
        update(port, chassis=["named-uuid", "new"]),
        {"op": "insert", "table": "Encap", "uuid-name": "encap", "row": {"type": "geneve", "ip": "new"}},
        {"op": "insert", "table": "Chassis", "uuid-name": "new", "row": chassis},
    ]


ALLOWED = {
    "not pinned": [bind("free")],
    "pinned here": [bind("mine")],
    "pinned here by hostname": [bind("by hostname")],
    "migration": [bind_also("arriving")],
    "end of a migration": [bind_also("arriving"), bind("arriving")],
    "release": [update("moved away", chassis=["set", []])],
    "state of a port that is still here": [update("moved away", up=False)],
    "virtual port": [bind("virtual")],
    "container that follows its VM": [bind("in mine")],
    "other options": [update("mine", options=["map", [["requested-chassis", "h1"], ["note", "1"]]])],
    "first registration": bind_then_register("of an absent host", "h9"),
}
REFUSED = {
    "pinned elsewhere": [bind("theirs")],
    "pinned to an absent host": [bind("of an absent host")],
    "additional chassis": [bind_also("theirs")],
    "third host": [bind("theirs", "h3")],
    "container of a VM elsewhere": [bind("in theirs")],
    "pin removed": [update("theirs", options=["map", []])],
    "pin added": [update("free", options=["map", [["requested-chassis", "h1"]]])],
    "chassis inserted last": bind_then_register("theirs", "new.example"),
    "another's name as hostname": bind_then_register("theirs", "h2"),
}


def errors_of(operations: list[dict[str, Any]], source: Database, relayed: Database | None) -> list[str]:
    """Send a transaction as h1, to the source or to a relay that has the rows `relayed`."""
    forwarded: list[Any] = []
    server = new_server() if relayed else new_server(source)
    if relayed:
        server.add_database(relayed, forward=lambda params, then: forwarded.append((params, then)))
    client = Client(server, 1)
    server.sessions[1].actor = Actor("h1", "host")
    client.send(Request("transact", ["OVN_Southbound", *operations], 1))
    for params, then in forwarded:
        then(Reply(0, run(source, *params[1:])))
    deliver(server, client)
    return [result["error"] for result in client.heard[-1].result if result and "error" in result]


@pytest.mark.parametrize("is_relay", [False, True])
@pytest.mark.parametrize("operations", ALLOWED.values(), ids=ALLOWED)
def test_host_may_do_what_a_controller_asks_for(operations: list[dict[str, Any]], is_relay: bool) -> None:
    source = southbound()
    before = dict(source.tables["Port_Binding"].rows)
    assert not errors_of(operations, source, southbound() if is_relay else None)
    assert source.tables["Port_Binding"].rows != before


@pytest.mark.parametrize("is_relay", [False, True])
@pytest.mark.parametrize("operations", REFUSED.values(), ids=REFUSED)
def test_host_cannot_take_a_port_that_is_pinned_elsewhere(operations: list[dict[str, Any]], is_relay: bool) -> None:
    source = southbound()
    before = dict(source.tables["Port_Binding"].rows)
    assert errors_of(operations, source, southbound() if is_relay else None) == ["permission error"]
    assert source.tables["Port_Binding"].rows == before


def test_host_cannot_take_a_pinned_port_that_the_relay_does_not_know_yet() -> None:
    assert errors_of([bind("theirs")], southbound(), southbound(without="theirs")) == ["permission error"]
