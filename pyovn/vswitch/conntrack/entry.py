"""The lifecycle of tracked connections: creation, state changes, eviction, and expiry.

A connection's *stage* is its protocol state, such as TCP SYN_SENT, and selects its idle timeout. The stages and the
eviction policy are shared with the eBPF datapath: see `pyovn.vswitch.datapath.ebpf.program.connections`.
"""

from __future__ import annotations

import logging
from collections import OrderedDict, deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cache
from itertools import chain, islice
from operator import attrgetter
from typing import Any

from pyovn.core.coverage import counter
from pyovn.core.machine import NEVER
from pyovn.ebpf.language import as_dataclass
from pyovn.packet.flow import TCP
from pyovn.vswitch.conntrack import fragments, nat
from pyovn.vswitch.conntrack.fragments import Fragments
from pyovn.vswitch.conntrack.key import WITH_PORTS, Key, reversed_key
from pyovn.vswitch.conntrack.validation import Segment
from pyovn.vswitch.datapath.actions import Ct, Nat
from pyovn.vswitch.datapath.ebpf.program import changes, stages, tcp
from pyovn.vswitch.datapath.ebpf.program.connections import CLIENT_WEIGHT, LARGER, SHARE, SPARED_S
from pyovn.vswitch.datapath.ebpf.program.stages import STREAM_S
from pyovn.vswitch.datapath.ebpf.program.tcp import (
    ASSURED,
    ASSURES,
    ENDS,
    LIMIT_SHIFT,
    REJECTS,
    RENEWS,
    REOPENS,
    REPLIED,
    STAGE,
    STRICT,
    Conversation,
    Side,
)

log = logging.getLogger("bridge")

TIMEOUTS = stages.timeouts_of({})
"""The idle timeout in seconds for each stage, in zones without a timeout policy."""

SWEEP_S = 5.0
"""The interval between sweeps for expired connections."""
SWEPT_AT_ONCE = 5000
"""The number of connections that a sweep examines per event loop iteration."""
MAX_CONNECTIONS = 3_000_000

SHORT_SEARCH = 128
SHORT_SEARCH_S = 1.0
"""After NAT has exhausted a range, it tries only `SHORT_SEARCH` tuples per packet for `SHORT_SEARCH_S` seconds. This
bounds the cost of a flood.
"""

VICTIM_TRIES = 64
"""The maximum number of a zone's connections that are examined to find one to evict."""

FULL = counter("conntrack_full")
ZONE_FULL = counter("conntrack_zone_full")
NAT_EXHAUSTED = counter("conntrack_nat_exhausted")
EVICTED = counter("conntrack_evicted")
FIRST_EVICTION = (
    "the conntrack table is nearly full, so connections that are not assured are evicted; "
    "dpctl/ct-set-maxconns enlarges it"
)

PLAIN = None, Nat(""), Nat("src")
"""The NAT settings that translate a new connection only if its tuple clashes with another. OVN's ACLs commit with
`Nat("src")`.
"""

_FINAL_STATUS = REPLIED | ASSURED
"""The status of a TCP connection that no segment can change any more."""
_NOT_ACCEPTED = REJECTS | REOPENS
"""The outcomes of a segment that does not continue its connection."""

_Conversation = as_dataclass(Conversation)
_Side = as_dataclass(Side)
_read_side = attrgetter(*(name for name, *_ in Side._fields_))
_read_conversation = attrgetter(*(name for name, *_ in Conversation._fields_ if name != "sides"))


def new_conversation() -> Conversation:
    """The TCP state of a connection that has had no segment yet."""
    return _Conversation([_Side(), _Side()])


def copy_conversation(source: Any) -> Conversation:
    """Copy the TCP state of a connection.

    `source` may be in the eBPF datapath's map, where `sides` is a ctypes array and not a list.
    """
    sides = [_Side(*_read_side(side)) for side in source.sides]
    return _Conversation(sides, *_read_conversation(source))


class CommitError(Exception):
    """A connection cannot be created.

    The packet must be dropped, because it was not translated and its replies would not be recognized.
    """


