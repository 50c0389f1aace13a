"""The program that the daemon runs to end connections, and to take over those of another table."""

from __future__ import annotations

from pyovn.ebpf.language import Array, Struct, coarse_ns, i64, separate
from pyovn.kernel_datapath import connections
from pyovn.kernel_datapath.connections import BUSY, CLAIMED, CONNECTIONS, FREE, ORIGINAL, REPLY, ZONES
from pyovn.kernel_datapath.skb import Skb

_ROW = 64
SLOTS_AT_ONCE = _ROW * _ROW
ALL_ZONES = -1


class Request(Struct):
    """What to do with some slots."""

    first: i64
    last: i64
    adopts: i64
    """Whether to enter them in the index, after the daemon has written them."""
    zone: i64
    until: i64
    """Otherwise the connections of this zone end that expire until this time."""


REQUEST = Array("upkeep", Request, 1)


def upkeep(skb: Skb) -> int:
    """Finding room for a new connection does not depend on it."""
    request = REQUEST[0]
    now = coarse_ns()
    for row in range(_ROW):
        _row(request, request.first + row * _ROW, now)
    return 0


@separate
def _row(request: Request, first: int, now: int) -> None:
    for column in range(_ROW):
        if first + column > request.last:
            break
        connection = CONNECTIONS[first + column]
        if request.adopts:
            _adopt(first + column, now)
        elif connection.exists and connection.state.value <= request.until:
            _end(request, first + column, now)


@separate
def _end(request: Request, slot: int, now: int) -> None:
    connection = CONNECTIONS[slot]
    # A packet may renew the connection meanwhile.
    for _ in range(4):
        state = connection.state.acquire()
        is_meant = request.zone == ALL_ZONES or request.zone == connection.tuples[ORIGINAL].zone
        if state > request.until or not connection.exists or not is_meant or connections.end(slot, state, now):
            break


@separate
def _adopt(slot: int, now: int) -> None:
    connection = CONNECTIONS[slot]
    state = connection.state.value
    if connection.exists and now < state < BUSY and connections.claim(connection.tuples[ORIGINAL], 2 * slot, now) == CLAIMED:
        if connections.claim(connection.tuples[REPLY], 2 * slot + REPLY, now) == CLAIMED:
            ZONES[connection.tuples[ORIGINAL].zone].count.add(1)
            return
        connections.withdraw(connection.tuples[ORIGINAL], 2 * slot)
    connection.exists = False
    connection.state.value = FREE
