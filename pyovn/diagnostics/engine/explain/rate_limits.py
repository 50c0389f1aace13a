"""Finds the QoS rules and the ingress policing that limit the rate of a packet's traffic."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field

from pyovn.catalogue.fault import Row, Stop
from pyovn.diagnostics.engine.explain.packet_trace import Leg
from pyovn.diagnostics.engine.explain.path import host_name
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.explain.stops import at_start, at_step
from pyovn.diagnostics.model.network.words import called, place
from pyovn.schemas import nb
from pyovn.schemas.vswitch_settings import InterfaceIds

ETHERNET_HEADER = 14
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
    stop: Stop = field(compare=False)
    interface: str = ""
    """The interface, if the limit is its ingress policing."""

    def lacks_room_for(self, size: int) -> str:
        """The reason why no IP packet of this size passes; empty if some do."""
        if not 0 < self.burst_kb * 1000 < 8 * (size + ETHERNET_HEADER):
            return ""
        return f"{self.title} drops all packets of {size} bytes, because its burst of {self.burst_kb} kbit is smaller"

    @property
    def culprit(self) -> Row | None:
        return Row("QoS", self.row.match, "bandwidth", self.row.uuid) if self.row else None


def rate_limits(question: Question, leg: Leg) -> Iterator[RateLimit]:
    yield from _policing(question, leg)
    for step in leg.tables:
        if meter := _METER.search(step.actions):
            rate, burst = map(int, meter.groups("0"))
            title = f"the QoS rule of {place(step.datapath)} with the rate limit {rate} kbit/s"
            row = question.northbound.hinted(nb.QoS, step.hint)
            cookie = int(step.uuid[:8] or "0", 16)
            host = host_name(question, step.host)
            yield RateLimit(title, rate, burst, cookie, host, row, at_step(question, leg, step))


def _policing(question: Question, leg: Leg) -> Iterator[RateLimit]:
    """The policing of the packets that a VM sends. Only its own host shows that."""
    port = leg.port
    for row in question.interfaces:
        rates = {"kbit/s": row.ingress_policing_rate, "kpackets/s": row.ingress_policing_kpkts_rate}
        limit = " and ".join(f"{rate} {unit}" for unit, rate in rates.items() if rate)
        if limit and InterfaceIds.iface_id(row.external_ids) == port.name:
            title = f"the ingress policing of {called(port)} with the rate limit {limit}"
            stop = at_start(question, leg)
            yield RateLimit(title, row.ingress_policing_rate, row.ingress_policing_burst, 0, "", None, stop, row.name)
