"""Tests of `Engine.catch_up`, which processes many changes in small slices."""

from typing import NamedTuple

from pyovn.query import Engine, each, index


class Row(NamedTuple):
    number: int


class Change(NamedTuple):
    table: type
    uuid: str
    old: Row | None
    new: Row | None


BY_PARITY = index((Row, lambda db, ref: [(db.get(Row, ref).number % 2, ref)]))
SIZES = each((Row, lambda db, ref: [(ref, len(BY_PARITY(db, db.get(Row, ref).number % 2)))]))


def test_catch_up_processes_changes_in_bounded_slices_and_leaves_no_work_for_the_next_query():
    db = Engine()
    db.items(BY_PARITY)
    for step, size in ((1, 50), (2, 100)):
        db.feed(Change(Row, str(number), db.get(Row, str(number)), Row(step * number)) for number in range(100))
        looks = [db.looks]
        while not db.catch_up((SIZES,), 10):
            looks.append(db.looks)
            assert looks[-1] - looks[-2] == 10
        done = db.looks
        assert len(looks) == 20 and set(db.items(SIZES)) == {(str(number), size) for number in range(100)}
        assert db.looks == done
