"""Tests conditional monitoring: a host fetches all rows that its flows need, and no rows of unrelated datapaths."""

from __future__ import annotations

import os
from collections.abc import Iterator
from random import Random
from unittest import mock

import pytest

from pyovn.controller import problems, routing
from pyovn.controller.binding import additional, ha
from pyovn.controller.binding import ports as binding
from pyovn.controller.binding.local_datapaths import LOCAL
from pyovn.controller.evpn import neighbors
from pyovn.controller.host import ct_zones, mirrors, patch, qos
from pyovn.controller.monitor_conditions import WIDE_S
from pyovn.controller.needs import MANY
from pyovn.controller.ofctrl.desired import every_flow
from pyovn.controller.pinctrl import (
    advertiser,
    bfd,
    garp,
    mcast_snooping,
    next_hops,
    prefix_delegation,
    service_monitor,
)
from pyovn.controller.subscription import MAX_CLAUSES
from pyovn.ovsdb.operation import Condition, Delete, Insert, Named, Update, by_uuid
from pyovn.schemas import sb, vswitch
from tests.controller.remote_host import (
    Far,
    Remote,
    all_rules,
    binding_of,
    commit,
    flow,
    guard,
    guarded,
    has_flow,
    new_router,
    new_set,
    omniscient,
    stall,
    unanswered,
)
from tests.northd import differential
from tests.northd.random_rows import RandomRows


@pytest.fixture
def far() -> Iterator[Far]:
    made = Far()
    made.run()
    yield made


def test_host_monitors_only_the_flows_of_its_datapaths(far: Far) -> None:
    assert far.copied == set()
    far.near.plug("tap1", "vm-b", 5)
    far.run()
    assert far.copied == {2}
    assert {row.up for row in far.sb.rows(sb.PortBinding).values() if row.logical_port == "vm-b"} == {True}
    assert any(place[1] == 2 for place in far.switch.rules)


def test_ovn_monitor_all_replicates_the_flows_of_all_datapaths(far: Far) -> None:
    (top,) = far.near.ovs.rows(vswitch.OpenvSwitch).values()
    far.near.configure(
        Update(
            vswitch.OpenvSwitch, by_uuid(top.uuid), {"external_ids": {**top.external_ids, "ovn-monitor-all": "true"}}
        )
    )
    far.run()
    assert far.copied == {1, 2}


def test_port_is_up_and_nb_cfg_acknowledged_only_with_all_flows(far: Far) -> None:
    """The logical flows of a newly local logical switch arrive in a later monitor update than its port."""
    assert far.acknowledged == 7
    far.near.plug("tap1", "vm-a", 5)
    seen = []
    for _ in far.turns():
        up = any(row.up for row in far.sb.rows(sb.PortBinding).values())
        seen.append((up, any(place[1] == 1 for place in far.switch.rules)))
    assert seen[-1] == (True, True)
    assert (True, False) not in seen


def test_monitor_condition_change_is_sent_before_the_event_loop_sleeps(far: Far) -> None:
    """Otherwise the process would sleep before the request has been sent."""
    far.near.plug("tap1", "vm-b", 5)
    far.run()
    for datapath in far.sb.rows(sb.DatapathBinding).values():
        columns = {"logical_port": f"to-{3 - datapath.tunnel_key}", "options": {"peer": f"to-{datapath.tunnel_key}"}}
        far.sb.transact(
            [Insert(sb.PortBinding, {**columns, "type": "patch", "datapath": datapath.uuid, "tunnel_key": 2})]
        )
    before = far.agent.activity_count - far.agent.written - far.agent.switch.sent
    far.wire.run(0.1)
    far.agent.tick(far.wire.now)
    assert far.agent.activity_count - far.agent.written - far.agent.switch.sent > before
    far.run()
    assert far.copied == {1, 2}


def test_flow_that_moves_to_a_new_datapath_group_stays_installed(far: Far) -> None:
    far.near.plug("tap1", "vm-b", 5)
    far.run()
    (flow,) = far.replica.rows(sb.LogicalFlow)
    before = far.switch.bundled
    moved = far.sb.transact(
        [
            Insert(sb.LogicalDPGroup, {"datapaths": tuple(far.sb.rows(sb.DatapathBinding))}, uuid_name="g"),
            Update(sb.LogicalFlow, by_uuid(flow), {"logical_datapath": None, "logical_dp_group": Named("g")}),
        ]
    )
    far.run()
    assert (moved.error, far.copied, far.switch.bundled) == (None, {2}, before)


