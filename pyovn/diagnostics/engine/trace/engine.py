"""Traces one packet through the tables of logical flows, with every branch."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any

from pyovn.core.value import Value
from pyovn.diagnostics.engine.trace.names import Names
from pyovn.diagnostics.engine.trace.network import LogicalFlow, Network
from pyovn.diagnostics.engine.trace.tree import Kind, Node
from pyovn.diagnostics.model.database.ports import Datapath, LogicalPort
from pyovn.logical.actions.dhcp import DHCPV4_ENCODERS, DHCPV6_ENCODERS
from pyovn.logical.actions.environment import Action
from pyovn.logical.actions.learned import Endpoint
from pyovn.logical.actions.options import DHCPV4_OPTIONS, DHCPV6_OPTIONS, Option
from pyovn.logical.actions.read import Parsed, parse_actions
from pyovn.logical.actions.reader import ActionContext
from pyovn.logical.annotate import annotate
from pyovn.logical.compile import parse_match
from pyovn.logical.evaluate import evaluate
from pyovn.logical.expression import Expression, conjoin
from pyovn.logical.lexer import LogicalError
from pyovn.logical.parser import Scope
from pyovn.logical.tables import Pipeline
from pyovn.packet import slot
from pyovn.packet.flow import PacketFields
from pyovn.schemas import sb

INPORT = slot.REG0 + 14
OUTPORT = slot.REG0 + 15
FLAGS = slot.REG0 + 10
MAX_DEPTH = 4096 // 16
"""The maximum depth of nested table lookups, after which the trace reports a loop."""


class Assumptions(Value, frozen=True):
    """The user's assumptions about state that no database has."""

    ct_states: tuple[int, ...] = ()
    """The connection states that successive passes through conntrack report."""
    lb_destination: Endpoint | None = None
    """The backend that load balancers choose. If it has no port, the packet keeps its destination port."""
    select_id: int | None = None
    choose: Callable[[int], int] = lambda count: 0
    """Given `count`, chooses an index below it, for example among the backends of a load balancer."""


@dataclass(slots=True)
class Trace:
    """The state that all branches of a trace share."""

    network: Network
    names: Names
    assumptions: Assumptions
    warn: Callable[[str], None]
    rules: Callable[[str], list[str]] | None = None
    """For --ovs: maps a logical flow's UUID to its OpenFlow flows. It raises `LookupError` if they are not
    available.
    """
    rows: Callable[[str, str], Iterable[str]] | None = None
    """For --rows: maps the UUIDs of a logical flow and its datapath to lines that describe the northbound rows behind
    the flow.
    """
    ct_used: int = 0
    """How many of the assumed connection states have been used."""
    lb_used: bool = False
    """Whether a load balancer has already chosen the backend in `Assumptions.lb_destination`. Later load balancers
    choose freely.
    """
    matches: dict[tuple[str, str], Expression | None] = field(default_factory=dict)
    departures: list[tuple[LogicalPort, PacketFields]] = field(default_factory=list)
    """The ports by which packets left the network, each with its packet."""
    held: list[PacketFields] = field(default_factory=list)
    """Packets that ovn-controller buffers until the next hop's MAC address is resolved."""

    def next_ct_state(self) -> tuple[int, bool]:
        """The connection state of the next pass through conntrack, and whether it is the default."""
        if self.ct_used < len(self.assumptions.ct_states):
            self.ct_used += 1
            return self.assumptions.ct_states[self.ct_used - 1], False
        return CT_DEFAULT, True


CT_DEFAULT = 0x22
"""The `ct_state` that is assumed by default: established and tracked."""


@dataclass(slots=True)
class Step:
    """A packet at one position in a pipeline. New lines of the trace are added below `node`."""

    trace: Trace
    datapath: Datapath
    pipeline: Pipeline
    table: int
    flow: PacketFields
    node: Node
    stack: list[int] = field(default_factory=list)
    depth: int = 0

    def branch(self, node: Node) -> Step:
        """A `Step` at the same position in the pipeline, with a copy of the packet, whose lines are added
        below `node`.
        """
        return Step(self.trace, self.datapath, self.pipeline, self.table, list(self.flow), node, self.stack, self.depth)

    def add_node(self, kind: Kind, text: str, brief: str = "") -> Node:
        """Add a line to the trace, with generated names replaced by friendly names."""
        names = self.trace.names
        return self.node.add(kind, names.friendly(text), names.friendly(brief))

    def next(self) -> None:
        """Continue in the next table."""
        walk(self, self.table + 1)

    def port(self, at: int) -> LogicalPort | None:
        """The port whose key is in the packet field with index `at`: `INPORT` or `OUTPORT`."""
        return self.trace.network.ports(self.datapath).get(self.flow[at])

    def port_name(self, at: int) -> str:
        """The name of the port or multicast group whose key is in the packet field with index `at`; empty if the key is
        0.
        """
        key = self.flow[at]
        port = self.port(at)
        if port is not None:
            return port.name
        group = self.trace.network.multicast_groups(self.datapath).get(key)
        if group:
            return group[0]
        return f"(key {key})" if key else ""

    def scope(self) -> Scope:
        """The address sets and port groups that matches on this datapath can name."""
        return Scope(self.trace.network.address_sets, self.trace.network.port_groups(self.datapath))

    def port_key(self, name: str) -> int | None:
        """The key of a port of this datapath."""
        return self.trace.network.port_key(self.datapath, name)


type Simulation = Callable[[Step, Any], None]
SIMULATIONS: dict[type, Simulation] = {}
"""The simulation function for each action class. Classes without an entry have no visible effect."""


