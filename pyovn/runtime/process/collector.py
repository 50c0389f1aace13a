"""Keeps the pauses of Python's cyclic garbage collector short.

By default the collector would repeatedly scan millions of rows or flows, and pause for a second each time. These
objects contain no cycles, so reference counting frees them. They can therefore be frozen (`gc.freeze`), which excludes
them from all later collections. The price is that a cycle that becomes garbage after it was frozen is never freed.

Every daemon freezes its objects whenever many have accumulated (`limit_collections`). `ovn-controller` and `ovn-northd`
create no lasting cycles, so they scan each object only once (`Collector`).
"""

from __future__ import annotations

import gc
from collections.abc import Callable
from functools import partial

from pyovn.core.machine import NEVER
from pyovn.runtime.libc import libc

YOUNG = 700
"""The number of new objects that triggers a collection."""
BULK = 100_000
"""If this many objects are new at once, they are assumed to be database rows or computed flows, and are frozen without
a scan.
"""
MAX_TURNS = 16
"""Collect after this many loop iterations regardless of `YOUNG`, because Python's count of new objects does not grow
while as many old ones are freed.
"""
MAX_SCANNED = 50_000
"""If a full collection leaves more objects than this, they are frozen."""


def limit_collections(*, is_urgent: bool = False) -> None:
    """Freeze all existing objects, and from now on freeze the survivors of a full collection if there are many.

    With `is_urgent`, for a daemon that forwards packets, pauses are kept a third as long.
    """
    gc.freeze()
    gc.callbacks.append(partial(_freeze_survivors, MAX_SCANNED // 3 if is_urgent else MAX_SCANNED))
    if is_urgent:
        gc.set_threshold(YOUNG, 10, 2)


def _freeze_survivors(most: int, phase: str, info: dict[str, int]) -> None:
    if phase == "stop" and info["generation"] == 2 and len(gc.get_objects(2)) > most:
        gc.freeze()


class Pacer:
    """A task that starts garbage collections that Python would postpone.

    Python counts allocations minus deallocations. So a daemon that replaces its objects one by one triggers no
    collection, and would eventually scan all the replacements in one long pause.
    """

    def __init__(self) -> None:
        self._turns = self._unscanned = 0

    def turn(self, now: float) -> bool:
        self._turns += 1
        if not self._turns % MAX_TURNS and (new := len(gc.get_objects(0))) > YOUNG:
            self._unscanned += new
            is_full = self._unscanned > MAX_SCANNED // 3
            gc.collect(2 if is_full else 1)
            self._unscanned *= not is_full
        return False

    def due(self) -> float:
        return NEVER


class Collector:
    """A task that replaces automatic garbage collection: it scans new objects once and then freezes them. Add it to the
    loop last.

    While `is_loading` returns true, the new objects are rows or flows, and are frozen without a scan.
    """

    def __init__(self, is_loading: Callable[[], bool] = lambda: False) -> None:
        self._is_loading = is_loading
        gc.disable()
        self._turns = 0

    def turn(self, now: float) -> bool:
        self._turns += 1
        if gc.get_count()[0] >= YOUNG or self._turns >= MAX_TURNS:
            self._turns = 0
            if gc.get_count()[0] < BULK and not self._is_loading():
                # A full collection scans no more, because older objects are frozen. But only it empties Python's free
                # lists, in which up to 5 MB of tuples would slowly accumulate.
                gc.collect()
            gc.freeze()
        return False

    def due(self) -> float:
        return NEVER


def trim() -> None:
    """Return free heap memory to the system, if the C library has `malloc_trim`."""
    give_back = getattr(libc(), "malloc_trim", None)
    if give_back is not None:
        give_back(0)
