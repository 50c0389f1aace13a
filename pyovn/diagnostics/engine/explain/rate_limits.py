"""Finds the QoS rules and the ingress policing that limit the rate of a packet's traffic."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field

from pyovn.diagnostics.engine.explain.packet_trace import Leg
from pyovn.diagnostics.engine.explain.path import host_name
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.words import called, place
from pyovn.schemas import nb
from pyovn.schemas.vswitch_settings import InterfaceIds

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
    interface: str = ""
    """The interface, if the limit is its ingress policing."""


def rate_limits(question: Question, leg: Leg) -> Iterator[RateLimit]:
    yield from _policing(question, leg.port)
    for step in leg.tables:
        if meter := _METER.search(step.actions):
            rate, burst = map(int, meter.groups("0"))
            title = f"the QoS rule of {place(step.datapath)} with the rate limit {rate} kbit/s"
            row = question.northbound.hinted(nb.QoS, step.hint)
            yield RateLimit(title, rate, burst, int(step.uuid[:8] or "0", 16), host_name(question, step.host), row)


def _policing(question: Question, port: LogicalPort) -> Iterator[RateLimit]:
    """The policing of the packets that a VM sends. Only its own host shows that."""
    for row in question.interfaces:
        rates = {"kbit/s": row.ingress_policing_rate, "kpackets/s": row.ingress_policing_kpkts_rate}
        limit = " and ".join(f"{rate} {unit}" for unit, rate in rates.items() if rate)
        if limit and InterfaceIds.iface_id(row.external_ids) == port.name:
            title = f"the ingress policing of {called(port)} with the rate limit {limit}"
            yield RateLimit(title, row.ingress_policing_rate, row.ingress_policing_burst, 0, "", None, row.name)
