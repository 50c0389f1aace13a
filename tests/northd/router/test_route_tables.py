"""Tests of the numeric ids of route tables."""

from __future__ import annotations

from pyovn.northd.northd import Northd
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.operation import Insert, Update, by_uuid
from pyovn.schemas import nb, sb
from tests.northd.compiled import router, router_port
from tests.northd.router.gateways import MAC
from tests.northd.stores import Pair, restart_differences


def chosen(pair: Pair) -> dict[str, str]:
    """The actions of each flow that selects a route table, by match."""
    flows = (row for row in pair.southbound(sb.LogicalFlow) if row.external_ids["stage-name"] == "lr_in_ip_routing_pre")
    return {row.match: row.actions for row in flows if row.priority}


def choosing() -> Pair:
    """A router with a route in a table named `main`, a port that uses table `b`, and a second port that later uses
    table `a`.
    """
    pair = Pair()
    route = nb.LogicalRouterStaticRoute("0e000000-route", ip_prefix="1.0.0.0/8", nexthop="10.0.0.9", route_table="main")
    ports = [
        router_port("one", MAC, "10.0.0.1/24", options={"route_table": "b"}),
        router_port("two", MAC, "10.0.1.1/24"),
    ]
    pair.load([nb.NBGlobal("global"), *router(*ports, static_routes=(route.uuid,)), route])
    pair.commit_nb(Update(nb.LogicalRouterPort, by_uuid("two"), {"options": {"route_table": "a"}}))
    return pair


def test_route_table_keeps_its_id_when_another_table_is_removed() -> None:
    pair = choosing()
    assert chosen(pair) == {'inport == "one"': "reg7 = 1; next;", 'inport == "two"': "reg7 = 3; next;"}
    pair.commit_nb(Update(nb.LogicalRouterPort, by_uuid("one"), {"options": {}}))
    assert chosen(pair) == {'inport == "two"': "reg7 = 3; next;"}


def test_route_table_named_main_is_distinct_from_the_default_table() -> None:
    flows = (row for row in choosing().southbound(sb.LogicalFlow) if row.external_ids.get("stage-hint") == "0e000000")
    assert [row.match for row in flows if row.external_ids["stage-name"] == "lr_in_ip_routing"] == [
        "reg7 == 2 && ip4.dst == 1.0.0.0/8"
    ]


def test_new_northd_keeps_the_route_table_ids() -> None:
    pair = choosing()
    successor = Northd(Local(pair.nb_database), Local(pair.sb_database))
    successor.tick(0.0)
    assert successor.transactions == 0


def test_new_northd_keeps_the_id_of_a_route_table_with_only_ecmp_routes() -> None:
    pair = Pair()
    routes = [
        nb.LogicalRouterStaticRoute(f"route{n}", ip_prefix="1.0.0.0/8", nexthop=f"10.0.0.{n}", route_table="z")
        for n in (8, 9)
    ]
    pair.load(
        [
            nb.NBGlobal("global"),
            *router(router_port("one", MAC, "10.0.0.1/24"), static_routes=("route8", "route9")),
            *routes,
        ]
    )
    idle = Insert(nb.LogicalRouterStaticRoute, {"route_table": "a"}, uuid="idle")
    pair.commit_nb(idle, Insert(nb.LogicalRouter, {"static_routes": ("idle",)}))
    assert not restart_differences(pair)
