"""The flows and masks of the eBPF datapath in shared memory.

The first word of a packet's key selects a list of masks. For each mask, the eBPF program hashes the masked key, and
searches one bucket of an index for the flow's slot (`program/flow_table.py`). This module writes all of these.
`slots.py` explains why the writes need no locks.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from itertools import compress, count
from struct import pack
from typing import Final, final

from pyovn.core.binary import BytesWriter, i64, read_u64_le, u64, write_u32_le
from pyovn.runtime.linux.bpf_loader import Maps, fence
from pyovn.vswitch.datapath.ebpf.keys import EXACT, IN_PORT, KeyMask
from pyovn.vswitch.datapath.ebpf.program import flow_table, index
from pyovn.vswitch.datapath.ebpf.program.flow_table import DELETED, MAX_LISTED_MASKS
from pyovn.vswitch.datapath.ebpf.program.key import WORDS
from pyovn.vswitch.datapath.ebpf.slots import FullError, SlotAllocator, UntypedArray

_ENTRIES: Final[i64] = index.ENTRIES
_MULTIPLIER: Final[u64] = index.MULTIPLIER
_SHARDS: Final[i64] = flow_table.SHARDS
_LISTS: Final[i64] = flow_table.MASK_LISTS.length
_ONES: Final[u64] = 0xFFFF_FFFF_FFFF_FFFF
_LOW_HALF: Final[u64] = 0xFFFF_FFFF
_VALUES_AT: Final = 8
"""The offset of the values in a `flow_table.FlowSlot`."""
_FEW_PACKETS = 100
_COUNTERS: Final = 3
"""The words in each copy of a flow's counters: packets, bytes and the time."""
_BLOCK: Final = 64
"""The number of flows whose counters are compared at once."""


class MasksFullError(Exception):
    """A mask cannot be added, because its mask list or the table of masks is full."""


# The next functions compute the same as those of `program/index.py`, but with unsigned machine words.


def digest_of(seed: u64, values: bytes) -> u64:
    """The result of `index.mix` for each word in turn."""
    digest = seed
    for at in range(0, i64(len(values)), 8):
        digest = (digest ^ read_u64_le(values, at)) * _MULTIPLIER & _ONES
        digest ^= digest >> 32
    return digest


def scaled(digest: u64, length: i64) -> i64:
    return i64((digest & _LOW_HALF) * u64(length) >> 32)


def entry_of(digest: u64, number: i64) -> u64:
    return (digest >> 32 | 1) << 32 | u64(number)


def list_of(values: bytes) -> int:
    """The number of the mask list for a key or a flow that begins with these bytes."""
    return scaled(digest_of(0, values[:8]), _LISTS)


@final
class _FlowMaps:
    """The maps of the flows, their hash index and their counters."""

    def __init__(self, maps: Maps) -> None:
        self.array: UntypedArray = maps.array(flow_table.FLOWS)
        self._length: int = self.array.length
        self._stride: int = self.array.stride
        self._slots = self.array.memory
        self.index = memoryview(maps.array(flow_table.FLOW_INDEX).memory).cast("Q")
        self._buckets = len(self.index) // index.ENTRIES
        statistics = maps.array(flow_table.STATISTICS)
        self._statistics = statistics.words
        self._memory = statistics.memory
        self._seen: dict[int, bytes] = {}
        """The counters of each block of flows at the last call of `has_counted`."""

    def free_entry(self, digest: u64) -> int:
        """The position of an unused entry in a digest's bucket of the index."""
        start = scaled(digest, self._buckets) * _ENTRIES
        for entry_at in range(start, start + _ENTRIES):
            if self._is_free(entry_at):
                return entry_at
        raise FullError

    def _is_free(self, entry_at: int) -> bool:
        entry = self.index[entry_at]
        return entry == 0 or entry == DELETED

    def write(self, flow: KernelFlow, entry_at: int, digest: u64, content: bytes) -> None:
        """Write a flow to its slot, and make it reachable. The slot's counters continue from those of earlier flows."""
        packets, octets, _ = self.counters(flow.number)
        flow.packets += packets
        flow.octets += octets
        start = flow.number * self._stride
        self._slots[start : start + len(content)] = content
        fence()
        self.index[entry_at] = entry_of(digest, flow.number)
        flow.entries.append((self, entry_at))

    def clear_entry(self, entry_at: int) -> None:
        """Mark an entry as deleted. Deleted entries at the end of the bucket become empty, which ends a lookup."""
        self.index[entry_at] = DELETED
        start = entry_at - entry_at % index.ENTRIES
        for at in reversed(range(start, start + index.ENTRIES)):
            if not self._is_free(at):
                break
            self.index[at] = 0

    def counters(self, number: int) -> tuple[int, int, int]:
        """The packets and bytes of all flows that have had a slot, and the time of the last packet in nanoseconds."""
        words = self._statistics
        packets = 0
        octets = 0
        used_ns = 0
        # The map has several copies (shards) of all counters, one after the other.
        for shard in range(_SHARDS):
            first = _COUNTERS * (int(shard) * self._length + number)
            shard_packets = words[first]
            if shard_packets:
                packets += shard_packets
                octets += words[first + 1]
                used_ns = max(used_ns, words[first + 2])
        return packets, octets, used_ns

    def has_counted(self, block: int) -> bool:
        """Whether the counters of a block of slots have changed since the last call."""
        size = 8 * _COUNTERS * _BLOCK
        shard = 8 * _COUNTERS * self._length
        offsets = range(block * size, flow_table.SHARDS * shard, shard)
        counters = b"".join([self._memory[at : at + size] for at in offsets])
        if self._seen.get(block) == counters:
            return False
        self._seen[block] = counters
        return True


