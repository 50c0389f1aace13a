"""New ports get OpenFlow port numbers that were never used before, until those run out."""

from __future__ import annotations

from pyovn.vswitch.model.port_numbers import HIGHEST_GIVEN, PortNumbers, choose, leave


def test_new_openflow_port_number_follows_the_last_assigned_one():
    numbers = PortNumbers()
    assert [choose(numbers, {1, 10, 11}, {2}) for _ in range(2)] == [3, 4]


def test_freed_numbers_are_reused_last_and_oldest_first():
    numbers = PortNumbers(last=HIGHEST_GIVEN - 1)
    for number in (7, 5, 7):
        leave(numbers, number)
    others = set(range(1, HIGHEST_GIVEN)) - {5, 7}
    assert choose(numbers, others, ()) == HIGHEST_GIVEN
    assert choose(numbers, others | {HIGHEST_GIVEN}, ()) == 5
    assert choose(numbers, others | {HIGHEST_GIVEN, 5}, ()) == 7
    assert choose(numbers, others | {HIGHEST_GIVEN, 5, 7}, ()) is None
