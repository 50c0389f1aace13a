"""A tracked TCP or UDP connection as a *record* of 100 bytes, in which gateways copy connections.

A record has the original tuple, the reply tuple, the label and the mark, in network byte order. It has no sequence
numbers and no timeout, so it stays the same while the connection lasts, and scans can compare records without decoding
them. The layout is that of the eBPF datapath's table, from which records are cut. A *key* is one of the tuples.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from enum import IntEnum
from struct import Struct
from typing import NamedTuple

from pyovn.packet.flow import TCP, UDP

_TUPLE = Struct("!16s16sHHBBH")
_ZONE = 2
KEY_SIZE = _REPLY_AT = _TUPLE.size
_LABEL_AT = 2 * _TUPLE.size
_MARK_AT = _LABEL_AT + 16
SIZE = _MARK_AT + 4
ZONE = slice(_REPLY_AT - _ZONE, _REPLY_AT)
"""The place of the zone's number."""
PORTABLE_SIZE = SIZE - 2 * _ZONE
_PROTOCOL_AT = 36
_IPV4_PADDING = bytes(12)
OWN_TIMEOUT = 0
"""In a renewal, this stands for the timeout that the table gives any established connection of the protocol."""


class Change(IntEnum):
    """The ways to write records into a connection table."""

    ADD = 0
    """Add a standby's copy, or renew it. It is refused if an entry has one of its tuples, and does not give way."""
    RENEW = 1
    """Restart the timeout, if the connection still exists."""
    REMOVE = 2
    ADOPT = 3
    """Like `ADD`, for a zone that carries traffic. If the connection exists, it stays as it is."""


class Progress(IntEnum):
    UNANSWERED = 0
    ANSWERED = 1
    """It has had a reply, but is not assured yet."""
    LASTING = 2
    """It is a UDP stream, or an established TCP connection on which at least one end may still send."""
    CLOSED = 3


class Found(NamedTuple):
    """An entry of a table."""

    record: bytes
    progress: Progress
    has_numbers: bool = False
    """Whether it has learned sequence numbers from packets."""

    def gives_way(self, change: Change, record: bytes) -> bool:
        """Whether a record that has one of this entry's tuples replaces it.

        A copy must have no sequence numbers. They would go stale while another gateway forwards, and a tracker learns
        nothing from segments outside its windows. It would then shorten the timeout, and reject resets.
        """
        if self.progress is Progress.UNANSWERED:
            return True
        if change is not Change.ADD:
            return False
        is_used = self.has_numbers or self.progress is Progress.ANSWERED
        return self.progress is Progress.CLOSED or (self.record == record and is_used)


class Events(NamedTuple):
    """The connections that have changed, in order. These are hints: only a look-up shows an entry's state."""

    keys: Sequence[bytes] = ()
    """The original tuples."""
    ended: Sequence[int] = b""
    """For each key, whether the connection has ended."""
    are_lost: bool = False
    """Whether some events are missing."""


class TableUsage(NamedTuple):
    """The number of entries in a table, and its size. That is 0 if it is unknown or unlimited."""

    used: int = 0
    size: int = 0


class Ends(NamedTuple):
    """One direction of a connection. Addresses have 16 bytes, and an IPv4 address is in the last four."""

    src: bytes
    dst: bytes
    sport: int
    dport: int
    protocol: int
    family: int
    zone: int


class Fields(NamedTuple):
    original: Ends
    reply: Ends
    label: bytes
    mark: bytes


def build(fields: Fields) -> bytes:
    return _TUPLE.pack(*fields.original) + _TUPLE.pack(*fields.reply) + fields.label + fields.mark


def join_tuple(src: bytes, dst: bytes, rest: bytes) -> bytes:
    """One tuple of a record, from addresses of either size and the encoded ports, protocol, family and zone."""
    return src.rjust(16, b"\0") + dst.rjust(16, b"\0") + rest


def parse(record: bytes) -> Fields:
    original = Ends(*_TUPLE.unpack_from(record))
    reply = Ends(*_TUPLE.unpack_from(record, _REPLY_AT))
    return Fields(original, reply, record[_LABEL_AT:_MARK_AT], record[_MARK_AT:])


def is_valid(record: bytes) -> bool:
    """Whether a record from outside describes a TCP or UDP connection."""
    original, reply, _, _ = parse(record)
    if (original.protocol, original.family, original.zone) != (reply.protocol, reply.family, reply.zone):
        return False
    if original.protocol not in (TCP, UDP) or original.family not in (4, 6) or original == reply:
        return False
    addresses = (original.src, original.dst, reply.src, reply.dst)
    return original.family == 6 or all(address.startswith(_IPV4_PADDING) for address in addresses)


def key_of(record: bytes) -> bytes:
    return record[:KEY_SIZE]


def reply_key_of(record: bytes) -> bytes:
    return record[_REPLY_AT:_LABEL_AT]


def parse_key(key: bytes) -> Ends:
    return Ends(*_TUPLE.unpack(key))


def build_key(ends: Ends) -> bytes:
    return _TUPLE.pack(*ends)


def protocol_of(record: bytes) -> int:
    return record[_PROTOCOL_AT]


def family_of(record: bytes) -> int:
    return record[_PROTOCOL_AT + 1]


def zone_of(record: bytes) -> int:
    return int.from_bytes(record[ZONE])


def split(data: bytes, size: int = SIZE) -> Iterator[bytes]:
    """The records that follow each other in `data`."""
    return (data[at : at + size] for at in range(0, len(data) - size + 1, size))


def without_zone(record: bytes) -> bytes:
    """A record's portable form. Each host has its own numbers for the zones."""
    return record[: _REPLY_AT - _ZONE] + record[_REPLY_AT : _LABEL_AT - _ZONE] + record[_LABEL_AT:]


def with_zone(portable: bytes, zone: int) -> bytes:
    number = zone.to_bytes(_ZONE)
    size = _TUPLE.size - _ZONE
    return portable[:size] + number + portable[size : 2 * size] + number + portable[2 * size :]
