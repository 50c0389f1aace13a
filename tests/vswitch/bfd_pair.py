"""Two switches with BFD on a tunnel that can be cut."""

from __future__ import annotations

from dataclasses import dataclass, field

from pyovn.ovsdb.operation import Update, by_uuid
from pyovn.schemas import vswitch as db
from pyovn.vswitch.effects import Datagram, Effect, Udp
from tests.vswitch.board import Board, make_board

ENABLED = {"enable": "true", "check_tnl_key": "true"}
ADDRESSES = (0xC0000201, 0xC0000202)


def end(number: int, **bfd_column: str) -> Board:
    """One of the two switches, with BFD enabled on its tunnel to the other."""
    options = {"remote_ip": f"192.0.2.{2 - number}", "local_ip": f"192.0.2.{number + 1}", "key": "flow"}
    board = make_board(("g1", "geneve", options), "p1", "p2")
    configure(board, {**ENABLED, **bfd_column})
    return board


def configure(board: Board, column: dict[str, str], interface: str = "g1") -> None:
    """Write an interface's `bfd` column."""
    (uuid,) = (row.uuid for row in board.store.rows(db.Interface).values() if row.name == interface)
    board.transact(Update(db.Interface, by_uuid(uuid), {"bfd": column}))


@dataclass
class Pair:
    """Two switches that share a simulated clock. While `cut` is set, all datagrams between them are lost."""

    ends: tuple[Board, Board] = field(default_factory=lambda: (end(0), end(1)))
    now: float = 0.0
    cut: bool = False
    sent: list[Udp] = field(default_factory=list)

    def run(self, seconds: float) -> None:
        """Advance the clock, running both switches and delivering their datagrams."""
        until = self.now + seconds
        while True:
            busy = [self._carry(number) for number in (0, 1)]
            if any(busy):
                continue
            due = min(board.switch.due() for board in self.ends)
            if due > until:
                break
            self.now = max(self.now, due)
            for board in self.ends:
                board.now = self.now
                board.switch.tick(self.now)
        self.now = until

    def _carry(self, number: int) -> bool:
        board = self.ends[number]
        effects: list[Effect] = [*board.other_effects, *board.switch.take()]
        board.other_effects.clear()
        datagrams = [effect for effect in effects if isinstance(effect, Udp)]
        self.sent += datagrams
        for datagram in () if self.cut else datagrams:
            arrived = Datagram(ADDRESSES[number], datagram.remote, 4, datagram.port, datagram.payload)
            self.ends[1 - number].switch.receive(None, arrived, self.now)
        return bool(datagrams)

    def status(self, number: int) -> dict[str, str]:
        """The `bfd_status` of one switch's tunnel interface."""
        (row,) = (row for row in self.ends[number].store.rows(db.Interface).values() if row.name == "g1")
        return row.bfd_status