class CtEntry:
    """A committed connection, with its tuples in both directions."""

    __slots__ = (
        "assured", "began", "expires", "is_spared", "label", "mark", "original", "replied", "reply", "state", "tcp",
        "translated", "twin", "version",
    )  # fmt: skip

    def __init__(self, original: Key, reply: Key, state: int, began: float, expires: float) -> None:
        self.original = original
        """The key of the connection's first packet, before NAT."""
        self.reply = reply
        """The key of reply packets, as they arrive: the translated key, reversed."""
        self.state = state
        """The connection's stage, such as TCP SYN_SENT."""
        self.began = began
        self.expires = expires
        self.replied = False
        self.assured = False
        """The connection has advanced far enough to be protected from eviction."""
        self.is_spared = False
        """The connection is protected from eviction for its first `SPARED_S` seconds. Its first packet exceeded the
        fair share (`has_share`) in this zone, but had passed that check before.
        """
        self.mark = self.label = 0
        self.tcp: Conversation | None = None
        self.version = 0
        """A counter that invalidates cached results for the connection. Incremented on the first reply, a new mark or
        label, and removal.
        """
        self.twin: CtEntry | None = None
        """The entry of the same TCP connection in another zone, as long as both entries have seen the same segments.

        Twins share one `tcp` state, which halves the tracking work. They are separated as soon as a segment passes
        through only one of them or misses the packet cache. If the first zone rejects a cached segment, both entries
        record the segment, although it never reaches the second zone.
        """

        _, _, protocol, src, dst, sport, dport = original
        if protocol in WITH_PORTS:
            # The same comparison as below, without the cost of building a key.
            self.translated = reply[3:] != (dst, src, dport, sport)
        else:
            self.translated = reversed_key(reply) != original


@dataclass(slots=True, eq=False)
class Conntrack:
    """All connections of all zones, and the settings of connection tracking."""

    by_key: dict[Key, CtEntry] = field(default_factory=dict)
    """Each connection under two keys: its original tuple and its reply tuple."""
    zones: dict[int, set[CtEntry]] = field(default_factory=dict)
    clients: dict[tuple[int, int], int] = field(default_factory=dict)
    """The number of connections of each client, keyed by zone and source address."""
    unassured: dict[int, OrderedDict[CtEntry, None]] = field(default_factory=dict)
    """For each zone, the connections that are not assured and so may be evicted, oldest first."""
    by_source: dict[tuple[int, ...], dict[CtEntry, None]] = field(default_factory=dict)
    """The connections for which SNAT chose an address or port, keyed by `nat.source_of`."""
    advanced: dict[tuple[CtEntry, bool], int] = field(default_factory=dict)
    """The TCP tracking outcomes that `advance_all` has already computed for the current segment, keyed by connection
    and direction.
    """
    limits: dict[int, int] = field(default_factory=dict)
    """The maximum number of connections by zone; 0 for no limit."""
    default_limit: int = 0
    policies: dict[int, Mapping[int, int]] = field(default_factory=dict)
    """Idle time-outs by stage, for the zones with a timeout policy."""
    default_max: int = MAX_CONNECTIONS
    chosen_max: int | None = None
    checks_sequence: bool = False
    """Whether sequence numbers are still checked after a TCP connection is established; see `tcp`."""
    sweep_s: float = SWEEP_S
    fragments: Fragments = field(default_factory=Fragments)
    short_search_until: float = 0.0
    """The time until which NAT tries only `SHORT_SEARCH` tuples per packet."""
    sweep_at: float = NEVER
    unswept: list[CtEntry] = field(default_factory=list)
    changes: deque[tuple[Key, bool]] = field(default_factory=deque)
    """The latest events for a gateway's copies: the original key of a connection, and whether it has ended."""
    change_count: int = 0
    changes_read_until: float = 0.0
    """The time at which the reader of `changes` counts as gone. Events are queued unless it is 0."""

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


def _load_of(tracker: Conntrack, key: Key) -> int:
    """The weighted number of connections of a key's zone and source address."""
    zone_count = len(tracker.zones.get(key.zone, ()))
    client_count = tracker.clients.get((key.zone, key.src), 0)
    return zone_count + CLIENT_WEIGHT * client_count


