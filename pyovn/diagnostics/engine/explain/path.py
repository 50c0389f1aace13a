"""Summarizes a trace as a path of VMs, switches, routers and hosts."""

from __future__ import annotations

from itertools import groupby

from pyovn.catalogue.hosts import title_of
from pyovn.diagnostics.engine.explain.packet_trace import Leg, TraceStep
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.explain.result import Hop
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.view import MACHINES
from pyovn.diagnostics.model.network.words import called
from pyovn.schemas.sb_settings import PortOptions


def hops(question: Question, leg: Leg | None) -> tuple[Hop, ...]:
    """The hops of a packet's path. A loop is listed once."""
    if leg is None:
        return ()
    tables = leg.tables if leg.resolved else ()
    found = [_end(question, leg.port, question.network.host_of(leg.port))]
    found += [_place(question, list(passed)) for _, passed in groupby(tables, lambda table: table.datapath.uuid)]
    if leg.arrived and leg.departed:
        found.append(_end(question, leg.departed, tables[-1].host))
    return tuple(dict.fromkeys(found) if leg.is_looping else found)


def _place(question: Question, passed: list[TraceStep]) -> Hop:
    first = passed[0]
    last = passed[-1]
    ports = (question.network.port_at(number) for number in (first.packet[INPORT], last.packet[OUTPORT]))
    kind = "router" if first.datapath.is_router else "switch"
    inport, outport = (port.name if port else "" for port in ports)
    return Hop(kind, called(first.datapath), host_name(question, last.host), inport, outport, first.datapath.northbound)


def _end(question: Question, port: LogicalPort, host: int) -> Hop:
    """The hop for a VM, or for the physical network behind a port."""
    if port.kind in MACHINES:
        return Hop("port", called(port), host_name(question, host))
    return Hop("outside", PortOptions.network_name(port.options) or port.name, host_name(question, host))


def host_name(question: Question, host: int) -> str:
    """The hostname of a chassis, or else its name."""
    row = question.network.chassis(host)
    return title_of(row) if row else ""
