"""Pauses Python's cyclic garbage collector during bulk work, where it would repeatedly scan all rows although rows
contain no cycles.

If the work has left many objects, they are frozen (`gc.freeze`) so that later collections skip them. Reference counting
still frees them. Python can freeze only all objects at once, and never frees a frozen cycle. So small work freezes
nothing: a process that builds one simulated network after another would otherwise keep them all.
"""

from __future__ import annotations

import gc
from collections.abc import Iterator
from contextlib import contextmanager

BULK = 2_000
"""The number of rows above which pausing the garbage collector is worthwhile."""

LARGE = 1024 * 1024
"""The size of a JSON text, in bytes, above which pausing the garbage collector is worthwhile."""

MANY_OBJECTS = 100_000
"""The number of new objects above which freezing them is worthwhile."""


@contextmanager
def gc_paused(bulk: bool = True) -> Iterator[None]:
    """If `bulk` is true, disable the garbage collector within the block and freeze all objects if it has made many."""
    was_enabled = gc.isenabled()
    before = gc.get_count()[0]
    if bulk:
        gc.disable()
    try:
        yield
    finally:
        if bulk and gc.get_count()[0] - before > MANY_OBJECTS:
            gc.freeze()
        if was_enabled:
            gc.enable()
