"""Tests of parsing switches, routers and their ports, and that unrelated columns do not change the result."""

from __future__ import annotations

from pyovn.northd import topology
from pyovn.northd.allotted import DynamicAddresses
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.row import replace
from tests.northd.compiled import engine, port, router, router_port, switch, towards

MAC = "00:00:00:00:00:01"
ROWS = [
    *switch(port("vm", f"{MAC} 10.0.0.2", "unknown"), towards("sw-lr", "lr-sw"), port("given", "dynamic")),
    *router(router_port("lr-sw", "00:00:00:00:ff:01", "10.0.0.1/24")),
    DynamicAddresses("given", f"{MAC} 10.0.0.9"),
]


def addresses(name: str) -> list[str]:
    found = topology.switch_port(engine(ROWS), name)  # type: ignore[arg-type]
    assert found is not None
    return [str(lives) for lives in found.addresses]


def test_static_dynamic_and_router_addresses_of_switch_ports_are_resolved() -> None:
    assert addresses("vm") == [f"{MAC} 10.0.0.2"]
    assert addresses("given") == [f"{MAC} 10.0.0.9"]
    assert addresses("sw-lr") == ["00:00:00:00:ff:01 10.0.0.1 fe80::200:ff:fe00:ff01"]


def test_switch_port_and_router_port_are_linked_as_peers() -> None:
    db = engine(ROWS)  # type: ignore[arg-type]
    side = topology.switch_port(db, "sw-lr")
    other = topology.router_port(db, "lr-sw")
    assert side is not None and other is not None
    assert (side.peer, other.peer) == ("lr-sw", "sw-lr")
    assert topology.sides_towards_routers(db, "sw") == ("sw-lr",)
    assert topology.unknown_ports(db, "sw") == ("vm",)
    assert topology.has_other_than_routers(db, "sw")


def test_port_without_a_switch_is_ignored() -> None:
    assert topology.switch_port(engine([port("stray")]), "stray") is None


def test_change_of_an_unused_column_leaves_the_parsed_switch_and_port_unchanged() -> None:
    vm = port("vm", MAC)
    holder, _ = rows = switch(vm)
    db = engine(rows)
    before = topology.switch_port(db, "vm"), topology.switch(db, "sw")
    up = replace(vm, up=True)
    db.feed(
        [
            Change(type(vm), vm.uuid, vm, up),
            Change(type(holder), holder.uuid, holder, replace(holder, ports=("other", "vm"))),
        ]
    )
    ran: list[str] = []
    db.on_run = lambda function, args: ran.append(function.__name__)
    after = topology.switch_port(db, "vm"), topology.switch(db, "sw")
    assert before == after
    assert sorted(ran) == ["switch", "switch_port"]


def test_disabled_router_has_no_peers() -> None:
    rows = [*switch(towards("side", "end")), *router(router_port("end", MAC, "10.0.0.1/24"), enabled=False)]
    side = topology.switch_port(engine(rows), "side")
    assert side is not None and side.peer is None