@final
class _MaskLists:
    """The map of `flow_table.MaskList`s, as numbers of 16 bits: a list's length, and then its masks.

    A lookup that runs during a change may skip a mask. That is harmless: the packet misses and goes to ovs-vswitchd.
    """

    def __init__(self, maps: Maps) -> None:
        array = maps.array(flow_table.MASK_LISTS)
        self._numbers = memoryview(array.memory).cast("H")
        self._step: int = array.stride // 2

    def count(self, list_number: int) -> int:
        return self._numbers[list_number * self._step]

    def first(self, list_number: int) -> int:
        return self._numbers[list_number * self._step + 1]

    def append(self, list_number: int, mask: int) -> None:
        start = list_number * self._step
        length = self._numbers[start]
        self._numbers[start + 1 + length] = mask
        self._numbers[start] = length + 1

    def remove(self, list_number: int, mask: int) -> None:
        """Move the last mask into the place of this one."""
        start = list_number * self._step
        length = self._numbers[start]
        self._numbers[self._place_of(list_number, mask)] = self._numbers[start + length]
        self._numbers[start] = length - 1

    def swap_with_first(self, list_number: int, mask: int) -> None:
        place = self._place_of(list_number, mask)
        first_mask = self.first(list_number)
        self._numbers[list_number * self._step + 1] = mask
        self._numbers[place] = first_mask

    def replace(self, list_number: int, masks: list[int]) -> None:
        start = list_number * self._step
        for position, mask in enumerate(masks):
            self._numbers[start + 1 + position] = mask
        self._numbers[start] = len(masks)

    def _place_of(self, list_number: int, mask: int) -> int:
        first = list_number * self._step + 1
        masks = self._numbers[first : first + self.count(list_number)].tolist()
        return first + masks.index(mask)


@final
class _Mask:
    """A mask in the kernel's table of masks."""

    def __init__(self, number: int, stored: bytes) -> None:
        self.number = number
        self.stored = stored
        """The value of `KeyMask.stored`; empty for a mask of a previous process."""
        self.listings: dict[int, _Listing] = {}
        """Its places in the mask lists, by the list's number."""


@final
class _Listing:
    """A mask in one of the mask lists."""

    def __init__(self, mask: _Mask, list_number: int) -> None:
        self.mask = mask
        self.list_number = list_number
        self.flows = 0
        """The number of flows that need it."""


@final
class KernelFlow:
    """The record in ovs-vswitchd of a flow that is installed in the kernel."""

    def __init__(self, number: int, listing: _Listing) -> None:
        self.number = number
        self.listing = listing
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


