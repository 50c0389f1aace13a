"""What connection tracking did for a packet, so that it can be repeated for another connection between the same two hosts.

Without NAT, each zone looks for the packet's own tuple. If it finds the like of what it found before, or again nothing, it gives the same
answer, whatever the ports are.
"""

from __future__ import annotations

from functools import cache
from typing import NamedTuple

from pyovn.kernel_datapath import stages
from pyovn.kernel_datapath.stages import ACK, FIN, RST, SYN, Stage
from pyovn.packet.flow import TCP
from pyovn.vswitch.conntrack.entry import Conntrack, CtEntry, Segment, advance, begin
from pyovn.vswitch.conntrack.key import Key, make_key
from pyovn.vswitch.conntrack.table import Visits


class Repetition(NamedTuple):
    """The keys are without their ports."""

    found: tuple[tuple[tuple[int, ...], bool, bool, int, int], ...]
    """Each key with whether it was that of replies, whether the connection had had one, and its mark and label."""
    absent: tuple[tuple[int, ...], ...]
    made: tuple[tuple[tuple[int, ...], int, int], ...]
    """Each key with the mark and label of its commit."""


def repetition_of(visits: Visits) -> Repetition | None:
    """For the visits of a TCP or UDP packet that are not unique; None if they cannot be repeated."""
    for connection, _, version in visits.found:
        if connection.translated or connection.version != version or connection in visits.made:
            return None
    if any(connection.translated for connection in visits.made):
        return None
    found = (
        ((each.answer if is_reply else each.key)[:5], is_reply, each.replied, each.mark, each.label) for each, is_reply, _ in visits.found
    )
    made = ((each.key[:5], each.mark, each.label) for each in visits.made)
    return Repetition(tuple(found), tuple({key[:5] for key in visits.absent}), tuple(made))


def find_alike(tracker: Conntrack, how: Repetition, ports: tuple[int, ...], flags: int, now: float) -> list[CtEntry] | None:
    """The connections of a packet, for `repeat`; None if it might get another answer. Nothing changes."""
    by_key, connections = tracker.by_key, []
    for start, is_reply, is_replied, mark, label in how.found:
        connection = by_key.get(key := make_key(start + ports))
        if connection is None or connection.translated or connection.windows or connection.expires <= now:
            return None
        if (key != connection.key, connection.replied or is_reply, connection.mark, connection.label) != (
            is_reply,
            is_replied,
            mark,
            label,
        ):
            return None
        if start[2] == TCP and not _continues(connection.stage, flags & _FLAGS, is_reply):
            return None
        connections.append(connection)
    for start in how.absent:
        if start + ports in by_key or _first_stage(start[2], flags & _FLAGS) == stages.INVALID:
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
    for connection, (_, is_reply, _, _, _) in zip(connections, how.found):
        is_steady &= advance(tracker, connection, is_reply, segment, now) != Stage.TCP_SYN_SENT
        found.append((connection, is_reply, connection.version))
    for start, mark, label in how.made:
        connection = begin(tracker, make_key(start + ports), _first_stage(start[2], segment[2] & _FLAGS), None, now=now)
        connection.mark, connection.label, connection.acknowledged[0] = mark, label, segment[1]
    absent: list[Key] = [make_key(start + ports) for start in how.absent] if is_steady and how.absent else []
    return Visits(found, absent) if is_steady else None


_FLAGS = FIN | SYN | RST | ACK


@cache
def _continues(stage: int, flags: int, is_reply: bool) -> bool:
    return stages.are_valid(flags) and stages.next_tcp_stage(stage, flags, is_reply, True, True) > stages.INVALID


@cache
def _first_stage(protocol: int, flags: int) -> int:
    return stages.first_stage(protocol, flags, 0)
