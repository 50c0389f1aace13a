"""Idle megaflows stay for ten minutes, within a limit that ports share, and changes delete them without a
translation.
"""

from __future__ import annotations

from collections import Counter

import pytest

from pyovn.ovsdb.operation import EVERY, Update
from pyovn.schemas import vswitch as db
from pyovn.vswitch.datapath import idle
from pyovn.vswitch.xlate.translate import TRANSLATIONS
from tests.vswitch.board import ethernet, make_board, udp
from tests.vswitch.bonded_bridge import BROADCAST, GUEST, OUTSIDE, ask, bonded, frame

FRAME = udp("10.0.0.1", "10.0.0.2", 1, 2)


@pytest.fixture
def board():
    board = make_board("p1", "p2", "p3")
    board.switch.userspace.keeps_idle_megaflows = True
    return board


def origins(board):
    return Counter(megaflow.origin.name for megaflow in board.switch.ofproto.changes.every)


def wait(board, seconds):
    board.now += seconds
    board.settle()


def test_packet_after_a_long_pause_does_not_miss(board):
    board.add("actions=2")
    board.send("p1", FRAME)
    misses = board.switch.ofproto.misses
    wait(board, idle.KEPT_S - 10)
    assert board.send("p1", FRAME) == [("p2", FRAME)] and board.switch.ofproto.misses == misses
    wait(board, idle.KEPT_S + 10)
    assert not origins(board)


def test_max_idle_applies_if_it_is_set_even_to_its_default(board):
    board.transact(Update(db.OpenvSwitch, EVERY, {"other_config": {"max-idle": "10000"}}))
    board.add("actions=2")
    board.send("p1", FRAME)
    wait(board, 12)
    assert not origins(board)


def test_change_deletes_an_affected_idle_megaflow_without_translating_it(board):
    board.add("in_port=1 actions=resubmit(,1)", "in_port=2 actions=1", "table=1 actions=2")
    for port in ("p1", "p2"):
        board.send(port, FRAME)
    wait(board, 12)
    before = TRANSLATIONS.count
    board.add("table=1 actions=3")
    assert origins(board) == {"p2": 1} and TRANSLATIONS.count == before
    assert board.send("p1", FRAME) == [("p3", FRAME)]


def test_scan_from_one_port_evicts_only_its_own_oldest_megaflows(board, monkeypatch):
    monkeypatch.setattr(idle, "MAX_KEPT", 30)
    board.add("udp actions=move:udp_src->reg0[0..15],3")
    for name, ports in (("p2", range(10)), ("p1", range(80)), ("p1", range(80, 100))):
        for port in ports:
            board.send(name, udp("10.0.0.1", "10.0.0.2", port, 2))
        wait(board, 2)
    wait(board, 12)
    assert origins(board) == {"p1": 20, "p2": 10}
    misses = board.switch.ofproto.misses
    board.send("p1", udp("10.0.0.1", "10.0.0.2", 80, 2))
    assert board.switch.ofproto.misses == misses


def test_idle_megaflows_leave_most_of_a_small_flow_limit_free(board):
    board.transact(Update(db.OpenvSwitch, EVERY, {"other_config": {"flow-limit": "100"}}))
    board.add("udp actions=move:udp_src->reg0[0..15],3")
    for port in range(60):
        board.send("p1", udp("10.0.0.1", "10.0.0.2", port, 2))
    wait(board, 12)
    assert origins(board) == {"p1": 25}


def test_megaflow_with_a_learn_action_is_not_kept(board):
    board.add("actions=learn(table=1,idle_timeout=30,eth_dst=eth_src,output:in_port),2")
    board.send("p1", FRAME)
    wait(board, 12)
    assert not origins(board)


def test_idle_megaflow_ends_with_the_ethernet_address_that_it_has_learned(board):
    board.add("actions=normal")
    for _ in range(2):
        board.send("p1", FRAME)
        wait(board, 1)
    wait(board, 12)
    assert origins(board)
    wait(board, 300)
    assert not origins(board)


@pytest.mark.parametrize("away_s", [1, 12])
def test_address_that_returns_to_its_former_port_misses_and_is_learned_at_once(board, away_s):
    board.add("actions=normal")
    board.send("p3", frame(OUTSIDE))
    for port in ("p1", "p1", "p2"):
        board.send(port, frame(GUEST, OUTSIDE))
        wait(board, 2)
    wait(board, away_s)
    assert "p1" not in origins(board)
    assert "p2" in origins(board)
    board.send("p1", frame(GUEST, OUTSIDE))
    assert board.send("p3", frame(OUTSIDE, GUEST)) == [("p1", frame(OUTSIDE, GUEST))]


def test_megaflow_whose_address_was_flushed_before_it_became_idle_is_not_kept(board):
    board.add("actions=normal")
    board.send("p1", frame(GUEST))
    wait(board, 2)
    ask(board, "fdb/flush", "br0")
    wait(board, 2)
    wait(board, 12)
    assert not origins(board)


def test_megaflow_of_a_gratuitous_arp_is_not_kept_on_a_bridge_with_a_bond():
    """The next announcement must lock the address before the physical switch reflects it."""
    board = bonded(bond_mode="balance-slb")
    board.switch.userspace.keeps_idle_megaflows = True
    address = bytes([10, 0, 0, 1])
    request = bytes.fromhex("0001 0800 06 04 0001") + OUTSIDE.to_bytes(6) + address + bytes(6) + address
    board.send("p2", ethernet(OUTSIDE, BROADCAST, 0x806, request))
    for _ in range(8):
        wait(board, 2)
    assert "p2" not in origins(board)
    assert "p1" in origins(board)
