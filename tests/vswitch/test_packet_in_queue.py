"""Packet-ins are queued fairly while a controller is slow to read them."""

from __future__ import annotations

import pytest

from pyovn.openflow import message as of
from pyovn.vswitch.sessions.session import MAX_PACKET_INS
from tests.vswitch.board import make_board, udp

FLOOD = udp("10.0.0.1", "10.0.0.2", 1, 9)
QUIET = udp("10.0.0.3", "10.0.0.4", 1, 53)


@pytest.fixture
def board():
    board = make_board("p1", "p2")
    board.add("actions=controller")
    board.ask(of.SetConfig(miss_send_len=0xFFFF))
    return board


@pytest.mark.parametrize("port", ["p1", "p2"], ids=["behind the same port", "on another port"])
def test_packet_in_flood_neither_delays_nor_drops_the_packet_in_of_another_guest(board, port):
    (session,) = board.switch.agent.sessions
    session.is_congested = lambda: True
    for _ in range(2000):
        board.send("p1", FLOOD)
    board.send(port, QUIET)
    assert board.ask() == []
    session.is_congested = bool
    frames = [message.data for message in board.ask()]
    assert (len(frames), frames.index(QUIET)) == (MAX_PACKET_INS, 1)
    ports = board.switch.ofproto.ingress_ports
    assert (ports["p1"].port.rx_dropped, ports["p2"].port.rx_dropped) == (2001 - MAX_PACKET_INS, 0)


def test_packet_ins_are_held_while_many_requests_of_the_controller_are_queued(board):
    for _ in range(100):
        board.channel().send(of.PacketOut(FLOOD, ()))
    board.switch.tick(board.now)
    board.send("p2", QUIET)
    assert not board.channel().take()
    assert [message.data for message in board.ask()] == [QUIET]


def test_queued_packet_ins_are_sent_before_a_barrier_reply(board):
    board.switch.agent.sessions[0].is_congested = lambda: True
    board.send("p2", QUIET)
    assert not board.channel().take()
    assert [message.data for message in board.ask()] == [QUIET]
