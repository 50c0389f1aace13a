"""Compares the facts about the outside that the traffic of a `must` line uses before and after a change.

Logical flows can pass the traffic on both sides of a change that breaks it. So the traffic may need no new fact: only
those that it uses today are known to be true. It may also lose no alternative, such as an address family, because the
VMs may use just that one.

For example, a change makes a VIP lead to port 8080 of its backend instead of port 80. The flows deliver the traffic as
before, but `changed_facts` says "it would need web1 to listen on port 8080".
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from functools import cached_property
from itertools import chain, product
from typing import NamedTuple

from pyovn.diagnostics.engine.explain.dhcp import without_lease
from pyovn.diagnostics.engine.reach.exchange import Sending
from pyovn.diagnostics.engine.reach.parties import Party
from pyovn.diagnostics.engine.reach.space import SENDER, Box, divide, intersect, subtract, subtract_similar, to_others
from pyovn.diagnostics.engine.reach.used_facts import UsedFact
from pyovn.diagnostics.engine.reach.values import INPORT, cases
from pyovn.diagnostics.engine.undecided.contested import routers_by_address
from pyovn.diagnostics.model.database.fetch import present
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.endpoints.lookup import gateways_of_one_host
from pyovn.diagnostics.model.network.addresses import is_within, text_of
from pyovn.diagnostics.model.network.view import OUTWARD, PAIRED, ReadNetwork
from pyovn.diagnostics.model.network.words import place
from pyovn.diagnostics.model.outside.facts import Fact, FactKind
from pyovn.diagnostics.model.outside.guests import advertised
from pyovn.diagnostics.model.outside.segments import physical_ports, ports_on_segment
from pyovn.diagnostics.tools.policy.expectations import Expectation, ends_of, parts_of
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import SwitchPortOptions

_ALL_PACKETS: list[Box] = [(-1, -1, -1, -1, -1)]
_FOR_EACH_VM = (FactKind.ROUTE, FactKind.ZONE_ROUTE, FactKind.STATIC_ADDRESS)
"""The kinds of facts that every new member of a group brings with it. They count only for traffic that passes before
the change.
"""


def changed_facts(before: LineFacts, after: LineFacts) -> Iterator[str]:
    """A sentence for each fact that the traffic needs only after a change, and for each alternative that it has only
    before.
    """
    needed_today = {fact.key for fact, _ in before.needs(before)}
    for fact, boxes in after.needs(before):
        if fact.is_known or fact.key in needed_today or not after.parts:
            continue
        if fact.kind in _FOR_EACH_VM:
            boxes = intersect(boxes, before.answered)
        passing = after.parts[0].without_node_ports(intersect(boxes, after.answered))
        if to_others(passing):
            yield f"it would need {fact.sentence}"
    kept = {fact.key: boxes for fact, boxes in after.alternatives(before)}
    asked = [box for part in after.parts for box in part.asked] or _ALL_PACKETS
    for fact, boxes in before.alternatives(before):
        if fact.is_known:
            continue
        lost = subtract_similar(boxes, kept.get(fact.key, []))
        if to_others(intersect(lost, asked)):
            yield f"it would lose {fact.sentence}"


class _EndInFamily(NamedTuple):
    """A sender or a target, with one address family."""

    dimension: int
    element: int
    ipv6: bool


class LineFacts:
    """The traffic of a `must` line in one network. The methods' `today` is the same line before the change."""

    def __init__(self, network: ReadNetwork, expected: Expectation, up: Collection[str] = ()) -> None:
        """`up` has the names of the ports that are up, if the network lacks the hosts' state."""
        self.network = network
        self.parts = parts_of(network, expected)
        self._ends = ends_of(network, expected)
        self._up = up
        self.ports = {end.port for end in chain(*self._ends) if end.port}
        self.answered = [box for part in self.parts for box in part.answered]
        self._passages = [passage for part in self.parts for passage in part.passages]
        self._sendings = [sending for passage in self._passages for sending in passage.sendings if sending.arrivals]
        self._landings = [landing for part in self.parts for landing in part.landings()]

    def needs(self, today: LineFacts) -> Iterator[UsedFact]:
        """The facts that must be true for the traffic to pass."""
        of_paths = (part.facts() for part in self.parts)
        return chain(self._plain_addresses(), *of_paths, self._of_vms(today), self._of_other_routers(today.network))

    def alternatives(self, today: LineFacts) -> Iterator[UsedFact]:
        """The endpoints, segments, families and addresses that the traffic can use, each with all of its packets."""
        return chain(self._plain_addresses(), self._segments(), self._families(), self._vm_addresses(today))

    def _plain_addresses(self) -> Iterator[UsedFact]:
        """If an address in a line stands for a port on only one side of a change, the line holds for other traffic
        there.
        """
        for dimension, ends in enumerate(self._ends):
            for key in sorted(end.key for end in ends if end.port is None):
                sentence = f"{key} as an address that leads to no port"
                yield Fact(FactKind.PLAIN_ADDRESS, (dimension, key), sentence), _ALL_PACKETS

    def _of_vms(self, today: LineFacts) -> Iterator[UsedFact]:
        """That the receivers listen and run, and that the VMs without DHCP have static addresses."""
        network = self.network
        ports = set(self.ports)
        is_new_service = not any(landing.port for landing, _ in today._landings)
        for (name, _, l4_port), boxes in self._landings:
            port = network.port(name)
            guest = network.guests.get(name)
            if l4_port:
                ports.update(present(port))
                is_known = is_new_service or bool(guest and l4_port in guest.listens)
                yield Fact(FactKind.LISTENER, l4_port, f"{name} to listen on port {l4_port}", is_known), boxes
            if self._up and port and not port.kind:
                yield Fact(FactKind.RUNNING, name, f"{name}, whose port is not up", name in self._up), boxes
        for name in sorted(without_lease(network, ports)):
            sentence = f"a static address in {name}, which would get no DHCP reply"
            yield Fact(FactKind.STATIC_ADDRESS, name, sentence), self.answered
        yield from self._of_advertisements(today.network)

    def _of_advertisements(self, today: ReadNetwork) -> Iterator[UsedFact]:
        """That VMs which send IPv6 through a router cope with a change of its advertisements."""
        for sending in self._sendings:
            sent = sending.packets
            switch = sent.datapath
            is_routed = sent.ipv6 and sending.next_hop != sent.destination
            if not is_routed or self.network.kind_at(sent.fields[INPORT]) in OUTWARD:
                continue
            old = advertised(today, switch.uuid)
            if old and old != advertised(self.network, switch.uuid):
                sentence = f"the VMs of {place(switch)} to work with other router advertisements, or none"
                yield Fact(FactKind.ADVERTISEMENTS, switch.uuid, sentence), self.answered

    def _of_other_routers(self, today: ReadNetwork) -> Iterator[UsedFact]:
        """That a router which starts to answer ARP for a destination or a next hop does not take its packets."""
        steps = chain.from_iterable(sending.walk.forwarded for sending in self._sendings if sending.walk)
        if self.network is today or not any(step.datapath.uuid in physical_ports(self.network) for step in steps):
            return
        for (name, prefix), sending in product(_new_claims(self.network, today), self._sendings):
            for address in _resolved_addresses(sending):
                if is_within(address, prefix):
                    sentence = f"the physical network not to learn {address} from {name}"
                    yield Fact(FactKind.ARP_REPLY, address, sentence), _ALL_PACKETS

    def _segments(self) -> Iterator[UsedFact]:
        """The segments that carry unicast packets.

        If a switch has only one, the facts of the paths show whether it is needed.
        """
        network = self.network
        ports = []
        for sending in chain(*(passage.sendings for passage in self._passages if passage.answered)):
            for arrival in sending.arrivals:
                ports.append(network.localnet_at(sending.packets.fields[INPORT]))
                ports += (network.port(name) for _, name in arrival.assumed)
                for fact in arrival.facts:
                    if fact.segment:
                        ports += ports_on_segment(network, fact.segment)
        for port in dict.fromkeys(ports):
            if port and port.kind == "localnet" and "unknown" in port.addresses:
                sentence = f"its path through the physical network and VLAN of {port.name}"
                is_only_one = len(network.localnets(port.datapath)) == 1
                yield Fact(FactKind.SEGMENT, network.segment(port), sentence, is_only_one), _ALL_PACKETS

    def _families(self) -> Iterator[UsedFact]:
        """IPv4 and IPv6, each with the packets that it carries."""
        for ipv6 in (False, True):
            boxes = []
            for part in self.parts:
                passages = [passage for passage in part.passages if passage.context.sender.ipv6 == ipv6]
                answered = [box for passage in passages for box in passage.answered]
                unanswered = part.without_node_ports(subtract(part.asked, answered))
                boxes += subtract(part.asked, unanswered)
            yield Fact(FactKind.FAMILY, ipv6, f"its path by IPv{6 if ipv6 else 4}"), boxes

    def _vm_addresses(self, today: LineFacts) -> Iterator[UsedFact]:
        """The addresses of the VMs that have several of one family today.

        A new address stands in for those that are gone.
        """
        for end, old in today._by_address.items():
            new = self._by_address.get(end, {})
            if len(old) <= 1:
                continue
            has_new_address = not new.keys() <= old.keys()
            for address in old:
                boxes = new.get(address, _ALL_PACKETS if has_new_address else [])
                own_boxes, _ = divide(boxes, end.dimension, 1 << end.element)
                sentence = f"its path {'from' if end.dimension == SENDER else 'to'} the address {address}"
                yield Fact(FactKind.VM_ADDRESS, (end, address), sentence), own_boxes

    @cached_property
    def _by_address(self) -> dict[_EndInFamily, dict[str, list[Box]]]:
        """For each address of each endpoint, the answered packets of the parties that have it."""
        by_party: dict[Party, list[Box]] = {}
        for passage in self._passages:
            for party in (passage.context.sender, passage.context.receiver):
                by_party.setdefault(party, []).extend(passage.answered)
        found: dict[_EndInFamily, dict[str, list[Box]]] = {}
        for party, boxes in by_party.items():
            for element, member in party.members.items():
                by_address = found.setdefault(_EndInFamily(party.dimension, element, party.ipv6), {})
                by_address.setdefault(str(member.address), []).extend(boxes)
        return found


