"""The connection table: an array with one connection in each *slot*, and a hash index from the tuple of each direction
to the slot.

Locking. The index has no lock. Each slot has a lock, which a CPU holds while it reads or changes the connection for a
packet. No CPU holds two locks. A CPU *owns* a slot after changing the slot's `state` to BUSY under the lock. Only the
owner fills the slot and adds or removes its tuples in the index. The atomic exchange that gives up the slot publishes
all the owner's writes. A CPU retries its action if it meets a busy slot or waits too long for a lock. An expired
connection is deleted by any CPU that meets it or needs its slot or tuple. Because the index is read without a lock, a
slot may hold another connection by the time it is locked; its tuple is therefore compared again under the lock.

Fairness. A *client* is a source address in a zone. Its *load* is the zone's connection count plus `CLIENT_WEIGHT` times
its own count. A client takes free slots only while its load is within its fair *share* (`has_share`), so some slots
always stay free for other zones and for the zone's other clients. Beyond its share, a client's new connection evicts a
connection that is not assured, in the same zone or in a zone that is `LARGER` times as large. If the client is still
beyond its share, a second connection is evicted, so a flood shrinks when other clients grow. An assured connection is
never evicted.

VMs share the zones of their routers. So a connection that is within its share in one zone takes a free slot in the
following zones too. If it is beyond its share in such a zone, it is *spared* from eviction there for `SPARED_S`.
Otherwise another VM's flood would evict it during its handshake.
"""

from __future__ import annotations

from typing import Annotated

from pyovn.ebpf.language import Array, Atomic, PerCpu, Struct, be32, i64, random32, separate, sizeof, u8, u16, u32, view
from pyovn.vswitch.datapath.ebpf.program import changes, stages
from pyovn.vswitch.datapath.ebpf.program.counters import Reason, count
from pyovn.vswitch.datapath.ebpf.program.index import ENTRIES, ENTRIES_IN_USE, NUMBER, Bucket, entry_of, mix, scaled
from pyovn.vswitch.datapath.ebpf.program.key import Label, Tuple
from pyovn.vswitch.datapath.ebpf.program.settings import SETTINGS
from pyovn.vswitch.datapath.ebpf.program.tcp import Conversation

SECOND = 1_000_000_000
FREE = 0
BUSY = 2**63 - 1
STAGE = 0xFF
"""The mask of the stage in a slot's `state`. The remaining bits hold the expiry time in nanoseconds."""
ORIGINAL = 0
REPLY = 1
NOWHERE = -1
"""The result of a failed search for a slot or a *place*. A place is `2 * slot + direction`, and identifies
one tuple.
"""
MAX_STAGES = 32
MAX_POLICIES = 1024

# The parameters of the fair share of a source address.
#
# It may take free slots while its zone's connection count, plus `CLIENT_WEIGHT` times its own count, is below `SHARE`
# times the number of free slots.
SHARE = 16
CLIENT_WEIGHT = 4

LARGER = 2
"""A zone evicts from another zone only if the other holds `LARGER` times as many slots.

A router's zone is always a little larger than the zone of its busiest VM, which must not grow at the router's expense.
Likewise, no client evicts from a client whose load is `LARGER` times smaller.
"""
SPARED_S = 10
_SLOT_TRIES = 128
_LOCK_TRIES = 256

# The maximum number of random slots that an eviction examines, and the number of candidates among which it chooses.
_VICTIM_TRIES = 64
_VICTIMS = 8

_SLOTS_FOR_A_SOURCE_BUCKET = 16
_LISTED_FOR_A_SOURCE = 4


class Connection(Struct):
    """One slot of the connection table."""

    state: Atomic
    tuples: Annotated[list[Tuple], 2]
    """The tuples of the original and the reply direction, as packets arrive before NAT."""
    label: Label
    mark: be32
    began_s: u32
    lock: Atomic
    exists: u8
    is_replied: u8
    nat: u8
    """The NAT bits of `ct_state` in the original direction."""
    is_assured: u8
    is_listed: u8
    """Whether `SOURCE_INDEX` may have an entry for this slot."""
    is_spared: u8
    client: u16
    """The index of the source address's counter in `CLIENTS`; 0 for a connection of release 26.3.5, which had no such
    counters.
    """
    tcp: Conversation