def test_host_monitors_no_ports_or_address_sets_of_other_datapaths(far):
    far.sb.transact([*guard(far, "vm-a", "a", ("10.0.0.1",)), *guard(far, "vm-b", "b", ("10.0.0.2",))])
    far.near.plug("tap1", "vm-b", 5)
    far.run()
    assert [row.name for row in far.replica.rows(sb.AddressSet).values()] == ["b"]
    assert [row.logical_port for row in far.replica.rows(sb.PortBinding).values()] == ["vm-b"]
    far.near.unplug("tap1")
    far.run()
    assert not any(
        far.replica.rows(table) for table in (sb.AddressSet, sb.PortBinding, sb.LogicalFlow, sb.DatapathBinding)
    )


def test_ovn_installed_is_set_only_after_the_flows_for_the_ports_address_sets_are_installed(far):
    far.sb.transact(guard(far, "vm-a", "a", ("10.0.0.1", "10.0.0.2")))
    interface = far.near.plug("tap1", "vm-a", 5)
    seen = [
        ("ovn-installed" in far.near.ovs.rows(vswitch.Interface)[interface].external_ids, guarded(far))
        for _ in far.turns()
    ]
    assert set(seen) == {(False, 0), (False, 2), (True, 2)}


@pytest.mark.parametrize("cut_at", [None, 0, 1])
def test_flow_stays_until_the_address_set_of_its_replacement_arrives(far, cut_at):
    far.sb.transact(guard(far, "vm-a", "old", ("10.0.0.1",)))
    far.near.plug("tap1", "vm-a", 5)
    far.run()
    far.sb.transact([Delete(sb.LogicalFlow, []), *guard(far, "vm-a", "new", ("10.0.0.2", "10.0.0.3"))])
    seen = []
    for number, _ in enumerate(far.turns(40)):
        seen.append(guarded(far))
        if number == cut_at:
            far.wire.cut()
    assert (set(seen), seen[-1]) == ({1, 2}, 2)


def test_continuously_plugged_ports_do_not_delay_other_changes(far):
    far.near.plug("tap1", "vm-a", 5)
    far.run()
    for key in range(10, 50):
        far.sb.transact(
            [
                Insert(sb.DatapathBinding, {"tunnel_key": key}, uuid_name="dp"),
                Insert(sb.PortBinding, {"logical_port": f"vm{key}", "datapath": Named("dp"), "tunnel_key": 1}),
            ]
        )
    far.sb.transact(guard(far, "vm-a", "a", ("10.0.0.1",)))
    for key, _ in enumerate(far.turns(10), 10):
        far.near.plug(f"tap{key}", f"vm{key}", key)
    assert guarded(far) == 1


def new_group(far, number):
    datapaths = (binding_of(far, "vm-a").datapath,)
    return [
        Insert(sb.LogicalDPGroup, {"datapaths": datapaths}, uuid_name="g"),
        flow(Named("g"), 77, f"tcp.dst == {number}"),
    ]


def foreign_router(far, number):
    return new_router(far, number, has_gateway=True)


def busy_turns(far, change, count):
    """Run round trips, and in each one commit a change that makes the host need further rows."""
    for _ in far.turns(count):
        commit(far, *change(far, next(far.numbers)))
        yield


CHANGES = [new_set, new_group, new_router, foreign_router]


@pytest.mark.parametrize("change", CHANGES)
def test_acl_and_new_port_take_effect_during_continuous_changes(far, change):
    far.near.plug("tap1", "vm-a", 5)
    far.run()
    list(busy_turns(far, change, 5))
    commit(far, flow(binding_of(far, "vm-a").datapath, 88))
    far.near.plug("tap2", "vm-b", 6)
    list(busy_turns(far, change, 7))
    assert has_flow(far, 88) and binding_of(far, "vm-b").up


@pytest.mark.parametrize("change", CHANGES)
def test_controller_starts_and_acknowledges_nb_cfg_during_continuous_changes(far, change):
    far.near.plug("tap1", "vm-a", 5)
    far.start()
    commit(far, Update(sb.SBGlobal, [], {"nb_cfg": 8}))
    list(busy_turns(far, change, 35))
    assert has_flow(far, 1) and binding_of(far, "vm-a").up and far.acknowledged == 8


