"""The life of tracked connections: they begin, change their state, and expire when they are idle for longer than that state's time-out."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import islice
from typing import TypeAlias

from pyovn.coverage import counter
from pyovn.machine import NEVER
from pyovn.packet.flow import ICMP, ICMPV6, TCP
from pyovn.vswitch.conntrack import fragments, nat, tcp
from pyovn.vswitch.conntrack.fragments import Fragments
from pyovn.vswitch.conntrack.key import Key, reversed_key
from pyovn.vswitch.conntrack.tcp import Progress
from pyovn.vswitch.conntrack.window import Windows
from pyovn.vswitch.datapath.actions import Ct, Nat

SILENCE_S: dict[str, float] = {
    "tcp_syn_sent": 30, "tcp_syn_recv": 30, "tcp_established": 86400, "tcp_fin_wait": 900, "tcp_time_wait": 45, "tcp_close": 30,
    "udp_first": 60, "udp_single": 60, "udp_multiple": 30, "icmp_first": 60, "icmp_reply": 30,
}  # fmt: skip
"""Idle time-outs in seconds, unless the zone has a timeout policy; udp_ is for all protocols without states."""

SWEEP_S = 5.0
"""The interval for removing expired connections."""
MAX_CONNECTIONS = 3_000_000
UNSHARED = memoryview(b"")
"""In place of shared memory, without the kernel fast path."""

SHORT_SEARCH, SHORT_SEARCH_S = 128, 1.0
"""After NAT has searched a whole range in vain, it tries only so many tuples for each packet for so long: a flood must not take the
daemon's time."""

FULL, ZONE_FULL, NAT_EXHAUSTED = counter("conntrack_full"), counter("conntrack_zone_full"), counter("conntrack_nat_exhausted")

State: TypeAlias = tuple[bool, int, int]


class CommitError(Exception):
    """A connection cannot be created. Its packet must be dropped, because it is neither translated nor can its replies be recognized."""


@dataclass(slots=True, eq=False)
class CtEntry:
    """A committed connection."""

    key: Key
    """The key of its first packet, as it arrived."""
    answer: Key
    """The key of reply packets, as they arrive: the translated key, reversed."""
    translated: bool
    """Whether its addresses are translated."""
    progress: Progress | None
    """For TCP, the states of both ends."""
    policy: Mapping[str, float]
    """Idle time-outs by state."""
    silence_s: float = 0.0
    """The current idle time-out."""
    used: float = 0.0
    """The time of its last packet."""
    mark: int = 0
    label: int = 0
    replied: bool = False
    """For other protocols than TCP, whether there was a reply."""
    windows: Windows | None = None
    """Valid sequence numbers, if they are checked."""
    shortcuts: int = 0
    """The number of shortcuts by which its packets bypass the tables."""
    number: int = 0
    """Its number in the kernel fast path; 0 if it has none."""
    has_record: bool = False
    passed: int = 0
    """The number of ordinary packets before it had shortcuts."""

    @property
    def expires(self) -> float:
        """When it ends, unless another packet comes."""
        return self.used + self.silence_s

    @property
    def stage(self) -> str:
        """The name of its state in timeout policies."""
        if self.progress is not None:
            return self.progress.stage
        if self.key.protocol in (ICMP, ICMPV6):
            return "icmp_reply" if self.replied else "icmp_first"
        return "udp_multiple" if self.replied else "udp_first"

    @property
    def is_steady(self) -> bool:
        """Whether it may have shortcuts. A timeout policy may let a TCP connection that opens or closes expire before they do."""
        return self.progress is None or (self.windows is None and (self.policy is SILENCE_S or self.progress.is_steady))

    @property
    def state(self) -> State:
        """What can change, and decides how packets that continue the connection are treated."""
        return self.replied, self.mark, self.label


