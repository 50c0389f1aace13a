"""The result of the probes of `pyovn why`, and its effect on the answer that the databases give."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from pyovn.catalogue.fault import Fate, Fault, Row
from pyovn.catalogue.fix import Fix, line_of
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.probe_result import ProbeResult
from pyovn.diagnostics.engine.explain.result import OTHER_ZONE, Answer, Hop
from pyovn.diagnostics.engine.explain.verdict import NO, UNCONFIRMED, YES, judged

ANSWERED = Fate.ARRIVES
LOCATED = Fate.LOST
UNLOCATED = Fate.PERHAPS_LOST


class Outcome(NamedTuple):
    fate: Fate | None = None
    """`ANSWERED`, `LOCATED` or `UNLOCATED`; None if the probes add nothing to the prediction."""
    sentence: str = ""
    """The first line of the answer. If the probe is `ANSWERED`, only an addition to it."""
    fix: Fix | None = None
    advice: str = ""
    wait_on: Sequence[str] = ()
    """The hosts on which the same command can show more."""
    is_in_switch: bool = False
    """Whether this host's switch loses the probe. The checks of the host may already have found the reason."""
    row: Row | None = None
    way: tuple[Hop, ...] = ()
    """The real path on this host, if it is not the predicted one."""
    missing: str = ""
    """The fact about the outside without which no probe can be sent."""


def located(fault: Fault, wait_on: Sequence[str] = ()) -> Outcome:
    advice = line_of(fault.next_step) if fault.next_step else fault.advice
    return Outcome(fault.fate, fault.sentence, fault.fix, advice, wait_on, fault.is_in_switch)


def with_outcome(predicted: Answer, outcome: Outcome, result: ProbeResult) -> Answer:
    """The answer after a probe. A real packet outranks the prediction, but one packet does not overturn a *no*."""
    answer = replace(predicted, probe=result, unchecked="")
    if outcome.fate is None:
        return answer
    if outcome.fate is ANSWERED and predicted.verdict is NO:
        disagreement = Fault(
            "a real packet is answered, although the databases say that the traffic fails", fate=UNLOCATED
        )
        return _overturned(answer, disagreement)
    if outcome.fate is ANSWERED:
        return _confirmed(answer, outcome.sentence)
    fixes: tuple[Fix, ...] = (outcome.fix,) if outcome.fix else ()
    advice = [outcome.advice] if outcome.advice else []
    fault = Fault(outcome.sentence, outcome.row, fixes, outcome.fate, missing=outcome.missing)
    is_general = outcome.is_in_switch or outcome.fate is UNLOCATED
    if is_general and predicted.verdict is UNCONFIRMED and predicted.remedy and predicted.doubt:
        # The checks of this host have found a cause, and the loss confirms it.
        fault = Fault(
            predicted.doubt, predicted.row, predicted.remedy, LOCATED if outcome.is_in_switch else outcome.fate
        )
        answer = replace(answer, notes=(outcome.sentence, *answer.notes))
        fixes = predicted.remedy
        advice = []
    answer = _overturned(answer, fault)
    if outcome.way:
        answer = replace(answer, way=(*answer.way[:1], *outcome.way), back=())
    if outcome.missing:
        advice.append("write the missing fact into a file, and ask again with --outside=FILE, or use --capture")
    if result.wait_on:
        advice.append(
            f"to follow the packet, start `{result.command}` on {' and on '.join(result.wait_on)}, and "
            "then send it again"
        )
    if not advice and not fixes:
        advice.append("run `pyovn doctor --probe` on the hosts of the path")
    return replace(answer, advice=tuple(advice))


def _overturned(answer: Answer, evidence: Fault) -> Answer:
    notes = answer.notes
    if not answer.reached:
        notes = (f"according to the databases: {answer.sentence}", *notes)
    return judged(replace(answer, verdict=YES, notes=notes, passes="", depends=()), [evidence])


def _confirmed(answer: Answer, addition: str) -> Answer:
    answer = replace(answer, is_observed=True)
    sentence = answer.sentence.replace(OTHER_ZONE, "")
    if not answer.reached:
        sentence = f"{answer.source} reaches {answer.destination}"
    if answer.verdict is YES:
        return replace(answer, sentence=sentence + addition)
    return replace(
        answer,
        verdict=YES,
        sentence=sentence + addition,
        row=None,
        remedy=(),
        advice=(),
        owner=(),
        missing=(),
        effect="",
    )
