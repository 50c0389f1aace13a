"""Reports progress: which interfaces have their flows installed (`ovn-installed`), and the latest `nb_cfg` that
ovs-vswitchd has applied.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from msgspec import Struct, field

from pyovn.controller.binding.ports import Claim
from pyovn.controller.facts import SWITCH, Fact, Ready, SwitchAway
from pyovn.controller.ofctrl.installed import OpenFlowSession
from pyovn.core.machine import NEVER
from pyovn.query import Engine

PATIENCE_S = 2.0
"""After this many seconds without a connection, ovs-vswitchd is assumed to have stopped. It equals the BFD detection
time of other hosts.
"""


class Progress(Struct, eq=False):
    """Tracks the flow updates that ovs-vswitchd has yet to confirm.

    `wall_ms` returns the time for the reported time stamps.
    """

    db: Engine
    switch: OpenFlowSession
    wall_ms: Callable[[], int]
    delay_s: float = 0.0
    """Seconds to wait before reporting `nb_cfg`; set by `debug/delay-nb-cfg-report`."""
    applied_cfg: int = -1
    """The latest `nb_cfg` that ovs-vswitchd has applied."""
    at_ms: int = 0
    """The time at which ovs-vswitchd applied `applied_cfg`. Both databases get this same time stamp."""
    _gone_since: float = NEVER
    """The time at which the connection to ovs-vswitchd was lost; NEVER while connected."""
    _nb_cfg: int = 0
    _update: int = 0
    _since: float = 0.0
    """`_nb_cfg` is the value in progress, `_update` the flow update that completes it, and `_since` the time when that
    update was queued.
    """
    _claimed: dict[Claim, None] = field(default_factory=dict)
    """Newly claimed interfaces whose flows have not been queued for ovs-vswitchd yet."""
    _updates: dict[Claim, int] = field(default_factory=dict)
    """Maps each interface whose flows are being sent to the number of the update that contains them."""

    def watch(self, now: float) -> None:
        """Record whether ovs-vswitchd is connected and which interfaces have confirmed flows, so that this tick's
        transactions can report them.
        """
        if self.switch.connected:
            self._note_ready()
        self._gone_since = NEVER if self.switch.channel.connected else min(self._gone_since, now)
        known = self.db.get(SwitchAway, SWITCH)
        away = SwitchAway(self._gone_since) if now >= self._gone_since + PATIENCE_S else None
        if known != away:
            self.db.feed([Fact(SwitchAway, SWITCH, known, away)])

    def follow(self, claimed: Iterable[Claim], released: Iterable[Claim], is_current: Callable[[str], bool]) -> None:
        """Start tracking the `claimed` interfaces and stop tracking the `released` ones.

        The latest flow update includes an interface's flows only if `is_current` is true for the interface's datapath.
        """
        self._claimed |= dict.fromkeys(claimed)
        for claim in [claim for claim in self._claimed if is_current(claim.port[0])]:
            self._updates[claim] = self.switch.mark()
            del self._claimed[claim]
        for claim in released:
            self._updates.pop(claim, None)
            self._claimed.pop(claim, None)
            ready = self.db.get(Ready, claim.interface)
            self.db.feed([Fact(Ready, claim.interface, ready, None)] if ready else [])

    def confirm(self, nb_cfg: int | None, now: float) -> None:
        """Advance `applied_cfg` once ovs-vswitchd has confirmed the flows for `nb_cfg`.

        `nb_cfg` is None while southbound rows are missing.
        """
        self._note_ready()
        if nb_cfg is None:
            return
        if nb_cfg != self._nb_cfg or self._update > self.switch.mark():
            self._nb_cfg, self._update, self._since = nb_cfg, self.switch.mark(), now
        if (
            self.applied_cfg != self._nb_cfg
            and self._since + self.delay_s <= now
            and self._update <= self.switch.confirmed
        ):
            self.applied_cfg, self.at_ms = self._nb_cfg, self.wall_ms()

    def _note_ready(self) -> None:
        for claim in [claim for claim, update in self._updates.items() if update <= self.switch.confirmed]:
            del self._updates[claim]
            self.db.feed([Fact(Ready, claim.interface, None, Ready(self.wall_ms(), claim.port))])

    def due(self, now: float) -> float:
        """The next time at which a delayed `nb_cfg` may be reported, or at which ovs-vswitchd has been disconnected for
        `PATIENCE_S`.
        """
        report_at = self._since + self.delay_s if self.applied_cfg != self._nb_cfg else NEVER
        return min((at for at in (report_at, self._gone_since + PATIENCE_S) if at > now), default=NEVER)
