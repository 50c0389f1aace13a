"""Chooses an example from a set of delivered packets: the most ordinary one.

Also describes its unusual properties and its path.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import NamedTuple

from pyovn.catalogue.evidence import Evidence
from pyovn.diagnostics.database.ports import LogicalPort
from pyovn.diagnostics.endpoints.lookup import INTERNET, End
from pyovn.diagnostics.explain.depends import deciding_rows
from pyovn.diagnostics.explain.example import Example
from pyovn.diagnostics.explain.packet_trace import Leg, tables_passed
from pyovn.diagnostics.explain.path import hops
from pyovn.diagnostics.explain.question import PacketKind, Question
from pyovn.diagnostics.explain.result import Answer
from pyovn.diagnostics.explain.verdict import undecided_by
from pyovn.diagnostics.network.addresses import MULTICAST_BIT, UNKNOWN_MAC, mac_in, parse_address, text_of
from pyovn.diagnostics.network.ranges import RangeSet, exactly
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.policy.exposure import Arrival
from pyovn.diagnostics.reach import headers
from pyovn.diagnostics.reach.connections import ANSWERS
from pyovn.diagnostics.reach.forging import Attack
from pyovn.diagnostics.reach.space import PORT, PROTOCOL, SENDER, Box, divide, lowest, members, spread, tidy
from pyovn.diagnostics.reach.traffic import ANY_PORT, CLIENT_PORT, CLIENT_PORTS, NAMES, NO_PORT, PING
from pyovn.diagnostics.reach.values import OUTPORT, number_in
from pyovn.logical.lexer import quote
from pyovn.packet import slot
from pyovn.packet.address import format_mac
from pyovn.packet.flow import ICMP, TCP

MAX_CANDIDATES = 200
_PORTED = sum(1 << number for number in NAMES)


class Witness(NamedTuple):
    """One example packet from an `Arrival`."""

    arrival: Arrival
    point: tuple[int, ...]
    """The packet's value in each dimension of the packet space."""
    fields: list[int]
    """The packet's header fields as sent."""

    @property
    def port(self) -> LogicalPort:
        """The port by which the packet enters."""
        port = self.arrival.attack.spoofers[self.point[SENDER]].member.port
        assert port is not None
        return port

    @property
    def addresses(self) -> tuple[int, int]:
        """The source and destination IP addresses."""
        source, destination = (
            (slot.IPV6_SRC, slot.IPV6_DST) if self.arrival.packets.ipv6 else (slot.NW_SRC, slot.NW_DST)
        )
        return self.fields[source], self.fields[destination]

    @property
    def has_usual_source(self) -> bool:
        """Whether the source address is the sender's own."""
        return self.addresses[0] == self.arrival.attack.spoofers[self.point[SENDER]].member.address.ip

    @property
    def unusual_source(self) -> str:
        """The source address, unless it is one of a VM that sends the packet."""
        sender = self.arrival.senders[self.point[SENDER]]
        source = text_of(self.addresses[0], ipv6=self.arrival.packets.ipv6)
        return source if source not in sender.addresses or sender == INTERNET else ""

    @property
    def kind(self) -> PacketKind:
        """The packet's protocol and L4 ports."""
        protocol = self.fields[slot.NW_PROTO]
        if protocol in NAMES:
            return PacketKind(protocol, self.fields[slot.TP_SRC], self.fields[slot.TP_DST])
        return PacketKind(ICMP if protocol == headers.icmp_of(ipv6=self.arrival.packets.ipv6) else protocol)

    def microflow(self) -> str:
        """The packet for `ovn-trace`. A fragment is shown with its datagram's ports."""
        fields = self.fields
        ipv6 = self.arrival.packets.ipv6
        protocol = self.fields[slot.NW_PROTO]
        version = 6 if ipv6 else 4
        source, destination = (text_of(each, ipv6=ipv6) for each in self.addresses)
        words: dict[str, object] = {
            "inport": quote(self.port.name),
            "eth.src": format_mac(fields[slot.ETH_SRC]),
            "eth.dst": format_mac(fields[slot.ETH_DST]),
            f"ip{version}.src": source,
            f"ip{version}.dst": destination,
            "ip.ttl": fields[slot.NW_TTL],
        }
        if protocol in NAMES:
            words |= {f"{NAMES[protocol]}.src": fields[slot.TP_SRC], f"{NAMES[protocol]}.dst": fields[slot.TP_DST]}
        elif protocol == headers.icmp_of(ipv6=ipv6):
            words |= {f"icmp{version}.type": fields[slot.TP_SRC], f"icmp{version}.code": fields[slot.TP_DST]}
        else:
            words["ip.proto"] = protocol
        optional = {
            "tcp.flags": fields[slot.TCP_FLAGS],
            "ip.dscp": fields[slot.NW_TOS] >> 2,
            "ip.ecn": fields[slot.NW_TOS] & 3,
            "ip.frag": fields[slot.NW_FRAG],
            "ip6.label": fields[slot.IPV6_LABEL],
            "vlan.tci": fields[slot.VLAN_TCI],
        }
        words |= {field: value for field, value in optional.items() if value}
        return " && ".join(f"{field} == {value}" for field, value in words.items())

    def oddities(self) -> Iterator[str]:
        """Describe how the packet differs from an ordinary packet to the target's own address."""
        fields = self.fields
        ipv6 = self.arrival.packets.ipv6
        destination = self.addresses[1]
        kind = self.kind
        own = self.arrival.attack.spoofers[self.point[SENDER]].member.address
        if self.unusual_source:
            yield f"from {self.unusual_source}"
        if text_of(destination, ipv6=ipv6) not in self.arrival.target.addresses or self.arrival.target == INTERNET:
            yield f"to {text_of(destination, ipv6=ipv6)}"
        icmp = (fields[slot.TP_SRC], fields[slot.TP_DST])
        target = self.arrival.target.port
        hop = fields[slot.ETH_DST]
        is_detour = target is not None and target.datapath == self.port.datapath and hop != mac_in(target.addresses)
        properties = {
            f"from the MAC address {format_mac(fields[slot.ETH_SRC])}": fields[slot.ETH_SRC] != own.mac,
            f"to the MAC address {format_mac(hop)}": hop >> MULTICAST_BIT & 1 or is_detour,
            f"from port {kind.source_port}": kind.number in NAMES and not CLIENT_PORTS >> kind.source_port & 1,
            "to port 0": kind.number in NAMES and not kind.port,
            f"of type {icmp[0]}, code {icmp[1]}": kind.number == ICMP
            and icmp != (ANSWERS[headers.icmp_of(ipv6=ipv6)][0], 0),
            f"with the TCP flags {fields[slot.TCP_FLAGS]:#x}": kind.number == TCP
            and fields[slot.TCP_FLAGS] != headers.SYN,
            f"with DSCP {fields[slot.NW_TOS] >> 2}": fields[slot.NW_TOS] >> 2,
            f"with ECN {fields[slot.NW_TOS] & 3}": fields[slot.NW_TOS] & 3,
            f"with TTL {fields[slot.NW_TTL]}": fields[slot.NW_TTL] != headers.USUAL_TTL,
            f"with the flow label {fields[slot.IPV6_LABEL]}": fields[slot.IPV6_LABEL],
            f"with the VLAN tag {fields[slot.VLAN_TCI] & 0xFFF}": fields[slot.VLAN_TCI],
            "in fragments": fields[slot.NW_FRAG],
            "invalid for connection tracking": 1 << self.point[headers.VALIDITY] == headers.INVALID,
        }
        yield from (words for words, holds in properties.items() if holds)

    def answer(self) -> Answer:
        """Trace this packet alone, and explain how it arrives."""
        attack = self.arrival.attack
        sender = self.arrival.senders[self.point[SENDER]]
        target = self.arrival.target
        network = attack.network
        outport = self.arrival.packets.fields[OUTPORT]
        box = tuple(
            exactly([at]) if isinstance(each, RangeSet) else 1 << at
            for at, each in zip(self.point, self.arrival.packets.boxes[0])
        )
        element = self.point[SENDER]
        alone = Attack(
            network,
            {element: attack.spoofers[element]},
            attack.watch,
            [(box[SENDER], -1, *box[PROTOCOL:])],
            tracing=True,
        )
        last = next((each for each in (*alone.delivered, *alone.reflected) if each.fields[OUTPORT] == outport), None)
        departed = network.port_at(number_in(outport, self.point)) if last in alone.delivered else None
        leg = Leg(
            self.port,
            "",
            "",
            "",
            True,
            tables_passed(network, last, self.point) if last else (),
            departed,
            departed is not None,
        )
        question = Question(network, sender, target, self.kind)
        odd = ", ".join(self.oddities())
        sentence = f"{sender.name} reaches {target.name}"
        by_chance = ("which backend or next hop its connection gets",) if self.arrival.packets.choices else ()
        assumed = (f"a machine behind {port} that answers for the next hop" for _, port in self.arrival.packets.assumed)
        depends = tuple(dict.fromkeys((*deciding_rows(question, leg), *by_chance, *assumed)))
        traffic = f"{self.kind} {odd}".strip()
        answer = Answer(
            sender.name, target.name, traffic, sentence, hops(question, leg), depends=depends, packet=self.microflow()
        )
        return undecided_by(answer, Evidence(self.arrival.doubt)) if self.arrival.doubt else answer


