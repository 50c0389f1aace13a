"""Compares an answer from the logical flows with connections through the hosts' real pipeline
(`pyovn.diagnostics.engine.twin`).

    The logical flows    The twin's connections    The answer
    yes                  all work                  yes
    yes or no            only some work            unknown
    yes                  all fail                  no if the path has a feature that the engine lacks, or else unknown
    no                   all work                  yes if it has such a feature, or else unknown
"""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.catalogue.fault import Fate, Fault, Stop
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes.hosts import host_faults
from pyovn.diagnostics.engine.explain.causes.machines import binding_fault, port_faults
from pyovn.diagnostics.engine.explain.causes.outside import unknown_outside
from pyovn.diagnostics.engine.explain.causes.owners import with_safe_fix
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.engine.explain.twin_setup import connection_of
from pyovn.diagnostics.engine.explain.verdict import judged, undecided_by
from pyovn.diagnostics.engine.twin.connection import Outcome, PacketTrace, connect
from pyovn.diagnostics.engine.twin.features import has_race, unmodelled
from pyovn.diagnostics.engine.twin.site import NoTwin
from pyovn.diagnostics.model.network.addresses import text_of

_PACKETS = ("the request", "the reply", "the sender's second packet", "the receiver's second packet")
_SEVERAL_HOSTS_ANSWER = Fault(
    "several hosts answer for the VIP with the router's MAC address, and physical switches use the last host to answer"
)
_ONLY_SOME_PASS = Fault(
    "only some connections pass the hosts' pipeline, "
    "depending on their order and on what physical switches have learned"
)
_DISAGREEMENT = Fault("the logical flows and the hosts' pipeline disagree")


def compared(attempts: Sequence[Question], answer: Answer, features: Sequence[Fault]) -> Answer:
    """The engine's answer with the result of a twin.

    The twin decides if the path has `features` that the engine does not model.
    """
    question = attempts[0]
    if not answer.reached and (reason := _beyond_pipeline(attempts)):
        return replace(answer, pipeline=(f"not run, because {reason}",))
    try:
        outcomes = connect(question.southbound.fetch, connection_of(attempts))
    except NoTwin as reason:
        return replace(judged(answer, features), pipeline=(f"not run, because {reason}",))

    worst = min(outcomes, key=lambda each: each.is_open)
    lines = [f"{name}: {_path(trace)}" for name, trace in zip(("request", "reply"), worst.traces)]
    answer = replace(answer, pipeline=(*lines, "the connection works" if worst.is_open else _failure(worst)))
    all_work = worst.is_open
    some_work = any(each.is_open for each in outcomes)
    if answer.reached and all_work and any(has_race(question.network, journey) for journey in question.journeys):
        return undecided_by(answer, _SEVERAL_HOSTS_ANSWER)
    agrees = all_work if answer.reached else not some_work
    if not answer.certain or agrees or (some_work and not answer.always):
        return answer

    on_path = [fault.sentence for journey in question.journeys for fault in unmodelled(question.network, journey)]
    notes = (*dict.fromkeys(on_path), f"according to the logical flows: {answer.sentence}", *answer.notes)
    answer = replace(answer, notes=notes, always=True)
    if some_work and not all_work:
        return undecided_by(answer, _ONLY_SOME_PASS)
    if not features:
        return undecided_by(answer, _DISAGREEMENT)

    # The engine's path is wrong, so only that of the twin is shown.
    answer = replace(answer, way=(), back=(), depends=(), tunnels=(), uplinks=())
    if all_work:
        return judged(answer, [Fault(f"{answer.source} reaches {answer.destination}", fate=Fate.ARRIVES)])
    return with_safe_fix(question, judged(answer, [_loss(question, worst, features)]))


def _loss(question: Question, outcome: Outcome, features: Sequence[Fault]) -> Fault:
    """The evidence that the twin has lost a packet, with the row and the fix of the most likely cause."""
    step = outcome.traces[-1].sent.step
    stop = Stop("reply" if step % 2 else "request", None, is_after_handshake=step > 1)
    if outcome.traces[-1].unresolved is not None:
        # Only the host of an external port answers its requests for a router's MAC address.
        for end in (question.start, question.goal):
            if end.port and end.port.kind == "external" and (cause := binding_fault(question, end.port)):
                return replace(cause, sentence=f"{cause.sentence}; as a result, {_failure(outcome)}", stop=stop)
    blamed = max(features, key=lambda each: bool(each.remedy))
    return Fault(_failure(outcome), blamed.row, blamed.remedy, stop=stop)


def _beyond_pipeline(attempts: Sequence[Question]) -> str:
    """The reason if a *no* does not depend on the hosts' flows; otherwise empty."""
    for attempt in attempts:
        faults = [cause for end in (attempt.start, attempt.goal) for cause in port_faults(attempt, end.port)]
        if faults or any(cause for leg in attempt.legs for cause in host_faults(attempt, leg)):
            return "the copy would lack a fault of the hosts"
        if attempt.there and any(unknown_outside(attempt)):
            return f"the internet has no route to {attempt.there.destination}"
    return ""


def _path(trace: PacketTrace) -> str:
    path = " → ".join(trace.path)
    return f"{path} (lost)" if trace.received is None else path


def _failure(outcome: Outcome) -> str:
    trace = outcome.traces[-1]
    name = _PACKETS[trace.sent.step]
    is_ipv6 = trace.sent.is_ipv6
    if trace.unresolved is not None:
        return (
            f"{trace.path[0]} cannot send {name}, because its next hop {text_of(trace.unresolved, ipv6=is_ipv6)} "
            "does not answer"
        )
    if trace.received is None:
        return f"{name} gets no further than {trace.path[-1]}"
    return f"{name} arrives from {text_of(trace.received.source, ipv6=is_ipv6)}, and does not fit the connection"
