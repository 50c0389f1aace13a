"""Access from ovs-vswitchd to the connection table of the eBPF datapath. The table is an array map with one connection
in each slot.

This module reads the table through shared memory, and runs the eBPF program `upkeep` to find, add and delete
connections.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import compress, count
from mmap import mmap

from pyovn.ebpf.language import Atomic, Struct, offsetof, sizeof
from pyovn.openflow.message import CtFlush
from pyovn.packet import connection_record
from pyovn.packet.connection_record import KEY_SIZE, ZONE, Events, Found, TableUsage
from pyovn.packet.flow import ICMP, ICMPV6, TCP
from pyovn.runtime.linux import bpf
from pyovn.runtime.linux.bpf_loader import SharedArray, fence
from pyovn.vswitch.conntrack.copies import LASTING_STAGES, entry_of, progress_of
from pyovn.vswitch.conntrack.entry import CtEntry, copy_conversation
from pyovn.vswitch.conntrack.key import Key
from pyovn.vswitch.conntrack.selection import matches
from pyovn.vswitch.datapath.ebpf.actions import address
from pyovn.vswitch.datapath.ebpf.kernel import Kernel
from pyovn.vswitch.datapath.ebpf.program import changes, connections, upkeep
from pyovn.vswitch.datapath.ebpf.program.connections import BUSY, SECOND, STAGE, Policy
from pyovn.vswitch.datapath.ebpf.program.index import NUMBER, scaled
from pyovn.vswitch.datapath.ebpf.program.key import Label, Tuple
from pyovn.vswitch.datapath.ebpf.program.nat import nat_bits
from pyovn.vswitch.datapath.ebpf.program.stages import timeouts_of
from pyovn.vswitch.datapath.ebpf.program.upkeep import ADD, ADOPT, END, FIND, RENEW, SLOTS_AT_ONCE, Request, Term
from pyovn.vswitch.datapath.interface import (
    MAX_EVENTS,
    PAGE_RECORDS,
    READER_S,
    Connection,
    DatapathError,
    Page,
    ZoneLimit,
)
from pyovn.vswitch.datapath.python.provider import describe

SLOT_SIZE = sizeof(connections.Connection)
_EXISTS_AT = offsetof(connections.Connection, "exists")
_RECORD_AT = offsetof(connections.Connection, "tuples")
_FIRST_VALUE = (offsetof(Request, "terms") + offsetof(Term, "value")) // 8
_WORDS_OF_A_TERM = sizeof(Term) // 8
_RUNS_AT_ONCE, _DECODED_AT_ONCE = 8, 100
"""The maximum work before yielding to the event loop: runs of the eBPF program `upkeep`, and connections decoded into
Python objects.
"""


class KernelConnections:
    """The `Connections` interface for the eBPF datapath."""

    def __init__(self, kernel: Kernel) -> None:
        maps = kernel.maps
        self._slots = maps.array(connections.CONNECTIONS)
        self._zones = maps.array(connections.ZONES)
        self._index = maps.array(connections.CONNECTION_INDEX)
        self._policies = maps.array(connections.POLICIES)
        self._request = maps.array(upkeep.REQUEST)
        self._kernel = kernel
        self._settings = kernel.settings
        self._found = maps.array(upkeep.FOUND)[0]
        self._used = maps.array(connections.USED)[0]
        self._queue = maps.array(changes.QUEUE)[0]
        self._changed_keys = maps.array(changes.KEYS)
        self._stamps = maps.array(changes.STAMPS)
        self._hand = 0
        self._last_found = 0
        """The slot of the connection that `find` has returned last."""
        self._policies[0] = _policy({})

    def adopt(self, slots: bytes) -> None:
        """Fill a new connection table with the entries copied from an old table.

        No packet may have used the new table yet.
        """
        self._slots.memory[: len(slots)] = slots
        for first in range(0, len(slots) // SLOT_SIZE, SLOTS_AT_ONCE):
            self._run(Request(first, len(slots) // SLOT_SIZE - 1, ADOPT))

    def dump(self, zone: int | None, now: float) -> Iterator[Connection | None]:
        return (found and describe(found[1], now) for found in self._find(CtFlush(zone=zone), now))

    def count(self, now: float) -> Iterator[int]:
        return map(len, self._walk(_request(FIND, CtFlush(), now), range(self._slots.length)))

    def _find(self, wanted: CtFlush, now: float) -> Iterator[tuple[int, CtEntry] | None]:
        """Yield each matching connection with its index in the table, and None where the caller may pause.

        Each entry is checked again, because it may have changed since the `upkeep` program found it.
        """
        for slots in self._walk(_request(FIND, wanted, now), self._slots_for(wanted.zone)):
            for position, slot in enumerate(slots, 1):
                if (each := _entry(self._slots.memory, slot, now)) and matches(
                    wanted, each.original, each.reply, each.mark, each.label
                ):
                    yield slot, each
                if not position % _DECODED_AT_ONCE:
                    yield None
            yield None

    def _slots_for(self, zone: int | None) -> range:
        return range(self._slots.length if zone is None or self._zones[zone].count.value else 0)

    def has(self, key: Key, now: float) -> bool:
        return self._slot_with(_tuple(key), now) is not None

    def _slot_with(self, ends: Tuple, now: float) -> int | None:
        """The slot of the connection that has a tuple in either direction."""
        bucket = self._index[scaled(connections.digest_of(ends, self._settings.secret), self._index.length)]
        for entry in bucket.entries:
            if not entry.value:
                continue
            slot, direction = divmod(entry.value & NUMBER, 2)
            stored = self._slots[slot]
            if stored.tuples[direction] == ends and stored.state.value > now * SECOND:
                return slot
        return None

    # The `ConnectionRecords` interface

    @property
    def records(self) -> KernelConnections:
        return self

    def lasting(self, zones: Collection[bytes], position: int, now: float) -> Page:
        """A position is the number of the next slot."""
        length = self._slots.length
        requests = [_lasting_request(stage, now, length) for stage in LASTING_STAGES]
        records = []
        for _ in range(_RUNS_AT_ONCE):
            for request in requests:
                request.first = position
                for slot in self._run(request):
                    record = self._record_at(slot)
                    if record[ZONE] in zones:
                        records.append(record)
            position += SLOTS_AT_ONCE
            if position >= length:
                return Page(records, 0)
            if len(records) >= PAGE_RECORDS:
                break
        return Page(records, position)

    def events(self, position: int, now: float) -> tuple[Events, int]:
        was_read = now * SECOND < self._queue.read_until
        self._queue.read_until = int((now + READER_S) * SECOND)
        unread = self._queue.count.value - position
        if not was_read or not 0 <= unread <= changes.LENGTH:
            return Events(are_lost=True), self._queue.count.value

        keys = []
        ended = []
        for serial in range(position, position + min(unread, MAX_EVENTS)):
            at = serial % changes.LENGTH
            stamp = self._stamps.words[at]
            if stamp >> 1 != serial + 1:
                break
            fence()
            keys.append(self._changed_keys.memory[at * KEY_SIZE : (at + 1) * KEY_SIZE])
            ended.append(stamp & 1)
        if self._queue.count.value - position > changes.LENGTH:
            # The programs have overwritten some of these events meanwhile.
            return Events(are_lost=True), self._queue.count.value
        return Events(keys, ended), position + len(keys)

    def usage(self) -> TableUsage:
        return TableUsage(self._used.value, self._settings.usable_slots)

    def find(self, key: bytes, now: float) -> Found | None:
        slot = self._slot_with(Tuple.from_buffer_copy(key), now)
        if slot is None:
            return None
        stored = self._slots[slot]
        state = stored.state.value
        if state == BUSY:
            return None
        self._last_found = slot
        progress = progress_of(state & STAGE, is_replied=bool(stored.is_replied), is_assured=bool(stored.is_assured))
        has_numbers = connection_record.protocol_of(key) == TCP and any(side.window for side in stored.tcp.sides)
        return Found(self._record_at(slot), progress, has_numbers)

    def _record_at(self, slot: int) -> bytes:
        start = slot * SLOT_SIZE + _RECORD_AT
        return self._slots.memory[start : start + connection_record.SIZE]

    def add(self, record: bytes, timeout_s: int, now: float) -> bool:
        zone = self._zones[connection_record.zone_of(record)]
        limit = zone.limit - 1 if zone.limit else self._settings.default_zone_limit
        if limit and zone.count.value >= limit:
            return False
        request = Request(task=ADD)
        values = memoryview(request).cast("B").cast("q")[_FIRST_VALUE::_WORDS_OF_A_TERM]
        values[:] = memoryview(bytes(_slot(entry_of(record, now, timeout_s)))).cast("q")
        return bool(self._run(request))

    def renew(self, record: bytes, timeout_s: int, now: float) -> None:
        request = self._request_for(RENEW, record)
        if request is None or (stage := request.terms[0].value) not in LASTING_STAGES:
            return
        policy = self._policies[self._zones[connection_record.zone_of(record)].policy]
        request.since = int((now + (timeout_s or policy.seconds[stage])) * SECOND)
        self._run(request)

    def remove(self, record: bytes, now: float) -> None:
        if request := self._request_for(END, record):
            self._run(request)

    def _request_for(self, task: int, record: bytes) -> Request | None:
        """A request for the connection that was found last, in its present stage; None if another has its slot now."""
        slot = self._last_found
        if self._record_at(slot) != record:
            return None
        stage = self._slots[slot].state.value & STAGE
        request = Request(first=slot, last=slot, task=task, until=BUSY - 1, count=1)
        request.terms[0] = Term(0, STAGE, stage)
        return request

    def flush(self, request: CtFlush) -> Iterator[None]:
        ending = _request(END, request)
        if _is_exact(request):
            yield from (None for _ in self._walk(ending, self._slots_for(request.zone)))
            return
        for found in self._find(request, time.monotonic()):
            if found is None:
                yield
            else:
                ending.first = ending.last = found[0]
                self._run(ending)

    def sweep(self, share: float) -> Iterator[object]:
        """Delete the expired connections in the next fraction `share` of the table, so that the zone counts stay
        accurate. Yields where the caller may pause.
        """
        first = self._hand
        length = self._slots.length
        self._hand = min(first + 1 + int(share * length), length) % length
        return self._walk(Request(task=END, until=time.monotonic_ns()), range(first, self._hand or length))

    def _walk(self, request: Request, slots: range) -> Iterator[list[int]]:
        """Run the `upkeep` program over a range of the connection table, and yield the indexes of the found or deleted
        entries in batches.
        """
        found: list[int] = []
        request.last = slots.stop - 1
        for runs, request.first in enumerate(slots[::SLOTS_AT_ONCE], 1):
            found += self._run(request)
            if len(found) >= SLOTS_AT_ONCE // 4 or not runs % _RUNS_AT_ONCE:
                yield found
                found = []
        if found:
            yield found

    def _run(self, request: Request) -> list[int]:
        if self._kernel.upkeep < 0:
            raise DatapathError("the eBPF datapath was replaced while its connections were being read or deleted")
        self._request[0] = request
        bpf.test_run(self._kernel.upkeep, bytes(64))
        return self._found.slots[: self._found.count]

    def limits(self, zones: Sequence[int]) -> tuple[int, list[ZoneLimit]]:
        default = self._settings.default_zone_limit
        asked = {zone: self._zones[zone] for zone in zones or zones_with(self._zones, "limit")}
        return default, [
            ZoneLimit(zone, each.limit - 1 if each.limit else default, each.count.value) for zone, each in asked.items()
        ]

    def set_limit(self, zone: int | None, limit: int | None) -> None:
        if zone is None:
            self._settings.default_zone_limit = limit or 0
        else:
            self._zones[zone].limit = 0 if limit is None else min(limit + 1, 0xFFFFFFFF)

    def set_timeouts(self, policies: Mapping[int, Mapping[str, int]]) -> None:
        """Install the timeout policies. If the policy map is full, the remaining zones use the default timeouts."""
        numbers = {bytes(_policy({})): 0}
        of_zones = {zone: numbers.setdefault(bytes(_policy(each)), len(numbers)) for zone, each in policies.items()}
        for policy, number in numbers.items():
            if number < self._policies.length:
                self._policies[number] = policy
        fence()
        for zone in {*of_zones, *zones_with(self._zones, "policy")}:
            number = of_zones.get(zone, 0)
            self._zones[zone].policy = number if number < self._policies.length else 0


def zones_with(zones: SharedArray[connections.Zone], name: str) -> list[int]:
    """The numbers of the zones whose field `name` is nonzero."""
    return list(
        compress(
            count(), memoryview(zones.memory).cast("I")[offsetof(connections.Zone, name) // 4 :: zones.stride // 4]
        )
    )


def _policy(timeouts: Mapping[str, int]) -> Policy:
    policy = Policy()
    for stage, seconds in timeouts_of(timeouts).items():
        policy.seconds[stage] = seconds
    return policy


def _request(task: int, wanted: CtFlush, since: float = 0.0) -> Request:
    """Build the `upkeep` request for a flush filter.

    It selects all matching connections, and no others if `_is_exact(wanted)`.
    """
    value = connections.Connection()
    mask = connections.Connection()
    for direction, ends in enumerate((wanted.original, wanted.reply)):
        fields = {"src": ends.src, "dst": ends.dst, "sport": ends.src_port or None, "dport": ends.dst_port or None}
        if direction == 0:
            fields |= {"zone": wanted.zone, "family": wanted.family or None, "protocol": wanted.protocol or None}
        for name, number in fields.items():
            if number is None:
                continue
            for stored, bits in ((value, number), (mask, (1 << 128) - 1)):
                setattr(stored.tuples[direction], name, address(bits) if name in ("src", "dst") else bits)
    value.mark, mask.mark = wanted.mark or (0, 0)
    value.label, mask.label = (Label.from_buffer_copy(each.to_bytes(16)) for each in wanted.labels or (0, 0))
    words = enumerate(zip(*(memoryview(bytes(each)).cast("q") for each in (mask, value))))
    terms = [Term(word, bits, number & bits) for word, (bits, number) in words if bits]
    request = Request(task=task, since=int(since * SECOND), until=BUSY - 1, count=len(terms))
    request.terms[: len(terms)] = terms
    return request


def _lasting_request(stage: int, now: float, slots: int) -> Request:
    """The request that finds the assured connections in a stage."""
    word, byte = divmod(offsetof(connections.Connection, "is_assured"), 8)
    assured = int.from_bytes(bytes(byte) + b"\1" + bytes(7 - byte), sys.byteorder)
    request = Request(last=slots - 1, task=FIND, since=int(now * SECOND), until=BUSY - 1, count=2)
    request.terms[:2] = [Term(0, STAGE, stage), Term(word, assured, assured)]
    return request


def _is_exact(wanted: CtFlush) -> bool:
    """Whether the `upkeep` program alone can evaluate the flush filter.

    It cannot if ICMP matters, because ICMP fields are stored as ports.
    """
    both = wanted.original, wanted.reply
    if any(field is not None for ends in both for field in (ends.icmp_id, ends.icmp_type, ends.icmp_code)):
        return False
    ports = {port for ends in both for port in (ends.src_port, ends.dst_port)} - {None}
    return not ports or (0 not in ports and wanted.protocol not in (0, ICMP, ICMPV6))


def unpack(slots: bytes, now: float) -> Iterator[CtEntry]:
    """Decode the unexpired connections in a copy of the eBPF connection table, for the Python datapath."""
    for entry in filter(None, (_entry(slots, slot, now) for slot in compress(count(), slots[_EXISTS_AT::SLOT_SIZE]))):
        entry.tcp = entry.tcp and copy_conversation(entry.tcp)
        yield entry


def _entry(slots: bytes | mmap, slot: int, now: float) -> CtEntry | None:
    stored = connections.Connection.from_buffer_copy(slots, slot * SLOT_SIZE)
    state = stored.state.value
    if not (stored.exists and now * SECOND < state < BUSY):
        return None
    entry = CtEntry(_key(stored.tuples[0]), _key(stored.tuples[1]), state & STAGE, stored.began_s, state / SECOND)
    entry.replied = bool(stored.is_replied)
    entry.assured = bool(stored.is_assured)
    entry.mark, entry.label = stored.mark, int.from_bytes(bytes(stored.label))
    entry.tcp = stored.tcp if stored.tuples[0].protocol == TCP else None
    return entry


def pack(entries: Iterable[CtEntry]) -> bytes:
    """Encode connections as consecutive entries of the eBPF connection table."""
    return b"".join(bytes(_slot(each)) for each in entries)


def _slot(entry: CtEntry) -> connections.Connection:
    state = Atomic(int(entry.expires * SECOND) & ~STAGE | entry.state)
    label = Label.from_buffer_copy(entry.label.to_bytes(16))
    stored = connections.Connection(
        state, (_tuple(entry.original), _tuple(entry.reply)), label, entry.mark, int(entry.began)
    )
    stored.exists, stored.is_replied, stored.is_assured, stored.nat = (
        True,
        entry.replied,
        entry.assured,
        nat_bits(stored),
    )
    if entry.tcp is not None:
        for side, target in zip(entry.tcp.sides, stored.tcp.sides):
            _copy_numbers(side, target)
        _copy_numbers(entry.tcp, stored.tcp)
    return stored


def _copy_numbers(source: Struct, target: Struct) -> None:
    """Copy the integer fields of `target` from `source`, which may be a dataclass with the same fields."""
    for name, *_ in target._fields_:
        if isinstance(value := getattr(source, name), int):
            setattr(target, name, value)


def _key(ends: Tuple) -> Key:
    src = int.from_bytes(bytes(ends.src))
    dst = int.from_bytes(bytes(ends.dst))
    return Key(ends.zone, ends.family, ends.protocol, src, dst, ends.sport, ends.dport)


def _tuple(key: Key) -> Tuple:
    return Tuple(address(key.src), address(key.dst), key.sport, key.dport, key.protocol, key.family, key.zone)
