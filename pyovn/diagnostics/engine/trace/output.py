"""Simulates where packets go: between pipelines, to all ports of a multicast group, to a peer datapath, out
of a port.
"""

from __future__ import annotations

from pyovn.diagnostics.engine.trace.engine import (
    FLAGS,
    INPORT,
    OUTPORT,
    Step,
    enter,
    pipeline_title,
    run,
    simulates,
    walk,
)
from pyovn.diagnostics.engine.trace.tree import Kind, Node
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.logical.actions import balance, flow
from pyovn.logical.tables import Pipeline
from pyovn.packet import slot
from pyovn.packet.flow import PacketFields

LOOPBACK = 1
"""The flag that allows a packet to leave by its input port."""
OMITTED = "/* omitting output because inport == outport && !flags.loopback */"
NOWHERE = "*** output to null logical port"
NO_TARGET = "/* omitting output because no taget port found. */"
PAIRED = ("patch", "l3gateway")
"""The types of ports that lead to another datapath."""


def _clear_registers(packet: PacketFields) -> None:
    """Clear the registers, as at the start of a pipeline."""
    packet[slot.REG0 : slot.REG0 + 10] = [0] * 10


@simulates(flow.Next)
def to_table(step: Step, action: flow.Next) -> None:
    """`next;`, in this or the other pipeline."""
    if action.pipeline is step.pipeline:
        walk(step, action.table)
        return
    node = step.add_node(Kind.PIPELINE, pipeline_title(step, step.datapath, action.pipeline))
    inner = Step(step.trace, step.datapath, action.pipeline, action.table, step.flow, node, step.stack, step.depth + 1)
    walk(inner, action.table)


def _to_egress(step: Step, key: int, *, indented: bool = False) -> None:
    """Run the egress pipeline for one port on a copy of the packet."""
    packet = list(step.flow)
    packet[OUTPORT] = key
    _clear_registers(packet)
    inner = step.branch(step.node)
    inner.flow = packet
    node = step.add_node(Kind.PIPELINE, pipeline_title(inner, step.datapath, Pipeline.EGRESS))
    if key == packet[INPORT] and not packet[FLAGS] & LOOPBACK:
        node.add(Kind.OUTPUT, OMITTED)
    else:
        node.indented = indented
        enter(inner, node, step.datapath, Pipeline.EGRESS, packet)


def _to_group(step: Step, name: str, members: tuple[str, ...]) -> None:
    """Run the egress pipeline for each port of a multicast group."""
    title = f'multicast(dp="{step.trace.names.datapath(step.datapath)}", mcgroup="{name}")'
    inner = step.branch(step.add_node(Kind.PIPELINE, title))
    ports = step.trace.network.ports(step.datapath)
    for port in sorted((port for port in ports.values() if port.uuid in members), key=lambda port: port.name):
        _to_egress(inner, port.key, indented=True)


def _from_ingress(step: Step) -> None:
    key = step.flow[OUTPORT]
    if not key:
        step.add_node(Kind.REMARK, NOWHERE)
        return
    group = step.trace.network.multicast_groups(step.datapath).get(key)
    port = step.port(OUTPORT)
    if group is not None:
        _to_group(step, *group)
    elif port is None:
        step.add_node(Kind.REMARK, f"*** unknown port or multicast group {key}")
    elif port.kind == "chassisredirect":
        _to_redirected(step, port)
    elif key == step.flow[INPORT] and not step.flow[FLAGS] & LOOPBACK:
        step.add_node(Kind.OUTPUT, OMITTED)
    else:
        _to_egress(step, key)


def _to_redirected(step: Step, port: LogicalPort) -> None:
    """Run the egress pipeline of a distributed gateway port, as on its gateway chassis."""
    real = step.trace.network.port(port.options.get("distributed-port", ""))
    if real is None or real.datapath != port.datapath:
        step.add_node(
            Kind.REMARK, f'*** output to type "{port.kind}" port "{port.name}" with no or invalid distributed port'
        )
        return
    step.add_node(
        Kind.OUTPUT, f'/* Replacing type "{port.kind}" outport "{port.name}" with distributed port "{real.name}". */'
    )
    _to_egress(step, real.key)


def _from_egress(step: Step) -> None:
    """Output a packet from the egress pipeline: out of the logical network, or into the port's peer datapath."""
    port = step.port(OUTPORT)
    if port is None:
        step.add_node(
            Kind.REMARK, f"*** unknown port or multicast group {step.flow[OUTPORT]}" if step.flow[OUTPORT] else NOWHERE
        )
        return
    peer = step.trace.network.port(port.options.get("peer", "")) if port.kind in PAIRED else None
    brief = "" if peer else f'output("{port.name}")'
    step.add_node(Kind.OUTPUT, f'/* output to "{port.name}", type "{port.kind}" */', brief)
    if peer is None:
        step.trace.departures.append((port, list(step.flow)))
    else:
        to_ingress(step, step.node, peer, step.flow)


def to_ingress(step: Step, node: Node, port: LogicalPort, arriving: PacketFields) -> None:
    """Run the ingress pipeline behind a port, with cleared registers."""
    packet = list(arriving)
    packet[slot.REG0 : slot.REG0 + 16] = [0] * 16
    packet[INPORT] = port.key
    datapath = step.trace.network.datapaths[port.datapath]
    inner = Step(step.trace, datapath, Pipeline.INGRESS, 0, packet, node, [], step.depth + 1)
    enter(
        inner,
        inner.add_node(Kind.PIPELINE, pipeline_title(inner, datapath, Pipeline.INGRESS)),
        datapath,
        Pipeline.INGRESS,
        packet,
    )


@simulates(flow.Output)
def output(step: Step, action: flow.Output) -> None:
    """`output;`: send the packet to its `outport`."""
    if step.pipeline is Pipeline.INGRESS:
        _from_ingress(step)
    else:
        _from_egress(step)


@simulates(flow.Clone)
def clone(step: Step, action: flow.Clone) -> None:
    """`clone { … };`: apply the nested actions to a copy."""
    run(step.branch(step.add_node(Kind.TRANSFORMATION, "clone")), action.actions)


@simulates(flow.Mirror)
def mirror(step: Step, action: flow.Mirror) -> None:
    """`mirror("PORT");`: run the egress pipeline of that port on a copy, which has no input port."""
    key = step.port_key(action.port)
    if key is None:
        step.add_node(Kind.REMARK, NO_TARGET)
        return
    packet = list(step.flow)
    packet[INPORT] = 0
    packet[OUTPORT] = key
    enter(step, step.add_node(Kind.TRANSFORMATION, "clone"), step.datapath, Pipeline.EGRESS, packet)


@simulates(flow.Resubmission)
def resubmit(step: Step, action: flow.Resubmission) -> None:
    """`flood_remote;`, whose copies go to other availability zones.

    The other actions of this class have no visible effect.
    """
    if action.keyword == "flood_remote":
        step.add_node(Kind.OUTPUT, "/* Flood to all remote chassis */")


@simulates(balance.FwdGroup)
def forward_to_group(step: Step, action: balance.FwdGroup) -> None:
    """`fwd_group(…);`: output to one of its ports."""
    keys = [key for key in map(step.port_key, action.ports) if key is not None]
    if not keys:
        step.add_node(Kind.REMARK, NO_TARGET)
        return
    _to_egress(step, keys[step.trace.assumptions.choose(len(keys))])