def witness_of(arrival: Arrival, box: Box) -> Witness:
    """The packet in `box` that is closest to what an ordinary VM would send."""
    element = min(members(box[SENDER]), key=lambda each: arrival.senders[each].key)
    ipv6 = arrival.packets.ipv6
    spoofer = arrival.attack.spoofers[element]
    target = arrival.target
    addresses = [
        each for each in map(parse_address, (*target.addresses, *INTERNET.addresses)) if each and each.ipv6 == ipv6
    ]
    protocol = next(
        (each for each in (headers.icmp_of(ipv6=ipv6), *NAMES) if box[PROTOCOL] >> each & 1), lowest(box[PROTOCOL])
    )
    if protocol in NAMES:
        ports = (CLIENT_PORT, 1)
    elif protocol in ANSWERS:
        ports = (ANSWERS[protocol][0], 0)
    else:
        ports = (0, 0)
    usual = (
        element,
        0,
        protocol,
        *ports,
        spoofer.member.address.mac,
        mac_in(target.port.addresses) if target.port else UNKNOWN_MAC,
        0,
        spoofer.member.address.ip,
        next((each.ip for each in addresses if box[headers.IP_DST].has(each.ip)), addresses[0].ip),
        0,
        0,
        headers.USUAL_TTL,
        headers.SYN,
        0,
        0,
    )
    point = tuple(map(_nearest, box, usual))
    return Witness(arrival, point, [number_in(value, point) for value in arrival.attack.fields_of(spoofer)])