def test_continuously_added_routers_of_other_tenants_delay_controller_startup_only_briefly(far):
    far.near.plug("tap1", "vm-a", 5)
    far.start()
    list(busy_turns(far, foreign_router, 16))
    assert binding_of(far, "vm-a").up
    far.wire.run(WIDE_S)
    far.run()
    assert not list(far.replica.find(sb.DatapathBinding, "tunnel_key", 2))


@pytest.mark.long
def test_startup_during_changes_waits_for_all_routers_of_a_long_chain(far):
    last = binding_of(far, "vm-a").datapath
    for key in range(1000, 1014):
        ends = ((last, f"to{key}", f"from{key}", 1000), (Named("r"), f"from{key}", f"to{key}", 1))
        ports = [
            {"datapath": at, "logical_port": own, "options": {"peer": peer}, "tunnel_key": port}
            for at, own, peer, port in ends
        ]
        commit(
            far,
            Insert(sb.DatapathBinding, {"tunnel_key": key}, uuid_name="r"),
            flow(Named("r"), key),
            *(Insert(sb.PortBinding, {**port, "type": "patch"}) for port in ports),
        )
        last = binding_of(far, f"from{key}").datapath
    far.near.plug("tap1", "vm-a", 5)
    far.start()
    assert {(has_flow(far, 1), has_flow(far, 1013)) for _ in busy_turns(far, new_router, 90)} == {
        (False, False),
        (True, True),
    }


def test_flows_of_a_ports_switch_and_of_its_router_are_installed_together(far):
    commit(far, *new_router(far, 9))
    far.near.plug("tap1", "vm-a", 5)
    assert {(has_flow(far, 1), has_flow(far, 5)) for _ in far.turns()} == {(False, False), (True, True)}


@pytest.fixture
def both(far):
    far.near.plug("tap1", "vm-a", 5)
    far.near.plug("tap2", "vm-b", 6)
    far.run()
    return far


def test_other_datapaths_and_port_claims_do_not_wait_for_a_missing_address_set(both):
    a, b = (binding_of(both, name) for name in ("vm-a", "vm-b"))
    written = both.agent.sb.count
    stall(
        both,
        *new_set(both, 1),
        flow(a.datapath, 88),
        flow(b.datapath, 99),
        Update(sb.PortBinding, by_uuid(a.uuid), {"chassis": None}),
    )
    assert (has_flow(both, 88), has_flow(both, 99), both.agent.sb.count) == (False, True, written + 1)


def test_flow_updates_of_a_datapath_are_deferred_while_a_datapath_that_shares_the_flow_is_loading(both):
    a, b = (binding_of(both, name).datapath for name in ("vm-a", "vm-b"))
    commit(both, Insert(sb.LogicalDPGroup, {"datapaths": (a, b)}, uuid_name="g"), flow(Named("g"), 50), flow(b, 88))
    both.run()
    (group,) = both.sb.rows(sb.LogicalDPGroup)
    moved = Update(
        sb.LogicalFlow, [Condition("priority", "==", 88)], {"logical_datapath": None, "logical_dp_group": group}
    )
    stall(both, *new_set(both, 1), moved, flow(b, 99))
    assert (sum(place[1] == 88 for place in both.switch.rules), has_flow(both, 99)) == (1, False)


def test_new_port_gets_no_flows_before_the_address_set_of_its_acl_arrives(both):
    both.near.plug("tap3", "new", 7)
    both.run()
    before = both.switch.bundled
    stall(
        both,
        *new_set(both, 1),
        Insert(sb.PortBinding, {"logical_port": "new", "datapath": binding_of(both, "vm-a").datapath, "tunnel_key": 9}),
    )
    assert both.switch.bundled == before
    both.run()
    assert binding_of(both, "new").up and guarded(both)


