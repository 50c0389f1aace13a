"""How long the datapath flows of a previous process stay.

They keep packets going while the bridges wait for their controllers. But nothing ties them to the tables, so they must go as soon as
these have flows again. Some bridges may never get any, so the wait ends when the first one does.
"""

from __future__ import annotations

from pyovn.vswitch.model.bridge import has_rules
from pyovn.vswitch.model.ofproto import Ofproto

MAX_WAIT_S = 15.0


class Takeover:
    """The wait of a new process for OpenFlow flows."""

    def __init__(self, ofproto: Ofproto, now: float) -> None:
        self._ofproto, self._until = ofproto, now + MAX_WAIT_S
        self._were_empty: set[str] | None = None

    def configured(self) -> None:
        """The bridges are there, with their ports."""
        self._were_empty = self._empty_bridges()

    def is_over(self, now: float) -> bool:
        """Whether the inherited flows have to go."""
        return now >= self._until or self._were_empty == set() or not self._empty_bridges() >= (self._were_empty or set())

    def _empty_bridges(self) -> set[str]:
        return {name for name, bridge in self._ofproto.bridges.items() if not has_rules(bridge)}
