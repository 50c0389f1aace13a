"""Traces one packet and its reply table by table.

It uses `pyovn.diagnostics.engine.reach` with a set that contains only this packet.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import cast

from pyovn.core.value import Value
from pyovn.diagnostics.engine.reach.exchange import (
    Journey,
    Sending,
    Stray,
    acknowledgment,
    replies,
    requests,
    understood,
)
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.space import Box
from pyovn.diagnostics.engine.reach.used_facts import used_facts
from pyovn.diagnostics.engine.reach.values import HOST, INPORT, OUTPORT, Bits, number_at, number_in, read
from pyovn.diagnostics.engine.reach.walk import MAX_HOPS, Step, WalkContext, is_forwarding
from pyovn.diagnostics.model.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.model.network.addresses import text_of
from pyovn.diagnostics.model.network.stages import REFUSING, stage_named
from pyovn.diagnostics.model.network.view import NO_HOST, ReadNetwork
from pyovn.diagnostics.model.outside.facts import Fact
from pyovn.logical.symbols import SYMBOLS
from pyovn.northd.pipeline import Stage
from pyovn.packet.flow import PacketFields
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import FlowIds

MAX_CHOICES = 16
"""The maximum number of backends or routes that are traced."""
_NEXT_HOP = {False: SYMBOLS["reg0"].subfield(), True: SYMBOLS["xxreg0"].subfield()}


class TraceStep(Value, frozen=True):
    """One table of a trace: the packet before the actions, and the flow that it matched.

    The flow's texts are empty if none matched.
    """

    datapath: Datapath
    packet: PacketFields
    uuid: str = ""
    priority: int = 0
    match: str = ""
    actions: str = ""
    stage_name: str = ""
    hint: str = ""
    """The first eight digits of the uuid of the flow's northbound row."""
    description: str = ""
    """The flow's `flow_desc`, which says why it drops."""
    number: int = -1

    @property
    def stage(self) -> Stage | None:
        """The flow's stage; None if this release does not know the stage's name."""
        return stage_named(self.stage_name)

    @property
    def is_ingress(self) -> bool:
        return self.stage is not None and self.stage.pipeline == "ingress"

    def next_hop(self, *, ipv6: bool) -> int:
        """The address that a router resolves, after its routing stage."""
        return number_at(read(list(self.packet), _NEXT_HOP[ipv6]), 0)

    @property
    def host(self) -> int:
        """The chassis that the packet is on, or 0 if that is not determined."""
        return self.packet[HOST] if self.packet[HOST] > NO_HOST else 0


class Leg(Value, frozen=True):
    """The trace of one packet between two endpoints."""

    port: LogicalPort
    """The logical port that sent the packet."""
    source: str
    destination: str
    next_hop: str = ""
    """The receiver's or a router's address in the sender's subnet. Empty if there is no router."""
    resolved: bool = False
    """Whether the next hop answered. If not, the remaining fields describe the ARP request."""
    tables: tuple[TraceStep, ...] = ()
    """The tables that the packet visited. If it was copied, this is the path of the copy that got furthest."""
    departed: LogicalPort | None = None
    """The port by which the packet left the network."""
    arrived: bool = False
    """Whether `departed` is the receiver's port."""
    seen_source: str = ""
    seen_destination: str = ""
    """The packet's addresses at the end of its path."""
    is_understood: bool = False
    """Whether the reply comes from the address and port to which the request was sent."""
    is_looping: bool = False
    facts: tuple[Fact, ...] = ()
    """The facts about the outside on which the arrival rests."""
    journey: Journey | None = None
    stray: Stray | None = None
    """The packet, if it has left by a port other than its receiver's."""

    context: WalkContext | None = None
    is_answered_by_router: bool = False
    """Whether a router has turned the packet into its reply to a ping, whose path then follows that of the request."""

    @property
    def is_refused(self) -> bool:
        """Whether an ACL or port security has dropped the packet itself, and not its ARP request."""
        return self.resolved and not self.departed and self.tables[-1].stage in REFUSING


def packet_traces(context: WalkContext, packet: Box) -> Iterator[tuple[Leg, Leg | None, Leg | None]]:
    """Trace a connection once for each load balancer backend or ECMP route.

    Each result has the request, its reply, and the third packet of the TCP handshake if that can be treated differently
    from the first.
    """
    network = context.network
    request = _best_attempt(requests(context, [packet]))
    for final_request in _final_copies(request):
        there = _leg(network, request, final_request, request.packets)
        if not there.arrived or final_request.is_echo_reply:
            yield there, None, None
            continue

        reply = _best_attempt(replies(context, final_request))
        for final_reply in _final_copies(reply):
            back = _leg(network, reply, final_reply, request.packets)
            later = None
            if back.arrived and back.is_understood:
                later = _trace_acknowledgment(context, request, final_reply)
            yield there, back, later


def _trace_acknowledgment(context: WalkContext, request: Sending, reply: PacketSet) -> Leg | None:
    ack = acknowledgment(context, request, reply)
    if ack is None:
        return None
    copies = ack.arrivals or _final_copies(ack)
    return _leg(context.network, ack, copies[0], request.packets)


