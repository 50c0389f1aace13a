"""Pauses Python's cyclic garbage collector during bulk work, where it would repeatedly scan all rows although rows contain no cycles.

The objects are then frozen (`gc.freeze`) so that later collections skip them. Reference counting still frees them.
"""

from __future__ import annotations

import gc
from collections.abc import Iterator
from contextlib import contextmanager

BULK = 2_000
"""The number of rows above which pausing the garbage collector is worthwhile."""

LARGE = 1024 * 1024
"""The size of a JSON text, in bytes, above which pausing the garbage collector is worthwhile."""


@contextmanager
def gc_paused(bulk: bool = True) -> Iterator[None]:
    """If `bulk` is true, disable the garbage collector within the block and freeze all objects afterwards."""
    was_enabled = gc.isenabled()
    if bulk:
        gc.disable()
    try:
        yield
    finally:
        if bulk:
            gc.freeze()
        if was_enabled:
            gc.enable()


collector_at_rest = gc_paused  # The name of `gc_paused` in earlier releases.
