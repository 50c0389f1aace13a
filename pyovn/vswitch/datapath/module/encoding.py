"""Netlink's attributes and integers in a form that compiled code handles without Python objects.

Netlink uses the byte order of the host.
"""

from __future__ import annotations

import sys
from typing import Final

from pyovn.core.binary import (
    BytesWriter,
    i64,
    read_u16_be,
    read_u16_le,
    read_u32_be,
    read_u32_le,
    write_u16_be,
    write_u16_le,
    write_u32_be,
    write_u32_le,
)
from pyovn.vswitch.datapath.module.uapi import PacketAttr

IS_LITTLE_ENDIAN: Final = sys.byteorder == "little"
HEADER: Final = 4
"""The size of an attribute's header."""


def read_u16(data: bytes, at: i64) -> i64:
    return i64(read_u16_le(data, at) if IS_LITTLE_ENDIAN else read_u16_be(data, at))


def read_u32(data: bytes, at: i64) -> i64:
    return i64(read_u32_le(data, at) if IS_LITTLE_ENDIAN else read_u32_be(data, at))


def write_u16(writer: BytesWriter, number: int) -> None:
    if IS_LITTLE_ENDIAN:
        write_u16_le(writer, number)
    else:
        write_u16_be(writer, number)


def write_u32(writer: BytesWriter, number: int) -> None:
    if IS_LITTLE_ENDIAN:
        write_u32_le(writer, number)
    else:
        write_u32_be(writer, number)


def write_header(writer: BytesWriter, kind: int, size: int) -> None:
    """Begin an attribute whose value has `size` bytes."""
    write_u16(writer, HEADER + size)
    write_u16(writer, kind)


def write_attribute(writer: BytesWriter, kind: int, data: bytes) -> None:
    write_header(writer, kind, len(data))
    writer.write(data)
    for _ in range(-len(data) & 3):
        writer.append(0)


def attribute(kind: int, data: bytes) -> bytes:
    """Encode an attribute. `data` may consist of attributes."""
    writer = BytesWriter()
    write_attribute(writer, kind, data)
    return writer.getvalue()


def u32(kind: int, value: int) -> bytes:
    """Encode a 32-bit attribute."""
    writer = BytesWriter()
    write_header(writer, kind, 4)
    write_u32(writer, value)
    return writer.getvalue()


def execution(frame: bytes, key: bytes, actions: bytes) -> bytes:
    """The attributes of a request that executes actions on a frame."""
    writer = BytesWriter()
    write_attribute(writer, PacketAttr.PACKET, frame)
    write_attribute(writer, PacketAttr.KEY, key)
    write_attribute(writer, PacketAttr.ACTIONS, actions)
    return writer.getvalue()
