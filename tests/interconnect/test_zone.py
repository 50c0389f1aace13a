"""Tests of zone registration in Availability_Zone, and of the `nb_ic_cfg` sequence numbers."""

from __future__ import annotations

from pyovn.interconnect.zone import probe_interval
from pyovn.schemas import ic_nb, ic_sb, nb
from tests.interconnect.zones import Zones, chassis


def names(zones: Zones) -> list[tuple[object, ...]]:
    return zones.values("az1", ic_sb.AvailabilityZone, "name")


def test_every_named_zone_is_registered() -> None:
    zones = Zones("az1", "az2")
    assert names(zones) == [("az1",), ("az2",)]


def test_renamed_availability_zone_keeps_its_row_and_its_gateways() -> None:
    zones = Zones("az1", "az2")
    zones.run(*chassis("gw1", "az1", "192.0.2.1"))
    before = {row.uuid for row in zones.rows("az1", ic_sb.AvailabilityZone)}
    zones.run("az1: ovn-nbctl set NB_Global . name=az3")
    assert names(zones) == [("az2",), ("az3",)]
    assert {row.uuid for row in zones.rows("az1", ic_sb.AvailabilityZone)} == before
    assert zones.values("az2", ic_sb.Gateway, "name") == [("gw1",)]


def test_zone_without_a_name_withdraws_its_rows() -> None:
    zones = Zones("az1", "az2")
    zones.run(*chassis("gw2", "az2", "192.0.2.2"), "az2: ovn-nbctl set NB_Global . 'name=\"\"'")
    assert names(zones) == [("az1",)]
    assert zones.values("az1", ic_sb.Gateway, "name") == []
    zones.run("az2: ovn-nbctl set NB_Global . name=az2")
    assert names(zones) == [("az1",), ("az2",)] and zones.values("az1", ic_sb.Gateway, "name") == [("gw2",)]


def test_zone_cannot_be_renamed_to_another_zones_name() -> None:
    zones = Zones("az1", "az2")
    zones.run(*chassis("gw1", "az1", "192.0.2.1"), *chassis("gw2", "az2", "192.0.2.2"))
    zones.run("az1: ovn-nbctl set NB_Global . name=az2")
    assert names(zones) == [("az1",), ("az2",)] and zones.values("az2", ic_sb.Gateway, "name") == [("gw1",), ("gw2",)]
    assert "so this one stays az1" in zones.zones["az1"].ic.complaints[0]


def test_nb_ic_cfg_is_acknowledged_when_all_zones_have_applied_it() -> None:
    zones = Zones("az1", "az2")
    zones.zones["az2"].ic.paused = True
    zones.run("az1: ovn-ic-nbctl set IC_NB_Global . nb_ic_cfg=7")
    assert zones.values("az1", ic_nb.ICNBGlobal, "nb_ic_cfg", "sb_ic_cfg") == [(7, 0)]
    assert zones.values("az1", ic_sb.AvailabilityZone, "name", "nb_ic_cfg") == [("az1", 7), ("az2", 0)]
    zones.zones["az2"].ic.paused = False
    zones.settle()
    assert zones.values("az1", ic_nb.ICNBGlobal, "nb_ic_cfg", "sb_ic_cfg") == [(7, 7)]
    assert zones.values("az1", ic_sb.ICSBGlobal, "nb_ic_cfg") == [(7,)]


def test_probe_interval_is_read_from_the_ic_probe_interval_option() -> None:
    zones = Zones("az1")
    zones.run("az1: ovn-ic-nbctl set IC_NB_Global . options:ic_probe_interval=7000")
    assert probe_interval(zones.zones["az1"].ic.db, ic_nb.ICNBGlobal) == "7000"
    assert probe_interval(zones.zones["az1"].ic.db, nb.NBGlobal) == ""


def test_restarted_ovn_ic_writes_nothing() -> None:
    zones = Zones("az1", "az2")
    zones.run(*chassis("gw1", "az1", "192.0.2.1"), "az1: ovn-ic-nbctl ts-add ts1 -- tr-add tr1")
    another = zones.zones["az1"].another(zones)
    another.tick(0.0)
    assert another.transactions == 0
    assert zones.values("az1", nb.LogicalSwitch, "name") == [("ts1",)]
