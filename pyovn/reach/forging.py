"""Follows every packet that some senders can put on their wires, to find those that come out at watched ports.

A sender chooses all headers, also the destination, so its packets go everywhere. `Watch` says where it is worth following them.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import groupby
from typing import Any, NamedTuple

from pyovn.logical.tables import Pipeline
from pyovn.packet import slot
from pyovn.reach import exchange, headers
from pyovn.reach.addresses import SOMEBODY, PortAddress, mac_in
from pyovn.reach.conjuncts import KEPT
from pyovn.reach.flows import TableId
from pyovn.reach.headers import DESTINATION, ETH_DST, ETH_SRC, IP_DST, IP_SRC
from pyovn.reach.matches import match_sieve
from pyovn.reach.network import ANY_HOST, MACHINES, OUTWARD, PAIRED, ReadNetwork
from pyovn.reach.output import on_wire
from pyovn.reach.outside import physical_ports, routed_to
from pyovn.reach.packets import PacketSet, entering
from pyovn.reach.parties import Party, PartyMember
from pyovn.reach.physical import floating_macs
from pyovn.reach.ranges import NOTHING, RangeSet, Undecidable, exactly
from pyovn.reach.space import SENDER, TARGET, Box, Divided, divide, subtract, tidy
from pyovn.reach.values import HOST, INPORT, OUTPORT, Bits, having, is_chosen, within
from pyovn.reach.walk import Scene, SetWalk
from pyovn.trace.network import LogicalPort, Row

EFFECTS = exchange.EFFECTS
MAX_STEPS = 20_000_000
"""After so much work, several minutes', a question counts as undecidable."""
IPV6_FRAGMENT = 44
EQUAL_PRIORITY = "which of two ACLs or policies with the same priority applies is undefined"
OUTSIDE_ROUTER = "a router outside may send it back in"


class Forger(NamedTuple):
    """A port by which a sender's packets come in, and what they can have."""

    member: PartyMember
    sources: RangeSet | None
    """The source addresses to try; None for just the member's own MAC and IP address, so that it is followed with all such others."""
    macs: RangeSet
    destinations: RangeSet
    """Where they can be sent to."""


class Watch(NamedTuple):
    """Where packets of one family count, and what they need to get there."""

    ipv6: bool
    ports: Mapping[str, RangeSet]
    """The ports, each with the addresses that its machine answers ARP for."""
    near: Collection[str]
    """The switches from which frames get to these ports without a router, whatever their IP destination."""
    destinations: RangeSet
    """Everywhere else, packets need one of these."""
    addresses: RangeSet
    """Packets with these destinations are of interest at other machines, too, if a router sends them there."""
    translated: RangeSet = NOTHING
    """Packets that were sent to these addresses count wherever they come out."""
    relays: Collection[str] = ()
    """Ports to which switches divert packets."""


