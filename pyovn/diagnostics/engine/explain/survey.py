"""Computes the traffic between two groups of endpoints.

All senders of one switch are followed together, to all targets at once.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import cached_property
from itertools import product
from typing import NamedTuple

from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.example import Example
from pyovn.diagnostics.engine.explain.question import PacketKind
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


class Reachability:
    """The traffic from some endpoints to others, between any of their addresses. Its packet sets may overlap."""

    def __init__(self, network: ReadNetwork, senders: EndSet, targets: EndSet, terms: SurveyTerms) -> None:
        self._network = network
        self.senders = _numbered(network, senders)
        self.targets = _numbered(network, targets)
        own = _between(network, _within_one_vm(network, senders, targets))
        self.asked = subtract(
            [(_elements(network, senders), _elements(network, targets), *box[PROTOCOL:]) for box in terms.traffic], own
        )
        self.passages = list(_passages(network, senders, targets, terms))
        self.at_risk = _real([box for each in self.passages for box in each.at_risk])
        if terms.by_aliases and (others := _aliases(network, targets)):
            self.targets = self.targets | _numbered(network, others)
            self.passages += _passages(network, senders, others, terms)
            own += _between(
                network, ((end, alias) for end in senders for alias in aliases(network, end) if alias in others)
            )
        self.arrives = _real(subtract([box for each in self.passages for box in each.arrives], own))
        self.answered = _real(subtract([box for each in self.passages for box in each.answered], own))

    @cached_property
    def reliable(self) -> list[Box]:
        """The packets that always arrive and get replies."""
        return subtract(self.answered, self.at_risk)

    @cached_property
    def _unreliable(self) -> list[Box]:
        return _real(subtract(self.asked, self.reliable))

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
        return _real(subtract(self.arrives, self.answered))

    def only_by(self, *, ipv6: bool) -> list[Box]:
        """The packets that succeed in this address family and fail in the other."""
        own, others = (
            [each for each in self.passages if each.context.sender.ipv6 == family] for family in (ipv6, not ipv6)
        )
        tried = {(each.context.sender.everybody, each.context.receiver.everybody) for each in others}
        boxes = [box for each in own for box in each.answered] if tried else []
        return _real(subtract(intersect(boxes, tried), (box for each in others for box in each.answered)))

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
        for context, each in (
            (passage.context, each) for passage in self.passages for each in passage.arrivals if not each.is_echo_reply
        ):
            outport = each.fields[OUTPORT]
            address = each.destination
            port = each.fields[slot.TP_DST]
            there = context.network.port_at(outport)
            for target, boxes in cases(context.receiver.ip, divide(each.boxes, TARGET, context.receiver.portless)[0]):
                text = text_of(address, ipv6=each.ipv6) if isinstance(address, int) and address != target else ""
                if there is not None and (text or there.kind not in OUTWARD):
                    yield Landing(there.name, text, port if isinstance(port, int) and text else 0), as_traffic(boxes)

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
        return self.senders[sender]._replace(addresses=(str(source),)), self.targets[target]._replace(
            addresses=(str(destination),)
        )


def _between(network: ReadNetwork, pairs: Iterable[tuple[End, End]]) -> list[Box]:
    """All packets from the first endpoint of each pair to the second."""
    return [
        (1 << network.end_number(sender.key), 1 << network.end_number(target.key), -1, -1, -1)
        for sender, target in pairs
    ]


def _within_one_vm(network: ReadNetwork, senders: EndSet, targets: EndSet) -> Iterator[tuple[End, End]]:
    """The pairs of a virtual port and the VM that holds its address, in both directions."""
    yield from (
        (one, other) for one in _on_other_ports(network, senders) for other in targets if is_one_vm(network, one, other)
    )
    yield from (
        (one, other) for other in _on_other_ports(network, targets) for one in senders if is_one_vm(network, one, other)
    )


@remembered
def _on_other_ports(network: ReadNetwork, ends: EndSet) -> list[End]:
    """The endpoints whose key is not the name of their port, such as virtual ports that a VM has claimed."""
    return [end for end in ends if end.port and end.port.name != end.key]


def _real(boxes: list[Box]) -> list[Box]:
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
def _elements(network: ReadNetwork, ends: EndSet) -> int:
    return sum(1 << number for number in _numbered(network, ends))


@remembered
def _aliases(network: ReadNetwork, ends: EndSet) -> EndSet:
    return frozenset(alias for end in ends for alias in aliases(network, end)) - ends


def _passages(network: ReadNetwork, senders: EndSet, targets: EndSet, terms: SurveyTerms) -> Iterator[Passage]:
    """Follow the traffic from each sender address to each target address.

    External senders use the nearest entry port.
    """
    ways = (
        _by_entry(network, senders, targets, terms)
        if any(end.port is None for end in senders)
        else _of_vms(network, senders, targets)
    )
    for (some, entry, ends), ipv6 in product(ways, terms.families):
        for sender in _parties(network, some, SENDER, ipv6, entry):
            for target in _parties(network, ends, TARGET, ipv6, None):
                yield _passage(network, sender, target, terms._replace(by_aliases=False, families=()))


def _of_vms(
    network: ReadNetwork, senders: EndSet, targets: EndSet
) -> Iterator[tuple[EndSet, LogicalPort | None, EndSet]]:
    """Like `_by_entry`, for senders with ports. They use these ports, except for nodes that send to services."""
    nodes = {end: node for end in senders if (node := node_of(network, end.key))}
    yield senders.difference(nodes), None, targets
    for end, node in nodes.items():
        services = frozenset(target for target in targets if bridged_sender(network, end, target))
        yield frozenset([end]), None, targets - services
        yield frozenset([end._replace(port=None, addresses=node.masquerade())]), node.localnet, services


def _by_entry(
    network: ReadNetwork, senders: EndSet, targets: EndSet, terms: SurveyTerms
) -> Iterator[tuple[EndSet, LogicalPort, EndSet]]:
    """The external senders that enter by the same port, with that port and the targets for which they use it."""
    alike: dict[tuple[object, ...], list[End]] = {}
    for sender in sorted(senders, key=lambda end: end.key):
        places = (
            *stated_ports(network, sender),
            *beside_stated_router(network, sender),
            *ports_toward_zone(network, sender),
            *exits_toward(network, sender),
        )
        alike.setdefault((is_on_internet(network, sender), uplinks_of(network, sender), *places), []).append(sender)
    for some in alike.values():
        behind: dict[LogicalPort, list[End]] = {}
        for entries, end in (ways_in(network, some[0], end, is_translated=not terms.by_aliases) for end in targets):
            for entry in entries:
                behind.setdefault(entry, []).append(end)
        yield from ((frozenset(some), entry, frozenset(ends)) for entry, ends in behind.items())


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
