"""Compares an answer from the logical flows with a connection through the hosts' real pipeline (`pyovn.diagnostics.twin`)."""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.core.value import replace
from pyovn.diagnostics.explain.question import Question
from pyovn.diagnostics.explain.result import NOT_ALWAYS, PERHAPS_NOT_ALWAYS, Answer
from pyovn.diagnostics.explain.scene import NoScene, scene_of
from pyovn.diagnostics.network.addresses import text_of
from pyovn.diagnostics.twin.connection import Outcome, Trip, connect
from pyovn.diagnostics.twin.site import Endless

_PACKETS = ("the request", "the reply", "the sender's second packet", "the receiver's second packet")


def compared(attempts: Sequence[Question], found: Answer, modelled: Answer | None) -> Answer:
    """`found` with the result of a twin.

    `modelled` is the answer without its doubts, if these are only about features that the analysis does not model. The twin then decides.
    """
    try:
        outcome = connect(attempts[0].southbound.fetch, scene_of(attempts))
    except NoScene as reason:
        return replace(found, pipeline=(f"not run, because {reason}",))
    except Endless:
        return replace(found, pipeline=("stopped, because the hosts did not come to rest",))
    lines = tuple(f"{name}: {_path(trip)}" for name, trip in zip(("request", "reply"), outcome.trips))
    lines += ("the connection works" if outcome.is_open else _failure(outcome),)
    found = replace(modelled or found, pipeline=lines)
    is_partial = any(note.startswith((NOT_ALWAYS, PERHAPS_NOT_ALWAYS)) for note in found.notes)
    if outcome.is_open == found.reached or is_partial or not found.certain:
        return found
    notes = (f"according to the logical flows: {found.sentence}", *found.notes)
    found = replace(found, notes=notes, row=None, remedy=(), owner=(), advice=())
    if modelled is None:
        return replace(found, reached=False, certain=False, sentence="the logical flows and the hosts' pipeline disagree")
    sentence = f"{found.source} reaches {found.destination}" if outcome.is_open else _failure(outcome)
    return replace(found, reached=outcome.is_open, sentence=sentence, way=(), back=(), depends=(), tunnels=(), uplinks=())


def _path(trip: Trip) -> str:
    return " → ".join(trip.path) + " (lost)" * (trip.received is None)


def _failure(outcome: Outcome) -> str:
    trip = outcome.trips[-1]
    name, is_ipv6 = _PACKETS[trip.sent.step], trip.sent.is_ipv6
    if trip.unresolved is not None:
        return f"{trip.path[0]} cannot send {name}, because its next hop {text_of(trip.unresolved, ipv6=is_ipv6)} does not answer"
    if trip.received is None:
        return f"{name} gets no further than {trip.path[-1]}"
    return f"{name} arrives from {text_of(trip.received.source, ipv6=is_ipv6)}, and does not fit the connection"