class ForgedWalk(SetWalk):
    """A walk that leaves out what cannot get to a watched port, and takes each way where the flows leave a choice."""

    follows_physical_networks = False
    """`Attack` does that, because it also follows packets that a physical router sends back."""

    def __init__(self, scene: Scene, sets: Sequence[PacketSet], watch: Watch, limit: int) -> None:
        self._watch, self._limit = watch, limit
        self.reflected: list[PacketSet] = []
        """What a router has turned into its own answer."""
        super().__init__(scene, sets)

    def send(self, packets: PacketSet) -> None:
        """See `SetWalk`."""
        watch, destination = self._watch, packets.destination
        if packets.source == DESTINATION[watch.ipv6] or (not isinstance(destination, int) and destination != DESTINATION[watch.ipv6]):
            self.reflected.append(packets)
            return
        if packets.table == 0 and packets.pipeline is Pipeline.INGRESS:
            # A first packet does not come to a switch port's zone twice, and without these more sets are alike.
            packets.connections = tuple(each for each in packets.connections if self.network.datapath(each.zone[0]).is_router)
        if packets.datapath.uuid not in watch.near and (packets.table == 0 or isinstance(destination, int)):
            packets.boxes = self._sent_to(packets, watch.destinations)
        if packets.table == 0 and packets.pipeline is Pipeline.EGRESS:
            packets.boxes = self._of_interest(packets)
        if packets.boxes:
            super().send(packets)

    def _sent_to(self, packets: PacketSet, addresses: RangeSet) -> list[Box]:
        if not isinstance(packets.destination, int):
            return divide(packets.boxes, IP_DST, addresses)[0]
        return packets.boxes if addresses.has(packets.destination) else divide(packets.boxes, IP_DST, self._watch.translated)[0]

    def _of_interest(self, packets: PacketSet) -> list[Box]:
        """Of packets that are about to leave, those that may count."""
        outport, watch = packets.fields[OUTPORT], self._watch
        port = self.network.port_at(outport) if isinstance(outport, int) else None
        if port is None or port.kind not in MACHINES or port.name in watch.ports:
            return packets.boxes if port else []
        is_diverted = not is_chosen(packets.fields[slot.ETH_DST]) or port.name in watch.relays
        return self._sent_to(packets, watch.addresses if is_diverted else NOTHING)

    def _try_all(self, flows: list[Row], packets: PacketSet) -> list[Box]:
        """As in `SetWalk`, but packets that match several flows of one priority take all of them."""
        self.network.pause()
        if self.network.steps > self._limit:
            raise Undecidable("there are too many kinds of packets to analyze; name fewer VMs in a line")
        left = packets.boxes
        for _, rivals in groupby(flows, lambda flow: flow["priority"]):
            before, taken = left, set[str]()
            for flow in rivals:
                if taken - {flow["actions"]} and "^" not in flow["match"]:
                    self._try_again(flow, packets, before, left)
                rest = self._try(flow, packets, left) if left else left
                if rest is not left and len(taken) < 2:
                    taken.add(flow["actions"])
                left = rest
            if not left:
                break
        return left

    def _try_again(self, flow: Row, packets: PacketSet, before: list[Box], left: list[Box]) -> None:
        matching = self._sift(flow, packets, before)[0]
        if matching and (contested := subtract(matching, self._sift(flow, packets, left)[0])):
            doubtful = packets.copy(contested)
            doubtful.doubt = doubtful.doubt or EQUAL_PRIORITY
            self._try(flow, doubtful, contested)

    def _sift(self, flow: Row, packets: PacketSet, boxes: list[Box]) -> Divided:
        """As in `SetWalk`, but flows see no ports in fragments, unless they ask connection tracking for them."""
        if not _tests_transport(flow["match"]):
            return super()._sift(flow, packets, boxes)
        if packets.fields[slot.CT_STATE] and self.network.is_translated(flow):
            return match_sieve(flow["match"])(self.network, packets.as_tracked(), boxes)
        whole, fragments = having(packets.fields[slot.NW_FRAG], 0, slot.FRAG_ANY, boxes)
        inside, outside = super()._sift(flow, packets, whole)
        for is_later, some in enumerate(having(packets.fields[slot.NW_FRAG], 0, slot.FRAG_LATER, fragments)):
            more, less = super()._sift(flow, _as_fragment(packets, is_later=bool(is_later)), some) if some else ([], [])
            inside, outside = inside + more, outside + less
        return (tidy(inside), tidy(outside)) if inside else ([], boxes)


@lru_cache(maxsize=KEPT)
def _tests_transport(match: str) -> bool:
    return bool(re.search(r"\b(tcp|udp|sctp|icmp[46]?|igmp|mldv[12]|nd(_\w+)?|ip\.proto)\b", match))


def _as_fragment(packets: PacketSet, *, is_later: bool) -> PacketSet:
    """What a switch sees of fragments."""
    seen = packets.copy()
    seen.fields[slot.TP_SRC] = seen.fields[slot.TP_DST] = 0
    if is_later:
        seen.fields[slot.TCP_FLAGS], seen.fields[slot.NW_PROTO] = 0, IPV6_FRAGMENT if packets.ipv6 else packets.fields[slot.NW_PROTO]
    return seen


