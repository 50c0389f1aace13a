"""Courses: cached results for the whole pipeline. A megaflow ends where connection tracking begins; a course joins all megaflows that a
packet meets, with the answers of connection tracking between them.

A shortcut belongs to one connection. A course serves the first packets of all connections that are like an earlier one.
All answers are determined before anything changes; a packet that gets another answer goes through the pipeline.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from itertools import pairwise
from struct import Struct
from typing import TypeAlias

from pyovn.packet import slot
from pyovn.packet.flow import TCP, UDP
from pyovn.vswitch.conntrack.entry import Conntrack, CtEntry
from pyovn.vswitch.conntrack.forecast import Answer, Forecast, commit, foresee, happen
from pyovn.vswitch.conntrack.key import make_key
from pyovn.vswitch.conntrack.table import INVALID, NEW, REPLY
from pyovn.vswitch.datapath.actions import Ct
from pyovn.vswitch.fastpath.headers import FIXED
from pyovn.vswitch.fastpath.shortcut import Came, Chain, Lane, Shortcuts, Trail, chain_of, lane_of
from pyovn.vswitch.model.frozen_state import is_header

MAX_ROOTS = 10_000
"""The most entries of a port with the same mask; beyond this they are deleted and learned again."""

MAX_MASKS = 32
"""The most masks of a port, because a packet is looked up under each; those that flows no longer cause go with the others."""

Plain: TypeAlias = tuple[bytes, int, tuple[int, int, int, int, int, int], int]
"""A TCP or UDP packet without IP options: the headers that all packets of a course have in common; addresses and ports as one number; the
connection's key without the zone; the TCP flags."""


@dataclass(slots=True, eq=False)
class Course:
    """What is done with its packets."""

    chain: Chain
    commits: tuple[Ct, ...]
    answers: tuple[tuple[int, Answer], ...]
    """The zones on the way to it, with their answers."""
    mask: int
    ends: int
    """The addresses and ports of its packets, under the mask."""
    lane: Lane | None
    """None: the packets are dropped."""


@dataclass(slots=True, eq=False)
class Fork:
    """A zone of connection tracking, and how packets continue by its answer."""

    zone: int
    ways: dict[Answer, Fork | Course] = field(default_factory=dict)


Courses: TypeAlias = dict[int, dict[tuple[bytes, int], Fork | Course]]
"""By the mask of addresses and ports, and the packet's headers under it."""


Plan: TypeAlias = tuple[Course, list[Forecast]]
"""A packet's course, and the answers of connection tracking."""


_READ_IPV4 = Struct(">6xHxB2xIIHH").unpack_from


def read_plain(frame: bytes, key: bytes) -> Plain | None:
    """The headers of a frame with its key for shortcuts; None if it always goes through the pipeline."""
    if not key:
        return None
    at = 18 if frame[12] == 0x81 else 14
    if frame[at] == 0x45:
        fragment, protocol, src, dst, sport, dport = _READ_IPV4(frame, at)
        if fragment & 0x3FFF:
            return None
        fixed, ends, family, at = key[:-12], int.from_bytes(key[-12:]), 4, at + 20
    else:
        fixed, ends, family, protocol, at = key[:-36], int.from_bytes(key[-36:]), 6, frame[at + 6], at + 40
        src, dst, sport, dport = ends >> 160, ends >> 32 & _IPV6, ends >> 16 & 0xFFFF, ends & 0xFFFF
    if protocol not in (TCP, UDP) or not sport or not dport:
        return None
    return fixed, ends, (family, protocol, src, dst, sport, dport), frame[at + 13] if protocol == TCP else 0


_IPV6 = (1 << 128) - 1


def find(tracker: Conntrack, courses: Courses, packet: Plain, now: float) -> Plan | None:
    """The course of a packet, if there is one for the answers that it will get."""
    fixed, ends, (family, protocol, src, dst, sport, dport), flags = packet
    for mask, roots in courses.items():
        node = roots.get((fixed, ends & mask))
        forecasts: list[Forecast] = []
        while isinstance(node, Fork):
            # A plain tuple is equal to a Key.
            forecast = foresee(tracker, (node.zone, family, protocol, src, dst, sport, dport), flags, now)  # type: ignore[arg-type]
            if forecast is None:
                return None
            forecasts.append(forecast)
            node = node.ways.get(forecast[0])
        if node is not None and node.chain.live:
            return node, forecasts
    return None


