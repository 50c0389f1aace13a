"""Sessions: two machines on one stream, and what a peer may do wrong."""

from __future__ import annotations

import pytest

from pyovn.core.machine import NEVER, Close, Closed, Open, Opened, Slow
from pyovn.openflow import message as m
from pyovn.openflow.channel import channel_pair
from pyovn.openflow.connection import Connection, SnoopConnection
from pyovn.openflow.match import Match
from pyovn.openflow.message import OF10, OF13, OF15
from pyovn.openflow.message_codec import decode, encode


def pump(one: Connection, other: Connection, now: float = 0.0, size: int = 4096) -> None:
    """Carry bytes between two machines, `size` at a time, until both are silent."""
    moved = True
    while moved:
        moved = False
        for source, target in ((one, other), (other, one)):
            stream = b"".join(effect for effect in source.take() if isinstance(effect, bytes))
            moved = moved or bool(stream)
            for at in range(0, len(stream), size):
                target.receive(None, stream[at : at + size], now)


def session(ours: tuple[int, ...], theirs: tuple[int, ...], size: int = 4096) -> tuple[Connection, Connection]:
    switch, agent = Connection.accepted(ours), Connection.dialling("unix:br-int.mgmt", 5.0, theirs)
    agent.tick(0.0)
    assert agent.take() == [Open("unix:br-int.mgmt")]
    for machine in (switch, agent):
        machine.receive(None, Opened("peer"), 0.0)
    pump(switch, agent, size=size)
    return switch, agent


@pytest.mark.parametrize(
    ("ours", "theirs", "agreed"),
    [((OF10, OF13, OF15), (OF15,), OF15), ((OF10, OF13, OF15), (OF10, OF13), OF13), ((OF13,), (OF15,), 0)],
)
def test_highest_common_version_is_negotiated(ours: tuple[int, ...], theirs: tuple[int, ...], agreed: int) -> None:
    switch, agent = session(ours, theirs)
    assert switch.version == agent.version == agreed
    assert switch.channel.connected == agent.channel.connected == bool(agreed)


@pytest.mark.parametrize("size", [1, 7, 4096])
def test_messages_are_reassembled_from_any_stream_segmentation(size: int) -> None:
    switch, agent = session((OF15,), (OF15,), size)
    xid = agent.channel.send(m.FlowMod(Match.of({"reg0": 5})))
    agent.channel.send(m.BarrierRequest(), 9)
    pump(switch, agent, size=size)
    assert switch.channel.take() == [(xid, m.FlowMod(Match.of({"reg0": 5}))), (9, m.BarrierRequest())]
    assert switch.channel.take() == []


def test_long_multipart_replies_are_split() -> None:
    switch, agent = session((OF15,), (OF15,))
    flows = tuple(m.FlowStats(Match.of({"reg0": n}), (), idle_s=0) for n in range(2000))
    switch.channel.send(m.FlowStatsReply(flows), 5)
    pump(switch, agent)
    parts = [message for _, message in agent.channel.take() if isinstance(message, m.FlowStatsReply)]
    assert [part.more for part in parts] == [True] * (len(parts) - 1) + [False]
    assert tuple(flow for part in parts for flow in part.flows) == flows


def test_idle_session_is_probed_and_then_closed() -> None:
    switch, agent = session((OF15,), (OF15,))
    assert agent.due() == 5.0
    agent.tick(5.0)
    pump(switch, agent, 5.5)
    assert agent.due() == 10.5
    agent.tick(10.5)
    assert len(agent.take()) == 1
    agent.tick(15.5)
    assert agent.take() == [Close("no answer")]
    assert not agent.channel.connected
    agent.tick(agent.due())
    assert agent.take() == [Open("unix:br-int.mgmt")]


def test_peer_without_hello_is_closed_and_retried() -> None:
    agent = Connection.dialling("unix:br-int.mgmt", 0.0)
    agent.tick(0.0)
    agent.take()
    agent.receive(None, Opened("peer"), 1.0)
    assert agent.due() == 6.0
    agent.take()
    agent.tick(6.0)
    assert agent.take() == [Close("no Hello")]
    agent.receive(None, Closed("no Hello"), 6.0)
    agent.tick(agent.due())
    assert agent.take() == [Open("unix:br-int.mgmt")]


def test_a_new_session_has_a_new_epoch() -> None:
    switch, agent = session((OF15,), (OF15,))
    switch.channel.send(m.BarrierReply())
    pump(switch, agent)
    epoch = agent.channel.epoch
    agent.receive(None, Closed("gone"), 1.0)
    assert not agent.channel.connected
    fresh = Connection.accepted((OF15,))
    agent.tick(agent.due())
    agent.take()
    for machine in (fresh, agent):
        machine.receive(None, Opened("peer"), 2.0)
    pump(fresh, agent, 2.0)
    assert agent.channel.epoch == epoch + 1
    assert agent.channel.take() == []


def test_unknown_message_is_answered_with_an_error() -> None:
    switch, _agent = session((OF15,), (OF15,))
    request = bytes([OF15, 99, 0, 8, 0, 0, 0, 42])
    switch.receive(None, request, 0.0)
    (answer,) = switch.take()
    assert isinstance(answer, bytes)
    assert decode(answer) == (OF15, 42, m.Error(1, 1, request))


def test_errors_quote_the_request() -> None:
    switch, agent = session((OF15,), (OF15,))
    agent.channel.send(m.BarrierRequest(), 7)
    pump(switch, agent)
    switch.channel.send(m.Error(1, 5), 7)
    pump(switch, agent)
    assert agent.channel.take() == [(7, m.Error(1, 5, encode(m.BarrierRequest(), OF15, 7)))]


def test_a_message_shorter_than_its_header_ends_the_session() -> None:
    switch, _ = session((OF15,), (OF15,))
    switch.receive(None, bytes([OF15, 0, 0, 3, 0, 0, 0, 1]), 0.0)
    assert switch.take() == [Close("message of 3 bytes")]
    assert not switch.channel.connected
    assert switch.due() == NEVER


def test_packet_ins_use_the_requested_format() -> None:
    switch, agent = session((OF13,), (OF13,))
    packet = m.PacketIn(b"frame", metadata=Match.of({"in_port": 1}))
    agent.channel.send(m.SetPacketInFormat(m.PacketInFormat.NXT_PACKET_IN2))
    pump(switch, agent)
    switch.channel.send(packet)
    (data,) = switch.take()
    assert isinstance(data, bytes)
    assert data[1] == 4
    assert decode(data)[2] == packet


def test_local_channel_connects_both_ends() -> None:
    one, other = channel_pair()
    xid = one.send(m.BarrierRequest())
    assert other.take() == [(xid, m.BarrierRequest())]
    other.close()
    one.send(m.BarrierRequest())
    assert other.take() == []
    epoch = one.epoch
    one.join(other)
    assert one.connected and other.connected and one.epoch == epoch + 1


def test_snooper_receives_both_directions_unless_it_reads_too_slowly() -> None:
    switch, agent = session((OF13,), (OF13,))
    snooper = SnoopConnection()
    snooper.receive(None, Opened("snooper"), 0.0)
    snooper.take()
    switch.tap = snooper.copy
    for is_slow, heard in ((False, [m.EchoRequest(b"x"), m.EchoReply(b"x")]), (True, [])):
        snooper.receive(None, Slow(is_slow), 0.0)
        agent.channel.send(m.EchoRequest(b"x"))
        pump(switch, agent)
        assert [decode(data)[2] for data in snooper.take()] == heard
