"""Tests the actions that a port contributes to its multicast groups."""

from __future__ import annotations

import pytest

from pyovn.controller.physical.multicast import Member, member_of
from pyovn.controller.rule import put, resubmit
from pyovn.controller.tables import OUTPORT, OFTable
from pyovn.openflow.action import Output
from pyovn.schemas import sb
from tests.controller.rows import OURS, chassis, feed, host, tunnel, uuid

DATAPATH = uuid(0x10)
PORT = uuid(0x11)
GATEWAY = uuid(0x12)
ELSEWHERE = 0x20
TO_THE_PORT = (put(OUTPORT, 3), resubmit(OFTable.CHECK_LOOPBACK))


@pytest.mark.parametrize(("here", "expected"), [(True, Member(here=TO_THE_PORT)), (False, Member())])
def test_distributed_gateway_port_gets_a_multicast_copy_only_on_its_gateway_chassis(
    here: bool, expected: Member
) -> None:
    db = host()
    other = chassis(db, ELSEWHERE, "hv2", "192.0.2.2")
    feed(db, sb.DatapathBinding, DATAPATH, tunnel_key=1)
    feed(db, sb.PortBinding, PORT, logical_port="up", type="patch", datapath=DATAPATH, tunnel_key=3)
    owner = OURS if here else other
    options = {"distributed-port": "up"}
    feed(
        db,
        sb.PortBinding,
        GATEWAY,
        logical_port="cr-up",
        type="chassisredirect",
        datapath=DATAPATH,
        tunnel_key=5,
        chassis=owner,
        options=options,
    )
    assert member_of(db, GATEWAY) == expected


@pytest.mark.parametrize(("shared", "expected"), [(True, Member(here=TO_THE_PORT)), (False, Member(patch=TO_THE_PORT))])
def test_router_port_on_a_transit_switch_gets_its_multicast_copy_in_local_output(
    shared: bool, expected: Member
) -> None:
    db = host()
    feed(db, sb.DatapathBinding, DATAPATH, tunnel_key=1, external_ids={"interconn-ts": "ts"} if shared else {})
    feed(db, sb.PortBinding, PORT, logical_port="up", type="patch", datapath=DATAPATH, tunnel_key=3)
    assert member_of(db, PORT) == expected


def test_port_of_another_availability_zone_gets_a_copy_through_its_gateway_tunnel() -> None:
    db = host()
    other = chassis(db, ELSEWHERE, "hv2", "192.0.2.2")
    tunnel(db, 0x30, "hv2", "192.0.2.2", 9)
    feed(db, sb.DatapathBinding, DATAPATH, tunnel_key=1, external_ids={"interconn-ts": "ts"})
    feed(db, sb.PortBinding, PORT, logical_port="there", type="remote", datapath=DATAPATH, tunnel_key=3, chassis=other)
    member = member_of(db, PORT)
    assert (member.local[0], member.local[-1]) == (put(OUTPORT, 3), Output(9))
    assert (member.here, member.patch, member.tunnels) == ((), (), ())
