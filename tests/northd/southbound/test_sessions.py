"""Tests of BFD: the southbound session rows, and the routes and policies that depend on them."""

from __future__ import annotations

from typing import Any

import pytest

from pyovn.northd.bfd import Session
from pyovn.northd.pipeline import Stage
from pyovn.northd.southbound.bfd import discriminator
from pyovn.ovsdb.operation import Delete, Insert, Named, Update, by_uuid
from pyovn.ovsdb.row import Table, replace
from pyovn.schemas import nb, sb
from tests.northd.compiled import check_among, router, router_port
from tests.northd.stores import Pair

MAC = "00:00:00:00:ff:01"


def rows(users: bool = True, **columns: Any) -> list[Table]:
    """A router with a BFD session and, if `users` is set, a route and a policy that use it."""
    route = nb.LogicalRouterStaticRoute("route", ip_prefix="1.0.0.0/24", nexthop="172.16.0.9", bfd="bfd")
    policy = nb.LogicalRouterPolicy(
        "policy",
        priority=1,
        match="ip4",
        action="reroute",
        nexthops=("172.16.0.8", "172.16.0.9"),
        bfd_sessions=("bfd",),
    )
    session = nb.BFD("bfd", **{"logical_port": "out", "dst_ip": "172.16.0.9", **columns})
    held = {"static_routes": ("route",), "policies": ("policy",)} if users else {}
    return [*router(router_port("out", MAC, "172.16.0.1/24"), **held), *([route, policy] if users else []), session]


def compiled(found: list[Table]) -> Pair:
    """Compile the rows."""
    pair = Pair()
    pair.load([nb.NBGlobal("global"), *found])
    return pair


def says(pair: Pair, status: str) -> None:
    """Set the session's southbound status, as its chassis would."""
    pair.commit_sb(Update(sb.BFD, by_uuid(pair.southbound(sb.BFD)[0].uuid), {"status": status}), now=1.0)


def binds(pair: Pair, name: str, port: str) -> None:
    """Register a chassis, and let it bind a port."""
    (binding,) = (row for row in pair.southbound(sb.PortBinding) if row.logical_port == port)
    encap = Insert(sb.Encap, {"type": "geneve", "ip": name}, "encap")
    chassis = Insert(sb.Chassis, {"name": name, "encaps": (Named("encap"),)}, "chassis")
    pair.commit_sb(encap, chassis, Update(sb.PortBinding, by_uuid(binding.uuid), {"chassis": Named("chassis")}))


def leaves(pair: Pair, name: str) -> None:
    """Delete a chassis."""
    (chassis,) = (row for row in pair.southbound(sb.Chassis) if row.name == name)
    pair.commit_sb(Delete(sb.Chassis, by_uuid(chassis.uuid)), now=2.0)


def ways(pair: Pair) -> tuple[bool, int]:
    """Whether the route has a flow, and the number of next hops that the policy uses."""
    stages = [row.external_ids["stage-name"] for row in pair.southbound(sb.LogicalFlow) if "172.16.0." in row.actions]
    routes = [row for row in pair.southbound(sb.LogicalFlow) if "ip4.dst == 1.0.0.0/24" in row.match]
    return bool(routes), stages.count("lr_in_policy_ecmp")


def test_bfd_session_gets_a_southbound_row() -> None:
    (row,) = compiled(rows(min_tx=5)).southbound(sb.BFD)
    assert (row.logical_port, row.dst_ip, row.src_port, row.status) == ("out", "172.16.0.9", 49152, "down")
    assert (row.min_tx, row.min_rx, row.detect_mult) == (5, 1000, 5)
    assert row.disc == discriminator(Session("out", "172.16.0.9")) > 0


@pytest.mark.parametrize(("status", "expected"), [("down", (False, 1)), ("init", (True, 2)), ("up", (True, 2))])
def test_bfd_status_is_written_back_and_decides_which_next_hops_are_used(
    status: str, expected: tuple[bool, int]
) -> None:
    pair = compiled(rows())
    says(pair, status)
    assert ways(pair) == expected
    assert pair.northbound(nb.BFD)[0].status == status


def test_bfd_session_that_no_route_or_policy_uses_is_admin_down() -> None:
    pair = compiled(rows(users=False))
    assert pair.southbound(sb.BFD)[0].status == pair.northbound(nb.BFD)[0].status == "admin_down"
    says(pair, "up")
    assert pair.southbound(sb.BFD)[0].status == "admin_down"


