"""Computes the traffic between two groups of endpoints.

Each endpoint has a number, so that a `Box` can stand for the packets from many senders to many targets. For example,
`survey` from the switches web and app to the switch db gives:

    Reachability, from web to db        one for each switch with senders
        Passage, by IPv4                all senders of web, each with its first IPv4 address, to all of db at once
        Passage, by IPv6
    Reachability, from app to db
        Passage, by IPv4
        Passage, by IPv4                the senders that have a second address, with that one

A `Passage` follows its packets through the logical flows. A `Reachability` joins the results: `asked` has all packets
of the question, `arrives` those that get to their target, and `answered` those whose reply returns.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import cached_property
from itertools import chain, product
from typing import NamedTuple

from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.example import Example
from pyovn.diagnostics.engine.explain.question import PacketKind
from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.parties import Party, PartyMember, member_of
from pyovn.diagnostics.engine.reach.passage import Passage
from pyovn.diagnostics.engine.reach.space import (
    PROTOCOL,
    SENDER,
    SOURCE_PORT,
    TARGET,
    Box,
    divide,
    intersect,
    subtract,
    tidy,
    to_others,
)
from pyovn.diagnostics.engine.reach.traffic import CLIENT_PORT, NO_PORT, as_traffic
from pyovn.diagnostics.engine.reach.used_facts import UsedFact, used_facts
from pyovn.diagnostics.engine.reach.values import OUTPORT, cases
from pyovn.diagnostics.engine.reach.walk import WalkContext, new_visits
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.groups import OUTSIDE, EndGroup, EndSet, ends_in
from pyovn.diagnostics.model.endpoints.lookup import End, check_sender, is_one_vm, sending_port
from pyovn.diagnostics.model.endpoints.translations import aliases, is_inside_address, node_ports
from pyovn.diagnostics.model.network.addresses import text_of
from pyovn.diagnostics.model.network.view import OUTWARD, ReadNetwork
from pyovn.diagnostics.model.outside.gateway_bridge import bridged_sender, node_of
from pyovn.diagnostics.model.outside.machines import (
    beside_stated_router,
    is_on_internet,
    stated_ports,
    uplinks_of,
    ways_in,
)
from pyovn.diagnostics.model.outside.places import exits_toward
from pyovn.diagnostics.model.outside.zones import gaps, ports_toward_zone
from pyovn.logical.lexer import quote
from pyovn.packet import slot
from pyovn.packet.address import format_mac

MAX_PARTS = 1000
"""When the databases are watched for changes, up to this many pairs of logical switches are computed separately, so
that a change invalidates few results.
"""
USUAL_SOURCE_PORTS = NO_PORT | 1 << CLIENT_PORT


class SurveyTerms(NamedTuple):
    """The options for computing the reachability between two groups of endpoints."""

    traffic: tuple[Box, ...]
    on_hosts: bool = True
    """Whether packets are lost at unbound ports, and where tunnels or bridges are missing."""
    by_aliases: bool = False
    """Whether the targets' VIPs and NAT addresses are targets too."""
    families: tuple[bool, ...] = (False, True)
    """The address families: False for IPv4, True for IPv6."""
    absent: frozenset[int] = frozenset()
    """The hosts that are assumed to be down."""
    varies_ports: bool = False
    """See `WalkContext`."""


class Landing(NamedTuple):
    """A port to which traffic is delivered, with its translated address and L4 port, if any."""

    name: str
    address: str
    port: int


class _Way(NamedTuple):
    """Senders whose packets for some targets enter OVN in the same way."""

    senders: EndSet
    entry: LogicalPort | None
    """The port by which they enter; None if each sender uses its own."""
    targets: EndSet


