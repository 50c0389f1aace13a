"""The flows, masks, actions and meters of the eBPF datapath, which ovs-vswitchd writes in shared memory.

There are no locks. An entry is complete before it becomes reachable, and its array slot is not reused until `REST_S`
after it became unreachable. A `fence` precedes each store that makes an entry reachable. The eBPF programs need no
barrier, because their loads depend on the address that they have just read.
"""

from __future__ import annotations

import time
from collections import Counter, deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from itertools import compress, count, takewhile
from struct import Struct, pack
from typing import TYPE_CHECKING, Any, Final, TypeAlias, final

from pyovn.core.caches import clearable_cache
from pyovn.openflow.message import MeterFlag
from pyovn.runtime.linux.bpf_loader import Maps, SharedArray, fence
from pyovn.vswitch.datapath.ebpf.actions import Step, Steps
from pyovn.vswitch.datapath.ebpf.keys import EXACT, IN_PORT, SIZE, stored, words_of
from pyovn.vswitch.datapath.ebpf.program import flow_table
from pyovn.vswitch.datapath.ebpf.program.actions import ACTIONS, Kind
from pyovn.vswitch.datapath.ebpf.program.flow_table import DELETED, MAX_LISTED_MASKS, list_of
from pyovn.vswitch.datapath.ebpf.program.index import ENTRIES, MULTIPLIER, NUMBER, entry_of, scaled
from pyovn.vswitch.datapath.ebpf.program.key import WORDS
from pyovn.vswitch.datapath.ebpf.program.meter import METERS, Band, Meter
from pyovn.vswitch.model.meters import Bucket, MeterState

if TYPE_CHECKING:
    from mypy_extensions import u64

REST_S = 5.0
"""The grace period in seconds before a freed array entry is reused. An upcall that refers to an action is dropped if it
has waited longer.
"""
MAX_SPARE_SLOTS = 4096
"""A sixteenth of the table of actions, up to this many slots, is reserved for packets whose actions have no
other room.
"""
_ACTION: Final = Struct("=4I")
_FLOW: Final = Struct("=II")
"""The start of a `flow_table.Flow`, which its values follow."""
_FIRST_WORD: Final = Struct("=q")
_FEW_PACKETS = 100
_COUNTERS: Final = 3
"""The words in each copy of a flow's counters: packets, bytes and the time."""
_BLOCK: Final = 64
"""The number of flows whose counters are compared at once."""
_Untyped: TypeAlias = SharedArray[Any]
"""A map whose entries contain arrays. These are declared as lists, but are ctypes arrays, which compiled code would
refuse.
"""


class FullError(Exception):
    """A table of the kernel is full."""


class MasksFullError(Exception):
    """A mask cannot be added, because its mask list or the table of masks is full."""


class Numbers:
    """Allocates the indexes of an array map, starting at 1."""

    def __init__(self, length: int) -> None:
        self._fresh = 1
        self.length = length
        self._resting: deque[tuple[float, int]] = deque()
        self.inherited: set[int] = set()
        """The numbers that a previous process had in use. Only `give_back` makes them available again."""

    def take(self) -> int:
        """A free number; `FullError` if there is none."""
        if self._resting and self._resting[0][0] <= time.monotonic():
            return self._resting.popleft()[1]
        while self._fresh in self.inherited:
            self._fresh += 1
        if self._fresh >= self.length:
            raise FullError
        self._fresh += 1
        return self._fresh - 1

    def has_used(self, share: int) -> bool:
        """Whether the numbers that are taken or resting have ever been more than `1 / share` of all."""
        return self._fresh * share > self.length

    def give_back(self, number: int) -> None:
        """Free a number; it can be taken again after `REST_S`."""
        self._resting.append((time.monotonic() + REST_S, number))


@dataclass(eq=False)
class Actions:
    """An action list in the kernel, shared by all flows and packets with the same actions."""

    first: int
    slots: list[int]
    meters: list[MeterState]
    users: int = 0