@pytest.mark.parametrize("arrival", ["plugged", "moved", "migrating"])
def test_port_that_moves_here_gets_no_flows_before_the_address_set_of_its_acl_arrives(both, arrival):
    (chassis,) = both.sb.rows(sb.Chassis).values()
    names = {"plugged": "", "moved": chassis.name, "migrating": f"other,{chassis.name}"}[arrival]
    port = {"logical_port": "new", "datapath": binding_of(both, "vm-a").datapath, "tunnel_key": 9}
    commit(both, Insert(sb.PortBinding, {**port, "options": {"requested-chassis": "other"} if names else {}}))
    if names:
        both.near.plug("tap3", "new", 7)
    both.run()
    before = set(both.switch.rules)
    stall(
        both,
        *new_set(both, 1),
        Update(sb.PortBinding, by_uuid(binding_of(both, "new").uuid), {"options": {"requested-chassis": names}}),
    )
    if not names:
        both.near.plug("tap3", "new", 7)
    seen = {(guarded(both), any(place[0] == 0 for place in set(both.switch.rules) - before)) for _ in both.turns()}
    assert seen == {(0, False), (1, True)}


def test_subport_that_moves_here_gets_no_flows_before_the_address_set_of_its_acl_arrives(both):
    a, b = (binding_of(both, name).datapath for name in ("vm-a", "vm-b"))
    commit(
        both,
        Insert(
            sb.PortBinding,
            {"logical_port": "trunk", "datapath": b, "tunnel_key": 9, "options": {"requested-chassis": "other"}},
        ),
        Insert(
            sb.PortBinding, {"logical_port": "sub", "datapath": a, "tunnel_key": 9, "parent_port": "trunk", "tag": 7}
        ),
    )
    both.near.plug("tap3", "trunk", 7)
    both.run()
    stall(both, *new_set(both, 1), Update(sb.PortBinding, by_uuid(binding_of(both, "trunk").uuid), {"options": {}}))
    seen = {(guarded(both), any(place[:2] == (0, 150) for place in both.switch.rules)) for _ in both.turns()}
    assert seen == {(0, False), (1, True)}


def test_subport_is_up_only_when_vswitchd_has_confirmed_its_flows(both):
    port = {
        "logical_port": "sub",
        "datapath": binding_of(both, "vm-a").datapath,
        "tunnel_key": 9,
        "parent_port": "vm-a",
        "tag": 7,
    }
    commit(both, Insert(sb.PortBinding, port))
    with mock.patch.object(both.switch, "run"):
        both.run()
    assert binding_of(both, "sub").chassis and not binding_of(both, "sub").up
    both.run()
    assert binding_of(both, "sub").up


def test_flow_with_a_port_group_stays_while_its_switch_gets_another_tunnel_key(both):
    datapath = binding_of(both, "vm-a").datapath
    commit(both, Insert(sb.PortGroup, {"name": "1_g", "ports": ("vm-a",)}), flow(datapath, 88, "inport == @g"))
    both.run()
    commit(
        both,
        Update(sb.DatapathBinding, by_uuid(datapath), {"tunnel_key": 5}),
        Update(sb.PortGroup, [], {"name": "5_g"}),
    )
    assert {has_flow(both, 88) for _ in both.turns()} == {True}


def gateway_port(far, name, datapath):
    """The operations that create a gateway port, with a new HA chassis group whose only member is this host."""
    (chassis,) = far.sb.rows(sb.Chassis)
    port = {
        "logical_port": name,
        "type": "chassisredirect",
        "datapath": datapath,
        "tunnel_key": 7,
        "ha_chassis_group": Named("g"),
    }
    return (
        Insert(sb.HAChassis, {"chassis": chassis}, uuid_name="m"),
        Insert(sb.HAChassisGroup, {"name": name, "ha_chassis": (Named("m"),)}, uuid_name="g"),
        Insert(sb.PortBinding, port),
    )


def test_datapath_keeps_its_flows_while_its_gateway_port_and_ha_chassis_group_are_replaced(far):
    datapath = binding_of(far, "vm-a").datapath
    commit(far, *gateway_port(far, "old", datapath))
    far.run()
    removal = (Delete(sb.PortBinding, by_uuid(binding_of(far, "old").uuid)), Delete(sb.HAChassisGroup, []))
    commit(far, *removal, *gateway_port(far, "new", datapath), *new_set(far, 1))
    assert {has_flow(far, 1) for _ in far.turns()} == {True} and binding_of(far, "new").chassis


