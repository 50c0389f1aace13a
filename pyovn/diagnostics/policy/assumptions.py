"""Finds the new assumptions that a `must` line needs after a change. Its logical flows still pass the traffic, but the machines, hosts
and physical networks on its path may not.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from itertools import product
from typing import TypeVar

from pyovn.diagnostics.explain.dhcp import without_lease
from pyovn.diagnostics.explain.listing import explained
from pyovn.diagnostics.explain.survey import USUAL_SOURCE_PORTS, Reachability, SurveyTerms, survey
from pyovn.diagnostics.explain.unknown import is_stranger, undecided
from pyovn.diagnostics.network.addresses import parse_address
from pyovn.diagnostics.network.endpoints import INTERNET
from pyovn.diagnostics.network.errors import Unclear
from pyovn.diagnostics.network.fetch import hiding
from pyovn.diagnostics.network.groups import EndSet, ends_in
from pyovn.diagnostics.network.translations import is_inside_address
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.outside.inner_networks import inner_entries
from pyovn.diagnostics.outside.routers import external_gateways
from pyovn.diagnostics.policy.claims import Claims, is_on_link
from pyovn.diagnostics.policy.dependencies import Dependency
from pyovn.diagnostics.policy.expectations import Expectation, groups_of
from pyovn.diagnostics.policy.preview import Preview
from pyovn.diagnostics.reach.parties import Party
from pyovn.diagnostics.reach.passage import Passage
from pyovn.diagnostics.reach.space import SENDER, SOURCE_PORT, TARGET, Box, divide, intersect, members, spread, subtract, to_others
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import RouterAdvertisements

T = TypeVar("T")


class _Traffic:
    """The traffic of a `must` line, before and after a change."""

    def __init__(self, before: ReadNetwork, after: ReadNetwork, expected: Expectation) -> None:
        self.expected, self.before, self.after = expected, parts_of(before, expected), parts_of(after, expected)
        self.old_hops, self.hops = self.both(Reachability.assumed)
        """The addresses that are assumed to exist, each with the port that leads to it."""
        self.old_landings, self.landings = self.both(lambda part: (landing for landing, _ in part.landings()))
        self.old_outside, self.outside = self.both(Reachability.physical_targets)
        self.targets = [end for part in self.after for end in part.targets.values()]
        self.addresses = {address for end in self.targets for address in end.addresses} | {ip for ip, _ in self.hops}
        """The addresses of the targets and next hops."""
        self.named = {end.port.name for ends in ends_of(after, expected) for end in ends if end.port}

    def both(self, find: Callable[[Reachability], Iterable[T]]) -> tuple[set[T], set[T]]:
        """All results of a function, before and after the change."""
        return {each for part in self.before for each in find(part)}, {each for part in self.after for each in find(part)}


class Assumptions:
    """The assumptions that one change adds to `must` lines."""

    def __init__(self, preview: Preview, networks: Sequence[ReadNetwork], needs: Sequence[Dependency], up: Collection[str]) -> None:
        """`up` has the names of the ports that are up, if the preview lacks the hosts' state."""
        (self._before, self._after), self._up = networks, up
        self._claims = Claims(preview, self._before, self._after)
        self._routed = [each for each in needs if each.column == "external_ip" and not is_on_link(self._after, each.row)]
        self._doubtful = [(each, self._without(preview, each.ports)) for each in needs if each.ports]

    def _without(self, preview: Preview, names: Collection[str]) -> ReadNetwork:
        """The network after the change, without these ports."""
        northbound, southbound = preview.fetches
        return ReadNetwork(northbound, hiding(southbound, {port.uuid for port in map(self._after.port, names) if port}))

    def of(self, expected: Expectation) -> Iterator[str]:
        """A sentence for each new assumption of the part of a line that passes before the change."""
        yield from self._deleted_targets(expected)
        expected = _passing_part(self._before, expected)
        if not _passes(self._before, expected):
            return
        traffic = _Traffic(self._before, self._after, expected)
        finders = (
            self._meanings, self._next_hops, self._external_addresses, _ways_out, _routes_of_vms, self._receivers_outside, _backend_ports,
            self._segments, self._dependencies, _families, _lost_addresses, _lost_snat, self._leases, self._advertisements,
            self._entries, self._faults_of_hosts, self._stopped_receivers,
        )  # fmt: skip
        yield from (sentence for find in finders for sentence in find(traffic))

    def _deleted_targets(self, expected: Expectation) -> Iterator[str]:
        """The VIPs and NAT addresses that would be gone, if a physical router may deliver the line's traffic to them now."""
        for part in (each for each in parts_of(self._before, expected) if each.missing):
            hoped = members(spread([box for boxes, _ in undecided(self._before, part) for box in boxes], TARGET))
            inside = (part.targets[each] for each in hoped if is_inside_address(self._before, part.targets[each]))
            yield from (f"no router would have the address {end.key}" for end in inside if is_stranger(self._after, end))

    def _meanings(self, traffic: _Traffic) -> Iterator[str]:
        """The addresses in a line that stand for a port on only one side of the change. The line then holds for other traffic."""
        for ends in zip(ends_of(self._before, traffic.expected), ends_of(self._after, traffic.expected)):
            old, new = ({end.key for end in some if end.port is None} for some in ends)
            yield from (f"{address} would become the address of a port" for address in sorted(old - new))
            yield from (f"{address} would no longer lead to its port" for address in sorted(new - old))

    def _entries(self, traffic: _Traffic) -> Iterator[str]:
        """The senders without a port that would be assumed on another physical network, because an inner network of a router gains or loses
        their subnet or their route.
        """
        senders = {end for part in traffic.before for end in part.senders.values() if end.port is None}
        goals = {end.port.datapath if end.port else "": end for end in traffic.targets}.values()
        for end in sorted(senders, key=lambda each: each.key):
            networks = self._before, self._after
            old, new = ({each.segment(port) for goal in goals for port in inner_entries(each, end, goal)} for each in networks)
            if old - new or (new and not old):
                yield f"{end.name} would have to be on another physical network or VLAN"

    def _next_hops(self, traffic: _Traffic) -> Iterator[str]:
        old, new = traffic.both(Reachability.assumed_by_replies)
        # The replies of a new router may use the default gateway of the others. Replies to a sender outside need no further machine.
        senders = {ip for part in traffic.after for end in part.senders.values() for ip in end.addresses}
        new = {(ip, port) for ip, port in new if ip not in senders and not _is_default_gateway(self._before, ip, port)}
        known = {(ip, _behind(self._before, port)) for ip, port in traffic.old_hops | old}
        needed = ((ip, port) for ip, port in sorted(traffic.hops | new) if (ip, _behind(self._after, port)) not in known)
        yield from (f"it would need a machine with the address {ip} behind {port}" for ip, port in needed)

    def _external_addresses(self, traffic: _Traffic) -> Iterator[str]:
        """The addresses that machines outside would have to route to OVN, or for which several routers would answer."""
        old, new = traffic.both(Reachability.external_addresses)
        yield from (_depending(need) for need in self._routed if str(parse_address(need.row)) in new - old)
        yield from self._claims.conflicts(new | traffic.addresses)

    def _receivers_outside(self, traffic: _Traffic) -> Iterator[str]:
        """The addresses, such as deleted VIPs and mistyped backends, for which packets would newly go to a physical network. The
        analysis assumes that a machine there has any address. Targets that were outside before are left out.
        """
        if new := traffic.outside - traffic.old_outside:
            new -= {ip for end in traffic.targets if end.key == INTERNET.key or is_stranger(self._before, end) for ip in end.addresses}
        yield from (f"it would send packets for {ip} to a physical network, and need a machine there" for ip in sorted(new))

    def _segments(self, traffic: _Traffic) -> Iterator[str]:
        """The segments of a switch that the traffic would no longer use. The other segments need not reach its hosts."""
        old, new = traffic.both(Reachability.localnets)
        kept = {self._after.segment(port) for port in new}
        lost = (port for port in old if len(self._before.localnets(port.datapath)) > 1 and self._before.segment(port) not in kept)
        yield from (f"it would no longer use the physical network and VLAN of {name}" for name in sorted(port.name for port in lost))

    def _dependencies(self, traffic: _Traffic) -> Iterator[str]:
        """The dependencies whose ports the line needs."""
        for need, network in self._doubtful:
            if not traffic.named.isdisjoint(need.ports) or self._is_worse_in(network, traffic):
                yield _depending(need)

    def _is_worse_in(self, network: ReadNetwork, traffic: _Traffic) -> bool:
        """Whether a network without some ports loses any of the traffic or one of its families, or needs a new next hop. Such a next hop
        is assumed when a VM with `unknown` addresses stands in for a missing localnet port, which is not a real alternative path.
        """
        if not _passes(network, traffic.expected) or any(self._lost_on_hosts(network, traffic.expected)):
            return True
        without = _Traffic(self._after, network, traffic.expected)
        return bool(without.hops - traffic.hops) or any(_families(without))

    def _leases(self, traffic: _Traffic) -> Iterator[str]:
        """The VMs and backends whose DHCP discovery gets no reply after the change, unless it got none before either."""
        names = traffic.named | {each.name for each in traffic.landings if each.port}
        after = without_lease(self._after, filter(None, map(self._after.port, names)))
        losing = after - without_lease(self._before, filter(None, map(self._before.port, after)))
        yield from (f"{name} would get no DHCP reply" for name in sorted(losing))

    def _advertisements(self, traffic: _Traffic) -> Iterator[str]:
        """The switches whose VMs need an IPv6 router, and would learn other routers or prefixes from advertisements than they do now."""
        switches = {switch for part in traffic.after for each in part.passages for switch, hop, _ in each.routers if hop.ipv6}
        for switch in sorted(switches, key=lambda each: each.name):
            old, new = (_advertised(network, switch.uuid) for network in (self._before, self._after))
            if old and old != new:
                yield f"the VMs of switch {switch.name} would get other router advertisements, or none"

    def _faults_of_hosts(self, traffic: _Traffic) -> Iterator[str]:
        """The reasons why traffic that passes now would be lost on the hosts as they are, for example at an unbound port."""
        for part, lost in self._lost_on_hosts(self._after, traffic.expected):
            example = explained(self._after, part, min(lost), on_hosts=True)
            reason = example.notes[0] if example.reached and example.notes else example.sentence
            yield f"it would fail on the hosts as they are now: {reason}"

    def _lost_on_hosts(self, network: ReadNetwork, expected: Expectation) -> Iterator[tuple[Reachability, list[Box]]]:
        """The packets that pass now, but not in `network` with the hosts as they are."""
        for part in (each for each in parts_of(network, expected, on_hosts=True) if each.missing):
            passing = [box for each in parts_of(self._before, expected, on_hosts=True) for box in each.reliable]
            if lost := to_others(intersect(part.missing, passing)):
                yield part, lost

    def _stopped_receivers(self, traffic: _Traffic) -> Iterator[str]:
        """The VMs that would newly get traffic for a VIP or NAT address, although their ports are not up."""
        old, new = ({each.name for each in landings} for landings in (traffic.old_landings, traffic.landings))
        ports = filter(None, map(self._after.port, sorted(new - old - set(self._up)))) if self._up else ()
        yield from (f"it would need {port.name}, whose port is not up" for port in ports if not port.kind)


