"""The actions and meters of the eBPF datapath in shared memory.

An action list is a linked list of slots, which all flows with the same actions share. `slots.py` explains why the
writes need no locks.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Final, final

from pyovn.core.binary import BytesWriter, write_u32_le
from pyovn.openflow.message import MeterFlag
from pyovn.runtime.linux.bpf_loader import Maps
from pyovn.vswitch.datapath.ebpf.actions import Step, in_order
from pyovn.vswitch.datapath.ebpf.program.actions import ACTIONS, Kind
from pyovn.vswitch.datapath.ebpf.program.meter import METERS, Band, Meter
from pyovn.vswitch.datapath.ebpf.slots import FullError, SlotAllocator, UntypedArray
from pyovn.vswitch.model.meters import Bucket, MeterState

MAX_SPARE_SLOTS = 4096
"""A sixteenth of the table of actions, up to this many slots, is reserved for packets whose actions have no
other room.
"""
_METER: Final = int(Kind.METER)


@final
class Actions:
    """An action list in the kernel, shared by all flows and packets with the same actions."""

    def __init__(self) -> None:
        self.first = 0
        """The slot of the first action; 0 for an empty list."""
        self.slots: list[int] = []
        self.meters: tuple[MeterState, ...] = ()
        self.users = 0
        """The number of kernel flows that have these actions."""


@final
class ActionTable:
    """The eBPF map of actions, and the meters that the actions refer to."""

    def __init__(self, maps: Maps) -> None:
        self.array = maps.array(ACTIONS)
        self._stride = self.array.stride
        self._memories = [self.array.memory]
        """The memory of the map, and that of the previous map while some devices have the program that uses it."""
        self._meters: UntypedArray = maps.array(METERS)
        self._numbers = SlotAllocator(self.array.length)
        self._meter_numbers = SlotAllocator(METERS.length)
        self.steps: dict[int, Step] = {}
        """The encoded actions by their index in the map. An entry stays until the index is reused."""
        self._by_steps: dict[tuple[object, ...], Actions] = {}
        """The action lists by the `_signature` of their steps."""
        self._spare: deque[int] = deque()
        """The reserved slots that are free, the longest unused first."""
        self._spare_count = 0
        self._in_spare_slots: list[Actions] = []
        """The action lists in reserved slots, oldest first."""
        self._meter_slots: dict[MeterState, int] = {}
        self._meter_users: Counter[MeterState] = Counter()
        self.inherited_ports: set[int] = set()
        """The output ports of a previous process's flows."""

    def place(self, steps: Step | None) -> Actions:
        """Write an action list to the kernel, or reuse an equal one.

        If no flow uses it, it stays valid until `REST_S` after the next `tidy`.
        """
        signature = _signature(steps)
        placed = self._by_steps.get(signature)
        if placed is None:
            placed = Actions()
            try:
                placed.first = self._write(steps, placed, is_spare=False)
            except FullError:
                self._free(placed)
                raise
            self._by_steps[signature] = placed
        return placed

    def reserve_spare_slots(self) -> None:
        """Reserve the slots for `place_once`, as far as there is room. Call this only after `inherit`."""
        wanted = min(self.slots // 16, MAX_SPARE_SLOTS)
        with suppress(FullError):
            while self._spare_count < wanted:
                self._spare.append(self._numbers.take())
                self._spare_count += 1

    def place_once(self, steps: Step | None, awaited: Callable[[], set[int]]) -> Actions:
        """Write an action list to the reserved slots, for one packet that is injected at once.

        The kernel executes an injected packet during the write. So these slots need no grace period, unless an upcall
        refers to them. `awaited` returns the actions of the upcalls that are not served yet.
        """
        if len(self._spare) < _size_of(steps):
            self.reclaim_spare_slots(awaited)
        placed = Actions()
        self._in_spare_slots.append(placed)
        placed.first = self._write(steps, placed, is_spare=True)
        return placed

    def _take_spare(self) -> int:
        if not self._spare:
            raise FullError
        return self._spare.popleft()

    def reclaim_spare_slots(self, awaited: Callable[[], set[int]]) -> None:
        """Free the action lists of `place_once` that no waiting upcall refers to."""
        if not self._in_spare_slots:
            return
        needed = awaited()
        kept = []
        for placed in self._in_spare_slots:
            if needed.isdisjoint(placed.slots):
                self._spare.extend(placed.slots)
                self._release_meters(placed)
            else:
                kept.append(placed)
        self._in_spare_slots = kept

    def _write(self, steps: Step | None, placed: Actions, *, is_spare: bool) -> int:
        """Write actions as a linked list, and return the slot of the first. `placed` collects the slots and meters.

        The list is written from its end, because each action holds the slot of the next.
        """
        next_slot = 0
        for step in reversed(in_order(steps)):
            other = step.other
            if step.branch is not None:
                other = self._write(step.branch, placed, is_spare=is_spare)

            number = step.number
            if step.kind == _METER and isinstance(step.subject, MeterState):
                number = self._use_meter(step.subject, placed)

            content = BytesWriter()
            write_u32_le(content, step.kind)
            write_u32_le(content, next_slot)
            write_u32_le(content, other)
            write_u32_le(content, number)
            content.write(step.arguments)

            at = self._take_spare() if is_spare else self._numbers.take()
            placed.slots.append(at)
            self._store(at, content.getvalue())
            self.steps[at] = step
            next_slot = at
        return next_slot

    def _store(self, at: int, content: bytes) -> None:
        start = at * self._stride
        for memory in self._memories:
            memory[start : start + len(content)] = content

    def _use_meter(self, meter: MeterState, placed: Actions) -> int:
        """Count a use of a meter, and return its slot. The first use writes the meter to the kernel."""
        if meter not in self._meter_slots:
            at = self._meter_numbers.take()
            self._meter_slots[meter] = at
            self._meters[at] = Meter()
            self._sync_meter(meter)
        placed.meters += (meter,)
        self._meter_users[meter] += 1
        return self._meter_slots[meter]

    def _sync_meter(self, meter: MeterState) -> None:
        """Write a meter's drop bands to the kernel, and collect its counters."""
        kernel = self._meters[self._meter_slots[meter]]
        _move_counters(kernel, meter)
        for bucket, band in zip(meter.drop_buckets, kernel.bands):
            _move_counters(band, bucket)
            band.rate = bucket.band.rate
            band.burst_ns = int(bucket.capacity * 1e9 / (bucket.band.rate or 1))
        kernel.is_by_packets = bool(meter.flags & MeterFlag.PKTPS)
        kernel.count = len(meter.drop_buckets)
        kernel.step_ns = int(meter.step_s * 1e9)

    @property
    def slots(self) -> int:
        return self._numbers.length

    def is_crowded(self) -> bool:
        return self._numbers.has_used(2)

    def add_map(self, maps: Maps) -> None:
        """Copy the actions to the new, larger map of `maps`. Both maps get the further actions until `drop_old_map`."""
        smaller = self.array
        self.array = maps.array(ACTIONS)
        self.array.words[: len(smaller.words)] = smaller.words
        self._memories.append(self.array.memory)

    def drop_old_map(self) -> None:
        """Stop writing to the smaller map, and start using the slots that only the larger one has."""
        self._memories = [self.array.memory]
        self._numbers.length = self.array.length

    def count_meters(self) -> None:
        """Update the meters' counters from the kernel."""
        for meter in self._meter_slots:
            self._sync_meter(meter)

    def tidy(self) -> None:
        """Free the action lists that no flow uses."""
        unused = [signature for signature, placed in self._by_steps.items() if not placed.users]
        for signature in unused:
            self._free(self._by_steps.pop(signature))

    def _free(self, placed: Actions) -> None:
        for at in placed.slots:
            self._numbers.free(at)
        self._release_meters(placed)

    def _release_meters(self, placed: Actions) -> None:
        for meter in placed.meters:
            self._meter_users[meter] -= 1
            if not self._meter_users[meter]:
                self._sync_meter(meter)
                del self._meter_users[meter]
                self._meter_numbers.free(self._meter_slots.pop(meter))

    def forget_inherited(self) -> None:
        """Free the actions and meters of a previous process's flows, after these flows have been deleted."""
        for numbers in (self._numbers, self._meter_numbers):
            for number in numbers.inherited:
                numbers.free(number)

    def recirc_ids(self, at: int) -> Iterator[int]:
        """The recirculation ids in an action list.

        The branches for clones and for packets that exceed `check_pkt_len` come first.
        """
        while at:
            action = self.array[at]
            if action.kind in (Kind.CLONE, Kind.CHECK_PKT_LEN):
                yield from self.recirc_ids(action.other)
            elif action.kind == Kind.RECIRC:
                yield action.number
            at = action.next

    def inherit(self, at: int) -> None:
        """Reserve the action slots and meters that a previous process's flow uses, starting at action `at`."""
        while at and at not in self._numbers.inherited:
            self._numbers.inherited.add(at)
            action = self.array[at]
            if action.kind in (Kind.CLONE, Kind.CHECK_PKT_LEN):
                self.inherit(action.other)
            elif action.kind == Kind.METER:
                self._meter_numbers.inherited.add(action.number)
            elif action.kind in (Kind.OUTPUT, Kind.TUNNEL):
                self.inherited_ports.add(action.number)
            at = action.next


def _signature(steps: Step | None) -> tuple[object, ...]:
    """A value that is equal for equal lists of steps."""
    parts: list[object] = []
    step = steps
    while step is not None:
        parts.append(step.kind)
        parts.append(step.number)
        parts.append(step.other if step.branch is None else _signature(step.branch))
        parts.append(step.arguments)
        parts.append(step.subject)
        step = step.rest
    return tuple(parts)


def _size_of(steps: Step | None) -> int:
    """The number of slots that an action list takes, with its branches."""
    return sum(1 + _size_of(step.branch) for step in in_order(steps))


def _move_counters(kernel: Meter | Band, userspace: MeterState | Bucket) -> None:
    """Add the increase of the kernel's counters since the last call to those of ovs-vswitchd."""
    packets = kernel.packets.value
    octets = kernel.octets.value
    userspace.packets += packets - kernel.settled_packets
    userspace.bytes += octets - kernel.reported_octets
    kernel.settled_packets = packets
    kernel.reported_octets = octets
