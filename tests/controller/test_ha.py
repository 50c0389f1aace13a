"""Tests which chassis of an HA chassis group is active, and which chassis keep BFD sessions with each other."""

from __future__ import annotations

import pytest

from pyovn.controller.binding.ha import SESSIONS, bfd_operations, leads
from pyovn.controller.facts import CONDITIONAL, Conditional, Copied, Fact
from pyovn.query import Engine
from pyovn.schemas import sb
from tests.controller.rows import OURS, chassis, feed, host, tunnel, uuid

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


def peers(state: str, third: str) -> Engine:
    """hv1 with tunnels to hv2 and hv3, whose BFD sessions are in these states."""
    db = host()
    for number, name, ip, each in ((0x10, "hv2", "192.0.2.2", state), (0x20, "hv3", "192.0.2.3", third)):
        chassis(db, number, name, ip)
        tunnel(db, number + 0x100, name, ip, number, state=each)
    return db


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
def test_live_chassis_with_the_highest_priority_is_active(ours: int, theirs: int | None, second: str, third: str, led: bool) -> None:
    db = peers(second, third)
    group(db, ours, theirs, (uuid(0x20),))
    assert leads(db, GROUP) is led


def test_bfd_runs_between_ha_group_members_and_to_their_ref_chassis() -> None:
    db = peers("down", "down")
    group(db, 20, 10, (uuid(0x20),))
    assert SESSIONS(db, uuid(0x10)) == (GROUP,)
    assert SESSIONS(db, uuid(0x20)) == (GROUP,)
    assert len(bfd_operations(db)) == 2


def test_gateway_starts_bfd_only_after_its_router_rows_have_arrived() -> None:
    db, router = peers("down", "down"), uuid(0xD0)
    db.feed([Fact(Conditional, CONDITIONAL, None, Conditional())])
    group(db, 20, 10, (uuid(0x20),))
    assert bfd_operations(db) == []
    feed(db, sb.PortBinding, uuid(0xD1), logical_port="cr", type="chassisredirect", datapath=router, ha_chassis_group=GROUP)
    assert bfd_operations(db) == []
    db.feed([Fact(Copied, router, None, Copied(router))])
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
