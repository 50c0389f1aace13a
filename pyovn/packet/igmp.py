"""IGMP (RFC 2236, RFC 3376): queries, reports and leaves."""

from __future__ import annotations

from collections.abc import Iterator
from struct import Struct
from typing import NamedTuple

from pyovn.packet.checksum import checksum
from pyovn.packet.malformed import Malformed

PROTOCOL = 2
QUERY = 0x11
REPORT_V1 = 0x12
REPORT_V2 = 0x16
LEAVE = 0x17
REPORT_V3 = 0x22
_HEADER = Struct("!BBHI")
_RECORD = Struct("!BBHI")


class Record(NamedTuple):
    """One group in a version 3 report: record type (RFC 3376, 4.2.12), group and sources."""

    kind: int
    group: int
    sources: tuple[int, ...] = ()


class Igmp(NamedTuple):
    """An IGMP message.

    `time` is the maximum response time in tenths of a second. `records` holds the groups of a version 3 report, and
    `rest` the bytes after the header of any other message.
    """

    type: int
    time: int
    group: int
    records: tuple[Record, ...] = ()
    rest: bytes = b""


def parse(data: bytes) -> Igmp:
    """Parse a message; `Malformed` if it is truncated or its checksum is wrong."""
    if len(data) < _HEADER.size:
        raise Malformed("igmp", f"{len(data)} bytes are too short for an IGMP message")
    if checksum(data):
        raise Malformed("igmp", "the checksum is wrong")
    kind, time, _, group = _HEADER.unpack_from(data)
    if kind == REPORT_V3:
        return Igmp(kind, time, 0, tuple(_records(data, group & 0xFFFF)))
    return Igmp(kind, time, group, (), data[_HEADER.size :])


def _records(data: bytes, count: int) -> Iterator[Record]:
    at = _HEADER.size
    for _ in range(count):
        if at + _RECORD.size > len(data):
            raise Malformed("igmp", f"{len(data)} bytes are too short for {count} group records")
        kind, extra, sources, group = _RECORD.unpack_from(data, at)
        at += _RECORD.size
        end = at + 4 * sources
        if end + 4 * extra > len(data):
            raise Malformed("igmp", f"{len(data) - at} bytes are too short for {sources} source addresses")
        yield Record(kind, group, tuple(int.from_bytes(data[n : n + 4], "big") for n in range(at, end, 4)))
        at = end + 4 * extra


def build(message: Igmp) -> bytes:
    kind, time, group, records, rest = message
    if kind == REPORT_V3:
        group = len(records)
        rest = b"".join(
            _RECORD.pack(record.kind, 0, len(record.sources), record.group)
            + b"".join(s.to_bytes(4, "big") for s in record.sources)
            for record in records
        )
    return _HEADER.pack(kind, time, checksum(_HEADER.pack(kind, time, 0, group) + rest), group) + rest