def _nearest(values: int | RangeSet, usual: int) -> int:
    """`usual` if it is in the set; otherwise the next higher element, or the highest element if there is none."""
    if isinstance(values, RangeSet):
        return values.nearest(usual)
    return usual + lowest(values >> usual) if values >> usual else values.bit_length() - 1


def best_witness(found: Sequence[Arrival]) -> Witness:
    """The most ordinary of the packets that arrive."""
    ranked = sorted(found, key=lambda each: (bool(each.packets.assumed), each.packets.ipv6, each.target.key))
    candidates = islice((witness_of(each, box) for each in ranked for box in each.packets.boxes), MAX_CANDIDATES)
    return min(
        candidates,
        key=lambda each: (len(each.arrival.packets.assumed), len(list(each.oddities())), not each.has_usual_source),
    )


class Exposed:
    """Adapts arrivals to the `Part` protocol of `listing.py`."""

    def __init__(self, network: ReadNetwork, found: Sequence[Arrival]) -> None:
        self._number = network.end_number
        self._found = found
        self.senders: dict[int, End] = {}
        self.targets = {self._number(each.target.key): each.target for each in found}
        self.boxes = tidy(
            list({plain for each in found for box in each.packets.boxes for plain in self._plain(each, box)})
        )

    def _plain(self, arrival: Arrival, box: Box) -> Iterator[Box]:
        ends = {
            self._number(arrival.senders[element].key): arrival.senders[element] for element in members(box[SENDER])
        }
        self.senders |= ends
        pair = sum(1 << number for number in ends), 1 << self._number(arrival.target.key)
        icmp = headers.icmp_of(ipv6=arrival.packets.ipv6)
        if box[PROTOCOL] & _PORTED:
            yield *pair, box[PROTOCOL] & _PORTED, CLIENT_PORTS, box[PORT] & ANY_PORT or box[PORT]
        if box[PROTOCOL] >> icmp & 1:
            yield *pair, *PING[PROTOCOL:]
        if others := box[PROTOCOL] & ~(_PORTED | 1 << icmp):
            yield *pair, others, NO_PORT, NO_PORT

    def witness(self, sender: int, target: int, probe: PacketKind) -> Example | None:
        """An example packet between two endpoints."""
        start = self.senders[sender]
        goal = self.targets[target]
        theirs = []
        for each in self._found:
            if each.target == goal:
                elements = sum(
                    1 << element
                    for element in members(spread(each.packets.boxes, SENDER))
                    if each.senders[element] == start
                )
                if elements:
                    theirs.append(
                        each._replace(packets=each.packets.copy(divide(each.packets.boxes, SENDER, elements)[0]))
                    )
        found = best_witness(theirs)
        how = f"{found.kind} {', '.join(found.oddities())}".strip()
        return Example(start, goal, found.microflow(), how, found.unusual_source)
