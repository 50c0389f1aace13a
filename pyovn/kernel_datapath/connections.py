"""The table of connections: slots of an array, and an index from the tuple of each direction to the slot.

There are no locks. Whoever changes a slot's `state` to BUSY owns it, and only the owner adds or removes its tuples; whoever meets a busy
slot tries again. Whoever meets an expired connection, or wants its slot or tuple, ends it. A live one is never evicted.

An owner gives a slot up by an exchange, which publishes all that it has written. So whoever relies on a slot's contents reads its state by
`acquire` first, or changes it. The index leads to a tuple by its address, which keeps these two loads in order on every processor.
"""

from __future__ import annotations

from typing import Annotated

from pyovn.ebpf.language import Array, Atomic, PerCpu, Struct, be32, i64, random32, separate, sizeof, u8, u32, view
from pyovn.kernel_datapath.index import ENTRIES, ENTRIES_IN_USE, NUMBER, Bucket, entry_of, mix, scaled
from pyovn.kernel_datapath.key import Label, Tuple
from pyovn.kernel_datapath.settings import SETTINGS

SECOND = 1_000_000_000
FREE, BUSY = 0, 2**63 - 1
STAGE = 0xFF
"""The low bits of a slot's state; the others are the time at which it expires."""
ORIGINAL, REPLY = 0, 1
NOWHERE = -1
"""A *place* is twice the number of a slot, plus a direction."""
MAX_STAGES, MAX_POLICIES = 32, 1024
_REST = SECOND // 10
"""A slot is not used again at once, because another processor may still be reading it."""
_SLOT_TRIES = 128


class Connection(Struct):
    """A slot."""

    state: Atomic
    tuples: Annotated[list[Tuple], 2]
    """Of the first packet and of replies, as they arrive."""
    label: Label
    mark: be32
    began_s: u32
    acknowledged: Annotated[list[u32], 2]
    """The last acknowledgment number of each direction."""
    exists: u8
    is_replied: u8
    nat: u8
    """The NAT bits of `ct_state` in the original direction."""


class Zone(Struct):
    """A zone of connections."""

    count: Atomic
    limit: u32
    """0: the default; otherwise one more than the limit, where a limit of 0 is none."""
    policy: u32


class Policy(Struct):
    """Seconds until an idle connection expires, by stage."""

    seconds: Annotated[list[u32], MAX_STAGES]


class Hand(Struct):
    """Where a processor looks for a free slot next."""

    slot: i64


class _TupleWords(Struct):
    at: Annotated[list[i64], sizeof(Tuple) // 8]


def buckets_for(slots: int) -> int:
    """The size of the index."""
    return 2 * slots // ENTRIES_IN_USE


CONNECTIONS = Array("ct_slots", Connection, 1 << 18)
CONNECTION_INDEX = Array("ct_index", Bucket, buckets_for(CONNECTIONS.length))
ZONES = Array("ct_zones", Zone, 1 << 16)
POLICIES = Array("ct_policy", Policy, MAX_POLICIES)
_HAND = PerCpu("ct_hand", Hand, 1)


def digest_of(ends: Tuple, secret: int) -> int:
    """Chooses a tuple's bucket, and is part of its entry there."""
    at = view(ends, _TupleWords).at
    return mix(mix(mix(mix(mix(secret, at[0]), at[2]), at[1]), at[3]), at[4])


def _bucket(digest: int) -> Bucket:
    return CONNECTION_INDEX[scaled(digest, SETTINGS[0].connection_buckets)]


@separate
def find(ends: Tuple, but_slot: int) -> int:
    """The place of a tuple, or NOWHERE."""
    digest = digest_of(ends, SETTINGS[0].secret)
    entries = _bucket(digest).entries
    wanted = entry_of(digest, 0)
    for position in range(ENTRIES):
        place = entries[position].value ^ wanted
        if not place & ~NUMBER and place >> 1 != but_slot and _is_at(ends, place):
            return place
    return NOWHERE


@separate
def _is_at(ends: Tuple, place: int) -> bool:
    return CONNECTIONS[place >> 1].tuples[place & 1] == ends


@separate
def _replace_entry(ends: Tuple, place: int, is_wanted: int) -> bool:
    """Add or remove the entry of a tuple; False if there is no room, or no such entry."""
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
    """Remove a tuple of a slot that one owns."""
    _replace_entry(ends, place, False)


NO_ROOM, CLAIMED, TAKEN = range(3)


@separate
def claim(ends: Tuple, place: int, now: int) -> int:
    """Add a tuple of a slot that one owns, unless another connection has it. Of two processors that do so at once, at least the second
    sees the other's entry, and gives way."""
    rival = find(ends, place >> 1)
    if rival != NOWHERE and not expire(rival >> 1, now):
        return TAKEN
    if not _replace_entry(ends, place, True):
        return NO_ROOM
    if find(ends, place >> 1) == NOWHERE:
        return CLAIMED
    withdraw(ends, place)
    return TAKEN


@separate
def take_slot(now: int) -> int:
    """Own a slot that is free or has expired; NOWHERE if the table is full."""
    hand = _HAND[0]
    usable = SETTINGS[0].usable_slots
    for attempt in range(_SLOT_TRIES):
        hand.slot = random32() * usable >> 32 if attempt or hand.slot + 1 >= usable else hand.slot + 1
        state = CONNECTIONS[hand.slot].state.value
        if usable and state <= now and _empty(hand.slot, state):
            return hand.slot
    return NOWHERE


@separate
def _empty(slot: int, state: int) -> bool:
    """Own a slot and remove its connection, unless its state has changed."""
    connection = CONNECTIONS[slot]
    if not connection.state.change(state, BUSY):
        return False
    if connection.exists:
        connection.exists = False
        withdraw(connection.tuples[REPLY], 2 * slot + REPLY)
        withdraw(connection.tuples[ORIGINAL], 2 * slot)
        ZONES[connection.tuples[ORIGINAL].zone].count.add(-1)
    return True


def end(slot: int, state: int, now: int) -> bool:
    """End a connection, unless its state has changed."""
    return state != BUSY and _empty(slot, state) and CONNECTIONS[slot].state.change(BUSY, min(state, now) + _REST)


def expire(slot: int, now: int) -> bool:
    """End a connection if its time is over."""
    connection = CONNECTIONS[slot]
    state = connection.state.value
    return state <= now and connection.exists != 0 and end(slot, state, now)
