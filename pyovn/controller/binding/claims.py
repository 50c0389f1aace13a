"""Limits how often this host takes a port from another host, and reports ports that two hosts keep taking from each
other.
"""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.controller.binding.duties import duty_of
from pyovn.controller.binding.ha import has_yielded, is_alive
from pyovn.controller.binding.leader import hands_over
from pyovn.controller.binding.ports import Binding
from pyovn.controller.facts import Contested, Fact
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.host.settings import is_in_use
from pyovn.controller.ofctrl.installed import OpenFlowSession
from pyovn.core.machine import NEVER
from pyovn.logical.hosts import GATEWAY_TYPES
from pyovn.query import Engine
from pyovn.schemas import sb

PAUSE_S = 2.0
"""Minimum seconds between claims of a port that another chassis holds."""
MEMORY_S = 10.0
"""If another host takes a port back within this many seconds of a claim, the port is reported as contested."""


class Claims:
    """Decides which claims may be written now."""

    def __init__(self, db: Engine, switch: OpenFlowSession) -> None:
        self._db = db
        self._switch = switch
        self._at: dict[str, float] = {}
        """The time of this host's latest claim of each port."""
        self._waiting_since: dict[str, float] = {}
        """The gateway ports that this host will take from another chassis once ovs-vswitchd has answered."""
        self._deferred_since: dict[str, float] = {}
        """The gateway ports that this host would take from a gateway that seems to yield."""

    def allowed(self, bindings: Iterable[Binding], now: float) -> list[Binding]:
        """The bindings that may be written now. Their claims are recorded."""
        self._forget(now)
        waited_since = self._waiting_since
        self._waiting_since = {}
        deferred_since = self._deferred_since
        self._deferred_since = {}
        allowed = []
        for binding in bindings:
            last = self._at.get(binding.port, -MEMORY_S)
            if binding.taken and now < last + PAUSE_S:
                continue
            if binding.taken and self._is_held_by_yielding_gateway(binding.port):
                since = self._deferred_since[binding.port] = deferred_since.get(binding.port, now)
                if now < since + PAUSE_S:
                    continue
            if binding.taken and self._awaits_switch(binding.port, waited_since.get(binding.port, now), now):
                continue
            if binding.taken and now < last + MEMORY_S:
                self._report(binding.port)
            if binding.chassis is not None:
                self._at[binding.port] = now
            allowed.append(binding)
        return allowed

    def _is_gateway_port(self, port: str) -> bool:
        row = self._db.get(sb.PortBinding, port)
        return row is not None and row.type in GATEWAY_TYPES

    def _is_held_by_yielding_gateway(self, port: str) -> bool:
        """Whether the holder of a gateway port is alive, and says that it yields the port.

        It will release the port by itself, or else it has just returned: its claim can arrive before that news.
        """
        db = self._db
        row = db.get(sb.PortBinding, port)
        if row is None or row.type not in GATEWAY_TYPES or row.chassis is None or not is_alive(db, row.chassis):
            return False
        duty = duty_of(db, port)
        if duty is not None and hands_over(db, row.chassis, chassis_ref(db) or "", duty.networks):
            return True
        return has_yielded(db, row.chassis)

    def _awaits_switch(self, port: str, since: float, now: float) -> bool:
        """Whether taking a gateway port must wait for a sign of life from ovs-vswitchd.

        A switch that is stopped still shows its BFD sessions as up, so its host would keep taking the port back from
        its successor.
        """
        if not self._is_gateway_port(port) or self._switch.responded_at >= since:
            return False
        self._waiting_since[port] = since
        self._switch.probe(now)
        return True

    def _forget(self, now: float) -> None:
        """Discard old claims, and stop reporting their ports as contested."""
        expired = {port for port, at in self._at.items() if at + MEMORY_S <= now}
        if self._at and is_in_use(self._db):
            # Gateways that yield move a port back and forth without a dispute, so only the pause counts.
            past_pause = [port for port, at in self._at.items() if at + PAUSE_S <= now]
            expired.update(filter(self._is_gateway_port, past_pause))
        for port in expired:
            del self._at[port]
            known = self._db.get(Contested, port)
            self._db.feed([Fact(Contested, port, known, None)] if known else [])

    def due(self, now: float) -> float:
        """The next time at which a port may be claimed again, or at which a recorded claim expires."""
        times = [at + wait_s for at in self._at.values() for wait_s in (PAUSE_S, MEMORY_S)]
        times += (since + PAUSE_S for since in self._deferred_since.values())
        return min((at for at in times if at > now), default=NEVER)

    def _report(self, port: str) -> None:
        row = self._db.get(sb.PortBinding, port)
        known = self._db.get(Contested, port)
        holder = self._db.get(sb.Chassis, row.chassis) if row and row.chassis else None
        if row and holder and not known:
            self._db.feed([Fact(Contested, port, None, Contested(row.logical_port, holder.name))])