@dataclass(slots=True, eq=False)
class Conntrack:
    """All connections of all zones."""

    by_key: dict[Key, CtEntry] = field(default_factory=dict)
    """Each connection twice: by its key and by that of its replies."""
    zone_counts: dict[int, int] = field(default_factory=dict)
    limits: dict[int, int] = field(default_factory=dict)
    """The maximum number of connections by zone; 0 for no limit."""
    limited_by_database: frozenset[int] = frozenset()
    """The zones whose limit is in the database."""
    default_limit: int = 0
    most: int = MAX_CONNECTIONS
    """The maximum number of connections in all zones together."""
    policies: dict[int, Mapping[str, float]] = field(default_factory=dict)
    """Idle time-outs by zone, for zones with a timeout policy."""
    checks_sequence: bool = False
    """Whether TCP segments with invalid sequence numbers are invalid. Then the tracker has to see all packets."""
    short_search_until: float = 0.0
    """See `SHORT_SEARCH`."""
    sweep_s: float = SWEEP_S
    sweep_at: float = NEVER
    fragments: Fragments = field(default_factory=Fragments)
    changed: list[CtEntry] = field(default_factory=list)
    """Connections whose shortcuts are no longer valid."""
    absent: dict[Key, CtEntry] = field(default_factory=dict)
    """Stand-ins for connections that do not exist, which shortcuts rely on. They change when one with their key begins."""
    is_recorded: bool = False
    """Whether somebody reads `news`."""
    news: list[CtEntry] = field(default_factory=list)
    """Connections whose record may have to be written or deleted."""
    states: memoryview = UNSHARED
    """Memory that is shared with the kernel fast path. It has two `Progress.bits` for each `CtEntry.number`: the kernel writes the first,
    the tracker the second."""


def begin(tracker: Conntrack, key: Key, flags: int, want: Nat | None, *, now: float) -> CtEntry:
    """Create a connection for a packet, with these flags if it is TCP; `CommitError` if there is no room or no free tuple."""
    zone = key.zone
    limit = tracker.limits.get(zone, tracker.default_limit)
    if limit and tracker.zone_counts.get(zone, 0) >= limit:
        ZONE_FULL.count += 1
        raise CommitError
    if len(tracker.by_key) >= 2 * tracker.most:
        FULL.count += 1
        raise CommitError
    wire = key if want is None or not want.kind else _free_tuple(tracker, key, want, now)
    progress = tcp.begin(flags) if key.protocol == TCP else None
    connection = CtEntry(key, reversed_key(wire), wire is not key and wire != key, progress, tracker.policies.get(zone, SILENCE_S))
    add(tracker, connection, now)
    return connection


def _free_tuple(tracker: Conntrack, key: Key, want: Nat, now: float) -> Key:
    """The translated key of a new connection, whose replies are unambiguous."""
    is_short, tries = now < tracker.short_search_until, 0
    for wire in islice(nat.candidates(key, want), SHORT_SEARCH if is_short else None):
        if find(tracker, reversed_key(wire), now) is None:
            return wire
        tries += 1
    if tries > SHORT_SEARCH:
        tracker.short_search_until = now + SHORT_SEARCH_S
    NAT_EXHAUSTED.count += 1
    raise CommitError


def add(tracker: Conntrack, connection: CtEntry, now: float) -> None:
    """Add a connection."""
    zone = connection.key.zone
    connection.used, connection.silence_s = now, connection.policy[connection.stage]
    tracker.by_key[connection.key] = tracker.by_key[connection.answer] = connection
    tracker.zone_counts[zone] = tracker.zone_counts.get(zone, 0) + 1
    if tracker.absent:
        # A packet that was translated is also looked up by its reversed key.
        keys = connection.key, connection.answer, reversed_key(connection.key), reversed_key(connection.answer)
        tracker.changed += [tracker.absent.pop(key) for key in keys if key in tracker.absent]
    if tracker.sweep_at > now + tracker.sweep_s:
        tracker.sweep_at = now + tracker.sweep_s


def stand_in(tracker: Conntrack, key: Key, now: float) -> CtEntry:
    """The entry of `Conntrack.absent` for a key, created if necessary."""
    tracker.sweep_at = min(tracker.sweep_at, now + tracker.sweep_s)
    return tracker.absent.setdefault(key, CtEntry(key, key, False, None, SILENCE_S))


