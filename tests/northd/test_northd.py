"""Tests of the ovn-northd state machine: startup, incremental changes, standby, takeover and retries."""

from __future__ import annotations

from pyovn.northd.addresses import parse_network
from pyovn.ovsdb.engine.database import Committed
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Delete, Insert, Mutate, Mutation, Named, Update, by_uuid
from pyovn.schemas import nb, sb
from tests.northd.compiled import port, router, router_port, switch, towards
from tests.northd.differential import dump_of
from tests.northd.stores import Pair

MAC = "00:00:00:00:00:01"
NETWORK = [
    *switch(port("vm", f"{MAC} 10.0.0.2"), towards("sw-lr", "lr-sw")),
    *router(router_port("lr-sw", "00:00:00:00:ff:01", "10.0.0.1/24")),
    nb.NBGlobal("global"),
]


def test_nb_global_and_sb_global_are_created_when_missing() -> None:
    pair = Pair()
    pair.northd.tick(0.0)
    (northbound,) = pair.northbound(nb.NBGlobal)
    (southbound,) = pair.southbound(sb.SBGlobal)
    assert northbound.options.keys() >= {"mac_prefix", "max_tunid", "northd_internal_version", "svc_monitor_mac"}
    assert southbound.options.items() >= northbound.options.items()


def test_tick_without_changes_writes_nothing() -> None:
    pair = Pair()
    pair.load(NETWORK)
    sent = pair.northd.transactions
    pair.northd.tick(1.0)
    assert pair.northd.transactions == sent


def test_change_reruns_only_dependent_queries_and_writes_only_differences() -> None:
    pair = Pair()
    pair.load(NETWORK)
    ran: set[str] = set()
    pair.northd.db.on_run = lambda function, args: ran.add(function.__name__)
    pair.sb.take_changes()
    pair.commit_nb(Update(nb.LogicalSwitchPort, by_uuid("vm"), {"external_ids": {"note": "new"}}))
    (change,) = pair.sb.take_changes()
    assert change.table is sb.PortBinding
    assert "switch_port" in ran and "switch_port_flows" not in ran


def test_addresses_that_the_network_no_longer_has_leave_the_cache(monkeypatch) -> None:
    monkeypatch.setattr("pyovn.core.caches.MIN_REMOVED", 0)
    pair = Pair()
    pair.load(NETWORK)
    for number in range(60):
        pair.commit_nb(Update(nb.LogicalRouterPort, by_uuid("lr-sw"), {"networks": (f"10.1.{number}.1/24",)}))
    assert parse_network.cache_info().currsize < 60


def test_reconnections_do_not_postpone_the_clearing_of_caches(monkeypatch) -> None:
    monkeypatch.setattr("pyovn.core.caches.MIN_REMOVED", 0)
    pair = Pair()
    pair.load(NETWORK)
    for number in range(60):
        pair.commit_nb(Update(nb.LogicalRouterPort, by_uuid("lr-sw"), {"networks": (f"10.2.{number}.1/24",)}))
        if number % 3 == 0:
            pair.northd.compare_everything()
            pair.northd.tick(0.0)
    assert parse_network.cache_info().currsize < 60


def test_identical_flows_of_two_switches_share_rows_through_a_datapath_group() -> None:
    pair = Pair()
    pair.load(NETWORK)
    before = {row.uuid for row in pair.southbound(sb.LogicalFlow)}
    pair.commit_nb(Insert(nb.LogicalSwitch, {"name": "second"}))
    rows = pair.southbound(sb.LogicalFlow)
    assert {row.uuid for row in rows} == before
    (group,) = pair.southbound(sb.LogicalDPGroup)
    assert len(group.datapaths) == 2
    assert {row.logical_dp_group for row in rows} == {None, group.uuid}


def test_deleting_switches_and_routers_removes_their_southbound_rows() -> None:
    pair = Pair()
    pair.load(NETWORK)
    pair.commit_nb(Delete(nb.LogicalSwitch, by_uuid("sw")), Delete(nb.LogicalRouter, by_uuid("lr")))
    for table in (sb.DatapathBinding, sb.PortBinding, sb.LogicalFlow, sb.MulticastGroup, sb.IPMulticast):
        assert not pair.southbound(table)


def test_mac_bindings_are_deleted_with_their_port() -> None:
    pair = Pair()
    pair.load(NETWORK)
    datapath = next(row for row in pair.southbound(sb.DatapathBinding) if row.type == "logical-router")
    pair.commit_sb(
        Insert(sb.MACBinding, {"logical_port": "lr-sw", "ip": "10.0.0.9", "mac": MAC, "datapath": datapath.uuid})
    )
    assert pair.southbound(sb.MACBinding)
    pair.commit_nb(Mutate(nb.LogicalRouter, by_uuid("lr"), [Mutation("ports", "delete", ("lr-sw",))]))
    assert not pair.southbound(sb.MACBinding)


def test_southbound_row_changed_by_another_client_is_repaired() -> None:
    pair = Pair()
    pair.load(NETWORK)
    before = dump_of(pair.sb_database)
    flow = pair.southbound(sb.LogicalFlow)[0]
    binding = pair.southbound(sb.PortBinding)[0]
    pair.commit_sb(
        Delete(sb.LogicalFlow, by_uuid(flow.uuid)), Update(sb.PortBinding, by_uuid(binding.uuid), {"mac": ("bad",)})
    )
    assert dump_of(pair.sb_database) == before


def test_standby_takes_over_without_writing_anything() -> None:
    pair = Pair()
    standby = pair.another_northd()
    pair.load(NETWORK)
    standby.tick(0.0)
    assert not standby.is_active and standby.transactions == 0
    before = dump_of(pair.sb_database)
    pair.northd.sb.close()  # type: ignore[attr-defined]
    standby.tick(1.0)
    assert standby.is_active and standby.transactions == 0
    assert dump_of(pair.sb_database) == before


