"""Chooses an example from a set of delivered packets: the most ordinary one.

Also describes its unusual properties and its path.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import NamedTuple

from pyovn.catalogue.fault import Fault
from pyovn.diagnostics.engine.explain.depends import deciding_rows
from pyovn.diagnostics.engine.explain.example import Example
from pyovn.diagnostics.engine.explain.packet_trace import Leg, tables_passed
from pyovn.diagnostics.engine.explain.path import hops
from pyovn.diagnostics.engine.explain.question import PacketKind, Question
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.engine.explain.verdict import undecided_by
from pyovn.diagnostics.engine.reach import headers
from pyovn.diagnostics.engine.reach.connections import ANSWERS
from pyovn.diagnostics.engine.reach.forging import Attack, Spoofer
from pyovn.diagnostics.engine.reach.space import (
    PORT,
    PROTOCOL,
    SENDER,
    SOURCE_PORT,
    Box,
    divide,
    lowest,
    members,
    spread,
    tidy,
)
from pyovn.diagnostics.engine.reach.traffic import ANY_PORT, CLIENT_PORT, CLIENT_PORTS, NAMES, NO_PORT, PING
from pyovn.diagnostics.engine.reach.values import OUTPORT, number_in
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.lookup import INTERNET, End
from pyovn.diagnostics.model.network.addresses import MULTICAST_BIT, UNKNOWN_MAC, mac_in, parse_address, text_of
from pyovn.diagnostics.model.network.ranges import RangeSet, exactly
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.tools.policy.exposure import Arrival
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
    def _spoofer(self) -> Spoofer:
        return self.arrival.attack.spoofers[self.point[SENDER]]

    @property
    def port(self) -> LogicalPort:
        """The port by which the packet enters."""
        port = self._spoofer.member.port
        assert port is not None
        return port

    @property
    def addresses(self) -> tuple[int, int]:
        """The source and destination IP addresses."""
        if self.arrival.packets.ipv6:
            return self.fields[slot.IPV6_SRC], self.fields[slot.IPV6_DST]
        return self.fields[slot.NW_SRC], self.fields[slot.NW_DST]

    @property
    def has_usual_source(self) -> bool:
        """Whether the source address is the sender's own."""
        source, _ = self.addresses
        return source == self._spoofer.member.address.ip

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
        yield from self._odd_addresses()
        yield from self._odd_transport()

        fields = self.fields
        if dscp := fields[slot.NW_TOS] >> 2:
            yield f"with DSCP {dscp}"
        if ecn := fields[slot.NW_TOS] & 3:
            yield f"with ECN {ecn}"
        if fields[slot.NW_TTL] != headers.USUAL_TTL:
            yield f"with TTL {fields[slot.NW_TTL]}"
        if fields[slot.IPV6_LABEL]:
            yield f"with the flow label {fields[slot.IPV6_LABEL]}"
        if fields[slot.VLAN_TCI]:
            yield f"with the VLAN tag {fields[slot.VLAN_TCI] & 0xFFF}"
        if fields[slot.NW_FRAG]:
            yield "in fragments"
        if 1 << self.point[headers.VALIDITY] == headers.INVALID:
            yield "invalid for connection tracking"

    def _odd_addresses(self) -> Iterator[str]:
        target = self.arrival.target
        if source := self.unusual_source:
            yield f"from {source}"
        destination = text_of(self.addresses[1], ipv6=self.arrival.packets.ipv6)
        if destination not in target.addresses or target == INTERNET:
            yield f"to {destination}"

        source_mac = self.fields[slot.ETH_SRC]
        if source_mac != self._spoofer.member.address.mac:
            yield f"from the MAC address {format_mac(source_mac)}"
        mac = self.fields[slot.ETH_DST]
        is_multicast = mac >> MULTICAST_BIT & 1
        is_detour = target.port and target.port.datapath == self.port.datapath and mac != mac_in(target.port.addresses)
        if is_multicast or is_detour:
            yield f"to the MAC address {format_mac(mac)}"

    def _odd_transport(self) -> Iterator[str]:
        kind = self.kind
        if kind.number in NAMES:
            if not CLIENT_PORTS >> kind.source_port & 1:
                yield f"from port {kind.source_port}"
            if not kind.port:
                yield "to port 0"
        if kind.number == ICMP:
            icmp_type = self.fields[slot.TP_SRC]
            code = self.fields[slot.TP_DST]
            echo_request, _ = ANSWERS[headers.icmp_of(ipv6=self.arrival.packets.ipv6)]
            if icmp_type != echo_request or code:
                yield f"of type {icmp_type}, code {code}"
        if kind.number == TCP and self.fields[slot.TCP_FLAGS] != headers.SYN:
            yield f"with the TCP flags {self.fields[slot.TCP_FLAGS]:#x}"

    def describe(self) -> str:
        """The packet's protocol and port, followed by its oddities."""
        oddities = ", ".join(self.oddities())
        return f"{self.kind} {oddities}".strip()

    def answer(self) -> Answer:
        """Explain how this packet arrives."""
        arrival = self.arrival
        sender = arrival.senders[self.point[SENDER]]
        target = arrival.target
        leg = self._trace()
        question = Question(arrival.attack.network, sender, target, self.kind)

        depends = list(deciding_rows(question, leg))
        if arrival.packets.choices:
            depends.append("which backend or next hop its connection gets")
        depends += (f"a machine behind {port} that answers for the next hop" for _, port in arrival.packets.assumed)

        sentence = f"{sender.name} reaches {target.name}"
        answer = Answer(
            sender.name,
            target.name,
            self.describe(),
            sentence,
            hops(question, leg),
            depends=tuple(dict.fromkeys(depends)),
            packet=self.microflow(),
        )
        return undecided_by(answer, Fault(arrival.doubt)) if arrival.doubt else answer

    def _trace(self) -> Leg:
        """Send this packet alone, and record its tables. The result has only the path, and no addresses."""
        attack = self.arrival.attack
        network = attack.network
        packets = self.arrival.packets
        box = tuple(map(_singleton, self.point, packets.boxes[0]))
        for_any_target = (box[SENDER], -1, *box[PROTOCOL:])
        alone = Attack(network, {self.point[SENDER]: self._spoofer}, attack.watch, [for_any_target], tracing=True)

        outport = packets.fields[OUTPORT]
        last = next((copy for copy in alone.delivered + alone.reflected if copy.fields[OUTPORT] == outport), None)
        departed = network.port_at(number_in(outport, self.point)) if last in alone.delivered else None
        tables = tables_passed(network, last, self.point) if last else ()
        return Leg(self.port, "", "", resolved=True, tables=tables, departed=departed, arrived=departed is not None)


