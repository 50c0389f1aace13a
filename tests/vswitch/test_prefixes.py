"""Prefix tracking finds the shortest prefix that no flow has, and a change costs little beside many flows."""

from bisect import insort
from random import Random

from pyovn.vswitch.model import prefixes
from pyovn.vswitch.model.prefixes import MAX_CHUNK, Prefixes

MASK = 0xFFFF


def shortest_prefix(absent, values):
    first_difference = min(absent ^ value for value in values).bit_length() - 1
    return MASK >> first_difference << first_difference


def test_prefix_is_the_shortest_while_values_come_and_go():
    random = Random(1)
    tracked = Prefixes(0, MASK, 1)
    values = random.sample(range(1, MASK), 3 * MAX_CHUNK)
    for value in values:
        tracked.count(value, 1)

    # Delete the values from the middle outwards, so that whole chunks disappear.
    values.sort(key=lambda value: -abs(value - MASK // 2))
    while len(values) > 1:
        deleted = values.pop()
        tracked.count(deleted, -1)
        for absent in (deleted, 0, MASK) if len(values) % 100 == 1 else (deleted,):
            assert tracked.distinguishing_bits(absent) == shortest_prefix(absent, values)


def test_insertion_moves_a_bounded_number_of_values(monkeypatch):
    moved = []

    def counting_insort(values, value):
        moved.append(len(values))
        insort(values, value)

    monkeypatch.setattr(prefixes, "insort", counting_insort)
    tracked = Prefixes(0, MASK, 1)
    for value in reversed(range(10 * MAX_CHUNK)):
        tracked.count(value, 1)
    assert max(moved) == MAX_CHUNK
