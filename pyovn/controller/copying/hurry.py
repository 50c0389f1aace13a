"""Brings the copies up to the moment before a move, so that few connections have to wait for the handover.

A gateway that is about to yield or to return begins a *round*. It copies all its connections, however young, and then
asks its peers to do the same. Their answers also show that its own copies are in their tables. The gateway that gets
the routers has stopped their resets by then (`resets.py`). All keep that pace until the move.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from enum import Enum, auto

from pyovn.controller.copying.items import NO_ZONE, Item, Kind
from pyovn.controller.copying.originals import Originals

HURRY_S = 3.0
"""How long a gateway waits for answers."""
REPEAT_S = 6.0
"""If the move has not come by this time, a new round begins."""
PACE_S = 10.0
"""How long a round keeps the pace. That includes the move itself, which takes seconds on a busy gateway."""


class Move(Enum):
    """The kind of move that is near."""

    YIELD = auto()
    RETURN = auto()
    FAILURE = auto()
    """An uplink seems to fail. That move does not wait for the round."""


class _Step(Enum):
    CATCHES_UP = auto()
    AWAITS_ANSWERS = auto()
    DONE = auto()


class Hurry:
    def __init__(
        self, originals: Originals, send: Callable[[str, Item], None], prepare_return: Callable[[float], None]
    ) -> None:
        self._originals = originals
        self._send = send
        self._prepare_return = prepare_return
        self._move: Move | None = None
        self._number = 0
        """The round's number, which the answers repeat."""
        self._step = _Step.DONE
        self._began_at = 0.0
        self._awaited: set[str] = set()
        self._askers: dict[str, int] = {}
        """The peers that get their answer when this gateway has caught up, with the numbers of their rounds."""
        self._must_catch_up = False
        self._hurries_until = 0.0

    @property
    def ready_for(self) -> Move | None:
        return self._move if self._step is _Step.DONE else None

    def receive(self, peer: str, item: Item) -> None:
        if item.kind is Kind.HURRY:
            self._askers[peer] = item.number
            self._must_catch_up = True
        elif item.number == self._number:
            self._awaited.discard(peer)

    def follow(self, move: Move | None, peers: Collection[str], now: float, *, is_prepared: bool) -> None:
        """Take the next step. The table must not be busy.

        `is_prepared` says that it has all copies that have come, and that the switch has the flows that stop resets.
        """
        if is_prepared and self._originals.has_caught_up and not self._must_catch_up:
            self._answer()
            self._ask(peers)
        is_answered = self._step is _Step.AWAITS_ANSWERS and not self._awaited
        if (is_answered and is_prepared) or now >= self._began_at + HURRY_S:
            self._step = _Step.DONE

        if move is not self._move or (move is not None and now >= self._began_at + REPEAT_S):
            self._begin(move, now)
        if self._must_catch_up:
            self._must_catch_up = False
            self._hurries_until = now + PACE_S
            self._originals.catch_up()
        self._originals.hurries = now < self._hurries_until

    def _begin(self, move: Move | None, now: float) -> None:
        self._move = move
        self._number += 1
        self._began_at = now
        if move is None:
            self._step = _Step.DONE
            return
        self._step = _Step.CATCHES_UP
        self._must_catch_up = True
        if move is Move.RETURN:
            self._prepare_return(now)

    def _answer(self) -> None:
        for peer, number in sorted(self._askers.items()):
            self._send(peer, Item(Kind.CAUGHT_UP, NO_ZONE, number=number))
        self._askers.clear()

    def _ask(self, peers: Collection[str]) -> None:
        if self._step is not _Step.CATCHES_UP:
            return
        self._step = _Step.AWAITS_ANSWERS
        self._awaited = set(peers)
        for peer in peers:
            if self._move is Move.YIELD:
                self._send(peer, Item(Kind.WILL_YIELD, NO_ZONE))
            self._send(peer, Item(Kind.HURRY, NO_ZONE, number=self._number))
