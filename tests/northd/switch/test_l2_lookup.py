"""Tests of the L2 lookup, which maps a destination MAC address to output ports."""

from __future__ import annotations

from pyovn.northd.pipeline import Stage
from tests.northd.compiled import check_among, flows, port, router, router_port, switch, towards

LOOKUP = Stage.LS_IN_L2_LKUP
MAC = "00:00:00:00:00:01"
REQUEST = "flags[1] == 0 && eth.dst == ff:ff:ff:ff:ff:ff && arp.op == 1 && arp.tpa == 10.0.0.1"


def test_port_gets_the_frames_for_its_macs() -> None:
    check_among(switch(port("vm", f"{MAC} 10.0.0.2")), LOOKUP, f'50 eth.dst == {MAC} -> outport = "vm"; output;')
    check_among(switch(port("vm", MAC, enabled=False)), LOOKUP, f"50 eth.dst == {MAC} -> drop;")


def test_external_port_gets_no_l2_lookup_flow_for_its_mac() -> None:
    assert not [flow for flow in flows(switch(port("afar", MAC, type="external"))) if flow.match == f"eth.dst == {MAC}"]


def test_arp_request_for_a_router_address_is_flooded_only_if_gratuitous() -> None:
    side = [towards("sw-lr", "lr-sw"), port("vm", MAC)]
    rows = [*switch(*side), *router(router_port("lr-sw", "00:00:00:00:ff:01", "10.0.0.1/24"))]
    check_among(
        rows,
        LOOKUP,
        f'80 {REQUEST} -> clone {{outport = "sw-lr"; output; }}; outport = "_MC_unknown"; output;',
        f'90 {REQUEST} && arp.spa == 10.0.0.1 -> outport = "_MC_flood_l2"; output;',
    )


def test_switch_with_only_router_ports_does_not_flood_router_arp_requests() -> None:
    rows = [*switch(towards("sw-lr", "lr-sw")), *router(router_port("lr-sw", "00:00:00:00:ff:01", "10.0.0.1/24"))]
    check_among(rows, LOOKUP, f'80 {REQUEST} -> outport = "sw-lr"; output;')
    assert not [flow for flow in flows(rows) if flow.stage is LOOKUP and flow.priority == 75]


def test_disabled_router_port_gets_no_arp_requests() -> None:
    rows = [
        *switch(towards("sw-lr", "lr-sw")),
        *router(router_port("lr-sw", "00:00:00:00:ff:01", "10.0.0.1/24", enabled=False)),
    ]
    assert not [flow for flow in flows(rows) if flow.stage is LOOKUP and flow.priority == 80]