def simulates[S: Simulation](*kinds: type) -> Callable[[S], S]:
    """Register the function that simulates these classes of actions."""

    def register(simulation: S) -> S:
        SIMULATIONS.update(dict.fromkeys(kinds, simulation))
        return simulation

    return register


def run(step: Step, actions: Sequence[Action]) -> None:
    """Add each action to the trace, and simulate it."""
    if not actions:
        step.add_node(Kind.ACTION, "drop;")
    for action in actions:
        step.add_node(Kind.ACTION, action.format())
        simulation = SIMULATIONS.get(type(action))
        if simulation is not None:
            simulation(step, action)


def _expression(step: Step, flow: LogicalFlow) -> Expression | None:
    """The flow's match with the prerequisites of its actions, parsed once per datapath; None if it is invalid."""
    key = (step.datapath.uuid, flow.uuid)
    if key not in step.trace.matches:
        scope = step.scope()
        expression: Expression | None = None
        try:
            parsed = _parse(step, flow)
            expression = parse_match(flow.match, scope)
            if parsed.needs is not None:
                expression = conjoin((expression, annotate(parsed.needs, scope)))
        except LogicalError as error:
            step.trace.warn(f"{flow.match}: parsing expression failed ({error})")
        step.trace.matches[key] = expression
    return step.trace.matches[key]


def _parse(step: Step, flow: LogicalFlow) -> Parsed:
    options = _dhcp_options(step.trace.network) if "put_dhcp" in flow.actions else (DHCPV4_OPTIONS, DHCPV6_OPTIONS)
    return parse_actions(
        flow.actions, ActionContext(step.pipeline, flow.table, step.scope(), *options).of_any_release()
    )


def _dhcp_options(network: Network) -> tuple[dict[str, Option], dict[str, Option]]:
    """The DHCPv4 and DHCPv6 options by name.

    As in `ovn-controller`, the database's rows add to the built-in list, or change it.
    """
    dhcpv4 = {
        row.name: Option(row.name, row.code, row.type)
        for row in network.rows.where(sb.DHCPOptions)
        if row.type in DHCPV4_ENCODERS
    }
    dhcpv6 = {
        row.name: Option(row.name, row.code, row.type)
        for row in network.rows.where(sb.DHCPv6Options)
        if row.type in DHCPV6_ENCODERS
    }
    return DHCPV4_OPTIONS | dhcpv4, DHCPV6_OPTIONS | dhcpv6


def _matching(step: Step, flows: Sequence[LogicalFlow]) -> LogicalFlow | None:
    """The first flow that matches; flows are sorted by descending priority."""
    for flow in flows:
        if flow.match == "1" and flow.actions == "next;":
            return flow
        expression = _expression(step, flow)
        if expression is not None and evaluate(expression, step.flow, step.port_key):
            return flow
    return None


def _title(flow: LogicalFlow) -> str:
    source = f" ({flow.source})" if flow.source else ""
    stage = f"{flow.stage}{source}: " if flow.stage else ""
    return f"{flow.table:2d}. {stage}{flow.match}, priority {flow.priority}, uuid {flow.uuid[:8]}"


def walk(step: Step, table: int) -> None:
    """Look the packet up in a table and run the flow's actions.

    Tables that only continue with `next;` are not shown.
    """
    while True:
        if step.depth > MAX_DEPTH:
            step.add_node(Kind.REMARK, "*** trace is too deep: the tables call each other without end")
            return
        flows = step.trace.network.flows(step.datapath, step.pipeline, table)
        flow = _matching(step, flows)
        if flow is None or not (flow.match == "1" and flow.actions == "next;"):
            break
        table += 1
    stage = flows[0].stage if flows else ""
    if flow:
        title = _title(flow)
    elif stage:
        title = f"{table:2d}. {stage}: no match (implicit drop)"
    else:
        title = f"{table:2d}. no match (implicit drop)"
    node = step.add_node(Kind.TABLE, title)
    if flow is None:
        return
    inner = Step(step.trace, step.datapath, step.pipeline, table, step.flow, node, step.stack, step.depth + 1)
    if step.trace.rows:
        for line in step.trace.rows(flow.uuid, step.datapath.uuid):
            node.add(Kind.ACTION, f"/* {line} */")
    _add_openflow_flows(inner, flow)
    run(inner, _parse(step, flow).actions)


def _add_openflow_flows(step: Step, flow: LogicalFlow) -> None:
    """Show the OpenFlow flows of a logical flow."""
    if step.trace.rules is None:
        return
    try:
        flows = step.trace.rules(flow.uuid)
    except LookupError as problem:
        step.add_node(Kind.REMARK, f"*** error obtaining flow stats ({problem})")
        return
    for rule in flows:
        step.node.add(Kind.ACTION, rule)
    if not flows:
        step.add_node(Kind.REMARK, "*** no OpenFlow flows")


def enter(step: Step, node: Node, datapath: Datapath, pipeline: Pipeline, flow: PacketFields) -> None:
    """Start a packet at the first table of a pipeline."""
    walk(Step(step.trace, datapath, pipeline, 0, flow, node, [], step.depth + 1), 0)


def pipeline_title(step: Step, datapath: Datapath, pipeline: Pipeline) -> str:
    """The heading of a pipeline in the trace, such as `ingress(dp="…", inport="…")`."""
    inport = step.port_name(INPORT)
    outport = step.port_name(OUTPORT)
    parts = [f'dp="{step.trace.names.datapath(datapath)}"'] + ([f'inport="{inport}"'] if inport else [])
    if pipeline is Pipeline.EGRESS:
        parts.append(f'outport="{outport}"')
    return f"{pipeline.word}({', '.join(parts)})"
