"""A tracked TCP or UDP connection as a *record* of 100 bytes, in which gateways copy connections.

A record has the original tuple, the reply tuple, the label and the mark, in network byte order. It has no sequence
numbers and no timeout, so it stays the same while the connection lasts, and scans can compare records without decoding
them. The layout is that of the eBPF datapath's table, from which records are cut.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import IntEnum
from struct import Struct
from typing import NamedTuple

from pyovn.packet.flow import TCP, UDP

_TUPLE = Struct("!16s16sHHBBH")
_ZONE = 2
_REPLY_AT = _TUPLE.size
_LABEL_AT = 2 * _TUPLE.size
_MARK_AT = _LABEL_AT + 16
SIZE = _MARK_AT + 4
ZONE = slice(_REPLY_AT - _ZONE, _REPLY_AT)
"""The place of the zone's number."""
PORTABLE_SIZE = SIZE - 2 * _ZONE
_PROTOCOL_AT = 36
_IPV4_PADDING = bytes(12)


class Change(IntEnum):
    """The ways to write records into a connection table."""

    ADD = 0
    """Add an established connection. If it exists with the same record, renew it. Any other entry with one of its
    tuples stays, and the record is refused.
    """
    RENEW = 1
    """Restart the timeout, if the connection still exists."""
    REMOVE = 2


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


def protocol_of(record: bytes) -> int:
    return record[_PROTOCOL_AT]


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