def ends_of(network: ReadNetwork, expected: Expectation) -> list[EndSet]:
    """The senders and the targets of an expectation. Empty if its names cannot be resolved."""
    try:
        return list(map(ends_in, groups_of(network, expected)))
    except Unclear:
        return []


def parts_of(network: ReadNetwork, expected: Expectation, *, on_hosts: bool = False) -> list[Reachability]:
    """The traffic of a `must` line. Empty if its names cannot be resolved."""
    try:
        senders, targets = groups_of(network, expected)
        return survey(network, senders, targets, SurveyTerms(expected.traffic, on_hosts))
    except Unclear:
        return []


def _passes(network: ReadNetwork, expected: Expectation) -> bool:
    """Whether the logical flows pass all traffic of a `must` line. The line may still be unclear."""
    parts = parts_of(network, expected)
    return any(part.targets for part in parts) and not any(part.missing for part in parts)


def _passing_part(network: ReadNetwork, expected: Expectation) -> Expectation:
    """A `must` line without the targets that no sender reaches, and without the senders that miss any other target."""
    parts = parts_of(network, expected)
    reached = spread((box for part in parts for box in part.reliable), TARGET)
    missing = [(part, *divide(part.missing, TARGET, reached)) for part in parts]
    missing = [(part, to_others(some), others) for part, some, others in missing]
    senders = {part.senders[each].key for part, boxes, _ in missing for each in members(spread(boxes, SENDER))}
    targets = {part.targets[each].key for part, _, boxes in missing for each in members(spread(boxes, TARGET))}
    return expected._replace(left_out=(frozenset(senders), frozenset(targets))) if senders or targets else expected