def test_bfd_sessions_keep_their_udp_source_ports() -> None:
    pair = compiled([*rows(), nb.BFD("more", logical_port="out", dst_ip="172.16.0.10")])
    ports = {row.dst_ip: row.src_port for row in pair.southbound(sb.BFD)}
    assert sorted(ports.values()) == [49152, 49153]
    pair.commit_nb(Delete(nb.BFD, by_uuid("bfd")), now=1.0)
    assert {row.dst_ip: row.src_port for row in pair.southbound(sb.BFD)} == {"172.16.0.10": ports["172.16.0.10"]}


def test_session_of_a_missing_port_has_no_row() -> None:
    assert not compiled(rows(logical_port="nowhere")).southbound(sb.BFD)


def test_incoming_bfd_packets_go_to_ovn_controller_and_outgoing_ones_keep_their_ttl() -> None:
    found = rows()
    check_among(found, Stage.LR_IN_IP_INPUT, "110 ip4.dst == 172.16.0.1 && udp.dst == 3784 -> handle_bfd_msg(); ")
    to = f'reg0 = ip4.dst; reg5 = 172.16.0.1; eth.src = {MAC}; outport = "out"; flags.loopback = 1; reg9[9] = 1; next;'
    own = 'ip4.dst == 172.16.0.0/24 && inport == "out" && udp.dst == 3784'
    check_among(found, Stage.LR_IN_IP_ROUTING, f"199 {own} -> reg8[0..15] = 0; {to}")


def test_bfd_row_names_the_chassis_that_has_bound_its_gateway_port() -> None:
    out = router_port("out", MAC, "172.16.0.1/24", gateway_chassis=("gateway",))
    session = nb.BFD("bfd", logical_port="out", dst_ip="172.16.0.9")
    pair = compiled([*router(out), nb.GatewayChassis("gateway", chassis_name="hv1"), session])
    for name in ("hv1", "hv2"):
        binds(pair, name, "cr-out")
        assert pair.southbound(sb.BFD)[0].chassis_name == name


@pytest.mark.parametrize(("standby", "expected"), [("absent", "down"), ("hv2", "up")])
@pytest.mark.parametrize("kind", ["gateway_chassis", "ha_chassis_group"])
def test_session_goes_down_with_its_chassis_unless_another_can_take_over(
    kind: str, standby: str, expected: str
) -> None:
    member = nb.GatewayChassis if kind == "gateway_chassis" else nb.HAChassis
    members = [member(name, chassis_name=name) for name in sorted(("hv1", standby))]
    if kind == "gateway_chassis":
        members = [replace(row, name=row.uuid) for row in members]
    refs = tuple(row.uuid for row in members)
    group = [nb.HAChassisGroup("group", name="group", ha_chassis=refs)] if kind == "ha_chassis_group" else []
    found = [replace(row, **{kind: "group" if group else refs}) if row.uuid == "out" else row for row in rows()]
    pair = compiled([*found, *members, *group])
    for name in ("hv2", "hv1"):
        binds(pair, name, "cr-out")
    says(pair, "up")
    leaves(pair, "hv1")
    assert pair.southbound(sb.BFD)[0].status == pair.northbound(nb.BFD)[0].status == expected
    assert ways(pair)[0] == (expected == "up")


def test_session_of_a_gateway_router_goes_down_with_its_chassis() -> None:
    pair = compiled([replace(row, options={"chassis": "hv1"}) if row.uuid == "lr" else row for row in rows()])
    binds(pair, "hv1", "out")
    says(pair, "up")
    assert ways(pair) == (True, 2)
    leaves(pair, "hv1")
    assert ways(pair) == (False, 1)


@pytest.mark.xfail(
    reason="ovn-northd cannot tell a dead standby gateway from one that is about to take over", strict=True
)
def test_session_goes_down_if_its_registered_standby_never_takes_over() -> None:
    members = [nb.GatewayChassis(name, name=name, chassis_name=name) for name in ("hv1", "hv2")]
    pair = compiled(
        [*(replace(row, gateway_chassis=("hv1", "hv2")) if row.uuid == "out" else row for row in rows()), *members]
    )
    for name in ("hv2", "hv1"):
        binds(pair, name, "cr-out")
    says(pair, "up")
    leaves(pair, "hv1")
    pair.commit_sb(now=600.0)
    assert pair.southbound(sb.BFD)[0].status == "down"
