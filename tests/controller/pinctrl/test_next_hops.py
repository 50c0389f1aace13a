"""Tests which chassis sends ARP and ND requests for ECMP next hops, and how often."""

from __future__ import annotations

import pytest

from pyovn.controller.facts import CtZone, Fact
from pyovn.controller.host.ct_zones import BY_NEXT_HOP
from pyovn.controller.pinctrl.next_hops import NextHopResolver
from pyovn.openflow.message import CtFlush
from pyovn.schemas import sb
from tests.controller.rows import configure, feed, host, uuid

ROUTER = uuid(0x51)
PORT = uuid(0x52)
HOP = uuid(0x53)


def gateway(hop="172.16.0.9", chassis="hv1", **settings):
    """A gateway router whose port has a next hop."""
    db = host(**settings)
    feed(db, sb.DatapathBinding, ROUTER, tunnel_key=7)
    feed(
        db,
        sb.PortBinding,
        PORT,
        logical_port="r-out",
        type="l3gateway",
        datapath=ROUTER,
        tunnel_key=2,
        mac=("00:00:00:00:00:01 172.16.0.1/24 fd00::1/64",),
        options={"l3gateway-chassis": chassis},
    )
    feed(db, sb.ECMPNexthop, HOP, nexthop=hop, port=PORT, datapath=ROUTER)
    return db


@pytest.mark.parametrize(
    ("hop", "frame"),
    [
        ("172.16.0.9", "ffffffffffff 000000000001 0806 0001080006040001 000000000001 ac100001 000000000000 ac100009"),
        ("fd00::9", "3333ff000009 000000000001 86dd 6000000000203aff"),
    ],
)
def test_gateway_resolves_a_next_hop_in_its_address_family(hop, frame):
    (asked,) = NextHopResolver(gateway(hop)).tick(0.0)
    assert asked.data.startswith(bytes.fromhex(frame))
    assert not list(NextHopResolver(gateway(hop, chassis="hv2")).tick(0.0))


@pytest.mark.parametrize(
    ("settings", "times"),
    [
        ({}, [0, 1, 3, 7, 15, 31, 47]),
        ({"arp_nd_max_timeout_sec": "2"}, [0, 1, 3, 5, 7, 9, 11]),
        ({"arp_nd_max_timeout_sec": "0"}, [0, 1, 3, 7, 15]),
    ],
)
def test_next_hop_is_resolved_again_at_the_configured_interval(settings, times):
    asker = NextHopResolver(gateway(**settings))
    assert [now for now in range(48) if list(asker.tick(float(now)))][:7] == times


def test_finished_requests_resume_when_the_interval_changes():
    db = gateway(arp_nd_max_timeout_sec="0")
    asker = NextHopResolver(db)
    assert sum(len(list(asker.tick(now))) for now in range(100)) == 5
    configure(db, arp_nd_max_timeout_sec="2")
    assert [now for now in range(100, 106) if list(asker.tick(now))] == [100, 101, 103, 105]


def test_connections_through_a_removed_next_hop_are_flushed():
    db = gateway()
    db.feed([Fact(CtZone, f"{ROUTER}_dnat", None, CtZone(f"{ROUTER}_dnat", 9))])
    feed(db, sb.ECMPNexthop, HOP, nexthop="172.16.0.9", port=PORT, datapath=ROUTER, mac="f0:00:00:01:02:04")
    assert not db.take(BY_NEXT_HOP).lost
    db.feed([Fact(sb.ECMPNexthop, HOP, db.get(sb.ECMPNexthop, HOP), None)])
    assert db.take(BY_NEXT_HOP).lost == (CtFlush(zone=9, labels=(0xF00000010204 << 32, 0xFFFFFFFFFFFF << 32)),)