def test_paused_northd_writes_nothing() -> None:
    pair = Pair()
    pair.northd.paused = True
    pair.load(NETWORK)
    assert not pair.southbound(sb.LogicalFlow)
    pair.northd.paused = False
    pair.northd.tick(0.0)
    assert pair.southbound(sb.LogicalFlow)


def test_unwritable_database_is_retried_later() -> None:
    def full(committed: Committed) -> None:
        raise OvsdbError("I/O error", "no space left on device")

    pair = Pair()
    pair.load(NETWORK)
    (datapath,) = (row for row in pair.southbound(sb.DatapathBinding) if row.type == "logical-router")
    pair.sb_database.journal = full
    pair.commit_nb(Delete(nb.LogicalRouter, by_uuid("lr")), now=5.0)
    pair.northd.tick(5.5)
    assert datapath.uuid in {row.uuid for row in pair.southbound(sb.DatapathBinding)}
    assert pair.northd.due() == 6.0
    assert pair.northd.left_out == ["southbound database: everything is left out: I/O error: no space left on device"]
    pair.sb_database.journal = None
    pair.northd.tick(6.0)
    assert datapath.uuid not in {row.uuid for row in pair.southbound(sb.DatapathBinding)}
    assert not pair.northd.left_out


def test_northd_that_regains_the_lock_keeps_the_keys_tags_and_addresses_assigned_meanwhile() -> None:
    def holdings() -> list[object]:
        return [dump_of(pair.nb_database)["Logical_Switch_Port"], dump_of(pair.sb_database)["Port_Binding"]]

    pair = Pair()
    asking = {"addresses": ("dynamic",), "tag_request": 0, "options": {}}
    ports = port("p", "dynamic", parent_name="vm", tag_request=0), port("q", parent_name="vm")
    pair.load([nb.NBGlobal("global"), *switch(*ports, other_config={"subnet": "10.0.0.0/24"})])
    first = pair.hand_over(pair.another_northd())
    pair.commit_nb(
        Update(
            nb.LogicalSwitchPort,
            by_uuid("p"),
            {"addresses": (), "tag_request": None, "options": {"requested-tnl-key": "7"}},
        )
    )
    for name in "qp":
        pair.commit_nb(Update(nb.LogicalSwitchPort, by_uuid(name), asking))
    before = holdings()
    pair.hand_over(first)
    assert holdings() == before


def test_nothing_is_written_without_a_connection_to_the_northbound_database() -> None:
    pair = Pair()
    pair.load(NETWORK)
    pair.northd.nb.connected = False
    pair.commit_sb(Delete(sb.MulticastGroup, []))
    assert not pair.northd.is_active and not pair.southbound(sb.MulticastGroup)
    pair.northd.nb.connected = True
    pair.northd.tick(0.0)
    assert pair.southbound(sb.MulticastGroup)


def test_southbound_connection_rows_survive_the_deletion_of_nb_global() -> None:
    pair = Pair()
    pair.load(NETWORK)
    pair.commit_sb(
        Insert(sb.Connection, {"target": "ptcp:6642"}, uuid="remote"),
        Update(sb.SBGlobal, [], {"connections": ("remote",)}),
    )
    pair.commit_nb(Delete(nb.NBGlobal, []))
    assert pair.southbound(sb.Connection)


def test_flow_changed_by_another_client_is_repaired() -> None:
    pair = Pair()
    pair.load(NETWORK)
    before = sorted(row.actions for row in pair.southbound(sb.LogicalFlow))
    pair.commit_sb(
        Update(sb.LogicalFlow, by_uuid(pair.southbound(sb.LogicalFlow)[0].uuid), {"actions": "reg0 = 1; drop;"})
    )
    assert sorted(row.actions for row in pair.southbound(sb.LogicalFlow)) == before


def test_long_running_standby_frees_the_state_of_deleted_rows(monkeypatch) -> None:
    monkeypatch.setattr("pyovn.northd.northd.MAX_BACKLOG", 1)
    pair = Pair()
    pair.load(NETWORK)
    first = pair.hand_over(pair.another_northd())
    for operation in (Insert(nb.LogicalSwitch, {}, uuid="brief"), Delete(nb.LogicalSwitch, by_uuid("brief"))):
        pair.commit_nb(operation)
        first.tick(0.0)
    looks = first.db.looks
    sent = first.transactions
    first.db.settle()
    assert first.db.looks == looks
    pair.hand_over(first)
    assert first.transactions == sent


def test_replaced_switch_and_its_port_bindings_change_in_one_transaction() -> None:
    """A restore of the northbound database replaces all rows.

    A chassis that saw an intermediate state without the port would flush the port's conntrack entries.
    """
    pair = Pair()
    pair.load([*switch(port("vm", f"{MAC} 10.0.0.2")), nb.NBGlobal("global")])
    (old,) = pair.southbound(sb.PortBinding)
    counts = []
    transact = pair.northd.sb.transact

    def transact_and_count(operations):
        pending = transact(operations)
        counts.append(len(pair.southbound(sb.PortBinding)))
        return pending

    pair.northd.sb.transact = transact_and_count
    pair.commit_nb(
        Delete(nb.LogicalSwitch, by_uuid("sw")),
        Insert(nb.LogicalSwitchPort, {"name": "vm"}, uuid_name="vm"),
        Insert(nb.LogicalSwitch, {"name": "sw", "ports": (Named("vm"),)}),
    )
    (new,) = pair.southbound(sb.PortBinding)
    assert set(counts) == {1}
    assert new.datapath != old.datapath
    assert {group.ports for group in pair.southbound(sb.MulticastGroup)} == {(new.uuid,)}
