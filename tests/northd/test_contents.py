"""Tests of the list of flow generators, and of which of them rerun after a change."""

from __future__ import annotations

from pyovn.northd.contents import (
    COMMON_FLOWS,
    FILTERING,
    FLOWS,
    ROUTER,
    ROUTER_PORT,
    ROUTING,
    SWITCH,
    SWITCH_PORT,
    SWITCHING,
)
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.row import replace
from pyovn.schemas.nb import LoadBalancer, LogicalSwitch
from tests.northd.compiled import engine, port, router, switch


def test_every_logical_flow_generator_has_a_docstring() -> None:
    for generator in (*SWITCHING, *FILTERING, *SWITCH, *SWITCH_PORT, *ROUTING, *ROUTER, *ROUTER_PORT):
        assert generator.__doc__


def test_switch_flows_go_to_the_switch_datapath_and_router_flows_to_the_router_datapath() -> None:
    placed = engine([*switch(port("vm")), *router()]).items(FLOWS)
    assert {(item.where, item.flow.stage.name[:2]) for item in placed} == {("sw", "LS"), ("lr", "LR")}


def test_changed_port_recomputes_only_its_own_flows() -> None:
    vm = port("vm", "00:00:00:00:00:01")
    db = engine(switch(vm, port("other")))
    db.take(FLOWS)
    ran: list[tuple[str, object]] = []
    db.on_run = lambda function, args: ran.append((function.__name__, args[0]))
    db.feed([Change(type(vm), "vm", vm, replace(vm, addresses=("00:00:00:00:00:02",)))])
    gained, lost = db.take(FLOWS)
    assert len(gained) == len(lost) > 0
    assert {row for name, row in ran if name.endswith("_flows")} == {"vm"}
    assert "switch" not in {name for name, _ in ran}


def test_switches_with_the_same_configuration_share_their_common_flows():
    db = engine([LogicalSwitch("one")])
    assert db.take(COMMON_FLOWS).gained
    db.feed([Change(LogicalSwitch, "alike", None, LogicalSwitch("alike"))])
    assert db.take(COMMON_FLOWS) == ((), ())
    db.feed([Change(LogicalSwitch, "other", None, LogicalSwitch("other", other_config={"vlan-passthru": "true"}))])
    assert db.take(COMMON_FLOWS).gained


def test_first_load_balancer_of_a_switch_does_not_recompute_vm_port_flows():
    rows = switch(port("vm", "00:00:00:00:00:01"))
    db = engine([*rows, LoadBalancer("lb", vips={"10.0.0.1": "10.0.0.2"})])
    db.take(FLOWS)
    ran = []
    db.on_run = lambda function, args: ran.append(function.__name__)
    before = db.get(LogicalSwitch, "sw")
    db.feed([Change(LogicalSwitch, "sw", before, replace(before, load_balancer=("lb",)))])
    assert db.take(FLOWS).gained
    assert "switch_port_flows" not in ran
