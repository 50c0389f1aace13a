"""Traces one packet and its reply table by table.

It uses `pyovn.diagnostics.reach` with a set that contains only this packet.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import cast

from pyovn.core.value import Value
from pyovn.diagnostics.database.ports import Datapath, LogicalPort
from pyovn.diagnostics.network.addresses import text_of
from pyovn.diagnostics.network.stages import REFUSING, stage_named
from pyovn.diagnostics.network.view import NO_HOST, ReadNetwork
from pyovn.diagnostics.outside.facts import Fact
from pyovn.diagnostics.reach.exchange import Journey, Sending, Stray, acknowledgment, replies, requests, understood
from pyovn.diagnostics.reach.packets import PacketSet
from pyovn.diagnostics.reach.space import Box
from pyovn.diagnostics.reach.used_facts import used_facts
from pyovn.diagnostics.reach.values import HOST, INPORT, OUTPORT, Bits, number_at, number_in, read
from pyovn.diagnostics.reach.walk import MAX_HOPS, Step, WalkContext, is_forwarding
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
    """For each load balancer backend or ECMP route, trace the request, its reply, and the third packet of the TCP
    handshake if that can be treated differently from the first.
    """
    sending = _best(requests(context, [packet]))
    for last in _ends(sending):
        there = _leg(context.network, sending, last, sending.packets)
        if not there.arrived or last.is_echo_reply:
            yield there, None, None
            continue
        back = _best(replies(context, last))
        for reply in _ends(back):
            returned = _leg(context.network, back, reply, sending.packets)
            later = acknowledgment(context, sending, reply) if returned.arrived and returned.is_understood else None
            yield (
                there,
                returned,
                _leg(context.network, later, (later.arrivals or _ends(later))[0], sending.packets) if later else None,
            )


def _best(sendings: Iterator[Sending]) -> Sending:
    """Of the attempts through each router, the one in which the packet arrives, or else gets to its receiver's switch,
    or else the first.
    """
    return max(sendings, key=lambda each: (bool(each.arrivals), _is_lost_near_receiver(each)))


def _is_lost_near_receiver(sending: Sending) -> bool:
    if sending.walk is None or not sending.is_resolved:
        return False
    switches = {each.port.datapath for each in sending.walk.context.receiver.members.values() if each.port}
    return any(last.datapath.uuid in switches for last in sending.walk.lost)


def _ends(sending: Sending) -> list[PacketSet]:
    """For each backend or route, the copy of the packet that arrived by the shortest path, or else got furthest."""
    others = [*sending.walk.lost, *sending.departures()] if sending.walk else []
    arrivals = sorted(sending.arrivals, key=lambda each: -len(_steps(each)))
    found = {each.choices: each for each in (*sorted(others, key=lambda each: len(_steps(each))), *arrivals)}
    begun = {choices[:length] for choices in found for length in range(len(choices))}
    return [found[choices] for choices in sorted(found.keys() - begun)[:MAX_CHOICES]] or [sending.packets]


def _steps(packets: PacketSet) -> list[tuple[Datapath, sb.LogicalFlow, list[Bits]]]:
    found = []
    trail = packets.trail
    while trail is not None:
        found.append(trail[1:])
        trail = trail[0]
    return found[::-1]


def _leg(network: ReadNetwork, sending: Sending, last: PacketSet, request: PacketSet) -> Leg:
    sent = sending.packets

    def text(address: Bits) -> str:
        return text_of(number_at(address, 0), ipv6=sent.ipv6)

    port = network.port_at(number_at(sent.fields[INPORT], 0))
    assert port is not None
    if sending.next_hop is None or sending.walk is None:
        return Leg(port, text(sent.source), text(sent.destination))
    arrived = last in sending.arrivals
    departed = (
        network.port_at(number_at(last.fields[OUTPORT], 0)) if arrived or last in sending.walk.delivered else None
    )
    return Leg(
        port,
        text(sent.source),
        text(sent.destination),
        text(sending.next_hop),
        sending.is_resolved,
        tables_passed(network, last),
        departed,
        arrived,
        text(last.source),
        text(last.destination),
        bool(understood(request, last)[0]),
        last.hops > MAX_HOPS,
        tuple(fact for fact, _ in used_facts(sending, last)),
        _journey(sending, last, is_request=sent is request),
        Stray(sending.walk.context, sent, last) if departed and not arrived else None,
        sending.walk.context,
        last.is_echo_reply,
    )


def _journey(sending: Sending, last: PacketSet, *, is_request: bool) -> Journey:
    """The journey of the one copy of a packet that ends as `last`."""
    steps = [Step(datapath, fields, last.boxes, flow.uuid, flow.actions) for datapath, flow, fields in _steps(last)]
    forwarded = [step for step in steps[:-1] if is_forwarding(step.actions)]
    return Journey(
        sending.packets, sending.next_hop, forwarded + steps[-1:], is_request, sending.walk.ties if sending.walk else []
    )


def tables_passed(network: ReadNetwork, last: PacketSet, packet: Sequence[int] = ()) -> tuple[TraceStep, ...]:
    """The logical tables that a packet visited, with each flow's stage and hint.

    If `last` is a set of spoofed packets, `packet` selects one of them, by its value in each dimension.
    """
    steps = _steps(last)
    conditions = [["_uuid", "==", ["uuid", uuid]] for uuid in {flow.uuid for _, flow, _ in steps if flow.uuid}]
    fetched = network.southbound.fetch(sb.LogicalFlow, conditions, ("_uuid", "external_ids", "flow_desc"))
    notes = {row.uuid: row for rows in fetched for row in rows}
    tables = []
    for datapath, flow, fields in steps:
        row = notes.get(flow.uuid) or sb.LogicalFlow()
        seen = [number_in(value, packet) for value in fields] if packet else cast("PacketFields", fields)
        stage = FlowIds.stage_name(row.external_ids)
        hint = FlowIds.stage_hint(row.external_ids)
        if flow.match:
            columns = flow.uuid, flow.priority, flow.match, flow.actions
            tables.append(TraceStep(datapath, seen, *columns, stage, hint, row.flow_desc or "", flow.table_id))
        else:
            tables.append(TraceStep(datapath, seen, stage_name=stage))
    return tuple(tables)
