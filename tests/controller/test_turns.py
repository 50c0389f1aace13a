"""Tests that ovn-controller spreads large amounts of work over several ticks."""

from __future__ import annotations

from itertools import pairwise

from pyovn.ovsdb.operation import Insert, Named
from pyovn.schemas import sb
from tests.controller.host import Host


def test_large_flow_update_spans_several_loop_iterations_and_the_port_is_up_only_after_the_last(monkeypatch):
    monkeypatch.setattr("pyovn.controller.controller.UNITS_A_TURN", 10)
    monkeypatch.setattr("pyovn.controller.ofctrl.installed.FLOWS_A_TURN", 50)
    host = Host()
    host.run()
    flow = {"logical_datapath": Named("dp"), "pipeline": "ingress", "match": "ip4.src == $many", "actions": "drop;"}
    host.network(
        Insert(sb.DatapathBinding, {"tunnel_key": 1, "type": "logical-switch"}, uuid_name="dp"),
        Insert(sb.PortBinding, {"logical_port": "vm", "datapath": Named("dp"), "tunnel_key": 1}),
        Insert(sb.AddressSet, {"name": "many", "addresses": tuple(f"10.0.0.{number}" for number in range(30))}),
        *(Insert(sb.LogicalFlow, {**flow, "priority": 7000 + number}) for number in range(30)),
    )
    host.plug("tap", "vm", 1)
    seen = []
    for _ in range(100):
        host.agent.tick(0.0)
        host.switch.run()
        (port,) = host.sb.rows(sb.PortBinding).values()
        seen.append(
            (sum(7000 <= place[1] < 7030 for place in host.switch.rules), bool(port.up), host.agent.due() == 0.0)
        )
    assert seen[-1] == (900, True, False)
    assert all(is_due and not is_up for flows, is_up, is_due in seen if flows < 900)
    assert seen.count((0, False, True)) > 10 and max(after[0] - before[0] for before, after in pairwise(seen)) == 50
