"""Turns evidence into a verdict. No other module decides whether an answer is *yes*, *no* or *unknown*."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from pyovn.catalogue.evidence import Evidence, Fate
from pyovn.core.value import replace
from pyovn.diagnostics.explain.result import Answer, Verdict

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


def verdict_after(evidence: Iterable[Evidence], verdict: Verdict = YES) -> Verdict:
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


def judged(answer: Answer, evidence: Iterable[Evidence]) -> Answer:
    """An answer with further evidence.

    The evidence that overturns it gives the sentence, the row and the fix, and the rest are notes.
    """
    verdict = answer.verdict
    deciding = None
    notes = list[str]()
    missing = list(answer.missing)
    for each in evidence:
        before, verdict = verdict, verdict_after([each], verdict)
        if verdict is before or verdict is UNCONFIRMED:
            notes.append(each.sentence)
        else:
            overturned = deciding.sentence if deciding else answer.sentence
            notes += [f"according to the logical flows: {overturned}"] if before is NO else []
            deciding = each
        if each.missing and (each is deciding or each.fate is Fate.UNKNOWN):
            missing.append(each.missing)
        if each.is_about_fork and not answer.fork_doubt:
            answer = replace(answer, fork_doubt=each.sentence)
    answer = replace(answer, verdict=verdict, missing=tuple(dict.fromkeys(missing)))
    if deciding is None:
        return replace(answer, notes=tuple(dict.fromkeys([*answer.notes, *notes])))
    others = (note for note in dict.fromkeys([*notes, *answer.notes]) if note != deciding.sentence)
    # A fix is of no use for packets that the evidence does not even show to be lost.
    remedy = deciding.remedy if deciding.fate in (Fate.LOST, Fate.PERHAPS_LOST) else ()
    answer = replace(answer, sentence=deciding.sentence, row=deciding.row, remedy=remedy, notes=tuple(others))
    return replace(answer, owner=(), advice=(), effect="", opens=(), closes=(), changes=(), suggestion=None, leads=None)


def undecided_by(answer: Answer, reason: Evidence) -> Answer:
    """The *unknown* answer that has this reason, with the path and the notes of `answer`."""
    if answer.verdict is UNKNOWN and answer.sentence == reason.sentence:
        return answer
    return judged(replace(answer, verdict=YES), [replace(reason, fate=Fate.PERHAPS_LOST, remedy=())])
