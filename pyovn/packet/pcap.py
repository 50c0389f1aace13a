"""Capture files in libpcap's classic format: frames with their times in seconds."""

from __future__ import annotations

from collections.abc import Iterable
from struct import Struct
from typing import NamedTuple

from pyovn.packet.malformed import Malformed

_FILE = ("IHHiIII", 0xA1B2C3D4)
_ETHERNET = 1
_SNAPLEN = 65535
_HEADER_SIZE = 24
_RECORD_SIZE = 16
_RECORD = Struct("<IIII")
HEADER = Struct("<" + _FILE[0]).pack(_FILE[1], 2, 4, 0, 0, _SNAPLEN, _ETHERNET)
"""The header that starts every file written here: little-endian, version 2.4, Ethernet."""


class Capture(NamedTuple):
    """A frame with its time."""

    time_s: float
    frame: bytes


def build(captures: Iterable[Capture]) -> bytes:
    """Encode a whole capture file, little-endian with microsecond timestamps."""
    return b"".join((HEADER, *(record(capture) for capture in captures)))


def record(capture: Capture) -> bytes:
    """Encode one frame with its record header, for appending to a file."""
    seconds, microseconds = divmod(round(capture.time_s * 1_000_000), 1_000_000)
    return _RECORD.pack(seconds, microseconds, len(capture.frame), len(capture.frame)) + capture.frame


def parse(data: bytes) -> list[Capture]:
    """Parse a file of either byte order; `Malformed` if it is invalid. An incomplete last record is dropped."""
    order = next(
        (order for order in "<>" if len(data) >= _HEADER_SIZE and Struct(order + "I").unpack_from(data)[0] == _FILE[1]),
        None,
    )
    if order is None:
        raise Malformed("pcap", "not a classic pcap file with microsecond timestamps")
    record = Struct(order + "IIII")
    captures = []
    at = _HEADER_SIZE
    while at + _RECORD_SIZE <= len(data):
        seconds, microseconds, size, _ = record.unpack_from(data, at)
        at += _RECORD_SIZE + size
        if at > len(data):
            break
        captures.append(Capture(seconds + microseconds / 1_000_000, data[at - size : at]))
    return captures
