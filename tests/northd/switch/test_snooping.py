"""Tests of multicast snooping on switches."""

from __future__ import annotations

from typing import Any

from pyovn.northd.allotted import PortKey
from pyovn.northd.pipeline import Stage
from tests.northd.compiled import check_among, flows, port, router, router_port, switch, towards

MAC = "00:00:00:00:00:01"


def test_igmp_and_mld_are_sent_to_the_controller_only_with_mcast_snoop() -> None:
    rows = switch(port("vm"), other_config={"mcast_snoop": "true"})
    check_among(
        rows,
        Stage.LS_IN_L2_LKUP,
        "100 flags.igmp_loopback == 0 && igmp -> igmp;",
        "100 flags.igmp_loopback == 0 && (mldv1 || mldv2) -> igmp;",
        "80 ip4.mcast || ip6.mcast -> drop;",
    )
    assert not [flow for flow in flows(switch(port("vm"))) if "igmp" in flow.actions]


def test_unregistered_multicast_goes_to_relay_routers_and_flood_ports() -> None:
    rows: list[Any] = [
        PortKey("all", 1),
        PortKey("side", 2),
        *switch(
            port("all", options={"mcast_flood": "true"}), towards("side", "end"), other_config={"mcast_snoop": "true"}
        ),
        *router(router_port("end", MAC, "10.0.0.1/24"), options={"mcast_relay": "true"}),
    ]
    copy = 'clone { outport = "_MC_mrouter_flood"; output; }; '
    check_among(rows, Stage.LS_IN_L2_LKUP, f'80 ip4.mcast || ip6.mcast -> {copy}outport ="_MC_static"; output;')


def test_igmp_reports_from_other_zones_are_copied_to_ovn_controller() -> None:
    rows = switch(port("afar", type="remote"), other_config={"mcast_snoop": "true", "interconn-ts": "ts"})
    check_among(
        rows, Stage.LS_OUT_PRE_LB, '120 inport == "afar" && igmp && flags.igmp_loopback == 0 -> clone { igmp; }; next;'
    )


def test_port_to_a_router_with_mcast_flood_gets_a_copy_of_flooded_multicast() -> None:
    side = port("side", "router", type="router", options={"router-port": "end", "mcast_flood": "true"})
    rows: list[Any] = [PortKey("side", 1), *switch(side), *router(router_port("end", MAC, "10.0.0.1/24"))]
    actions = 'clone { outport = "_MC_static"; output; }; outport = "_MC_flood_l2"; output;'
    check_among(rows, Stage.LS_IN_L2_LKUP, f"71 eth.mcast && ip -> {actions}")
