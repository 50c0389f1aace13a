"""Decides how long the datapath flows of a previous process stay.

Inherited flows keep forwarding packets while the bridges wait for their controllers. But they are not revalidated, so
they must be deleted as soon as the OpenFlow tables are filled again. `flow-restore-wait` signals that moment. Without
it, the wait ends when the first bridge gets a flow in table 0, since some bridges may never get any. Standalone bridges
do not count. Then replacement megaflows are translated (`vswitch/datapath/inheritance.py`) for a limited time. At
last the inherited flows are deleted, with those that Open vSwitch has offloaded to tc. Barriers wait for both steps.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from pyovn.core.budget import Steps
from pyovn.core.failure import LeftOut
from pyovn.vswitch.datapath.inheritance import InheritedFlow, inherit
from pyovn.vswitch.host.provider import ProviderContext
from pyovn.vswitch.model.bridge import has_rules

MAX_WAIT_S = 15.0
MAX_RENEWAL_S = 2.0
"""The time limit for translating replacement megaflows."""


class Takeover:
    """Tracks a new process's wait for OpenFlow flows, and the replacement of the inherited flows afterwards."""

    def __init__(
        self,
        context: ProviderContext,
        flows: Callable[[], Iterable[InheritedFlow]] | None,
        delete: Callable[[], Steps],
    ) -> None:
        """`flows` reads the inherited flows, and is None if there are none. `delete` puts them out of use."""
        self._ofproto = context.switch.ofproto
        self._old_filters = context.old_filters
        self._now = context.loop.now()
        self._until = self._now + MAX_WAIT_S
        self._steps = None if flows is None else self._replace(flows, delete)
        self._has_begun = False
        self._ofproto.is_taking_over = self._delays_barriers
        self._ofproto.has_inherited_flows = self._has_inherited_flows
        self._is_configured = False

    def configured(self) -> None:
        """Record that the bridges and their ports exist."""
        self._is_configured = True

    def is_renewing(self) -> bool:
        """Whether the wait for OpenFlow flows is over, but the previous process's datapath flows have not been deleted
        yet.
        """
        return self._steps is not None and self._has_waited()

    def _has_inherited_flows(self) -> bool:
        return self._steps is not None

    def _delays_barriers(self) -> bool:
        return self.is_renewing() or (bool(self._old_filters.with_flows) and self._has_waited())

    def turn(self, now: float) -> None:
        """Replace some inherited flows, if the wait is over."""
        self._now = now
        if not self._delays_barriers():
            return
        self._has_begun = True
        if self._steps is None or self._ofproto.budget.run(self._steps):
            self._steps = None
            self._old_filters.remove_flows()

    def _replace(self, flows: Callable[[], Iterable[InheritedFlow]], delete: Callable[[], Steps]) -> Steps:
        until = self._now + MAX_RENEWAL_S
        with LeftOut(lambda: "the replacement of the previous process's datapath flows"):
            for step in inherit(self._ofproto, flows(), self._now):
                yield step
                if self._now >= until:
                    break
        yield from delete()

    def close(self) -> None:
        """End the takeover."""
        self._steps = None

    def _has_waited(self) -> bool:
        if self._has_begun:
            return True
        if self._ofproto.has_awaited_flows:
            return not self._ofproto.awaits_flows
        filled = [
            bridge.is_alone or has_rules(bridge)
            for bridge in self._ofproto.bridges.values()
            if not bridge.has_default_flow
        ]
        return self._now >= self._until or any(filled) or (self._is_configured and not filled)
