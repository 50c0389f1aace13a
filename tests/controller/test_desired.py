"""Tests desired flows that have the same table, priority and match: they are either combined, or one of them wins."""

from __future__ import annotations

from collections import Counter
from random import Random

from pyovn.controller.ofctrl.desired import Content, Desired, content_of, take_changed, update
from pyovn.controller.rule import Rule, RuleKey, place_of, resubmit
from pyovn.core.caches import clear_caches
from pyovn.openflow.action import Actions, Conjunction
from pyovn.openflow.match import Match
from tests.work import lines_run

MATCH = Match.of({"metadata": 1})
PLACE = RuleKey(8, 100, MATCH)


def rule(*actions: object, cookie: int = 0) -> Rule:
    """A flow with the key `PLACE`."""
    return Rule(8, 100, MATCH, actions, cookie)  # type: ignore[arg-type]


def check(rules: list[Rule], actions: Actions, cookie: int = 0) -> None:
    """Assert that the flows result in these actions and this cookie, in either order of arrival."""
    for order in (rules, rules[::-1]):
        desired = Desired()
        update(desired, order, ())
        content = content_of(desired, PLACE)
        assert content is not None
        assert (content.actions, content.cookie) == (actions, cookie)


def test_flow_without_a_conflict_keeps_its_actions_and_cookie() -> None:
    check([rule(resubmit(9), cookie=7)], (resubmit(9),), 7)


def test_conjunction_actions_of_flows_with_the_same_match_are_merged() -> None:
    first = Conjunction(1, 1, 2)
    second = Conjunction(2, 2, 2)
    check([rule(second), rule(first)], (first, second))


def test_flow_with_ordinary_actions_overrides_a_conjunction_flow_with_the_same_match() -> None:
    check([rule(Conjunction(1, 1, 2)), rule(resubmit(9), cookie=3)], (resubmit(9),), 3)


def test_first_of_several_flows_with_the_same_match_wins_until_it_is_removed() -> None:
    desired = Desired()
    rules = [rule(resubmit(9), cookie=5), rule(resubmit(10), cookie=4), rule(resubmit(11), cookie=6)]
    for one in rules:
        update(desired, [one], ())
        assert content_of(desired, PLACE) == Content((resubmit(9),), 5)
    update(desired, (), rules[:1])
    assert content_of(desired, PLACE) == Content((resubmit(10),), 4)


def test_flow_removed_from_the_desired_set_is_reported_as_changed_once() -> None:
    desired = Desired()
    one = rule(resubmit(9))
    update(desired, [one], ())
    assert take_changed(desired) == {place_of(one): None}
    update(desired, (), [one])
    assert content_of(desired, PLACE) is None
    assert take_changed(desired) == {PLACE: Content((resubmit(9),), 0)}
    assert take_changed(desired) == {}


def test_flow_desired_by_two_rows_stays_until_both_are_removed() -> None:
    desired = Desired()
    one = rule(resubmit(9))
    update(desired, [one, one], ())
    update(desired, (), [one])
    assert content_of(desired, PLACE) == Content((resubmit(9),), 0)
    update(desired, (), [one])
    assert content_of(desired, PLACE) is None


def test_one_more_acl_on_a_shared_address_set_sorts_its_conjunctions_once() -> None:
    def cost(addresses: int, acls: int) -> int:
        clear_caches()
        matches = [Match.of({"reg0": address}) for address in range(addresses)]
        desired = Desired()
        update(desired, [Rule(8, 100, match, (Conjunction(n, 1, 2),)) for n in range(acls) for match in matches], ())
        take_changed(desired)
        contents: list[Content | None] = []

        def add_one() -> None:
            update(desired, [Rule(8, 100, match, (Conjunction(acls, 1, 2),)) for match in matches], ())
            contents.extend(content_of(desired, key) for key in take_changed(desired))

        lines = lines_run(add_one)
        assert contents == [Content(tuple(Conjunction(n, 1, 2) for n in range(acls + 1)), 0)] * addresses
        return lines

    assert cost(40, 100) - cost(20, 100) <= 1.1 * (cost(40, 10) - cost(20, 10))


def test_content_after_any_changes_equals_that_of_the_same_flows_added_at_once() -> None:
    random = Random(1)
    choices = [rule(Conjunction(number, 1, 2), cookie=number % 3) for number in range(6)] + [rule(resubmit(9))]
    desired = Desired()
    present: list[Rule] = []
    for _ in range(2000):
        lost = random.sample(present, random.randint(0, len(present))) if random.random() < 0.3 else []
        gained = random.choices(choices, k=random.randint(0, 2))
        present = [*(Counter(present) - Counter(lost)).elements(), *gained]
        update(desired, gained, lost)
        fresh = Desired()
        update(fresh, present, ())
        if random.random() < 0.7:
            take_changed(desired)
            assert content_of(desired, PLACE) == content_of(fresh, PLACE)


def test_one_more_part_is_merged_without_reading_the_other_flows(monkeypatch) -> None:
    desired = Desired()
    update(desired, [rule(Conjunction(number, 1, 2)) for number in range(500)], ())
    take_changed(desired)
    content_of(desired, PLACE)
    read = []
    monkeypatch.setattr("pyovn.controller.ofctrl.desired._ACTIONS", lambda part: read.append(part) or part.actions)
    update(desired, [rule(Conjunction(500, 1, 2))], ())
    assert len(content_of(desired, PLACE).actions) == 501
    assert len(read) == 2
