"""Allocates the slots of the eBPF datapath's array maps, which ovs-vswitchd writes in shared memory.

There are no locks. An entry is complete before it becomes reachable, and its array slot is not reused until `REST_S`
after it became unreachable. A `fence` precedes each store that makes an entry reachable. The eBPF programs need no
barrier, because their loads depend on the address that they have just read.
"""

from __future__ import annotations

import time
from collections import deque
from typing import Any, final

from pyovn.runtime.linux.bpf_loader import SharedArray

REST_S = 5.0
"""The grace period in seconds before a freed array entry is reused. An upcall that refers to an action is dropped if it
has waited longer.
"""
type UntypedArray = SharedArray[Any]
"""A map whose entries contain arrays. These are declared as lists, but are ctypes arrays, which compiled code would
refuse.
"""


class FullError(Exception):
    """A table of the kernel is full."""


@final
class SlotAllocator:
    """Allocates the indexes of an array map, starting at 1."""

    def __init__(self, length: int) -> None:
        self.length = length
        self._next_unused = 1
        """The lowest number that has never been taken."""
        self._resting: deque[tuple[float, int]] = deque()
        """The freed numbers, oldest first, each after the time at which its grace period ends."""
        self.inherited: set[int] = set()
        """The numbers that a previous process had in use. Only `free` makes them available again."""

    def take(self) -> int:
        """A free number; `FullError` if there is none."""
        if self._resting:
            free_at, number = self._resting[0]
            if free_at <= time.monotonic():
                self._resting.popleft()
                return number

        while self.inherited and self._next_unused in self.inherited:
            self._next_unused += 1
        if self._next_unused >= self.length:
            raise FullError
        number = self._next_unused
        self._next_unused += 1
        return number

    def has_used(self, share: int) -> bool:
        """Whether the numbers that are taken or resting have ever been more than `1 / share` of all."""
        return self._next_unused * share > self.length

    def free(self, number: int) -> None:
        """Free a number; it can be taken again after `REST_S`."""
        self._resting.append((time.monotonic() + REST_S, number))
