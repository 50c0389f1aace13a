"""The flows and masks of the eBPF datapath in shared memory.

The first word of a packet's key selects a list of masks. For each mask, the eBPF program hashes the masked key, and
searches one bucket of an index for the flow's slot (`program/flow_table.py`). This module writes all of these.
`slots.py` explains why the writes need no locks.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from itertools import compress, count
from struct import Struct, pack
from typing import TYPE_CHECKING, Final, TypeAlias, final

from pyovn.core.caches import clearable_cache
from pyovn.runtime.linux.bpf_loader import Maps, fence
from pyovn.vswitch.datapath.ebpf.keys import EXACT, IN_PORT, SIZE, stored, words_of
from pyovn.vswitch.datapath.ebpf.program import flow_table
from pyovn.vswitch.datapath.ebpf.program.flow_table import DELETED, MAX_LISTED_MASKS, list_of
from pyovn.vswitch.datapath.ebpf.program.index import ENTRIES, MULTIPLIER, NUMBER, entry_of, scaled
from pyovn.vswitch.datapath.ebpf.program.key import WORDS
from pyovn.vswitch.datapath.ebpf.slots import FullError, SlotAllocator, UntypedArray

if TYPE_CHECKING:
    from mypy_extensions import u64

_FLOW: Final = Struct("=II")
"""The start of a `flow_table.Flow`, which its values follow."""
_FIRST_WORD: Final = Struct("=q")
_FEW_PACKETS = 100
_COUNTERS: Final = 3
"""The words in each copy of a flow's counters: packets, bytes and the time."""
_BLOCK: Final = 64
"""The number of flows whose counters are compared at once."""


class MasksFullError(Exception):
    """A mask cannot be added, because its mask list or the table of masks is full."""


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
        """Extracts these words from a stored key."""
        self.bits = int.from_bytes(b"".join(self.select(stored(mask))))
        """These words of the mask, joined to one number."""


@lru_cache(maxsize=4096)
def _mask_of(mask: int) -> _Mask:
    return _Mask(mask)


def masked(key: bytes, mask: int) -> MaskedKey:
    """Apply a mask to a stored key."""
    words = _mask_of(mask)
    selected = b"".join(words.select(key))
    values = int.from_bytes(selected) & words.bits
    return mask, values.to_bytes(len(selected))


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
    # The eBPF program's numbers are signed.
    if digest >> 63:
        return int(digest) - (1 << 64)
    return int(digest)


@final
class _FlowMaps:
    """The maps of the flows, their hash index and their counters."""

    def __init__(self, maps: Maps) -> None:
        self.array: UntypedArray = maps.array(flow_table.FLOWS)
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
        """Mark an entry as deleted. Deleted entries at the end of the bucket become empty, which ends a lookup."""
        self.index[entry_at] = DELETED
        start = entry_at - entry_at % ENTRIES
        for at in reversed(range(start, start + ENTRIES)):
            if self.index[at] not in (0, DELETED):
                break
            self.index[at] = 0

    def counters(self, number: int) -> tuple[int, int, int]:
        """The packets and bytes of all flows that have had a slot, and the time of the last packet in nanoseconds."""
        words = self._statistics
        first = _COUNTERS * number
        # The map has several copies (shards) of all counters, one after the other.
        step = _COUNTERS * self.array.length
        packets = sum(words[first::step])
        if not packets:
            return 0, 0, 0
        octets = sum(words[first + 1 :: step])
        used_ns = max(words[first + 2 :: step])
        return packets, octets, used_ns

    def has_counted(self, block: int) -> bool:
        """Whether the counters of a block of slots have changed since the last call."""
        size = 8 * _COUNTERS * _BLOCK
        shard = 8 * _COUNTERS * self.array.length
        offsets = range(block * size, flow_table.SHARDS * shard, shard)
        counters = b"".join([self._memory[at : at + size] for at in offsets])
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

    @property
    def array(self) -> UntypedArray:
        """The oldest map of flows that has this flow."""
        maps, _ = self.entries[0]
        return maps.array


