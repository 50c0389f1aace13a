"""Finds out which of the newer OpenFlow extensions the switch has. No message lists them.

Every release refuses an action that it does not know, so a request that changes nothing can try one. That does not work
for the filters of a flush: Open vSwitch 3.1.0 skips those that it does not know, and flushes all the more. There, only
the switch's version counts.
"""

from __future__ import annotations

from collections.abc import Callable

from pyovn.catalogue.releases import FILTERED_FLUSH, is_older_version, release_of
from pyovn.controller.facts import SwitchFeatures
from pyovn.controller.rule import bits
from pyovn.logical.features import FLUSH_LABELS, SAMPLE_REGISTERS
from pyovn.openflow.action import Sample
from pyovn.openflow.large_groups import MANUFACTURER
from pyovn.openflow.message import BarrierRequest, CtFlush, DescReply, DescRequest, FlowCommand, FlowMod, Message

_NO_COOKIE = 1 << 63
"""No flow has this bit, because the cookies of ovn-controller have 32 bits."""

SAMPLE_TRIAL = FlowMod(
    actions=(Sample(1, 0, obs_point_id=bits("reg0", 0, 32)),),
    command=FlowCommand.MODIFY_STRICT,
    cookie=_NO_COOKIE,
    cookie_mask=_NO_COOKIE,
)
"""Open vSwitch 3.4 accepts this, and it has all older extensions."""


class ExtensionTrial:
    """Asks the switch at the start of a session. The `result` is there before the answer to any later request."""

    def __init__(self, send: Callable[[Message], int]) -> None:
        self.result: SwitchFeatures | None = None
        self.is_pyovn = False
        self._supported = {SAMPLE_REGISTERS, FLUSH_LABELS}
        self._version = ""
        self._trial = send(SAMPLE_TRIAL)
        self._description = send(DescRequest())
        self._barrier = send(BarrierRequest())

    def awaits(self, xid: int) -> bool:
        return self.result is None and xid in (self._trial, self._description, self._barrier)

    def receive(self, xid: int, message: Message) -> None:
        """Take the error for the trial, the switch's description, or the reply to the barrier."""
        if xid == self._trial:
            self._supported.clear()
        elif isinstance(message, DescReply):
            self._version = message.software
            self.is_pyovn = message.manufacturer == MANUFACTURER
        elif xid == self._barrier:
            if release_of(self._version) and not is_older_version(self._version, FILTERED_FLUSH):
                self._supported.add(FLUSH_LABELS)
            self.result = SwitchFeatures(frozenset(self._supported))


def obeys(features: SwitchFeatures | None, flush: CtFlush) -> bool:
    """Whether the switch is known to apply all filters of a flush."""
    needs_extension = flush.mark is not None or flush.labels is not None
    return not needs_extension or (features is not None and FLUSH_LABELS in features.supported)
