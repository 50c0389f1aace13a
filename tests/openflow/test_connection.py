"""OpenFlow sessions between two `Connection`s: negotiation, framing, probes, and invalid input from the peer."""

from __future__ import annotations

import pytest

from pyovn.core.machine import NEVER, Close, Closed, Open, Opened, Slow
from pyovn.openflow import message as m
from pyovn.openflow.channel import channel_pair
from pyovn.openflow.connection import Connection, SnoopConnection
from pyovn.openflow.match import Match
from pyovn.openflow.message import OF10, OF13, OF15
from pyovn.openflow.message_codec import decode, encode
from tests.openflow.sessions import pump, session


@pytest.mark.parametrize(
    ("ours", "theirs", "agreed"),
    [((OF10, OF13, OF15), (OF15,), OF15), ((OF10, OF13, OF15), (OF10, OF13), OF13), ((OF13,), (OF15,), 0)],
)
def test_highest_common_version_is_negotiated(ours: tuple[int, ...], theirs: tuple[int, ...], agreed: int) -> None:
    switch, controller = session(ours, theirs)
    assert switch.version == controller.version == agreed
    assert switch.channel.connected == controller.channel.connected == bool(agreed)


@pytest.mark.parametrize("size", [1, 7, 4096])
def test_messages_are_reassembled_from_any_stream_segmentation(size: int) -> None:
    switch, controller = session((OF15,), (OF15,), size)
    xid = controller.channel.send(m.FlowMod(Match.of({"reg0": 5})))
    controller.channel.send(m.BarrierRequest(), 9)
    pump(switch, controller, size=size)
    assert switch.channel.take() == [(xid, m.FlowMod(Match.of({"reg0": 5}))), (9, m.BarrierRequest())]
    assert switch.channel.take() == []


def test_long_multipart_replies_are_split() -> None:
    switch, controller = session((OF15,), (OF15,))
    flows = tuple(m.FlowStats(Match.of({"reg0": n}), (), idle_s=0) for n in range(2000))
    switch.channel.send(m.FlowStatsReply(flows), 5)
    pump(switch, controller)
    parts = [message for _, message in controller.channel.take() if isinstance(message, m.FlowStatsReply)]
    assert [part.more for part in parts] == [True] * (len(parts) - 1) + [False]
    assert tuple(flow for part in parts for flow in part.flows) == flows


def test_idle_session_is_probed_and_then_closed() -> None:
    switch, controller = session((OF15,), (OF15,))
    assert controller.due() == 5.0
    controller.tick(5.0)
    pump(switch, controller, 5.5)
    assert controller.due() == 10.5
    controller.tick(10.5)
    assert len(controller.take()) == 1
    controller.tick(15.5)
    assert controller.take() == [Close("no answer")]
    assert not controller.channel.connected
    controller.tick(controller.due())
    assert controller.take() == [Open("unix:br-int.mgmt")]


def test_peer_without_hello_is_closed_and_retried() -> None:
    controller = Connection.dialling("unix:br-int.mgmt", 0.0)
    controller.tick(0.0)
    controller.take()
    controller.receive(None, Opened("peer"), 1.0)
    assert controller.due() == 6.0
    controller.take()
    controller.tick(6.0)
    assert controller.take() == [Close("no Hello")]
    controller.receive(None, Closed("no Hello"), 6.0)
    controller.tick(controller.due())
    assert controller.take() == [Open("unix:br-int.mgmt")]


def test_reconnection_increments_the_epoch_and_drops_old_messages() -> None:
    switch, controller = session((OF15,), (OF15,))
    switch.channel.send(m.BarrierReply())
    pump(switch, controller)
    epoch = controller.channel.epoch
    controller.receive(None, Closed("gone"), 1.0)
    assert not controller.channel.connected
    fresh = Connection.accepted((OF15,))
    controller.tick(controller.due())
    controller.take()
    for machine in (fresh, controller):
        machine.receive(None, Opened("peer"), 2.0)
    pump(fresh, controller, 2.0)
    assert controller.channel.epoch == epoch + 1
    assert controller.channel.take() == []


def test_unknown_message_is_answered_with_an_error() -> None:
    switch, _controller = session((OF15,), (OF15,))
    request = bytes([OF15, 99, 0, 8, 0, 0, 0, 42])
    switch.receive(None, request, 0.0)
    (answer,) = switch.take()
    assert isinstance(answer, bytes)
    assert decode(answer) == (OF15, 42, m.Error(1, 1, request))


def test_error_message_quotes_the_failed_request() -> None:
    switch, controller = session((OF15,), (OF15,))
    controller.channel.send(m.BarrierRequest(), 7)
    pump(switch, controller)
    switch.channel.send(m.Error(1, 5), 7)
    pump(switch, controller)
    assert controller.channel.take() == [(7, m.Error(1, 5, encode(m.BarrierRequest(), OF15, 7)))]


def test_a_message_shorter_than_its_header_ends_the_session() -> None:
    switch, _ = session((OF15,), (OF15,))
    switch.receive(None, bytes([OF15, 0, 0, 3, 0, 0, 0, 1]), 0.0)
    assert switch.take() == [Close("message length 3 is shorter than the OpenFlow header")]
    assert not switch.channel.connected
    assert switch.due() == NEVER


def test_packet_ins_use_the_requested_format() -> None:
    switch, controller = session((OF13,), (OF13,))
    packet = m.PacketIn(b"frame", metadata=Match.of({"in_port": 1}))
    controller.channel.send(m.SetPacketInFormat(m.PacketInFormat.NXT_PACKET_IN2))
    pump(switch, controller)
    switch.channel.send(packet)
    (data,) = switch.take()
    assert isinstance(data, bytes)
    assert data[1] == 4
    assert decode(data)[2] == packet


def test_in_process_channel_delivers_messages_until_it_is_closed_and_can_be_rejoined() -> None:
    one, other = channel_pair()
    xid = one.send(m.BarrierRequest())
    assert other.take() == [(xid, m.BarrierRequest())]
    other.close()
    one.send(m.BarrierRequest())
    assert other.take() == []
    epoch = one.epoch
    one.join(other)
    assert one.connected and other.connected and one.epoch == epoch + 1


def test_snoop_connection_gets_copies_of_both_directions_unless_it_reads_too_slowly() -> None:
    switch, controller = session((OF13,), (OF13,))
    snooper = SnoopConnection()
    snooper.receive(None, Opened("snooper"), 0.0)
    snooper.take()
    switch.tap = snooper.copy
    for is_slow, expected in ((False, [m.EchoRequest(b"x"), m.EchoReply(b"x")]), (True, [])):
        snooper.receive(None, Slow(is_slow), 0.0)
        controller.channel.send(m.EchoRequest(b"x"))
        pump(switch, controller)
        assert [decode(data)[2] for data in snooper.take()] == expected