class Reachability:
    """The traffic from some endpoints to others, between any of their addresses. Its packet sets may overlap."""

    def __init__(self, network: ReadNetwork, senders: EndSet, targets: EndSet, terms: SurveyTerms) -> None:
        self._network = network
        self.senders = _numbered(network, senders)
        self.targets = _numbered(network, targets)
        # The packets from a VM to another address of its own do not leave it.
        to_itself = _between(network, _within_one_vm(network, senders, targets))
        pairs = _bit_set(network, senders), _bit_set(network, targets)
        self.asked = subtract([(*pairs, *box[PROTOCOL:]) for box in terms.traffic], to_itself)
        self.passages = list(_passages(network, senders, targets, terms))
        self.at_risk = _between_others([box for each in self.passages for box in each.at_risk])
        if terms.by_aliases and (others := _aliases(network, targets)):
            self.targets = self.targets | _numbered(network, others)
            self.passages += _passages(network, senders, others, terms)
            for end in senders:
                to_itself += _between(network, [(end, alias) for alias in aliases(network, end) if alias in others])
        self.arrives = _between_others(subtract([box for each in self.passages for box in each.arrives], to_itself))
        self.answered = _between_others(subtract([box for each in self.passages for box in each.answered], to_itself))

    @cached_property
    def reliable(self) -> list[Box]:
        """The packets that always arrive and get replies."""
        return subtract(self.answered, self.at_risk)

    @cached_property
    def _unreliable(self) -> list[Box]:
        return _between_others(subtract(self.asked, self.reliable))

    @property
    def missing(self) -> list[Box]:
        """The requested packets that do not always arrive and get a reply, unless they fail only if their source port
        is a NodePort.

        It is not cached, because the load balancers can change without affecting these packets.
        """
        return self.without_node_ports(self._unreliable)

    def without_node_ports(self, boxes: list[Box]) -> list[Box]:
        """The packet sets that have some source port other than a NodePort."""
        # Test the usual source ports first, because `node_ports` reads all load balancers.
        return [
            box
            for box in boxes
            if box[SOURCE_PORT] & USUAL_SOURCE_PORTS or box[SOURCE_PORT] & ~node_ports(self._network)
        ]

    @property
    def fails_from_node_ports(self) -> bool:
        """Whether `missing` leaves out any packets."""
        return len(self.missing) < len(self._unreliable)

    @cached_property
    def one_way(self) -> list[Box]:
        """The packets that arrive but get no reply."""
        return _between_others(subtract(self.arrives, self.answered))

    def only_by(self, *, ipv6: bool) -> list[Box]:
        """The packets that succeed in this address family and fail in the other."""
        own = [each for each in self.passages if each.context.sender.ipv6 == ipv6]
        others = [each for each in self.passages if each.context.sender.ipv6 != ipv6]
        tried = {(each.context.sender.everybody, each.context.receiver.everybody) for each in others}
        boxes = [box for each in own for box in each.answered] if tried else []
        return _between_others(subtract(intersect(boxes, tried), (box for each in others for box in each.answered)))

    def facts(self) -> Iterator[UsedFact]:
        """The facts about the outside that the requests and their replies use."""
        for passage in self.passages:
            for sending in passage.sendings:
                for arrival in sending.arrivals:
                    yield from ((fact, as_traffic(boxes)) for fact, boxes in used_facts(sending, arrival))

    def corrected(self, passing: list[Box], failing: list[Box]) -> Reachability:
        """A copy in which some packets have other outcomes."""
        copy = Reachability(self._network, frozenset(), frozenset(), SurveyTerms(()))
        copy.senders, copy.targets, copy.asked, copy.passages = self.senders, self.targets, self.asked, self.passages
        copy.arrives, copy.answered = (subtract(boxes, failing) + passing for boxes in (self.arrives, self.answered))
        copy.at_risk = subtract(self.at_risk, passing)
        return copy

    def gaps(self) -> tuple[str, ...]:
        """A sentence for each availability zone that some of the traffic passes, and whose databases were not given."""
        numbers = {each.fields[OUTPORT] for passage in self.passages for each in passage.arrivals}
        numbers |= {passage.context.sender.port for passage in self.passages}
        return gaps(self._network, map(self._network.port_at, numbers))

    def landings(self) -> Iterator[tuple[Landing, list[Box]]]:
        """The ports that receive the traffic for targets without a port of their own, such as VIPs, each with its
        packets. Traffic that leaves OVN untranslated is omitted.
        """
        for passage in self.passages:
            for arrival in passage.arrivals:
                if not arrival.is_echo_reply:
                    yield from _landings(passage.context, arrival)

    def witness(self, sender: int, target: int, probe: PacketKind) -> Example | None:
        """An example packet that arrives: both endpoints with only its addresses, and its microflow for `ovn-trace` and
        `inject-pkt`.
        """
        packet = sender, target, probe.number, probe.source_port, probe.port
        for passage in sorted(self.passages, key=lambda each: not each.is_answered(packet)):
            hop = passage.first_hop(packet)
            if hop is not None:
                start = passage.context.sender.members[sender]
                goal = passage.context.receiver.members[target]
                version = 6 if start.address.ipv6 else 4
                source = str(start.address)
                destination = str(goal.address)
                words = {
                    "inport": quote(start.port.name if start.port else ""),
                    "eth.src": format_mac(start.address.mac),
                    "eth.dst": format_mac(hop),
                    f"ip{version}.src": source,
                    f"ip{version}.dst": destination,
                    "ip.ttl": 64,
                    **probe.fields(ipv6=start.address.ipv6),
                }
                return Example(
                    *self.ends(passage, sender, target),
                    " && ".join(f"{field} == {value}" for field, value in words.items()),
                )
        return None

    def ends(self, passage: Passage, sender: int, target: int) -> tuple[End, End]:
        """The sender and the target, each reduced to the one address that it uses in `passage`."""
        source = passage.context.sender.members[sender].address
        destination = passage.context.receiver.members[target].address
        start = self.senders[sender]._replace(addresses=(str(source),))
        goal = self.targets[target]._replace(addresses=(str(destination),))
        return start, goal


