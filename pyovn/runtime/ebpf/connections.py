"""The daemon's view of the kernel's connections. It reads their memory, and runs a program to end them."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence

from pyovn.ebpf.language import offsetof
from pyovn.kernel_datapath import connections, programs
from pyovn.kernel_datapath.connections import BUSY, SECOND, STAGE, Policy
from pyovn.kernel_datapath.key import Tuple
from pyovn.kernel_datapath.programs import ALL_ZONES, SWEPT_AT_ONCE, Sweep
from pyovn.kernel_datapath.settings import Settings
from pyovn.kernel_datapath.stages import TIMEOUTS_S, Stage
from pyovn.openflow.message import CtFlush
from pyovn.runtime.linux import bpf
from pyovn.runtime.linux.bpf_loader import Maps
from pyovn.vswitch.conntrack.key import Key
from pyovn.vswitch.conntrack.selection import matches
from pyovn.vswitch.datapath.interface import Connection, ZoneLimit

_TCP_STATES = {
    Stage.TCP_SYN_SENT: "SYN_SENT", Stage.TCP_SYN_RECV: "SYN_RECV", Stage.TCP_ESTABLISHED: "ESTABLISHED", Stage.TCP_UNACK: "ESTABLISHED",
    Stage.TCP_FIN_WAIT: "FIN_WAIT_1", Stage.TCP_CLOSE_WAIT: "CLOSE_WAIT", Stage.TCP_LAST_ACK: "LAST_ACK", Stage.TCP_TIME_WAIT: "TIME_WAIT",
    Stage.TCP_CLOSE: "CLOSING",
}  # fmt: skip
SWEEPS = 8
"""The whole table is swept in so many portions."""


class KernelConnections:
    """See `Connections`."""

    def __init__(self, maps: Maps, settings: Settings, sweep: int) -> None:
        """`sweep` is the descriptor of that program."""
        self._slots, self._zones = maps.array(connections.CONNECTIONS), maps.array(connections.ZONES)
        self._policies, self._request = maps.array(connections.POLICIES), maps.array(programs.SWEEP)
        self._settings, self._sweep, self._portion = settings, sweep, 0
        self._policies[0] = _policy({})

    def _present(self, zone: int | None, now: float) -> Iterator[tuple[int, Connection]]:
        if zone is not None and not self._zones[zone].count.value:
            return
        exists = self._slots.memory[offsetof(connections.Connection, "exists") :: self._slots.stride]
        slot = -1
        while (slot := exists.find(1, slot + 1)) >= 0:
            stored = connections.Connection.from_buffer_copy(self._slots[slot])
            state = stored.state.value
            if now * SECOND < state < BUSY and zone in (None, stored.tuples[0].zone):
                states = (_TCP_STATES[Stage(state & STAGE)],) * 3 if state & STAGE in _TCP_STATES else ()
                ends = _key(stored.tuples[0]), _key(stored.tuples[1])
                yield slot, Connection(*ends, stored.mark, int.from_bytes(bytes(stored.label)), state / SECOND - now, states)

    def dump(self, zone: int | None, now: float) -> list[Connection]:
        """See `Connections`."""
        return [connection for _, connection in self._present(zone, now)]

    def flush(self, request: CtFlush) -> None:
        """See `Connections`."""
        if request != CtFlush(zone=request.zone):
            for slot, (original, reply, mark, label, *_) in self._present(request.zone, time.monotonic()):
                if matches(request, original, reply, mark, label):
                    self._end(range(slot, slot + 1), original.zone, BUSY - 1)
        elif request.zone is None or self._zones[request.zone].count.value:
            self._end(range(self._slots.length), ALL_ZONES if request.zone is None else request.zone, BUSY - 1)

    def sweep(self) -> None:
        """End the expired connections of the next portion, so that the zones' counts stay true."""
        size = self._slots.length // SWEEPS
        self._portion = (self._portion + 1) % SWEEPS
        self._end(range(self._portion * size, (self._portion + 1) * size), ALL_ZONES, time.monotonic_ns())

    def _end(self, slots: range, zone: int, until: int) -> None:
        for first in slots[::SWEPT_AT_ONCE]:
            self._request[0] = Sweep(first, slots[-1], zone, until)
            bpf.test_run(self._sweep, bytes(64))

    def limits(self, zones: Sequence[int]) -> tuple[int, list[ZoneLimit]]:
        """See `Connections`."""
        default = self._settings.default_zone_limit
        asked = {zone: self._zones[zone] for zone in zones or range(self._zones.length) if zones or self._zones[zone].limit}
        return default, [ZoneLimit(zone, each.limit - 1 if each.limit else default, each.count.value) for zone, each in asked.items()]

    def set_limit(self, zone: int | None, limit: int | None) -> None:
        """See `Connections`."""
        if zone is None:
            self._settings.default_zone_limit = limit or 0
        else:
            self._zones[zone].limit = 0 if limit is None else min(limit + 1, 0xFFFFFFFF)

    def set_timeouts(self, policies: Mapping[int, Mapping[str, int]]) -> None:
        """See `Connections`. Zones whose policies find no room have the default."""
        numbers = {bytes(_policy({})): 0}
        of_zones = {zone: numbers.setdefault(bytes(_policy(each)), len(numbers)) for zone, each in policies.items()}
        for policy, number in numbers.items():
            if number < self._policies.length:
                self._policies[number] = policy
        column = memoryview(self._zones.memory).cast("I")[offsetof(connections.Zone, "policy") // 4 :: self._zones.stride // 4]
        for zone in {*of_zones, *(zone for zone, number in enumerate(column) if number)}:
            number = of_zones.get(zone, 0)
            column[zone] = number if number < self._policies.length else 0


def _policy(timeouts: Mapping[str, int]) -> Policy:
    policy = Policy()
    for stage, default in TIMEOUTS_S.items():
        policy.seconds[stage] = timeouts.get(stage.name.lower()) or default
    return policy


def _key(ends: Tuple) -> Key:
    src, dst = int.from_bytes(bytes(ends.src)), int.from_bytes(bytes(ends.dst))
    return Key(ends.zone, ends.family, ends.protocol, src, dst, ends.sport, ends.dport)
