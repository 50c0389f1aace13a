"""Tests of `ref_chassis`: the chassis that monitor the members of an HA chassis group by BFD."""

from __future__ import annotations

import pytest

from pyovn.northd.southbound.watchers import islands, watchers
from pyovn.ovsdb.row import Table
from pyovn.schemas.nb import GatewayChassis, LogicalRouter, LogicalSwitch, NBGlobal
from pyovn.schemas.sb import PortBinding
from tests.northd.compiled import engine, port, router_port, towards
from tests.northd.router.gateways import MAC

MEMBERS = ("gc",)
OUT = router_port("out", MAC, "172.16.0.1/24", gateway_chassis=MEMBERS)
NEAR = router_port("near", MAC, "10.0.0.1/24")
FAR_SIDE = router_port("far-side", MAC, "10.0.0.2/24")
FAR = router_port("far", MAC, "10.1.0.1/24")


def network() -> list[Table]:
    """A router with a gateway port and the switch `near-sw`, a second router that leads on to `far-sw`, and an
    unconnected `alone-sw`.
    """
    ports = [
        port("vm-near"),
        towards("a", "near"),
        towards("b", "far-side"),
        port("vm-far"),
        towards("c", "far"),
        port("vm-alone"),
    ]
    return [
        NBGlobal("global"),
        LogicalRouter("lr", name="lr", ports=("near", "out")),
        OUT,
        NEAR,
        LogicalRouter("lr2", name="lr2", ports=("far", "far-side")),
        FAR_SIDE,
        FAR,
        LogicalSwitch("near-sw", name="near-sw", ports=("a", "b", "vm-near")),
        LogicalSwitch("far-sw", name="far-sw", ports=("c", "vm-far")),
        LogicalSwitch("alone-sw", name="alone-sw", ports=("vm-alone",)),
        GatewayChassis("gc", name="gc", chassis_name="hv1", priority=1),
        *ports,
    ]


@pytest.mark.parametrize(
    ("bound", "expected"),
    [
        ({}, ()),
        ({"vm-near": "hv2"}, ("hv2",)),
        ({"vm-far": "hv3", "vm-near": "hv2"}, ("hv2", "hv3")),
        ({"vm-alone": "hv4"}, ()),
    ],
)
def test_ref_chassis_are_those_with_ports_behind_the_router(bound: dict[str, str], expected: tuple[str, ...]) -> None:
    bindings = [PortBinding(name, logical_port=name, chassis=chassis) for name, chassis in bound.items()]
    assert watchers(engine([*network(), *bindings]), "out") == expected


def test_both_chassis_of_a_migrating_port_are_ref_chassis() -> None:
    moving = PortBinding("vm-near", logical_port="vm-near", chassis="hv2", additional_chassis=("hv3",))
    assert watchers(engine([*network(), moving]), "out") == ("hv2", "hv3")


def test_ha_group_that_no_gateway_port_uses_has_no_ref_chassis() -> None:
    assert watchers(engine(network()), "other") == ()


@pytest.mark.parametrize(
    ("links", "expected"),
    [
        ("", {}),
        ("ba", {"a": "a", "b": "a"}),
        ("dc ba", {"a": "a", "b": "a", "c": "c", "d": "c"}),
        ("dc ba ac ac", {"a": "a", "b": "a", "c": "a", "d": "a"}),
        ("ed dc cb ba", {"a": "a", "b": "a", "c": "a", "d": "a", "e": "a"}),
    ],
)
def test_connected_components_of_a_graph_are_computed(links: str, expected: dict[str, str]) -> None:
    assert dict(islands((link[0], link[1]) for link in links.split())) == expected
