"""A set of packets at one place of the network, and the end of its way."""

from __future__ import annotations

from typing import Any, TypeAlias

from pyovn.logical.tables import Pipeline
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV6
from pyovn.reach.connections import ANSWERS, CommittedFlow
from pyovn.reach.space import Box
from pyovn.reach.values import HOST, INPORT, Bits
from pyovn.trace.network import Datapath, Row

Trail: TypeAlias = "tuple[Trail, Datapath, Row, list[Bits]] | None"
"""The tables before, and the last one: its datapath, the flow that matched, and the fields before its actions. If none
matched, the flow is only the `_uuid` of any flow of the table."""


class PacketSet:
    """Packets that have the same fields, but for the bits that tell which of them it is."""

    __slots__ = (
        "assumed", "boxes", "choices", "connections", "datapath", "doubt", "fields", "gone", "hops", "pipeline", "stack", "table", "trail",
    )  # fmt: skip

    def __init__(self, datapath: Datapath, fields: list[Bits], boxes: list[Box]) -> None:
        self.datapath, self.pipeline, self.table = datapath, Pipeline.INGRESS, 0
        self.fields = fields
        self.boxes = boxes
        """Which of the packets that were sent these are."""
        self.hops = 0
        self.connections: tuple[CommittedFlow, ...] = ()
        """What connection tracking has learned on the way."""
        self.stack: tuple[Bits, ...] = ()
        self.choices: tuple[int, ...] = ()
        """Which backend or next hop they have got, wherever there were several."""
        self.assumed: tuple[tuple[Bits, str], ...] = ()
        """Addresses that somebody behind a port is assumed to have."""
        self.doubt = ""
        """What decides whether they take this way at all, if that is nothing in the databases."""
        self.trail: Trail = None
        self.gone = False
        """Whether copies have been sent on, so that the end of the actions is no drop."""

    def copy(self, boxes: list[Box] | None = None) -> PacketSet:
        """These packets or some of them, with fields that can be changed."""
        made = PacketSet(self.datapath, self.fields.copy(), self.boxes if boxes is None else boxes)
        made.pipeline, made.table, made.hops, made.connections = self.pipeline, self.table, self.hops, self.connections
        made.stack, made.choices, made.assumed, made.trail = self.stack, self.choices, self.assumed, self.trail
        made.doubt = self.doubt
        return made

    def onward(self) -> PacketSet:
        """A copy that goes on in the place of these packets."""
        self.gone = True
        return self.copy()

    def as_tracked(self) -> PacketSet:
        """The packets with the destination port that their connection had before a load balancer; themselves if that is no other."""
        first = self.fields[slot.CT_TP_DST]
        if not first or first == self.fields[slot.TP_DST]:
            return self
        made = self.copy()
        made.fields[slot.TP_DST] = first
        return made

    def state(self) -> tuple[Any, ...]:
        """What sets at the same place must have in common to be one."""
        return (*self.fields, self.connections, self.stack, self.choices, self.assumed, self.doubt, id(self.trail))

    @property
    def ipv6(self) -> bool:
        """Whether they are IPv6 packets."""
        return self.fields[slot.ETH_TYPE] == ETH_IPV6

    @property
    def is_echo_reply(self) -> bool:
        """Whether they are replies to pings, which routers make of pings for themselves."""
        protocol = self.fields[slot.NW_PROTO]
        return isinstance(protocol, int) and protocol in ANSWERS and self.fields[slot.TP_SRC] == ANSWERS[protocol][1]

    @property
    def source(self) -> Bits:
        """Their IP source address."""
        return self.fields[slot.IPV6_SRC if self.ipv6 else slot.NW_SRC]

    @property
    def destination(self) -> Bits:
        """Their IP destination address."""
        return self.fields[slot.IPV6_DST if self.ipv6 else slot.NW_DST]


def entering(datapath: Datapath, port: Bits, host: Bits, boxes: list[Box]) -> PacketSet:
    """Packets without headers that come in by a port."""
    fields: list[Bits] = [0] * (HOST + 1)
    fields[INPORT], fields[HOST] = port, host
    return PacketSet(datapath, fields, boxes)