def _best_attempt(sendings: Iterator[Sending]) -> Sending:
    """Choose among the attempts through each router.

    Prefer one in which the packet arrives, then one in which it gets to its receiver's switch, and then the first.
    """
    return max(sendings, key=lambda sending: (bool(sending.arrivals), _is_lost_near_receiver(sending)))


def _is_lost_near_receiver(sending: Sending) -> bool:
    if sending.walk is None or not sending.is_resolved:
        return False
    switches = {member.port.datapath for member in sending.walk.context.receiver.members.values() if member.port}
    return any(last.datapath.uuid in switches for last in sending.walk.lost)


def _final_copies(sending: Sending) -> list[PacketSet]:
    """For each backend or route, the copy of the packet that arrived by the shortest path, or else got furthest."""
    others = [*sending.walk.lost, *sending.departures()] if sending.walk else []
    worst_first = sorted(others, key=_path_length) + sorted(sending.arrivals, key=_path_length, reverse=True)
    best = {copy.choices: copy for copy in worst_first}

    # Leave out a copy that ended before a choice which another copy went on to make.
    incomplete = {choices[:length] for choices in best for length in range(len(choices))}
    complete = sorted(best.keys() - incomplete)
    if not complete:
        return [sending.packets]
    return [best[choices] for choices in complete[:MAX_CHOICES]]


def _path_length(packets: PacketSet) -> int:
    return len(_steps(packets))


def _steps(packets: PacketSet) -> list[tuple[Datapath, sb.LogicalFlow, list[Bits]]]:
    """The packets' trail as a list, with the first table first."""
    steps = []
    trail = packets.trail
    while trail is not None:
        trail, datapath, flow, fields = trail
        steps.append((datapath, flow, fields))
    steps.reverse()
    return steps


def _leg(network: ReadNetwork, sending: Sending, last: PacketSet, request: PacketSet) -> Leg:
    """The trace of the copy of a packet that ends as `last`. `request` is the first packet of its connection."""
    sent = sending.packets
    walk = sending.walk

    def text(address: Bits) -> str:
        return text_of(number_at(address, 0), ipv6=sent.ipv6)

    port = network.port_at(number_at(sent.fields[INPORT], 0))
    assert port is not None
    if sending.next_hop is None or walk is None:
        return Leg(port, text(sent.source), text(sent.destination))

    arrived = last in sending.arrivals
    departed = None
    if arrived or last in walk.delivered:
        departed = network.port_at(number_at(last.fields[OUTPORT], 0))
    matching_replies, _ = understood(request, last)
    return Leg(
        port=port,
        source=text(sent.source),
        destination=text(sent.destination),
        next_hop=text(sending.next_hop),
        resolved=sending.is_resolved,
        tables=tables_passed(network, last),
        departed=departed,
        arrived=arrived,
        seen_source=text(last.source),
        seen_destination=text(last.destination),
        is_understood=bool(matching_replies),
        is_looping=last.hops > MAX_HOPS,
        facts=tuple(fact for fact, _ in used_facts(sending, last)),
        journey=_journey(sending, last, is_request=sent is request),
        stray=Stray(walk.context, sent, last) if departed and not arrived else None,
        context=walk.context,
        is_answered_by_router=last.is_echo_reply,
    )


def _journey(sending: Sending, last: PacketSet, *, is_request: bool) -> Journey:
    """The journey of the one copy of a packet that ends as `last`."""
    steps = [Step(datapath, fields, last.boxes, flow.uuid, flow.actions) for datapath, flow, fields in _steps(last)]
    forwarded = [step for step in steps[:-1] if is_forwarding(step.actions)]
    ties = sending.walk.ties if sending.walk else []
    return Journey(sending.packets, sending.next_hop, forwarded + steps[-1:], is_request, ties)


def tables_passed(network: ReadNetwork, last: PacketSet, packet: Sequence[int] = ()) -> tuple[TraceStep, ...]:
    """The logical tables that a packet visited, with each flow's stage and hint.

    If `last` is a set of spoofed packets, `packet` selects one of them, by its value in each dimension.
    """
    steps = _steps(last)
    uuids = {flow.uuid for _, flow, _ in steps if flow.uuid}
    conditions = [["_uuid", "==", ["uuid", uuid]] for uuid in uuids]
    results = network.southbound.fetch(sb.LogicalFlow, conditions, ("_uuid", "external_ids", "flow_desc"))
    rows = {row.uuid: row for result in results for row in result}

    tables = []
    for datapath, flow, fields in steps:
        row = rows.get(flow.uuid) or sb.LogicalFlow()
        values = [number_in(value, packet) for value in fields] if packet else cast("PacketFields", fields)
        stage = FlowIds.stage_name(row.external_ids)
        if not flow.match:
            tables.append(TraceStep(datapath, values, stage_name=stage))
            continue
        step = TraceStep(
            datapath,
            values,
            uuid=flow.uuid,
            priority=flow.priority,
            match=flow.match,
            actions=flow.actions,
            stage_name=stage,
            hint=FlowIds.stage_hint(row.external_ids),
            description=row.flow_desc or "",
            number=flow.table_id,
        )
        tables.append(step)
    return tuple(tables)
