"""Fragment reassembly for connection tracking.

Only the first fragment has ports, so fragments are held until their datagram is complete, which then continues as one packet.
Overlapping fragments are dropped (RFC 5722).
"""

from __future__ import annotations

from bisect import bisect
from collections import Counter
from dataclasses import dataclass, field
from typing import NamedTuple, TypeAlias

from pyovn.core.machine import NEVER
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, fragment_header
from pyovn.packet.fragmentation import reassemble
from pyovn.packet.packet import Packet

LIFE_S = 30.0
"""The time in seconds within which all fragments of a datagram must arrive (RFC 8200, 4.5, allows twice that)."""

MAX_WAITING = 1000
"""The maximum number of waiting fragments. Beyond it, the oldest datagram of the zone with the most fragments is dropped."""

MAX_DATAGRAM_BYTES = 0xFFFF
"""Maximum length of an IP packet."""

KINDS = ("accepted", "completed", "expired", "too small", "overlapped", "purged")

Datagram: TypeAlias = tuple[int, ...]
"""The key of a fragmented datagram: zone, identification, source, destination, and for IPv4 the protocol."""


class Part(NamedTuple):
    """A fragment, and its byte range in the datagram's payload."""

    start: int
    end: int
    is_last: bool
    packet: Packet

    @property
    def version(self) -> int:
        return version_of(self.packet)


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
    """Whether fragments are reassembled, by IP version. If not, each fragment is tracked separately, and fragments without ports are
    invalid.
    """
    seen: Counter[tuple[int, str]] = field(default_factory=Counter)
    """Counters by IP version and kind (see `KINDS`)."""


def version_of(packet: Packet) -> int:
    """The IP version of a fragment."""
    return 4 if packet.flow[slot.ETH_TYPE] == ETH_IPV4 else 6


def gather(fragments: Fragments, packet: Packet, zone: int, now: float) -> Whole | None:
    """Add a fragment, and return the reassembled datagram if it is now complete. The caller must not change the fragment while it
    waits.
    """
    datagram = _datagram_of(packet, zone)
    packets = [part.packet for part in _add(fragments, datagram, _part_of(packet), now)]
    if not packets or (frame := reassemble(packets)) is None:
        return None
    return Whole(frame, max(each.layers.end - each.layers.l3 for each in packets), datagram[1])


def _add(fragments: Fragments, datagram: Datagram, part: Part, now: float) -> list[Part]:
    """Store a fragment. Returns all fragments of the datagram if it is now complete, else an empty list. Invalid fragments are dropped."""
    size, version = part.end - part.start, part.version
    if size <= 0 or part.end > MAX_DATAGRAM_BYTES or (size % 8 and not part.is_last):
        return []
    if not part.is_last and part.packet.layers.end - part.packet.layers.l3 < fragments.min_size[version]:
        fragments.seen[version, "too small"] += 1
        return []
    expire(fragments, now)
    gathering = fragments.gatherings.setdefault(datagram, Gathering(now))
    parts = gathering.parts
    index = bisect(parts, part.start, key=_start)
    if index and parts[index - 1][:3] == part[:3]:
        # Ignore an exact duplicate instead of treating it as an overlap.
        return []
    if not _has_room(parts, index, part):
        _drop(fragments, datagram, "overlapped")
        return []
    parts.insert(index, part)
    gathering.bytes += size
    fragments.counts[datagram[0]] = fragments.counts.get(datagram[0], 0) + 1
    fragments.seen[version, "accepted"] += 1
    if parts[-1].is_last and gathering.bytes == parts[-1].end:
        _drop(fragments, datagram, "completed")
        return parts
    if sum(fragments.counts.values()) > fragments.max_waiting:
        largest_zone = max(fragments.counts, key=fragments.counts.__getitem__)
        _drop(fragments, next(each for each in fragments.gatherings if each[0] == largest_zone), "purged")
    return []


def _has_room(parts: list[Part], place: int, part: Part) -> bool:
    """Whether the fragment can be inserted at index `place`: it overlaps no other, and no fragment lies beyond the final one."""
    if (place and parts[place - 1].end > part.start) or (place < len(parts) and parts[place].start < part.end):
        return False
    return not parts or not (parts[-1].is_last if place == len(parts) else part.is_last)


def _part_of(packet: Packet) -> Part:
    """The range of a fragment in its datagram."""
    frame, layers = packet.frame, packet.layers
    if packet.flow[slot.ETH_TYPE] == ETH_IPV4:
        word = int.from_bytes(frame[layers.l3 + 6 : layers.l3 + 8], "big")
        start, more, payload = (word & 0x1FFF) * 8, word & 0x2000, layers.l3 + (frame[layers.l3] & 0xF) * 4
    else:
        header = fragment_header(frame, layers)
        word = int.from_bytes(frame[header + 2 : header + 4], "big")
        start, more, payload = word & 0xFFF8, word & 1, header + 8
    return Part(start, start + layers.end - payload, not more, packet)


def _datagram_of(packet: Packet, zone: int) -> Datagram:
    flow, frame, layers = packet.flow, packet.frame, packet.layers
    if flow[slot.ETH_TYPE] == ETH_IPV4:
        ident = int.from_bytes(frame[layers.l3 + 4 : layers.l3 + 6], "big")
        return zone, ident, flow[slot.NW_SRC], flow[slot.NW_DST], flow[slot.NW_PROTO]
    header = fragment_header(frame, layers)
    return zone, int.from_bytes(frame[header + 4 : header + 8], "big"), flow[slot.IPV6_SRC], flow[slot.IPV6_DST]


def expire(fragments: Fragments, now: float) -> float:
    """Drop expired fragments; returns when the next ones expire."""
    while fragments.gatherings:
        datagram, gathering = next(iter(fragments.gatherings.items()))
        if now < gathering.at + LIFE_S:
            return gathering.at + LIFE_S
        _drop(fragments, datagram, "expired")
    return NEVER


def _drop(fragments: Fragments, datagram: Datagram, why: str) -> None:
    parts, zone = fragments.gatherings.pop(datagram).parts, datagram[0]
    if parts:
        fragments.seen[parts[0].version, why] += len(parts)
    fragments.counts[zone] = fragments.counts.get(zone, 0) - len(parts)
    if not fragments.counts[zone]:
        del fragments.counts[zone]


def _start(part: Part) -> int:
    return part.start
