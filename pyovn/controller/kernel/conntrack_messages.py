"""Converts between connection records and the messages of ctnetlink (linux/netfilter/nfnetlink_conntrack.h)."""

from __future__ import annotations

import socket
import struct
from collections.abc import Iterator
from typing import NamedTuple

from pyovn.packet import connection_record
from pyovn.packet.connection_record import Ends, Found, Progress, TableUsage
from pyovn.packet.flow import TCP, UDP
from pyovn.runtime.linux.netlink import attribute, attribute_spans, attributes

NEW = 0x100
GET = 0x101
DELETE = 0x102
GET_USAGE = 0x105
USAGE_REQUEST = bytes(4)

_NESTED = 0x8000
_HEAD_SIZE = 4
_ORIGINAL, _REPLY, _STATUS, _PROTOINFO, _NAT_SOURCE, _TIMEOUT, _MARK = 1, 2, 3, 4, 6, 7, 8
_NAT_DESTINATION, _ZONE, _LABELS, _STATUS_MASK = 13, 18, 22, 26
_ADDRESSES, _PORTS = 1, 2
_FIRST_ADDRESS = {4: 1, 6: 3}
_PROTOCOL, _SOURCE_PORT, _DESTINATION_PORT = 1, 2, 3
_NAT_ADDRESS = {4: 1, 6: 4}
_NAT_PORTS, _LOWEST_PORT, _HIGHEST_PORT = 3, 1, 2
_TCP_INFO, _TCP_STATE, _TCP_SCALES, _TCP_FLAGS = 1, 1, (2, 3), (4, 5)

_SEEN_REPLY, _ASSURED, _CONFIRMED = 2, 4, 8
_SYN_SENT, _SYN_RECV, _ESTABLISHED, _FIN_WAIT, _CLOSE_WAIT, _SYN_SENT2 = 1, 2, 3, 4, 5, 9
_ENTRIES, _MAX_ENTRIES = 1, 2
_MAX_SCALE = 14
_WINDOW_SCALE, _SACK, _LIBERAL, _IS_WAITING, _HAS_ACKNOWLEDGED = 0x01, 0x02, 0x08, 0x10, 0x20
_COPY_FLAGS = _WINDOW_SCALE | _SACK | _LIBERAL
"""Linux ignores the window scales unless both directions have `_WINDOW_SCALE`."""
_FAMILIES = {4: socket.AF_INET, 6: socket.AF_INET6}
_NO_LABEL = bytes(16)
MAX_LAYOUTS = 64


def _nest(kind: int, *parts: bytes) -> bytes:
    return attribute(kind | _NESTED, b"".join(parts))


def _address(address: bytes, family: int) -> bytes:
    return address[-4:] if family == 4 else address


def _tuple(kind: int, ends: Ends) -> bytes:
    first = _FIRST_ADDRESS[ends.family]
    addresses = _nest(
        _ADDRESSES,
        attribute(first, _address(ends.src, ends.family)),
        attribute(first + 1, _address(ends.dst, ends.family)),
    )
    ports = _nest(
        _PORTS,
        attribute(_PROTOCOL, bytes((ends.protocol,))),
        attribute(_SOURCE_PORT, ends.sport.to_bytes(2)),
        attribute(_DESTINATION_PORT, ends.dport.to_bytes(2)),
    )
    return _nest(kind, addresses, ports)


def dump_request() -> bytes:
    """A request for all assured connections. Linux before 5.15 sends the others too."""
    assured = _ASSURED.to_bytes(4)
    return bytes(_HEAD_SIZE) + attribute(_STATUS, assured) + attribute(_STATUS_MASK, assured)


class _Identity:
    """The body of a request that names a connection, with gaps for a key's values. Each look-up needs one."""

    def __init__(self, family: int) -> None:
        ends = Ends(bytes(16), bytes(16), 0, 0, 0, family, 0)
        body = bytes((_FAMILIES[family], 0, 0, 0)) + _tuple(_ORIGINAL, ends) + attribute(_ZONE, bytes(2))
        spans = _spans(body, _HEAD_SIZE, len(body))
        gaps = [place for path, place in spans if path not in _CONTAINERS]
        self._format = body[: gaps[0].start].replace(b"%", b"%%")
        for gap, following in zip(gaps, [*gaps[1:], slice(len(body), None)]):
            self._format += b"%b" + body[gap.stop : following.start].replace(b"%", b"%%")
        padding = 12 if family == 4 else 0
        self._values = struct.Struct(f"{padding}x{16 - padding}s{padding}x{16 - padding}s2s2s1sx2s")

    def of(self, key: bytes) -> bytes:
        src, dst, sport, dport, protocol, zone = self._values.unpack_from(key)
        return self._format % (src, dst, protocol, sport, dport, zone)


