"""Allocates tunnel keys, and VLAN tags of nested containers. Each number is stable, and unique within its scope."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import chain
from typing import NamedTuple

from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.fix import Blank, nbctl
from pyovn.logical.vxlan import MAX_VXLAN_DATAPATH_KEY
from pyovn.northd.southbound.datapaths import ROUTER, KeyRequest

MAX_DATAPATH_KEY = (1 << 24) - 1
"""The highest datapath key that fits in a tunnel header."""
HOST_TABLES = frozenset((252, 253, 254, 255))
"""The numbers of Linux's own routing tables. With dynamic routing, a router's key is the number of its table."""
REST = 500
"""The key of a deleted datapath rests until this many new keys have been assigned."""
SPARE = 100
"""The cycle of datapath keys always has about this many usable ones, so that a search is short."""


class Position(NamedTuple):
    """How far an allocator has come in one scope: how often it has wrapped around, and the last key. It only grows."""

    laps: int
    key: int


START = Position(0, 0)


class Scope:
    """The keys that are taken in one scope."""

    __slots__ = ("gapless", "last", "taken")

    def __init__(self) -> None:
        self.taken: dict[int, KeyRequest] = {}
        self.last = 0
        """A cache of the highest key in use; 0 if it is not known."""
        self.gapless = 0
        """All keys from 1 to this one are taken or avoided, so a search for the lowest free key can start above it."""


class Keys:
    """Assigns keys that are unique within a scope: all datapaths are one scope, and the ports of each datapath are
    another.

    The *owner* of a key is the datapath, port or other object that it identifies. A *round* is one call of `allot`.

    - An owner keeps the key that it has in the database, even if that key is above the limit for new keys.
    - A container gets the lowest free VLAN tag, and a new datapath the lowest free key.
    - A new port gets the first free key above the highest key that is in use. A key freed in the same round is not
      reused, because packets for the old port may still be in flight.
    - With `cycles`, every new owner instead gets the first free key after its scope's position.
    - An owner with `requested-tnl-key` takes that key from a holder that did not request it. If the holder requested it
      too, the owner gets another key until the requested one is free.
    """

    def __init__(
        self,
        known: Callable[[KeyRequest], int | None],
        kind: str = "keys",
        *,
        lowest: bool = False,
        patient: bool = False,
    ) -> None:
        self._kind = kind
        """The name for these keys in messages."""
        self._lowest = lowest
        """Whether to assign the lowest free key, rather than the next key above the highest in use."""
        self._patient = patient
        """Whether a freed key is withheld from other owners until the next call of `allot`, even with `lowest`."""
        self.known = known
        """Returns the key that a request's owner already has in the database, or None."""
        self._requests: dict[str, KeyRequest] = {}
        """The effective request of each owner."""
        self._rivals: dict[KeyRequest, None] = {}
        """Requests that wait because another request has the same owner name, as when a port is named like a
        chassis-redirect port.
        """
        self._keys: dict[str, int] = {}
        self._scopes: dict[str, Scope] = {}
        self._refused: dict[str, KeyRequest] = {}
        """Requests for a key that was taken or out of range, by owner."""
        self._short: dict[str, KeyRequest] = {}
        """The requests that got no key because all keys were taken, by owner. They are retried when a key is freed."""
        self._has_room = False
        """A key was freed since the last assignment."""
        self._freed: dict[str, dict[str, int]] = {}
        """Keys freed in a scope since the last assignment there, by owner."""
        self.cycles = False
        """Whether a key is reused only after the whole range, because a lagging chassis may still use it."""
        self.wrap_at = MAX_DATAPATH_KEY
        """The last key of the cycle, if that is lower than `highest`. The keys above it are used only when all others
        are taken.
        """
        self.positions: dict[str, Position] = {}
        self.touched: dict[str, None] = {}
        """With `cycles`, the scopes in which a key was newly assigned or freed. The caller clears this."""
        self.highest = 0
        """The highest key that was allowed in the last call of `allot`."""
        self.problems: dict[tuple[str, str], Fault] = {}

    def release(self, requests: tuple[KeyRequest, ...]) -> Iterator[KeyRequest]:
        """Free the keys of withdrawn requests; yields the requests that held a key or were waiting for one."""
        for request in requests:
            if self._requests.get(request.owner) == request:
                del self._requests[request.owner]
                self._reset(request)
                yield request
            else:
                del self._rivals[request]

    def allot(self, requests: tuple[KeyRequest, ...], highest: int) -> Iterator[tuple[KeyRequest, int | None]]:
        """Assign keys from 1 to `highest` to new owners, and to owners whose key another owner has requested.

        An owner gets its requested key, else the key in the database, else the next free key. Yields (request, key);
        the key is None if all are taken.
        """
        again = self._second_chances(highest)
        self.highest = highest
        known = {request: self.known(request) or 0 for request in (*requests, *self._rivals, *again)}
        waiting = []
        for request in self._one_for_each_owner(known):
            key = self._claim(request, known[request])
            if not key:
                waiting.append(request)
                continue
            holder = self._scope(request).taken.get(key)
            if holder:
                self._reset(holder)
                waiting.append(holder)
            yield request, self._give(request, key)
        for request in sorted(waiting, key=_age):
            free = self._new_key(request)
            if free is None:
                fact = f"all {self._kind} exhausted: {highest} are taken"
                self.problems[request.scope, request.owner] = row_fault("Tunnel key", request.owner, fact)
                self._short[request.owner] = request
            yield request, self._give(request, free) if free else None
        self._freed.clear()
        self._has_room = False

    def taken(self, scope: str) -> set[int]:
        return set(self._scopes[scope].taken) if scope in self._scopes else set()

    def pass_over(self, scope: str, key: int) -> None:
        """Move a scope's position past a key that is or was in use.

        After the first lap, a higher key is usually an older one.
        """
        laps, last = self.positions.get(scope, START)
        if key == last + 1 or (key > last and not laps):
            self.positions[scope] = Position(laps, key)

    def _one_for_each_owner(self, known: dict[KeyRequest, int]) -> Iterator[KeyRequest]:
        """Yield one request for each owner name, in order of precedence.

        Requests for a specific key come first, led by owners that already hold that key. Otherwise, owners that hold
        any key come before new owners.
        """
        self._rivals.clear()
        ranked = [
            (not each.requested, each.requested != key or not key, not key, each.owner, each)
            for each, key in known.items()
        ]
        for _, _, _, _, request in sorted(ranked):
            if self._requests.setdefault(request.owner, request) == request:
                yield request
            else:
                self._rivals[request] = None

    def _second_chances(self, highest: int) -> list[KeyRequest]:
        """The requests to retry: those that got no key, and those whose requested key is now free.

        Any key that they got instead is released.
        """
        if not self._has_room and highest <= self.highest:
            return []
        found = [request for request in self._refused.values() if request.requested not in self._scope(request).taken]
        found += self._short.values()
        for request in found:
            self._reset(request)
        return found

    def _claim(self, request: KeyRequest, known: int) -> int:
        """The key that a request gets without searching: the requested key, unless the current holder also requested
        it; else `known` if it is free; else 0.
        """
        taken = self._scope(request).taken
        key = request.requested
        # A datapath may request a key above `highest`, because transit switches use a reserved range there.
        is_within = key <= self.highest or key == known or (not request.scope and key <= MAX_DATAPATH_KEY)
        if key and is_within and (key not in taken or taken[key].requested != key):
            return key
        return known if known > 0 and known not in taken else 0

    def _scope(self, request: KeyRequest) -> Scope:
        scope = self._scopes.get(request.scope)
        if scope is None:
            scope = self._scopes[request.scope] = Scope()
        return scope

    def _give(self, request: KeyRequest, key: int) -> int:
        scope = self._scope(request)
        self._keys[request.owner] = key
        scope.taken[key] = request
        if 0 < scope.last < key:
            scope.last = key
        if self.cycles and key == request.requested and not self._lowest:
            self._pass_over_requested(request)
        if request.requested not in (0, key):
            self._refuse(request)
        return key

    def _pass_over_requested(self, request: KeyRequest) -> None:
        """Continue after a requested key, unless that would skip most of the range and so bring the low keys back
        early.
        """
        if 2 * request.requested <= self.highest:
            self.pass_over(request.scope, request.requested)

    def _refuse(self, request: KeyRequest) -> None:
        self._refused[request.owner] = request
        fact = f"requested-tnl-key {request.requested} is taken or out of range; another key is used instead"
        column = "other_config" if request.table == "Logical_Switch" else "options"
        remedy = nbctl("set", request.table, request.owner, f"{column}:requested-tnl-key=" + Blank("KEY"))
        self.problems[request.scope, request.owner] = row_fault(request.table, request.owner, fact, remedy)

    def _reset(self, request: KeyRequest) -> None:
        """Free the key of a request, and forget any problem with it."""
        self.problems.pop((request.scope, request.owner), None)
        self._refused.pop(request.owner, None)
        self._short.pop(request.owner, None)
        key = self._keys.pop(request.owner, 0)
        if not key:
            return
        scope = self._scopes[request.scope]
        del scope.taken[key]
        if not scope.taken:
            del self._scopes[request.scope]
        if key == scope.last:
            scope.last = 0
        scope.gapless = min(key - 1, scope.gapless)
        self._has_room = True
        if self.cycles:
            self.touched[request.scope] = None
            if key == request.requested:
                self._pass_over_requested(request)
        if not request.fleeting:
            self._freed.setdefault(request.scope, {})[request.owner] = key

    def _new_key(self, request: KeyRequest) -> int | None:
        if self.cycles:
            return self._next_in_cycle(request, min(self.wrap_at, self.highest))
        return self._next_free(request)

    def _next_free(self, request: KeyRequest) -> int | None:
        scope = self._scope(request)
        # A recently freed key may be reassigned only to its former owner.
        recent = self._freed.get(request.scope, {}) if self._patient or not self._lowest else {}
        freed = {key for owner, key in recent.items() if owner != request.owner}
        if self._lowest:
            while scope.gapless + 1 in scope.taken:
                scope.gapless += 1
            last = scope.gapless
        else:
            scope.last = scope.last or max(scope.taken, default=0)
            last = max([scope.last, *freed])
        candidates = chain(range(last + 1, self.highest + 1), range(1, min(last, self.highest) + 1))
        return next(
            (key for key in candidates if key not in scope.taken and not (self._patient and key in freed)), None
        )

    def _next_in_cycle(self, request: KeyRequest, end: int) -> int | None:
        """The next key in a cycle from 1 to `end` that is free and not avoided, or else the lowest free key."""
        taken = self._scope(request).taken
        laps, last = self.positions.get(request.scope, START)
        self.touched[request.scope] = None
        for key in _cycle_after(last, end):
            if key not in taken and not self._is_avoided(key):
                self.positions[request.scope] = Position(laps + (key <= last), key)
                return key
        return next((key for key in range(1, self.highest + 1) if key not in taken), None)

    def _is_avoided(self, key: int) -> bool:
        return False


