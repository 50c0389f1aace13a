"""Tests of invalidation in the query engine.

When a `Cell` (a cached value) changes, its direct readers become `DIRTY`, its indirect readers become `SUSPECT`, and
each affected cell of a collection is queued once.
"""

from __future__ import annotations

from pyovn.query.cell import CLEAN, DIRTY, MAX_TUPLE_READERS, SUSPECT, Cell, invalidate


class Waiting:
    """A fake collection that records the cells queued in it."""

    def __init__(self) -> None:
        self.pending: list[Cell] = []

    def wait(self, unit: Cell) -> None:
        self.pending.append(unit)


def test_invalidation_marks_direct_readers_dirty_and_indirect_readers_suspect() -> None:
    waiting = Waiting()
    row = Cell(("row",))
    near = Cell((len,))
    far = Cell((len,), owner=waiting)
    row.add_reader(near)
    near.add_reader(far)
    invalidate(row)
    invalidate(row)
    assert (row.state, near.state, far.state) == (CLEAN, DIRTY, SUSPECT)
    assert waiting.pending == [far]


def test_suspect_cell_becomes_dirty_when_a_direct_input_changes() -> None:
    row = Cell(("row",))
    other = Cell(("other",))
    near = Cell((len,))
    far = Cell((len,))
    row.add_reader(near)
    near.add_reader(far)
    other.add_reader(far)
    invalidate(row)
    invalidate(other)
    assert far.state == DIRTY


def test_cell_tracks_its_readers_as_they_are_added_and_removed() -> None:
    row = Cell(("row",))
    readers = [Cell((len,)) for _ in range(2 * MAX_TUPLE_READERS)]
    for count, reader in enumerate(readers, 1):
        row.add_reader(reader)
        assert list(row.readers) == readers[:count]
    for reader in readers:
        row.remove_reader(reader)
    assert not row.readers
