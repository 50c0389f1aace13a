"""Tests random southbound rows that satisfy only the schema: no exception is raised, and valid rows are still
installed.
"""

from __future__ import annotations

from random import Random

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from pyovn.ovsdb.operation import Insert, Named
from pyovn.ovsdb.row import schema_of
from pyovn.schemas import sb, vswitch
from tests.controller.host import Host
from tests.controller.small_network import sane_network, serves
from tests.ovsdb.nonsense import Nonsense, commit_valid

pytestmark = pytest.mark.long

SOUTHBOUND = (
    "Datapath_Binding", "Port_Binding", "Port_Binding", "Port_Binding", "Logical_Flow", "Logical_Flow",
    "Multicast_Group", "Chassis", "Encap", "MAC_Binding", "DHCP_Options", "Address_Set", "Port_Group",
    "HA_Chassis_Group", "Load_Balancer",
)  # fmt: skip
SWITCH = ("Interface", "Port", "Bridge")
PLUGGED = ("p1", "x", "p2", "rp", "router", "", "sw0")


@given(seed=st.integers(0, 2**32), sizes=st.lists(st.integers(1, 60), min_size=1, max_size=3))
@settings(max_examples=60, deadline=None, suppress_health_check=list(HealthCheck))
def test_invalid_southbound_rows_do_not_affect_valid_ones(seed: int, sizes: list[int]) -> None:
    random = Random(seed)
    host = Host()
    host.run()
    draws = Nonsense(schema_of(sb), random, SOUTHBOUND)
    for size in sizes:
        commit_valid(host.southbound, draws.operations(size))
        host.run(1.0)
    sane_network(host)
    host.run(10.0)
    assert serves(host)


@given(seed=st.integers(0, 2**32), sizes=st.lists(st.integers(1, 60), min_size=1, max_size=3))
@settings(max_examples=60, deadline=None, suppress_health_check=list(HealthCheck))
def test_random_database_contents_raise_no_exception(seed: int, sizes: list[int]) -> None:
    random = Random(seed)
    host = Host()
    host.run()
    for number, name in enumerate(PLUGGED, 1):
        host.plug(f"if{number}", name, number)
    southbound = Nonsense(schema_of(sb), random, SOUTHBOUND)
    switch = Nonsense(schema_of(vswitch), random, SWITCH)
    for size in sizes:
        commit_valid(host.southbound, southbound.operations(size))
        if random.random() < 0.5:
            commit_valid(host.switchdb, switch.operations(random.randint(1, 15)))
        host.run(1.0)


def test_ports_with_cyclic_parents_are_not_bound() -> None:
    host = Host()
    host.run()
    row = {"datapath": Named("d"), "logical_port": "a", "tunnel_key": 1, "parent_port": "b"}
    host.network(
        Insert(sb.DatapathBinding, {"tunnel_key": 1}, "d"),
        Insert(sb.PortBinding, row),
        Insert(sb.PortBinding, {**row, "logical_port": "b", "tunnel_key": 2, "parent_port": "a"}),
        Insert(sb.PortBinding, {**row, "logical_port": "c", "tunnel_key": 3, "parent_port": "c"}),
    )
    host.run(1.0)
    assert [binding.chassis for binding in host.sb.rows(sb.PortBinding).values()] == [None] * 3


def test_valid_southbound_rows_give_a_bound_port_with_flows() -> None:
    host = Host()
    host.run()
    sane_network(host)
    host.run(1.0)
    assert serves(host)
