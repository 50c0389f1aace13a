"""Tests of the default flows of a switch."""

from __future__ import annotations

from pyovn.northd.pipeline import Stage
from tests.northd.compiled import check, check_among, flows, port, router, router_port, switch, towards


def test_every_stage_has_a_default_flow() -> None:
    stages = {flow.stage for flow in flows(switch()) if flow.match == "1"}
    assert stages == {stage for stage in Stage if stage.name.startswith("LS_")}


def test_packets_flagged_in_reg0_are_sent_through_conntrack() -> None:
    check(
        switch(),
        Stage.LS_IN_PRE_STATEFUL,
        "115 reg0[2] == 1 && ip.is_frag -> reg0[19] = 1; ct_lb_mark;",
        "110 reg0[2] == 1 -> ct_lb_mark;",
        "100 reg0[0] == 1 -> ct_next;",
    )


def test_router_and_localnet_ports_skip_conntrack() -> None:
    connected = [*switch(towards("side", "lr-sw")), *router(router_port("lr-sw", "00:00:00:00:ff:01", "10.0.0.1/24"))]
    for rows in (connected, switch(port("side", type="localnet"))):
        check_among(rows, Stage.LS_IN_PRE_LB, '110 ip && inport == "side" -> next;')
        check_among(rows, Stage.LS_OUT_PRE_LB, '110 ip && outport == "side" -> flags.pkt_sampled = 0; ct_clear; next;')
