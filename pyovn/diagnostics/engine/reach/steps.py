"""Reads the steps of a journey, for the modules that find reasons to doubt an answer."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from pyovn.diagnostics.engine.reach.exchange import Journey
from pyovn.diagnostics.engine.reach.space import Box
from pyovn.diagnostics.engine.reach.values import INPORT, OUTPORT, equal
from pyovn.diagnostics.engine.reach.walk import Step
from pyovn.diagnostics.model.database.fetch import present
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.schemas.sb_settings import PortOptions


def router_ports(network: ReadNetwork, journey: Journey, at: int) -> Iterator[tuple[Step, LogicalPort]]:
    """The steps in routers, each with the port in the field `at`."""
    return (
        (step, port) for step in journey.steps if step.datapath.is_router and (port := network.port_at(step.fields[at]))
    )


def is_gateway_port(port: LogicalPort) -> bool:
    return PortOptions.chassis_redirect_port in port.options


def marked_ports(
    network: ReadNetwork, journey: Journey, mark: Callable[[ReadNetwork, LogicalPort], str | None]
) -> Iterator[tuple[LogicalPort, str, list[Box]]]:
    """The ports on a journey for which `mark` returns a text, each with that text and with the packets that pass the
    port.
    """
    for step in journey.steps:
        for number in (step.fields[INPORT], step.fields[OUTPORT]):
            for port, text in _marked(network, step.datapath.uuid, number if isinstance(number, int) else None, mark):
                yield port, text, equal(number, network.port_number(port.name), step.boxes)[0]


@remembered
def _marked(
    network: ReadNetwork, datapath: str, number: int | None, mark: Callable[[ReadNetwork, LogicalPort], str | None]
) -> list[tuple[LogicalPort, str]]:
    ports = network.ports(datapath) if number is None else present(network.port_at(number))
    return [(port, text) for port in ports if (text := mark(network, port))]
