"""Tests that the cost of a change does not grow with the network.

The cost is the number of query runs and reads. Counting reads catches a query that scans all ports of a router to
handle one.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache, partial
from typing import Any

import pytest

from pyovn.ovsdb.operation import Delete, Insert, Mutate, Mutation, Operation, Update, by_uuid
from pyovn.ovsdb.row import Table, tables_of
from pyovn.schemas import nb, sb
from tests.northd.cell_values import OTHERWISE, ROWS, cases
from tests.northd.cells import binding_of, network
from tests.northd.costs import Cost, _taken_back, cost, cost_of_news, growth
from tests.northd.stores import Pair, restart_differences

SMALL = 4
"""The number of cells (copies of one sample topology) in the smaller network. The larger network has twice as many."""


def update(table: type[Table], uuid: str, **columns: Any) -> list[Operation]:
    """The operation that updates these columns of one row."""
    return [Update(table, by_uuid(uuid), columns)]


NEW_VM = Insert(nb.LogicalSwitchPort, {"name": "new", "addresses": ("00:00:00:00:00:99 10.0.0.99",)}, uuid="new")

CHANGES: dict[str, list[Operation]] = {
    "port's addresses": update(nb.LogicalSwitchPort, "vm-0", addresses=("00:00:00:00:00:02 10.0.0.22",)),
    "port's security": update(nb.LogicalSwitchPort, "vm-0", port_security=()),
    "port disabled": update(nb.LogicalSwitchPort, "vm-0", enabled=False),
    "port added": [NEW_VM, Mutate(nb.LogicalSwitch, by_uuid("ls-0"), [Mutation("ports", "insert", ("new",))])],
    "port deleted": [Mutate(nb.LogicalSwitch, by_uuid("ls-0"), [Mutation("ports", "delete", ("vm-0",))])],
    "switch's name": update(nb.LogicalSwitch, "ls-0", external_ids={"neutron:network_name": "blue"}),
    "switch's settings": update(nb.LogicalSwitch, "ls-0", other_config={"mcast_snoop": "true"}),
    "switch added": [Insert(nb.LogicalSwitch, {"name": "more"})],
    "switch deleted": [Delete(nb.LogicalSwitch, by_uuid("ls-0"))],
    "switch's balancers": update(nb.LogicalSwitch, "ls-0", load_balancer=("lb-1",)),
    "balancer's backends": update(nb.LoadBalancer, "lb-0", vips={"172.16.0.1:80": "10.0.0.2:8081"}),
    "group's balancers": update(nb.LoadBalancerGroup, "lbg-0", load_balancer=("lb-0", "lb-1")),
    "ACL's match": update(nb.ACL, "acl-0", match="ip6"),
    "group's ACL's action": update(nb.ACL, "group-acl-0", action="drop"),
    "group's ports": update(nb.PortGroup, "pg-0", ports=("afar-0", "vm-0")),
    "address set": update(nb.AddressSet, "set-0", addresses=("10.0.0.2", "10.0.0.3")),
    "meter": update(nb.Meter, "meter-1", fair=True),
    "meter's rate": update(nb.MeterBand, "band-1", rate=200),
    "sample": update(nb.Sample, "sample-0", metadata=4711),
    "collector": update(nb.SampleCollector, "collector-0", probability=1000),
    "DHCP options": update(nb.DHCPOptions, "dhcp-0", options={"lease_time": "60"}),
    "DNS record": update(nb.DNS, "dns-0", records={"vm0": "10.0.0.22"}),
    "port's health check": update(nb.LogicalSwitchPortHealthCheck, "hc-0", port=81),
    "mirror": update(nb.Mirror, "mirror-0", filter="from-lport"),
    "mirror's rule": update(nb.MirrorRule, "mirror-rule-0", match="ip6"),
    "multicast flood port": update(nb.LogicalSwitchPort, "vm-0", options={"mcast_flood": "true"}),
    "forwarding group": update(nb.ForwardingGroup, "fg-0", liveness=True),
    "chassis' variables": update(nb.ChassisTemplateVar, "var-0", variables={}),
    "shaped port": update(nb.LogicalSwitchPort, "vm-0", options={"qos_max_rate": "1000"}),
    "QoS rule": update(nb.QoS, "qos-0", bandwidth={"rate": 2000}),
    "member's priority": update(nb.HAChassis, "member-0", priority=20),
    "group of chassis": update(nb.HAChassisGroup, "hag-0", external_ids={"a": "b"}),
    "gateway chassis": update(nb.GatewayChassis, "gwc-0", priority=2),
    "router port's MAC": update(nb.LogicalRouterPort, "lrp-0", mac="00:00:00:01:00:99"),
    "router port's networks": update(nb.LogicalRouterPort, "lrp-0", networks=("10.0.0.1/24", "10.99.0.1/24")),
    "router port deleted": [Mutate(nb.LogicalRouter, by_uuid("lr"), [Mutation("ports", "delete", ("lrp-0",))])],
    "router's name": update(nb.LogicalRouter, "lr", external_ids={"a": "b"}),
    "router added": [Insert(nb.LogicalRouter, {"name": "more"})],
    "route's next hop": update(nb.LogicalRouterStaticRoute, "route-0", nexthop="10.0.0.3"),
    "route deleted": [Mutate(nb.LogicalRouter, by_uuid("lr"), [Mutation("static_routes", "delete", ("route-0",))])],
    "policy's match": update(nb.LogicalRouterPolicy, "policy-0", match="ip4.src == 10.0.0.10"),
    "policy deleted": [Mutate(nb.LogicalRouter, by_uuid("lr"), [Mutation("policies", "delete", ("policy-0",))])],
    "ECMP policy deleted": [Mutate(nb.LogicalRouter, by_uuid("lr"), [Mutation("policies", "delete", ("ways-0",))])],
    "translation": update(nb.NAT, "nat-0", external_ip="172.17.1.1"),
    "translation deleted": [Mutate(nb.LogicalRouter, by_uuid("lr"), [Mutation("nat", "delete", ("nat-0",))])],
    "BFD session": update(nb.BFD, "bfd-0", min_tx=500),
    "session deleted": [Delete(nb.BFD, by_uuid("bfd-0"))],
    "watched route": update(nb.LogicalRouterStaticRoute, "watched-0", bfd=None),
    "symmetric route": update(nb.LogicalRouterStaticRoute, "route-0", options={"ecmp_symmetric_reply": "true"}),
    "advertisements": update(
        nb.LogicalRouterPort, "lrp-0", ipv6_ra_configs={"address_mode": "slaac", "send_periodic": "true"}
    ),
    "relay": update(nb.DHCPRelay, "relay-0", servers="172.18.1.1"),
    "relaying switch": update(nb.LogicalSwitch, "ls-0", other_config={"dhcp_relay_port": "side-0"}),
    "policy's chain": update(nb.LogicalRouterPolicy, "policy-0", jump_chain="c", action="jump"),
    "static MAC": update(nb.StaticMACBinding, "smb-0", mac="00:00:00:00:00:78"),
    "announced translation": update(nb.NAT, "inner-nat-0", external_ip="172.19.1.1"),
    "announced service": update(nb.LoadBalancer, "lb-0", vips={"172.16.0.9:80": "10.0.0.2:8080"}),
    "announced neighbor": update(nb.LogicalRouterPort, "inner-end-0", networks=("10.200.0.9/24",)),
    "redistributed route types": update(
        nb.LogicalRouterPort, "edge-end-0", options={"dynamic-routing-redistribute": "nat"}
    ),
    "dynamic routing disabled": update(nb.LogicalRouter, "edge-0", options={}),
    "switch's VPN": update(nb.LogicalSwitch, "fabric-0", other_config={"dynamic-routing-vni": "7"}),
    "nb_cfg": update(nb.NBGlobal, "global", nb_cfg=7),
    "global option": [Mutate(nb.NBGlobal, by_uuid("global"), [Mutation("options", "insert", {"note": "n"})])],
    "router's balancers": [Mutate(nb.LogicalRouter, by_uuid("lr"), [Mutation("load_balancer", "delete", ("lb-0",))])],
}
"""Northbound changes to the first cell (one copy of the sample topology), keyed by description."""


@cache
def networks() -> tuple[Pair, Pair]:
    """The smaller and the larger network. Tests share them, so each change is undone before the next."""
    return network(SMALL), network(2 * SMALL)


def cost_of(pair: Pair, change: list[Operation]) -> Cost:
    """The cost of a northbound change, which is undone afterwards."""
    found, changes = cost(pair, pair.nb, lambda: pair.commit_nb(*change, now=2.0))
    pair.commit_nb(*_taken_back(changes), now=3.0)
    return found


def grown(measure: Callable[[Pair], Cost]) -> dict[str, int]:
    """How much more a change costs in the larger network; see `growth`.

    Any growth is measured again, because the first use of an index scans all rows.
    """
    return growth(*map(measure, networks())) and growth(*map(measure, networks()))


BY_GROUP = (
    "looks",
    *(f"switch.acl_policy.{query}" for query in ("_traits_by_group", "_scope_by_group", "member_by_group")),
)

LOOKED_AT = {
    "Port_Group.acls of everybody 0": BY_GROUP,
    "Port_Group.acls of everybody 1": BY_GROUP,
    "ACL.tier of acl 0": ("contents.switch_port_flows",),
    "ACL.network_function_group of acl 0": (*BY_GROUP, "switch.acl_policy.policy_of", "contents.redirect_flows"),
}
"""For some test cases, the queries whose cost may grow, because the change affects an ACL that applies on every logical
switch.
"""


@pytest.mark.parametrize("change", CHANGES)
def test_the_queries_that_a_change_runs_do_not_grow_with_the_network(change: str) -> None:
    assert grown(lambda pair: cost_of(pair, CHANGES[change])) == {}


def test_new_nat_rule_beside_snat_for_all_sources_does_not_read_the_ports_of_its_router() -> None:
    def add_rule(name: str, **columns: str) -> list[Operation]:
        rule = Insert(nb.NAT, {"type": "snat", "gateway_port": "lrp-0", **columns}, uuid=name)
        return [rule, Mutate(nb.LogicalRouter, by_uuid("lr"), [Mutation("nat", "insert", (name,))])]

    pair = network(SMALL)
    first = add_rule("all", external_ip="172.17.9.1", logical_ip="0.0.0.0/0")
    second = add_rule("one", external_ip="172.17.9.2", logical_ip="10.0.0.9")
    costs = [cost(pair, pair.nb, partial(pair.commit_nb, *change, now=2.0))[0] for change in (first, second)]
    assert [each.runs["router.networks.inner_networks"] for each in costs] == [1, 0]


NEWS: dict[str, Callable[[Pair], list[Operation]]] = {
    "port claimed": lambda pair: update(sb.PortBinding, binding_of(pair, "vm-0").uuid, chassis="hv1"),
    "port released": lambda pair: update(sb.PortBinding, binding_of(pair, "vm-0").uuid, chassis=None, up=False),
    "gateway claimed": lambda pair: update(sb.PortBinding, binding_of(pair, "cr-lrp-0").uuid, chassis="hv0"),
    "chassis' progress": lambda pair: update(sb.ChassisPrivate, "private-0", nb_cfg=7),
    "chassis' features": lambda pair: update(sb.Chassis, "hv0", other_config={"a": "b"}),
    "chassis' tunnel": lambda pair: update(sb.Encap, "encap-0", options={"csum": "false"}),
    "chassis added": lambda pair: [Insert(sb.ChassisPrivate, {"name": "new"}, uuid="new")],
    "neighbor": lambda pair: update(sb.MACBinding, "neighbor-0", mac="00:00:00:00:00:44"),
    "neighbor deleted": lambda pair: [Delete(sb.MACBinding, by_uuid("neighbor-0"))],
    "MAC": lambda pair: update(sb.FDB, "fdb-0", timestamp=7),
    "group": lambda pair: update(sb.IGMPGroup, "heard-0", address="225.0.0.2"),
    "group deleted": lambda pair: [Delete(sb.IGMPGroup, by_uuid("heard-0"))],
    "session": lambda pair: update(sb.BFD, _first(pair, sb.BFD, "logical_port", "lrp-0"), status="up"),
    "backend": lambda pair: update(
        sb.ServiceMonitor, _first(pair, sb.ServiceMonitor, "type", "load-balancer"), status="offline"
    ),
    "number": lambda pair: update(sb.SBGlobal, _first(pair, sb.SBGlobal, "ipsec", False), nb_cfg=7),
}
"""Southbound changes that the first cell's chassis makes, by description."""


