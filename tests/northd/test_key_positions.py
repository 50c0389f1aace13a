"""Tests that tunnel keys are assigned in a cycle, whose position outlives ovn-northd and the southbound database."""

import re
import sys
from pathlib import Path

import pytest

from pyovn.ovsdb.operation import Delete, Insert, Mutate, Mutation, Named, Update, by_uuid
from pyovn.schemas import nb, sb
from tests.northd.compiled import port, switch
from tests.northd.reference import central, program
from tests.northd.stores import Pair, restart_differences

LAST = "ovn-last-tunnel-key"
OWN = "ovn-tunnel-key"


def with_host(encap="geneve", **columns):
    pair = Pair()
    pair.load([nb.NBGlobal("global"), *switch(port("a"), **columns)])
    pair.commit_sb(
        Insert(sb.Encap, {"type": encap, "ip": "192.0.2.1"}, "e"),
        Insert(sb.Chassis, {"name": "hv", "encaps": (Named("e"),)}),
    )
    return pair


def keys(pair):
    ports = {row.logical_port: row.tunnel_key for row in pair.southbound(sb.PortBinding)}
    return ports | {row.external_ids["name"]: row.tunnel_key for row in pair.southbound(sb.DatapathBinding)}


def add(pair, name):
    pair.commit_nb(
        Insert(nb.LogicalSwitchPort, {"name": name}, uuid=name),
        Mutate(nb.LogicalSwitch, [], [Mutation("ports", "insert", (name,))]),
    )
    return keys(pair)[name]


def removal(name):
    return Mutate(nb.LogicalSwitch, [], [Mutation("ports", "delete", (name,))])


def restart(pair):
    pair.locks.forget(pair.northd.sb)
    pair.northd = pair.another_northd()
    pair.northd.tick(0.0)


def empty_southbound(pair):
    assert pair.sb.transact([Delete(data.table, []) for data in pair.sb_database.tables.values()]).error is None


def test_key_returns_only_after_the_whole_range_although_northd_restarts(monkeypatch):
    monkeypatch.setattr("pyovn.northd.southbound.global_rows.MAX_PORT_KEY", 5)
    pair = with_host()
    given = []
    for number in range(10):
        given.append(add(pair, f"p{number}"))
        if number != 3:
            pair.commit_nb(removal(f"p{number}"))
        restart(pair)
    assert given == [2, 3, 4, 5, 2, 3, 4, 2, 3, 4]
    assert not restart_differences(pair)


def test_key_of_a_port_that_was_deleted_while_no_northd_ran_is_not_reused():
    pair = with_host()
    pair.nb.transact([removal("a")])
    restart(pair)
    restart(pair)
    assert add(pair, "b") == 2


@pytest.mark.parametrize(("config", "key"), [({}, 1), ({"requested-tnl-key": "7"}, 7)])
def test_new_northd_fills_a_lost_southbound_database_with_the_old_datapath_keys_and_unused_port_keys(config, key):
    pair = with_host(other_config=config)
    empty_southbound(pair)
    restart(pair)
    assert keys(pair) == {"sw": key, "a": 2}


def test_no_key_goes_to_another_network_when_the_refill_passes_the_end_of_the_cycle():
    pair = with_host()
    for name in ("x", "y", "z"):
        add_switch(pair, name)
    pair.commit_nb(Insert(nb.LogicalRouter, {"name": "r"}))
    before = keys(pair)
    pair.locks.forget(pair.northd.sb)
    pair.nb.transact([Update(nb.NBGlobal, [], {"external_ids": {LAST: "4094"}})])
    pair.nb.transact([Insert(nb.LogicalSwitch, {"name": f"new{number}"}) for number in range(3)])
    empty_southbound(pair)
    restart(pair)
    assert keys(pair).items() >= (before | {"a": 2}).items()
    assert len({row.tunnel_key for row in pair.southbound(sb.DatapathBinding)}) == 8


def test_copy_of_a_switch_does_not_take_its_key_and_a_disabled_router_forgets_its_own():
    pair = with_host()
    (original,) = pair.northbound(nb.LogicalSwitch)
    pair.commit_nb(Insert(nb.LogicalSwitch, {"name": "copy", "external_ids": original.external_ids}))
    pair.commit_nb(Insert(nb.LogicalRouter, {"name": "r"}))
    stored = {row.name: row.external_ids["ovn-tunnel-key"] for row in pair.northbound(nb.LogicalSwitch)}
    assert stored == {"sw": "1", "copy": "2"}
    pair.commit_nb(Update(nb.LogicalRouter, [], {"enabled": False}))
    assert "ovn-tunnel-key" not in pair.northbound(nb.LogicalRouter)[0].external_ids


def test_running_northd_fills_a_lost_southbound_database_with_the_same_keys():
    pair = with_host()
    add(pair, "0")
    before = keys(pair)
    empty_southbound(pair)
    pair.northd.compare_everything()
    pair.northd.tick(0.0)
    assert keys(pair) == before


@pytest.mark.parametrize("name", ["0", "z"])
def test_port_does_not_get_its_former_key_back_if_another_binding_has_it_now(name):
    """A restored southbound database can have given the key to another port, whose hosts still use it."""
    pair = with_host()
    lost = add(pair, name)
    bindings = {row.logical_port: by_uuid(row.uuid) for row in pair.southbound(sb.PortBinding)}
    restoration = [Delete(sb.PortBinding, bindings[name]), Update(sb.PortBinding, bindings["a"], {"tunnel_key": lost})]
    assert pair.sb.transact(restoration).error is None
    pair.northd.compare_everything()
    pair.northd.tick(0.0)
    assert keys(pair) == {"sw": 1, "a": lost, name: lost + 1}


