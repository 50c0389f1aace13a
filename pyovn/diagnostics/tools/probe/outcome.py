"""The result of the probes of `pyovn why`, and its effect on the answer that the databases give.

The stronger evidence heads the answer (`Strength`), and the other becomes a note. If both are equally strong, the real
packet wins. For example:

    The databases say                     The probe                           The answer begins
    left and right have one address       is lost, and has three suspects     unknown: left and right have one address
    left and right have one address       is dropped by the switch of n1      no: left and right have one address
    n2 lacks the latest changes           is dropped by a firewall's chain    no: the firewall of n1 drops …
    no: the outside cannot reply          gets its reply                      yes: vm1 reaches the internet
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from pyovn.catalogue.fault import Fate, Fault, Row, Stop, Strength
from pyovn.catalogue.fix import Fix, line_of
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.probe_result import ProbeResult
from pyovn.diagnostics.engine.explain.result import Answer, Hop
from pyovn.diagnostics.engine.explain.verdict import NO, UNCONFIRMED, YES, judged

ANSWERED = Fate.ANSWERED
LOCATED = Fate.LOST
UNLOCATED = Fate.PERHAPS_LOST

_STATE_FACT = "write the missing fact into a file, and ask again with --outside=FILE, or use --capture"
_EXAMINE_HOSTS = "run `pyovn doctor --probe` on the hosts of the path"
_DISAGREEMENT = Fault("a real packet is answered, although the databases say that the traffic fails", fate=UNLOCATED)


class Outcome(NamedTuple):
    fate: Fate | None = None
    """`ANSWERED`, `LOCATED` or `UNLOCATED`; None if the probes add nothing to the prediction."""
    sentence: str = ""
    """The first line of the answer. If the probe is `ANSWERED`, only an addition to it."""
    fix: Fix | None = None
    advice: str = ""
    wait_on: Sequence[str] = ()
    """The hosts on which the same command can show more."""
    row: Row | None = None
    way: tuple[Hop, ...] = ()
    """The real path on this host, if it is not the predicted one."""
    missing: str = ""
    """The fact about the outside without which no probe can be sent."""
    min_strength: Strength = Strength.SUSPECTS
    """A higher value marks an outcome that locates no loss, but refutes the predicted one."""
    has_not_left: bool = False
    """Whether the packet has left this host by no device. That does not locate a loss, but confirms a known cause."""
    stop: Stop | None = None
    """The place on the path at which the packet was seen last."""

    @property
    def evidence(self) -> Fault:
        assert self.fate is not None
        fault = Fault(self.sentence, self.row, fate=self.fate, stop=self.stop, missing=self.missing)
        # The row at which a real packet ends is only a place.
        return fault.with_fix(self.fix) if self.fix else replace(fault, max_strength=Strength.PLACE)

    @property
    def strength(self) -> Strength:
        return max(self.evidence.strength, self.min_strength) if self.fate else Strength.ASSUMPTION


def located(fault: Fault, wait_on: Sequence[str] = ()) -> Outcome:
    advice = line_of(fault.next_step) if fault.next_step else fault.advice
    return Outcome(fault.fate, fault.sentence, fault.fix, advice, wait_on)


def stronger(first: Outcome | None, second: Outcome) -> Outcome:
    """The stronger of two outcomes for one packet. The first wins a tie."""
    return first if first and first.strength >= second.strength else second


def with_outcome(predicted: Answer, outcome: Outcome, result: ProbeResult) -> Answer:
    """The answer after a probe."""
    answer = replace(predicted, probe=result, unchecked="")
    if outcome.fate is None:
        return answer
    if outcome.fate is ANSWERED:
        return _after_reply(answer, outcome)

    if predicted.reason and predicted.reason.strength > outcome.strength:
        answer = _with_known_cause(answer, predicted.reason, outcome)
    else:
        answer = _with_observed_cause(answer, outcome)
    if outcome.way:
        way = (*answer.way[:1], *outcome.way)
        answer = replace(answer, way=way, back=(), stop=Stop("request", len(way) - 1))

    advice = list(answer.advice)
    if outcome.missing:
        advice.append(_STATE_FACT)
    if result.wait_on:
        hosts = " and on ".join(result.wait_on)
        advice.append(f"to follow the packet, start `{result.command}` on {hosts}, and then send it again")
    if not advice and not answer.remedy:
        advice.append(_EXAMINE_HOSTS)
    return replace(answer, advice=tuple(advice))


def _with_known_cause(answer: Answer, reason: Fault, outcome: Outcome) -> Answer:
    """Keep the first line, the row and the fix of the prediction. The probe shows only whether the packet is lost.

    Only a cause can head a *no*. Weaker evidence, such as a host that lags, may have nothing to do with the loss.
    """
    answer = replace(answer, notes=(outcome.sentence, *answer.notes))
    is_confirmed = reason.strength is Strength.CAUSE and (outcome.fate is LOCATED or outcome.has_not_left)
    fate = LOCATED if is_confirmed else UNLOCATED
    if answer.verdict is UNCONFIRMED:
        confirmed = replace(reason, row=answer.row or reason.row, remedy=answer.remedy, fate=fate, stop=outcome.stop)
        answer = _overturned(answer, confirmed)
    elif is_confirmed:
        # The advice of the outcome is for a consequence of this cause.
        return replace(answer, verdict=NO, missing=(), stop=outcome.stop or answer.stop)

    # A cloud's change and a fix that has failed its test are in the advice.
    has_fix = answer.remedy or answer.owner or answer.effect
    return answer if has_fix else _with_advice(answer, outcome)


def _with_observed_cause(answer: Answer, outcome: Outcome) -> Answer:
    return _with_advice(_overturned(answer, outcome.evidence), outcome)


def _with_advice(answer: Answer, outcome: Outcome) -> Answer:
    return replace(answer, advice=(outcome.advice,) if outcome.advice else ())


def _overturned(answer: Answer, evidence: Fault) -> Answer:
    notes = answer.notes
    if not answer.reached:
        notes = (f"according to the databases: {answer.sentence}", *notes)
    return judged(replace(answer, verdict=YES, notes=notes, passes="", depends=()), [evidence])


def _after_reply(answer: Answer, outcome: Outcome) -> Answer:
    """A reply makes a *yes*. But if a row certainly drops the traffic, one packet shows only that the hosts differ from
    the databases.
    """
    if answer.verdict is NO:
        if not answer.rests_on_assumption:
            return _overturned(answer, _DISAGREEMENT)
        note = f"the reply refutes this assumption about the outside: {answer.sentence}"
        answer = replace(answer, notes=(note, *answer.notes), depends=(), passes="", opens=(), closes=(), changes=())
    elif not answer.reached and answer.reason and answer.reason.strength is Strength.CAUSE:
        answer = replace(answer, notes=(f"according to the databases: {answer.sentence}", *answer.notes))

    sentence = answer.sentence
    if not answer.reached:
        sentence = f"{answer.source} reaches {answer.destination}"
    elif answer.arrival:
        # The reply has passed any other availability zone.
        sentence = f"{answer.source} reaches {replace(answer.arrival, leaves_zone=False).phrase}"
    answer = replace(answer, sentence=sentence + outcome.sentence, reason=outcome.evidence)
    if answer.verdict is YES:
        return answer
    answer = replace(answer, stop=None)
    return replace(
        answer, verdict=YES, row=None, remedy=(), advice=(), owner=(), missing=(), effect="", suggestion=None
    )
