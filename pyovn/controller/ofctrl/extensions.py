"""Finds out which of the newer OpenFlow extensions the switch has.

No message lists them. So the switch gets a request that uses the extension but changes nothing, and then a barrier. If
the barrier is answered without an error before it, the switch has the extension.
"""

from __future__ import annotations

from collections.abc import Callable

from pyovn.controller.facts import SwitchFeatures
from pyovn.controller.rule import bits
from pyovn.logical.features import FLUSH_LABELS, SAMPLE_REGISTERS
from pyovn.openflow.action import Sample
from pyovn.openflow.message import BarrierRequest, CtFlush, CtTuple, FlowCommand, FlowMod, Message

_NO_COOKIE = 1 << 63
"""No flow has this bit, because the cookies of ovn-controller have 32 bits."""
_ICMP = 1
_UNASSIGNED_ICMP_TYPE = 2

TRIALS: dict[str, Message] = {
    # Open vSwitch 3.4
    SAMPLE_REGISTERS: FlowMod(
        actions=(Sample(1, 0, obs_point_id=bits("reg0", 0, 32)),),
        command=FlowCommand.MODIFY_STRICT,
        cookie=_NO_COOKIE,
        cookie_mask=_NO_COOKIE,
    ),
    # Open vSwitch 3.3
    FLUSH_LABELS: CtFlush(protocol=_ICMP, original=CtTuple(icmp_type=_UNASSIGNED_ICMP_TYPE), labels=(1, 1)),
}
"""The request for each chassis feature that depends on the switch. The newest is first, and a switch that has one also
has the older ones. That saves most switches the flush, for which they would read all their connections.
"""


class ExtensionTrial:
    """Sends the `TRIALS` one after another in one session, until the switch accepts one."""

    def __init__(self, send: Callable[[Message], int]) -> None:
        self.result: SwitchFeatures | None = None
        self._send = send
        self._candidates = list(TRIALS)
        self._try_next()

    def _try_next(self) -> None:
        self._is_refused = False
        self._request = self._send(TRIALS[self._candidates[0]])
        self._barrier = self._send(BarrierRequest())

    def awaits(self, xid: int) -> bool:
        return self.result is None and xid in (self._request, self._barrier)

    def receive(self, xid: int) -> None:
        """Take the error for the request, or the reply to the barrier."""
        if xid == self._request:
            self._is_refused = True
            return
        if self._is_refused:
            del self._candidates[0]
        if self._is_refused and self._candidates:
            self._try_next()
        else:
            self.result = SwitchFeatures(frozenset(self._candidates))
