"""The kernel's megaflow table: masked keys, each with its actions.

Each pair of input port and recirculation id has a list of the masks that its flows use, most often hit first. For each
mask, the lookup hashes only the key words that the mask covers, so its cost does not depend on the size of the key.
Only ovs-vswitchd writes the tables.
"""

from __future__ import annotations

from typing import Annotated

from pyovn.ebpf.language import Array, Atomic, Struct, cpu, i64, separate, u16, u32, view
from pyovn.vswitch.datapath.ebpf.program.index import ENTRIES, ENTRIES_IN_USE, NUMBER, Bucket, entry_of, mix, scaled
from pyovn.vswitch.datapath.ebpf.program.key import WORDS, Packet, Words
from pyovn.vswitch.datapath.ebpf.program.settings import SETTINGS

MAX_MASKS = 1 << 12
MAX_LISTED_MASKS = 255
DELETED = 1
"""The index entry of a deleted flow. A search of the bucket skips this value, whereas 0 ends the search."""
SHARDS = 4
"""The number of copies of a flow's counters, so that few CPUs share one."""


class MaskedWord(Struct):
    """The masked bits of the key word at index `word`."""

    word: i64
    bits: i64


class Mask(Struct):
    """A mask, stored as the list of its nonzero words."""

    count: i64
    words: Annotated[list[MaskedWord], WORDS]


class MaskList(Struct):
    """The mask numbers for an input port and recirculation id. Pairs with the same hash share a list."""

    count: u16
    masks: Annotated[list[u16], MAX_LISTED_MASKS]


class FlowSlot(Struct):
    """One slot of the megaflow table."""

    mask: u32
    first_action: u32
    values: Annotated[list[i64], WORDS]
    """The values to match, one for each 64-bit word of the mask."""


class Statistics(Struct):
    """The counters of a flow."""

    packets: Atomic
    octets: Atomic
    used: i64


class Shape(Struct):
    """The lengths of `FLOWS` and `FLOW_INDEX`."""

    slots: i64
    buckets: i64


MASKS = Array("masks", Mask, MAX_MASKS)
MASK_LISTS = Array("mask_lists", MaskList, 1 << 13)
FLOWS = Array("flows", FlowSlot, 1 << 16)
FLOW_INDEX = Array("flow_index", Bucket, FLOWS.length // ENTRIES_IN_USE)
STATISTICS = Array("statistics", Statistics, SHARDS * FLOWS.length)
SHAPE = Array("flow_shape", Shape, 1)
"""ovs-vswitchd chooses the lengths of `FLOWS`, `FLOW_INDEX` and `STATISTICS`. To enlarge them, it loads the program
again with new maps.
"""


def list_of(first_word: int) -> int:
    """The index in `MASK_LISTS` for a key's first word, which holds the input port and the recirculation id."""
    return scaled(mix(0, first_word), MASK_LISTS.length)


@separate
def look_up(packet: Packet) -> bool:
    """Look up the packet's megaflow, update its counters, and select its first action. Returns False on a miss."""
    listed = MASK_LISTS[list_of(view(packet.current.key, Words).at[0])]
    for position in range(MAX_LISTED_MASKS):
        if position >= listed.count:
            break
        if _probe(packet, listed.masks[position]):
            return True
    return False


@separate
def _probe(packet: Packet, mask_number: int) -> bool:
    key = view(packet.current.key, Words)
    mask = MASKS[mask_number]
    digest = SETTINGS[0].secret ^ mask_number
    for position in range(WORDS):
        if position >= mask.count:
            break
        part = mask.words[position]
        digest = mix(digest, key.at[part.word] & part.bits)
    entries = FLOW_INDEX[scaled(digest, SHAPE[0].buckets)].entries
    wanted = entry_of(digest, 0)
    for position in range(ENTRIES):
        entry = entries[position].value
        if not entry:
            break
        number = entry ^ wanted
        if not number & ~NUMBER and _take(packet, mask, mask_number, number):
            return True
    return False


def _take(packet: Packet, mask: Mask, mask_number: int, number: int) -> bool:
    key = view(packet.current.key, Words)
    flow = FLOWS[number]
    if flow.mask != mask_number:
        return False
    for position in range(WORDS):
        if position >= mask.count:
            break
        part = mask.words[position]
        if key.at[part.word] & part.bits != flow.values[position]:
            return False
    packet.current.action = flow.first_action
    statistics = STATISTICS[(cpu() & SHARDS - 1) * SHAPE[0].slots + number]
    statistics.used = packet.now
    statistics.octets.add(packet.length)
    statistics.packets.add(1)
    return True
