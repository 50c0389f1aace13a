"""Recirculation and userdata ids are freed once no megaflow and no paused packet can need them."""

from __future__ import annotations

import pytest

from pyovn.openflow.message import Resume, SetConfig
from pyovn.vswitch.datapath import revalidator, rounds
from tests.vswitch.board import make_board, udp

STEADY = udp("10.0.0.1", "10.0.0.2", 1, 2)
BURST = 2 * rounds.FEW_IDS


@pytest.fixture
def board():
    board = make_board("p1", "p2", "p3")
    board.ask(SetConfig(0, 0xFFFF))
    board.add(
        "in_port=1,udp actions=move:udp_src->reg0[0..15],ct(table=1)",
        "table=1 actions=2",
        "in_port=3 actions=controller(pause),2",
    )
    return board


def use_new_ids(board, first):
    """Each source port leaves another value in a register, and so needs its own recirculation id."""
    for port in range(first, first + BURST):
        assert board.send("p1", udp("10.0.0.1", "10.0.0.2", port, 2))


def keep_sending(board, seconds):
    for _ in range(int(seconds / 5)):
        board.now += 5
        assert board.send("p1", STEADY) == [("p2", STEADY)]
        board.settle()


def resume(board, message):
    """The ports to which a paused packet goes when the controller returns it."""
    board.channel().send(Resume(message))
    board.switch.tick(board.now)
    return [sent.interface for sent in board.switch.take()]


def test_number_of_ids_follows_the_traffic_and_a_used_id_stays(board):
    keep_sending(board, 5)
    in_use = dict(board.switch.ofproto.by_id)
    for minute in range(10):
        use_new_ids(board, 1000 + minute * BURST)
        keep_sending(board, 60)
        assert len(board.switch.ofproto.by_id) <= 3 * BURST + 1
    keep_sending(board, 180)
    assert in_use and board.switch.ofproto.by_id == in_use


@pytest.mark.parametrize("phase_s", range(0, 90, 15))
def test_paused_packet_resumes_although_its_id_is_old_and_its_megaflow_is_gone(board, phase_s):
    board.send("p3", STEADY)
    board.ask()
    use_new_ids(board, 1000)
    revalidator.purge(board.switch.ofproto)
    keep_sending(board, phase_s)
    use_new_ids(board, 2000)
    board.send("p3", STEADY)
    (message,) = board.ask()
    revalidator.purge(board.switch.ofproto)
    keep_sending(board, rounds.UNUSED_ID_S - 5)
    assert resume(board, message) == ["p2"]


def test_flood_of_unused_ids_is_cut_down_to_the_newest_at_once(board, monkeypatch):
    monkeypatch.setattr(rounds, "SPARE_IDS", 20)
    use_new_ids(board, 1000)
    newest = list(board.switch.ofproto.by_id)[-10:]
    keep_sending(board, 20)
    assert set(newest) < set(board.switch.ofproto.by_id) and len(board.switch.ofproto.by_id) <= 22
