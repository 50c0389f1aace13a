"""Reads a packet's fields from the flow key that a kernel datapath has made for it."""

from __future__ import annotations

from typing import final

from pyovn.core.binary import (
    i64,
    read_u16_be,
    read_u16_le,
    read_u32_be,
    read_u32_le,
    read_u64_be,
    read_u64_le,
    u64,
)
from pyovn.packet import slot
from pyovn.packet.flow import PacketFields


@final
class KeyField:
    """The `size` bytes of a key from byte `start` on, which hold the field with index `at` in `PacketFields`."""

    def __init__(self, at: int, start: int, size: int, is_little_endian: bool = False) -> None:
        self.at: i64 = at
        self.start: i64 = start
        self.size: i64 = size
        self.is_little_endian = is_little_endian


def read_fields(key: bytes, fields: list[KeyField]) -> PacketFields:
    """The values of these fields in a key. All other fields are 0."""
    flow = [0] * slot.SLOTS
    for field in fields:
        if field.is_little_endian:
            value = _little_endian(key, field.start, field.size)
        else:
            value = big_endian(key, field.start, field.size)
        if value:
            flow[field.at] = value
    return flow


def big_endian(key: bytes, start: i64, size: i64) -> int:
    """The number in `size` bytes of a key, in network byte order."""
    if size == 1:
        return key[start]
    if size == 2:
        return int(read_u16_be(key, start))
    if size == 4:
        return int(read_u32_be(key, start))
    if size == 6:
        return int(i64(read_u16_be(key, start)) << 32 | i64(read_u32_be(key, start + 2)))
    if size == 16:
        return _joined(read_u64_be(key, start), read_u64_be(key, start + 8))
    return int.from_bytes(key[start : start + size], "big")


def _little_endian(key: bytes, start: i64, size: i64) -> int:
    if size == 2:
        return int(read_u16_le(key, start))
    if size == 4:
        return int(read_u32_le(key, start))
    if size == 16:
        return _joined(read_u64_le(key, start + 8), read_u64_le(key, start))
    return int.from_bytes(key[start : start + size], "little")


def _joined(high: u64, low: u64) -> int:
    return int(high) << 64 | int(low) if high else int(low)
