"""Any frame from a device is forwarded or dropped, and counted in either case.

A bad frame never affects other frames.
"""

from __future__ import annotations

import random

import pytest

from pyovn.packet.offload import HEADER_SIZE, TCP_V4, UDP_SEGMENTS, Offload
from pyovn.vswitch.effects import OffloadedFrame
from pyovn.vswitch.host.devices import parse_arrival
from pyovn.vswitch.model.port import BridgePort
from tests.packet.frames import FRAMES
from tests.vswitch.board import Board, make_board, parse_rule, tcp, udp
from tests.vswitch.test_bridges import interface
from tests.vswitch.test_hostile_peer import HANDLING

ROUNDS = 1000
LONG = [tcp("10.0.0.1", "10.0.0.2", 5, 80, 0x18) + bytes(3000), udp("10.0.0.1", "10.0.0.2", 5, 80, bytes(3000))]
TAGGED = [frame[:12] + b"\x81\0\0\5" + frame[12:] for frame in FRAMES]


def spoiled(chance: random.Random) -> bytes:
    """Random device input: a virtio-net header followed by a frame, both possibly corrupted."""
    header = bytearray(HEADER_SIZE)
    if chance.random() < 0.7:
        sizes = [chance.choice((0, 1, 8, 20, 536, 1448, 0xFFFF)).to_bytes(2, "little") for _ in range(2)]
        places = [chance.choice((0, 6, 14, 16, 34, 38, 54, 200, 0xFFFF)).to_bytes(2, "little") for _ in range(2)]
        header[:] = bytes((chance.randrange(4), chance.choice((0, 1, 3, 4, 5, 0x81, 0xFF)))) + b"".join(sizes + places)
    frame = bytearray(chance.choice(chance.choice((FRAMES, TAGGED, LONG))))
    for _ in range(chance.randrange(4)):
        frame[chance.randrange(min(len(frame), 80))] = chance.choice(
            (0, 1, 0x45, 0x60, 0x80, 0xFF, chance.randrange(256))
        )
    if chance.random() < 0.3:
        del frame[chance.randrange(len(frame) + 1) :]
    return bytes(header + frame)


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