def _first(pair: Pair, table: type[Table], column: str, value: object) -> str:
    return min(row.uuid for row in pair.southbound(table) if getattr(row, column) == value)


@pytest.mark.parametrize("news", NEWS)
def test_cost_of_a_chassis_update_does_not_grow_with_the_network(news: str) -> None:
    assert grown(lambda pair: cost_of_news(pair, NEWS[news](pair))) == {}


@pytest.mark.ci_only
@pytest.mark.parametrize("table", ROWS, ids=lambda table: table.__table__)
def test_cost_of_any_column_change_does_not_grow_with_the_network(table: type[Table]) -> None:
    found: dict[tuple[str, str], int] = {}
    for case in cases(networks()[0], table):
        change = update(table, case.row, **{case.column: case.value})
        found |= {(case.label, query): more for query, more in grown(partial(cost_of, change=change)).items()}
    assert {each: more for each, more in found.items() if each[1] not in LOOKED_AT.get(each[0], ())} == {}


def test_southbound_database_equals_a_full_compilation_after_all_measured_changes() -> None:
    for pair in networks():
        pair.commit_nb(now=5.0)
        assert not restart_differences(pair)


def test_measured_changes_cover_every_table_and_column() -> None:
    assert set(tables_of(nb).values()) == set(ROWS) | OTHERWISE
    changed = {(table, case.column) for table in ROWS for case in cases(networks()[0], table)}
    there = {(table, column) for table in ROWS for column in table.__columns__}
    assert there - changed == {(nb.NetworkFunctionGroup, "mode"), (nb.MeterBand, "action")}, (
        "these columns have only one valid value"
    )
