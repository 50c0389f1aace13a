"""The items that gateways send each other in their stream.

An item has a kind, the id of a zone, a count, and that many connection records without their zone numbers.
"""

from __future__ import annotations

import struct
from collections import deque
from collections.abc import Sequence
from enum import IntEnum
from typing import NamedTuple

from pyovn.controller.copying.channel import MAX_PAYLOAD
from pyovn.controller.copying.zones import ID_SIZE
from pyovn.packet import connection_record
from pyovn.packet.connection_record import PORTABLE_SIZE

_HEADER = struct.Struct(f"!B{ID_SIZE}sB")


class Kind(IntEnum):
    # From the next gateway to the active one.
    SUBSCRIBE = 1
    UNSUBSCRIBE = 2
    COMPLETE = 3
    """The snapshot is in the sender's table."""

    # From the active gateway.
    BEGIN = 4
    """A snapshot begins."""
    ADD = 5
    REMOVE = 6
    END = 7
    """The snapshot ends. The connections that it did not have are over."""


class Item(NamedTuple):
    kind: Kind
    zone: bytes
    records: Sequence[bytes] = ()


def parse(payload: bytes) -> list[Item] | None:
    """The items of a payload, with portable records; None if it is invalid."""
    items = []
    at = 0
    while at < len(payload):
        if at + _HEADER.size > len(payload):
            return None
        kind, zone, count = _HEADER.unpack_from(payload, at)
        start = at + _HEADER.size
        at = start + count * PORTABLE_SIZE
        if at > len(payload) or not min(Kind) <= kind <= max(Kind):
            return None
        items.append(Item(Kind(kind), zone, list(connection_record.split(payload[start:at], PORTABLE_SIZE))))
    return items


class Outbox:
    """The items that wait for room in the stream. Their records still have this host's zone numbers."""

    def __init__(self) -> None:
        self._items: deque[Item] = deque()
        self._sent = 0
        """The number of the first item's records that are gone."""

    def append(self, item: Item) -> None:
        self._items.append(item)

    def next_payload(self) -> bytes:
        """Take as much as fits into one frame; empty if nothing waits."""
        payload = b""
        while self._items:
            kind, zone, records = self._items[0]
            room = (MAX_PAYLOAD - len(payload) - _HEADER.size) // PORTABLE_SIZE
            if room < 1:
                break
            part = records[self._sent : self._sent + room]
            payload += _HEADER.pack(kind, zone, len(part)) + b"".join(map(connection_record.without_zone, part))
            self._sent += len(part)
            if self._sent == len(records):
                self._items.popleft()
                self._sent = 0
        return payload
