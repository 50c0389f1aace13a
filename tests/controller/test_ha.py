"""Tests which chassis of an HA chassis group is active, and which chassis keep BFD sessions with each other."""

from __future__ import annotations

import pytest

from pyovn.controller.binding.ha import AWAITING_FLOWS, SESSIONS, bfd_operations
from pyovn.controller.binding.leader import leads
from pyovn.controller.binding.ports import NO_PORT
from pyovn.controller.facts import CONDITIONAL, Conditional, Copied, Fact, Ready
from pyovn.ovsdb.operation import EVERY, Condition, Insert, Mutate, Mutation, Named, Update
from pyovn.query import Engine
from pyovn.schemas import sb, vswitch
from tests.controller.ha_peers import peers
from tests.controller.host import Host
from tests.controller.remote_host import Far, binding_of, commit, has_flow, unanswered
from tests.controller.rows import OURS, feed, uuid

GROUP = uuid(0xF0)


def group(db: Engine, ours: int, theirs: int | None, watchers: tuple[str, ...] = ()) -> None:
    """Create a group of this host and hv2 with these priorities. hv2 is left out if `theirs` is None."""
    feed_member(db, 0xF1, OURS, ours)
    members = [uuid(0xF1)]
    if theirs is not None:
        feed_member(db, 0xF2, uuid(0x10), theirs)
        members.append(uuid(0xF2))
    feed(db, sb.HAChassisGroup, GROUP, name="g", ha_chassis=tuple(members), ref_chassis=watchers)


def feed_member(db: Engine, number: int, ref: str, priority: int) -> None:
    """Add an HA_Chassis row."""
    feed(db, sb.HAChassis, uuid(number), chassis=ref, priority=priority)


@pytest.mark.parametrize(
    ("ours", "theirs", "second", "third", "led"),
    [
        (10, None, "down", "down", True),
        (20, 10, "up", "up", True),
        (10, 20, "up", "up", False),
        (10, 20, "down", "up", True),
        (20, 10, "down", "up", True),
        (20, 10, "down", "down", False),
    ],
    ids=["alone", "first", "second", "second, first is dead", "first, second is dead", "cut off"],
)
def test_live_chassis_with_the_highest_priority_is_active(
    ours: int, theirs: int | None, second: str, third: str, led: bool
) -> None:
    db = peers(second, third)
    group(db, ours, theirs, (uuid(0x20),))
    feed(db, sb.PortBinding, uuid(0xD1), logical_port="cr", type="chassisredirect", ha_chassis_group=GROUP)
    assert leads(db, db.get(sb.PortBinding, uuid(0xD1))) is led


def test_bfd_runs_between_ha_group_members_and_to_their_ref_chassis() -> None:
    db = peers("down", "down")
    group(db, 20, 10, (uuid(0x20),))
    assert SESSIONS(db, uuid(0x10)) == (GROUP,)
    assert SESSIONS(db, uuid(0x20)) == (GROUP,)
    assert len(bfd_operations(db)) == 2


def test_gateway_starts_bfd_only_after_its_router_rows_have_arrived() -> None:
    db = peers("down", "down")
    router = uuid(0xD0)
    db.feed([Fact(Conditional, CONDITIONAL, None, Conditional())])
    group(db, 20, 10, (uuid(0x20),))
    assert bfd_operations(db) == []
    feed(
        db,
        sb.PortBinding,
        uuid(0xD1),
        logical_port="cr",
        type="chassisredirect",
        datapath=router,
        ha_chassis_group=GROUP,
    )
    assert bfd_operations(db) == []
    assert not db.items(AWAITING_FLOWS)
    db.feed([Fact(Copied, router, None, Copied(router))])
    assert bfd_operations(db) == []
    db.feed([Fact(Ready, interface, None, Ready(0, NO_PORT)) for interface in db.items(AWAITING_FLOWS)])
    assert len(bfd_operations(db)) == 2


def test_new_backup_gateway_starts_bfd_with_the_active_gateway_at_once() -> None:
    db = peers("down", "down")
    db.feed([Fact(Conditional, CONDITIONAL, None, Conditional())])
    group(db, 10, 20, (uuid(0x20),))
    assert len(bfd_operations(db)) == 1


def test_bfd_to_compute_hosts_continues_while_the_backup_has_no_chassis_row() -> None:
    db = peers("down", "up")
    feed_member(db, 0xF1, OURS, 20)
    feed(db, sb.HAChassis, uuid(0xF2), chassis=None, priority=10)
    feed(db, sb.HAChassisGroup, GROUP, name="g", ha_chassis=(uuid(0xF1), uuid(0xF2)), ref_chassis=(uuid(0x20),))
    assert SESSIONS(db, uuid(0x20)) == (GROUP,)


def test_sole_member_of_an_ha_chassis_group_runs_no_bfd_sessions() -> None:
    db = peers("down", "down")
    group(db, 20, None, (uuid(0x20),))
    assert bfd_operations(db) == []


