"""Reads the steps of a journey, for the modules that find reasons to doubt an answer."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TypeAlias

from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.reach.exchange import Journey
from pyovn.diagnostics.reach.space import Box
from pyovn.diagnostics.reach.values import OUTPORT, Bits
from pyovn.diagnostics.reach.walk import Step
from pyovn.diagnostics.trace.network import LogicalPort
from pyovn.packet import slot
from pyovn.schemas.sb_settings import PortOptions

Doubt: TypeAlias = tuple[str, list[Box]]
"""A sentence that says why the outcome of some packets is unknown, and those packets."""


def router_ports(network: ReadNetwork, journey: Journey, at: int) -> Iterator[tuple[Step, LogicalPort]]:
    """The steps in routers, each with the port in the field `at`."""
    return ((step, port) for step in journey.steps if step.datapath.is_router and (port := network.port_at(step.fields[at])))


def is_gateway_port(port: LogicalPort) -> bool:
    return PortOptions.chassis_redirect_port in port.options


def localnet_exits(network: ReadNetwork, journey: Journey) -> Iterator[tuple[Step, Bits]]:
    """The steps that send packets to a localnet port, each with the packets' destination address."""
    for step in journey.steps:
        if network.localnet_at(step.fields[OUTPORT]):
            yield step, step.fields[slot.IPV6_DST if journey.sent.ipv6 else slot.NW_DST]