def has_share(tracker: Conntrack, key: Key) -> bool:
    """Whether the connection's zone and source address are within their fair share of the table's free space."""
    free = tracker.max_connections - len(tracker.by_key) // 2
    return _load_of(tracker, key) < SHARE * free


def begin(
    tracker: Conntrack, key: Key, segment: Segment, nat_action: Nat | None, *, now: float, is_admitted: bool
) -> CtEntry:
    """Create a connection from its first packet.

    Raises `CommitError` if the table or the zone is full, or if no tuple is free.

    `is_admitted` says that the packet passed the fair-share check (`has_share`) in this zone or in a zone that it
    traversed before.
    """
    limit = tracker.limits.get(key.zone, tracker.default_limit)
    if limit and len(tracker.zones.get(key.zone, ())) >= limit:
        ZONE_FULL.count += 1
        raise CommitError

    has_room = is_admitted and len(tracker.by_key) < 2 * tracker.max_connections
    if not has_room:
        if not _evict(tracker, key, now):
            FULL.count += 1
            raise CommitError
        if not has_share(tracker, key):
            _evict(tracker, key, now)

    reply = _choose_reply_tuple(tracker, key, nat_action, now)
    connection = new_entry(tracker, key, reply, segment, now)
    connection.is_spared = is_admitted and not has_share(tracker, key)
    has_chosen_address = nat_action is not None and nat_action.kind == "src" and nat_action.last > nat_action.first
    add(tracker, connection, now, has_chosen_address=has_chosen_address)
    return connection


def new_entry(tracker: Conntrack, key: Key, reply: Key, segment: Segment, now: float) -> CtEntry:
    """Build the entry of a connection from its first packet, without adding it to the table."""
    conversation: Conversation | None = None
    limit = 0
    if key.protocol == TCP:
        conversation = new_conversation()
        outcome = tcp.begin(conversation, segment)
        stage, limit, _, _ = _split_outcome(outcome)
    else:
        icmp_type = 0 if key.protocol in WITH_PORTS else key.dport
        stage = _first_stage(key.protocol, icmp_type)

    timeouts = tracker.policies.get(key.zone, TIMEOUTS)
    timeout = timeouts[stage]
    if limit:
        timeout = min(timeout, timeouts[limit])

    connection = CtEntry(key, reply, stage, now, now + timeout)
    connection.tcp = conversation
    return connection


@cache
def _first_stage(protocol: int, icmp_type: int) -> int:
    return int(stages.first_stage(protocol, 0, icmp_type))


def new_twin(first: CtEntry, key: Key, reply: Key) -> CtEntry:
    """Create the twin of `first` in another zone, from the same first packet.

    Both zones must have the same timeouts.
    """
    second = CtEntry(key, reply, first.state, first.began, first.expires)
    second.tcp = first.tcp
    first.twin = second
    second.twin = first
    return second


def join(first: CtEntry, second: CtEntry) -> None:
    """Let two entries of a TCP connection share their TCP state (see `CtEntry.twin`), if their states are equal."""
    if first.tcp is None or first is second or first.twin or second.twin:
        return
    if first.assured != second.assured or first.replied != second.replied:
        return
    if first.state == second.state and first.expires == second.expires and first.tcp == second.tcp:
        first.twin = second
        second.twin = first
        second.tcp = first.tcp


def _separate(connection: CtEntry, twin: CtEntry) -> None:
    """Give a connection its own copy of the TCP state that it has shared with its twin."""
    assert twin.tcp is not None
    connection.twin = twin.twin = None
    connection.tcp = copy_conversation(twin.tcp)


def _evict(tracker: Conntrack, key: Key, now: float) -> bool:
    """Evict one connection to make room for `key`, and return success.

    The largest zone is tried first if it is much larger than the zone of `key`.
    """
    largest = max(tracker.unassured, key=lambda zone: len(tracker.zones[zone]), default=key.zone)
    is_larger = len(tracker.zones.get(largest, ())) >= LARGER * len(tracker.zones.get(key.zone, ()))
    victim = None
    if is_larger:
        victim = _choose_victim(tracker, largest, key, now)
    if victim is None:
        victim = _choose_victim(tracker, key.zone, key, now)
    if victim is None:
        return False

    if not EVICTED.count:
        log.warning(FIRST_EVICTION)
    EVICTED.count += 1
    remove(tracker, victim)
    return True