def through_tracker(tracker: Conntrack, plan: Plan, packet: Plain, now: float) -> dict[int, CtEntry]:
    """Update the connections, and commit new ones; returns these by zone. `CommitError` if the packet must be dropped."""
    course, forecasts = plan
    for forecast in forecasts:
        if forecast[1] is not None:
            happen(tracker, forecast, now)
    begun = {}
    _, _, (family, protocol, src, dst, sport, dport), flags = packet
    for how in course.commits:
        connection = commit(tracker, make_key((how.zone, family, protocol, src, dst, sport, dport)), flags, how, now)
        if connection is not None:
            begun[how.zone] = connection
    return begun


def learn(table: Shortcuts, courses: Courses, came: Came, trail: Trail) -> None:
    """Add a course for packets like one that went through the pipeline, if all of them are treated alike."""
    packet = read_plain(came.frame, came.key)
    if packet is None or not table.limit:
        return
    if not _is_foreseen(trail) or not trail.written.isdisjoint(_PLACES):
        return
    chain = chain_of(table, trail)
    mask = _mask_of(chain, {state & (REPLY | INVALID) for how, (state, _, _) in trail.tracks if not how.commit})
    if mask is None:
        return
    lane = lane_of(chain, came, trail)
    if chain.exit is None or (lane is not None and not lane.rewriting.endpoints):
        commits = tuple(how for how, _ in trail.tracks if how.commit)
        answers = tuple((how.zone, answer) for how, answer in trail.tracks if not how.commit)
        _plant(courses, packet[0], Course(chain, commits, answers, mask, packet[1] & mask, lane))


def _is_foreseen(trail: Trail) -> bool:
    """Whether the answers depend only on the packet and on its connections before it came."""
    asked: set[int] = set()
    for how, _ in trail.tracks:
        if how.force or (how.commit and how.nat is not None and any(how.nat[1:5])):
            return False
        if how.commit != (how.then is None) or (how.zone in asked) != how.commit:
            return False
        asked.add(how.zone)
    # Only the pipeline makes shortcuts for packets that are forwarded without a connection.
    uncommitted = {how.zone for how, (state, _, _) in trail.tracks if state & NEW} - {how.zone for how, _ in trail.tracks if how.commit}
    if uncommitted and trail.sent:
        return False
    return not any(connection is not None and connection.translated for connection, _ in trail.connections)


def _mask_of(chain: Chain, directions: set[int]) -> int | None:
    """The bits of addresses and ports that the megaflows match on; None if they match on something else that may differ."""
    if not chain.is_fixed:
        return None
    mask, places = 0, _ORIGINAL if directions == {0} else _REPLY if directions == {REPLY} else _PLACES
    for megaflow in chain.megaflows:
        for at, bits in megaflow.mask:
            if at in places:
                mask |= bits << places[at]
            elif at in _ORIGINAL or at == slot.DP_HASH or (is_header(at) and at not in FIXED):
                return None
    return mask


_PLACES = {slot.NW_SRC: 64, slot.NW_DST: 32, slot.IPV6_SRC: 160, slot.IPV6_DST: 32, slot.TP_SRC: 16, slot.TP_DST: 0}
"""The positions of addresses and ports in one number."""
_CT_ENDS = (slot.CT_NW_SRC, slot.CT_NW_DST, slot.CT_IPV6_SRC, slot.CT_IPV6_DST, slot.CT_TP_SRC, slot.CT_TP_DST)
_ORIGINAL, _REPLY = (_PLACES | dict(zip(_CT_ENDS, places)) for places in ((64, 32, 160, 32, 16, 0), (32, 64, 32, 160, 0, 16)))
"""The same with those of the connection, by the packet's direction."""


def _plant(courses: Courses, fixed: bytes, course: Course) -> None:
    """Add a course, with the forks on the way to it."""
    mask, answers = course.mask, course.answers
    if mask not in courses and len(courses) >= MAX_MASKS:
        courses.clear()
    roots, root = courses.setdefault(mask, {}), (fixed, course.ends)
    if len(roots) >= MAX_ROOTS:
        roots.clear()
    if not answers:
        roots[root] = course
        return
    node = roots.get(root)
    if not isinstance(node, Fork) or node.zone != answers[0][0]:
        node = roots[root] = Fork(answers[0][0])
    for (_, answer), (zone, _) in pairwise(answers):
        further = node.ways.get(answer)
        if not isinstance(further, Fork) or further.zone != zone:
            further = node.ways[answer] = Fork(zone)
        node = further
    node.ways[answers[-1][1]] = course