class Attack:
    """What becomes of some packets of forgers, which are elements of the dimension of senders. Raises `Undecidable`."""

    def __init__(
        self, network: ReadNetwork, forgers: Mapping[int, Forger], watch: Watch, packets: list[Box], *, tracing: bool = False,
        max_steps: int = MAX_STEPS,
    ) -> None:  # fmt: skip
        self.network, self.forgers, self.watch = network, forgers, watch
        self._party = Party(network, SENDER, {element: each.member for element, each in forgers.items()})
        nobody = Party(network, TARGET, {0: PartyMember(None, PortAddress(0, watch.ipv6, 0))})
        watched = {name: addresses.ranges() for name, addresses in watch.ports.items()}
        scene = Scene(network, self._party, nobody, tracing=tracing, visits={} if network.memory.watching else None, watched=watched)
        self.scene, limit = scene, network.steps + max_steps
        self.delivered: list[PacketSet] = []
        self.reflected: list[PacketSet] = []
        self._returned: dict[tuple[Any, ...], list[Box]] = {}
        sets = list(self._sent(packets))
        while sets:
            walk = ForgedWalk(scene, sets, watch, limit)
            self.delivered += walk.delivered
            self.reflected += walk.reflected
            sets = [again for each in walk.delivered for again in self._returning(each)]

    def meets(self, flows: dict[tuple[str, TableId], set[str]]) -> bool:
        """Whether any packet has come to one of these tables."""
        return not flows.keys().isdisjoint(self.scene.visits or ())

    def fields_of(self, forger: Forger) -> list[Bits]:
        """The headers of a forger's packets as they are sent."""
        fields: list[Bits] = [0] * (HOST + 1)
        headers.choose_freely(fields, ipv6=self.watch.ipv6)
        fields[INPORT], fields[HOST] = self._party.port, self._party.host
        if forger.sources is None:
            fields[slot.ETH_SRC], fields[slot.IPV6_SRC if self.watch.ipv6 else slot.NW_SRC] = self._party.mac, self._party.ip
        return fields

    def _sent(self, packets: list[Box]) -> Iterator[PacketSet]:
        alike: dict[tuple[Any, ...], tuple[Forger, int]] = {}
        for element, forger in self.forgers.items():
            assert forger.member.port is not None
            key = forger.member.port.datapath, forger.member.port.kind in OUTWARD, *forger[1:]
            alike[key] = forger, alike.get(key, (forger, 0))[1] | 1 << element
        for (datapath, is_outward, *_), (forger, elements) in alike.items():
            allowed: dict[int, object] = {SENDER: elements, ETH_DST: forger.macs - self._bystanders(datapath), IP_DST: forger.destinations}
            sources = {} if forger.sources is None else {IP_SRC: forger.sources, ETH_SRC: headers.UNICAST}
            sent = PacketSet(self.network.datapath(datapath), self.fields_of(forger), headers.restricted(packets, allowed | sources))
            if is_outward and forger.member.port and self.network.host_of(forger.member.port) == ANY_HOST:
                sent.fields[HOST] = ANY_HOST
            yield from [sent] if sent.boxes else []

    def _bystanders(self, switch: str) -> RangeSet:
        """The MAC addresses of a switch's machines that are not watched: what is sent to them gets no further."""
        ports = [] if self.watch.translated or self.watch.relays else self.network.ports(switch)
        idle, others = (
            {mac_in(port.addresses) for port in ports if (port.kind == "" and port.name not in self.watch.ports) == is_idle}
            for is_idle in (True, False)
        )
        return exactly(idle - others - {SOMEBODY})

    def _returning(self, packets: PacketSet) -> Iterator[PacketSet]:
        """Packets that have left for a physical network, as they come in again from there: directly, or by way of a router."""
        outport = packets.fields[OUTPORT]
        port = self.network.port_at(outport) if isinstance(outport, int) else None
        if port is None or port.kind != "localnet":
            return
        # Another round with a lower TTL adds nothing.
        key = self.network.segment(port), *packets.fields[: slot.NW_TTL], *packets.fields[slot.NW_TTL + 1 : slot.REG0], packets.doubt
        boxes = subtract(packets.boxes, self._returned.setdefault(key, []))
        self._returned[key] += boxes
        for other in (each for ports in physical_ports(self.network).values() for each in ports if boxes):
            if other.kind == "localnet" and self.network.segment(other) == self.network.segment(port):
                yield self._entering(packets, other, boxes)
            routable = routed_to(self.network, other.datapath, self.watch.ipv6) & self.watch.destinations
            routed = within(packets.destination, routable.ranges(), boxes)[0] if other is not port else []
            for mac in self._listeners(other.datapath) if routed else ():
                again = self._entering(packets, other, routed)
                again.fields[slot.ETH_SRC], again.fields[slot.ETH_DST], again.doubt = SOMEBODY, mac, OUTSIDE_ROUTER
                yield again

    def _entering(self, packets: PacketSet, port: LogicalPort, boxes: list[Box]) -> PacketSet:
        made = entering(self.network.datapath(port.datapath), self.network.port_number(port.name), self.network.host_of(port), boxes)
        made.fields[: slot.REG0] = packets.fields[: slot.REG0]
        made.choices, made.doubt, made.trail = packets.choices, packets.doubt, packets.trail
        return on_wire(made)

    def _listeners(self, switch: str) -> Iterable[int]:
        """The MAC addresses on a switch to which a router outside may send packets that count."""
        network = self.network
        macs = {own.mac for _, own in network.routers(switch)}
        macs |= {mac_in(port.addresses) for port in network.ports(switch) if port.name in self.watch.ports and port.kind not in PAIRED}
        return sorted(macs | {mac for first, last in floating_macs(network) for mac in range(first, last + 1)})
