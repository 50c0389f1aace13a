"""The daemon's view of the kernel's connections. It reads their memory, and runs programs to add and end them."""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from mmap import mmap

from pyovn.ebpf.language import Atomic, offsetof, sizeof
from pyovn.kernel_datapath import connections, upkeep
from pyovn.kernel_datapath.connections import BUSY, SECOND, STAGE, Policy
from pyovn.kernel_datapath.index import NUMBER, scaled
from pyovn.kernel_datapath.key import Label, Tuple
from pyovn.kernel_datapath.nat import nat_bits
from pyovn.kernel_datapath.stages import timeouts_of
from pyovn.kernel_datapath.upkeep import ALL_ZONES, SLOTS_AT_ONCE, Request
from pyovn.openflow.message import CtFlush
from pyovn.runtime.linux import bpf
from pyovn.runtime.linux.bpf_loader import fence
from pyovn.vswitch.conntrack.entry import CtEntry
from pyovn.vswitch.conntrack.key import Key
from pyovn.vswitch.conntrack.selection import matches
from pyovn.vswitch.datapath.interface import Connection, ZoneLimit
from pyovn.vswitch.userspace.provider import describe
from pyovn.vswitchd.ebpf.actions import address
from pyovn.vswitchd.ebpf.kernel import Kernel

SLOT_SIZE = sizeof(connections.Connection)
_EXISTS_AT = offsetof(connections.Connection, "exists")


class KernelConnections:
    """See `Connections`."""

    def __init__(self, kernel: Kernel) -> None:
        maps = kernel.maps
        self._slots, self._zones = maps.array(connections.CONNECTIONS), maps.array(connections.ZONES)
        self._index = maps.array(connections.CONNECTION_INDEX)
        self._policies, self._request = maps.array(connections.POLICIES), maps.array(upkeep.REQUEST)
        self._settings, self._upkeep, self._hand = kernel.settings, kernel.upkeep, 0
        self._policies[0] = _policy({})

    def adopt(self, slots: bytes) -> None:
        """Fill a new table, which no packet has reached yet, with the slots of another."""
        self._slots.memory[: len(slots)] = slots
        self._run(range(len(slots) // SLOT_SIZE), Request(adopts=True))

    def dump(self, zone: int | None, now: float) -> list[Connection]:
        """See `Connections`."""
        return [describe(connection, now) for _, connection in self._present(zone, now)]

    def _present(self, zone: int | None, now: float) -> Iterable[tuple[int, CtEntry]]:
        return () if zone is not None and not self._zones[zone].count.value else unpack(self._slots.memory, now, zone)

    def has(self, key: Key, now: float) -> bool:
        """See `Connections`."""
        ends = _tuple(key)
        bucket = self._index[scaled(connections.digest_of(ends, self._settings.secret), self._index.length)]
        places = (entry.value & NUMBER for entry in bucket.entries if entry.value)
        found = ((self._slots[place >> 1], place & 1) for place in places)
        return any(stored.tuples[direction] == ends and stored.state.value > now * SECOND for stored, direction in found)

    def flush(self, request: CtFlush) -> None:
        """See `Connections`."""
        if request != CtFlush(zone=request.zone):
            for slot, each in self._present(request.zone, time.monotonic()):
                if matches(request, each.key, each.answer, each.mark, each.label):
                    self._run(range(slot, slot + 1), Request(zone=each.key.zone, until=BUSY - 1))
        elif request.zone is None or self._zones[request.zone].count.value:
            self._run(range(self._slots.length), Request(zone=ALL_ZONES if request.zone is None else request.zone, until=BUSY - 1))

    def sweep(self, share: float) -> None:
        """End the expired connections in the next part of the table, so that the zones' counts stay true."""
        first, length = self._hand, self._slots.length
        self._hand = min(first + 1 + int(share * length), length) % length
        self._run(range(first, self._hand or length), Request(zone=ALL_ZONES, until=time.monotonic_ns()))

    def _run(self, slots: range, request: Request) -> None:
        for request.first in slots[::SLOTS_AT_ONCE]:
            request.last = slots[-1]
            self._request[0] = request
            bpf.test_run(self._upkeep, bytes(64))

    def limits(self, zones: Sequence[int]) -> tuple[int, list[ZoneLimit]]:
        """See `Connections`."""
        default = self._settings.default_zone_limit
        asked = {zone: self._zones[zone] for zone in zones or self._zones_with("limit")}
        return default, [ZoneLimit(zone, each.limit - 1 if each.limit else default, each.count.value) for zone, each in asked.items()]

    def _zones_with(self, name: str) -> list[int]:
        column = memoryview(self._zones.memory).cast("I")[offsetof(connections.Zone, name) // 4 :: self._zones.stride // 4]
        return [zone for zone, number in enumerate(column) if number]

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
        fence()
        for zone in {*of_zones, *self._zones_with("policy")}:
            number = of_zones.get(zone, 0)
            self._zones[zone].policy = number if number < self._policies.length else 0


def _policy(timeouts: Mapping[str, int]) -> Policy:
    policy = Policy()
    for stage, seconds in timeouts_of(timeouts).items():
        policy.seconds[stage] = seconds
    return policy


def unpack(slots: bytes | mmap, now: float, zone: int | None = None) -> Iterator[tuple[int, CtEntry]]:
    """The live connections of a table, or of one of its zones, with their slots."""
    exists, slot = slots[_EXISTS_AT::SLOT_SIZE], -1
    while (slot := exists.find(1, slot + 1)) >= 0:
        stored = connections.Connection.from_buffer_copy(slots, slot * SLOT_SIZE)
        state = stored.state.value
        if now * SECOND < state < BUSY and zone in (None, stored.tuples[0].zone):
            rest = bool(stored.is_replied), stored.mark, int.from_bytes(bytes(stored.label)), list(stored.acknowledged)
            yield slot, CtEntry(_key(stored.tuples[0]), _key(stored.tuples[1]), state & STAGE, stored.began_s, state / SECOND, *rest)


def pack(entries: Iterable[CtEntry]) -> bytes:
    """Connections as the slots of a table."""
    return b"".join(bytes(_slot(each)) for each in entries)


def _slot(entry: CtEntry) -> connections.Connection:
    state, label = Atomic(int(entry.expires * SECOND) & ~STAGE | entry.stage), Label.from_buffer_copy(entry.label.to_bytes(16))
    stored = connections.Connection(state, (_tuple(entry.key), _tuple(entry.answer)), label, entry.mark, int(entry.began))
    stored.acknowledged[:] = entry.acknowledged
    stored.exists, stored.is_replied, stored.nat = True, entry.replied, nat_bits(stored)
    return stored


def _key(ends: Tuple) -> Key:
    src, dst = int.from_bytes(bytes(ends.src)), int.from_bytes(bytes(ends.dst))
    return Key(ends.zone, ends.family, ends.protocol, src, dst, ends.sport, ends.dport)


def _tuple(key: Key) -> Tuple:
    return Tuple(address(key.src), address(key.dst), key.sport, key.dport, key.protocol, key.family, key.zone)