def _choose_victim(tracker: Conntrack, zone: int, key: Key, now: float) -> CtEntry | None:
    """The oldest connection of `zone` that may be evicted for `key`.

    Skipped connections move to the end of the queue.
    """
    unassured = tracker.unassured.get(zone)
    if unassured is None:
        return None

    load = _load_of(tracker, key)
    for _ in range(min(len(unassured), VICTIM_TRIES)):
        connection = next(iter(unassured))
        is_spared = connection.is_spared and now - connection.began < SPARED_S
        if not is_spared and LARGER * _load_of(tracker, connection.original) >= load:
            return connection
        unassured.move_to_end(connection)
    return None


def _choose_reply_tuple(tracker: Conntrack, key: Key, nat_action: Nat | None, now: float) -> Key:
    """Choose an unused reply tuple for a new connection, applying NAT. Raises `CommitError` if none is free."""
    # First try the tuple without translation.
    if nat_action in PLAIN:
        reply = reversed_key(key)
        if find(tracker, reply, now) is None:
            return reply

    # Then try the mapping that the same source got last.
    if nat_action is not None and (same_source := tracker.by_source.get(nat.source_of(key))):
        latest = next(reversed(same_source))
        if latest.expires > now:
            mapped = nat.with_mapping(key, reversed_key(latest.reply), nat_action)
            if mapped is not None:
                reply = reversed_key(mapped)
                if find(tracker, reply, now) is None:
                    return reply

    # Finally search the NAT range.
    candidates: Iterable[Key]
    if nat_action is None or not nat_action.kind:
        candidates = [key]
    else:
        max_tries = SHORT_SEARCH if now < tracker.short_search_until else None
        candidates = islice(nat.candidates(key, nat_action), max_tries)
    tries = 0
    for candidate in candidates:
        reply = reversed_key(candidate)
        if find(tracker, reply, now) is None:
            return reply
        tries += 1

    if tries > SHORT_SEARCH:
        tracker.short_search_until = now + SHORT_SEARCH_S
    NAT_EXHAUSTED.count += 1
    raise CommitError


def add(tracker: Conntrack, connection: CtEntry, now: float, *, has_chosen_address: bool = False) -> None:
    """Add a connection to the table. Neither of its tuples may be in use."""
    key = connection.original
    zone = key.zone
    tracker.by_key[key] = connection
    tracker.by_key[connection.reply] = connection

    members = tracker.zones.get(zone)
    if members is None:
        members = tracker.zones[zone] = set()
    members.add(connection)

    client = zone, key.src
    tracker.clients[client] = tracker.clients.get(client, 0) + 1

    if not connection.assured:
        unassured = tracker.unassured.get(zone)
        if unassured is None:
            unassured = tracker.unassured[zone] = OrderedDict()
        unassured[connection] = None

    has_snat = connection.translated and connection.reply.dst != key.src
    if has_snat and (has_chosen_address or reversed_key(connection.reply).sport != key.sport):
        tracker.by_source.setdefault(nat.source_of(key), {})[connection] = None

    if tracker.sweep_at > now + tracker.sweep_s:
        tracker.sweep_at = now + tracker.sweep_s


def find(tracker: Conntrack, key: Key, now: float) -> CtEntry | None:
    """The connection with this key in either direction. An expired one is removed instead."""
    connection = tracker.by_key.get(key)
    if connection is not None and connection.expires <= now:
        remove(tracker, connection)
        return None
    return connection


def advance(tracker: Conntrack, connection: CtEntry, is_reply: bool, segment: Segment, now: float) -> int:
    """Update a connection's state and timeout for a packet.

    Returns the new stage combined with outcome flags of `tcp`, such as `RENEWS`.
    """
    if connection.tcp is None:
        advance_datagram(tracker, connection, is_reply, now)
        return connection.state | RENEWS
    if tracker.advanced and (connection, is_reply) in tracker.advanced:
        return tracker.advanced.pop((connection, is_reply))
    if connection.twin is not None:
        _separate(connection, connection.twin)
    return _advance_tcp(tracker, connection, is_reply, segment, now)