@pytest.mark.parametrize(("encap", "expected"), [("geneve", {"sw": 1, "a": 2048}), ("vxlan", {"sw": 1, "a": 1})])
def test_keys_fit_vxlan_before_the_hosts_have_returned_to_a_lost_database(encap, expected):
    pair = with_host(encap, external_ids={LAST: "2047"})
    pair.nb.transact(
        [Update(nb.NBGlobal, [], {"external_ids": pair.northbound(nb.NBGlobal)[0].external_ids | {LAST: "4095"}})]
    )
    empty_southbound(pair)
    restart(pair)
    assert keys(pair) == expected


def move_position(pair, text):
    pair.nb.transact([Update(nb.NBGlobal, [], {"external_ids": {LAST: text}})])
    restart(pair)


def add_switch(pair, name):
    pair.commit_nb(Insert(nb.LogicalSwitch, {"name": name}, uuid=name))
    return keys(pair)[name]


@pytest.mark.parametrize(("position", "expected"), [("4094", [4095, 2]), ("250", [251, 256]), ("70000", [2, 3])])
def test_datapath_keys_fit_vxlan_and_can_be_routing_tables_in_a_geneve_network(position, expected):
    pair = with_host()
    move_position(pair, position)
    assert [add_switch(pair, name) for name in "xy"] == expected
    assert keys(pair)["sw"] == 1


@pytest.mark.parametrize("is_northd_down", [False, True])
def test_key_of_a_deleted_switch_is_not_reused_although_the_cycle_has_come_round_to_it(is_northd_down):
    pair = with_host()
    old = add_switch(pair, "old")
    move_position(pair, "4095")
    if is_northd_down:
        pair.nb.transact([Delete(nb.LogicalSwitch, by_uuid("old"))])
        restart(pair)
    else:
        pair.commit_nb(Delete(nb.LogicalSwitch, by_uuid("old")))
    assert add_switch(pair, "new") == old + 1


@pytest.mark.parametrize("successor", ["restarted", "standby"])
def test_key_of_a_deleted_switch_still_rests_under_the_next_northd(successor):
    pair = with_host()
    old = add_switch(pair, "old")
    move_position(pair, "4095")
    standby = pair.another_northd() if successor == "standby" else None
    pair.commit_nb(Delete(nb.LogicalSwitch, by_uuid("old")))
    assert not restart_differences(pair)
    if standby is None:
        restart(pair)
    else:
        standby.tick(0.0)
        pair.hand_over(standby)
    assert add_switch(pair, "new") == old + 1
    assert "ovn-resting-keys" not in pair.northbound(nb.NBGlobal)[0].external_ids


def test_key_of_a_deleted_switch_is_not_reused_after_a_restore_of_the_northbound_database():
    pair = with_host()
    pair.commit_nb(Delete(nb.LogicalSwitch, []))
    pair.nb.transact([Update(nb.NBGlobal, [], {"external_ids": {}}), Insert(nb.LogicalSwitch, {"name": "new"})])
    restart(pair)
    assert keys(pair) == {"new": 2}


def test_position_that_a_client_overwrites_is_stored_again():
    pair = with_host()
    add(pair, "b")
    pair.commit_nb(Update(nb.LogicalSwitch, by_uuid("sw"), {"external_ids": {"owner": "cms"}}))
    assert pair.northbound(nb.LogicalSwitch)[0].external_ids == {LAST: "2", "ovn-tunnel-key": "1", "owner": "cms"}


@pytest.mark.parametrize("text", ["", "x", "-1", "/", "9" * 30, "1/" + "9" * 30])
def test_invalid_position_does_not_keep_a_port_from_getting_a_key(text):
    assert add(with_host(external_ids={LAST: text}), "b") == 2


@pytest.mark.reference
def test_upstream_northd_keeps_the_positions_and_ours_continues_after_its_keys():
    def turn(northd, commands):
        node.end_northd()
        node.start_northd(northd)
        for command in commands:
            node.shell(f"ovn-nbctl --wait=sb {command}")
        (row,) = node.dump("nb")["Logical_Switch"].values()
        return dict(row["external_ids"][1]), {
            row["logical_port"]: row["tunnel_key"] for row in node.dump("sb")["Port_Binding"].values()
        }

    ours = str(Path(sys.executable).with_name("ovn-northd"))
    with central() as node:
        node.shell("ovn-sbctl chassis-add hv geneve 192.0.2.1")
        assert turn(ours, ["ls-add sw -- lsp-add sw a"]) == ({LAST: "1", OWN: "1"}, {"a": 1})
        assert turn(program("ovn-northd"), ["lsp-add sw b", "lsp-add sw c", "lsp-del b"]) == (
            {LAST: "1", OWN: "1"},
            {"a": 1, "c": 3},
        )
        assert [dict(row["external_ids"][1])[LAST] for row in node.dump("nb")["NB_Global"].values()] == ["1"]
        assert turn(ours, ["lsp-add sw d"]) == ({LAST: "4", OWN: "1"}, {"a": 1, "c": 3, "d": 4})
        assert not re.findall(r"\|(?:WARN|ERR)\|(?!terminating).*", (node.folder / "northd.log").read_text())
