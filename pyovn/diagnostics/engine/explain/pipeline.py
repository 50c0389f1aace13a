"""Compares an answer from the logical flows with connections through the hosts' real pipeline
(`pyovn.diagnostics.engine.twin`).
"""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.catalogue.fault import Fate, Fault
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


def compared(attempts: Sequence[Question], answer: Answer, features: Sequence[Fault]) -> Answer:
    """The engine's answer with the result of a twin.

    The twin decides if the path has `features` that the engine does not model.
    """
    if not answer.reached and (reason := _beyond_pipeline(attempts)):
        return replace(answer, pipeline=(f"not run, because {reason}",))
    try:
        outcomes = connect(attempts[0].southbound.fetch, connection_of(attempts))
    except NoTwin as reason:
        return replace(judged(answer, features), pipeline=(f"not run, because {reason}",))
    worst = min(outcomes, key=lambda each: each.is_open)
    lines = tuple(f"{name}: {_path(trace)}" for name, trace in zip(("request", "reply"), worst.traces))
    answer = replace(answer, pipeline=(*lines, "the connection works" if worst.is_open else _failure(worst)))
    results = {each.is_open for each in outcomes}
    if (
        answer.reached
        and results == {True}
        and any(has_race(attempts[0].network, journey) for journey in attempts[0].journeys)
    ):
        sentence = (
            "several hosts answer for the VIP with the router's MAC address, and physical switches use the last "
            "host to answer"
        )
        return undecided_by(answer, Fault(sentence))
    if not answer.certain or results == {answer.reached} or (True in results and not answer.always):
        return answer
    on_path = (each.sentence for journey in attempts[0].journeys for each in unmodelled(attempts[0].network, journey))
    notes = (*dict.fromkeys(on_path), f"according to the logical flows: {answer.sentence}", *answer.notes)
    answer = replace(answer, notes=notes, always=True)
    if len(results) > 1:
        sentence = (
            "only some connections pass the hosts' pipeline, depending on their order and on what physical "
            "switches have learned"
        )
        return undecided_by(answer, Fault(sentence))
    if not features:
        return undecided_by(answer, Fault("the logical flows and the hosts' pipeline disagree"))
    answer = replace(answer, way=(), back=(), depends=(), tunnels=(), uplinks=())
    if worst.is_open:
        return judged(answer, [Fault(f"{answer.source} reaches {answer.destination}", fate=Fate.ARRIVES)])
    return with_safe_fix(attempts[0], judged(answer, [_loss(attempts[0], worst, features)]))


def _loss(question: Question, outcome: Outcome, features: Sequence[Fault]) -> Fault:
    """The evidence that the twin has lost a packet, with the row and the fix of the most likely cause."""
    if outcome.traces[-1].unresolved is not None:
        # Only the host of an external port answers its requests for a router's MAC address.
        for end in (question.start, question.goal):
            if end.port and end.port.kind == "external" and (cause := binding_fault(question, end.port)):
                return replace(cause, sentence=f"{cause.sentence}; as a result, {_failure(outcome)}")
    blamed = max(features, key=lambda each: bool(each.remedy))
    return Fault(_failure(outcome), blamed.row, blamed.remedy)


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
