"""Sets of a packet's bits. They record the bits that a lookup has read, which a megaflow must match.

A *slot* is the index of a field in `PacketFields`. A set has three forms. `Masks` is a list with a mask for each slot.
`Terms` lists only the slots with a nonzero mask. The classifier uses one integer, in which each slot has a fixed bit
position, because it joins many sets for each packet.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import lru_cache
from itertools import accumulate, compress
from typing import Final

from pyovn.openflow.fields import ALL_FIELDS
from pyovn.packet import slot
from pyovn.packet.flow import PacketFields

type Masks = list[int]
"""A mask for each slot of a `PacketFields`."""
type Terms = tuple[tuple[int, int], ...]
"""A set of a packet's bits, as (index in `PacketFields`, mask) pairs."""

PIPELINE_END: Final = slot.TUN_ID
"""The fields below this index are OpenFlow pipeline state, as are the registers, so the datapath does not see them.
`pkt_mark` and `dp_hash` are exceptions.
"""

REGISTERS_END: Final = slot.REG0 + slot.REGISTERS


class Unrepresentable(Exception):
    """A tunnel option is too long for the words of `vswitch/words/`."""


def is_pipeline(at: int) -> bool:
    """Whether the field with this index is OpenFlow pipeline state, which the datapath does not see."""
    return (at < PIPELINE_END and at != slot.PKT_MARK and at != slot.DP_HASH) or slot.REG0 <= at < REGISTERS_END


def _widths() -> list[int]:
    widths = [0] * slot.SLOTS
    for entry in ALL_FIELDS:
        for at in range(entry.slot, entry.slot + entry.parts):
            widths[at] |= entry.full << entry.shift if entry.parts == 1 else 0xFFFFFFFF
    widths[slot.VLAN_TCI1] = widths[slot.VLAN_TCI]
    widths[slot.MPLS_LSE1] = widths[slot.MPLS_LSE2] = widths[slot.MPLS_LSE]
    return widths


WIDTHS: Final = _widths()
"""For each slot, all bits that belong to a field."""

# Put the most often read fields first, which keeps the integers short. Pipeline state is omitted, because megaflows do
# not match it.
_FIRST = (
    slot.ETH_TYPE,
    slot.CT_STATE,
    slot.NW_PROTO,
    slot.ETH_SRC,
    slot.ETH_DST,
    slot.NW_SRC,
    slot.NW_DST,
    slot.TP_SRC,
    slot.TP_DST,
)
_PACKED = [
    at for at in dict.fromkeys((*_FIRST, *range(slot.CT_STATE, slot.REG0), *range(slot.SLOTS))) if not is_pipeline(at)
]
SHIFTS = dict(zip(_PACKED, accumulate((WIDTHS[at].bit_length() for at in _PACKED), initial=0)))
"""The bit position of each slot in the integer form."""

_SLOTS = range(slot.SLOTS)


def packed(terms: Iterable[tuple[int, int]]) -> int:
    """Convert terms to the integer form, omitting pipeline state."""
    return sum((mask & WIDTHS[at]) << SHIFTS[at] for at, mask in terms if at in SHIFTS)


@lru_cache(maxsize=8192)
def unpacked(bits: int) -> Terms:
    """Convert the integer form to terms."""
    length = bits.bit_length()
    return tuple((at, mask) for at, shift in SHIFTS.items() if shift < length and (mask := bits >> shift & WIDTHS[at]))


def terms_of(masks: Masks) -> Terms:
    """Convert a list of masks to terms, omitting the slots whose mask is zero."""
    return tuple([(at, mask) for at in compress(_SLOTS, masks) if (mask := masks[at] & WIDTHS[at])])


@lru_cache(maxsize=4096)
def extractor(terms: Terms) -> Callable[[PacketFields], tuple[int, ...]]:
    """A function that returns a packet's values under these masks."""
    values = "".join(f"flow[{at}] & {mask:#x}, " for at, mask in terms)
    function: Callable[[PacketFields], tuple[int, ...]] = eval(f"lambda flow: ({values})", {})
    return function
