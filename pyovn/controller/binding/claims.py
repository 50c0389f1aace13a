"""Limits how often this host takes a port from another host, and reports ports that two hosts keep taking from each other."""

from __future__ import annotations

from pyovn.controller.binding.ports import Binding
from pyovn.controller.facts import Contested, Fact
from pyovn.core.machine import NEVER
from pyovn.query import Engine
from pyovn.schemas import sb

PAUSE_S = 2.0
"""Minimum seconds between claims of a port that another chassis holds."""
MEMORY_S = 10.0
"""If another host takes a port back within this many seconds of a claim, the port is reported as contested."""


class Claims:
    """The time of this host's latest claim of each port."""

    def __init__(self, db: Engine) -> None:
        self._db = db
        self._at: dict[str, float] = {}

    def allow(self, binding: Binding, now: float) -> bool:
        """Whether the port may be claimed now; records the claim."""
        last = self._at.get(binding.port, -MEMORY_S)
        if binding.taken and now < last + PAUSE_S:
            return False
        if binding.taken and now < last + MEMORY_S:
            self._report(binding.port)
        if binding.chassis is not None:
            self._at[binding.port] = now
        return True

    def forget(self, now: float) -> None:
        """Discard claims older than `MEMORY_S`, and stop reporting their ports as contested."""
        for port in [port for port, at in self._at.items() if at + MEMORY_S <= now]:
            del self._at[port]
            known = self._db.get(Contested, port)
            self._db.feed([Fact(Contested, port, known, None)] if known else [])

    def due(self, now: float) -> float:
        """The next time at which a port may be claimed again, or at which a recorded claim expires."""
        return min((at + wait_s for at in self._at.values() for wait_s in (PAUSE_S, MEMORY_S) if at + wait_s > now), default=NEVER)

    def _report(self, port: str) -> None:
        row, known = self._db.get(sb.PortBinding, port), self._db.get(Contested, port)
        holder = self._db.get(sb.Chassis, row.chassis) if row and row.chassis else None
        if row and holder and not known:
            self._db.feed([Fact(Contested, port, None, Contested(row.logical_port, holder.name))])
