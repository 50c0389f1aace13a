"""Extracts a frame's destination addresses.

Overloaded packet queues use them to tell apart the VMs that are reached through the same bridge port.
"""

from __future__ import annotations

_TAGS = b"\x81\x00", b"\x88\xa8"
_ADDRESSES = {b"\x08\x00": (18, 22), b"\x86\xdd": (26, 42)}
"""The start and end of the IP destination address, as offsets from the EtherType field, keyed by EtherType."""


def destination_of(frame: bytes) -> bytes:
    """The destination MAC and IP addresses.

    For multicast and non-IP frames only the MAC address is used, so that an address scan by broadcast counts as one
    destination.
    """
    at = 16 if frame[12:14] in _TAGS else 12
    place = _ADDRESSES.get(frame[at : at + 2])
    return frame[:6] if place is None or frame[0] & 1 else frame[:6] + frame[at + place[0] : at + place[1]]