def returning_gateway(*, monitors_all: bool, is_bound: bool = False) -> Host:
    """A host that becomes the preferred gateway of a router, while its ovs-vswitchd confirms no flows."""
    gateway = Host()
    gateway.configure(
        Mutate(
            vswitch.OpenvSwitch,
            EVERY,
            [Mutation("external_ids", "insert", {"ovn-monitor-all": str(monitors_all).lower()})],
        )
    )
    gateway.run()
    ours = next(iter(gateway.sb.rows(sb.Chassis)))
    peer = (
        gateway.network(
            Insert(sb.Chassis, {"name": "hv2", "encaps": (Named("e"),)}),
            Insert(sb.Encap, {"type": "geneve", "ip": "192.0.2.2", "chassis_name": "hv2"}, uuid_name="e"),
        )
        .results[0]
        .uuid
    )
    gateway.run()
    gateway.configure(Update(vswitch.Interface, [Condition("type", "==", "geneve")], {"ofport": 7}))
    gateway.run()
    gateway.switch.answers = False
    port = {
        "logical_port": "cr",
        "type": "chassisredirect",
        "datapath": Named("d"),
        "tunnel_key": 1,
        "ha_chassis_group": Named("g"),
    }
    flow = {"logical_datapath": Named("d"), "pipeline": "ingress", "match": "1", "actions": "next;"}
    gateway.network(
        Insert(sb.DatapathBinding, {"tunnel_key": 1}, uuid_name="d"),
        Insert(sb.LogicalFlow, flow),
        Insert(sb.HAChassis, {"chassis": ours, "priority": 20}, uuid_name="a"),
        Insert(sb.HAChassis, {"chassis": peer, "priority": 10}, uuid_name="b"),
        Insert(sb.HAChassisGroup, {"name": "g", "ha_chassis": (Named("a"), Named("b"))}, uuid_name="g"),
        Insert(sb.PortBinding, {**port, "chassis": ours if is_bound else peer}),
    )
    gateway.run(10)
    return gateway


def runs_bfd(gateway: Host) -> bool:
    return any(row.bfd for row in gateway.ovs.rows(vswitch.Interface).values())


@pytest.mark.parametrize("monitors_all", [False, True])
def test_gateway_starts_bfd_only_after_the_switch_has_confirmed_the_flows_of_its_router(monitors_all: bool) -> None:
    gateway = returning_gateway(monitors_all=monitors_all)
    assert not runs_bfd(gateway)
    gateway.switch.answers = True
    gateway.network(Update(sb.LogicalFlow, EVERY, {"priority": 1}))
    gateway.run()
    assert runs_bfd(gateway)


def test_active_gateway_starts_bfd_with_a_new_backup_without_waiting_for_the_switch() -> None:
    assert runs_bfd(returning_gateway(monitors_all=True, is_bound=True))


def test_returning_gateway_waits_for_its_flows_although_it_is_active_for_a_router_without_a_standby() -> None:
    db = peers("down", "down")
    router = uuid(0xD0)
    other_group = uuid(0xE0)
    compute = uuid(0x20)
    group(db, 20, 10, (compute,))
    feed(
        db,
        sb.PortBinding,
        uuid(0xD1),
        type="chassisredirect",
        datapath=router,
        ha_chassis_group=GROUP,
        chassis=uuid(0x10),
    )
    feed_member(db, 0xE1, OURS, 20)
    feed(db, sb.HAChassis, uuid(0xE2), chassis=None, priority=10)
    feed(db, sb.HAChassisGroup, other_group, name="other", ha_chassis=(uuid(0xE1), uuid(0xE2)), ref_chassis=(compute,))
    feed(
        db,
        sb.PortBinding,
        uuid(0xE3),
        type="chassisredirect",
        datapath=uuid(0xE4),
        ha_chassis_group=other_group,
        chassis=OURS,
    )
    assert bfd_operations(db) == []
    db.feed([Fact(Ready, interface, None, Ready(0, NO_PORT)) for interface in db.items(AWAITING_FLOWS)])
    assert len(bfd_operations(db)) == 2


def add_group(far: Far, name: str, peer: str, datapath: str | None) -> None:
    """Add an HA chassis group that lacks the host's Chassis row, and a gateway port on `datapath` if there is one."""
    port = {
        "logical_port": f"cr-{name}",
        "type": "chassisredirect",
        "tunnel_key": 9,
        "ha_chassis_group": Named("g"),
        "chassis": peer,
    }
    commit(
        far,
        Insert(sb.HAChassis, {"priority": 20}, uuid_name="a"),
        Insert(sb.HAChassis, {"chassis": peer, "priority": 10}, uuid_name="b"),
        Insert(sb.HAChassisGroup, {"name": name, "ha_chassis": (Named("a"), Named("b"))}, uuid_name="g"),
        *([Insert(sb.PortBinding, {**port, "datapath": datapath})] if datapath else []),
    )


def test_returning_gateway_that_has_a_vm_behind_one_router_waits_for_the_flows_of_its_other_routers() -> None:
    far = Far()
    far.run()
    ours = next(iter(far.sb.rows(sb.Chassis)))
    encap = Insert(sb.Encap, {"type": "geneve", "ip": "192.0.2.2", "chassis_name": "hv2"}, uuid_name="e")
    commit(far, Insert(sb.Chassis, {"name": "hv2", "encaps": (Named("e"),)}), encap)
    (peer,) = far.sb.rows(sb.Chassis).keys() - {ours}
    for name in "ab":
        add_group(far, name, peer, binding_of(far, f"vm-{name}").datapath)
    add_group(far, "unused", peer, None)
    far.near.plug("tap", "vm-a", 5)
    far.run()
    far.near.configure(Update(vswitch.Interface, [Condition("type", "==", "geneve")], {"ofport": 7}))
    far.run()
    with unanswered():
        commit(far, Update(sb.HAChassis, [Condition("priority", "==", 20)], {"chassis": ours}))
        far.run()
        assert has_flow(far, 1) and not has_flow(far, 2) and not runs_bfd(far.near)
    far.run()
    assert has_flow(far, 2) and runs_bfd(far.near)


def test_no_bfd_runs_to_a_chassis_of_another_availability_zone() -> None:
    db = peers("down", "down")
    feed(db, sb.Chassis, uuid(0x30), name="far", other_config={"is-remote": "true"})
    group(db, 20, 10, (uuid(0x20), uuid(0x30)))
    assert [SESSIONS(db, uuid(number)) for number in (0x20, 0x30)] == [(GROUP,), ()]
