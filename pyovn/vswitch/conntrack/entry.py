"""The life of tracked connections: they begin, pass through stages, and expire when they are idle for longer than their stage allows.

The stages are those of the eBPF datapath, which has them from Linux.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cache
from itertools import chain, islice
from struct import Struct
from typing import TypeAlias

from pyovn.core.coverage import counter
from pyovn.core.machine import NEVER
from pyovn.kernel_datapath import stages
from pyovn.kernel_datapath.stages import ACK, FIN, RST, STREAM_S, SYN
from pyovn.packet.flow import TCP
from pyovn.vswitch.conntrack import fragments, nat
from pyovn.vswitch.conntrack.fragments import Fragments
from pyovn.vswitch.conntrack.key import Key, reversed_key
from pyovn.vswitch.conntrack.window import Windows
from pyovn.vswitch.datapath.actions import Ct, Nat

TIMEOUTS = stages.timeouts_of({})
"""Of zones without a timeout policy."""

SWEEP_S, SWEPT_AT_ONCE = 5.0, 5000
"""The interval for removing expired connections, and how many are looked at in one turn."""
MAX_CONNECTIONS = 3_000_000

SHORT_SEARCH, SHORT_SEARCH_S = 128, 1.0
"""After NAT has searched a whole range in vain, it tries only so many tuples for each packet for so long: a flood must not take the
daemon's time."""

FULL, ZONE_FULL, NAT_EXHAUSTED = counter("conntrack_full"), counter("conntrack_zone_full"), counter("conntrack_nat_exhausted")

Segment: TypeAlias = tuple[int, int, int]
"""Sequence number, acknowledgment number and flags of TCP."""
NO_SEGMENT: Segment = 0, 0, 0
read_segment: Callable[[bytes, int], Segment] = Struct(">4xIIxB").unpack_from
"""From the TCP header at an offset."""

PLAIN = None, Nat(""), Nat("src")
"""The kinds of NAT that change nothing about a new connection, unless they must. OVN's ACLs commit with the last."""

_next_tcp_stage, _next_datagram_stage = cache(stages.next_tcp_stage), cache(stages.next_datagram_stage)


class CommitError(Exception):
    """A connection cannot be created. Its packet must be dropped, because it is neither translated nor can its replies be recognized."""


@dataclass(slots=True, eq=False)
class CtEntry:
    """A committed connection."""

    key: Key
    """The key of its first packet, as it arrived."""
    answer: Key
    """The key of reply packets, as they arrive: the translated key, reversed."""
    stage: int
    began: float
    expires: float
    replied: bool = False
    mark: int = 0
    label: int = 0
    acknowledged: list[int] = field(default_factory=lambda: [0, 0])
    """The last acknowledgment number of each direction."""
    windows: Windows | None = None
    """Valid sequence numbers, if they are checked."""
    version: int = 0
    """Grows whenever its packets may get another answer than before: at its first reply, a new mark or label, and its end."""
    translated: bool = field(init=False)

    def __post_init__(self) -> None:
        self.translated = reversed_key(self.answer) != self.key


@dataclass(slots=True, eq=False)
class Conntrack:
    """All connections of all zones, and the settings of connection tracking."""

    by_key: dict[Key, CtEntry] = field(default_factory=dict)
    """Each connection twice: by its key and by that of its replies."""
    zones: dict[int, set[CtEntry]] = field(default_factory=dict)
    limits: dict[int, int] = field(default_factory=dict)
    """The maximum number of connections by zone; 0 for no limit."""
    default_limit: int = 0
    policies: dict[int, Mapping[int, int]] = field(default_factory=dict)
    """Idle time-outs by stage, for the zones with a timeout policy."""
    default_max: int = MAX_CONNECTIONS
    chosen_max: int | None = None
    checks_sequence: bool = False
    """Whether TCP segments with invalid sequence numbers are invalid."""
    sweep_s: float = SWEEP_S
    fragments: Fragments = field(default_factory=Fragments)
    short_search_until: float = 0.0
    """See `SHORT_SEARCH`."""
    sweep_at: float = NEVER
    unswept: list[CtEntry] = field(default_factory=list)

    @property
    def max_connections(self) -> int:
        """The maximum number of connections in all zones together."""
        return self.default_max if self.chosen_max is None else self.chosen_max

    @max_connections.setter
    def max_connections(self, number: int) -> None:
        self.chosen_max = number

    @property
    def zone_counts(self) -> dict[int, int]:
        """The numbers of connections in the zones that have any."""
        return {zone: len(members) for zone, members in self.zones.items()}


def begin(tracker: Conntrack, key: Key, stage: int, want: Nat | None, *, now: float) -> CtEntry:
    """Create a connection for a packet that may begin one; `CommitError` if there is no room or no free tuple."""
    limit = tracker.limits.get(key.zone, tracker.default_limit)
    if limit and len(tracker.zones.get(key.zone, ())) >= limit:
        ZONE_FULL.count += 1
        raise CommitError
    if len(tracker.by_key) >= 2 * tracker.max_connections:
        FULL.count += 1
        raise CommitError
    expires = now + tracker.policies.get(key.zone, TIMEOUTS)[stage]
    connection = CtEntry(key, _free_answer(tracker, key, want, now), stage, now, expires)
    add(tracker, connection, now)
    return connection


