"""The reasons why the engine's result for a path may not hold."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain
from typing import NamedTuple

from pyovn.diagnostics.checks.undefined import undefined_losses, undefined_outcomes
from pyovn.diagnostics.explain.missing_facts import bypassing_ovn, missing_facts
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.reach.exchange import Journey
from pyovn.diagnostics.reach.space import Box
from pyovn.diagnostics.twin.features import unmodelled


class Reason(NamedTuple):
    sentence: str
    boxes: list[Box]
    missing: str = ""
    """The fact about the outside that would decide the outcome."""
    is_for_twin: bool = False
    """Whether the twin can decide the outcome."""
    only_loses: bool = False
    """Whether it can only lose packets, so that a *no* stays certain."""


def reasons_to_doubt(network: ReadNetwork, journey: Journey) -> Iterator[Reason]:
    """The outcome is undefined, is decided outside, needs a missing fact, or needs a feature that the engine does not model."""
    for sentence, boxes in chain(undefined_outcomes(network, journey), bypassing_ovn(network, journey)):
        if boxes:
            yield Reason(sentence, boxes)
    for sentence, boxes in undefined_losses(network, journey):
        yield Reason(sentence, boxes, only_loses=True)
    for sentence, fact, boxes in missing_facts(network, journey):
        yield Reason(sentence, boxes, missing=fact)
    for features in unmodelled(network, journey):
        yield Reason(features.sentence, features.boxes, is_for_twin=features.is_in_twin)