def find(tracker: Conntrack, key: Key, now: float) -> CtEntry | None:
    """The connection with this key in either direction, in its current state."""
    connection = tracker.by_key.get(key)
    if connection is None:
        return None
    catch_up(tracker, connection)
    if connection.expires <= now:
        remove(tracker, connection)
        return None
    return connection


def catch_up(tracker: Conntrack, connection: CtEntry) -> None:
    """Advance a connection by the TCP segments that the kernel has forwarded."""
    if connection.number and connection.progress is not None:
        after = tcp.from_bits(tracker.states[2 * connection.number] | connection.progress.bits)
        if after is not connection.progress:
            move(tracker, connection, after)


def note_packet(tracker: Conntrack, connection: CtEntry, after: Progress | None, is_reply: bool, now: float) -> None:
    """Update a connection for a valid packet; `after` is its next TCP state."""
    connection.used = now
    if after is not None:
        if after is not connection.progress:
            move(tracker, connection, after)
    elif is_reply and not connection.replied:
        connection.replied = True
        connection.silence_s = connection.policy[connection.stage]
        _report(tracker, connection)


def move(tracker: Conntrack, connection: CtEntry, after: Progress) -> None:
    """Change the TCP state."""
    connection.progress, connection.silence_s = after, connection.policy[after.stage]
    if connection.number:
        tracker.states[2 * connection.number + 1] = after.bits
    if connection.policy is not SILENCE_S:
        _report(tracker, connection)
    elif tracker.is_recorded and (connection.has_record or not after.is_over):
        tracker.news.append(connection)


def write_marks(tracker: Conntrack, connection: CtEntry, how: Ct) -> None:
    """Set the connection's mark and label as a commit asks."""
    mark, label = connection.mark, connection.label
    if how.mark is not None:
        value, mask = how.mark
        connection.mark ^= (mark ^ value) & mask
    if how.label is not None:
        value, mask = how.label
        connection.label ^= (label ^ value) & mask
    if mark != connection.mark or label != connection.label:
        _report(tracker, connection)


def _report(tracker: Conntrack, connection: CtEntry) -> None:
    """The connection's shortcuts and record are outdated."""
    if connection.shortcuts:
        tracker.changed.append(connection)
    if tracker.is_recorded:
        tracker.news.append(connection)


def remove(tracker: Conntrack, connection: CtEntry) -> None:
    """Delete a connection."""
    if connection.shortcuts or connection.number:
        _report(tracker, connection)
    for key in (connection.key, connection.answer):
        if tracker.by_key.get(key) is connection:
            del tracker.by_key[key]
    zone = connection.key.zone
    tracker.zone_counts[zone] -= 1
    if not tracker.zone_counts[zone]:
        del tracker.zone_counts[zone]


def connections(tracker: Conntrack) -> Iterator[CtEntry]:
    """All connections, each once, in their current state."""
    for key, connection in tracker.by_key.items():
        if key is connection.key:
            catch_up(tracker, connection)
            yield connection


def flush(tracker: Conntrack, meant: Callable[[CtEntry], bool]) -> int:
    """Delete matching connections; returns their number."""
    doomed = [connection for connection in connections(tracker) if meant(connection)]
    for connection in doomed:
        remove(tracker, connection)
    return len(doomed)


def tick(tracker: Conntrack, now: float) -> None:
    """Delete expired connections."""
    if now >= tracker.sweep_at:
        for connection in [each for key, each in tracker.by_key.items() if key is each.key and each.used + each.silence_s <= now]:
            remove(tracker, connection)
        tracker.absent = {key: each for key, each in tracker.absent.items() if each.shortcuts}
        waiting = fragments.expire(tracker.fragments, now)
        tracker.sweep_at = min(now + tracker.sweep_s if tracker.by_key or tracker.absent else NEVER, waiting)
