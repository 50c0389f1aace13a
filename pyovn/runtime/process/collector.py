"""Runs Python's cyclic garbage collector on new objects only, between two iterations of the loop.

By default it would scan millions of rows again and again, for a second each time. Rows, queries and sessions contain no cycles, so
reference counts free them. A cycle that becomes garbage after its first scan is not freed.
"""

from __future__ import annotations

import gc

from pyovn.core.machine import NEVER

YOUNG = 700
"""The number of new objects that triggers a collection."""
BULK = 100_000
"""This many new objects at once are a database's rows or compiled flows, and are not worth scanning."""


class Collector:
    """A task that should be the last of its loop."""

    def __init__(self) -> None:
        gc.disable()

    def turn(self, now: float) -> bool:
        """See `Task`."""
        if gc.get_count()[0] >= YOUNG:
            if gc.get_count()[0] < BULK:
                gc.collect(1)
            gc.freeze()
        return False

    def due(self) -> float:
        """See `Task`."""
        return NEVER


def trim() -> None:
    """Return free memory, if the C library supports it."""
    import ctypes

    give_back = getattr(ctypes.CDLL(None), "malloc_trim", None)
    if give_back is not None:
        give_back(0)