def _between(network: ReadNetwork, pairs: Iterable[tuple[End, End]]) -> list[Box]:
    """All packets from the first endpoint of each pair to the second."""
    return [
        (1 << network.end_number(sender.key), 1 << network.end_number(target.key), -1, -1, -1)
        for sender, target in pairs
    ]


def _within_one_vm(network: ReadNetwork, senders: EndSet, targets: EndSet) -> Iterator[tuple[End, End]]:
    """The pairs of a virtual port and the VM that holds its address, in both directions."""
    from_virtual = product(_on_other_ports(network, senders), targets)
    to_virtual = ((sender, target) for target, sender in product(_on_other_ports(network, targets), senders))
    for sender, target in chain(from_virtual, to_virtual):
        if is_one_vm(network, sender, target):
            yield sender, target


def _landings(context: WalkContext, arrival: PacketSet) -> Iterator[tuple[Landing, list[Box]]]:
    port = context.network.port_at(arrival.fields[OUTPORT])
    if port is None:
        return
    destination = arrival.destination
    l4_port = arrival.fields[slot.TP_DST]
    for_addresses, _ = divide(arrival.boxes, TARGET, context.receiver.portless)
    for asked_address, boxes in cases(context.receiver.ip, for_addresses):
        if isinstance(destination, int) and destination != asked_address:
            translated = text_of(destination, ipv6=arrival.ipv6)
            yield Landing(port.name, translated, l4_port if isinstance(l4_port, int) else 0), as_traffic(boxes)
        elif port.kind not in OUTWARD:
            yield Landing(port.name, "", 0), as_traffic(boxes)


@remembered
def _on_other_ports(network: ReadNetwork, ends: EndSet) -> list[End]:
    """The endpoints whose key is not the name of their port, such as virtual ports that a VM has claimed."""
    return [end for end in ends if end.port and end.port.name != end.key]


def _between_others(boxes: list[Box]) -> list[Box]:
    return to_others(tidy(boxes))


def survey(network: ReadNetwork, senders: EndGroup, targets: EndGroup, terms: SurveyTerms) -> list[Reachability]:
    """The traffic from one group of endpoints to another, with one `Reachability` for each logical switch that has
    senders.
    """
    for end in senders.get(OUTSIDE, ()):
        check_sender(network, end)
    is_fine = network.memory.watching and len(senders) * len(targets) <= MAX_PARTS
    parts = list(targets.values()) if is_fine else [ends_in(targets)]
    return [_part(network, some, others, terms) for some in senders.values() for others in parts]


@remembered
def _part(network: ReadNetwork, senders: EndSet, targets: EndSet, terms: SurveyTerms) -> Reachability:
    return Reachability(network, senders, targets, terms)


@remembered
def _numbered(network: ReadNetwork, ends: EndSet) -> dict[int, End]:
    return {network.end_number(end.key): end for end in sorted(ends, key=lambda end: end.key)}


