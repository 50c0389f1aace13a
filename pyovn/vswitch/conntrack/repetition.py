"""What connection tracking did for a packet, so that it can be repeated for another connection between the same two hosts.

Without NAT, each zone looks for the packet's own tuple. If it finds the like of what it found before, or again nothing, it gives the same
answer, whatever the ports are.
"""

from __future__ import annotations

from functools import cache
from typing import NamedTuple, TypeAlias

from pyovn.kernel_datapath import stages
from pyovn.kernel_datapath.connections import CLIENT_WEIGHT, SHARE
from pyovn.packet.flow import TCP
from pyovn.vswitch.conntrack.entry import Conntrack, add, new_entry, new_twin
from pyovn.vswitch.conntrack.key import make_key
from pyovn.vswitch.conntrack.table import Visit, Visits
from pyovn.vswitch.conntrack.validation import Segment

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


def find_alike(tracker: Conntrack, how: Repetition, ports: tuple[int, ...], kind: int, now: float) -> list[Visit] | None:
    """The connections of a packet; None if it might get another answer even though it continues them. `kind` is that of a TCP segment.
    Nothing changes."""
    by_key, found = tracker.by_key, []
    for hosts, is_reply, replied, mark, label in how.found:
        each = by_key.get(key := make_key(hosts + ports))
        if each is None or each.translated or each.expires <= now:
            return None
        if (key != each.key) != is_reply or (each.replied or is_reply) != replied or each.mark != mark or each.label != label:
            return None
        found.append((each, is_reply, each.version))
    for hosts in how.absent:
        if (key := make_key(hosts + ports)) in by_key or not _may_begin(key.protocol, kind):
            return None
    return found if not how.made or _has_room(tracker, how, ports) else None


def _has_room(tracker: Conntrack, how: Repetition, ports: tuple[int, ...]) -> bool:
    if tracker.limits or tracker.default_limit:
        return False
    for (zone, family, protocol, src, dst), _, _ in how.made:
        if (zone, family, protocol, dst, src, ports[1], ports[0]) in tracker.by_key:
            return False
    used = len(tracker.by_key) // 2 + len(how.made)
    return (1 + CLIENT_WEIGHT) * used < SHARE * (tracker.max_connections - used)


def repeat(
    tracker: Conntrack, how: Repetition, found: list[Visit], ports: tuple[int, ...], segment: Segment, *, now: float
) -> Visits | None:
    """Commit the new connections of a packet that has advanced the others. Returns its visits, if the next packets can rely on them."""
    if not how.made:
        absent = [make_key(hosts + ports) for hosts in how.absent] if how.absent else []
        return Visits([(each, is_reply, each.version) for each, is_reply, _ in found], absent, [])
    (sport, dport), first = ports, None
    for (zone, family, protocol, src, dst), mark, label in how.made:
        key, answer = make_key((zone, family, protocol, src, dst, sport, dport)), make_key((zone, family, protocol, dst, src, dport, sport))
        if first is not None and protocol == TCP and len(how.made) == 2 and not tracker.policies:
            connection = new_twin(first, key, answer)
        else:
            connection = first = new_entry(tracker, key, answer, segment, now)
        connection.mark, connection.label = mark, label
        add(tracker, connection, now)
    return None


@cache
def _may_begin(protocol: int, kind: int) -> bool:
    return stages.first_stage(protocol, kind, 0) != stages.INVALID
