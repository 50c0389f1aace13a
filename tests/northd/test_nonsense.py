"""Tests that arbitrary schema-valid northbound rows raise no exception and do not affect the rest of the network."""

from __future__ import annotations

from random import Random
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from pyovn.ovsdb.operation import Insert, Named, Operation
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb, sb
from tests.northd.stores import Pair
from tests.ovsdb.nonsense import Nonsense, commit_valid

FAVOURITES = (
    "Logical_Switch", "Logical_Switch_Port", "Logical_Switch_Port", "Logical_Router", "Logical_Router_Port",
    "Logical_Router_Static_Route", "NAT", "DHCP_Options", "ACL", "Load_Balancer", "Port_Group",
)  # fmt: skip
SANE = "00:00:00:00:ab:01"


def sane_network() -> list[Operation]:
    """The operations that add a valid switch with two VMs."""
    first = Insert(nb.LogicalSwitchPort, {"name": "sane-1", "addresses": (f"{SANE} 10.9.0.1",)}, "one")
    second = Insert(nb.LogicalSwitchPort, {"name": "sane-2", "addresses": ("00:00:00:00:ab:02 10.9.0.2",)}, "two")
    return [first, second, Insert(nb.LogicalSwitch, {"name": "sane", "ports": (Named("one"), Named("two"))})]


def serves(pair: Pair) -> bool:
    """Whether both VMs of the valid switch have bindings, and the first has its L2 lookup flow."""
    bindings = {row.logical_port for row in pair.southbound(sb.PortBinding)}
    lookups = [row for row in pair.southbound(sb.LogicalFlow) if row.match == f"eth.dst == {SANE}"]
    return {"sane-1", "sane-2"} <= bindings and any('outport = "sane-1"' in row.actions for row in lookups)


@pytest.mark.long
@given(seed=st.integers(0, 2**32), sizes=st.lists(st.integers(1, 60), min_size=1, max_size=3))
@settings(max_examples=60, deadline=None, suppress_health_check=list(HealthCheck))
def test_invalid_northbound_rows_do_not_affect_valid_ones(seed: int, sizes: list[int]) -> None:
    pair = Pair()
    draws = Nonsense(schema_of(nb), Random(seed), FAVOURITES)
    for now, size in enumerate(sizes):
        commit_valid(pair.nb_database, draws.operations(size))
        pair.northd.tick(float(now))
    pair.commit_nb(*sane_network(), now=100.0)
    assert serves(pair)


def rows(*given: tuple[str, str, dict[str, Any]]) -> list[dict[str, Any]]:
    return [{"op": "insert", "table": table, "uuid-name": name, "row": row} for table, name, row in given]


def held(*names: str) -> list[object]:
    return ["set", [["named-uuid", name] for name in names]]


MAC = "00:00:00:00:00:01"
CONTRADICTIONS = {
    "the ports of a disabled router": rows(
        ("Logical_Router", "r", {"name": "r", "ports": held("p"), "enabled": False}),
        ("Logical_Router_Port", "p", {"name": "p", "mac": MAC}),
    ),
    "a name that two kinds of ports share": rows(
        ("Logical_Router", "r", {"name": "r", "ports": held("p", "q")}),
        ("Logical_Router_Port", "p", {"name": "p", "mac": MAC}),
        ("Logical_Router_Port", "q", {"name": "q", "mac": MAC}),
        ("Logical_Switch", "s", {"name": "s", "ports": held("x", "y")}),
        ("Logical_Switch_Port", "x", {"name": "p"}),
        ("Logical_Switch_Port", "y", {"name": ""}),
    ),
    "a port that two switches have": rows(
        ("Logical_Switch", "s", {"name": "s", "ports": held("x")}),
        ("Logical_Switch", "t", {"name": "t", "ports": held("x")}),
        ("Logical_Switch_Port", "x", {"name": "x"}),
    ),
    "routers that are each other's peer, and their own": rows(
        ("Logical_Router", "r", {"name": "r", "ports": held("p", "q")}),
        ("Logical_Router_Port", "p", {"name": "p", "mac": MAC, "peer": "p", "networks": "10.0.0.1/24"}),
        ("Logical_Router_Port", "q", {"name": "q", "mac": MAC, "peer": "p", "networks": "10.0.0.1/24"}),
    ),
}


@pytest.mark.parametrize("what", CONTRADICTIONS)
def test_contradictory_northbound_rows_do_not_affect_other_rows(what: str) -> None:
    pair = Pair()
    results = transact_json(pair.nb_database, CONTRADICTIONS[what], elapsed_ms=0)
    assert results is not None and not any("error" in result for result in results)
    pair.northd.tick(0.0)
    pair.commit_nb(*sane_network())
    assert serves(pair)


def test_router_port_gets_the_binding_if_a_switch_port_has_the_same_name() -> None:
    pair = Pair()
    transact_json(pair.nb_database, CONTRADICTIONS["a name that two kinds of ports share"], elapsed_ms=0)
    pair.northd.tick(0.0)
    assert {row.logical_port: row.type for row in pair.southbound(sb.PortBinding)} == {
        "p": "patch",
        "q": "patch",
        "": "",
    }
