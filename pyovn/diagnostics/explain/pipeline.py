"""Compares an answer from the logical flows with connections through the hosts' real pipeline (`pyovn.diagnostics.twin`)."""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.core.value import replace
from pyovn.diagnostics.explain.causes.hosts import host_faults
from pyovn.diagnostics.explain.causes.machines import port_faults
from pyovn.diagnostics.explain.causes.outside import unknown_outside
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.explain.result import Answer
from pyovn.diagnostics.explain.twin_setup import connection_of
from pyovn.diagnostics.network.addresses import text_of
from pyovn.diagnostics.twin.connection import Outcome, PacketTrace, connect
from pyovn.diagnostics.twin.features import unmodelled
from pyovn.diagnostics.twin.site import NoTwin

_PACKETS = ("the request", "the reply", "the sender's second packet", "the receiver's second packet")


def compared(attempts: Sequence[Question], found: Answer, modelled: Answer | None) -> Answer:
    """`found` with the result of a twin.

    `modelled` is the answer without its doubts, if these are only about features that the engine does not model. The twin then decides.
    """
    if not found.reached and (reason := _beyond_pipeline(attempts)):
        return replace(modelled or found, pipeline=(f"not run, because {reason}",))
    try:
        outcomes = connect(attempts[0].southbound.fetch, connection_of(attempts))
    except NoTwin as reason:
        return replace(found, pipeline=(f"not run, because {reason}",))
    outcome = min(outcomes, key=lambda each: each.is_open)
    lines = tuple(f"{name}: {_path(trace)}" for name, trace in zip(("request", "reply"), outcome.traces))
    found = replace(modelled or found, pipeline=(*lines, "the connection works" if outcome.is_open else _failure(outcome)))
    results = {each.is_open for each in outcomes}
    if not found.certain or results == {found.reached} or (True in results and not found.always):
        return found
    features = (each.sentence for journey in attempts[0].journeys for each in unmodelled(attempts[0].network, journey))
    notes = (*dict.fromkeys(features), f"according to the logical flows: {found.sentence}", *found.notes)
    found = replace(found, notes=notes, row=None, remedy=(), owner=(), advice=(), always=True)
    if len(results) > 1:
        sentence = "only some connections pass the hosts' pipeline, depending on their order and on what physical switches have learned"
        return replace(found, reached=False, certain=False, sentence=sentence)
    if modelled is None:
        return replace(found, reached=False, certain=False, sentence="the logical flows and the hosts' pipeline disagree")
    sentence = f"{found.source} reaches {found.destination}" if outcome.is_open else _failure(outcome)
    return replace(found, reached=outcome.is_open, sentence=sentence, way=(), back=(), depends=(), tunnels=(), uplinks=())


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
    return " → ".join(trace.path) + " (lost)" * (trace.received is None)


def _failure(outcome: Outcome) -> str:
    trace = outcome.traces[-1]
    name, is_ipv6 = _PACKETS[trace.sent.step], trace.sent.is_ipv6
    if trace.unresolved is not None:
        return f"{trace.path[0]} cannot send {name}, because its next hop {text_of(trace.unresolved, ipv6=is_ipv6)} does not answer"
    if trace.received is None:
        return f"{name} gets no further than {trace.path[-1]}"
    return f"{name} arrives from {text_of(trace.received.source, ipv6=is_ipv6)}, and does not fit the connection"
