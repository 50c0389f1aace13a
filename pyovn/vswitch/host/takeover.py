"""Decides how long the datapath flows of a previous process stay.

Inherited flows keep forwarding packets while the bridges wait for their controllers. But they are not revalidated, so
they must be deleted as soon as the OpenFlow tables are filled again. `flow-restore-wait` signals that moment. Without
it, the wait ends when the first bridge gets a flow in table 0, since some bridges may never get any. Standalone bridges
do not count. Then replacement megaflows are translated (`vswitch/datapath/inheritance.py`) for a limited time, during
which barriers wait.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from pyovn.core.budget import Steps
from pyovn.vswitch.datapath.inheritance import InheritedFlow, inherit
from pyovn.vswitch.model.bridge import has_rules
from pyovn.vswitch.model.ofproto import Ofproto

MAX_WAIT_S = 15.0
MAX_RENEWAL_S = 2.0
"""The time limit for translating replacement megaflows."""


class Takeover:
    """Tracks a new process's wait for OpenFlow flows, and the replacement of the inherited flows afterwards."""

    def __init__(self, ofproto: Ofproto, now: float, flows: Callable[[], Iterable[InheritedFlow]] | None) -> None:
        """`flows` reads the inherited flows; None if there are none."""
        self._ofproto = ofproto
        self._until = now + MAX_WAIT_S
        self._flows = flows
        self._now = now
        self._steps: Steps | None = None
        self._renews_until = now
        ofproto.is_taking_over = self.is_renewing
        self._is_configured = False

    def configured(self) -> None:
        """Record that the bridges and their ports exist."""
        self._is_configured = True

    def is_renewing(self) -> bool:
        """Whether the wait for OpenFlow flows is over, but the previous process's datapath flows have not been deleted
        yet.
        """
        return self._flows is not None and (self._steps is not None or self._has_waited(self._now))

    def turn(self, now: float) -> bool:
        """Translate some replacement megaflows if the wait is over.

        Returns True once, when the inherited flows must be deleted.
        """
        self._now = now
        if self._flows is None or not self.is_renewing():
            return False
        if self._steps is None:
            self._steps = inherit(self._ofproto, self._flows(), now)
            self._renews_until = now + MAX_RENEWAL_S
        if now < self._renews_until and not self._ofproto.budget.run(self._steps):
            return False
        self.close()
        return True

    def close(self) -> None:
        """End the takeover, so that OpenFlow barriers are no longer delayed."""
        self._flows = self._steps = None

    def _has_waited(self, now: float) -> bool:
        if self._ofproto.has_awaited_flows:
            return not self._ofproto.awaits_flows
        filled = [
            bridge.is_alone or has_rules(bridge)
            for bridge in self._ofproto.bridges.values()
            if not bridge.has_default_flow
        ]
        return now >= self._until or any(filled) or (self._is_configured and not filled)
