"""Brings the copies up to the moment before a planned move.

A packet that reaches the new gateway before its connection can draw a reset, and a handover may come too late for that.
So a gateway that is about to yield or to return first copies all its connections, however young, and then asks its
peers to do the same. Their answers also show that its own copies have arrived. All keep that pace until the move.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from enum import Enum, auto

from pyovn.controller.copying.items import NO_ZONE, Item, Kind
from pyovn.controller.copying.originals import Originals

HURRY_S = 3.0
"""How long a gateway waits for answers."""
PACE_S = 10.0
"""How long it keeps the pace. That includes the wait, and the move itself, which takes seconds on a busy gateway."""


class _Step(Enum):
    NO_MOVE = auto()
    CATCHES_UP = auto()
    AWAITS_ANSWERS = auto()
    READY = auto()


class Hurry:
    def __init__(self, originals: Originals, send: Callable[[str, Item], None]) -> None:
        self._originals = originals
        self._send = send
        self._step = _Step.NO_MOVE
        self._awaited: set[str] = set()
        self._new_askers: set[str] = set()
        self._askers: set[str] = set()
        """The peers that get their answer when this gateway has caught up."""
        self._waits_until = 0.0
        self._hurries_until = 0.0

    @property
    def is_ready(self) -> bool:
        return self._step is _Step.READY

    def receive(self, peer: str, item: Item) -> None:
        if item.kind is Kind.HURRY:
            self._new_askers.add(peer)
        else:
            self._awaited.discard(peer)

    def follow(self, peers: Collection[str], now: float, *, is_moving: bool) -> None:
        """Take the next step. The table must not be busy."""
        originals = self._originals
        if originals.has_caught_up:
            for peer in sorted(self._askers):
                self._send(peer, Item(Kind.CAUGHT_UP, NO_ZONE))
            self._askers.clear()
            if self._step is _Step.CATCHES_UP:
                self._step = _Step.AWAITS_ANSWERS
                self._awaited = set(peers)
                for peer in peers:
                    self._send(peer, Item(Kind.HURRY, NO_ZONE))

        is_answered = self._step is _Step.AWAITS_ANSWERS and not self._awaited
        begins = is_moving and self._step is _Step.NO_MOVE
        if not is_moving:
            self._step = _Step.NO_MOVE
        elif begins:
            self._step = _Step.CATCHES_UP
            self._waits_until = now + HURRY_S
        elif is_answered or now >= self._waits_until:
            self._step = _Step.READY

        if begins or self._new_askers:
            self._hurries_until = now + PACE_S
            self._askers |= self._new_askers
            self._new_askers.clear()
            originals.catch_up()
        originals.hurries = now < self._hurries_until
