"""The nodes of the engine's dependency graph: one cell for each value read or computed. There are very many, so cells are small."""

from __future__ import annotations

from collections.abc import Container
from typing import Any

FAILED, CLEAN, SUSPECT, DIRTY, DEAD = range(-1, 4)
"""The states of a cell. FAILED: up to date, and the value is the query's exception. CLEAN: up to date. SUSPECT: an input may have changed.
DIRTY: an input has changed. DEAD: no longer used."""

FEW = 48
"""Up to this many readers are kept in a tuple, which takes a fifth of the memory of the smallest dict; most cells have one."""


class Cell:
    """A row, an index bucket, a table's membership, a query's answer or a collection's unit, with the edges recorded in both directions."""

    __slots__ = ("key", "owner", "readers", "reads", "state", "value")

    def __init__(self, key: tuple[Any, ...], state: int = CLEAN, owner: Any = None) -> None:
        self.key = key
        """For a computed cell: the function, then its arguments."""
        self.state = state
        self.owner = owner
        """The live collection this cell is a unit of, or None."""
        self.value: Any = None
        self.reads: tuple[Cell, ...] = ()
        self.readers: tuple[Cell, ...] | dict[Cell, None] = ()

    def add_reader(self, reader: Cell) -> None:
        """Record that `reader` depends on this cell."""
        readers = self.readers
        if type(readers) is dict:
            readers[reader] = None
        elif len(readers) < FEW:
            self.readers = (*readers, reader)
        else:
            self.readers = dict.fromkeys((*readers, reader))

    def remove_reader(self, reader: Cell) -> None:
        """Record that `reader` no longer depends on this cell."""
        readers = self.readers
        if type(readers) is dict:
            del readers[reader]
        else:
            self.readers = tuple(other for other in readers if other is not reader)


def invalidate(changed: Cell, spared: Container[Any] = ()) -> list[Cell]:
    """Mark the readers of `changed` as dirty and its indirect readers as suspect, and queue the affected units in their collections.

    Direct readers whose function is in `spared` are marked dirty and returned; the change does not propagate past them.
    """
    if spared:
        kept = [reader for reader in changed.readers if reader.key[0] in spared and reader.owner is None]
        stack = [(reader, DIRTY) for reader in changed.readers if reader.owner is not None or reader.key[0] not in spared]
        for reader in kept:
            reader.state = DIRTY
    else:
        kept, stack = [], [(reader, DIRTY) for reader in changed.readers]
    while stack:
        cell, state = stack.pop()
        was = cell.state
        if state > was:
            cell.state = state
        if was > CLEAN:
            continue
        if cell.owner is not None:
            cell.owner.wait(cell)
        stack += [(reader, SUSPECT) for reader in cell.readers]
    return kept


stain = invalidate  # The name in earlier releases.
