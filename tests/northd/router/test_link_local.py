"""Tests of routes and policies whose next hop is link-local, and so can be behind any port."""

from __future__ import annotations

from typing import Any

import pytest

from pyovn.northd.problems.contents import PROBLEMS
from pyovn.northd.router.policies import hops
from pyovn.northd.router.static_routes import configured_route
from pyovn.ovsdb.row import Table, replace
from pyovn.schemas.nb import GatewayChassis, LogicalRouterPolicy, LogicalRouterStaticRoute, LogicalSwitch
from tests.northd.compiled import engine, port, router, router_port, towards
from tests.northd.remedies import remedy_of


def network(physical: str, gateway: str = "", ports: str = "abc", **held: Any) -> list[Table]:
    """A router with a switch on each of its ports. `physical` names the ports whose switch has a localnet port."""
    rows: list[Table] = [GatewayChassis("gateway", chassis_name="hv1")]
    ends = []
    for number, name in enumerate(ports, 1):
        chassis = ("gateway",) if name == gateway else ()
        ends.append(router_port(name, f"00:00:00:00:00:0{number}", f"fd00:{number}::1/64", gateway_chassis=chassis))
        members = [towards(f"{name}-side", name)]
        if name in physical:
            members.append(port(f"{name}-wire", "unknown", type="localnet", options={"network_name": name}))
        rows += [LogicalSwitch(f"sw-{name}", name=name, ports=tuple(member.uuid for member in members)), *members]
    return [*rows, *router(*ends, **held)]


ROUTE = LogicalRouterStaticRoute("route", ip_prefix="::/0", nexthop="fe80::1")


@pytest.mark.parametrize(
    ("physical", "gateway", "chosen", "proposed"),
    [("c", "", "c", "c"), ("ac", "c", "c", "c"), ("bc", "", "b", "PORT"), ("", "", "a", "PORT")],
)
def test_route_leaves_towards_a_physical_network_and_is_reported(
    physical: str, gateway: str, chosen: str, proposed: str
) -> None:
    db = engine([*network(physical, gateway, static_routes=("route",)), ROUTE])
    assert configured_route(db, "route").port.name == chosen
    (problem,) = db.items(PROBLEMS)
    assert problem.sentence.endswith(f"output_port is not set; {chosen} is used")
    assert remedy_of(problem).partition("output_port=")[2].strip("'\"") == proposed


def test_policy_leaves_towards_a_physical_network_and_is_reported() -> None:
    policy = LogicalRouterPolicy("policy", priority=1, match="ip6", action="reroute", nexthops=("fe80::1",))
    db = engine([*network("c", policies=("policy",)), policy])
    assert [hop.port.name for hop in hops(db, policy, "lr")] == ["c"]
    assert ["c is used" in problem.sentence for problem in db.items(PROBLEMS)] == [True]


@pytest.mark.parametrize(
    ("ports", "route"),
    [("a", ROUTE), ("abc", replace(ROUTE, output_port="a")), ("abc", replace(ROUTE, nexthop="fd00:1::9"))],
)
def test_route_with_only_one_possible_port_is_not_reported(ports: str, route: LogicalRouterStaticRoute) -> None:
    db = engine([*network("c", ports=ports, static_routes=("route",)), route])
    assert configured_route(db, "route").port.name == "a" and not db.items(PROBLEMS)
