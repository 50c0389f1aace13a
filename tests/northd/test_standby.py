"""A standby ovn-northd compiles all the time without writing, so that a takeover sends only the pending differences.

`PYOVN_SEEDS=100` runs more seeds.
"""

import os
from collections import Counter

import pytest

from pyovn.northd.allotted import PortKey
from pyovn.northd.northd import LOCK, Northd
from pyovn.northd.southbound import flow_table, reconcile
from pyovn.northd.southbound.reconcile import uuid_of_text
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.operation import Insert, Mutate, Mutation, Named, Update, by_uuid
from pyovn.schemas import nb, sb
from tests.northd.claims import claim, started
from tests.northd.differential import dump_of
from tests.northd.random_rows import RandomRows
from tests.northd.standby import catch_up
from tests.northd.stores import restart_differences
from tests.ovsdb.wires import Wire, empty_database, new_server

SEEDS = range(int(os.environ.get("PYOVN_SEEDS", "4")))


def add_tenant(pair, number):
    """Add a switch with dynamic addresses, and a router with a gateway, a route table, ECMP and a load balancer."""
    name = f"t{number}"
    hops = [f"10.{number}.0.{host}" for host in (7, 8)]
    routes = []
    for at, hop in enumerate(hops):
        # A flow names its route by the start of the UUID, which the test's database does not vary.
        columns = {"ip_prefix": "0.0.0.0/0", "nexthop": hop, "route_table": name}
        routes.append(Insert(nb.LogicalRouterStaticRoute, columns, f"r{at}", uuid=uuid_of_text(hop)))
    router_port = {
        "name": f"{name}-gateway",
        "mac": f"02:00:00:00:00:{number:02x}",
        "networks": (f"10.{number}.0.1/24",),
        "gateway_chassis": (Named("chassis"),),
        "options": {"route_table": name},
    }
    peer = {"name": f"{name}-router", "type": "router", "options": {"router-port": router_port["name"]}}
    switch = {
        "name": name,
        "ports": (Named("vm"), Named("peer")),
        "load_balancer": (Named("balancer"),),
        "other_config": {"subnet": f"10.{number}.0.0/24"},
    }
    pair.commit_nb(
        *routes,
        Insert(nb.GatewayChassis, {"name": name, "chassis_name": "hv0", "priority": 1}, "chassis"),
        Insert(nb.LogicalRouterPort, router_port, "port"),
        Insert(
            nb.LogicalRouter, {"name": name, "ports": (Named("port"),), "static_routes": (Named("r0"), Named("r1"))}
        ),
        Insert(nb.LoadBalancer, {"name": name, "vips": {f"172.16.0.{number}:80": f"{hops[0]}:80"}}, "balancer"),
        Insert(nb.LogicalSwitchPort, {"name": f"{name}-vm", "addresses": ("dynamic",)}, "vm"),
        Insert(nb.LogicalSwitchPort, peer, "peer"),
        Insert(nb.LogicalSwitch, switch),
    )


