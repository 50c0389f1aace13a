"""Fast forms of netlink's attribute encoding, for the requests that every miss needs."""

from __future__ import annotations

from struct import Struct
from typing import Final

_ATTRIBUTE32: Final = Struct("=HHI").pack
_HEADER: Final = Struct("=HH").pack
_PADDING: Final = [b"", b"\0\0\0", b"\0\0", b"\0"]


def u32(kind: int, value: int) -> bytes:
    """Encode a 32-bit attribute."""
    return _ATTRIBUTE32(8, kind, value)


def joined(parts: list[tuple[int, bytes]], tail: bytes = b"") -> bytes:
    """Encode attributes, given as (type, data), followed by `tail`."""
    pieces: list[bytes] = []
    for kind, data in parts:
        pieces.append(_HEADER(4 + len(data), kind))
        pieces.append(data)
        pieces.append(_PADDING[len(data) & 3])
    pieces.append(tail)
    return b"".join(pieces)
