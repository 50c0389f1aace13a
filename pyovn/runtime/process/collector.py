"""Keeps the pauses of Python's cyclic garbage collector short.

By default it would scan millions of rows or flows again and again, for a second each time. They contain no cycles, so reference counts
free them, and they can be frozen: no collection looks at them again. A cycle that becomes garbage after it was frozen is not freed.
Every daemon freezes what has piled up (`limit_collections`).
The agent, which makes no lasting cycles, scans each object only once (`Collector`).
"""

from __future__ import annotations

import gc

from pyovn.core.machine import NEVER

YOUNG = 700
"""The number of new objects that triggers a collection."""
BULK = 100_000
"""This many new objects at once are a database's rows or compiled flows, and are not worth scanning."""
MAX_TURNS = 16
"""Python's count of new objects does not grow while as many old ones are freed, so after so many turns they are scanned in any case."""
MAX_SCANNED = 50_000
"""If a full collection leaves more objects than this, they are frozen."""


def limit_collections() -> None:
    """Freeze what exists, and from now on whatever makes full collections long."""
    gc.freeze()
    gc.callbacks.append(_freeze_survivors)


def _freeze_survivors(phase: str, info: dict[str, int]) -> None:
    if phase == "stop" and info["generation"] == 2 and len(gc.get_objects(2)) > MAX_SCANNED:
        gc.freeze()


class Collector:
    """A task that should be the last of its loop."""

    def __init__(self) -> None:
        gc.disable()
        self._turns = 0

    def turn(self, now: float) -> bool:
        """See `Task`."""
        self._turns += 1
        if gc.get_count()[0] >= YOUNG or self._turns >= MAX_TURNS:
            self._turns = 0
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
