"""Tests that the ids of ECMP groups, their members and policy chains are stable."""

from __future__ import annotations

import re
from typing import Any

import pytest

from pyovn.northd.northd import Northd
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Named, Operation, Update, by_uuid
from pyovn.schemas import nb, sb
from tests.northd.compiled import router, router_port
from tests.northd.router.gateways import MAC
from tests.northd.stores import Pair

HOPS = ("10.0.0.8", "10.0.0.9")
WAYS: dict[str, Any] = {"action": "reroute", "nexthops": HOPS}


def less(column: str, *refs: str) -> Operation:
    """An operation that removes these references from a column of the router."""
    return Mutate(nb.LogicalRouter, by_uuid("lr"), [Mutation(column, "delete", refs)])


def choosing() -> Pair:
    """A router with three ECMP destinations, three ECMP policies, and three policy chains of one policy each."""
    pair = Pair()
    routes = [
        nb.LogicalRouterStaticRoute(f"0e00{number}{way}00-route", ip_prefix=f"1.0.{number}.0/24", nexthop=hop)
        for number in range(3)
        for way, hop in enumerate(HOPS)
    ]
    policies = [
        nb.LogicalRouterPolicy(f"0f00000{number}-policy", priority=number, match=f"ip4.src == 1.0.{number}.1", **WAYS)
        for number in range(3)
    ]
    chained = [
        nb.LogicalRouterPolicy(f"0c00000{number}-chained", priority=number, match="ip4", action="drop", chain=name)
        for number, name in enumerate("abc")
    ]
    held = {
        "static_routes": tuple(row.uuid for row in routes),
        "policies": tuple(sorted(row.uuid for row in (*policies, *chained))),
    }
    pair.load(
        [nb.NBGlobal("global"), *router(router_port("out", MAC, "10.0.0.1/24"), **held), *routes, *policies, *chained]
    )
    return pair


STAGES = {
    "lr_in_ip_routing_ecmp": r"reg8\[0\.\.15\] == ([1-9]\d*)",
    "lr_in_policy_ecmp": r"reg8\[0\.\.15\] == ([1-9]\d*)",
    "lr_in_policy": r"reg9\[16\.\.31\] == ([1-9]\d*) && ",
}


def numbers(pair: Pair, stage: str) -> dict[str, int]:
    """The group or chain id in the match of each flow of a stage, by stage hint."""
    flows = [row for row in pair.southbound(sb.LogicalFlow) if row.external_ids["stage-name"] == stage]
    found = ((row.external_ids.get("stage-hint", ""), re.match(STAGES[stage], row.match)) for row in flows)
    return {hint: int(number[1]) for hint, number in found if number}


@pytest.mark.parametrize(
    ("stage", "change", "gone"),
    [
        ("lr_in_ip_routing_ecmp", less("static_routes", "0e000000-route", "0e000100-route"), {"0e000000", "0e000100"}),
        ("lr_in_policy_ecmp", less("policies", "0f000000-policy"), {"0f000000"}),
        ("lr_in_policy", less("policies", "0c000000-chained"), {"0c000000"}),
    ],
)
def test_ecmp_groups_and_policy_chains_keep_their_ids_when_another_is_removed(
    stage: str, change: Operation, gone: set[str]
) -> None:
    pair = choosing()
    before = numbers(pair, stage)
    assert set(before.values()) == {1, 2, 3}
    pair.commit_nb(change)
    assert numbers(pair, stage) == {hint: number for hint, number in before.items() if hint not in gone}
    successor = Northd(Local(pair.nb_database), Local(pair.sb_database))
    successor.tick(0.0)
    assert successor.transactions == 0, "a new ovn-northd must keep the ids"


def test_next_hops_keep_the_member_ids_from_another_northd() -> None:
    pair = choosing()
    stage = (
        row for row in pair.southbound(sb.LogicalFlow) if row.external_ids["stage-name"] == "lr_in_ip_routing_ecmp"
    )
    flows = [row for row in stage if "reg8[16..31]" in row.match and " || " not in row.match]
    assert len(flows) == 6
    there = Local(pair.sb_database)
    other = {" == 1": " == 2", " == 2": " == 1"}
    swapped = {row.uuid: row.match[:-5] + other[row.match[-5:]] for row in flows if "reg8[0..15] == 2" not in row.match}
    assert (
        there.transact(
            [Update(sb.LogicalFlow, by_uuid(uuid), {"match": match}) for uuid, match in swapped.items()]
        ).error
        is None
    )
    successor = Northd(Local(pair.nb_database), there)
    successor.tick(0.0)
    assert successor.transactions == 0
    more = Insert(nb.LogicalRouterStaticRoute, {"ip_prefix": "1.0.0.0/24", "nexthop": "10.0.0.7"}, "more")
    held = Mutate(nb.LogicalRouter, by_uuid("lr"), [Mutation("static_routes", "insert", (Named("more"),))])
    assert Local(pair.nb_database).transact([more, held]).error is None
    successor.tick(1.0)
    after = {row.uuid: row.match for row in pair.southbound(sb.LogicalFlow)}
    assert all(after[uuid] == match for uuid, match in swapped.items()), "a new next hop must not renumber the others"
