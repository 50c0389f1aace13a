"""Remembers the uplinks because of which a gateway yields, until they have proved stable."""

from __future__ import annotations

from pyovn.controller.binding.ha import is_yielding
from pyovn.controller.gateway.settings import next_hops
from pyovn.controller.gateway.status import Health, Uplink
from pyovn.controller.gateway.succession import GAINS
from pyovn.controller.host.settings import is_on
from pyovn.core.machine import NEVER
from pyovn.query import Engine
from pyovn.schemas.vswitch_settings import HostIds

STABLE_S = 30.0
"""A gateway returns when its uplinks have been up for this long. A port of a physical switch may need that time to
start forwarding.
"""


class Causes:
    def __init__(self, db: Engine) -> None:
        self._db = db
        self.stable_at: dict[Uplink, float] = {}
        """The uplinks, each with the time at which it will have been stable."""
        self._unknown_until = 0.0

    def inherit(self, now: float) -> None:
        """The previous process has yielded, and any watched uplink may have been its cause."""
        self._unknown_until = now + STABLE_S

    def follow(self, watched: dict[Uplink, Health], now: float) -> None:
        """Note the uplinks that are worth yielding for, and forget those that are stable again."""
        earlier = self.stable_at
        if not is_yielding(self._db):
            earlier = {}
            self._unknown_until = 0.0
        self.stable_at = dict.fromkeys(self._db.items(GAINS), NEVER)
        for uplink, stable_at in earlier.items():
            if uplink not in watched:
                continue
            if watched[uplink] is not Health.UP:
                self.stable_at[uplink] = NEVER
            elif now < stable_at:
                self.stable_at[uplink] = min(stable_at, now + STABLE_S)

    def exist(self, now: float) -> bool:
        watches_uplinks = is_on(self._db, HostIds.ovn_uplink_failover) or bool(next_hops(self._db))
        return bool(self.stable_at) or (watches_uplinks and now < self._unknown_until)
