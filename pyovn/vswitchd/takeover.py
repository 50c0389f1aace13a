"""How long the datapath flows of a previous process stay.

They keep packets going while the bridges wait for their controllers. But nothing ties them to the tables, so they must go as soon as
these have flows again. `flow-restore-wait` says when that is. Without it, the wait ends when the first bridge gets flows, since some
may never get any.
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
        if self._ofproto.has_awaited_flows:
            return not self._ofproto.awaits_flows
        return now >= self._until or self._were_empty == set() or not self._empty_bridges() >= (self._were_empty or set())

    def _empty_bridges(self) -> set[str]:
        return {name for name, bridge in self._ofproto.bridges.items() if not has_rules(bridge)}
