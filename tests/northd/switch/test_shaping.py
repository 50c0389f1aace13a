"""Tests of egress queues for ports with a bandwidth limit."""

from __future__ import annotations

from typing import Any

from pyovn.northd.allotted import Queue
from pyovn.northd.pipeline import Stage
from tests.northd.compiled import check_among, flows, format_flow, port, switch

QUEUE: list[Any] = [Queue("vm", 7)]
SHAPED = {"qos_max_rate": "1000"}


def test_rate_limited_port_uses_its_queue_on_ingress_and_towards_the_localnet_port() -> None:
    rows = [*QUEUE, *switch(port("vm", options=SHAPED), port("wire", type="localnet"))]
    check_among(
        rows, Stage.LS_IN_CHECK_PORT_SEC, '70 inport == "vm" -> set_queue(7); reg0[15] = check_in_port_sec(); next;'
    )
    check_among(rows, Stage.LS_OUT_APPLY_PORT_SEC, '110 outport == "wire" && inport == "vm" -> set_queue(7); output;')


def test_switch_without_a_localnet_port_has_no_egress_queue() -> None:
    assert not [
        flow for flow in flows([*QUEUE, *switch(port("vm", options=SHAPED))]) if "110 outport" in format_flow(flow)
    ]
