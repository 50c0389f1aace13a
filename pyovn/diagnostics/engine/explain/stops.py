"""Finds the hop and the direction at which the traffic of a question stops.

The logical flows may lead a packet further than it really gets. For example:

    network public → switch public → router r1 → switch web → vm1 → switch web → router r1
    └ the gateway lacks a bridge mapping                                         └ no route for the reply

The trace ends at hop 6, in the reply, but no request gets beyond hop 0. So each fault that the flows do not show has
its own `Stop`, and the first of all stops is that of the answer.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby

from pyovn.catalogue.fault import Fault, Stop
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.path import hops
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.packet import slot

AT_SENDER = Stop("request", 0)
OFF_PATH = Stop("request", None)
"""The stop of a request at a place that its path does not show."""
_ECHO_REPLIES = (0, 129)
"""The types of ICMP and ICMPv6."""


def stopping(stop: Stop | None, faults: Iterable[Fault]) -> Iterator[Fault]:
    """The faults with the place at which they stop the traffic."""
    return (replace(fault, stop=stop) for fault in faults)


def first_stop(question: Question, losses: Iterable[Fault]) -> Stop:
    """The first place at which one of the losses stops the traffic, or else the end of the traces."""
    if question.there is None:
        return OFF_PATH
    stops = [loss.stop for loss in losses if loss.stop]
    return min([*stops, _end_of_traces(question, question.there)], key=order_of)


def order_of(stop: Stop) -> tuple[bool, int]:
    """The key that sorts stops in the order in which a connection meets them."""
    return stop.is_after_handshake, stop.hop or 0


def _end_of_traces(question: Question, there: Leg) -> Stop:
    later = question.later
    if later is None or later.arrived:
        return at_end(question, question.back or there)
    way = [hop.uuid for hop in hops(question, there)]
    last = hops(question, later)[-1].uuid
    return Stop("request", way.index(last) if last in way else None, is_after_handshake=True)


def at_start(question: Question, leg: Leg) -> Stop:
    """The packet does not get from its sender into OVN."""
    return _stop(question, leg, (), 0)


def at_step(question: Question, leg: Leg, step: TraceStep) -> Stop:
    """The packet gets no further than the switch or router of one of its steps."""
    count = next(count for count, each in enumerate(leg.tables, 1) if each is step)
    passed = leg.tables[:count]
    return _stop(question, leg, passed, len(list(groupby(each.datapath.uuid for each in passed))))


def before_end(question: Question, leg: Leg) -> Stop:
    """The packet gets no further than its last switch or router."""
    return at_step(question, leg, leg.tables[-1]) if leg.tables else at_start(question, leg)


def at_end(question: Question, leg: Leg) -> Stop:
    """The packet gets as far as its trace."""
    return _stop(question, leg, leg.tables, len(hops(question, leg)))


def _stop(question: Question, leg: Leg, passed: Sequence[TraceStep], hop: int) -> Stop:
    # The path lists a loop only once, and no hop beyond the sender if the next hop does not answer.
    hop = min(hop, len(hops(question, leg)) - 1)
    if leg is question.back:
        return Stop("reply", len(hops(question, question.there)) + hop)
    has_turned = leg.is_answered_by_router and hop and passed and passed[-1].packet[slot.TP_SRC] in _ECHO_REPLIES
    return Stop("reply" if has_turned else "request", hop)