class FlowTable:
    """The kernel's flows, with their hash index, masks and mask lists."""

    def __init__(self, maps: Maps, secret: int) -> None:
        self._secret = secret
        self._masks: UntypedArray = maps.array(flow_table.MASKS)
        self._lists: UntypedArray = maps.array(flow_table.MASK_LISTS)
        self._maps = [_FlowMaps(maps)]
        """The maps that get new flows. While the table grows, the second is the larger one."""
        self._blocks: dict[int, dict[int, KernelFlow]] = {}
        """All flows, by their block and their number."""
        self._numbers = SlotAllocator(self._maps[0].array.length)
        self._mask_numbers = SlotAllocator(flow_table.MAX_MASKS)
        self._by_bits: dict[int, int] = {}
        """The number of each mask."""
        self._listed: Counter[tuple[int, int]] = Counter()
        """The number of flows, keyed by mask list and mask."""
        self._mask_users: Counter[int] = Counter()
        """The number of flows of each mask."""
        self._hits: Counter[tuple[int, int]] = Counter()
        """The number of hits since the last `sort_masks`, keyed by mask list and mask."""
        self.inherited_ports: set[int] = set()
        """The input ports of a previous process's flows."""
        # Mask 0, which is never allocated, is the exact mask, so that this last resort is always available.
        self._write_mask(0, EXACT)
        self._mask_users[0] = 1

    def put(self, key: MaskedKey, first_action: int, reserve: int) -> KernelFlow:
        """Add a flow, whose mask must cover the key's first word. Raises `FullError` if the flow table is full.

        Raises `MasksFullError` if its mask does not fit, or would leave fewer than `reserve` free entries in the mask
        list.
        """
        mask, values = key
        mask_number = self._by_bits.get(mask)
        list_number = _list_of(values[:8])
        is_listed = mask_number is not None and (list_number, mask_number) in self._listed
        if not is_listed and self._lists[list_number].count + reserve >= MAX_LISTED_MASKS:
            raise MasksFullError

        if mask_number is None:
            try:
                mask_number = self._mask_numbers.take()
            except FullError:
                raise MasksFullError from None
            self._write_mask(mask_number, mask)

        try:
            return self._put(values, (list_number, mask_number), first_action)
        except FullError:
            self._free_if_unused(mask_number)
            raise

    def _put(self, values: bytes, listed: tuple[int, int], first_action: int) -> KernelFlow:
        """Write a flow to the maps, and append its mask to its mask list if the list lacks it."""
        list_number, mask_number = listed
        digest = _digest(self._secret ^ mask_number, values)
        entry_at = self._maps[0].free_entry(digest)
        flow = KernelFlow(self._numbers.take(), listed)
        content = _FLOW.pack(mask_number, first_action) + values
        _write_flow(flow, self._maps[0], entry_at, digest, content)
        if len(self._maps) > 1:
            self._copy(flow, self._maps[1])

        if listed not in self._listed:
            mask_list = self._lists[list_number]
            mask_list.masks[mask_list.count] = mask_number
            mask_list.count += 1
        self._register(flow)
        return flow

    def read(self, flow: KernelFlow) -> tuple[int, int]:
        """The masked key and the first action of a flow."""
        slot = flow.array[flow.number]
        words = [0] * WORDS
        mask = self._masks[slot.mask]
        for part, value in zip(mask.words[: mask.count], slot.values):
            words[part.word] = value
        return int.from_bytes(pack(f"={WORDS}q", *words)), slot.first_action

    def first_action(self, flow: KernelFlow) -> int:
        return int(flow.array[flow.number].first_action)

    def set_actions(self, flow: KernelFlow, first_action: int) -> None:
        """Replace a flow's actions atomically."""
        fence()
        for maps, _ in flow.entries:
            maps.array[flow.number].first_action = first_action

    def _register(self, flow: KernelFlow) -> None:
        self._blocks.setdefault(flow.number // _BLOCK, {})[flow.number] = flow
        self._listed[flow.listed] += 1
        _, mask_number = flow.listed
        self._mask_users[mask_number] += 1

    def _write_mask(self, number: int, mask: int) -> None:
        parts = _mask_of(mask).parts
        words = [len(parts)]
        for index, bits in parts:
            words += [index, bits]
        self._masks[number] = pack(f"={len(words)}q", *words)
        self._by_bits[mask] = number

    def delete(self, flow: KernelFlow) -> None:
        """Remove a flow from the index, so that no packet matches it."""
        for maps, entry_at in flow.entries:
            maps.clear_entry(entry_at)
        block = self._blocks[flow.number // _BLOCK]
        del block[flow.number]
        if not block:
            del self._blocks[flow.number // _BLOCK]
        self._numbers.free(flow.number)

        list_number, mask_number = flow.listed
        self._listed[flow.listed] -= 1
        self._mask_users[mask_number] -= 1
        if not self._listed[flow.listed]:
            del self._listed[flow.listed]
            # A concurrent lookup may skip the moved mask. That is harmless: the packet misses and goes to ovs-vswitchd.
            mask_list = self._lists[list_number]
            position = mask_list.masks[: mask_list.count].index(mask_number)
            mask_list.masks[position] = mask_list.masks[mask_list.count - 1]
            mask_list.count -= 1
        self._free_if_unused(mask_number)

    def _free_if_unused(self, mask_number: int) -> None:
        if not self._mask_users[mask_number]:
            del self._mask_users[mask_number]
            self._by_bits = {bits: number for bits, number in self._by_bits.items() if number != mask_number}
            self._mask_numbers.free(mask_number)

    def take_usage(self, flow: KernelFlow) -> tuple[int, int, float]:
        """The packets and bytes since the last call, and the time of the last packet."""
        packets = 0
        octets = 0
        used_ns = flow.used_ns
        for maps, _ in flow.entries:
            map_packets, map_octets, map_used_ns = maps.counters(flow.number)
            packets += map_packets
            octets += map_octets
            used_ns = max(used_ns, map_used_ns)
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
        array = flow.array
        _, mask_number = flow.listed
        start = flow.number * array.stride
        content = array.memory[start : start + _FLOW.size + 8 * self._masks[mask_number].count]
        digest = _digest(self._secret ^ mask_number, content[_FLOW.size :])
        # A flow without room in the new index is left out, and its packets take the slow path.
        with suppress(FullError):
            _write_flow(flow, larger, larger.free_entry(digest), digest, content)

    def drop_old_maps(self) -> Iterator[None]:
        """Take the flows out of the old maps, in steps, and keep their counters.

        No device may use these maps any more.
        """
        old = self._maps.pop(0)
        self._numbers.length = self._maps[0].array.length
        for block in list(self._blocks):
            for flow in self._blocks.get(block, {}).values():
                if len(flow.entries) > 1:
                    _, entry_at = flow.entries.pop(0)
                    old.clear_entry(entry_at)
                    packets, octets, used_ns = old.counters(flow.number)
                    flow.packets -= packets
                    flow.octets -= octets
                    flow.used_ns = max(flow.used_ns, used_ns)
            yield None

    def sort_masks(self) -> None:
        """Move a mask to the front of its list if it has had far more hits than the first mask.

        A concurrent lookup may miss, which only sends its packet to the daemon.
        """
        hits, self._hits = self._hits, Counter()
        for (list_number, mask_number), packets in hits.items():
            if (list_number, mask_number) not in self._listed:
                continue
            mask_list = self._lists[list_number]
            masks = mask_list.masks
            first_mask = masks[0]
            if packets > _FEW_PACKETS + 2 * hits[list_number, first_mask]:
                position = masks[: mask_list.count].index(mask_number)
                masks[0] = mask_number
                masks[position] = first_mask

    def inherit(self) -> Iterator[KernelFlow]:
        """Yield the flows of a previous process.

        The mask lists are rebuilt from them, because that process may have died during a change.
        """
        lists: dict[int, list[int]] = {}
        first_words = set()
        maps = self._maps[0]
        nonzero_positions = compress(count(), maps.index)
        for entry_at in nonzero_positions:
            entry = maps.index[entry_at]
            if entry == DELETED:
                continue
            slot = maps.array[entry & NUMBER]
            list_number = list_of(slot.values[0])
            flow = KernelFlow(entry & NUMBER, (list_number, slot.mask))
            flow.entries.append((maps, entry_at))

            if flow.listed not in self._listed:
                lists.setdefault(list_number, []).append(slot.mask)
            first_words.add(slot.values[0])
            self._register(flow)
            self._numbers.inherited.add(flow.number)
            self._mask_numbers.inherited.add(slot.mask)
            yield flow

        keys = [_FIRST_WORD.pack(word).ljust(SIZE, b"\0") for word in first_words]
        self.inherited_ports = {IN_PORT.of(int.from_bytes(key)) for key in keys}

        for number in range(self._lists.length):
            masks = lists.get(number, [])
            self._lists[number] = pack(f"={1 + len(masks)}H", len(masks), *masks)


def _write_flow(flow: KernelFlow, maps: _FlowMaps, entry_at: int, digest: int, content: bytes) -> None:
    """Write a flow to its slot, and make it reachable. The slot's counters continue from those of earlier flows."""
    packets, octets, _ = maps.counters(flow.number)
    flow.packets += packets
    flow.octets += octets
    maps.array[flow.number] = content
    fence()
    maps.index[entry_at] = entry_of(digest, flow.number)
    flow.entries.append((maps, entry_at))