class ActionTable:
    """The eBPF map of actions, and the meters that the actions refer to."""

    def __init__(self, maps: Maps) -> None:
        self.array = maps.array(ACTIONS)
        self._smaller: _Untyped | None = None
        """The previous map, while some devices have the program that uses it."""
        self._meters: _Untyped = maps.array(METERS)
        self._numbers = Numbers(self.array.length)
        self._meter_numbers = Numbers(METERS.length)
        self.steps: dict[int, Step] = {}
        """The encoded actions by their index in the map. An entry stays until the index is reused."""
        self._known: dict[Steps, Actions] = {}
        self._spare: deque[int] = deque()
        """The reserved slots that are free, the longest unused first."""
        self._spare_count = 0
        self._lent: list[Actions] = []
        """The action lists in reserved slots, oldest first."""
        self._meter_slots: dict[MeterState, int] = {}
        self._meter_users: Counter[MeterState] = Counter()
        self.inherited_ports: set[int] = set()
        """The output ports of a previous process's flows."""

    def place(self, steps: Steps) -> Actions:
        """Write an action list to the kernel, or reuse an equal one.

        If no flow uses it, it stays valid until `REST_S` after the next `tidy`.
        """
        placed = self._known.get(steps)
        if placed is None:
            placed = Actions(0, [], [])
            try:
                placed.first = self._write(steps, placed, self._numbers.take)
            except FullError:
                self._free(placed)
                raise
            self._known[steps] = placed
        return placed

    def reserve_spare_slots(self) -> None:
        """Reserve the slots for `place_once`, as far as there is room. Call this only after `inherit`."""
        wanted = min(self.slots // 16, MAX_SPARE_SLOTS)
        with suppress(FullError):
            while self._spare_count < wanted:
                self._spare.append(self._numbers.take())
                self._spare_count += 1

    def place_once(self, steps: Steps, awaited: Callable[[], set[int]]) -> Actions:
        """Write an action list to the reserved slots, for one packet that is injected at once.

        The kernel executes an injected packet during the write. So these slots need no grace period, unless an upcall
        refers to them. `awaited` returns the actions of the upcalls that are not served yet.
        """
        if len(self._spare) < _size_of(steps):
            self.reclaim_spare_slots(awaited)
        placed = Actions(0, [], [])
        self._lent.append(placed)
        placed.first = self._write(steps, placed, self._take_spare)
        return placed

    def _take_spare(self) -> int:
        if not self._spare:
            raise FullError
        return self._spare.popleft()

    def reclaim_spare_slots(self, awaited: Callable[[], set[int]]) -> None:
        """Free the action lists of `place_once` that no waiting upcall refers to."""
        if not self._lent:
            return
        needed = awaited()
        kept = []
        for placed in self._lent:
            if needed.isdisjoint(placed.slots):
                self._spare.extend(placed.slots)
                self._release_meters(placed)
            else:
                kept.append(placed)
        self._lent = kept

    def _write(self, steps: Steps, placed: Actions, take_slot: Callable[[], int]) -> int:
        following = 0
        for step in reversed(steps):
            other = step.other if isinstance(step.other, int) else self._write(step.other, placed, take_slot)
            meter = step.subject if step.kind is Kind.METER else None
            number = self._use_meter(meter, placed) if isinstance(meter, MeterState) else step.number
            at = take_slot()
            placed.slots.append(at)
            self.array[at] = content = _ACTION.pack(step.kind, following, other, number) + step.arguments
            if self._smaller is not None:
                self._smaller[at] = content
            self.steps[at] = step
            following = at
        return following

    def _use_meter(self, meter: MeterState, placed: Actions) -> int:
        if meter not in self._meter_slots:
            self._meter_slots[meter] = at = self._meter_numbers.take()
            self._meters[at] = Meter()
            self._exchange(meter)
        placed.meters.append(meter)
        self._meter_users[meter] += 1
        return self._meter_slots[meter]

    def _exchange(self, meter: MeterState) -> None:
        """Write a meter's drop bands to the kernel, and collect its counters."""
        kernel = self._meters[self._meter_slots[meter]]
        _move_counters(kernel, meter)
        for bucket, band in zip(meter.drop_buckets, kernel.bands):
            _move_counters(band, bucket)
            band.rate, band.burst_ns = bucket.band.rate, int(bucket.capacity * 1e9 / (bucket.band.rate or 1))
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
        self._smaller, self.array = self.array, maps.array(ACTIONS)
        self.array.words[: len(self._smaller.words)] = self._smaller.words

    def drop_old_map(self) -> None:
        self._smaller, self._numbers.length = None, self.array.length

    def count_meters(self) -> None:
        """Update the meters' counters from the kernel."""
        for meter in self._meter_slots:
            self._exchange(meter)

    def tidy(self) -> None:
        """Free the action lists that no flow uses."""
        for steps in [steps for steps, placed in self._known.items() if not placed.users]:
            self._free(self._known.pop(steps))

    def _free(self, placed: Actions) -> None:
        for at in placed.slots:
            self._numbers.give_back(at)
        self._release_meters(placed)

    def _release_meters(self, placed: Actions) -> None:
        for meter in placed.meters:
            self._meter_users[meter] -= 1
            if not self._meter_users[meter]:
                self._exchange(meter)
                del self._meter_users[meter]
                self._meter_numbers.give_back(self._meter_slots.pop(meter))

    def forget_inherited(self) -> None:
        """Free the actions and meters of a previous process's flows, after these flows have been deleted."""
        for numbers in (self._numbers, self._meter_numbers):
            for number in numbers.inherited:
                numbers.give_back(number)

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


def _size_of(steps: Steps) -> int:
    """The number of slots that an action list takes, with its branches."""
    size = len(steps)
    for step in steps:
        if not isinstance(step.other, int):
            size += _size_of(step.other)
    return size


def _move_counters(kernel: Meter | Band, ours: MeterState | Bucket) -> None:
    packets = kernel.packets.value
    octets = kernel.octets.value
    ours.packets = ours.packets + packets - kernel.settled_packets
    ours.bytes = ours.bytes + octets - kernel.reported_octets
    kernel.settled_packets = packets
    kernel.reported_octets = octets


MaskedKey: TypeAlias = tuple[int, bytes]
"""A mask, and the words of a key that it covers, under that mask."""


@final
class _Mask:
    """The nonzero words of a mask."""

    def __init__(self, mask: int) -> None:
        self.parts = [(word, bits) for word, bits in enumerate(words_of(mask)) if bits]
        """Each word's index and bits."""
        codes = ["8s" if bits else "8x" for bits in words_of(mask)]
        self.select = Struct("".join(codes)).unpack
        self.bits = int.from_bytes(b"".join(self.select(stored(mask))))


@lru_cache(maxsize=4096)
def _mask_of(mask: int) -> _Mask:
    return _Mask(mask)


def masked(key: bytes, mask: int) -> MaskedKey:
    """Apply a mask to a stored key."""
    words = _mask_of(mask)
    return mask, (int.from_bytes(b"".join(words.select(key))) & words.bits).to_bytes(8 * len(words.parts))


@clearable_cache(4096)
def _list_of(first_word: bytes) -> int:
    return list_of(_FIRST_WORD.unpack(first_word)[0])


def _digest(seed: int, values: bytes) -> int:
    """The result of `index.mix` for each word in turn. In this form, compiled code needs no Python objects for it."""
    digest: u64 = seed
    multiplier: u64 = MULTIPLIER
    for value in memoryview(values).cast("Q").tolist():
        word: u64 = value
        digest = (digest ^ word) * multiplier & 0xFFFF_FFFF_FFFF_FFFF
        digest ^= digest >> 32
    return int(digest) - (1 << 64 if digest >> 63 else 0)


@final
class _FlowMaps:
    """The maps of the flows, their hash index and their counters."""

    def __init__(self, maps: Maps) -> None:
        self.array: _Untyped = maps.array(flow_table.FLOWS)
        self.index = maps.array(flow_table.FLOW_INDEX).words
        statistics = maps.array(flow_table.STATISTICS)
        self._statistics = statistics.words
        self._memory = statistics.memory
        self._seen: dict[int, bytes] = {}
        """The counters of each block of flows at the last call of `has_counted`."""

    def free_entry(self, digest: int) -> int:
        """The position of an unused entry in a digest's bucket of the index."""
        entry_at = start = scaled(digest, len(self.index) // ENTRIES) * ENTRIES
        while self.index[entry_at] not in (0, DELETED):
            entry_at += 1
            if entry_at == start + ENTRIES:
                raise FullError
        return entry_at

    def clear_entry(self, entry_at: int) -> None:
        self.index[entry_at] = DELETED
        start = entry_at - entry_at % ENTRIES
        for at in takewhile(lambda at: self.index[at] in (0, DELETED), reversed(range(start, start + ENTRIES))):
            self.index[at] = 0

    def counters(self, number: int) -> tuple[int, int, int]:
        """The packets and bytes of all flows that have had a slot, and the time of the last packet in nanoseconds."""
        words = self._statistics
        first = _COUNTERS * number
        step = _COUNTERS * self.array.length
        packets = sum(words[first::step])
        return (packets, sum(words[first + 1 :: step]), max(words[first + 2 :: step])) if packets else (0, 0, 0)

    def has_counted(self, block: int) -> bool:
        """Whether the counters of a block of slots have changed since the last call."""
        size = 8 * _COUNTERS * _BLOCK
        shard = 8 * _COUNTERS * self.array.length
        counters = b"".join(
            [self._memory[at : at + size] for at in range(block * size, flow_table.SHARDS * shard, shard)]
        )
        if self._seen.get(block) == counters:
            return False
        self._seen[block] = counters
        return True


@final
class KernelFlow:
    """The record in ovs-vswitchd of a flow that is installed in the kernel."""

    def __init__(self, number: int, listed: tuple[int, int]) -> None:
        self.number = number
        self.listed = listed
        """The numbers of its mask list and of its mask."""
        self.entries: list[tuple[_FlowMaps, int]] = []
        """The maps that have the flow, each with its position in their index. There are two while the table grows."""
        self.packets = self.octets = 0
        """The sums of the counters in these maps at the last read."""
        self.used_ns = 0
        """The time of the last packet in the maps that the flow has left."""


class FlowTable:
    """The kernel's flows, with their hash index, masks and mask lists."""

    def __init__(self, maps: Maps, secret: int) -> None:
        self._secret = secret
        self._masks: _Untyped = maps.array(flow_table.MASKS)
        self._lists: _Untyped = maps.array(flow_table.MASK_LISTS)
        self._maps = [_FlowMaps(maps)]
        """The maps that get new flows. While the table grows, the second is the larger one."""
        self._blocks: dict[int, dict[int, KernelFlow]] = {}
        """All flows, by their block and their number."""
        self._numbers = Numbers(self._maps[0].array.length)
        self._mask_numbers = Numbers(flow_table.MAX_MASKS)
        self._by_bits: dict[int, int] = {}
        """The number of each mask."""
        self._listed: Counter[tuple[int, int]] = Counter()
        self._mask_users: Counter[int] = Counter()
        self._hits: Counter[tuple[int, int]] = Counter()
        """The number of hits since the last `sort_masks`, keyed by mask list and mask."""
        self.inherited_ports: set[int] = set()
        """The input ports of a previous process's flows."""
        # Mask 0, which `Numbers` never allocates, is the exact mask, so that this last resort is always available.
        self._write_mask(0, EXACT)
        self._mask_users[0] = 1

    def put(self, key: MaskedKey, first_action: int, reserve: int) -> KernelFlow:
        """Add a flow, whose mask must cover the key's first word. Raises `FullError` if the flow table is full.

        Raises `MasksFullError` if its mask does not fit, or would leave fewer than `reserve` free entries in the mask
        list.
        """
        mask, values = key
        known = self._by_bits.get(mask)
        list_number = _list_of(values[:8])
        is_listed = known is not None and (list_number, known) in self._listed
        if not is_listed and self._lists[list_number].count + reserve >= MAX_LISTED_MASKS:
            raise MasksFullError
        try:
            mask_number = self._write_mask(self._mask_numbers.take(), mask) if known is None else known
        except FullError:
            raise MasksFullError from None
        try:
            return self._put(values, (list_number, mask_number), first_action)
        except FullError:
            self._free_if_unused(mask_number)
            raise

    def _put(self, values: bytes, listed: tuple[int, int], first_action: int) -> KernelFlow:
        mask_number = listed[1]
        digest = _digest(self._secret ^ mask_number, values)
        entry_at = self._maps[0].free_entry(digest)
        flow = KernelFlow(self._numbers.take(), listed)
        _enter(flow, self._maps[0], entry_at, digest, _FLOW.pack(mask_number, first_action) + values)
        if len(self._maps) > 1:
            self._copy(flow, self._maps[1])
        if listed not in self._listed:
            masks = self._lists[listed[0]]
            masks.masks[masks.count] = mask_number
            masks.count += 1
        self._count(flow)
        return flow

    def read(self, flow: KernelFlow) -> tuple[int, int]:
        """The masked key and the first action of a flow."""
        slot = flow.entries[0][0].array[flow.number]
        words = [0] * WORDS
        mask = self._masks[slot.mask]
        for part, value in zip(mask.words[: mask.count], slot.values):
            words[part.word] = value
        return int.from_bytes(pack(f"={WORDS}q", *words)), slot.first_action

    def first_action(self, flow: KernelFlow) -> int:
        return int(flow.entries[0][0].array[flow.number].first_action)

    def set_actions(self, flow: KernelFlow, first_action: int) -> None:
        """Replace a flow's actions atomically."""
        fence()
        for maps, _ in flow.entries:
            maps.array[flow.number].first_action = first_action

    def _count(self, flow: KernelFlow) -> None:
        self._blocks.setdefault(flow.number // _BLOCK, {})[flow.number] = flow
        self._listed[flow.listed] += 1
        self._mask_users[flow.listed[1]] += 1

    def _write_mask(self, number: int, mask: int) -> int:
        parts = _mask_of(mask).parts
        self._masks[number] = pack(f"={1 + 2 * len(parts)}q", len(parts), *(each for part in parts for each in part))
        self._by_bits[mask] = number
        return number

    def delete(self, flow: KernelFlow) -> None:
        """Remove a flow from the index, so that no packet matches it."""
        for maps, entry_at in flow.entries:
            maps.clear_entry(entry_at)
        block = self._blocks[flow.number // _BLOCK]
        del block[flow.number]
        if not block:
            del self._blocks[flow.number // _BLOCK]
        self._numbers.give_back(flow.number)
        list_number, mask_number = flow.listed
        self._listed[flow.listed] -= 1
        self._mask_users[mask_number] -= 1
        if not self._listed[flow.listed]:
            del self._listed[flow.listed]
            # A concurrent lookup may skip the moved mask. That is harmless: the packet misses and goes to ovs-vswitchd.
            masks = self._lists[list_number]
            masks.masks[masks.masks[: masks.count].index(mask_number)] = masks.masks[masks.count - 1]
            masks.count -= 1
        self._free_if_unused(mask_number)

    def _free_if_unused(self, mask_number: int) -> None:
        if not self._mask_users[mask_number]:
            del self._mask_users[mask_number]
            self._by_bits = {bits: each for bits, each in self._by_bits.items() if each != mask_number}
            self._mask_numbers.give_back(mask_number)

    def take_usage(self, flow: KernelFlow) -> tuple[int, int, float]:
        """The packets and bytes since the last call, and the time of the last packet."""
        packets = 0
        octets = 0
        used_ns = flow.used_ns
        for maps, _ in flow.entries:
            own = maps.counters(flow.number)
            packets = packets + own[0]
            octets = octets + own[1]
            used_ns = max(used_ns, own[2])
        if packets == flow.packets:
            return 0, 0, 0.0
        new_packets = packets - flow.packets
        new_octets = octets - flow.octets
        flow.packets = packets
        flow.octets = octets
        if flow.listed in self._listed:
            self._hits[flow.listed] += new_packets
        return new_packets, new_octets, used_ns / 1e9

    def perhaps_used(self) -> Iterator[list[KernelFlow]]:
        """The flows whose blocks of counters have changed since they were last yielded.

        The caller may pause after each list.
        """
        for position, block in enumerate(list(self._blocks), 1):
            if len(self._maps) > 1 or self._maps[0].has_counted(block):
                yield list(self._blocks.get(block, {}).values())
            elif not position % _BLOCK:
                yield []

    @property
    def slots(self) -> int:
        return self._numbers.length

    def is_crowded(self) -> bool:
        return self._numbers.has_used(2)

    def add_maps(self, maps: Maps) -> Iterator[None]:
        """Copy the flows to the new, larger maps of `maps`, in steps.

        The old and the new maps get all changes until `drop_old_maps`.
        """
        larger = _FlowMaps(maps)
        self._maps.append(larger)
        for block in list(self._blocks):
            for flow in self._blocks.get(block, {}).values():
                if len(flow.entries) == 1:
                    self._copy(flow, larger)
            yield None

    def _copy(self, flow: KernelFlow, larger: _FlowMaps) -> None:
        array = flow.entries[0][0].array
        mask_number = flow.listed[1]
        start = flow.number * array.stride
        content = array.memory[start : start + _FLOW.size + 8 * self._masks[mask_number].count]
        digest = _digest(self._secret ^ mask_number, content[_FLOW.size :])
        # A flow without room in the new index is left out, and its packets take the slow path.
        with suppress(FullError):
            _enter(flow, larger, larger.free_entry(digest), digest, content)

    def drop_old_maps(self) -> Iterator[None]:
        """Take the flows out of the old maps, in steps, and keep their counters.

        No device may use these maps any more.
        """
        old = self._maps.pop(0)
        self._numbers.length = self._maps[0].array.length
        for block in list(self._blocks):
            for flow in self._blocks.get(block, {}).values():
                if len(flow.entries) > 1:
                    old.clear_entry(flow.entries.pop(0)[1])
                    packets, octets, used_ns = old.counters(flow.number)
                    flow.packets, flow.octets, flow.used_ns = (
                        flow.packets - packets,
                        flow.octets - octets,
                        max(flow.used_ns, used_ns),
                    )
            yield None

    def sort_masks(self) -> None:
        """Move a mask to the front of its list if it has had far more hits than the first mask.

        A concurrent lookup may miss, which only sends its packet to the daemon.
        """
        hits, self._hits = self._hits, Counter()
        for (list_number, mask_number), packets in hits.items():
            listed = self._lists[list_number]
            masks = listed.masks
            if (list_number, mask_number) in self._listed and packets > _FEW_PACKETS + 2 * hits[list_number, masks[0]]:
                at = masks[: listed.count].index(mask_number)
                masks[0], masks[at] = mask_number, masks[0]

    def inherit(self) -> Iterator[KernelFlow]:
        """Yield the flows of a previous process, and rebuild the mask lists, because that process may have died during
        a change.
        """
        lists: dict[int, list[int]] = {}
        first_words = set()
        maps = self._maps[0]
        for entry_at in compress(count(), maps.index):
            if (entry := maps.index[entry_at]) != DELETED:
                slot = maps.array[entry & NUMBER]
                flow = KernelFlow(entry & NUMBER, (list_of(slot.values[0]), slot.mask))
                flow.entries.append((maps, entry_at))
                if flow.listed not in self._listed:
                    lists.setdefault(flow.listed[0], []).append(slot.mask)
                first_words.add(slot.values[0])
                self._count(flow)
                self._numbers.inherited.add(flow.number)
                self._mask_numbers.inherited.add(slot.mask)
                yield flow
        self.inherited_ports = {IN_PORT.of(int.from_bytes(pack("=q", word).ljust(SIZE, b"\0"))) for word in first_words}
        for number in range(self._lists.length):
            masks = lists.get(number, [])
            self._lists[number] = pack(f"={1 + len(masks)}H", len(masks), *masks)


def _enter(flow: KernelFlow, maps: _FlowMaps, entry_at: int, digest: int, content: bytes) -> None:
    """Write a flow to its slot, and make it reachable. The slot's counters continue from those of earlier flows."""
    packets, octets, _ = maps.counters(flow.number)
    flow.packets = flow.packets + packets
    flow.octets = flow.octets + octets
    maps.array[flow.number] = content
    fence()
    maps.index[entry_at] = entry_of(digest, flow.number)
    flow.entries.append((maps, entry_at))
