"""Tests of HA chassis groups and of the chassis-redirect ports that use them."""

from __future__ import annotations

from pyovn.northd.southbound.rows import ROWS
from pyovn.northd.southbound.wanted import Key, Wanted
from pyovn.ovsdb.row import Table
from pyovn.schemas import sb
from pyovn.schemas.nb import HAChassis, HAChassisGroup
from tests.northd.compiled import engine, router, router_port
from tests.northd.router.gateways import MAC, at_a_gateway_port
from tests.northd.stores import Pair


def groups(rows: list[Table]) -> dict[str, tuple[str, ...]]:
    """The chassis names of each desired HA_Chassis_Group, by group name."""
    found: dict[str, tuple[str, ...]] = {}
    for row in engine(rows).items(ROWS):
        if row.table is sb.HAChassisGroup:
            found[str(row.key)] = tuple(_chassis(member) for member in _columns(row)["ha_chassis"])
    return found


def _columns(row: Wanted) -> dict[str, tuple[Key, ...]]:
    return dict(row.columns)  # type: ignore[arg-type]


def _chassis(member: Key) -> str:
    assert isinstance(member.key, tuple)
    return str(member.key[1])


def test_gateway_chassis_form_an_ha_group_named_after_the_port() -> None:
    assert groups(at_a_gateway_port()) == {"out": ("hv1",)}


def test_ha_chassis_group_takes_precedence_over_gateway_chassis() -> None:
    port = router_port("out", MAC, "172.16.0.1/24", ha_chassis_group="group", gateway_chassis=("gc",))
    members = [HAChassis("a", chassis_name="hv1", priority=1), HAChassis("b", chassis_name="hv2", priority=2)]
    group = HAChassisGroup("group", name="blue", ha_chassis=("a", "b"))
    assert groups([*router(port), group, *members]) == {"blue": ("hv1", "hv2")}


def test_external_ids_of_an_ha_chassis_group_are_not_copied_to_the_southbound() -> None:
    port = router_port("out", MAC, "172.16.0.1/24", ha_chassis_group="group")
    group = HAChassisGroup("group", name="blue", external_ids={"note": "mine"})
    (row,) = (row for row in engine([*router(port), group]).items(ROWS) if row.table is sb.HAChassisGroup)
    assert _columns(row)["external_ids"] == ()


def test_chassis_listed_twice_in_an_ha_chassis_group_keeps_both_entries() -> None:
    members = [HAChassis("a", chassis_name="hv1", priority=1), HAChassis("b", chassis_name="hv1", priority=2)]
    group = HAChassisGroup("group", name="blue", ha_chassis=("a", "b"))
    port = router_port("out", MAC, "172.16.0.1/24", ha_chassis_group="group")
    assert groups([*router(port), group, *members]) == {"blue": ("hv1", "hv1")}


def test_gateway_port_gets_a_chassisredirect_binding() -> None:
    pair = Pair()
    pair.load(at_a_gateway_port())
    bindings = {row.logical_port: row for row in pair.southbound(sb.PortBinding)}
    half = bindings["cr-out"]
    assert half.type == "chassisredirect"
    assert half.options == {"always-redirect": "true", "distributed-port": "out"}
    assert [row.uuid for row in pair.southbound(sb.HAChassisGroup)] == [half.ha_chassis_group]
    assert bindings["out"].options == {"chassis-redirect-port": "cr-out", "peer": "sw-out"}
