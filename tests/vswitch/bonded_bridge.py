"""A bridge with a bond, and frames for it."""

from __future__ import annotations

from pyovn.ovsdb.operation import EVERY, Insert, Mutate, Mutation, Named
from pyovn.schemas import vswitch as db
from pyovn.vswitch.commands.contents import COMMANDS
from tests.vswitch.board import Board, ethernet, make_board, parse_rule

BROADCAST = 0xFFFFFFFFFFFF
GUEST = 0x020000000011
OUTSIDE = 0x02000000F022
MEMBERS = ("m1", "m2", "m3")


def bonded(**columns: object) -> Board:
    """br0 with p1, p2 and a bond of three members."""
    board = make_board("p1", "p2")
    made = [Insert(db.Interface, {"name": name, "type": "dummy"}, name) for name in MEMBERS]
    port = Insert(db.Port, {"name": "bond0", "interfaces": tuple(map(Named, MEMBERS)), **columns}, "bond0")
    board.transact(*made, port, Mutate(db.Bridge, EVERY, [Mutation("ports", "insert", (Named("bond0"),))]))
    assert board.ask(parse_rule("actions=NORMAL")) == []
    board.send("p1", frame(GUEST))
    return board


def frame(src: int, dst: int = BROADCAST, payload: bytes = bytes(46)) -> bytes:
    return ethernet(src, dst, 0x88B5, payload)


def ask(board: Board, command: str, *words: str) -> str:
    (found,) = (each for each in COMMANDS if each.name == command)
    return found.answer(board.switch, list(words), board.now)
