"""The MAC learning table of a bridge, used by NORMAL: the port of each Ethernet address and VLAN."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import final

from pyovn.core.coverage import counter
from pyovn.core.machine import NEVER

IDLE_S = 300.0
"""Seconds after which an idle address is removed (IEEE 802.1D 7.9.2)."""

MAX_ADDRESSES = 8192
"""The default table size. When the table is full, the port with the most addresses loses its oldest address, so that no
port crowds out others.
"""

HOLD_S = 5.0
"""For this many seconds after a gratuitous ARP, an address is not relearned on a bond, because the physical switch may
reflect the packet.
"""

LEARNED = counter("mac_learning_learned")
EXPIRED = counter("mac_learning_expired")
EVICTED = counter("mac_learning_evicted")
MOVED = counter("mac_learning_moved")
NOT_MOVED = counter("mac_learning_static_none_move")

type Key = tuple[int, int]
"""A VLAN id and a MAC address."""


@final
class Learned:
    """The port of an address, and when it was last seen."""

    def __init__(self, port: int, seen_at: float, *, is_static: bool = False) -> None:
        self.port = port
        self.seen_at = seen_at
        self.is_static = is_static
        """Whether it is a static entry, which is not changed by learning."""


@dataclass
class Counts:
    """The counters that `fdb/stats-show` prints."""

    learned: int = 0
    expired: int = 0
    evicted: int = 0
    moved: int = 0


@dataclass(eq=False)
class MacTable:
    """The addresses of one bridge, most recently seen last."""

    learned: dict[Key, Learned] = field(default_factory=dict)
    behind: dict[int, dict[Key, None]] = field(default_factory=dict)
    """The learned addresses of each port number, most recently seen last."""
    held: dict[Key, float] = field(default_factory=dict)
    """The addresses that must not be relearned on a bond, each with the end time of that lock."""
    idle_s: float = IDLE_S
    limit: int = MAX_ADDRESSES
    counts: Counts = field(default_factory=Counts)


def find(table: MacTable, vlan: int, address: int) -> int | None:
    """The number of the port on which an address was learned, or None."""
    found = table.learned.get((vlan, address))
    return None if found is None else found.port


def learn(table: MacTable, vlan: int, address: int, port: int, *, now: float) -> tuple[Key, ...]:
    """Learn an address on `port`. Returns the keys whose entries have changed or were evicted.

    A datapath reports its packets late, so `now` may be before the packet that has moved the address since.
    """
    key = (vlan, address)
    old = table.learned.get(key)
    if old is None:
        evicted = _make_room(table) if len(table.learned) >= table.limit else ()
        _add(table, key, Learned(port, now))
        table.counts.learned += 1
        LEARNED.count += 1
        return (key, *evicted)

    has_moved = old.port != port
    if old.is_static:
        NOT_MOVED.count += has_moved
        return ()
    if now < old.seen_at:
        return ()
    # Add the address again, which makes it the most recently seen.
    forget(table, key)
    _add(table, key, Learned(port, now))
    if not has_moved:
        return ()
    table.counts.moved += 1
    MOVED.count += 1
    return (key,)


def _add(table: MacTable, key: Key, learned: Learned) -> None:
    table.learned[key] = learned
    table.behind.setdefault(learned.port, {})[key] = None


def add_static(table: MacTable, key: Key, port: int, now: float) -> None:
    """Add a static entry."""
    forget(table, key)
    table.learned[key] = Learned(port, now, is_static=True)


def forget(table: MacTable, key: Key) -> None:
    """Remove an address, if it is there."""
    old = table.learned.pop(key, None)
    if old is not None and not old.is_static:
        behind = table.behind[old.port]
        del behind[key]
        if not behind:
            del table.behind[old.port]


def flush(table: MacTable) -> None:
    """Remove all learned addresses."""
    for key in [key for key, learned in table.learned.items() if not learned.is_static]:
        forget(table, key)


def hold(table: MacTable, vlan: int, address: int, now: float) -> bool:
    """Lock an address for `HOLD_S` after a gratuitous ARP. Returns whether it was not locked before."""
    is_news = (vlan, address) not in table.held
    table.held[vlan, address] = now + HOLD_S
    return is_news


def is_held(table: MacTable, vlan: int, address: int) -> bool:
    """Whether the address is locked by a recent gratuitous ARP."""
    return (vlan, address) in table.held


def _make_room(table: MacTable) -> tuple[Key, ...]:
    if not table.behind:
        return ()
    fullest = max(table.behind, key=lambda port: len(table.behind[port]))
    oldest = next(iter(table.behind[fullest]))
    forget(table, oldest)
    table.counts.evicted += 1
    EVICTED.count += 1
    return (oldest,)


def expire(table: MacTable, now: float) -> list[Key]:
    """Remove idle addresses and expired gratuitous ARP locks. Returns the affected addresses."""
    idle = []
    for key, learned in table.learned.items():
        if learned.is_static:
            continue
        if now < learned.seen_at + table.idle_s:
            break
        idle.append(key)
    for key in idle:
        forget(table, key)
    table.counts.expired += len(idle)
    EXPIRED.count += len(idle)
    unlocked = [key for key, until in table.held.items() if until <= now]
    for key in unlocked:
        del table.held[key]
    return idle + unlocked


def next_expiry(table: MacTable) -> float:
    """The time at which the next address or gratuitous ARP lock expires."""
    silent = next(
        (learned.seen_at + table.idle_s for learned in table.learned.values() if not learned.is_static), NEVER
    )
    return min(silent, min(table.held.values(), default=NEVER))


def forget_port(table: MacTable, port: int) -> list[Key]:
    """Remove the addresses of a deleted port; returns them."""
    behind = [key for key, learned in table.learned.items() if learned.port == port]
    for key in behind:
        forget(table, key)
    return behind