def test_router_keeps_its_flows_while_its_port_becomes_a_distributed_gateway_port(both):
    commit(both, *new_router(both, 9))
    both.run()
    port = binding_of(both, "r9")
    redirected = Update(
        sb.PortBinding, by_uuid(port.uuid), {"options": {**port.options, "chassis-redirect-port": "cr"}}
    )
    commit(both, redirected, *gateway_port(both, "cr", port.datapath), *new_set(both, 1))
    assert {has_flow(both, 5) for _ in both.turns()} == {True}


def localnet(far, port):
    """The operation that makes a port's switch a provider network."""
    columns = {
        "logical_port": f"ln-{port}",
        "type": "localnet",
        "datapath": binding_of(far, port).datapath,
        "tunnel_key": 8,
    }
    return Insert(sb.PortBinding, columns)


@pytest.mark.parametrize("is_provider", [False, True])
@pytest.mark.parametrize("is_one_transaction", [False, True])
def test_router_updates_wait_for_a_loading_switch_but_for_a_provider_switch_only_in_the_same_transaction(
    both, is_provider, is_one_transaction
):
    commit(both, *new_router(both, 9), *([localnet(both, "vm-a")] if is_provider else []))
    both.run()
    removal = Delete(sb.LogicalFlow, [Condition("priority", "==", 5)])
    if is_one_transaction:
        stall(both, *new_set(both, 1), removal)
    else:
        with unanswered():
            stall(both, *new_set(both, 1))
            stall(both, removal)
    assert (guarded(both), has_flow(both, 5)) == (0, is_one_transaction or not is_provider)
    both.run()
    assert (guarded(both), has_flow(both, 5)) == (1, False)


def test_transaction_that_spans_provider_networks_is_installed_atomically(both):
    commit(both, *new_router(both, 9), localnet(both, "vm-a"), localnet(both, "vm-b"))
    both.run()
    router = binding_of(both, "r9").datapath
    with unanswered():
        stall(both, *guard(both, "vm-b", "b", ("10.0.0.1",)), flow(router, 88))
        stall(both, flow(binding_of(both, "vm-a").datapath, 99))
    assert (guarded(both), has_flow(both, 88), has_flow(both, 99)) == (0, False, True)
    assert {(guarded(both), has_flow(both, 88)) for _ in both.turns()} == {(0, False), (1, True)}


@pytest.mark.parametrize(
    "columns",
    [{"port_security": ()}, {"parent_port": "vm-a"}, {"tag": 8}, {"options": {"peer": "other"}}],
    ids=lambda columns: min(columns),
)
def test_port_settings_take_effect_together_with_the_acl_from_the_same_transaction(both, columns):
    port = {"logical_port": "old", "datapath": binding_of(both, "vm-a").datapath, "tunnel_key": 9, "tag": 7}
    commit(both, Insert(sb.PortBinding, {**port, "port_security": ("02:00:00:00:00:01",)}))
    both.run()
    ref = binding_of(both, "old").uuid
    ((column, value),) = columns.items()
    stall(both, *new_set(both, 1), Update(sb.PortBinding, by_uuid(ref), columns))
    seen = {(guarded(both), getattr(both.agent.db.get(sb.PortBinding, ref), column) == value) for _ in both.turns()}
    assert seen == {(0, False), (1, True)}


def test_host_stops_monitoring_all_address_sets_after_the_changes_have_ended(both):
    commit(both, Insert(sb.AddressSet, {"name": "foreign"}))
    list(busy_turns(both, new_set, 6))
    assert list(both.replica.find(sb.AddressSet, "name", "foreign"))
    both.wire.run(WIDE_S)
    assert {guarded(both) for _ in both.turns()} == {6}
    assert not list(both.replica.find(sb.AddressSet, "name", "foreign"))


@pytest.mark.parametrize("change", [foreign_router, new_group])
def test_monitor_conditions_do_not_grow_with_the_rows_of_other_tenants(both, change):
    commit(both, *change(both, 5))
    for number in range(100, 100 + MANY):
        commit(both, *change(both, number))
    both.run()
    asked = both.agent.conditions.asked
    list(busy_turns(both, change, 5))
    both.run()
    assert both.agent.conditions.asked == asked and 5 not in both.copied
    assert set(every_flow(both.agent.switch.desired)) == all_rules(omniscient(both))


