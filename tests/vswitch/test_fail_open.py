"""Tests of fail-open mode, in which a bridge forwards on its own because its controllers do not answer."""

from __future__ import annotations

from pyovn.openflow.channel import channel_pair
from pyovn.openflow.message import FlowStatsReply, FlowStatsRequest
from pyovn.ovsdb.operation import EVERY, Condition, Delete, Insert, Named, Update
from pyovn.schemas import vswitch as db
from tests.vswitch.board import Board, ethernet, make_board, parse_rule

FRAME = ethernet(2, 4, 0x88CC, bytes(46))
TARGET = "tcp:192.0.2.1:6653"
PROBE_MS = 2000


def controlled(fail_mode: str | None) -> Board:
    """A switch whose bridge has one flow, and a configured controller that has not connected."""
    board = make_board("p1", "p2", "p3", fail_mode=fail_mode)
    row = {"target": TARGET, "inactivity_probe": PROBE_MS}
    board.transact(
        Insert(db.Controller, row, "c"),
        Update(db.Bridge, [Condition("name", "==", "br0")], {"controller": (Named("c"),)}),
    )
    board.ask(parse_rule("in_port=1 actions=output:3"))
    return board


def later(board: Board, seconds: float) -> None:
    board.now += seconds
    board.settle()


def ports(board: Board) -> list[str]:
    """The ports through which a frame from p1 leaves."""
    return sorted(port for port, _ in board.send("p1", FRAME))


def test_standalone_bridge_forwards_after_three_failed_probes() -> None:
    board = controlled("standalone")
    later(board, 5.9)
    assert ports(board) == ["p3"]
    later(board, 0.1)
    assert ports(board) == ["p2", "p3"]
    assert board.ask(FlowStatsRequest()) == [FlowStatsReply()]
    ours, _ = channel_pair()
    board.switch.attach("br0", ours, service=False, target=TARGET)
    later(board, 0.0)
    assert ports(board) == []
    ours.close()
    later(board, 0.0)
    later(board, 5.0)
    assert ports(board) == []
    later(board, 1.0)
    assert ports(board) == ["p2", "p3"]
    board.transact(Update(db.Bridge, EVERY, {"fail_mode": "secure"}))
    assert ports(board) == []


def test_switch_schedules_a_wakeup_for_its_fail_open_deadline() -> None:
    board = controlled(None)
    assert board.switch.due() <= 6.0
    later(board, 6.0)
    assert ports(board) == ["p2", "p3"]


def test_secure_bridge_does_not_fail_open() -> None:
    board = controlled("secure")
    later(board, 3600.0)
    assert ports(board) == ["p3"]


def test_bridge_without_a_controller_forwards_normally() -> None:
    board = controlled("standalone")
    board.transact(Update(db.Bridge, EVERY, {"controller": ()}), Delete(db.Controller, EVERY))
    later(board, 60.0)
    assert ports(board) == ["p2", "p3"], "removing the controller must delete its flows"
    board.ask(parse_rule("priority=40000,actions=drop"))
    assert ports(board) == []


def test_changing_the_fail_mode_clears_the_flows_of_a_bridge_without_a_controller() -> None:
    board = make_board("p1", "p2", "p3", fail_mode=None)
    for mode, expected in (("standalone", ["p3"]), ("secure", []), (None, ["p2", "p3"])):
        board.ask(parse_rule("in_port=1 actions=output:3"))
        board.transact(Update(db.Bridge, EVERY, {"fail_mode": mode}))
        assert ports(board) == expected


def test_changing_the_fail_mode_keeps_the_flows_of_a_controller() -> None:
    board = controlled("standalone")
    board.transact(Update(db.Bridge, EVERY, {"fail_mode": "secure"}))
    assert ports(board) == ["p3"]
