"""Tests that an invalid address is reported, reaches no flow, and leaves the valid ones beside it in effect."""

from __future__ import annotations

import pytest

from pyovn.northd.pipeline import Stage
from pyovn.northd.problems.contents import PROBLEMS, SHOWN
from pyovn.northd.problems.invalid_addresses import PLACES, WRITTEN_BY_HOSTS
from pyovn.schemas.nb import LoadBalancer, LogicalRouterPolicy
from tests.northd.compiled import engine, flows, port, router, switch
from tests.northd.remedies import can_be_typed, remedy_of

ZONED = "fe80::2%eth0"


def balanced(backends: str, **options: str) -> list:
    balancer = LoadBalancer("lb", name="lb", vips={"[fd00::50]:80": backends}, options=options)
    return [balancer, *switch(load_balancer=("lb",))]


def balancing_actions(rows: list) -> list[str]:
    return [flow.actions for flow in flows(rows) if flow.stage is Stage.LS_IN_LB and "fd00::50" in flow.match]


@pytest.mark.parametrize("backend", [f"[{ZONED}]:80", "10.0.0.2:80", "fd00::3", "[fd00::3]:65536", "web:80"])
def test_invalid_backend_is_reported_and_the_others_keep_working(backend):
    rows = balanced(f"[fd00::2]:80,{backend},[fd00::4]:80")
    (actions,) = balancing_actions(rows)
    assert actions.endswith("(backends=[fd00::2]:80,[fd00::4]:80);")
    (problem,) = engine(rows).items(PROBLEMS)
    assert f'the backend "{backend}" of [fd00::50]:80' in problem.sentence
    assert "[fd00::2]:80,BACKEND,[fd00::4]:80" in remedy_of(problem)


def test_vip_without_any_valid_backend_is_ignored_and_rejects_nothing():
    rows = balanced(f"[{ZONED}]:80", reject="true")
    assert not balancing_actions(rows)
    (problem,) = engine(rows).items(PROBLEMS)
    assert ZONED in problem.sentence


def reports(rows: list) -> list:
    return [problem for problem in engine(rows).items(SHOWN) if ZONED in problem.sentence]


@pytest.mark.parametrize("place", PLACES, ids=lambda place: f"{place.table.__table__}.{place}")
def test_address_with_a_zone_is_reported_in_each_place(place):
    value = {place.key: ZONED} if place.key else ZONED
    row = place.table("row", **{place.column: (ZONED,) if place.column == "nexthops" else value})
    (problem,) = reports([row])
    assert problem.sentence.startswith(f'{place} "{ZONED}" is not ')
    assert place.table in WRITTEN_BY_HOSTS or can_be_typed(remedy_of(problem))


def test_fix_keeps_the_valid_entries_of_a_list():
    (problem,) = reports(router(options={"ic-route-filter-adv": f"10.0.0.0/8, {ZONED}"}))
    assert "10.0.0.0/8,ADDRESS" in remedy_of(problem)
    (problem,) = reports([LogicalRouterPolicy("policy", match="ip6", nexthops=("fd00::2", ZONED))])
    assert "fd00::2" not in remedy_of(problem)


def test_valid_lists_and_keywords_are_not_reported():
    proxy = port("side", options={"arp_proxy": "02:00:00:00:00:01 10.0.0.0/24 fd00::1"})
    announcing = port("out", options={"nat-addresses": '02:00:00:00:00:01 10.0.0.1 is_chassis_resident("vm")'})
    rows = [
        *switch(proxy, announcing, other_config={"exclude_ips": "10.0.0.2 .. 10.0.0.9,10.0.0.20"}),
        *router(options={"lb_force_snat_ip": "router_ip", "dnat_force_snat_ip": "10.0.0.1 fd00::1"}),
    ]
    assert not [problem for problem in engine(rows).items(SHOWN) if " is not " in problem.sentence]
