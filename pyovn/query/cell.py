"""The nodes of the query engine's dependency graph: one `Cell` for each value that is read or computed.

There are very many cells, so they are kept small.
"""

from __future__ import annotations

from collections.abc import Container
from typing import Any, Final

# The states of a cell. Their order matters: a cell whose state is above `CLEAN` is out of date.
# They are not an enum, because every read of a query compares them, and mypyc compiles `Final` numbers as constants.
FAILED: Final = -1
"""Up to date, and the value is the query's exception."""
CLEAN: Final = 0
"""Up to date."""
SUSPECT: Final = 1
"""An input may have changed."""
DIRTY: Final = 2
"""An input has changed."""
DEAD: Final = 3
"""Removed from the graph, although a queue may still list it."""

MAX_TUPLE_READERS: Final = 48
"""Up to this many readers of a cell are kept in a tuple, which takes a fifth of the memory of the smallest dict. Most
cells have one reader.
"""


class Cell:
    """A node of the dependency graph, with edges to the cells that it reads and to the cells that read it.

    A cell stands for a row, an index key, the list of a table's rows, a query's result, or one query of a collection
    applied to one item.
    """

    __slots__ = ("key", "owner", "readers", "reads", "state", "value")

    def __init__(self, key: tuple[Any, ...], state: int = CLEAN, owner: Any = None) -> None:
        self.key = key
        """For a computed cell: the function, then its arguments."""
        self.state = state
        self.owner = owner
        """The `Live` collection that this cell computes one item for, or None."""
        self.value: Any = None
        self.reads: tuple[Cell, ...] = ()
        self.readers: tuple[Cell, ...] | dict[Cell, None] = ()

    def add_reader(self, reader: Cell) -> None:
        """Record that `reader` depends on this cell."""
        readers = self.readers
        if isinstance(readers, dict):
            readers[reader] = None
        elif len(readers) < MAX_TUPLE_READERS:
            self.readers = readers + (reader,)  # noqa: RUF005 - unpacking builds a list first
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
    """Mark the direct readers of `changed` as `DIRTY`, and its indirect readers as `SUSPECT`.

    Affected cells that belong to a collection are queued there. Direct readers whose function is in `spared` are marked
    dirty and returned; the change does not propagate past them.
    """
    spared_readers: list[Cell] = []
    stack: list[tuple[Cell, int]] = []
    for reader in changed.readers:
        if reader.owner is None and reader.key[0] in spared:
            reader.state = DIRTY
            spared_readers.append(reader)
        else:
            stack.append((reader, DIRTY))

    while stack:
        cell, state = stack.pop()
        old_state = cell.state
        if state > old_state:
            cell.state = state
        if old_state > CLEAN:
            continue  # An earlier change has already queued this cell and marked its readers.
        if cell.owner is not None:
            cell.owner.wait(cell)
        stack += [(reader, SUSPECT) for reader in cell.readers]
    return spared_readers
