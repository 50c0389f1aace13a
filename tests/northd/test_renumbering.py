"""The rows that a renumbering leaves behind are reported, and similar rows that work are not."""

from __future__ import annotations

import pytest

from pyovn.northd.problems import renumbering
from pyovn.query import each
from pyovn.schemas.nb import DNS, NAT, DHCPOptions, LogicalRouterStaticRoute
from tests.northd.compiled import engine, port, router, router_port, switch, towards
from tests.northd.remedies import can_be_typed, remedy_of

FOUND = each(*renumbering.PARTS)
INSIDE = router_port("in", "00:00:00:00:00:01", "10.20.0.1/24")
OUTSIDE = router_port("out", "00:00:00:00:00:02", "172.16.0.10/24")


def problems(*, nat=(), routes=(), dhcp=None, records=()):
    """The problems of a network whose subnet was 10.0.2.0/24, and is now 10.20.0.0/24."""
    rows = [
        *(NAT(f"n{at}", type=kind, external_ip="172.16.0.20", logical_ip=ip) for at, (kind, ip) in enumerate(nat)),
        *(LogicalRouterStaticRoute(f"r{at}", ip_prefix=to, nexthop=via) for at, (to, via) in enumerate(routes)),
        *(DNS(f"d{at}", records=each_row) for at, each_row in enumerate(records)),
        DHCPOptions("v4", cidr="10.20.0.0/24", options=dhcp or {}),
    ]

    def refs(table):
        return tuple(row.uuid for row in rows if isinstance(row, table))

    vm = port("files", "00:00:00:00:00:12 10.20.0.12", dhcpv4_options="v4")
    rows += router(INSIDE, OUTSIDE, nat=refs(NAT), static_routes=refs(LogicalRouterStaticRoute))
    rows += switch(vm, towards("side", "in"), dns_records=refs(DNS))
    return list(engine(rows).items(FOUND))


@pytest.mark.parametrize(
    ("rows", "fact", "fix"),
    [
        ({"nat": [("dnat_and_snat", "10.0.2.12")]}, "neither a subnet nor a route", "logical_ip="),
        ({"nat": [("snat", "10.0.2.0/24")], "routes": [("0.0.0.0/0", "172.16.0.1")]}, "10.0.2.0/24", "logical_ip="),
        ({"dhcp": {"router": "10.0.2.1"}}, "outside the subnet", "options:router=10.20.0.1"),
        ({"records": [{"files.office": "10.0.2.12"}]}, "the port files has 10.20.0.12", "10.20.0.12"),
        ({"records": [{"wiki": "10.0.2.5"}, {"wiki": "10.20.0.5"}]}, "VMs get both", "remove DNS"),
    ],
)
def test_leftover_is_reported_with_a_fix(rows, fact, fix):
    (problem,) = problems(**rows)
    assert fact in problem.sentence
    assert fix in remedy_of(problem) and can_be_typed(remedy_of(problem))


@pytest.mark.parametrize(
    "rows",
    [
        {"nat": [("dnat_and_snat", "10.20.0.12"), ("snat", "10.0.0.0/8"), ("snat", "0.0.0.0/0")]},
        {"nat": [("dnat", "10.0.2.12")], "routes": [("10.0.0.0/16", "10.20.0.9")]},
        {"nat": [("dnat", "10.0.2.12")], "routes": [("0.0.0.0/0", "10.20.0.9")]},
        {"dhcp": {"router": "10.20.0.1"}},
        {"dhcp": {"router": "10.0.2.1", "classless_static_route": "{10.0.2.1/32,0.0.0.0}"}},
        {"records": [{"files": "10.20.0.12 fd00::12", "printer": "10.0.2.7"}]},
        {"records": [{"files.example": "172.16.0.20"}], "nat": [("dnat", "10.20.0.12")]},
        {"records": [{"wiki": "10.20.0.5"}, {"wiki": "fd00::5"}, {"wiki": "10.20.0.5"}]},
    ],
)
def test_rows_that_work_are_not_reported(rows):
    assert problems(**rows) == []