def _singleton(element: int, like: int | RangeSet) -> int | RangeSet:
    """The set of one element, in the same representation as `like`."""
    return exactly([element]) if isinstance(like, RangeSet) else 1 << element


def witness_of(arrival: Arrival, box: Box) -> Witness:
    """The packet in `box` that is closest to what an ordinary VM would send."""
    sender = min(members(box[SENDER]), key=lambda element: arrival.senders[element].key)
    ipv6 = arrival.packets.ipv6
    spoofer = arrival.attack.spoofers[sender]
    target = arrival.target

    addresses = map(parse_address, (*target.addresses, *INTERNET.addresses))
    destinations = [address.ip for address in addresses if address and address.ipv6 == ipv6]
    destination = next(filter(box[headers.IP_DST].has, destinations), destinations[0])
    common_protocols = (headers.icmp_of(ipv6=ipv6), *NAMES)
    protocol = next((number for number in common_protocols if box[PROTOCOL] >> number & 1), lowest(box[PROTOCOL]))

    usual = [0] * headers.DIMENSIONS
    usual[SENDER] = sender
    usual[PROTOCOL] = protocol
    if protocol in NAMES:
        usual[SOURCE_PORT] = CLIENT_PORT
        usual[PORT] = 1
    elif protocol in ANSWERS:
        echo_request, _ = ANSWERS[protocol]
        usual[SOURCE_PORT] = echo_request
    usual[headers.ETH_SRC] = spoofer.member.address.mac
    usual[headers.ETH_DST] = mac_in(target.port.addresses) if target.port else UNKNOWN_MAC
    usual[headers.IP_SRC] = spoofer.member.address.ip
    usual[headers.IP_DST] = destination
    usual[headers.TTL] = headers.USUAL_TTL
    usual[headers.TCP_FLAGS] = headers.SYN

    point = tuple(map(_nearest, box, usual))
    fields = [number_in(value, point) for value in arrival.attack.fields_of(spoofer)]
    return Witness(arrival, point, fields)