def _depending(need: Dependency) -> str:
    return f"it would depend on {need.table} {need.row}: {need.sentence}"


def _ways_out(traffic: _Traffic) -> Iterator[str]:
    """The changes for traffic that goes to another availability zone, or to an address behind a VM. Its receivers may not follow them."""
    kept, known = {ip for ip, _ in traffic.hops}, [(ip, port) for ip, port in sorted(traffic.old_hops) if ip in traffic.addresses]
    yield from (f"it would no longer send packets for {ip} to {port}" for ip, port in known if ip not in kept)
    leaving = traffic.outside - traffic.old_outside
    yield from (f"it would send some packets for {ip} to a physical network instead of {port}" for ip, port in known if ip in leaving)
    old, new = traffic.both(Reachability.sources_for_other_zones)
    yield from (f"another availability zone would need a route to {ip}" for ip in sorted(new - old))


def _lost_snat(traffic: _Traffic) -> Iterator[str]:
    """The senders whose packets would go to a physical network without the SNAT that they get now."""
    for ipv6 in (False, True):
        old = [part.leaving_for_outside(ipv6=ipv6) for part in traffic.before]
        translated = subtract([box for _, boxes in old for box in boxes], [box for boxes, _ in old for box in boxes])
        for part in traffic.after if translated else ():
            # A VM opens no connections from the port on which it is a backend, and only those may need the rule.
            lost = (box for box in intersect(part.leaving_for_outside(ipv6=ipv6)[0], translated) if box[SOURCE_PORT] & USUAL_SOURCE_PORTS)
            senders = members(spread(lost, SENDER))
            yield from (f"machines outside would need a route to {part.senders[each].family(ipv6=ipv6)[0]}" for each in senders)