def identity(key: bytes) -> bytes:
    """The body of a request that names the connection that has a key in either direction. A record will do."""
    return _IDENTITIES[connection_record.family_of(key)].of(key)


def usage_in(body: bytes) -> TableUsage:
    values = dict(attributes(body[_HEAD_SIZE:]))
    return TableUsage(int.from_bytes(values.get(_ENTRIES, b"")), int.from_bytes(values.get(_MAX_ENTRIES, b"")))


def renewal(record: bytes, timeout_s: int) -> bytes:
    """The body of a request that restarts a connection's timeout, and forgets that data awaits an acknowledgment.

    If a copy's first segment is a retransmission, Linux can take all later ones to be outside the windows. It lets them
    pass, but would wait for that acknowledgment for ever, with a timeout of five minutes.
    """
    body = identity(record) + attribute(_TIMEOUT, timeout_s.to_bytes(4))
    return body + _NOT_WAITING if connection_record.protocol_of(record) == TCP else body


def creation(record: bytes, timeout_s: int) -> bytes:
    """The body of a request that creates an established connection.

    Only the NAT attributes make the kernel translate packets. It applies them to the untranslated reply tuple.
    """
    original, reply, label, mark = connection_record.parse(record)
    untranslated = original._replace(src=original.dst, dst=original.src, sport=original.dport, dport=original.sport)
    parts = [
        identity(record),
        attribute(_TIMEOUT, timeout_s.to_bytes(4)),
        _tuple(_REPLY, untranslated),
        attribute(_STATUS, (_SEEN_REPLY | _ASSURED | _CONFIRMED).to_bytes(4)),
        attribute(_MARK, mark),
    ]
    if label != _NO_LABEL:
        parts.append(attribute(_LABELS, label[::-1]))
    if (reply.src, reply.sport) != (original.dst, original.dport):
        parts.append(_translation(_NAT_DESTINATION, reply.src, reply.sport, original.family))
    if (reply.dst, reply.dport) != (original.src, original.sport):
        parts.append(_translation(_NAT_SOURCE, reply.dst, reply.dport, original.family))
    if original.protocol == TCP:
        parts.append(_ESTABLISHED_WITHOUT_NUMBERS)
    return b"".join(parts)


def _translation(kind: int, address: bytes, port: int, family: int) -> bytes:
    ports = _nest(_NAT_PORTS, attribute(_LOWEST_PORT, port.to_bytes(2)), attribute(_HIGHEST_PORT, port.to_bytes(2)))
    return _nest(kind, attribute(_NAT_ADDRESS[family], _address(address, family)), ports)


_ESTABLISHED_WITHOUT_NUMBERS = _nest(
    _PROTOINFO,
    _nest(
        _TCP_INFO,
        attribute(_TCP_STATE, bytes((_ESTABLISHED,))),
        *(attribute(kind, bytes((_MAX_SCALE,))) for kind in _TCP_SCALES),
        *(attribute(kind, bytes((_COPY_FLAGS, _COPY_FLAGS))) for kind in _TCP_FLAGS),
    ),
)
_NOT_WAITING = _nest(_PROTOINFO, _nest(_TCP_INFO, *(attribute(kind, bytes((0, _IS_WAITING))) for kind in _TCP_FLAGS)))

Path = tuple[int, ...]
_CONTAINERS = {
    (_ORIGINAL,), (_ORIGINAL, _ADDRESSES), (_ORIGINAL, _PORTS), (_REPLY,), (_REPLY, _ADDRESSES), (_REPLY, _PORTS),
    (_PROTOINFO,), (_PROTOINFO, _TCP_INFO),
}  # fmt: skip


def _spans(body: bytes, start: int, end: int, parent: Path = ()) -> Iterator[tuple[Path, slice]]:
    """The place of each attribute's value, in the order of the message."""
    for kind, first, last in attribute_spans(body, start, end):
        path = (*parent, kind)
        yield path, slice(first, last)
        if path in _CONTAINERS:
            yield from _spans(body, first, last, path)


_IDENTITIES = {family: _Identity(family) for family in _FAMILIES}


class _Places(NamedTuple):
    """The places of the values that a record needs. A missing value has an empty place."""

    ends: tuple[slice, ...]
    """For both directions: the source, the destination, and their ports."""
    protocol: slice
    zone: slice
    status: slice
    tcp_state: slice
    original_flags: slice
    reply_flags: slice
    mark: slice
    label: slice


