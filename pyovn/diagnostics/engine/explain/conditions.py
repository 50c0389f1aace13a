"""Tests the packet of a trace against single conditions of a match, such as `tcp.dst == 80`."""

from __future__ import annotations

from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.reach.conjuncts import conjuncts
from pyovn.diagnostics.engine.reach.matches import is_unreadable, match_predicate
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.values import HOST
from pyovn.diagnostics.model.network.view import ANY_HOST
from pyovn.logical.tables import Pipeline

_PROTOCOLS = ("ip4", "ip6", "tcp", "udp", "sctp", "icmp4", "icmp6")


def holds(question: Question, leg: Leg, step: TraceStep, condition: str, *, on_one_host: bool = False) -> bool:
    """Whether the packet of a step meets a condition."""
    packets = PacketSet(step.datapath, list(step.packet), leg.journey.sent.boxes if leg.journey else [])
    packets.pipeline = Pipeline.INGRESS if step.is_ingress else Pipeline.EGRESS
    if on_one_host:
        packets.fields[HOST] = ANY_HOST
    met, _ = match_predicate(condition)(question.network, packets, packets.boxes)
    return bool(met)


def readable_conditions(match: str) -> list[str]:
    """The conditions that a packet must meet, as far as a match with a syntax error shows them.

    For `ip4.src == && tcp.dst == 80`, those are `ip4` and `tcp.dst == 80`.
    """
    conditions = []
    for part in conjuncts(match):
        protocol = part.partition(".")[0]
        if not is_unreadable(part):
            conditions.append(part)
        elif protocol in _PROTOCOLS and "||" not in part:
            conditions.append(protocol)
    return conditions
