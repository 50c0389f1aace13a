"""A set of packets at one position in the logical pipeline."""

from __future__ import annotations

from typing import Any

from pyovn.diagnostics.engine.reach.connections import ANSWERS, CommittedConnection
from pyovn.diagnostics.engine.reach.space import Box
from pyovn.diagnostics.engine.reach.values import HOST, INPORT, Bits
from pyovn.diagnostics.model.database.ports import Datapath
from pyovn.diagnostics.model.outside.facts import Fact
from pyovn.logical.tables import Pipeline
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV6
from pyovn.schemas import sb

type Trail = tuple[Trail, Datapath, sb.LogicalFlow, list[Bits]] | None
"""A linked list of visited tables. Each node holds the previous node, the datapath, the matching flow, and the fields
before its actions. If no flow matched, the flow is a stub with only the `_uuid` of some flow of that table.
"""


class PacketSet:
    """Packets whose fields are equal as symbolic values."""

    __slots__ = (
        "assumed", "boxes", "choices", "connections", "datapath", "doubt", "facts", "fields", "gone", "hops",
        "is_routed_back", "pipeline", "stack", "table", "trail",
    )  # fmt: skip

    def __init__(self, datapath: Datapath, fields: list[Bits], boxes: list[Box]) -> None:
        self.datapath = datapath
        self.pipeline = Pipeline.INGRESS
        self.table = 0
        self.fields = fields
        self.boxes = boxes
        """The original packets that this set contains."""
        self.hops = 0
        self.connections: tuple[CommittedConnection, ...] = ()
        """The conntrack entries that were committed on the path."""
        self.stack: tuple[Bits, ...] = ()
        self.choices: tuple[int, ...] = ()
        """For each choice on the path among several load balancer backends or ECMP next hops, the index of the one
        taken.
        """
        self.assumed: tuple[tuple[Bits, str], ...] = ()
        """Addresses that are assumed to exist behind a port, each with the port's name."""
        self.facts: tuple[Fact, ...] = ()
        """The routes of physical routers that the packets have taken."""
        self.doubt = ""
        """If this path depends on something that the databases do not show, a sentence that describes it; otherwise
        empty.
        """
        self.is_routed_back = False
        """Whether an external router has sent these spoofed packets back in. That is then their `doubt`."""
        self.trail: Trail = None
        self.gone = False
        """Whether the actions have forwarded a copy of these packets. If so, reaching the end of the actions does not
        drop them.
        """

    def copy(self, boxes: list[Box] | None = None) -> PacketSet:
        """A copy of all or some of the packets, with its own fields."""
        duplicate = PacketSet(self.datapath, self.fields.copy(), self.boxes if boxes is None else boxes)
        duplicate.pipeline = self.pipeline
        duplicate.table = self.table
        duplicate.hops = self.hops
        duplicate.connections = self.connections
        duplicate.stack = self.stack
        duplicate.choices = self.choices
        duplicate.assumed = self.assumed
        duplicate.trail = self.trail
        duplicate.doubt = self.doubt
        duplicate.is_routed_back = self.is_routed_back
        duplicate.facts = self.facts
        return duplicate

    def onward(self) -> PacketSet:
        """A copy that is forwarded instead of these packets."""
        self.gone = True
        return self.copy()

    def as_tracked(self) -> PacketSet:
        """The packets with the destination port that they had before load balancing."""
        first = self.fields[slot.CT_TP_DST]
        if not first or first == self.fields[slot.TP_DST]:
            return self
        made = self.copy()
        made.fields[slot.TP_DST] = first
        return made

    def state(self) -> tuple[Any, ...]:
        """The key for merging: two sets at the same position can be merged if their keys are equal."""
        return (
            *self.fields,
            self.connections,
            self.stack,
            self.choices,
            self.assumed,
            self.facts,
            self.doubt,
            self.is_routed_back,
            id(self.trail),
        )

    @property
    def ipv6(self) -> bool:
        return self.fields[slot.ETH_TYPE] == ETH_IPV6

    @property
    def is_echo_reply(self) -> bool:
        """Whether these are echo replies, such as a router generates for a ping to its own address."""
        protocol = self.fields[slot.NW_PROTO]
        return isinstance(protocol, int) and protocol in ANSWERS and self.fields[slot.TP_SRC] == ANSWERS[protocol][1]

    @property
    def source(self) -> Bits:
        return self.fields[slot.IPV6_SRC if self.ipv6 else slot.NW_SRC]

    @property
    def destination(self) -> Bits:
        return self.fields[slot.IPV6_DST if self.ipv6 else slot.NW_DST]


def entering(datapath: Datapath, port: Bits, host: Bits, boxes: list[Box]) -> PacketSet:
    """Packets that enter by a port, with all header fields zero."""
    fields: list[Bits] = [0] * (HOST + 1)
    fields[INPORT] = port
    fields[HOST] = host
    return PacketSet(datapath, fields, boxes)