class _Layout:
    """The arrangement of a message's attributes.

    A dump has only a few different ones. Comparing the headers with a known layout costs a tenth of parsing them.
    """

    def __init__(self, body: bytes) -> None:
        spans = dict(_spans(body, _HEAD_SIZE, len(body)))
        codes = []
        at = 0
        for place in spans.values():
            codes.append(f"{place.start - 4 - at}xI")
            at = place.start
        self._headers = struct.Struct("=" + "".join(codes))
        self._expected = self._headers.unpack_from(body)

        self.family = 4 if body[0] == socket.AF_INET else 6
        first = _FIRST_ADDRESS[self.family]
        ends: list[Path] = []
        for direction in (_ORIGINAL, _REPLY):
            ends += [(direction, _ADDRESSES, first), (direction, _ADDRESSES, first + 1)]
            ends += [(direction, _PORTS, _SOURCE_PORT), (direction, _PORTS, _DESTINATION_PORT)]
        others = (
            (_ORIGINAL, _PORTS, _PROTOCOL),
            (_ZONE,),
            (_STATUS,),
            (_PROTOINFO, _TCP_INFO, _TCP_STATE),
            *((_PROTOINFO, _TCP_INFO, kind) for kind in _TCP_FLAGS),
            (_MARK,),
            (_LABELS,),
        )
        missing = slice(0, 0)
        self.places = _Places(
            tuple(spans.get(path, missing) for path in ends), *(spans.get(path, missing) for path in others)
        )

    def fits(self, body: bytes) -> bool:
        return self._headers.unpack_from(body) == self._expected


class Decoder:
    """Turns the kernel's entries into records."""

    def __init__(self) -> None:
        self._layouts: dict[int, _Layout] = {}

    def _layout(self, body: bytes) -> _Layout:
        layout = self._layouts.get(len(body))
        if layout is None or not layout.fits(body):
            if len(self._layouts) >= MAX_LAYOUTS:
                self._layouts.clear()
            layout = self._layouts[len(body)] = _Layout(body)
        return layout

    def key(self, body: bytes) -> bytes | None:
        """The original tuple of an entry; None unless it is TCP or UDP."""
        layout = self._layout(body)
        places = layout.places
        protocol = int.from_bytes(body[places.protocol])
        if protocol not in (TCP, UDP):
            return None
        src, dst, sport, dport = places.ends[:4]
        kind = bytes((protocol, layout.family)) + body[places.zone].rjust(2, b"\0")
        return connection_record.join_tuple(body[src], body[dst], body[sport] + body[dport] + kind)

    def entry(self, body: bytes) -> Found | None:
        """None unless the entry is TCP or UDP."""
        layout = self._layout(body)
        progress = _progress(body, layout.places)
        if progress is None:
            return None
        flags = body[layout.places.original_flags][:1] + body[layout.places.reply_flags][:1]
        return Found(_record(body, layout), progress, any(each & _HAS_ACKNOWLEDGED for each in flags))

    def open_entry(self, body: bytes) -> Found | None:
        """Like `entry`, but None for a closed connection, and without `has_numbers`. Most new connections are short."""
        layout = self._layout(body)
        progress = _progress(body, layout.places)
        if progress is None or progress is Progress.CLOSED:
            return None
        return Found(_record(body, layout), progress)


def _progress(body: bytes, places: _Places) -> Progress | None:
    protocol = int.from_bytes(body[places.protocol])
    if protocol not in (TCP, UDP):
        return None
    status = int.from_bytes(body[places.status])
    state = int.from_bytes(body[places.tcp_state]) if protocol == TCP else _ESTABLISHED
    if not status & _SEEN_REPLY or state in (_SYN_SENT, _SYN_SENT2):
        return Progress.UNANSWERED
    if state in (_ESTABLISHED, _FIN_WAIT, _CLOSE_WAIT) and status & _ASSURED:
        return Progress.LASTING
    return Progress.ANSWERED if state in (_SYN_RECV, _ESTABLISHED) else Progress.CLOSED


def _record(body: bytes, layout: _Layout) -> bytes:
    places = layout.places
    src, dst, sport, dport, reply_src, reply_dst, reply_sport, reply_dport = (body[place] for place in places.ends)
    kind = body[places.protocol] + bytes((layout.family,)) + body[places.zone].rjust(2, b"\0")
    original = connection_record.join_tuple(src, dst, sport + dport + kind)
    reply = connection_record.join_tuple(reply_src, reply_dst, reply_sport + reply_dport + kind)
    return original + reply + (body[places.label][::-1] or _NO_LABEL) + body[places.mark].rjust(4, b"\0")
