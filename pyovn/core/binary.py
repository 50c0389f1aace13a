"""Reads and writes the integers of binary formats, for modules that mypyc compiles.

In a compiled installation, these names are those of the library `librt`. mypyc turns a call into a few machine
instructions, and the fixed-width integers into machine words, so no Python object is made. Each read is checked against
the length of the data.

Other installations lack that library, and get the equivalent functions of `plain_binary`. Their integers never wrap
around, so code must mask a result that can overflow.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyovn.core.compiled import IS_COMPILED

if TYPE_CHECKING or IS_COMPILED:
    from librt.strings import (
        BytesWriter,
        read_u16_be,
        read_u16_le,
        read_u32_be,
        read_u32_le,
        read_u64_be,
        read_u64_le,
        write_u16_be,
        write_u16_le,
        write_u32_be,
        write_u32_le,
        write_u64_le,
    )
    from mypy_extensions import i64, u64
else:
    from pyovn.core.plain_binary import (
        BytesWriter,
        i64,
        read_u16_be,
        read_u16_le,
        read_u32_be,
        read_u32_le,
        read_u64_be,
        read_u64_le,
        u64,
        write_u16_be,
        write_u16_le,
        write_u32_be,
        write_u32_le,
        write_u64_le,
    )

__all__ = [
    "BytesWriter",
    "i64",
    "read_u16_be",
    "read_u16_le",
    "read_u32_be",
    "read_u32_le",
    "read_u64_be",
    "read_u64_le",
    "u64",
    "write_u16_be",
    "write_u16_le",
    "write_u32_be",
    "write_u32_le",
    "write_u64_le",
]