def _routes_of_vms(traffic: _Traffic) -> Iterator[str]:
    """The routers that VMs would newly have to prefer to another one in their subnet."""
    old, new = traffic.both(lambda part: (each for passage in part.passages for each in passage.routers))
    guessed = {(switch.name, str(hop)) for switch, hop, is_guessed in new if is_guessed}
    guessed -= {(switch.name, str(hop)) for switch, hop, _ in old}
    yield from (f"the VMs of switch {switch} would need a route via {hop}" for switch, hop in sorted(guessed))


def _backend_ports(traffic: _Traffic) -> Iterator[str]:
    used = {each.port for each in traffic.old_landings if each.port}
    new = (each for each in sorted(traffic.landings) if used and each.port and each.port not in used)
    yield from (f"it would need {each.name} to listen on port {each.port}" for each in new)


def _families(traffic: _Traffic) -> Iterator[str]:
    """The address families in which alone some traffic would pass, although it passes in the other one before the change."""
    for ipv6 in (False, True):
        single = [box for part in traffic.after for box in part.without_node_ports(part.only_by(ipv6=ipv6))]
        earlier = [box for part in traffic.before for each in part.passages if each.context.sender.ipv6 != ipv6 for box in each.answered]
        if to_others(intersect(single, earlier)):
            yield f"it would pass only by IPv{6 if ipv6 else 4}"