def _resolved_addresses(sending: Sending) -> Iterator[str]:
    """The destinations and the external next hops of the packets that arrive."""
    for arrival in sending.arrivals:
        next_hops = [hop for hop, _ in arrival.assumed]
        for field in (sending.packets.destination, *next_hops):
            for number, _ in cases(field, arrival.boxes):
                yield text_of(number, ipv6=arrival.ipv6)


@remembered
def _new_claims(network: ReadNetwork, today: ReadNetwork) -> list[tuple[str, str]]:
    """The prefixes on physical networks for which a further router starts to answer ARP, each after a name for that
    router.

    `undecided/contested.py` trusts gateway routers and ARP proxies to share addresses on purpose. A change does not get
    that trust.
    """
    claims = sorted(_arp_proxies(network) - _arp_proxies(today))
    for address, routers in routers_by_address(network).items():
        if len(routers) > 1 and len(routers) > len(routers_by_address(today).get(address, ())):
            is_on_link = any(
                is_within(address, own.with_length)
                for switch in physical_ports(network)
                for _, own in network.routers(switch)
            )
            if is_on_link and len(gateways_of_one_host(network, address)) < len(routers):
                claims.append(("a further router that has it", address))
    return claims


def _arp_proxies(network: ReadNetwork) -> set[tuple[str, str]]:
    names = [port.name for switch in physical_ports(network) for kind in PAIRED for port in network.ports(switch, kind)]
    rows = network.northbound.among(nb.LogicalSwitchPort, "name", names)
    return {
        (f"the arp_proxy of {row.name}", word)
        for row in rows
        for word in SwitchPortOptions.arp_proxy(row.options).split()
    }
