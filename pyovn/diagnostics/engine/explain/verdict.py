"""Turns evidence into a verdict. No other module decides whether an answer is *yes*, *no* or *unknown*.

Each piece of evidence is a `Fault`. Its `fate` may change the verdict, and the piece that changes it last heads the
answer. For example:

    Evidence                                  Fate       Verdict
    (at the start)                                       yes
    an ACL drops it                           LOST       no
    the receiver's port is disabled           LOST       no, with a note
    a second ACL has the same priority        UNKNOWN    unknown, and the first ACL becomes a note

A doubt about a *yes* gives `UNCONFIRMED`. That answer keeps its sentence, and its `reason` is the strongest doubt.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from pyovn.catalogue.fault import Fate, Fault, Strength, strongest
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
    items = tuple(evidence)
    verdict = answer.verdict
    deciding: Fault | None = None
    doubts = [answer.reason] if answer.reason and verdict is UNCONFIRMED else []
    notes = list[str]()
    missing = list(answer.missing)
    for item in items:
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
        if item.missing and (item is deciding or item.fate is Fate.UNKNOWN or verdict is UNCONFIRMED):
            missing.append(item.missing)

    answer = replace(answer, verdict=verdict, evidence=answer.evidence + items, missing=tuple(dict.fromkeys(missing)))
    if deciding is None:
        answer = replace(answer, notes=tuple(dict.fromkeys([*answer.notes, *notes])))
    else:
        answer = _headed_by(deciding, replace(answer, notes=(*notes, *answer.notes)))
    return replace(answer, reason=strongest(doubts)) if verdict is UNCONFIRMED and doubts else answer


def _headed_by(reason: Fault, answer: Answer) -> Answer:
    """The answer with the sentence, the row and the fix of this evidence."""
    # A fix is of no use for packets that the evidence does not even show to be lost.
    remedy = reason.remedy if reason.fate in (Fate.LOST, Fate.PERHAPS_LOST) else ()
    answer = replace(answer, reason=reason, sentence=reason.sentence, row=reason.row, remedy=remedy, arrival=None)
    answer = replace(answer, stop=reason.stop)
    answer = replace(answer, notes=notes_besides(reason, answer.notes))
    # These fields described the fix of the overturned answer.
    return replace(answer, owner=(), advice=(), effect="", opens=(), closes=(), changes=(), suggestion=None, leads=None)


def undecided_by(answer: Answer, reason: Fault) -> Answer:
    """The *unknown* answer that has this reason, with the path and the notes of `answer`."""
    if answer.verdict is UNKNOWN and reason.repeats(answer.reason):
        return answer
    # The reason stays a doubt, although it heads the answer like a loss.
    strength = Strength.CAUSE if reason.is_row_wrong else Strength.PLACE
    doubt = replace(reason, fate=Fate.PERHAPS_LOST, remedy=(), max_strength=min(strength, reason.max_strength))
    return judged(replace(answer, verdict=YES), [doubt])
