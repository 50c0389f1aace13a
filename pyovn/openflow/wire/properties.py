"""Properties: type, length and payload, padded to 8 bytes (OpenFlow 1.5.1, 7.2.1.2 and others)."""

from __future__ import annotations

from struct import Struct

from pyovn.openflow.error import Fault, OpenFlowError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Final

_HEAD: Final = Struct(">HH")
_PADDING: Final = [bytes(size) for size in range(8)]


def encode_property(kind: int, payload: bytes) -> bytes:
    """Encode a property, padded with zeros to a multiple of 8 bytes. Its length field excludes the padding."""
    size = 4 + len(payload)
    return _HEAD.pack(kind, size) + payload + _PADDING[-size % 8]


def encode_short(kind: int, value: int) -> bytes:
    """Encode a 16-bit property with two bytes of padding, which its length field includes."""
    return encode_property(kind, value.to_bytes(2, "big") + b"\0\0")


def read_properties(data: bytes) -> Iterator[tuple[int, bytes]]:
    """Yield (type, payload) for each property. The last property may lack its padding."""
    at = 0
    while at < len(data):
        if len(data) < at + 4:
            raise OpenFlowError(Fault.OFPBPC_BAD_LEN, f"property header is truncated: {len(data) - at} of 4 bytes")
        kind, size = _HEAD.unpack_from(data, at)
        if size < 4 or at + size > len(data):
            raise OpenFlowError(Fault.OFPBPC_BAD_LEN, f"bad property length {size}, with {len(data) - at} bytes left")
        yield kind, data[at + 4 : at + size]
        at += size + -size % 8
