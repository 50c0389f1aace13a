"""Bulk work with Python's cyclic garbage collector switched off. The collector would scan all rows again and again, though rows contain no
cycles. Objects made in bulk are then frozen (`gc.freeze`), so later collections skip them; reference counts still free them."""

from __future__ import annotations

import gc
from collections.abc import Iterator
from contextlib import contextmanager

BULK = 2_000
"""Number of rows from which switching the collector off pays."""

LARGE = 1024 * 1024
"""Bytes of JSON from which switching the collector off pays."""


@contextmanager
def gc_paused(bulk: bool = True) -> Iterator[None]:
    """Switch the collector off for the block if the work is bulk work, and restore it afterwards."""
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


collector_at_rest = gc_paused  # The name in earlier releases.