def advance_datagram(tracker: Conntrack, connection: CtEntry, is_reply: bool, now: float) -> None:
    """Update a non-TCP connection for a packet. Such packets are never rejected."""
    is_old = now // 1 - connection.began // 1 > STREAM_S
    stage, is_lasting = _next_datagram_stage(connection.state, is_reply, connection.replied, is_old)
    timeouts = tracker.policies.get(connection.original.zone, TIMEOUTS) if tracker.policies else TIMEOUTS
    if tracker.changes_read_until and (stage != connection.state or (is_reply and not connection.replied)):
        note_change(tracker, connection, connection.state, stage)
    connection.state = stage
    connection.expires = now + timeouts[stage]

    if is_lasting and not connection.assured:
        _assure(tracker, connection)
    if is_reply and not connection.replied:
        connection.replied = True
        connection.version += 1


@cache
def _next_datagram_stage(stage: int, is_reply: bool, was_replied: bool, is_old: bool) -> tuple[int, bool]:
    stage = int(stages.next_datagram_stage(stage, is_reply, was_replied, is_old))
    return stage, stages.is_lasting(stage)


def _assure(tracker: Conntrack, connection: CtEntry) -> None:
    """Mark a connection as assured, which protects it from eviction."""
    connection.assured = True
    _unlist(tracker.unassured, connection.original.zone, connection)


def _advance_tcp(tracker: Conntrack, connection: CtEntry, is_reply: bool, segment: Segment, now: float) -> int:
    """Advance the TCP state of a connection, and of its twin."""
    conversation = connection.tcp
    twin = connection.twin or connection
    assert conversation is not None

    status = REPLIED if connection.replied else 0
    if connection.assured:
        status += ASSURED
    flags = status + STRICT if tracker.checks_sequence else status
    direction = 1 if is_reply else 0
    outcome = tcp.advance(conversation, segment, connection.state, direction, flags)

    timeouts = tracker.policies.get(connection.original.zone, TIMEOUTS) if tracker.policies else TIMEOUTS
    stage, limit, renews, ends = _split_outcome(outcome)
    if renews:
        expires = now + timeouts[stage]
    elif ends:
        expires = now
    else:
        expires = connection.expires
    if limit and now + timeouts[limit] < expires:
        expires = now + timeouts[limit]
    if tracker.changes_read_until and (stage != connection.state if connection.replied else is_reply):
        note_change(tracker, connection, connection.state, stage)
        if twin is not connection:
            note_change(tracker, twin, twin.state, stage)
    connection.state = twin.state = stage
    connection.expires = twin.expires = expires

    if status != _FINAL_STATUS:
        if outcome & ASSURES and not connection.assured:
            _assure(tracker, connection)
            if twin is not connection:
                _assure(tracker, twin)
        if is_reply and not (connection.replied or outcome & _NOT_ACCEPTED):
            connection.replied = twin.replied = True
            connection.version += 1
            twin.version += 1
    return outcome


@cache
def _split_outcome(outcome: int) -> tuple[int, int, bool, bool]:
    """Split an outcome into the next stage, a stage whose timeout is a limit (or 0), `RENEWS` and `ENDS`."""
    stage = outcome & STAGE
    limit = (outcome >> LIMIT_SHIFT) & STAGE
    return stage, limit, bool(outcome & RENEWS), bool(outcome & ENDS)


def advance_all(tracker: Conntrack, passes: list[tuple[CtEntry, bool, int]], segment: Segment, now: float) -> bool:
    """Apply a TCP segment from the packet cache to its connections, and return whether all accepted it.

    `passes` has at least one connection, each with the segment's direction and the connection's version.

    A rejected segment must go through the megaflows. `Conntrack.advanced` then keeps the outcomes so far, so that no
    connection sees the segment twice; the caller clears it afterwards.
    """
    first, is_reply, _ = passes[0]
    twin = first.twin
    # Shortcut for the common case: one connection, or a connection and its twin, needs only one state update.
    if twin is None:
        has_one_state = len(passes) == 1
    elif len(passes) == 2:
        second, second_is_reply, _ = passes[1]
        has_one_state = second is twin and second_is_reply is is_reply and not tracker.policies
    else:
        has_one_state = False
    if has_one_state and not tracker.advanced:
        outcome = _advance_tcp(tracker, first, is_reply, segment, now)
        if outcome & _NOT_ACCEPTED:
            tracker.advanced = {(first, is_reply): outcome, (twin or first, is_reply): outcome}
            return False
        return True

    outcomes = {}
    for connection, is_reply, _ in passes:
        outcome = advance(tracker, connection, is_reply, segment, now)
        outcomes[connection, is_reply] = outcome
        if outcome & _NOT_ACCEPTED:
            tracker.advanced = outcomes
            return False
    return True


