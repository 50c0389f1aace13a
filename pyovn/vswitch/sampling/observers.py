"""The clients of `pyovn observe`, and the sampled packets that wait for them.

Meters in the datapath bound the cost. Each port has one meter for drops and one for new connections, so a flood hides
only events of its own kind and port. Behind a tunnel, each logical port has its own meters. Many senders may share a
port, such as a physical NIC or a router port, so drops first pass a meter for their source address. The port's meter
then allows a higher rate, but leaves half of the host's rate to the other ports.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from pyovn.openflow.message import Band, MeterFlag
from pyovn.vswitch.datapath.actions import Meter, Observed
from pyovn.vswitch.model import meters
from pyovn.vswitch.model.changes import Changes, invalidate
from pyovn.vswitch.model.meters import MeterState

PORT_RATE, SHARED_RATE, HOST_RATE = 50, 100, 200
"""The limits in samples per second: for one sender, for all source addresses on a port, and for the host."""
BURST_EVERY_S = 0.5
"""The refill interval of a sender's meter. It is refilled in bursts, because waking ovs-vswitchd costs several times as
much as a sample. The host's meter fills steadily, so that quiet ports find tokens between the bursts.
"""
MAX_OBSERVERS = 16
MAX_WAITING = 2000
MAX_METERS = 1000
"""The maximum number of meters. Beyond it, new senders share their port's meter."""
LEASE_S = 10.0
"""An observer that has not read its events for this long is removed."""
OBSERVED = ("", "observed")
"""The dependency key of megaflows that were translated while an observer was active."""


@dataclass(slots=True)
class Observer:
    """One client of `observe/read`."""

    expires: float
    left_out_before: int
    """The value of `Observers.left_out` at this observer's last read."""
    waiting: list[tuple[float, Observed, bytes]] = field(default_factory=list)
    overflow: int = 0


@dataclass(slots=True)
class Observers:
    """All clients of `pyovn observe` on this ovs-vswitchd, and their meters."""

    by_name: dict[str, Observer] = field(default_factory=dict)
    has_zone_limits: bool = False
    _meters: dict[tuple[object, ...], MeterState] = field(default_factory=dict)

    def limits(
        self, port: str, sender: tuple[int, ...] = (), source: int | None = None, *, is_drop: bool
    ) -> tuple[Meter, ...]:
        """The meter actions that keep samples within their rates.

        `sender` identifies a logical port behind a tunnel, and `source` is a part of the packet's source address.
        """
        own: tuple[object, ...] = (port, is_drop, sender, source)
        if own not in self._meters and len(self._meters) >= MAX_METERS:
            own = (port, is_drop, (), None)
            source = None
        shared = [] if source is None else [((port, is_drop, sender), SHARED_RATE, 0.0)]
        chain = [(own, PORT_RATE, BURST_EVERY_S), *shared, ((None, is_drop), HOST_RATE, 0.0)]
        for key, rate, step_s in chain:
            if key not in self._meters:
                self._meters[key] = meters.make(0, MeterFlag.PKTPS, (Band(rate),), 0.0)
                self._meters[key].step_s = step_s
        return tuple(Meter(self._meters[key]) for key, _, _ in chain)

    @property
    def left_out(self) -> int:
        """The number of samples that the meters have suppressed."""
        return sum(meter.buckets[0].packets for meter in self._meters.values())

    def receive_frame(self, observed: Observed, frame: bytes, now: float) -> None:
        """Queue a sampled frame for each observer."""
        for observer in self.by_name.values():
            if len(observer.waiting) < MAX_WAITING:
                observer.waiting.append((now, observed, frame))
            else:
                observer.overflow += 1

    def forget(self, name: str, changes: Changes[Any]) -> None:
        """Remove an observer. After the last observer, sampling is removed from the megaflows."""
        self.by_name.pop(name, None)
        if not self.by_name:
            self._meters.clear()
            invalidate(changes, OBSERVED)