class Zone(Struct):
    """The connection count and limit of a conntrack zone."""

    count: Atomic
    limit: u32
    """The limit plus one. So 1 means unlimited, and 0 selects the default limit."""
    policy: u32


class Policy(Struct):
    """Seconds until an idle connection expires, by stage."""

    seconds: Annotated[list[u32], MAX_STAGES]


class Hand(Struct):
    """A per-CPU cursor for the search for a free slot."""

    slot: i64


class _Victim(Struct):
    """The best connection to evict so far."""

    slot: i64
    expired: i64
    """An expired slot that the new connection may not take, but that can be freed."""
    for_zone: i64
    for_load: i64
    state: i64
    load: i64
    candidates: i64


class _TupleWords(Struct):
    at: Annotated[list[i64], sizeof(Tuple) // 8]


def buckets_for(slots: int) -> int:
    """The number of buckets in `CONNECTION_INDEX` for a table with this many slots."""
    return 2 * slots // ENTRIES_IN_USE


def source_buckets_for(slots: int) -> int:
    """The number of buckets in `SOURCE_INDEX` for a table with this many slots."""
    return slots // _SLOTS_FOR_A_SOURCE_BUCKET


CONNECTIONS = Array("ct_slots", Connection, 1 << 18)
CONNECTION_INDEX = Array("ct_index", Bucket, buckets_for(CONNECTIONS.length))
SOURCE_INDEX = Array("ct_sources", Bucket, source_buckets_for(CONNECTIONS.length))
"""Maps a source address and port to some of its SNAT connections, so that new connections can reuse the translation. A
full bucket ignores new entries.
"""
USED = Array("ct_used", Atomic, 1)
"""The number of connections in all zones."""
ZONES = Array("ct_zones", Zone, 1 << 16)
CLIENTS = Array("ct_clients", Atomic, 1 << 16)
"""The connection count of each source address in each zone, indexed by `client_of`. Addresses with the same hash share
a counter.
"""
POLICIES = Array("ct_policy", Policy, MAX_POLICIES)
_HAND = PerCpu("ct_hand", Hand, 1)


def digest_of(ends: Tuple, secret: int) -> int:
    """The hash of a tuple. It selects the index bucket, and is part of the entry there."""
    at = view(ends, _TupleWords).at
    return mix(mix(mix(mix(mix(secret, at[0]), at[2]), at[1]), at[3]), at[4])


def _bucket(digest: int) -> Bucket:
    return CONNECTION_INDEX[scaled(digest, SETTINGS[0].connection_buckets)]


@separate
def find(ends: Tuple, but_slot: int) -> int:
    """Look up a tuple in the index, ignoring slot `but_slot`. Returns `2 * slot + direction`, or NOWHERE."""
    digest = digest_of(ends, SETTINGS[0].secret)
    entries = _bucket(digest).entries
    wanted = entry_of(digest, 0)
    for position in range(ENTRIES):
        place = entries[position].value ^ wanted
        if not place & ~NUMBER and place >> 1 != but_slot and _is_at(ends, place):
            return place
    return NOWHERE


def _is_at(ends: Tuple, place: int) -> bool:
    return CONNECTIONS[place >> 1].tuples[place & 1] == ends


@separate
def _replace_entry(ends: Tuple, place: int, is_wanted: int) -> bool:
    """Add or remove the index entry of a tuple. Returns False if there is no room, or no such entry."""
    digest = digest_of(ends, SETTINGS[0].secret)
    entries = _bucket(digest).entries
    entry = entry_of(digest, place)
    old = 0 if is_wanted else entry
    for position in range(ENTRIES):
        candidate = entries[position]
        if candidate.value == old and candidate.change(old, old ^ entry):
            return True
    return False


def withdraw(ends: Tuple, place: int) -> None:
    """Remove a tuple from the index. The caller must own the slot."""
    _replace_entry(ends, place, False)


NO_ROOM, CLAIMED, TAKEN = range(3)


@separate
def claim(ends: Tuple, place: int, now: int) -> int:
    """Add a tuple to the index, unless another connection has it. The caller must own the slot.

    If two CPUs claim the same tuple at once, at least the second sees the other's entry and withdraws.
    """
    rival = find(ends, place >> 1)
    if rival != NOWHERE and not expire(rival >> 1, now):
        return TAKEN
    if not _replace_entry(ends, place, True):
        return NO_ROOM
    if find(ends, place >> 1) == NOWHERE:
        return CLAIMED
    withdraw(ends, place)
    return TAKEN


def _source_digest(original: Tuple) -> int:
    at = view(original, _TupleWords).at
    return mix(
        mix(mix(SETTINGS[0].secret, at[0]), at[1]), original.zone << 32 | original.protocol << 16 | original.sport
    )


def _source_bucket(digest: int) -> Bucket:
    return SOURCE_INDEX[scaled(digest, source_buckets_for(SETTINGS[0].connection_buckets * ENTRIES_IN_USE // 2))]


@separate
def find_source(original: Tuple, now: int) -> int:
    """The slot of a connection in `SOURCE_INDEX` with the same source address and port, or NOWHERE.

    The slot's contents may change at any time.
    """
    digest = _source_digest(original)
    entries = _source_bucket(digest).entries
    wanted = entry_of(digest, 0)
    for position in range(ENTRIES):
        slot = entries[position].value ^ wanted
        if not slot & ~NUMBER and _has_source(original, slot, now):
            return slot
    return NOWHERE


@separate
def _has_source(original: Tuple, slot: int, now: int) -> bool:
    connection = CONNECTIONS[slot]
    state = connection.state.acquire()
    other = connection.tuples[ORIGINAL]
    if not now < state < BUSY:
        return False
    return other.src == original.src and other.sport == original.sport and other.zone == original.zone


@separate
def list_source(slot: int) -> None:
    """Add a slot that the caller owns to `SOURCE_INDEX`.

    Each source gets only a few entries, so that it cannot fill a bucket.
    """
    connection = CONNECTIONS[slot]
    digest = _source_digest(connection.tuples[ORIGINAL])
    entries = _source_bucket(digest).entries
    wanted = entry_of(digest, 0)
    listed = 0
    for position in range(ENTRIES):
        entry = entries[position]
        if not entry.value and entry.change(0, wanted | slot):
            connection.is_listed = True
            break
        listed += not (entry.value ^ wanted) & ~NUMBER
        if listed >= _LISTED_FOR_A_SOURCE:
            break


@separate
def _unlist_source(slot: int) -> None:
    connection = CONNECTIONS[slot]
    digest = _source_digest(connection.tuples[ORIGINAL])
    entries = _source_bucket(digest).entries
    wanted = entry_of(digest, slot)
    connection.is_listed = False
    for position in range(ENTRIES):
        if entries[position].value == wanted and entries[position].change(wanted, 0):
            break


def lock(connection: Connection) -> bool:
    """Lock a connection. Returns False if another CPU holds the lock for too long."""
    return connection.lock.change(0, 1) or _wait_for(connection.lock)


@separate
def _wait_for(held: Atomic) -> bool:
    for _ in range(_LOCK_TRIES):  # noqa: SIM110
        if not held.value and held.change(0, 1):
            return True
    return False


def client_of(original: Tuple) -> int:
    """The index in `CLIENTS` of the counter for a tuple's zone and source address. It is never 0."""
    at = view(original, _TupleWords).at
    return 1 + scaled(mix(mix(mix(SETTINGS[0].secret, at[0]), at[1]), original.zone), CLIENTS.length - 1)


def add_to_count(connection: Connection, amount: int) -> None:
    """Add `amount` (1 or -1) to the connection counts of the zone, the client and the whole table."""
    ZONES[connection.tuples[ORIGINAL].zone].count.add(amount)
    USED[0].add(amount)
    if connection.client:
        CLIENTS[connection.client].add(amount)


def _load_of(zone: int, client: int) -> int:
    return ZONES[zone].count.value + CLIENT_WEIGHT * CLIENTS[client].value


def has_share(zone: int, client: int) -> bool:
    """Whether a source address is within its fair share of the connection table, so that it may take a free slot."""
    return _load_of(zone, client) < SHARE * (SETTINGS[0].usable_slots - USED[0].value)


@separate
def take_slot(now: int) -> int:
    """Take ownership of a free or expired slot. Returns NOWHERE if a bounded search finds none."""
    hand = _HAND[0]
    usable = SETTINGS[0].usable_slots
    for attempt in range(_SLOT_TRIES):
        hand.slot = random32() * usable >> 32 if attempt or hand.slot + 1 >= usable else hand.slot + 1
        state = CONNECTIONS[hand.slot].state.value
        if usable and state <= now and _empty(hand.slot, state, False):
            return hand.slot
    return NOWHERE


@separate
def evict(zone: int, client: int, now: int) -> int:
    """Take ownership of the slot of an expired or unassured connection, for a new connection from the source `client`
    in `zone`.

    Returns NOWHERE if a bounded search finds none. If an expired connection belongs to a source that `client` may not
    evict from, its slot is freed but not taken; otherwise a flood would collect the slots of all other sources.
    """
    victim = _Victim(NOWHERE, NOWHERE, zone, _load_of(zone, client))
    for _ in range(_VICTIM_TRIES):
        if _consider_random_slot(victim, now):
            break
    if victim.expired != NOWHERE:
        expire(victim.expired, now)
    is_alive = victim.state > now
    if victim.slot == NOWHERE or not _empty(victim.slot, victim.state, is_alive):
        return NOWHERE
    if is_alive:
        count(Reason.CONNTRACK_EVICTED)
    return victim.slot


@separate
def _consider_random_slot(victim: _Victim, now: int) -> bool:
    """Examine a random slot as a candidate for eviction. Returns whether the search may end."""
    usable = SETTINGS[0].usable_slots
    slot = random32() * usable >> 32
    connection = CONNECTIONS[slot]
    state = connection.state.value
    if not usable or state == BUSY or not connection.exists or (state > now and _is_protected(connection, now)):
        return False
    zone = connection.tuples[ORIGINAL].zone
    load = _load_of(zone, connection.client)
    is_small_zone = zone != victim.for_zone and ZONES[zone].count.value < LARGER * ZONES[victim.for_zone].count.value
    if is_small_zone or LARGER * load < victim.for_load:
        if state <= now:
            victim.expired = slot
        return False
    if state <= now or load >= victim.load:
        victim.slot = slot
        victim.state = state
        victim.load = load
    victim.candidates += 1
    return state <= now or victim.candidates >= _VICTIMS


def _is_protected(connection: Connection, now: int) -> bool:
    return connection.is_assured != 0 or (connection.is_spared != 0 and now // SECOND - connection.began_s < SPARED_S)


@separate
def _empty(slot: int, state: int, spares_assured: int) -> bool:
    """Take ownership of a slot and delete its connection. Returns False if the slot's state is no longer `state`."""
    connection = CONNECTIONS[slot]
    if not lock(connection):
        return False
    is_owned = not (spares_assured and connection.is_assured) and connection.state.change(state, BUSY)
    connection.lock.release()
    if is_owned and connection.exists:
        connection.exists = False
        if connection.is_replied:
            changes.note(connection.tuples[ORIGINAL], state & STAGE, stages.INVALID)
        withdraw(connection.tuples[REPLY], 2 * slot + REPLY)
        withdraw(connection.tuples[ORIGINAL], 2 * slot)
        if connection.is_listed:
            _unlist_source(slot)
        add_to_count(connection, -1)
        connection.client = 0
    return is_owned


def end(slot: int, state: int) -> bool:
    """Delete a connection and free its slot. Returns False if the slot's state is no longer `state`."""
    return state != BUSY and _empty(slot, state, False) and CONNECTIONS[slot].state.change(BUSY, FREE)


def expire(slot: int, now: int) -> bool:
    """Delete a connection if it has expired."""
    connection = CONNECTIONS[slot]
    state = connection.state.value
    return state <= now and connection.exists != 0 and end(slot, state)
