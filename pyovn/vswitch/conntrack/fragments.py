"""Fragments in connection tracking: only the first one has ports, so all wait until their datagram is complete, and are then tracked
together.

They are not reassembled: each fragment is forwarded as it came. Overlapping fragments are dropped (RFC 5722).
"""

from __future__ import annotations

from bisect import bisect
from collections import Counter
from dataclasses import dataclass, field
from typing import NamedTuple, TypeAlias

from pyovn.machine import NEVER
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, fragment_header
from pyovn.packet.packet import Packet
from pyovn.vswitch.datapath.actions import Ct, DpAction

LIFE_S = 30.0
"""Maximum seconds until all fragments have arrived (RFC 8200, 4.5, allows twice that)."""

MAX_WAITING = 1000
"""If more fragments wait, the oldest datagram of the zone with most fragments is dropped."""

LONGEST = 0xFFFF
"""Maximum length of an IP packet."""

KINDS = ("accepted", "completed", "expired", "too small", "overlapped", "purged")

Datagram: TypeAlias = tuple[int, ...]
"""Zone, source, destination, identification, and for IPv4 the protocol."""


class Part(NamedTuple):
    """A fragment, its range in the datagram, and the operations that follow for it."""

    start: int
    end: int
    is_last: bool
    packet: Packet
    how: Ct
    rest: tuple[DpAction, ...]
    """The operations after connection tracking."""

    @property
    def version(self) -> int:
        """The IP version."""
        return 4 if self.packet.flow[slot.ETH_TYPE] == ETH_IPV4 else 6


@dataclass(slots=True, eq=False)
class Gathering:
    """The fragments of a datagram since `at`, in order."""

    at: float
    parts: list[Part] = field(default_factory=list)
    bytes: int = 0


@dataclass(slots=True, eq=False)
class Fragments:
    """Incomplete datagrams, oldest first, and the number of waiting fragments by zone."""

    gatherings: dict[Datagram, Gathering] = field(default_factory=dict)
    counts: dict[int, int] = field(default_factory=dict)
    most: int = MAX_WAITING
    least: dict[int, int] = field(default_factory=lambda: {4: 0, 6: 0})
    """The minimum size of a fragment that is not the last, by IP version."""
    enabled: dict[int, bool] = field(default_factory=lambda: {4: True, 6: True})
    """Whether fragments are collected, by IP version. Otherwise each one is tracked alone, and those without ports are invalid."""
    seen: Counter[tuple[int, str]] = field(default_factory=Counter)
    """Counters by IP version and kind (see `KINDS`)."""


def gather(fragments: Fragments, part: Part, now: float) -> list[Part]:
    """Add a fragment; returns all fragments if the datagram is complete. Invalid fragments are dropped."""
    size, version = part.end - part.start, part.version
    if not fragments.enabled[version]:
        return [part]
    if size <= 0 or part.end > LONGEST or (size % 8 and not part.is_last):
        return []
    if not part.is_last and part.packet.layers.end - part.packet.layers.l3 < fragments.least[version]:
        fragments.seen[version, "too small"] += 1
        return []
    datagram = _datagram_of(part)
    expire(fragments, now)
    gathering = fragments.gatherings.setdefault(datagram, Gathering(now))
    parts = gathering.parts
    place = bisect(parts, part.start, key=_start)
    if place and parts[place - 1][:3] == part[:3]:
        # A duplicate.
        return []
    if not _has_room(parts, place, part):
        _drop(fragments, datagram, "overlapped")
        return []
    parts.insert(place, part)
    gathering.bytes += size
    fragments.counts[datagram[0]] = fragments.counts.get(datagram[0], 0) + 1
    fragments.seen[version, "accepted"] += 1
    if parts[-1].is_last and gathering.bytes == parts[-1].end:
        _drop(fragments, datagram, "completed")
        return parts
    if sum(fragments.counts.values()) > fragments.most:
        greedy = max(fragments.counts, key=fragments.counts.__getitem__)
        _drop(fragments, next(each for each in fragments.gatherings if each[0] == greedy), "purged")
    return []


def _has_room(parts: list[Part], place: int, part: Part) -> bool:
    """Whether a fragment overlaps with no other, and none follows the last one."""
    if (place and parts[place - 1].end > part.start) or (place < len(parts) and parts[place].start < part.end):
        return False
    return not parts or not (parts[-1].is_last if place == len(parts) else part.is_last)


def part_of(packet: Packet, how: Ct, rest: tuple[DpAction, ...]) -> Part:
    """The range of a fragment in its datagram."""
    frame, layers = packet.frame, packet.layers
    if packet.flow[slot.ETH_TYPE] == ETH_IPV4:
        word = int.from_bytes(frame[layers.l3 + 6 : layers.l3 + 8], "big")
        start, more, payload = (word & 0x1FFF) * 8, word & 0x2000, layers.l3 + (frame[layers.l3] & 0xF) * 4
    else:
        header = fragment_header(frame, layers)
        word = int.from_bytes(frame[header + 2 : header + 4], "big")
        start, more, payload = word & 0xFFF8, word & 1, header + 8
    return Part(start, start + layers.end - payload, not more, packet, how, rest)


def _datagram_of(part: Part) -> Datagram:
    packet, zone = part.packet, part.how.zone
    flow, frame, layers = packet.flow, packet.frame, packet.layers
    if flow[slot.ETH_TYPE] == ETH_IPV4:
        ident = int.from_bytes(frame[layers.l3 + 4 : layers.l3 + 6], "big")
        return zone, flow[slot.NW_SRC], flow[slot.NW_DST], ident, flow[slot.NW_PROTO]
    header = fragment_header(frame, layers)
    return zone, flow[slot.IPV6_SRC], flow[slot.IPV6_DST], int.from_bytes(frame[header + 4 : header + 8], "big")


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
