"""New ports get numbers that no port had before, for as long as there are any."""

from __future__ import annotations

from pyovn.vswitch.model.port_numbers import HIGHEST_GIVEN, PortNumbers, choose, leave


def test_a_number_follows_the_last_that_was_given_and_not_the_highest_that_was_asked_for():
    numbers = PortNumbers()
    assert [choose(numbers, {1, 10, 11}, {2}) for _ in range(2)] == [3, 4]


def test_the_number_of_a_port_that_is_gone_is_given_last_and_the_longest_ago_first():
    numbers = PortNumbers(last=HIGHEST_GIVEN - 1)
    for number in (7, 5, 7):
        leave(numbers, number)
    others = set(range(1, HIGHEST_GIVEN)) - {5, 7}
    assert choose(numbers, others, ()) == HIGHEST_GIVEN
    assert choose(numbers, others | {HIGHEST_GIVEN}, ()) == 5
    assert choose(numbers, others | {HIGHEST_GIVEN, 5}, ()) == 7
    assert choose(numbers, others | {HIGHEST_GIVEN, 5, 7}, ()) is None
