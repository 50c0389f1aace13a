"""Follows which hosts this gateway reaches, so that it can compare that with another gateway.

Two gateways notice a host's failure or return up to a second apart. That must not look like a broken tunnel.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.controller.binding.ha import SESSIONS, START_S, PeerState, peer_state
from pyovn.controller.binding.leader import name_of
from pyovn.controller.facts import LastingOutage
from pyovn.query import Engine, each

LOSS_S = 1.5
"""By this time after a host has failed, all gateways have noticed it."""


def _connected(db: Engine, chassis: str) -> Iterator[str]:
    if peer_state(db, chassis) is not PeerState.DOWN:
        yield name_of(db, chassis)


_CONNECTED = each((SESSIONS, _connected))


class Reach:
    def __init__(self, db: Engine) -> None:
        self._db = db
        self._gained_at: dict[str, float] = {}
        self._lost_at: dict[str, float] = {}
        """The hosts whose sessions have changed lately, by name."""

    def follow(self, now: float) -> None:
        gained, lost = self._db.take(_CONNECTED)
        for name in lost:
            self._lost_at[name] = now
        for name in gained:
            self._gained_at[name] = now
            self._lost_at.pop(name, None)
        self._gained_at = {name: at for name, at in self._gained_at.items() if now < at + START_S}
        # From then on, a `LastingOutage` stands for the loss.
        self._lost_at = {name: at for name, at in self._lost_at.items() if now < at + START_S + LOSS_S}

    def unreached(self, now: float) -> list[str]:
        """The hosts that the other gateways would have lost by now too, or would have found."""
        lost = (name for name, at in self._lost_at.items() if now >= at + LOSS_S)
        return sorted({*lost, *self._db.every(LastingOutage)})

    @property
    def newly_reached(self) -> frozenset[str]:
        """The hosts that another gateway may not have found yet."""
        return frozenset(self._gained_at)