def _lost_addresses(traffic: _Traffic) -> Iterator[str]:
    """The addresses of VMs with several of one family that would lose traffic, unless a new address replaces them."""
    asked = [box for part in traffic.after for box in part.asked]
    for dimension, ipv6 in product((SENDER, TARGET), (False, True)):
        old, new = (_by_address(parts, dimension, ipv6=ipv6) for parts in (traffic.before, traffic.after))
        for element in (each for each in old if len(old[each]) > 1):
            losses = _losses(old[element], new.get(element, {}), divide(asked, dimension, 1 << element)[0])
            yield from (f"it would no longer pass {'from' if dimension == SENDER else 'to'} the address {each}" for each in losses)


def _losses(old: dict[str, list[Passage]], new: dict[str, list[Passage]], asked: list[Box]) -> Iterator[str]:
    """The addresses of one VM by which some of the packets in `asked` pass only before the change."""
    for address in (each for each in old if each in new or new.keys() <= old.keys()):
        before, after = ([box for each in side.get(address, ()) for box in each.answered] for side in (old, new))
        if to_others(subtract(intersect(before, asked), after)):
            yield address


def _by_address(parts: list[Reachability], dimension: int, *, ipv6: bool) -> dict[int, dict[str, list[Passage]]]:
    """For each sender or target, the passages of each of its addresses."""
    by_party: dict[Party, list[Passage]] = {}
    for passage in (each for part in parts for each in part.passages if each.context.sender.ipv6 == ipv6):
        by_party.setdefault(passage.context.sender if dimension == SENDER else passage.context.receiver, []).append(passage)
    found: dict[int, dict[str, list[Passage]]] = {}
    for party, passages in by_party.items():
        for element, member in party.members.items():
            found.setdefault(element, {}).setdefault(str(member.address), []).extend(passages)
    return found


def _behind(network: ReadNetwork, name: str) -> tuple[str, int] | str:
    """The physical network and VLAN of a localnet port, which other ports may share. For any other port, its name."""
    port = network.port(name)
    return network.segment(port) if port and port.kind == "localnet" else name


def _advertised(network: ReadNetwork, switch: str) -> set[tuple[str, int, int, bool]]:
    """The IPv6 prefixes that routers advertise on a switch: each router's northbound uuid, the prefix, its mask, and whether VMs need
    DHCPv6 for an address.
    """
    prefixes = [(port, own) for port, own in network.routers(switch) if own.ipv6]
    rows = network.northbound.among(nb.LogicalRouterPort, "name", [port.name for port, _ in prefixes], columns="name ipv6_ra_configs")
    modes = {row.name: RouterAdvertisements.address_mode(row.ipv6_ra_configs) for row in rows}
    advertising = ((network.datapath(port.datapath), own, mode) for port, own in prefixes if (mode := modes.get(port.name)))
    return {(router.northbound, own.ip & own.mask, own.mask, mode == "dhcpv6_stateful") for router, own, mode in advertising}


def _is_default_gateway(network: ReadNetwork, address: str, name: str) -> bool:
    """Whether routers or VMs use an address behind a localnet port as their default gateway."""
    port = network.port(name)
    return port is not None and address in map(str, external_gateways(network, port.datapath))
