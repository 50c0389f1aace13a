"""Tests of the problems that are reported for routers."""

from __future__ import annotations

from typing import Any

import pytest

from pyovn.northd.problems.contents import PROBLEMS
from pyovn.ovsdb.row import Table
from pyovn.schemas import nb
from tests.northd.compiled import engine, port, router, router_port, switch, towards
from tests.northd.remedies import can_be_typed, remedy_of

MAC = "00:00:00:00:ff:01"


def with_policy(*more: nb.LogicalRouterPolicy, **columns: Any) -> list[Table]:
    """A router with a policy that has these columns, and the policies in `more`."""
    policies = [
        nb.LogicalRouterPolicy("policy", **{"priority": 1, "match": "ip4", "action": "reroute", **columns}),
        *more,
    ]
    held = tuple(sorted(row.uuid for row in policies))
    return [*router(router_port("out", MAC, "172.16.0.1/24"), policies=held), *policies]


def with_routes(*routes: dict[str, Any]) -> list[Table]:
    """A router with static routes."""
    made = [
        nb.LogicalRouterStaticRoute(f"r{number}", **{"ip_prefix": "1.0.0.0/24", **route})
        for number, route in enumerate(routes)
    ]
    return [*router(router_port("out", MAC, "172.16.0.1/24"), static_routes=tuple(row.uuid for row in made)), *made]


@pytest.mark.parametrize(
    ("rows", "fact"),
    [
        (with_policy(nexthops=("9.9.9.9",)), "no port of the router leads to a next hop"),
        (with_policy(nexthop="172.16.0.9"), 'uses deprecated column "nexthop"'),
        (
            with_policy(nexthops=("172.16.0.8", "172.16.0.9"), output_port="out"),
            "output_port only supported on non-ECMP reroute policies",
        ),
        (with_policy(action="jump"), "Logical router: lr, policy action 'jump' has empty target"),
        (with_policy(action="jump", jump_chain="no"), "policy action 'jump' follows to non-existent chain no"),
        (with_routes({"ip_prefix": "nonsense", "nexthop": "172.16.0.9"}), "bad 'ip_prefix' nonsense"),
        (with_routes({"nexthop": "172.16.0.9/24"}), "bad 'nexthop' 172.16.0.9/24"),
        (with_routes({"nexthop": "9.9.9.9"}), "No path for static route 1.0.0.0/24 on router lr; next hop 9.9.9.9"),
        (
            with_routes({"nexthop": "172.16.0.9"}, {"nexthop": "discard"}),
            'The ECMP route "1.0.0.0/24" contains "discard" route',
        ),
        ([nb.BFD("bfd", logical_port="no", dst_ip="1.1.1.1")], 'no router port is called "no"; the BFD session'),
        ([nb.StaticMACBinding("mac", logical_port="no", ip="1.1.1.1", mac=MAC)], 'no router port is called "no"'),
        ([nb.DHCPRelay("relay", name="relay", servers="junk")], 'servers "junk" is not an address'),
        (switch(other_config={"dhcp_relay_port": "no"}), 'dhcp_relay_port "no" is not a port'),
        ([nb.Copp("copp", name="copp", meters={"junk": "m"})], 'meters "junk" is not a known protocol'),
        ([nb.Copp("copp", name="copp", meters={"arp": "no"})], 'meter "no" of arp does not exist'),
        (router(options={"mac_binding_age_threshold": "soon"}), 'mac_binding_age_threshold "soon" is not'),
        (
            router(router_port("out", MAC, ipv6_ra_configs={"address_mode": "odd"})),
            "Invalid address mode [odd] defined",
        ),
        (router(router_port("out", MAC, peer="no")), 'peer "no" is not a router port'),
    ],
)
def test_each_router_mistake_is_reported_with_a_valid_ovn_nbctl_remedy(rows: list[Table], fact: str) -> None:
    (problem,) = engine(rows).items(PROBLEMS)
    assert fact in problem.sentence
    assert can_be_typed(remedy_of(problem))


def test_port_with_both_a_peer_and_a_switch_port_is_reported() -> None:
    rows = [*router(router_port("a", MAC, peer="b"), router_port("b", MAC, peer="a")), *switch(towards("side", "a"))]
    facts = [problem.sentence for problem in engine(rows).items(PROBLEMS)]
    assert any(
        "The peer of the switch port 'side' (LRP peer: 'a') has its own peer configuration: 'b'" in fact
        for fact in facts
    )


def test_valid_router_has_no_problems() -> None:
    rows = [
        *with_routes({"nexthop": "172.16.0.9"}, {"nexthop": "172.16.0.8"}),
        nb.BFD("bfd", logical_port="out", dst_ip="172.16.0.9"),
        nb.Copp("copp", name="copp", meters={"arp": "m"}),
        nb.Meter("m", name="m", unit="pktps"),
        *switch(port("vm")),
        nb.DHCPRelay("relay", name="relay", servers="172.16.0.1"),
    ]
    assert not engine(rows).items(PROBLEMS)


@pytest.mark.parametrize("enabled", [True, False])
def test_disabling_a_router_does_not_make_its_correct_rows_problems(enabled: bool) -> None:
    rows = [
        nb.LogicalRouterPolicy("policy", priority=1, match="ip4", action="reroute", nexthops=("172.16.0.254",)),
        nb.LogicalRouterStaticRoute("route", ip_prefix="0.0.0.0/0", nexthop="172.16.0.254", bfd="session"),
        nb.BFD("session", logical_port="out", dst_ip="172.16.0.254"),
        nb.NAT("nat", type="snat", external_ip="172.16.0.1", logical_ip="10.0.0.0/24"),
        nb.GatewayChassis("gateway", name="gateway", chassis_name="node1"),
    ]
    uplink = router_port("out", MAC, "172.16.0.1/24", gateway_chassis=("gateway",))
    owner = router(uplink, enabled=enabled, policies=("policy",), static_routes=("route",), nat=("nat",))
    assert not list(engine([*owner, *rows]).items(PROBLEMS))