@remembered
def _bit_set(network: ReadNetwork, ends: EndSet) -> int:
    return sum(1 << number for number in _numbered(network, ends))


@remembered
def _aliases(network: ReadNetwork, ends: EndSet) -> EndSet:
    return frozenset(alias for end in ends for alias in aliases(network, end)) - ends


def _passages(network: ReadNetwork, senders: EndSet, targets: EndSet, terms: SurveyTerms) -> Iterator[Passage]:
    """Follow the traffic from each sender address to each target address."""
    is_external = any(end.port is None for end in senders)
    ways = (
        _ways_from_outside(network, senders, targets, terms) if is_external else _ways_of_vms(network, senders, targets)
    )
    # These two terms no longer matter, and would only keep equal passages from being reused.
    common_terms = terms._replace(by_aliases=False, families=())
    for way, ipv6 in product(ways, terms.families):
        for sender in _parties(network, way.senders, SENDER, ipv6, way.entry):
            for target in _parties(network, way.targets, TARGET, ipv6, None):
                yield _passage(network, sender, target, common_terms)


def _ways_of_vms(network: ReadNetwork, senders: EndSet, targets: EndSet) -> Iterator[_Way]:
    """Each VM uses its own port. But a node of ovn-kubernetes sends to services through its gateway bridge."""
    nodes = {end: node for end in senders if (node := node_of(network, end.key))}
    yield _Way(senders.difference(nodes), None, targets)
    for end, node in nodes.items():
        services = frozenset(target for target in targets if bridged_sender(network, end, target))
        masqueraded = end._replace(port=None, addresses=node.masquerade())
        yield _Way(frozenset([end]), None, targets - services)
        yield _Way(frozenset([masqueraded]), node.localnet, services)


def _ways_from_outside(network: ReadNetwork, senders: EndSet, targets: EndSet, terms: SurveyTerms) -> Iterator[_Way]:
    """A sender outside uses the port that is nearest to its target."""
    # Senders at the same place choose the same ports, so only the first of them is asked.
    by_place: dict[tuple[object, ...], list[End]] = {}
    for sender in sorted(senders, key=lambda end: end.key):
        place = (
            is_on_internet(network, sender),
            uplinks_of(network, sender),
            *stated_ports(network, sender),
            *beside_stated_router(network, sender),
            *ports_toward_zone(network, sender),
            *exits_toward(network, sender),
        )
        by_place.setdefault(place, []).append(sender)

    for neighbors in by_place.values():
        targets_by_entry: dict[LogicalPort, list[End]] = {}
        for target in targets:
            entries, seen_target = ways_in(network, neighbors[0], target, is_translated=not terms.by_aliases)
            for entry in entries:
                targets_by_entry.setdefault(entry, []).append(seen_target)
        for entry, ends in targets_by_entry.items():
            yield _Way(frozenset(neighbors), entry, frozenset(ends))


@remembered
def _parties(network: ReadNetwork, ends: EndSet, dimension: int, ipv6: bool, entry: LogicalPort | None) -> list[Party]:
    """Split the endpoints into sets with one address each: a `Party` with every endpoint's first address of a family,
    another with the second addresses, and so on. The senders of `external` ports get sets of their own.
    """
    ranks: dict[tuple[int, bool], dict[int, PartyMember]] = {}
    for number, end in _numbered(network, ends).items():
        is_virtual = dimension == TARGET and is_inside_address(network, end)
        is_internet = dimension == SENDER and is_on_internet(network, end)
        port = sending_port(network, end.port) if end.port and dimension == SENDER else end.port
        for rank, address in enumerate(end.family(ipv6=ipv6)):
            ranks.setdefault((rank, port is end.port), {})[number] = member_of(
                end, address, port or entry, is_internet=is_internet, is_virtual=is_virtual
            )
    return [Party(network, dimension, members) for members in ranks.values()]


@remembered
def _passage(network: ReadNetwork, sender: Party, target: Party, terms: SurveyTerms) -> Passage:
    context = WalkContext(network, sender, target, terms.on_hosts, visits=new_visits(network), absent=terms.absent)
    return Passage(replace(context, varies_ports=terms.varies_ports), terms.traffic)
