"""Tests of the columns that ovn-northd writes back to the northbound database."""

from __future__ import annotations

from pyovn.ovsdb.operation import Insert, Named, Update, by_uuid
from pyovn.schemas import nb, sb
from tests.northd.compiled import port, switch
from tests.northd.stores import Pair


def progress(pair: Pair) -> tuple[int, int, int]:
    (row,) = pair.northbound(nb.NBGlobal)
    return row.nb_cfg, row.sb_cfg, row.hv_cfg


def test_port_is_up_when_its_chassis_reports_it_up() -> None:
    pair = Pair()
    pair.load([nb.NBGlobal("global"), *switch(port("vm"), port("side", type="router"))])
    ups = {row.name: row.up for row in pair.northbound(nb.LogicalSwitchPort)}
    assert ups == {"vm": False, "side": True}
    (binding,) = (row for row in pair.southbound(sb.PortBinding) if row.logical_port == "vm")
    encap = Insert(sb.Encap, {"type": "geneve", "ip": "10.0.0.1", "chassis_name": "hv1"}, uuid_name="encap")
    pair.commit_sb(encap, Insert(sb.Chassis, {"name": "hv1", "encaps": (Named("encap"),)}))
    (chassis,) = pair.southbound(sb.Chassis)
    pair.commit_sb(Update(sb.PortBinding, by_uuid(binding.uuid), {"up": True, "chassis": chassis.uuid}))
    assert {row.up for row in pair.northbound(nb.LogicalSwitchPort)} == {True}


def test_sb_cfg_is_set_when_the_southbound_transaction_commits() -> None:
    pair = Pair()
    pair.load([nb.NBGlobal("global")])
    pair.commit_nb(Update(nb.NBGlobal, by_uuid("global"), {"nb_cfg": 7}), Insert(nb.LogicalSwitch, {"name": "sw"}))
    assert progress(pair) == (7, 7, 7), "without chassis, hv_cfg follows at once"
    assert pair.southbound(sb.SBGlobal)[0].nb_cfg == 7


def test_hv_cfg_is_that_of_the_slowest_chassis() -> None:
    pair = Pair()
    pair.load([nb.NBGlobal("global")])
    pair.commit_sb(*(Insert(sb.ChassisPrivate, {"name": name, "nb_cfg": 0}) for name in ("hv1", "hv2")))
    pair.commit_nb(Update(nb.NBGlobal, by_uuid("global"), {"nb_cfg": 3}))
    assert progress(pair) == (3, 3, 0)
    first, second = pair.southbound(sb.ChassisPrivate)
    pair.commit_sb(Update(sb.ChassisPrivate, by_uuid(first.uuid), {"nb_cfg": 3, "nb_cfg_timestamp": 1000}))
    assert progress(pair) == (3, 3, 0)
    pair.commit_sb(Update(sb.ChassisPrivate, by_uuid(second.uuid), {"nb_cfg": 3, "nb_cfg_timestamp": 2000}))
    assert progress(pair) == (3, 3, 3)
    assert pair.northbound(nb.NBGlobal)[0].hv_cfg_timestamp == 2000


def test_sb_cfg_timestamp_uses_the_wall_clock() -> None:
    pair = Pair()
    pair.northd.wall_ms = lambda: 1_000_002_500
    pair.load([nb.NBGlobal("global")])
    pair.commit_nb(Update(nb.NBGlobal, by_uuid("global"), {"nb_cfg": 1}), now=2.5)
    assert pair.northbound(nb.NBGlobal)[0].sb_cfg_timestamp == 1_000_002_500


def test_northd_keeps_user_set_keys_in_nb_global_options() -> None:
    pair = Pair()
    pair.load([nb.NBGlobal("global", options={"mac_prefix": "0a:00:00", "mine": "yes"})])
    options = pair.northbound(nb.NBGlobal)[0].options
    assert options["mac_prefix"] == "0a:00:00" and options["mine"] == "yes" and "svc_monitor_mac" in options


def test_problem_count_is_published_while_there_are_problems() -> None:
    pair = Pair()
    pair.load([nb.NBGlobal("global", external_ids={"a": "b"})])
    for number, ids in ((2, {"a": "b", "ovn-problem-count": "2"}), (0, {"a": "b"})):
        assert pair.northd.count_problems(number)
        assert not pair.northd.count_problems(number)
        pair.northd.tick(0.0)
        assert pair.northbound(nb.NBGlobal)[0].external_ids == ids


def test_hv_cfg_ignores_remote_chassis() -> None:
    pair = Pair()
    encap = Insert(sb.Encap, {"type": "geneve", "ip": "10.0.0.1", "chassis_name": "far"}, "encap")
    chassis = Insert(sb.Chassis, {"name": "far", "encaps": (Named("encap"),), "other_config": {"is-remote": "true"}})
    pair.commit_sb(encap, chassis, Insert(sb.ChassisPrivate, {"name": "far"}))
    pair.load([nb.NBGlobal("global", nb_cfg=3)])
    assert progress(pair) == (3, 3, 3)


def containers(**requests: int) -> Pair:
    pair = Pair()
    pair.load(
        [
            nb.NBGlobal("global"),
            *switch(*(port(name, parent_name="vm", tag_request=tag) for name, tag in requests.items())),
        ]
    )
    return pair


def tags(pair: Pair) -> dict[str, int | None]:
    return {row.name: row.tag for row in pair.northbound(nb.LogicalSwitchPort)}


def test_requested_vlan_tag_displaces_an_automatically_assigned_one() -> None:
    pair = containers(a=0, b=0, c=9)
    pair.commit_nb(Update(nb.LogicalSwitchPort, by_uuid("c"), {"tag_request": 1}))
    assert tags(pair) == {"a": 3, "b": 2, "c": 1}


def test_tag_without_a_request_is_kept_and_is_not_assigned_to_another_container() -> None:
    pair = Pair()
    pair.load(
        [nb.NBGlobal("global"), *switch(port("a", parent_name="vm", tag_request=0), port("b", parent_name="vm", tag=1))]
    )
    assert tags(pair) == {"a": 2, "b": 1}


def test_tag_is_cleared_with_its_request_even_if_northd_was_paused_meanwhile() -> None:
    pair = containers(a=0, b=5)
    pair.northd.paused = True
    pair.commit_nb(*(Update(nb.LogicalSwitchPort, by_uuid(name), {"tag_request": None}) for name in "ab"))
    assert tags(pair) == {"a": 1, "b": 5}
    pair.northd.paused = False
    pair.northd.tick(1.0)
    assert tags(pair) == {"a": None, "b": None}


def test_tag_written_by_a_client_is_kept_unless_it_is_in_use() -> None:
    pair = containers(a=0, b=0)
    for chosen, kept in ((77, 77), (2, 1)):
        pair.commit_nb(Update(nb.LogicalSwitchPort, by_uuid("a"), {"tag": chosen}))
        assert tags(pair) == {"a": kept, "b": 2}
