"""Any frame from a device is forwarded or dropped, and counted in either case.

A bad frame never affects other frames.
"""

from __future__ import annotations

import random

import pytest

from pyovn.packet.offload import TCP_V4, UDP_SEGMENTS, Offload
from pyovn.vswitch.effects import OffloadedFrame
from pyovn.vswitch.host.devices import parse_arrival
from pyovn.vswitch.model.port import BridgePort
from tests.vswitch.board import Board, make_board, parse_rule, udp
from tests.vswitch.hostile_input import HANDLING, LONG, spoiled
from tests.vswitch.interface_rows import interface

ROUNDS = 1000


def port(board: Board, name: str) -> BridgePort:
    return board.switch.ofproto.by_device[name][1]


RULES = {
    "tracked and rewritten": HANDLING,
    "switched": ("actions=normal",),
    "wrapped": ("actions=push_mpls:0x8847,set_field:5->mpls_label,push_vlan:0x88a8,output:2,output:1",),
}


@pytest.mark.sampled(step=2)
@pytest.mark.parametrize("rules", RULES)
@pytest.mark.parametrize("seed", range(2))
def test_no_frame_crashes_the_switch(seed, rules):
    chance = random.Random(seed)
    board = make_board("p2", "p3", ("tunnel", "geneve", {"remote_ip": "192.0.2.1", "key": "5"}))
    assert board.ask(*map(parse_rule, RULES[rules])) == []
    for _ in range(ROUNDS):
        data = spoiled(chance)
        before = counted(board)
        board.switch.receive("p3", parse_arrival(data[:10], data[10:]), board.now)
        board.switch.take()
        assert counted(board) > before, data.hex()
        board.now += 0.01
    good = udp("10.0.0.9", "10.0.0.2", 1, 2)
    assert board.ask(parse_rule("priority=65535,udp,nw_src=10.0.0.9 actions=output:2")) == []
    assert board.send("p3", good) == [("p2", good)]


def counted(board: Board) -> int:
    """The total of p3's received, dropped and invalid frames."""
    at = port(board, "p3")
    return at.rx_packets + at.rx_dropped + at.rx_errors


def test_runt_frames_count_as_receive_errors():
    board = make_board("p1", "p2")
    for size in range(14):
        assert board.send("p1", bytes(size)) == []
    board.now += 10
    board.settle()
    statistics = interface(board, "p1").statistics
    assert (statistics["rx_errors"], statistics["rx_packets"]) == (14, 0)


@pytest.mark.parametrize(("long", "size"), [(0, 1), (0, 7), (1, 1), (1, 20)])
def test_gso_frame_with_a_tiny_segment_size_is_dropped(long, size):
    """Each tiny segment would cost as much as a whole packet, so one frame could stall ovs-vswitchd."""
    board = make_board("p1", "p2")
    board.ask(parse_rule("actions=output:2"))
    offload = Offload(34, 16, TCP_V4, size) if long == 0 else Offload(34, 6, UDP_SEGMENTS, size)
    board.switch.receive("p1", OffloadedFrame(LONG[long], offload), 0.0)
    assert not board.switch.take() and port(board, "p1").rx_errors == 1


def test_exception_during_translation_drops_only_that_packet(monkeypatch, left_out):
    board = make_board("p1", "p2")
    board.ask(parse_rule("actions=output:2"))
    frame = udp("10.0.0.1", "10.0.0.2", 1, 2)
    with monkeypatch.context() as patched:
        patched.setitem(board.switch.ofproto.bridges["br0"].tables, 0, "not a table")
        assert board.send("p1", frame) == []
    assert port(board, "p1").rx_errors == 1
    assert [text.partition(":")[0] for text in left_out] == ["a packet from p1 left out"]
    assert board.send("p1", frame) == [("p2", frame)]
