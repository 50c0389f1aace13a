"""The items that gateways send each other in their stream.

An item has a kind, the id of a zone, a count, and that many connection records without their zone numbers.
From `HELLO` on, the kinds also have a number. 26.3.12 drops a payload that has such a kind, and sends no `HELLO`.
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
NO_ZONE = bytes(ID_SIZE)
_NUMBER = struct.Struct("!I")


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

    HELLO = 8
    """The first item of a stream, alone in its payload. Only a peer that has sent it gets the kinds below."""
    MISSING = 9
    """From the next gateway: the number of copies that its table lacks."""

    # From a former gateway to the new one (`handover.py`).
    HANDOVER = 10
    HANDOVER_ANSWERED = 11
    """Connections that have had a reply, but are not lasting yet."""
    HANDOVER_END = 12

    TAKEN = 13
    """The answer to `HANDOVER_END`, with the number of connections that the table has refused."""

    # Before a planned move (`hurry.py`).
    HURRY = 14
    CAUGHT_UP = 15
    """The answer to `HURRY`, with the same number."""
    WILL_YIELD = 16
    """The sender is about to hand over all its zones."""


class Item(NamedTuple):
    kind: Kind
    zone: bytes
    records: Sequence[bytes] = ()
    number: int = 0


def parse(payload: bytes) -> list[Item] | None:
    """The items of a payload, with portable records; None if it is invalid."""
    items = []
    at = 0
    while at < len(payload):
        if at + _HEADER.size > len(payload):
            return None
        kind, zone, count = _HEADER.unpack_from(payload, at)
        number_at = at + _HEADER.size
        start = number_at + (_NUMBER.size if kind >= Kind.HELLO else 0)
        at = start + count * PORTABLE_SIZE
        if at > len(payload) or not min(Kind) <= kind <= max(Kind):
            return None
        records = list(connection_record.split(payload[start:at], PORTABLE_SIZE))
        items.append(Item(Kind(kind), zone, records, int.from_bytes(payload[number_at:start])))
    return items


class Outbox:
    """The items that wait for room in the stream. Their records still have this host's zone numbers."""

    def __init__(self) -> None:
        self._items: deque[Item] = deque()
        self._sent = 0
        """The number of the first item's records that are gone."""
        self.backlog = 0
        """The number of items and records that wait."""

    def append(self, item: Item) -> None:
        self._items.append(item)
        self.backlog += 1 + len(item.records)

    def next_payload(self) -> bytes:
        """Take as much as fits into one frame; empty if nothing waits."""
        payload = b""
        while self._items:
            kind, zone, records, number = self._items[0]
            suffix = _NUMBER.pack(number) if kind >= Kind.HELLO else b""
            room = (MAX_PAYLOAD - len(payload) - _HEADER.size - len(suffix)) // PORTABLE_SIZE
            if room < 1:
                break
            part = records[self._sent : self._sent + room]
            payload += _HEADER.pack(kind, zone, len(part)) + suffix
            payload += b"".join(map(connection_record.without_zone, part))
            self._sent += len(part)
            self.backlog -= len(part)
            if self._sent == len(records):
                self._items.popleft()
                self._sent = 0
                self.backlog -= 1
            if kind is Kind.HELLO:
                break
        return payload