@final
class FlowTable:
    """The kernel's flows, with their hash index, masks and mask lists."""

    def __init__(self, maps: Maps, secret: int) -> None:
        self._secret: u64 = secret
        self._masks: UntypedArray = maps.array(flow_table.MASKS)
        self._lists = _MaskLists(maps)
        self._maps = [_FlowMaps(maps)]
        """The maps that get new flows. While the table grows, the second is the larger one."""
        self._blocks: dict[int, dict[int, KernelFlow]] = {}
        """All flows, by their block and their number."""
        self._numbers = SlotAllocator(self._maps[0].array.length)
        self._mask_numbers = SlotAllocator(flow_table.MAX_MASKS)
        self._by_bits: dict[bytes, _Mask] = {}
        """This process's masks, by `KeyMask.stored`."""
        self._hits: dict[_Listing, int] = {}
        """The number of hits since the last `sort_masks`."""
        self.inherited_ports: set[int] = set()
        """The input ports of a previous process's flows."""
        # Mask 0, which is never allocated, is the exact mask, so that this last resort is always available.
        self._exact = self._write_mask(0, EXACT)

    def put(self, key_mask: KeyMask, values: bytes, first_action: int, reserve: int) -> KernelFlow:
        """Add a flow whose `values` come from `key_mask.apply`. The mask must cover the key's first word.

        Raises `FullError` if the flow table is full. Raises `MasksFullError` if the mask does not fit, or would leave
        fewer than `reserve` free entries in the mask list.
        """
        list_number = list_of(values)
        mask = self._by_bits.get(key_mask.stored)
        listing = None if mask is None else mask.listings.get(list_number)
        if listing is not None:
            return self._put(listing, values, first_action)

        if self._lists.count(list_number) + reserve >= MAX_LISTED_MASKS:
            raise MasksFullError
        if mask is None:
            mask = self._new_mask(key_mask)
        listing = _Listing(mask, list_number)
        try:
            flow = self._put(listing, values, first_action)
        except FullError:
            self._free_if_unused(mask)
            raise
        mask.listings[list_number] = listing
        self._lists.append(list_number, mask.number)
        return flow

    def _put(self, listing: _Listing, values: bytes, first_action: int) -> KernelFlow:
        """Write a flow to the maps."""
        maps = self._maps[0]
        digest = self._digest(listing.mask, values)
        entry_at = maps.free_entry(digest)
        flow = KernelFlow(self._numbers.take(), listing)

        content = BytesWriter()
        write_u32_le(content, listing.mask.number)
        write_u32_le(content, first_action)
        content.write(values)
        maps.write(flow, entry_at, digest, content.getvalue())
        if len(self._maps) > 1:
            self._copy(flow, self._maps[1])
        self._register(flow)
        return flow

    def _digest(self, mask: _Mask, values: bytes) -> u64:
        return digest_of(self._secret ^ u64(mask.number), values)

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
        flow.listing.flows += 1

    def _new_mask(self, key_mask: KeyMask) -> _Mask:
        try:
            number = self._mask_numbers.take()
        except FullError:
            raise MasksFullError from None
        return self._write_mask(number, key_mask)

    def _write_mask(self, number: int, key_mask: KeyMask) -> _Mask:
        words = [len(key_mask.parts)]
        for word, bits in key_mask.parts:
            words += [word, bits]
        self._masks[number] = pack(f"={len(words)}q", *words)
        mask = self._by_bits[key_mask.stored] = _Mask(number, key_mask.stored)
        return mask

    def delete(self, flow: KernelFlow) -> None:
        """Remove a flow from the index, so that no packet matches it."""
        for maps, entry_at in flow.entries:
            maps.clear_entry(entry_at)
        block = self._blocks[flow.number // _BLOCK]
        del block[flow.number]
        if not block:
            del self._blocks[flow.number // _BLOCK]
        self._numbers.free(flow.number)

        flow.listing.flows -= 1
        if not flow.listing.flows:
            self._unlist(flow.listing)

    def _unlist(self, listing: _Listing) -> None:
        mask = listing.mask
        del mask.listings[listing.list_number]
        self._lists.remove(listing.list_number, mask.number)
        self._free_if_unused(mask)

    def _free_if_unused(self, mask: _Mask) -> None:
        if not mask.listings and mask is not self._exact:
            self._by_bits.pop(mask.stored, None)
            self._mask_numbers.free(mask.number)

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
        self._hits[flow.listing] = self._hits.get(flow.listing, 0) + new_packets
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
        mask = flow.listing.mask
        start = flow.number * array.stride
        content = array.memory[start : start + _VALUES_AT + 8 * self._masks[mask.number].count]
        digest = self._digest(mask, content[_VALUES_AT:])
        # A flow without room in the new index is left out, and its packets take the slow path.
        with suppress(FullError):
            larger.write(flow, larger.free_entry(digest), digest, content)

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
        hits = {(each.list_number, each.mask.number): packets for each, packets in self._hits.items() if each.flows}
        self._hits = {}
        for (list_number, mask_number), packets in hits.items():
            first_mask = self._lists.first(list_number)
            if packets > _FEW_PACKETS + 2 * hits.get((list_number, first_mask), 0):
                self._lists.swap_with_first(list_number, mask_number)

    def inherit(self) -> Iterator[KernelFlow]:
        """Yield the flows of a previous process.

        The mask lists are rebuilt from them, because that process may have died during a change.
        """
        lists: dict[int, list[int]] = {}
        masks = {0: self._exact}
        maps = self._maps[0]
        nonzero_positions = compress(count(), maps.index)
        for entry_at in nonzero_positions:
            entry = maps.index[entry_at]
            if entry == DELETED:
                continue
            number = entry & index.NUMBER
            slot = maps.array[number]
            first_word = pack("=q", slot.values[0])
            list_number = list_of(first_word)
            if slot.mask not in masks:
                masks[slot.mask] = _Mask(slot.mask, b"")
            mask = masks[slot.mask]
            if list_number not in mask.listings:
                mask.listings[list_number] = _Listing(mask, list_number)
                lists.setdefault(list_number, []).append(mask.number)

            flow = KernelFlow(number, mask.listings[list_number])
            flow.entries.append((maps, entry_at))
            self._register(flow)
            self._numbers.inherited.add(number)
            self._mask_numbers.inherited.add(mask.number)
            self.inherited_ports.add(IN_PORT.read(first_word))
            yield flow

        for list_number in range(flow_table.MASK_LISTS.length):
            self._lists.replace(list_number, lists.get(list_number, []))
