"""The destination of a frame, by which overloaded queues tell the guests behind one port apart."""

from __future__ import annotations

_TAGS = b"\x81\x00", b"\x88\xa8"
_ADDRESSES = {b"\x08\x00": (18, 22), b"\x86\xdd": (26, 42)}
"""By Ethernet type: where the destination address begins and ends, counted from the type."""


def destination_of(frame: bytes) -> bytes:
    """The Ethernet and IP destination addresses; only the first for multicast, so that a scan by broadcasts has one destination."""
    at = 16 if frame[12:14] in _TAGS else 12
    place = _ADDRESSES.get(frame[at : at + 2])
    return frame[:6] if place is None or frame[0] & 1 else frame[:6] + frame[at + place[0] : at + place[1]]
