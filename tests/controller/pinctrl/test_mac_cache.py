"""Tests which MAC bindings and FDB entries get a new time stamp, and which neighbors are probed."""

from __future__ import annotations

import pytest

from pyovn.controller.pinctrl.frame import parse_ip
from pyovn.controller.pinctrl.mac_cache import HEARD, SENT_TO, SHARE, STATIONS, Refresher, own_address
from pyovn.controller.pinctrl.neighbors import solicited_target
from pyovn.controller.rule import cookie_of, put, resubmit
from pyovn.controller.tables import OUTPORT, OFTable
from pyovn.openflow.match import ANY
from pyovn.openflow.message import FlowStats, FlowStatsRequest, PacketOut
from pyovn.ovsdb.operation import Update, by_uuid
from pyovn.schemas import sb
from tests.controller.rows import feed, host, uuid

ROUTER, SWITCH, PORT, PEER, NEIGHBOR, STATION = (uuid(number) for number in range(0x50, 0x56))
AGE_S = 160


def network(**ids):
    """A gateway router on this chassis with one MAC binding, and a switch with one FDB entry."""
    db = host()
    feed(db, sb.DatapathBinding, ROUTER, tunnel_key=1, external_ids=ids or {"mac_binding_age_threshold": str(AGE_S)})
    feed(db, sb.DatapathBinding, SWITCH, tunnel_key=2, external_ids={"fdb_age_threshold": "1000"})
    port = {"type": "l3gateway", "mac": ("02:00:00:00:00:01 10.0.0.1/24 fd00::1/64",), "datapath": ROUTER}
    feed(
        db,
        sb.PortBinding,
        PORT,
        logical_port="r-s",
        tunnel_key=3,
        options={"peer": "s-r", "l3gateway-chassis": "hv1"},
        **port,
    )
    back = {"peer": "r-s", "l3gateway-chassis": "hv1"}
    feed(db, sb.PortBinding, PEER, logical_port="s-r", type="l3gateway", datapath=SWITCH, tunnel_key=4, options=back)
    feed(
        db,
        sb.MACBinding,
        NEIGHBOR,
        logical_port="r-s",
        ip="10.0.0.9",
        mac="02:00:00:00:00:09",
        datapath=ROUTER,
        timestamp=1000,
    )
    feed(db, sb.FDB, STATION, mac="02:00:00:00:00:08", dp_key=2, port_key=4, timestamp=1000)
    return db


def seen(table, row, idle_s=1, packets=5):
    """The OpenFlow statistics for the flow of `row` in `table`."""
    return FlowStats(ANY, (), table, cookie=cookie_of(row), idle_s=idle_s, packets=packets)


def test_flow_stats_polling_interval_follows_the_shortest_age_threshold():
    refresher = Refresher(network())
    assert not list(refresher.tick(0.0))
    assert refresher.due() == SHARE * AGE_S
    assert list(refresher.tick(refresher.due())) == [
        FlowStatsRequest(table=table) for table in (HEARD, SENT_TO, STATIONS)
    ]
    assert refresher.due() == 2 * SHARE * AGE_S


def test_no_stats_are_requested_without_aging():
    db = network(name="r")
    feed(db, sb.DatapathBinding, SWITCH, tunnel_key=2, external_ids={})
    assert not list(Refresher(db).tick(0.0)) and Refresher(db).due() == float("inf")


LATER = 1000 + int(1000 * SHARE * AGE_S)


@pytest.mark.parametrize(
    ("flow", "wall_ms", "row"),
    [
        (seen(HEARD, NEIGHBOR), LATER, NEIGHBOR),
        (seen(HEARD, NEIGHBOR), LATER - 1, None),
        (seen(HEARD, NEIGHBOR, idle_s=AGE_S), LATER, None),
        (seen(HEARD, NEIGHBOR, packets=0), LATER, None),
        (seen(HEARD, STATION), 10 * LATER, None),
        (seen(STATIONS, STATION), 10 * LATER, STATION),
        (seen(SENT_TO, NEIGHBOR), LATER, None),
    ],
    ids=["in use", "recently refreshed", "idle too long", "no packets", "another table", "FDB entry", "only sent to"],
)
def test_mac_binding_or_fdb_entry_in_use_gets_a_new_timestamp(flow, wall_ms, row):
    refresher = Refresher(network())
    refresher.receive([flow])
    table = sb.FDB if row == STATION else sb.MACBinding
    assert list(refresher.operations(wall_ms)) == ([Update(table, by_uuid(row), {"timestamp": wall_ms})] if row else [])
    assert not list(refresher.operations(wall_ms))