class DatapathKeys(Keys):
    """Assigns the keys of switches and routers, which stay small however many of these have come and gone.

    The cycle ends at the highest key that VXLAN can carry, so that a host with VXLAN can join later. It is longer only
    while the network needs more keys. In so short a cycle, the next key may just have been freed, so freed keys rest.
    """

    def __init__(self, known: Callable[[KeyRequest], int | None]) -> None:
        super().__init__(known, "datapath tunnel ids", lowest=True)
        self._assigned = 0
        self._resting: dict[int, int] = {}
        """For each resting key, the value of `_assigned` at which its rest ends. The earliest is first."""

    def rest(self, key: int) -> None:
        """Avoid a key for a while, because a lagging chassis may still use it."""
        self._resting.pop(key, None)
        self._resting[key] = self._assigned + REST

    def resting_ahead(self) -> tuple[int, ...]:
        """The resting keys that the cycle would reach too early, so that the next ovn-northd must know them."""
        taken = self._scopes[""].taken if "" in self._scopes else {}
        _, last = self.positions.get("", START)
        found: list[int] = []
        usable = 0
        for key in _cycle_after(last, self._end_of_cycle(len(taken))):
            if usable >= REST or len(found) == len(self._resting):
                break
            if key in self._resting:
                found.append(key)
            elif key not in taken and key not in HOST_TABLES:
                usable += 1
        return tuple(sorted(found))

    def _end_of_cycle(self, taken: int) -> int:
        needed = taken + len(self._resting) + SPARE
        return min(max(MAX_VXLAN_DATAPATH_KEY, needed), self.wrap_at, self.highest)

    def _give(self, request: KeyRequest, key: int) -> int:
        self._resting.pop(key, None)
        return super()._give(request, key)

    def _reset(self, request: KeyRequest) -> None:
        if self.cycles and request.owner in self._keys:
            self.rest(self._keys[request.owner])
        super()._reset(request)

    def _new_key(self, request: KeyRequest) -> int | None:
        scope = self._scope(request)
        if not self.cycles:
            while scope.gapless + 1 in scope.taken or scope.gapless + 1 in HOST_TABLES:
                scope.gapless += 1
            return self._next_free(request)
        self._wake_rested()
        self._assigned += 1
        return self._next_in_cycle(request, self._end_of_cycle(len(scope.taken)))

    def _wake_rested(self) -> None:
        rested = []
        for key, until in self._resting.items():
            if until > self._assigned:
                break
            rested.append(key)
        for key in rested:
            del self._resting[key]

    def _is_avoided(self, key: int) -> bool:
        return key in self._resting or key in HOST_TABLES


def _cycle_after(last: int, end: int) -> Iterator[int]:
    """The keys from 1 to `end`, beginning after `last`."""
    return chain(range(last + 1, end + 1), range(1, min(last, end) + 1))


def _age(request: KeyRequest) -> tuple[bool, bool, str, int]:
    """The order in which new owners get keys: switches before routers, then by name, and a gateway port before its
    chassis-redirect port.
    """
    name = request.owner.removeprefix("cr-")
    return request.kind == ROUTER, request.fleeting and name == request.owner, name, len(request.owner)
