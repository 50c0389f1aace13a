"""Computes which packets reach their targets and get replies, and whether a changed flow can affect that result."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import product

from pyovn.diagnostics.engine.reach.exchange import (
    Journey,
    Sending,
    Stray,
    acknowledgment,
    replies,
    requests,
    understood,
)
from pyovn.diagnostics.engine.reach.flows import TableId, tables_in
from pyovn.diagnostics.engine.reach.forging import Attack
from pyovn.diagnostics.engine.reach.matches import match_predicate
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.space import SENDER, TARGET, Box, holds, subtract, tidy
from pyovn.diagnostics.engine.reach.traffic import as_echo, as_traffic, is_ping
from pyovn.diagnostics.engine.reach.values import Bits, dimension_of, equal, number_at
from pyovn.diagnostics.engine.reach.walk import WalkContext
from pyovn.diagnostics.model.database.rows import RowChange
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.packet import slot


def _boxes_of(sets: Iterable[PacketSet]) -> Iterator[Box]:
    for packets in sets:
        yield from packets.boxes


class Passage:
    """The outcome of sending `traffic` from the senders to the targets of a `WalkContext`: which packets arrive, and
    which get a reply.

    Each result is a list of `Box`es, which may overlap.
    """

    def __init__(self, context: WalkContext, traffic: Sequence[Box]) -> None:
        self.context = context
        context.network.memory.note_walk()
        self.arrives: list[Box] = []
        self.answered: list[Box] = []
        """The packets that arrive and whose replies return."""
        self.at_risk: list[Box] = []
        """The packets that succeed through some load balancer backends or ECMP next hops, but fail through others."""
        self.strayed: list[Stray] = []
        """Requests and replies that leave the network by a port other than their receiver's."""
        self.arrivals: list[PacketSet] = []
        """The requests as they arrive."""
        self.sendings: list[Sending] = []
        """The requests and the replies."""
        self.journeys: list[Journey] = []

        self._hops: list[tuple[Bits, list[Box]]] = []
        pings = [as_echo(ipv6=context.sender.ipv6) for box in traffic if is_ping(box)]
        others = [box for box in traffic if not is_ping(box)]
        for boxes in (others, pings):
            if boxes:
                for sending in requests(context, boxes):
                    self._reply(sending)
        self.arrives = tidy(as_traffic(self.arrives))
        self.answered = tidy(as_traffic(self.answered))
        self.at_risk = tidy(as_traffic(self.at_risk))

    def _record(self, sending: Sending, *, is_request: bool) -> None:
        self.journeys.append(sending.journey(is_request=is_request))
        self._note_risk(sending)
        self.sendings.append(sending)
        self.strayed += sending.strays()

    def _reply(self, sending: Sending) -> None:
        """Record a request, and send the replies to those of its packets that have arrived."""
        self._record(sending, is_request=True)
        first_hop = sending.packets.fields[slot.ETH_DST]
        self._hops.append((first_hop, as_traffic(_boxes_of(sending.arrivals))))
        self.arrivals += sending.arrivals
        for arrival in sending.arrivals:
            answered: list[Box] = []
            if arrival.is_echo_reply:
                # A router has answered a ping itself.
                answered, _ = understood(sending.packets, arrival)
            else:
                for back in replies(self.context, arrival):
                    self._record(back, is_request=False)
                    for reply in back.arrivals:
                        answered += self._established(sending, reply)
            # Exclude packets whose source and destination are equal, because a VM ignores packets from its own address.
            from_own_address, _ = equal(arrival.source, arrival.destination, arrival.boxes)
            answered = subtract(answered, from_own_address)
            self.arrives += arrival.boxes
            self.answered += answered
            if arrival.choices:
                self.at_risk += subtract(arrival.boxes, answered)

    def _established(self, sending: Sending, reply: PacketSet) -> list[Box]:
        """The replies that match the request, and after which the TCP handshake completes."""
        boxes, _ = understood(sending.packets, reply)
        ack = acknowledgment(self.context, sending, reply.copy(boxes))
        if ack is None:
            return boxes
        lost = subtract(ack.packets.boxes, _boxes_of(ack.arrivals))
        return subtract(boxes, lost)

    def _note_risk(self, sending: Sending) -> None:
        """Record the packets that have chosen a backend or next hop through which they do not arrive."""
        if not sending.walk or not sending.arrivals:
            return
        for last in (*sending.walk.lost, *sending.walk.delivered):
            if last.choices != sending.packets.choices:
                count = len(last.choices)
                with_same_choices = (each for each in sending.arrivals if each.choices[:count] == last.choices)
                self.at_risk += subtract(last.boxes, _boxes_of(with_same_choices))

    def is_answered(self, packet: tuple[int, ...]) -> bool:
        """Whether a packet arrives and its reply returns."""
        return holds(self.answered, packet)

    def first_hop(self, packet: tuple[int, ...]) -> int | None:
        """The MAC address to which a packet has to be sent; None if it does not arrive."""
        for mac, boxes in self._hops:
            if holds(boxes, packet):
                dimension = SENDER if dimension_of(mac) == SENDER else TARGET
                return number_at(mac, packet[dimension])
        return None

    def meets(self, flows: dict[tuple[str, TableId], set[str]]) -> bool:
        """Whether changed flows can affect this result.

        `flows` maps each (datapath, table) to the matches of its changed flows; the answer is True if a packet that
        reached that table satisfies one of them.
        """
        network = self.context.network
        visits = self.context.visits or {}
        for place in flows.keys() & visits.keys():
            for match, packets in product(flows[place], visits[place]):
                if "^" in match:
                    # A match with a template variable may apply to any packet.
                    return True
                for seen in {packets, packets.as_tracked()}:
                    matching, _ = match_predicate(match)(network, seen, seen.boxes)
                    if matching:
                        return True
        return False


def take_southbound(network: ReadNetwork, changes: list[RowChange]) -> None:
    """Apply a southbound transaction to a `ReadNetwork` that tracks dependencies (`watching`), and invalidate the
    results that it can affect.
    """
    network.southbound.take(changes)
    flows: dict[tuple[str, TableId], set[str]] = {}
    for datapath, flow in tables_in(network).take(changes):
        flows.setdefault((datapath, (flow.pipeline, flow.table_id)), set()).add(flow.match)
    results = ((key, network.memory.results.get(key)) for key in network.memory.walks)
    passages = [(key, each) for key, each in results if isinstance(each, Passage | Attack)] if flows else []
    # Test the new flows on behalf of each result, so that the result also depends on their address sets: a flow may
    # start to match when a set changes.
    network.memory.forget([key for key, passage in passages if network.memory.on_behalf(key, passage.meets, flows)])