def cloud_with_standby(tenants):
    """A standby that has seen half of the tenants at its start, and the others as they came."""
    pair = started()
    for number in range(1, tenants // 2):
        add_tenant(pair, number)
    standby = pair.another_northd()
    catch_up(standby)
    for number in range(tenants // 2, tenants):
        add_tenant(pair, number)
        catch_up(standby)
    return pair, standby


def count_queries(instance):
    runs = Counter()
    instance.db.on_run = lambda function, _: runs.update([function.__name__])
    return runs


def test_takeover_neither_compiles_nor_writes():
    pair, standby = cloud_with_standby(8)
    before = dump_of(pair.sb_database), dump_of(pair.nb_database)
    runs = count_queries(standby)
    pair.hand_over(standby)
    assert standby.has_compiled
    assert not standby.transactions
    assert (dump_of(pair.sb_database), dump_of(pair.nb_database)) == before
    assert set(runs) <= {"tunnel_keys", "troubles", "max_port_key"}


def test_takeover_compares_only_the_rows_that_differ(monkeypatch):
    if not reconcile.__file__.endswith(".py"):
        pytest.skip("compiled methods cannot be replaced")
    pair, standby = cloud_with_standby(8)
    compared = []
    monkeypatch.setattr(reconcile.Reconciler, "_compare", lambda _, key, __: compared.append(key))
    monkeypatch.setattr(flow_table.DatapathSets, "of", lambda _, entry: compared.append(entry))
    pair.hand_over(standby)
    assert not compared


def test_work_of_a_standby_for_one_tenant_does_not_grow_with_the_cloud():
    work = []
    for tenants in (6, 12):
        pair, standby = cloud_with_standby(tenants)
        runs = count_queries(standby)
        add_tenant(pair, 99)
        catch_up(standby)
        work.append(runs)
    assert work[0] == work[1]


def test_standby_writes_nothing_while_the_active_instance_hangs_and_then_sends_the_difference():
    pair, standby = cloud_with_standby(4)
    switch = pair.northbound(nb.LogicalSwitch)[0]
    pair.nb.transact(
        [
            Insert(nb.LogicalSwitchPort, {"name": "late", "addresses": ("dynamic",)}, "late"),
            Mutate(nb.LogicalSwitch, by_uuid(switch.uuid), [Mutation("ports", "insert", (Named("late"),))]),
        ]
    )
    before = dump_of(pair.sb_database), dump_of(pair.nb_database)
    catch_up(standby)
    assert (dump_of(pair.sb_database), dump_of(pair.nb_database)) == before

    pair.hand_over(standby)
    assert "late" in [row.logical_port for row in pair.southbound(sb.PortBinding)]
    assert not restart_differences(pair)


def test_standby_adopts_keys_that_it_would_not_have_chosen():
    pair, standby = cloud_with_standby(4)
    pair.northd.paused = True
    pair.northd.tick(0.0)
    for table in (sb.DatapathBinding, sb.PortBinding):
        for row in pair.southbound(table):
            pair.commit_sb(Update(table, by_uuid(row.uuid), {"tunnel_key": row.tunnel_key + 1000}))
    catch_up(standby)
    for row in pair.southbound(sb.PortBinding):
        assert standby.db.get(PortKey, row.logical_port).key == row.tunnel_key
    pair.hand_over(standby)
    assert all(
        row.tunnel_key > 1000 for row in (*pair.southbound(sb.DatapathBinding), *pair.southbound(sb.PortBinding))
    )
    assert not restart_differences(pair)


def test_paused_instance_does_not_compile():
    pair = started()
    add_tenant(pair, 1)
    standby = pair.another_northd()
    standby.paused = True
    runs = count_queries(standby)
    catch_up(standby)
    assert not runs


@pytest.mark.parametrize("seed", SEEDS)
def test_any_moves_of_the_lock_end_as_a_fresh_compilation(seed, monkeypatch):
    """The active instance often has not seen the last changes, and the standby is often in the middle of a round."""
    monkeypatch.setattr("pyovn.northd.compilation.UNITS_IN_A_STEP", 20)
    monkeypatch.setattr("pyovn.northd.compilation.ROWS_IN_A_STEP", 20)
    pair = started()
    standby = pair.another_northd()
    rows = RandomRows(seed, pair.nb_database)
    dice = rows.random
    for _ in range(100):
        rows.next()
        if dice.random() < 0.1:
            claim(pair, dice)
        for _ in range(dice.choice([0, 1, 5, 100])):
            standby.tick(0.0)
        if dice.random() < 0.7:
            pair.northd.tick(0.0)
        for _ in range(dice.choice([0, 1, 5, 100])):
            standby.tick(0.0)
        if dice.random() < 0.2:
            is_complete = dice.random() < 0.5
            if is_complete:
                pair.northd.tick(0.0)
            transactions = standby.transactions
            standby = pair.hand_over(standby)
            assert not is_complete or pair.northd.transactions == transactions
            assert not restart_differences(pair)


@pytest.mark.parametrize("is_lock_free", [True, False])
def test_new_instance_compiles_only_after_the_reply_to_its_lock_request(is_lock_free):
    pair = started()
    add_tenant(pair, 1)
    servers = {"unix:sb": new_server(empty_database(sb))}
    if not is_lock_free:
        Wire(Replica(sb, ["unix:sb"], lock=LOCK), servers, port=2000).run()
    wire = Wire(Replica(sb, ["unix:sb"]), servers)
    wire.run()
    machine = Northd(pair.another_northd().nb, wire.replica)

    wire.replica.want_lock(LOCK)
    catch_up(machine)
    assert not machine.db.looks

    for _ in range(2):
        wire.run()
        machine.tick(0.0)
    assert machine.is_active is is_lock_free
    assert machine.db.looks
