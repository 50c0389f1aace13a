"""Fragment reassembly for connection tracking.

Only the first fragment has ports, so fragments are held until their datagram is complete, which then continues as one
packet. Overlapping fragments are dropped (RFC 5722). Malformed fragments are treated as in Linux, where the IP versions
differ:

| Fragment | IPv4 | IPv6 |
| --- | --- | --- |
| Not the last, and not a multiple of 8 bytes | Shortened | The datagram is dropped |
| Empty, or contradicts the end of the datagram | The datagram is dropped | Ignored |
| Ends beyond 65,535 bytes | The datagram never completes | Ignored |
"""

from __future__ import annotations

from bisect import bisect
from collections import Counter
from dataclasses import dataclass, field
from struct import Struct
from typing import NamedTuple

from pyovn.core.machine import NEVER
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, fragment_header
from pyovn.packet.fragmentation import reassemble
from pyovn.packet.packet import Packet

LIFE_S = 30.0
"""The time in seconds within which all fragments of a datagram must arrive (RFC 8200, 4.5, allows twice that)."""

MAX_WAITING = 1000
"""The maximum number of waiting fragments. Beyond it, the oldest datagram of the zone with the most fragments is
dropped.
"""

MAX_DATAGRAM_BYTES = 0xFFFF
"""Maximum length of an IP packet."""

KINDS = ("accepted", "completed", "expired", "too small", "overlapped", "purged")

_read_ipv4 = Struct(">B3xHH").unpack_from
_read_ipv6 = Struct(">2xHI").unpack_from

type Datagram = tuple[int, ...]
"""The key of a fragmented datagram: zone, identification, source, destination, and for IPv4 the protocol."""


class Part(NamedTuple):
    """A fragment, and its byte range in the datagram's payload."""

    start: int
    end: int
    is_last: bool
    packet: Packet
    version: int
    length: int
    """The length of the fragment's IP packet."""


class Whole(NamedTuple):
    """A reassembled datagram."""

    frame: bytes
    mru: int
    """The length in bytes of the longest fragment, which is used to fragment the datagram again."""
    identification: int


@dataclass(slots=True, eq=False)
class Gathering:
    """The fragments of one incomplete datagram, sorted by offset. The first arrived at time `at`."""

    at: float
    parts: list[Part] = field(default_factory=list)
    bytes: int = 0
    size: int = 0
    """The length of the whole payload; 0 until the last fragment has arrived."""


@dataclass(slots=True, eq=False)
class Fragments:
    """Incomplete datagrams, oldest first, and the number of waiting fragments by zone."""

    gatherings: dict[Datagram, Gathering] = field(default_factory=dict)
    counts: dict[int, int] = field(default_factory=dict)
    in_kernel: int = 0
    """The number of fragments that wait in the eBPF datapath, which uses the same settings."""
    max_waiting: int = MAX_WAITING
    min_size: dict[int, int] = field(default_factory=lambda: {4: 0, 6: 0})
    """The minimum size of a fragment that is not the last, by IP version."""
    enabled: dict[int, bool] = field(default_factory=lambda: {4: True, 6: True})
    """Whether fragments are reassembled, by IP version. If not, each fragment is tracked separately, and fragments
    without ports are invalid.
    """
    seen: Counter[tuple[int, str]] = field(default_factory=Counter)
    """Counters by IP version and kind (see `KINDS`)."""


def version_of(packet: Packet) -> int:
    """The IP version of a fragment."""
    return 4 if packet.flow[slot.ETH_TYPE] == ETH_IPV4 else 6


def gather(fragments: Fragments, packet: Packet, zone: int, now: float) -> Whole | None:
    """Add a fragment, and return the reassembled datagram if it is now complete.

    The caller must not change the fragment while it waits.
    """
    datagram, part = _read_fragment(packet, zone)
    parts = _add(fragments, datagram, part, now)
    if not parts or (frame := reassemble([part.packet for part in parts])) is None:
        return None
    return Whole(frame, max(part.length for part in parts), datagram[1])