def note_change(tracker: Conntrack, connection: CtEntry, before: int, after: int) -> None:
    """Queue an event for a connection that has had a reply, if its copy may have to change."""
    if tracker.changes_read_until and stages.concerns_copies(before, after):
        tracker.change_count += 1
        tracker.changes.append((connection.original, not stages.is_open(after)))
        if len(tracker.changes) > changes.LENGTH:
            tracker.changes.popleft()


def write_marks(tracker: Conntrack, connection: CtEntry, action: Ct) -> None:
    """Apply the mark and label of a `ct(commit)` action to the connection."""
    mark = connection.mark
    label = connection.label
    if action.mark is not None:
        value, mask = action.mark
        connection.mark ^= (mark ^ value) & mask
    if action.label is not None:
        value, mask = action.label
        connection.label ^= (label ^ value) & mask
    if connection.mark != mark or connection.label != label:
        connection.version += 1
        if connection.replied:
            note_change(tracker, connection, connection.state, connection.state)


def remove(tracker: Conntrack, connection: CtEntry) -> None:
    """Remove a connection from the table and its indexes. This reverses `add`."""
    connection.version += 1
    if tracker.changes_read_until and connection.replied:
        note_change(tracker, connection, connection.state, stages.INVALID)
    if connection.twin is not None:
        connection.twin.twin = None
        connection.twin = None

    key = connection.original
    del tracker.by_key[key]
    tracker.by_key.pop(connection.reply, None)
    if not connection.assured:
        _unlist(tracker.unassured, key.zone, connection)
    if connection.translated:
        source = nat.source_of(key)
        if connection in tracker.by_source.get(source, ()):
            _unlist(tracker.by_source, source, connection)

    client = key.zone, key.src
    remaining = tracker.clients.pop(client) - 1
    if remaining:
        tracker.clients[client] = remaining

    members = tracker.zones[key.zone]
    members.remove(connection)
    if not members:
        del tracker.zones[key.zone]


def _unlist(index: dict[Any, Any], key: object, connection: CtEntry) -> None:
    members = index[key]
    del members[connection]
    if not members:
        del index[key]


def connections(tracker: Conntrack) -> Iterator[CtEntry]:
    """All connections, each once, the oldest first."""
    for key, connection in tracker.by_key.items():
        if key is connection.original:
            yield connection


def flush(tracker: Conntrack, is_selected: Callable[[CtEntry], bool], zone: int | None = None) -> int:
    """Delete the matching connections of a zone, or of all; returns their number."""
    candidates: Iterable[CtEntry] = connections(tracker) if zone is None else tracker.zones.get(zone, ())
    matching = list(filter(is_selected, candidates))
    for connection in matching:
        remove(tracker, connection)
    return len(matching)


def tick(tracker: Conntrack, now: float) -> None:
    """Delete some expired connections, if a sweep is due or under way."""
    if now < tracker.sweep_at:
        return
    if tracker.changes_read_until and now >= tracker.changes_read_until:
        tracker.changes_read_until = 0.0
        tracker.changes.clear()
    if not tracker.unswept:
        tracker.unswept = list(chain.from_iterable(tracker.zones.values()))

    unswept = tracker.unswept
    for connection in unswept[-SWEPT_AT_ONCE:]:
        if connection.expires <= now and tracker.by_key.get(connection.original) is connection:
            remove(tracker, connection)
    del unswept[-SWEPT_AT_ONCE:]

    if not unswept:
        next_sweep = now + tracker.sweep_s if tracker.by_key else NEVER
        next_fragment_expiry = fragments.expire(tracker.fragments, now)
        tracker.sweep_at = min(next_sweep, next_fragment_expiry)