@pytest.mark.parametrize("packets", [0, 5])
def test_silent_neighbor_is_probed_by_unicast_and_then_by_broadcast(packets):
    db = network()
    refresher = Refresher(db)

    def request():
        refresher.receive([seen(SENT_TO, NEIGHBOR, packets=packets)])
        assert not list(refresher.operations(4 * LATER))
        (question,) = refresher.tick(0.0)
        assert isinstance(question, PacketOut)
        return question.data.hex()

    arp = "{}020000000001080600010800060400010200000000010a000001{}0a000009"
    unicast = arp.format("020000000009", "020000000009")
    broadcast = arp.format("ff" * 6, "00" * 6)
    assert [request() for _ in range(3)] == [unicast, unicast, broadcast]
    feed(
        db,
        sb.MACBinding,
        NEIGHBOR,
        logical_port="r-s",
        ip="10.0.0.9",
        mac="02:00:00:00:00:09",
        datapath=ROUTER,
        timestamp=2000,
    )
    assert request() == unicast


@pytest.mark.parametrize(("packets", "is_probed"), [(0, False), (5, True)])
def test_neighbor_of_another_gateway_chassis_is_probed_through_it_if_this_host_sends_to_it(packets, is_probed):
    db = network()
    mac = ("02:00:00:00:00:02 192.0.2.10/24",)
    options = {"chassis-redirect-port": "cr-out"}
    feed(db, sb.PortBinding, "out", logical_port="out", type="patch", datapath=ROUTER, mac=mac, options=options)
    feed(db, sb.PortBinding, "cr", logical_port="cr-out", type="chassisredirect", datapath=ROUTER, tunnel_key=9)
    feed(db, sb.MACBinding, NEIGHBOR, logical_port="out", ip="192.0.2.1", mac="02:00:00:00:00:09", datapath=ROUTER)
    refresher = Refresher(db)
    refresher.receive([seen(SENT_TO, NEIGHBOR, packets=packets)])
    assert not list(refresher.operations(4 * LATER))
    outputs = [question.actions[-2:] for question in refresher.tick(0.0)]
    assert outputs == ([(put(OUTPORT, 9), resubmit(OFTable.REMOTE_OUTPUT))] if is_probed else [])


def test_ipv6_neighbor_is_probed_by_unicast():
    db = network()
    feed(
        db,
        sb.MACBinding,
        NEIGHBOR,
        logical_port="r-s",
        ip="fd00::9",
        mac="02:00:00:00:00:09",
        datapath=ROUTER,
        timestamp=1000,
    )
    refresher = Refresher(db)
    refresher.receive([seen(SENT_TO, NEIGHBOR)])
    assert not list(refresher.operations(LATER))
    (question,) = refresher.tick(0.0)
    neighbor = 0xFD << 120 | 9
    assert (question.data[:6].hex(), parse_ip(question.data).dst, solicited_target(question.data)) == (
        "020000000009",
        neighbor,
        neighbor,
    )


def test_probe_source_address_is_in_the_subnet_of_the_neighbor():
    port = sb.PortBinding(PORT, logical_port="r", mac=("02:00:00:00:00:01 10.0.0.1/24 10.1.0.1/16 fd00::1/64",))
    neighbors = ((4, 0x0A010909), (4, 0x0B000001), (6, 0xFD << 120 | 9))
    own = {number: (found := own_address(port, number)) and found[1][1] for number in neighbors}
    assert own == {(4, 0x0A010909): 0x0A010001, (4, 0x0B000001): None, (6, 0xFD << 120 | 9): 0xFD << 120 | 1}
