"""Records the conntrack lookups of a packet, so that they can be repeated for another connection between the same two
hosts.

As long as NAT changes only addresses, the lookup in each zone uses the packet's own L4 ports. A packet with other ports
therefore gets the same result, if each of its lookups finds an equivalent entry, or likewise no entry. The source and
destination ports must differ, or one tuple could be the reverse of another.
"""

from __future__ import annotations

from functools import cache
from typing import Any, NamedTuple

from pyovn.vswitch.conntrack.entry import Conntrack, CtEntry, add, new_entry, new_twin
from pyovn.vswitch.conntrack.key import make_key
from pyovn.vswitch.conntrack.nat import source_of
from pyovn.vswitch.conntrack.table import Visit, Visits
from pyovn.vswitch.conntrack.validation import Segment
from pyovn.vswitch.datapath.actions import Nat
from pyovn.vswitch.datapath.ebpf.program import stages
from pyovn.vswitch.datapath.ebpf.program.connections import CLIENT_WEIGHT, SHARE

type Hosts = tuple[int, ...]
"""A `Key` without its ports."""


class Found(NamedTuple):
    """A connection that the lookup found, in its state after the packet."""

    hosts: Hosts
    opposite: Hosts | None
    """The tuple of the opposite direction, without its ports. None if the connection has no NAT."""
    is_reply: bool
    replied: bool
    mark: int
    label: int


class Made(NamedTuple):
    """A connection that the packet created."""

    hosts: Hosts
    answer: Hosts
    mark: int
    label: int


class Repetition(NamedTuple):
    """The conntrack lookups and commits of a packet (`Visits`) without L4 ports, so that they apply to any connection
    between the same hosts.
    """

    found: tuple[Found, ...]
    absent: tuple[Hosts, ...]
    made: tuple[Made, ...]


def has_one_choice(want: Nat | None) -> bool:
    """Whether the NAT action has at most one address and one destination port, so that all connections get the same
    translation.
    """
    if want is None:
        return True
    return want.last <= want.first and (
        not want.first_port or (want.kind == "dst" and want.last_port <= want.first_port)
    )


def repetition_of(visits: Visits) -> Repetition | None:
    """Generalize the conntrack lookups and commits of a TCP or UDP packet to any ports. Returns None if that is
    impossible.

    `visits` must be reusable (not `is_unique`), and the NAT of each new connection must satisfy `has_one_choice`.
    """
    lookups = []
    for connection, is_reply, version in visits.found:
        if _changes_ports(connection) or connection.version != version or connection in visits.made:
            return None
        own, opposite = (connection.reply, connection.original) if is_reply else (connection.original, connection.reply)
        lookups.append(
            Found(
                own[:5],
                opposite[:5] if connection.translated else None,
                is_reply,
                connection.replied,
                connection.mark,
                connection.label,
            )
        )
    if any(map(_changes_ports, visits.made)):
        return None
    made = (
        Made(connection.original[:5], connection.reply[:5], connection.mark, connection.label)
        for connection in visits.made
    )
    return Repetition(tuple(lookups), tuple({key[:5] for key in visits.absent}), tuple(made))


def _changes_ports(connection: CtEntry) -> bool:
    return connection.translated and connection.original[5:] != connection.reply[:4:-1]


def find_alike(tracker: Conntrack, how: Repetition, ports: tuple[int, ...], now: float) -> list[Visit] | None:
    """Repeat the recorded lookups with other ports, without changing the table, and return the connections found.

    Returns None if the result might differ from the recorded one. The caller must still check that the packet is valid
    for these connections, and that it may create the new ones.
    """
    # Look up plain tuples, without building a `Key`: a tuple is equal to the `Key` with the same fields.
    by_key: dict[Any, CtEntry] = tracker.by_key
    passes = []
    for hosts, opposite, is_reply, replied, mark, label in how.found:
        connection = by_key.get(key := hosts + ports)
        if connection is None or connection.expires <= now or (key != connection.original) != is_reply:
            return None
        if (connection.replied or is_reply) != replied or connection.mark != mark or connection.label != label:
            return None
        if opposite is None:
            if connection.translated:
                return None
        else:
            opposite_key = connection.original if is_reply else connection.reply
            if opposite_key != opposite + ports[::-1]:
                return None
        passes.append((connection, is_reply, connection.version))
    for hosts in how.absent:
        if hosts + ports in by_key:
            return None
    return passes if not how.made or _has_room(tracker, how, ports) else None


def _has_room(tracker: Conntrack, how: Repetition, ports: tuple[int, ...]) -> bool:
    if tracker.limits or tracker.default_limit:
        return False
    for hosts, answer, _, _ in how.made:
        if answer + ports[::-1] in tracker.by_key or (
            tracker.by_source and source_of(make_key(hosts + ports)) in tracker.by_source
        ):
            return False
    used = len(tracker.by_key) // 2 + len(how.made)
    return (1 + CLIENT_WEIGHT) * used < SHARE * (tracker.max_connections - used)


def repeat(tracker: Conntrack, how: Repetition, ports: tuple[int, ...], segment: Segment, *, now: float) -> None:
    """Commit the connections in `how.made` for these ports.

    The caller has already advanced the existing connections.
    """
    reverse = ports[::-1]
    first = None
    for hosts, answer, mark, label in how.made:
        if first is not None and first.tcp is not None and len(how.made) == 2 and not tracker.policies:
            connection = new_twin(first, make_key(hosts + ports), make_key(answer + reverse))
        else:
            connection = first = new_entry(tracker, make_key(hosts + ports), make_key(answer + reverse), segment, now)
        connection.mark = mark
        connection.label = label
        add(tracker, connection, now)


@cache
def may_begin(protocol: int, kind: int) -> bool:
    """Whether a TCP or UDP packet can be the first of a connection. For TCP, `kind` is `Segment.kind`."""
    return stages.first_stage(protocol, kind, 0) != stages.INVALID
