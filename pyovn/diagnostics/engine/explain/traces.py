"""Traces the packet of a question and its reply through the logical flows, without judging the result."""

from __future__ import annotations

from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.packet_trace import packet_traces
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.parties import Party, member_of
from pyovn.diagnostics.engine.reach.space import SENDER, TARGET
from pyovn.diagnostics.engine.reach.walk import WalkContext, new_visits
from pyovn.diagnostics.model.endpoints.lookup import (
    sending_port,
)
from pyovn.diagnostics.model.endpoints.translations import is_inside_address


def trace_paths(question: Question) -> list[Question]:
    """One copy of the question for each backend or ECMP route, with the traces of the request and the reply."""
    if question.entry is None or not question.families:
        return [question]
    network = question.network
    ipv6 = question.ipv6
    goal = question.goal

    source = question.start.family(ipv6=ipv6)[0]
    destination = goal.family(ipv6=ipv6)[0]
    sender = member_of(question.start, source, question.entry, is_internet=question.is_from_internet)
    target = member_of(goal, destination, goal.port, is_virtual=is_inside_address(network, goal))

    # The engine follows sets of numbered senders and targets. Here each set has one member.
    senders = Party(network, SENDER, {0: sender})
    targets = Party(network, TARGET, {1: target})
    context = WalkContext(network, senders, targets, tracing=True, visits=new_visits(network))
    traces = packet_traces(context, question.traffic.box(ipv6=ipv6))
    return [replace(question, there=there, back=back, later=later) for there, back, later in traces]


def traced(question: Question) -> list[Question]:
    """Like `trace_paths`, for a question from a VM that has no `entry` yet."""
    assert question.start.port is not None
    entry = sending_port(question.network, question.start.port)
    return trace_paths(replace(question, entry=entry))
