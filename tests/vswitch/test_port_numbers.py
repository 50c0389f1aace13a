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


def test_number_that_was_only_reserved_comes_before_freed_ones():
    numbers = PortNumbers(last=HIGHEST_GIVEN - 2)
    assert choose(numbers, (), {HIGHEST_GIVEN - 1}) == HIGHEST_GIVEN
    leave(numbers, HIGHEST_GIVEN)
    assert choose(numbers, range(HIGHEST_GIVEN - 1), ()) == HIGHEST_GIVEN - 1


def test_choice_examines_few_numbers_after_all_have_been_used():
    examined = []

    class Nothing:
        def __contains__(self, number):
            examined.append(number)
            return False

    numbers = PortNumbers()
    for _ in range(HIGHEST_GIVEN):
        leave(numbers, choose(numbers, (), ()))
    assert choose(numbers, Nothing(), ()) == 1
    assert len(examined) < 10