def _add(fragments: Fragments, datagram: Datagram, part: Part, now: float) -> list[Part]:
    """Store a fragment.

    Returns all fragments of the datagram if it is now complete, else an empty list. Invalid fragments are dropped.
    """
    size = part.end - part.start
    version = part.version
    if version == 6 and (size <= 0 or part.end > MAX_DATAGRAM_BYTES):
        return []
    if not part.is_last and part.length < fragments.min_size[version]:
        fragments.seen[version, "too small"] += 1
        return []
    expire(fragments, now)
    gathering = fragments.gatherings.get(datagram)
    if gathering is None:
        gathering = fragments.gatherings[datagram] = Gathering(now)
    parts = gathering.parts
    contradicts = _contradicts_end(gathering, part)
    if size <= 0 or (size % 8 and not part.is_last) or (contradicts and version == 4):
        _drop(fragments, datagram, "overlapped")
        return []
    if contradicts:
        return []
    if part.is_last:
        gathering.size = part.end
    index = len(parts) if not parts or parts[-1].start <= part.start else bisect(parts, part.start, key=_start)
    if index and parts[index - 1][:2] == part[:2]:
        # Ignore an exact duplicate instead of treating it as an overlap.
        return []
    if (index and parts[index - 1].end > part.start) or (index < len(parts) and parts[index].start < part.end):
        _drop(fragments, datagram, "overlapped")
        return []
    parts.insert(index, part)
    gathering.bytes += size
    fragments.counts[datagram[0]] = fragments.counts.get(datagram[0], 0) + 1
    fragments.seen[version, "accepted"] += 1
    if gathering.bytes == gathering.size:
        _drop(fragments, datagram, "completed")
        return parts
    if sum(fragments.counts.values()) > fragments.max_waiting:
        largest_zone = max(fragments.counts, key=fragments.counts.__getitem__)
        _drop(fragments, next(each for each in fragments.gatherings if each[0] == largest_zone), "purged")
    return []


def _contradicts_end(gathering: Gathering, part: Part) -> bool:
    """Whether the fragment lies beyond the last one, or is a last fragment that ends before data which has already
    arrived.
    """
    if gathering.size and part.end > gathering.size:
        return True
    return part.is_last and bool(gathering.parts) and part.end < gathering.parts[-1].end


def _read_fragment(packet: Packet, zone: int) -> tuple[Datagram, Part]:
    """The datagram of a fragment, and the fragment's range in it."""
    flow = packet.flow
    frame, layers = packet.as_written
    l3, _, end = layers
    if flow[slot.ETH_TYPE] == ETH_IPV4:
        first_byte, identification, word = _read_ipv4(frame, l3)
        start = (word & 0x1FFF) * 8
        more = word & 0x2000
        size = end - l3 - (first_byte & 0xF) * 4
        part = Part(start, start + (size & ~7 if more else size), not more, packet, 4, end - l3)
        return (zone, identification, flow[slot.NW_SRC], flow[slot.NW_DST], flow[slot.NW_PROTO]), part
    header = fragment_header(frame, layers)
    word, identification = _read_ipv6(frame, header)
    start = word & 0xFFF8
    part = Part(start, start + end - header - 8, not word & 1, packet, 6, end - l3)
    return (zone, identification, flow[slot.IPV6_SRC], flow[slot.IPV6_DST]), part


def expire(fragments: Fragments, now: float) -> float:
    """Drop expired fragments; returns when the next ones expire."""
    while fragments.gatherings:
        datagram, gathering = next(iter(fragments.gatherings.items()))
        if now < gathering.at + LIFE_S:
            return gathering.at + LIFE_S
        _drop(fragments, datagram, "expired")
    return NEVER


def _drop(fragments: Fragments, datagram: Datagram, why: str) -> None:
    parts = fragments.gatherings.pop(datagram).parts
    zone = datagram[0]
    if parts:
        fragments.seen[parts[0].version, why] += len(parts)
    fragments.counts[zone] = fragments.counts.get(zone, 0) - len(parts)
    if not fragments.counts[zone]:
        del fragments.counts[zone]


def _start(part: Part) -> int:
    return part.start
