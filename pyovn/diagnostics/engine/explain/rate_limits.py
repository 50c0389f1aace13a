"""Finds the QoS rules that limit the rate of a packet's traffic."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field

from pyovn.diagnostics.engine.explain.packet_trace import Leg
from pyovn.diagnostics.engine.explain.path import host_name
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.network.words import place
from pyovn.schemas import nb

_METER = re.compile(r"set_meter\((\d+)(?:, ?(\d+))?\)")


@dataclass(frozen=True, slots=True)
class RateLimit:
    title: str
    rate_kbps: int
    burst_kb: int
    """0 if the switch chooses it."""
    cookie: int
    """The cookie of the OpenFlow flows that use the meter."""
    host: str
    """The host whose meter the packet passes; empty if that is not known."""
    row: nb.QoS | None = field(compare=False)
    """None without the northbound database."""


def rate_limits(question: Question, leg: Leg) -> Iterator[RateLimit]:
    for step in leg.tables:
        if meter := _METER.search(step.actions):
            rate, burst = map(int, meter.groups("0"))
            title = f"the QoS rule of {place(step.datapath)} with the rate limit {rate} kbit/s"
            row = question.northbound.hinted(nb.QoS, step.hint)
            yield RateLimit(title, rate, burst, int(step.uuid[:8] or "0", 16), host_name(question, step.host), row)
