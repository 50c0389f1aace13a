"""Builds the IP packets of a script's steps, and parses packets into a form in which two trackers' results can be
compared.
"""

from __future__ import annotations

import struct
from typing import NamedTuple
from zlib import crc32

from pyovn.packet.checksum import checksum, pseudo_header
from pyovn.packet.flow import ICMP, ICMPV6, TCP, UDP
from tests.conntrack_oracle.scripts import ROUTER, Ends, Step

NETWORK = {4: 0x0A000000, 6: 0xFD << 120}
_CHECKSUM_AT = {TCP: 16, UDP: 6, ICMP: 2, ICMPV6: 2}
_ECHOES = {ICMP: (8, 0), ICMPV6: (128, 129)}
_ERRORS = {4: (ICMP, 3), 6: (ICMPV6, 1)}
_FRAGMENT, _FRAGMENT_SIZE = 44, 1248
"""The IPv6 fragment header's protocol number, and a fragment size near the minimum MTU, because Linux drops much
shorter ones.
"""


def inverse(ends: Ends) -> Ends:
    """The tuple of the other direction."""
    ports = (ends.dport, ends.sport) if ends.protocol in (TCP, UDP) else (ends.sport, 0)
    return Ends(ends.family, ends.protocol, ends.dst, ends.src, *ports)


def packets_of(step: Step, outside: Ends, identification: int) -> tuple[bool, list[bytes]]:
    """Build a step's packet or fragments. Returns whether they come from outside, and the packets.

    `outside` is the connection's tuple after NAT, as the server sees it.
    """
    if step.fault.endswith("error"):
        ends = inverse(step.ends) if step.is_reply else outside
        protocol, kind = _ERRORS[ends.family]
        error = Ends(ends.family, protocol, ends.dst if step.fault == "error" else ROUTER, ends.src, 0, 0)
        quoted = _ip(ends, _summed(ends, _transport(step._replace(size=min(step.size, 100)), ends)))
        return not step.is_reply, [_ip(error, _summed(error, bytes((kind, 3)) + bytes(6) + quoted))]
    ends = inverse(outside) if step.is_reply else step.ends
    payload = _transport(step, ends)
    if step.fault == "length":
        payload = payload[:4] + (len(payload) + 1).to_bytes(2) + payload[6:]
    if step.fault != "no checksum":
        payload = _summed(ends, payload, is_wrong=step.fault == "checksum")
    if len(payload) > _FRAGMENT_SIZE or (step.fault == "fragments" and ends.family == 4 and len(payload) > 64):
        size = _FRAGMENT_SIZE if len(payload) > _FRAGMENT_SIZE else 64
        fragments = [
            _fragment(ends, payload, range(at, at + size), identification) for at in range(0, len(payload), size)
        ]
        return step.is_reply, fragments[:: -1 if len(payload) % 2 else 1]
    return step.is_reply, [_ip(ends, payload)]


def _transport(step: Step, ends: Ends) -> bytes:
    data = bytes(range(1, 252)) * (step.size // 251) + bytes(range(1, 1 + step.size % 251))
    if ends.protocol == TCP:
        numbers = step.sequence, step.acknowledgment, 5 + len(step.options) // 4 << 4, step.flags, step.window
        return struct.pack(">HHIIBBH4x", ends.sport, ends.dport, *numbers) + step.options + data
    if ends.protocol == UDP:
        return struct.pack(">HHH2x", ends.sport, ends.dport, 8 + len(data)) + data
    return (
        struct.pack(">B3xHH", _ECHOES[ends.protocol][step.is_reply], ends.sport, 1) + data
        if ends.protocol in _ECHOES
        else bytes(8) + data
    )


def _sum(ends: Ends, payload: bytes) -> int:
    addresses = NETWORK[ends.family] + ends.src, NETWORK[ends.family] + ends.dst
    return checksum(payload, 0 if ends.protocol == ICMP else pseudo_header(*addresses, ends.protocol, len(payload)))


def _summed(ends: Ends, payload: bytes, *, is_wrong: bool = False) -> bytes:
    if (at := _CHECKSUM_AT.get(ends.protocol)) is None:
        return payload
    return payload[:at] + (_sum(ends, payload) ^ 0x0100 * is_wrong or 0xFFFF).to_bytes(2) + payload[at + 2 :]


def _ip(ends: Ends, payload: bytes, identification: int = 0, place: int = 0) -> bytes:
    size = 4 if ends.family == 4 else 16
    addresses = b"".join((NETWORK[ends.family] + each).to_bytes(size) for each in (ends.src, ends.dst))
    if ends.family == 6:
        return struct.pack(">IHBB", 6 << 28, len(payload), ends.protocol, 64) + addresses + payload
    header = struct.pack(">BxHHHBB", 0x45, 20 + len(payload), identification, place, 64, ends.protocol)
    return header + checksum(header + addresses).to_bytes(2) + addresses + payload


def _fragment(ends: Ends, payload: bytes, part: range, identification: int) -> bytes:
    has_more = part.stop < len(payload)
    data = payload[part.start : part.stop]
    if ends.family == 4:
        return _ip(ends, data, identification, part.start // 8 | 0x2000 * has_more)
    return _ip(
        ends._replace(protocol=_FRAGMENT),
        struct.pack(">BxHI", ends.protocol, part.start | has_more, identification) + data,
    )


class Parsed(NamedTuple):
    """A packet without the fields that a router changes."""

    ends: Ends
    has_right_checksum: bool
    rest: int
    """A CRC of the transport header and the payload, without ports and checksum."""
    quote: Parsed | None = None


def parsed(fragments: list[bytes]) -> Parsed | None:
    """Reassemble and parse a packet from its fragments; None if some are missing."""
    parts = {}
    size = None
    for each in fragments:
        ends, start, has_more, data = _read_ip(each)
        parts[start] = data
        size = size if has_more else start + len(data)
    payload = b"".join(parts[start] for start in sorted(parts))
    if len(payload) != size:
        return None
    if (at := _CHECKSUM_AT.get(ends.protocol)) is None:
        return Parsed(ends, True, crc32(payload))
    is_right = not _sum(ends, payload)
    rest = payload[:at] + payload[at + 2 :]
    if ends.protocol in (TCP, UDP):
        return Parsed(
            ends._replace(sport=int.from_bytes(rest[:2]), dport=int.from_bytes(rest[2:4])), is_right, crc32(rest[4:])
        )
    if rest[0] in _ECHOES[ends.protocol]:
        return Parsed(ends._replace(sport=int.from_bytes(rest[2:4])), is_right, crc32(rest[:2] + rest[4:]))
    return Parsed(ends, is_right, crc32(rest[:6]), parsed([rest[6:]]))


def _read_ip(packet: bytes) -> tuple[Ends, int, bool, bytes]:
    """Parse an IP header: the endpoints, the fragment offset, the more-fragments flag, and the payload."""
    if packet[0] >> 4 == 4:
        assert not checksum(packet[:20])
        length, place = struct.unpack_from(">2xH2xH", packet)
        return (
            Ends(4, packet[9], packet[15], packet[19], 0, 0),
            (place & 0x1FFF) * 8,
            bool(place & 0x2000),
            packet[20:length],
        )
    ends = Ends(6, packet[6], packet[23], packet[39], 0, 0)
    if ends.protocol != _FRAGMENT:
        return ends, 0, False, packet[40:]
    place = int.from_bytes(packet[42:44])
    return ends._replace(protocol=packet[40]), place & ~7, bool(place & 1), packet[48:]
