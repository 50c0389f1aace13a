"""Runs a trace request and formats its output."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from pyovn.core.value import Value
from pyovn.diagnostics.engine.trace import fields, lookups, output, packets, tracking
from pyovn.diagnostics.engine.trace.engine import INPORT, Assumptions, Step, Trace, enter, pipeline_title
from pyovn.diagnostics.engine.trace.names import Names
from pyovn.diagnostics.engine.trace.network import Network, UnknownName
from pyovn.diagnostics.engine.trace.tree import Kind, Node, format_trace
from pyovn.diagnostics.model.database.ports import Datapath
from pyovn.logical.expression import And, Compare, Expression, Or
from pyovn.logical.lexer import LogicalError
from pyovn.logical.microflow import parse_microflow
from pyovn.logical.parser import Scope, parse
from pyovn.logical.tables import Pipeline
from pyovn.openflow.text.match_text import format_flow
from pyovn.packet.flow import PacketFields

SIMULATED = (fields, lookups, output, packets, tracking)
"""Importing these modules registers the simulations of the actions."""


class Request(Value, frozen=True):
    """The packet to trace, its datapath, the assumptions and the output formats."""

    microflow: str
    datapath: str = ""
    """The name or UUID of the datapath. If it is empty, the datapath of the microflow's `inport` is used."""
    forms: tuple[str, ...] = ("detailed",)
    assumptions: Assumptions = Assumptions()
    friendly_names: bool = True
    rules: Callable[[str], list[str]] | None = None
    rows: Callable[[str, str], Iterable[str]] | None = None


def _inport(expression: Expression) -> str:
    """The `inport` that an expression requires; empty if it has none."""
    if isinstance(expression, Compare):
        return str(expression.value) if expression.symbol.name == "inport" else ""
    parts = expression.parts if isinstance(expression, And | Or) else ()
    return next((name for name in map(_inport, parts) if name), "")


def _find_datapath(network: Network, request: Request) -> Datapath:
    if request.datapath:
        return network.find_datapath(request.datapath)
    try:
        name = _inport(parse(request.microflow, Scope(network.address_sets, {})))
    except LogicalError as error:
        raise UnknownName(f"error parsing flow: {error}") from None
    if not name:
        raise UnknownName("error parsing flow: flow match expression does not match on inport")
    port = network.port(name)
    if port is None:
        raise UnknownName(f'unknown port "{name}"')
    return network.datapaths[port.datapath]


def _packet(network: Network, datapath: Datapath, request: Request, warn: Callable[[str], None]) -> PacketFields:
    """The packet that the microflow describes."""
    unknown: set[str] = set()

    def port_key(name: str) -> int | None:
        key = network.port_key(datapath, name)
        if key is None and name not in unknown and network.port(name) is None:
            unknown.add(name)
            warn(f"{name}: unknown logical port")
        return key

    scope = Scope(network.address_sets, network.port_groups(datapath))
    try:
        return parse_microflow(request.microflow, scope, port_key)
    except LogicalError as error:
        raise UnknownName(f"error parsing flow: {error}") from None


def answer(network: Network, request: Request, warn: Callable[[str], None]) -> str:
    """The whole output of a trace, or one line saying why it is not possible."""
    try:
        datapath = _find_datapath(network, request)
        packet = _packet(network, datapath, request, warn)
    except UnknownName as problem:
        return f"{problem}\n"
    if packet[INPORT] not in network.ports(datapath):
        return "microflow does not specify ingress port"
    header = f"# {format_flow(packet)}\n"
    root = Node(Kind.PIPELINE, "")
    trace = Trace(
        network, Names(network, request.friendly_names), request.assumptions, warn, request.rules, request.rows
    )
    _start(trace, datapath, packet, root)
    return header + format_trace(root.children, list(request.forms))


def _start(trace: Trace, datapath: Datapath, packet: PacketFields, root: Node) -> None:
    """Start the packet at its input port."""
    step = Step(trace, datapath, Pipeline.INGRESS, 0, packet, root)
    enter(
        step,
        step.add_node(Kind.PIPELINE, pipeline_title(step, datapath, Pipeline.INGRESS)),
        datapath,
        Pipeline.INGRESS,
        packet,
    )


class TraceResult(Value, frozen=True):
    """The outcome of a trace: the ports by which packets leave the network, with those packets, and the packets that
    `ovn-controller` buffers.
    """

    departures: list[tuple[str, PacketFields]]
    held: list[PacketFields]


def fate(network: Network, inport: str, packet: PacketFields, warn: Callable[[str], None]) -> TraceResult:
    """Trace a packet that is sent from `inport`, and return where it ends up.

    Raises `UnknownName` if the port does not exist.
    """
    port = network.port(inport)
    if port is None:
        raise UnknownName(f'unknown port "{inport}"')
    trace = Trace(network, Names(network, False), Assumptions(), warn)
    flow = list(packet)
    flow[INPORT] = port.key
    _start(trace, network.datapaths[port.datapath], flow, Node(Kind.PIPELINE, ""))
    return TraceResult([(left.name, there) for left, there in trace.departures], trace.held)
