"""A packet's fields as 64-bit words.

Word number n holds the low 64 bits of the field with index n in `PacketFields`. The fields of 128 bits have a second
word after those. A tunnel option can be much longer, but gets only one word, whose highest mask bit stands for all
higher bits too. `Unrepresentable` is raised for the values and masks that do not fit.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Final, final

from librt.strings import BytesWriter, read_u16_le, read_u64_le, write_u16_le, write_u64_le
from librt.vecs import vec
from mypy_extensions import i64, u16, u64

from pyovn.packet import slot
from pyovn.packet.flow import PacketFields
from pyovn.vswitch.model.bits import WIDTHS, Masks, Terms, Unrepresentable

ONES: Final[u64] = 0xFFFF_FFFF_FFFF_FFFF
_LOW_BITS: Final = (1 << 64) - 1
_SMALL: Final = (1 << 61) - 1
"""Compiled code handles integers up to this size without Python objects."""
_TOP_BIT: Final[u64] = 0x8000_0000_0000_0000
_ABOVE_TOP_BIT: Final = WIDTHS[slot.TUN_METADATA0] >> 64 << 64

_WIDE: Final = [at for at in range(slot.TUN_METADATA0) if WIDTHS[at] >> 64]
HIGH: Final = vec[i64]([slot.SLOTS + _WIDE.index(at) if at in _WIDE else 0 for at in range(slot.SLOTS)])
"""For each field, the number of its second word, or 0."""


def low_word(number: int) -> u64:
    """The low 64 bits of an integer."""
    if 0 <= number <= _SMALL:
        return u64(number)
    if number == -1:
        return ONES
    return u64(number & _LOW_BITS)


def high_word(number: int) -> u64:
    return 0 if 0 <= number <= _SMALL else low_word(number >> 64)


def joined(high: u64, low: u64) -> int:
    return int(high) << 64 | int(low) if high else int(low)


def value_word(at: i64, value: int) -> u64:
    """The first word of a field's value."""
    if at >= slot.TUN_METADATA0 and value > _SMALL and value >> 64:
        raise Unrepresentable
    return low_word(value)


def mask_word(at: i64, mask: int) -> u64:
    """The first word of a field's mask."""
    word = low_word(mask)
    if (
        at >= slot.TUN_METADATA0
        and not 0 <= mask <= _SMALL
        and mask & _ABOVE_TOP_BIT != (_ABOVE_TOP_BIT if word & _TOP_BIT else 0)
    ):
        raise Unrepresentable
    return word


def words_of(masks: Masks) -> vec[u64]:
    """Convert a mask for each field."""
    return vec[u64]([low_word(mask) for mask in masks] + [high_word(masks[at]) for at in _WIDE])


_WIDTHS: Final = words_of(WIDTHS)
_ZEROS: Final = words_of([0] * slot.SLOTS)


@final
class Words:
    """The values of a packet's fields, the bits that are known, and the bits that were read.

    See `xlate.fields.Fields`.
    """

    def __init__(self, known: vec[u64]) -> None:
        self.values = _ZEROS[:]
        self.known = known[:]
        self.read = _ZEROS[:]

    def get(self, at: i64) -> int:
        high = HIGH[at]
        return joined(self.values[high], self.values[at]) if high else int(self.values[at])

    def set(self, at: i64, value: int) -> None:
        self.values[at] = value_word(at, value)
        high = HIGH[at]
        if high:
            self.values[high] = high_word(value)

    def span(self, first: i64, end: i64) -> PacketFields:
        values = self.values
        fields = [0] * int(end - first)
        for at in range(first, end):
            if values[at] or HIGH[at]:
                fields[at - first] = self.get(at)
        return fields

    def copy_from(self, packet: PacketFields, first: i64, end: i64) -> None:
        """Copy fields of a packet into words that are still 0."""
        for at in range(first, end):
            value = packet[at]
            if value:
                self.set(at, value)

    def consult(self, at: i64, mask: int) -> None:
        self.read[at] |= mask_word(at, mask) & ~self.known[at]
        high = HIGH[at]
        if high:
            self.read[high] |= high_word(mask) & ~self.known[high]

    def set_known(self, at: i64, value: int, mask: int) -> None:
        self._set_bits(at, value_word(at, value & mask), mask_word(at, mask))
        high = HIGH[at]
        if high:
            self._set_bits(high, high_word(value), high_word(mask))

    def _set_bits(self, word: i64, value: u64, mask: u64) -> None:
        self.values[word] = self.values[word] & ~mask | value & mask
        self.known[word] |= mask

    def clear(self, first: i64, end: i64) -> None:
        values = self.values
        known = self.known
        for at in range(first, end):
            values[at] = 0
            known[at] = ONES
            high = HIGH[at]
            if high:
                values[high] = 0
                known[high] = ONES

    def terms(self) -> Terms:
        """The bits that were read."""
        read = self.read
        listed = BytesWriter()
        for word in range(len(read)):
            if read[word]:
                write_u16_le(listed, u16(word))
                write_u64_le(listed, read[word])
        return _terms_of(listed.getvalue())


@lru_cache(maxsize=4096)
def _terms_of(listed: bytes) -> Terms:
    """Convert a list of words, each after two bytes with its number. Most translations read the same bits as others."""
    read = _ZEROS[:]
    for start in range(0, len(listed), 10):
        read[i64(read_u16_le(listed, start))] = read_u64_le(listed, start + 2)

    terms: list[tuple[int, int]] = []
    for at in range(i64(slot.SLOTS)):
        high = HIGH[at]
        low_bits = read[at] & _WIDTHS[at]
        high_bits: u64 = read[high] if high else 0
        if at >= slot.TUN_METADATA0 and low_bits & _TOP_BIT:
            terms.append((int(at), int(low_bits) | _ABOVE_TOP_BIT))
        elif low_bits or high_bits:
            terms.append((int(at), joined(high_bits, low_bits)))
    return tuple(terms)
