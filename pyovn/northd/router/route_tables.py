"""Assigns register values to the names of route tables.

The numbers stay the same when another ovn-northd takes over.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping

from pyovn.northd.allotted import RouteTable
from pyovn.northd.pipeline import Stage
from pyovn.northd.registers import ECMP_GROUP, ROUTE_TABLE
from pyovn.northd.southbound.datapaths import KeyRequest
from pyovn.northd.topology import router_port_named
from pyovn.query import Engine, each
from pyovn.schemas.nb import LogicalRouterPort, LogicalRouterStaticRoute
from pyovn.schemas.nb_settings import RouterPortOptions
from pyovn.schemas.sb import LogicalFlow
from pyovn.schemas.sb_settings import FlowIds

MAX_TABLE = 65535


def _of_route(db: Engine, ref: str) -> Iterator[KeyRequest]:
    row = db.get(LogicalRouterStaticRoute, ref)
    if row is not None and row.route_table:
        yield KeyRequest("", row.route_table, 0)


def _of_port(db: Engine, ref: str) -> Iterator[KeyRequest]:
    row = db.get(LogicalRouterPort, ref)
    name = RouterPortOptions.route_table(row.options) if row else ""
    if name:
        yield KeyRequest("", name, 0)


ROUTE_TABLES = each((LogicalRouterStaticRoute, _of_route), (LogicalRouterPort, _of_port))
"""Requests for register values, one for each route table name."""


def table_number(db: Engine, name: str) -> int:
    """The number of a route table in registers: 0 for the main table, which has no name."""
    row = db.get(RouteTable, name) if name else None
    return row.key if row else 0


_INPORT = re.compile(r'inport == "(.*)"')
_SETS_TABLE = re.compile(rf"{ROUTE_TABLE} = (\d+); ")
_TESTS_TABLE = re.compile(rf"{ROUTE_TABLE} == ([1-9]\d*) && ")
_SETS_GROUP = re.compile(rf"{re.escape(ECMP_GROUP)} = ([1-9]\d*); ")
_TESTS_GROUP = re.compile(rf"{re.escape(ECMP_GROUP)} == (\d+) && ")

_STAGES = {
    stage.stage_name for stage in (Stage.LR_IN_IP_ROUTING_PRE, Stage.LR_IN_IP_ROUTING, Stage.LR_IN_IP_ROUTING_ECMP)
}


def numbers_in_use(db: Engine, flows: Iterable[LogicalFlow]) -> Mapping[str, int]:
    """The route table numbers, by table name, that the logical flows of a previous ovn-northd use."""
    tables = {}  # The table of each static route, by its stage hint.
    for route in db.every(LogicalRouterStaticRoute):
        if row := db.get(LogicalRouterStaticRoute, route):
            tables[route[:8]] = row.route_table
    routing = [flow for flow in flows if FlowIds.stage_name(flow.external_ids) in _STAGES]
    of_groups = _tables_of_groups(routing, tables)

    numbers: dict[str, int] = {}
    for flow in routing:
        inport = _INPORT.fullmatch(flow.match)
        sets_table = _SETS_TABLE.match(flow.actions)
        tests_table = _TESTS_TABLE.match(flow.match)
        if inport and sets_table:
            ref = router_port_named(db, inport[1])
            port = db.get(LogicalRouterPort, ref) if ref else None
            name = RouterPortOptions.route_table(port.options) if port else ""
            numbers[name] = int(sets_table[1])
        elif tests_table and (sets_group := _SETS_GROUP.search(flow.actions)):
            names = of_groups.get((flow.logical_datapath, sets_group[1]), set())
            if len(names) == 1:
                (name,) = names
                numbers[name] = int(tests_table[1])
        elif tests_table:
            name = tables.get(FlowIds.stage_hint(flow.external_ids), "")
            numbers[name] = int(tests_table[1])
    return numbers


def _tables_of_groups(
    flows: Iterable[LogicalFlow], tables: Mapping[str, str]
) -> dict[tuple[str | None, str], set[str]]:
    """The route table names of each ECMP group, by (datapath, group id) and by (None, group id).

    They are read from the members' flows, because the flow that selects the group has no `stage-hint`.
    """
    by_group: dict[tuple[str | None, str], set[str]] = {}
    for flow in flows:
        member = _TESTS_GROUP.match(flow.match)
        name = tables.get(FlowIds.stage_hint(flow.external_ids))
        if member and name:
            for datapath in (flow.logical_datapath, None):
                by_group.setdefault((datapath, member[1]), set()).add(name)
    return by_group