def _free_answer(tracker: Conntrack, key: Key, want: Nat | None, now: float) -> Key:
    """The key for the replies of a new connection, which no other connection has."""
    if want in PLAIN and find(tracker, answer := reversed_key(key), now) is None:
        return answer
    is_short, tries = now < tracker.short_search_until, 0
    for wire in (key,) if want is None or not want.kind else islice(nat.candidates(key, want), SHORT_SEARCH if is_short else None):
        if find(tracker, answer := reversed_key(wire), now) is None:
            return answer
        tries += 1
    if tries > SHORT_SEARCH:
        tracker.short_search_until = now + SHORT_SEARCH_S
    NAT_EXHAUSTED.count += 1
    raise CommitError


def add(tracker: Conntrack, connection: CtEntry, now: float) -> None:
    """Add a connection whose keys are free."""
    tracker.by_key[connection.key] = tracker.by_key[connection.answer] = connection
    tracker.zones.setdefault(connection.key.zone, set()).add(connection)
    if tracker.sweep_at > now + tracker.sweep_s:
        tracker.sweep_at = now + tracker.sweep_s


def find(tracker: Conntrack, key: Key, now: float) -> CtEntry | None:
    """The connection with this key in either direction."""
    connection = tracker.by_key.get(key)
    if connection is not None and connection.expires <= now:
        remove(tracker, connection)
        return None
    return connection


def advance(tracker: Conntrack, connection: CtEntry, is_reply: bool, segment: Segment, now: float) -> int:
    """Update a connection for a packet, and return its stage; remove it and return `stages.REFUSED`; or change nothing and return
    `stages.INVALID` or `stages.REOPEN`."""
    sequence, acknowledgment, flags = segment
    key, is_replied = connection.key, connection.replied or is_reply
    if key[2] != TCP:
        stage = _next_datagram_stage(connection.stage, key[2], is_replied, now // 1 - connection.began // 1 > STREAM_S)
    else:
        is_expected = flags & RST and sequence == connection.acknowledged[not is_reply]
        stage = _next_tcp_stage(connection.stage, flags & (FIN | SYN | RST | ACK), is_reply, is_replied, is_expected)
        if stage <= stages.INVALID:
            if stage == stages.REFUSED:
                connection.replied = is_replied
                remove(tracker, connection)
            return stage
        if flags & ACK:
            connection.acknowledged[is_reply] = acknowledgment
    if is_replied is not connection.replied:
        connection.replied = True
        connection.version += 1
    connection.stage, connection.expires = stage, now + tracker.policies.get(key[0], TIMEOUTS)[stage]
    return stage


def write_marks(connection: CtEntry, how: Ct) -> None:
    """Set the connection's mark and label as a commit asks."""
    mark, label = connection.mark, connection.label
    if how.mark is not None:
        value, mask = how.mark
        connection.mark ^= (mark ^ value) & mask
    if how.label is not None:
        value, mask = how.label
        connection.label ^= (label ^ value) & mask
    connection.version += mark != connection.mark or label != connection.label


def remove(tracker: Conntrack, connection: CtEntry) -> None:
    """Delete a connection."""
    connection.version += 1
    del tracker.by_key[connection.key]
    tracker.by_key.pop(connection.answer, None)
    members = tracker.zones[connection.key.zone]
    members.remove(connection)
    if not members:
        del tracker.zones[connection.key.zone]


def connections(tracker: Conntrack) -> Iterator[CtEntry]:
    """All connections, each once, the oldest first."""
    return (connection for key, connection in tracker.by_key.items() if key is connection.key)


def flush(tracker: Conntrack, meant: Callable[[CtEntry], bool], zone: int | None = None) -> int:
    """Delete the matching connections of a zone, or of all; returns their number."""
    doomed = list(filter(meant, connections(tracker) if zone is None else tracker.zones.get(zone, ())))
    for connection in doomed:
        remove(tracker, connection)
    return len(doomed)


def tick(tracker: Conntrack, now: float) -> None:
    """Delete some expired connections, if a sweep is due or under way."""
    if now < tracker.sweep_at:
        return
    unswept = tracker.unswept = tracker.unswept or list(chain.from_iterable(tracker.zones.values()))
    for connection in unswept[-SWEPT_AT_ONCE:]:
        if connection.expires <= now and tracker.by_key.get(connection.key) is connection:
            remove(tracker, connection)
    del unswept[-SWEPT_AT_ONCE:]
    if not unswept:
        tracker.sweep_at = min(now + tracker.sweep_s if tracker.by_key else NEVER, fragments.expire(tracker.fragments, now))
