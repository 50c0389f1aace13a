"""The eBPF program that ovs-vswitchd runs to find, add, renew and delete connections, and to index the connections
copied from an old table.
"""

from __future__ import annotations

from typing import Annotated

from pyovn.ebpf.language import Array, Struct, coarse_ns, i64, offsetof, separate, sizeof, u32, view
from pyovn.vswitch.datapath.ebpf.program import changes, connections
from pyovn.vswitch.datapath.ebpf.program.connections import (
    BUSY,
    CLAIMED,
    CONNECTIONS,
    FREE,
    ORIGINAL,
    REPLY,
    STAGE,
    Connection,
)
from pyovn.vswitch.datapath.ebpf.program.nat import has_new_source_port
from pyovn.vswitch.datapath.ebpf.program.skb import Skb

_ROW = 64
SLOTS_AT_ONCE = _ROW * _ROW
WORDS = sizeof(Connection) // 8
_LOCK_WORD = offsetof(Connection, "lock") // 8
FIND, END, ADOPT, ADD, RENEW = range(5)
"""The values of `Request.task`. FIND lists the slots of matching connections. END also deletes them. ADOPT indexes the
slots that ovs-vswitchd has written. ADD inserts one connection, whose words are the values of the terms. RENEW lets the
connection in the slot `first` expire at the time `since`, if it matches the terms.
"""


class Term(Struct):
    """A masked match on one 64-bit word of a `Connection`."""

    word: i64
    bits: i64
    value: i64


class Request(Struct):
    """An operation on the connection table's entries from `first` to `last`."""

    first: i64
    last: i64
    task: i64
    since: i64
    until: i64
    """With `since`, the range of expiry times of the selected connections. They must also satisfy all terms."""
    count: i64
    terms: Annotated[list[Term], WORDS]


class Found(Struct):
    """The indexes of the connections that the last request has found or deleted."""

    count: i64
    slots: Annotated[list[u32], SLOTS_AT_ONCE]


class _Words(Struct):
    at: Annotated[list[i64], WORDS]


REQUEST = Array("upkeep", Request, 1)
FOUND = Array("found", Found, 1)


def upkeep(skb: Skb) -> int:
    """Execute the request that ovs-vswitchd has written to `REQUEST`.

    Forwarding does not depend on this program: new connections reclaim expired slots themselves.
    """
    request = REQUEST[0]
    now = coarse_ns()
    FOUND[0].count = 0
    if request.task == ADD:
        FOUND[0].count = _add(request, now)
        return 0
    if request.task == RENEW:
        FOUND[0].count = _renew(request, now)
        return 0
    for row in range(_ROW):
        _row(request, request.first + row * _ROW, now)
    return 0


@separate
def _row(request: Request, first: int, now: int) -> None:
    for column in range(_ROW):
        if first + column > request.last:
            break
        connection = CONNECTIONS[first + column]
        if request.task == ADOPT:
            _adopt(first + column, now)
        elif connection.exists and connection.state.value <= request.until:
            _visit(request, first + column)


@separate
def _visit(request: Request, slot: int) -> None:
    connection = CONNECTIONS[slot]
    # Retry a few times, because a packet may change the connection's state concurrently.
    for _ in range(4):
        state = connection.state.acquire()
        if (
            state < request.since
            or state > request.until
            or not connection.exists
            or not _meets_terms(request, connection)
        ):
            break
        if request.task == FIND or connections.end(slot, state):
            found = FOUND[0]
            found.slots[found.count] = slot
            found.count += 1
            break


@separate
def _meets_terms(request: Request, connection: Connection) -> bool:
    for position in range(WORDS):
        if position >= request.count:
            break
        term = request.terms[position]
        if view(connection, _Words).at[term.word] & term.bits != term.value:
            return False
    return True


@separate
def _adopt(slot: int, now: int) -> None:
    connection = CONNECTIONS[slot]
    state = connection.state.value
    # Clear the lock, which may have been held when the old table was copied while packets used it.
    connection.lock.value = 0
    connection.is_listed = False
    if connection.exists and now < state < BUSY and _index(slot, now):
        return
    connection.exists = False
    connection.state.value = FREE


@separate
def _index(slot: int, now: int) -> bool:
    """Add a slot's connection to the indexes and the counts. Returns False if one of its tuples is in use."""
    connection = CONNECTIONS[slot]
    if connections.claim(connection.tuples[ORIGINAL], 2 * slot, now) != CLAIMED:
        return False
    if connections.claim(connection.tuples[REPLY], 2 * slot + REPLY, now) != CLAIMED:
        connections.withdraw(connection.tuples[ORIGINAL], 2 * slot)
        return False
    connection.client = connections.client_of(connection.tuples[ORIGINAL])
    connections.add_to_count(connection, 1)
    if has_new_source_port(connection):
        connections.list_source(slot)
    return True


@separate
def _add(request: Request, now: int) -> bool:
    slot = connections.take_slot(now)
    if slot == connections.NOWHERE:
        return False
    connection = CONNECTIONS[slot]
    for word in range(WORDS):
        # The state comes last, because it publishes the slot.
        if word and word != _LOCK_WORD:
            view(connection, _Words).at[word] = request.terms[word].value

    original = connection.tuples[ORIGINAL]
    if connections.has_share(original.zone, connections.client_of(original)) and _index(slot, now):
        connection.state.change(BUSY, request.terms[0].value)
        stage = request.terms[0].value & STAGE
        changes.note(original, stage, stage)
        return True
    connection.exists = False
    connection.state.change(BUSY, FREE)
    return False


@separate
def _renew(request: Request, now: int) -> bool:
    connection = CONNECTIONS[request.first]
    if not connections.lock(connection):
        return False
    state = connection.state.value
    is_renewed = False
    if now < state < BUSY and _meets_terms(request, connection):
        is_renewed = connection.state.change(state, request.since & ~STAGE | state & STAGE)
    connection.lock.release()
    return is_renewed
