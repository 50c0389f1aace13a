"""What connection tracking did for a packet, so that it can be repeated for another connection between the same two hosts.

Without NAT, each zone looks for the packet's own tuple. If it finds the like of what it found before, or again nothing, it gives the same
answer, whatever the ports are.
"""

from __future__ import annotations

from functools import cache
from typing import NamedTuple, TypeAlias

from pyovn.kernel_datapath import stages
from pyovn.kernel_datapath.stages import ACK, FIN, RST, SYN, Stage
from pyovn.packet.flow import TCP
from pyovn.vswitch.conntrack.entry import Conntrack, CtEntry, Segment, advance, begin
from pyovn.vswitch.conntrack.key import make_key
from pyovn.vswitch.conntrack.table import Visits

_FLAGS = FIN | SYN | RST | ACK

Hosts: TypeAlias = tuple[int, ...]
"""A `Key` without its ports."""


class Found(NamedTuple):
    """A connection as the packet has left it."""

    hosts: Hosts
    is_reply: bool
    replied: bool
    mark: int
    label: int


class Made(NamedTuple):
    """A connection that the packet has begun."""

    hosts: Hosts
    mark: int
    label: int


class Repetition(NamedTuple):
    """`Visits`, for any ports."""

    found: tuple[Found, ...]
    absent: tuple[Hosts, ...]
    made: tuple[Made, ...]


def repetition_of(visits: Visits) -> Repetition | None:
    """For the visits of a TCP or UDP packet that are not unique; None if they cannot be repeated."""
    found = []
    for each, is_reply, version in visits.found:
        if each.translated or each.version != version or each in visits.made:
            return None
        found.append(Found((each.answer if is_reply else each.key)[:5], is_reply, each.replied, each.mark, each.label))
    if any(each.translated for each in visits.made):
        return None
    made = (Made(each.key[:5], each.mark, each.label) for each in visits.made)
    return Repetition(tuple(found), tuple({key[:5] for key in visits.absent}), tuple(made))


def find_alike(tracker: Conntrack, how: Repetition, ports: tuple[int, ...], flags: int, now: float) -> list[CtEntry] | None:
    """The connections of a packet, for `repeat`; None if it might get another answer. Nothing changes."""
    by_key, connections = tracker.by_key, []
    for hosts, is_reply, replied, mark, label in how.found:
        each = by_key.get(key := make_key(hosts + ports))
        if each is None or each.translated or each.windows or each.expires <= now:
            return None
        if (key != each.key, each.replied or is_reply, each.mark, each.label) != (is_reply, replied, mark, label):
            return None
        if key.protocol == TCP and not _continues(each.stage, flags & _FLAGS, is_reply):
            return None
        connections.append(each)
    for hosts in how.absent:
        if (key := make_key(hosts + ports)) in by_key or _first_stage(key.protocol, flags & _FLAGS) == stages.INVALID:
            return None
    return connections if not how.made or _has_room(tracker, how, ports) else None


def _has_room(tracker: Conntrack, how: Repetition, ports: tuple[int, ...]) -> bool:
    if tracker.limits or tracker.default_limit or tracker.checks_sequence:
        return False
    for (zone, family, protocol, src, dst), _, _ in how.made:
        if (zone, family, protocol, dst, src, ports[1], ports[0]) in tracker.by_key:
            return False
    return len(tracker.by_key) + 2 * len(how.made) <= 2 * tracker.max_connections


def repeat(
    tracker: Conntrack, how: Repetition, connections: list[CtEntry], ports: tuple[int, ...], segment: Segment, *, now: float
) -> Visits | None:
    """Update and commit the packet's connections. Returns its visits, if the next packets can rely on them."""
    found, is_steady = [], not how.made
    for connection, before in zip(connections, how.found):
        is_steady &= advance(tracker, connection, before.is_reply, segment, now) != Stage.TCP_SYN_SENT
        found.append((connection, before.is_reply, connection.version))
    for hosts, mark, label in how.made:
        key = make_key(hosts + ports)
        connection = begin(tracker, key, _first_stage(key.protocol, segment[2] & _FLAGS), None, now=now)
        connection.mark, connection.label, connection.acknowledged[0] = mark, label, segment[1]
    return Visits(found, [make_key(hosts + ports) for hosts in how.absent]) if is_steady else None


@cache
def _continues(stage: int, flags: int, is_reply: bool) -> bool:
    return stages.are_valid(flags) and stages.next_tcp_stage(stage, flags, is_reply, True, True) > stages.INVALID


@cache
def _first_stage(protocol: int, flags: int) -> int:
    return stages.first_stage(protocol, flags, 0)
