"""Properties of the table of stages, in every situation."""

from itertools import product

from pyovn.controller.gateway.stages import COPIES_S, STEPS, YIELDING, Situation, Stage, next_stage

FLAGS = len(Situation._fields) - 1
SITUATIONS = [
    situation
    for seconds, *flags in product((0, COPIES_S), *[(False, True)] * FLAGS)
    if (situation := Situation(seconds, *flags)).is_deaf or not situation.is_alone
]


def resting_stage(stage, situation):
    for _ in Stage:
        following = next_stage(stage, situation)
        if following is None:
            return stage
        stage = following
    raise AssertionError(f"the steps do not end in {situation}")


def outcomes():
    for stage, situation in product(set(Stage) - {Stage.STARTS}, SITUATIONS):
        yield situation, resting_stage(stage, situation)


def test_each_stage_has_its_row():
    assert set(STEPS) == set(Stage)


def test_gateway_that_hears_an_obstacle_does_not_yield():
    assert not any(stage in YIELDING for now, stage in outcomes() if now.has_obstacle and not now.is_deaf)


def test_no_wait_for_copies_is_unbounded():
    assert not any(stage in (Stage.PREPARES, Stage.RETURNS) for now, stage in outcomes() if now.in_stage_s)


def test_gateway_begins_to_yield_only_by_agreement_or_alone():
    for situation in SITUATIONS:
        if resting_stage(Stage.SERVES, situation) in YIELDING:
            assert situation.is_alone or (situation.has_reason and situation.is_agreed)