def test_stale_igmp_group_of_this_host_is_deleted_even_on_a_nonlocal_datapath(far):
    (chassis,) = far.sb.rows(sb.Chassis)
    commit(
        far,
        Insert(
            sb.IGMPGroup, {"address": "239.0.0.1", "chassis": chassis, "datapath": binding_of(far, "vm-a").datapath}
        ),
    )
    far.start()
    far.run()
    assert not far.sb.rows(sb.IGMPGroup)


def test_host_that_needs_many_address_sets_monitors_the_whole_table(far):
    far.near.plug("tap1", "vm-a", 5)
    far.sb.transact(
        [each for number in range(MAX_CLAUSES + 1) for each in guard(far, "vm-a", f"a{number}", ("10.0.0.1",))]
    )
    far.sb.transact(guard(far, "vm-b", "b", ()))
    far.run()
    assert (len(far.replica.rows(sb.AddressSet)), far.agent.conditions.met) == (MAX_CLAUSES + 2, True)


def test_toggling_ovn_monitor_all_changes_no_flows(far):
    far.sb.transact(guard(far, "vm-a", "a", ("10.0.0.1",)))
    far.near.plug("tap1", "vm-a", 5)
    (top,) = far.near.ovs.rows(vswitch.OpenvSwitch).values()
    far.run()
    before = far.switch.bundled
    for word in ("true", "false", "true", "false"):
        far.near.configure(
            Update(vswitch.OpenvSwitch, [], {"external_ids": {**top.external_ids, "ovn-monitor-all": word}})
        )
        far.run()
        assert (far.copied, far.switch.bundled) == ({1, 2, 77} if word == "true" else {1, 77}, before)


WORK = (
    LOCAL, ct_zones.USERS, ct_zones.LET_THROUGH, patch.WANTED, binding.UNBOUND, binding.CLAIMED,
    additional.WRONG_ADDITIONAL, ha.SESSIONS, routing.TABLES, neighbors.TABLES, mirrors.WANTED, qos.QUEUES,
    problems.PROBLEMS, garp.ANNOUNCED, advertiser.ADVERTISED, bfd.WATCHED, next_hops.ASKED, prefix_delegation.WISHES,
    service_monitor.TARGETS, mcast_snooping.SNOOPED, mcast_snooping.ASKING,
)  # fmt: skip
"""The query collections for everything that ovn-controller computes apart from OpenFlow flows."""

NETWORKS = sorted(path.stem for path in differential.recorded_path("").parent.glob("*.json"))
SEEDS = int(os.environ.get("PYOVN_SEEDS", "0"))
FEW = (
    "random_router_1",
    "random_switches_1",
    "random_dynamic_13",
    "several_gateway_ports",
    "containers",
    "mirrors",
    "acls_of_groups",
)
CASES = [(name, seed) for name in NETWORKS for seed in range(SEEDS)] or [*((name, 0) for name in FEW), (FEW[0], 1)]


@pytest.mark.sampled(step=8)
@pytest.mark.parametrize(("name", "seed"), CASES)
def test_conditional_monitoring_gives_the_same_flows_as_full_monitoring(name, seed, monkeypatch):
    if seed % 2:
        monkeypatch.setattr("pyovn.controller.needs.MANY", 1)
    central = differential.run_steps(differential.recorded(name)[0])
    random = Random(f"{name} {seed}")
    host = Remote(central.sb)
    rows = RandomRows(seed, central.nb)
    plugged = []
    host.run(6)
    for number in range(1, 7):
        ports = sorted(
            row.logical_port for row in host.sb.rows(sb.PortBinding).values() if row.type in ("", "localport")
        )
        if plugged and random.random() < 0.3:
            host.near.unplug(plugged.pop(random.randrange(len(plugged))))
        elif ports:
            plugged.append(f"tap{number}")
            host.near.plug(plugged[-1], random.choice(ports), number)
        host.run(random.randrange(4))
        random.choice([rows.next, rows.next, host.wire.cut, host.start])()
        for _ in host.turns(50):
            central.northd.tick(0.0)
        assert host.agent.conditions.met
        everything = omniscient(host)
        assert set(every_flow(host.agent.switch.desired)) == all_rules(everything)
        assert [set(host.agent.db.items(work)) for work in WORK] == [set(everything.items(work)) for work in WORK]