def _nearest(values: int | RangeSet, usual: int) -> int:
    """`usual` if it is in the set; otherwise the next higher element, or the highest element if there is none."""
    if isinstance(values, RangeSet):
        return values.nearest(usual)
    return usual + lowest(values >> usual) if values >> usual else values.bit_length() - 1


def best_witness(arrivals: Sequence[Arrival]) -> Witness:
    """The most ordinary of the packets that arrive."""

    def arrival_rank(arrival: Arrival) -> tuple[bool, bool, str]:
        return bool(arrival.packets.assumed), arrival.packets.ipv6, arrival.target.key

    def witness_rank(witness: Witness) -> tuple[int, int, bool]:
        return len(witness.arrival.packets.assumed), len(list(witness.oddities())), not witness.has_usual_source

    ranked = sorted(arrivals, key=arrival_rank)
    witnesses = (witness_of(arrival, box) for arrival in ranked for box in arrival.packets.boxes)
    return min(islice(witnesses, MAX_CANDIDATES), key=witness_rank)


class Exposed:
    """Adapts arrivals to the `Part` protocol of `listing.py`."""

    def __init__(self, network: ReadNetwork, arrivals: Sequence[Arrival]) -> None:
        self._number = network.end_number
        self._arrivals = arrivals
        self.senders: dict[int, End] = {}
        self.targets = {self._number(arrival.target.key): arrival.target for arrival in arrivals}
        boxes = set[Box]()
        for arrival in arrivals:
            for box in arrival.packets.boxes:
                boxes.update(self._as_traffic(arrival, box))
        self.boxes = tidy(list(boxes))

    def _as_traffic(self, arrival: Arrival, box: Box) -> Iterator[Box]:
        """Reduce spoofed packets to their endpoints, protocols and destination ports, and record their senders."""
        senders = 0
        for element in members(box[SENDER]):
            sender = arrival.senders[element]
            number = self._number(sender.key)
            self.senders[number] = sender
            senders |= 1 << number
        target = 1 << self._number(arrival.target.key)

        icmp = 1 << headers.icmp_of(ipv6=arrival.packets.ipv6)
        if with_ports := box[PROTOCOL] & _PORTED:
            ordinary_ports = box[PORT] & ANY_PORT
            yield senders, target, with_ports, CLIENT_PORTS, ordinary_ports or box[PORT]
        if box[PROTOCOL] & icmp:
            yield senders, target, *PING[PROTOCOL:]
        if others := box[PROTOCOL] & ~(_PORTED | icmp):
            yield senders, target, others, NO_PORT, NO_PORT

    def witness(self, sender: int, target: int, probe: PacketKind) -> Example | None:
        """An example packet between two endpoints."""
        start = self.senders[sender]
        goal = self.targets[target]
        arrivals = []
        for arrival in self._arrivals:
            if arrival.target != goal:
                continue
            elements = members(spread(arrival.packets.boxes, SENDER))
            of_start = sum(1 << element for element in elements if arrival.senders[element] == start)
            if of_start:
                boxes, _ = divide(arrival.packets.boxes, SENDER, of_start)
                arrivals.append(arrival._replace(packets=arrival.packets.copy(boxes)))

        witness = best_witness(arrivals)
        return Example(start, goal, witness.microflow(), witness.describe(), witness.unusual_source)
