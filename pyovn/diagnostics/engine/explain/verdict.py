"""Turns evidence into a verdict. No other module decides whether an answer is *yes*, *no* or *unknown*."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from pyovn.catalogue.fault import Fate, Fault, strongest
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.result import Answer, Verdict, notes_besides

YES = Verdict.YES
UNCONFIRMED = Verdict.UNCONFIRMED
UNKNOWN = Verdict.UNKNOWN
NO = Verdict.NO

_CHANGES = {
    YES: {
        Fate.LOST: NO,
        Fate.PERHAPS_LOST: UNKNOWN,
        Fate.AT_RISK: UNCONFIRMED,
        Fate.UNKNOWN: UNCONFIRMED,
        Fate.UNMODELLED: UNCONFIRMED,
    },
    UNCONFIRMED: {Fate.LOST: UNKNOWN, Fate.PERHAPS_LOST: UNKNOWN},
    NO: {Fate.UNKNOWN: UNKNOWN, Fate.UNMODELLED: UNKNOWN, Fate.ARRIVES: YES},
    UNKNOWN: {},
}
"""The verdict after one more piece of evidence. Every other combination leaves the verdict as it is.

Packets start with *yes*. The losses come first, in the order of the path, then the twin's result, and then the doubts.
"""
_BEST_FIRST = (YES, UNCONFIRMED, UNKNOWN, NO)


def verdict_after(evidence: Iterable[Fault], verdict: Verdict = YES) -> Verdict:
    for each in evidence:
        verdict = _CHANGES[verdict].get(each.fate, verdict)
    return verdict


def of_any(verdicts: Iterable[Verdict]) -> Verdict:
    """The verdict on whether any of several packets or paths passes."""
    return min(verdicts, key=_BEST_FIRST.index, default=NO)


def of_all(verdicts: Iterable[Verdict]) -> Verdict:
    """The verdict on whether all of several packets or paths pass."""
    return max(verdicts, key=_BEST_FIRST.index, default=YES)


def is_always(verdicts: Collection[Verdict]) -> bool | None:
    """`Answer.always` for the verdicts of each backend or route."""
    worst = of_all(verdicts)
    return worst.reached if worst.certain else None


def judged(answer: Answer, evidence: Iterable[Fault]) -> Answer:
    """An answer with further evidence.

    The evidence that overturns it gives the sentence, the row and the fix, and the rest are notes.
    """
    verdict = answer.verdict
    deciding: Fault | None = None
    notes = list[str]()
    missing = list(answer.missing)
    doubts = [answer.reason] if answer.reason and answer.verdict is UNCONFIRMED else []
    for item in evidence:
        previous_verdict = verdict
        verdict = verdict_after([item], verdict)
        if verdict is UNCONFIRMED:
            doubts.append(item)
        if verdict is previous_verdict or verdict is UNCONFIRMED:
            notes.append(item.sentence)
        else:
            if previous_verdict is NO:
                overturned = deciding or answer
                notes.append(f"according to the logical flows: {overturned.sentence}")
            deciding = item
        if item.missing and (item is deciding or item.fate is Fate.UNKNOWN):
            missing.append(item.missing)
        if item.is_about_fork and not answer.fork_doubt:
            answer = replace(answer, fork_doubt=item.evidence, fork_advice=item.advice)

    reason = strongest(doubts) if verdict is UNCONFIRMED and doubts else deciding or answer.reason
    answer = replace(answer, verdict=verdict, reason=reason, missing=tuple(dict.fromkeys(missing)))
    if deciding is None:
        return replace(answer, notes=tuple(dict.fromkeys([*answer.notes, *notes])))

    other_notes = notes_besides(deciding, [*notes, *answer.notes])
    # A fix is of no use for packets that the evidence does not even show to be lost.
    remedy = deciding.remedy if deciding.fate in (Fate.LOST, Fate.PERHAPS_LOST) else ()
    answer = replace(answer, sentence=deciding.sentence, row=deciding.row, remedy=remedy, notes=other_notes)
    answer = replace(answer, claim="", forwarder="")
    # These fields described the fix of the overturned answer.
    return replace(answer, owner=(), advice=(), effect="", opens=(), closes=(), changes=(), suggestion=None, leads=None)


def undecided_by(answer: Answer, reason: Fault) -> Answer:
    """The *unknown* answer that has this reason, with the path and the notes of `answer`."""
    if answer.verdict is UNKNOWN and answer.sentence == reason.sentence:
        return answer
    return judged(replace(answer, verdict=YES), [replace(reason, fate=Fate.PERHAPS_LOST, remedy=())])
