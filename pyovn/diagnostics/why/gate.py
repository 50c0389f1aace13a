"""Finds the `must` and `never` expectations that a northbound change would newly break."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from pyovn.diagnostics.reach.addresses import parse_address
from pyovn.diagnostics.reach.network import ReadNetwork
from pyovn.diagnostics.reach.outside import physical_ports, subnets
from pyovn.diagnostics.reach.ranges import Undecidable
from pyovn.diagnostics.reach.space import Box, is_to_itself, subtract
from pyovn.diagnostics.why.dependencies import Dependency
from pyovn.diagnostics.why.dhcp import without_lease
from pyovn.diagnostics.why.duplicates import routers_by_address
from pyovn.diagnostics.why.endpoints import INTERNET
from pyovn.diagnostics.why.expectations import OK, UNCLEAR, CheckResult, Expectation, check, groups_of
from pyovn.diagnostics.why.exposure import ExposureTerms, arrivals
from pyovn.diagnostics.why.groups import EndSet, ends_in
from pyovn.diagnostics.why.listing import explained
from pyovn.diagnostics.why.preview import Preview, hiding
from pyovn.diagnostics.why.result import Ambiguous, Unclear
from pyovn.diagnostics.why.survey import Reachability, SurveyTerms, survey
from pyovn.diagnostics.why.unknown import doubts_of, is_stranger, undecided
from pyovn.diagnostics.why.unusual import only_in
from pyovn.northd.vip_sets import VIP_SETS
from pyovn.schemas import nb, sb

WITH_UPSTREAM = (
    "it would fail with upstream's ovn-northd; if the network runs pyovn's, repeat the command on the machine where that is active"
)


class Gate:
    """Checks expectations on the logical networks before and after a change."""

    def __init__(self, preview: Preview, needs: Sequence[Dependency], *, well_behaved: bool = False, up: Collection[str] = ()) -> None:
        """`up` has the names of the ports that are up, if the preview lacks the hosts' state."""
        self._before, self._after = preview.networks()
        self._up = up
        self._upstream = preview.upstream_networks()
        is_claiming = any(each.new and each.table in (nb.NAT, nb.LogicalRouterPort) for each in preview.northbound)
        is_claiming = is_claiming or any(
            isinstance(each.new, sb.AddressSet) and each.new.name.startswith(VIP_SETS) for each in preview.southbound
        )
        self._shared = _newly_shared(self._before, self._after) if is_claiming else set()
        self._well_behaved = well_behaved
        self._routed = [each for each in needs if each.column == "external_ip" and not _is_on_link(self._after, each.row)]
        self._doubtful = [(each, self._without(preview, each.ports)) for each in needs if each.ports]

    def _without(self, preview: Preview, names: Collection[str]) -> ReadNetwork:
        """The network after the change, without these ports."""
        northbound, southbound = preview.fetches
        return ReadNetwork(northbound, hiding(southbound, {port.uuid for port in map(self._after.port, names) if port}))

    def newly_failing(self, expectations: Sequence[Expectation]) -> Iterator[CheckResult]:
        """The results of the expectations that hold only before the change, that fail for more traffic after it, or that hold after it
        only under a new assumption. An expectation with an ambiguous name is among them, because it cannot be checked.
        """
        for expected in expectations:
            if ambiguity := _ambiguity(self._after, expected):
                yield CheckResult(expected.line, expected.text, UNCLEAR, ambiguity)
            elif result := self._broken(self._before, self._after, expected):
                yield result
            elif self._upstream and self._broken(*self._upstream, expected):
                yield CheckResult(expected.line, expected.text, UNCLEAR, WITH_UPSTREAM)
            elif expected.must and _passes(self._before, expected) and (doubt := next(self._doubts(expected), "")):
                yield CheckResult(expected.line, expected.text, UNCLEAR, doubt)

    def _holds(self, network: ReadNetwork, expected: Expectation) -> bool:
        return check(network, expected, False, self._well_behaved).result == OK

    def _broken(self, before: ReadNetwork, after: ReadNetwork, expected: Expectation) -> CheckResult | None:
        """The result after the change, if it is worse than before."""
        result = check(after, expected, False, self._well_behaved)
        return result if result.result != OK and (self._holds(before, expected) or self._is_worse((after, before), expected)) else None

    def _is_worse(self, sides: tuple[ReadNetwork, ReadNetwork], expected: Expectation) -> bool:
        """Whether an expectation that fails in both networks is violated or unclear for additional packets in the first. Packets that
        are certainly lost there count too, if their outcome is unknown in the second.
        """
        if expected.must:
            new, old = ([box for part in _parts(network, expected) for box in part.missing] for network in sides)
            doubts, known = (_doubted(network, expected) for network in sides)
            newly_doubted = (box for sentence, boxes in doubts.items() for box in subtract(boxes, known.get(sentence, [])))
            unknown, hoped = (_undecided(network, expected) for network in sides)
            ruled_out = subtract(subtract(hoped, subtract(hoped, new)), unknown)
            return not all(map(is_to_itself, [*subtract([*new, *newly_doubted], old), *ruled_out]))
        terms = ExposureTerms(expected.traffic, self._well_behaved)
        try:
            some, others = (list(arrivals(each, ends[0], ends[1], terms)) if (ends := _ends(each, expected)) else [] for each in sides)
        except Undecidable:
            return True
        return any(only_in(some, others, [], is_loss=False))

    def _doubts(self, expected: Expectation) -> Iterator[str]:
        """The new assumptions that a `must` line needs after the change."""
        after, before = _parts(self._after, expected), _parts(self._before, expected)
        yield from self._new_meanings(expected)
        hops, known = _assumed(after), {(ip, _behind(self._before, port)) for ip, port in _assumed(before)}
        needed = ((ip, port) for ip, port in sorted(hops) if (ip, _behind(self._after, port)) not in known)
        yield from (f"it would need a machine with the address {ip} behind {port}" for ip, port in needed)
        new, old = ({address for part in parts for address in part.external_addresses()} for parts in (after, before))
        yield from (_depending(need) for need in self._routed if str(parse_address(need.row)) in new - old)
        asked = {address for part in after for end in part.targets.values() for address in end.addresses} | {ip for ip, _ in hops}
        yield from _new_ways_out(after, before, asked)
        yield from self._new_receivers_outside(after, before)
        yield from (f"several routers would have the address {address}" for address in sorted(self._shared & (new | asked)))
        served, used = ({each for part in parts for each, _ in part.landings() if each.port} for parts in (after, before))
        ports = {each.port for each in used}
        yield from (f"it would need {name} to listen on port {port}" for name, _, port in sorted(served) if ports and port not in ports)
        named = {end.port.name for ends in _ends(self._after, expected) for end in ends if end.port}
        for need, network in self._doubtful:
            # The expectation relies on the dependency if it fails without these ports, or then needs a new assumed next hop. A new
            # next hop is assumed when a VM with `unknown` addresses stands in for a missing localnet port, which is not a real
            # alternative path.
            if named.intersection(need.ports) or not _passes(network, expected) or _assumed(_parts(network, expected)) - hops:
                yield _depending(need)
        yield from (f"it would pass only by IPv{6 if ipv6 else 4}" for ipv6 in (False, True) if _is_left_with(after, before, ipv6=ipv6))
        yield from (f"{name} would get no DHCP reply" for name in self._losing_leases(named | {each.name for each in served}))
        yield from self._faults_of_hosts(expected)
        yield from self._stopped_receivers(after, before) if self._up else ()

    def _new_receivers_outside(self, after: list[Reachability], before: list[Reachability]) -> Iterator[str]:
        """The addresses, such as deleted VIPs and mistyped backends, for which packets would newly go to a physical network. The
        analysis assumes that a machine there has any address. Targets that were outside before are left out.
        """
        new, old = ({ip for part in parts for ip in part.physical_targets()} for parts in (after, before))
        targets = (end for part in after for end in part.targets.values()) if new - old else ()
        old |= {ip for end in targets if end.key == INTERNET.key or is_stranger(self._before, end) for ip in end.addresses}
        yield from (f"it would send packets for {ip} to a physical network, and need a machine there" for ip in sorted(new - old))

    def _stopped_receivers(self, after: list[Reachability], before: list[Reachability]) -> Iterator[str]:
        """The VMs that would newly get traffic for a VIP or NAT address, although their ports are not up."""
        new, old = ({each.name for part in parts for each, _ in part.landings()} for parts in (after, before))
        ports = filter(None, map(self._after.port, sorted(new - old - set(self._up))))
        yield from (f"it would need {port.name}, whose port is not up" for port in ports if not port.kind)

    def _new_meanings(self, expected: Expectation) -> Iterator[str]:
        """The addresses in a line that stand for a port on only one side of the change. The line then holds for other traffic."""
        for ends in zip(_ends(self._before, expected), _ends(self._after, expected)):
            old, new = ({end.key for end in some if end.port is None} for some in ends)
            yield from (f"{address} would become the address of a port" for address in sorted(old - new))
            yield from (f"{address} would no longer lead to its port" for address in sorted(new - old))

    def _losing_leases(self, names: set[str]) -> list[str]:
        """Those of these ports whose DHCP discovery gets no reply after the change, unless it got none before either."""
        after = without_lease(self._after, filter(None, map(self._after.port, names)))
        return sorted(after - without_lease(self._before, filter(None, map(self._before.port, after))))

    def _faults_of_hosts(self, expected: Expectation) -> Iterator[str]:
        """The reasons why traffic that passes now would be lost on the hosts as they are, for example at an unbound port."""
        for part in (each for each in _parts(self._after, expected, on_hosts=True) if each.missing):
            passing = [box for each in _parts(self._before, expected, on_hosts=True) for box in each.reliable]
            if lost := [box for box in subtract(part.missing, subtract(part.missing, passing)) if not is_to_itself(box)]:
                example = explained(self._after, part, min(lost), on_hosts=True)
                reason = example.notes[0] if example.reached and example.notes else example.sentence
                yield f"it would fail on the hosts as they are now: {reason}"


def _passes(network: ReadNetwork, expected: Expectation) -> bool:
    """Whether the logical flows pass all traffic of a `must` line. The line may still be unclear."""
    parts = _parts(network, expected)
    return bool(parts) and not any(part.missing for part in parts)


def _doubted(network: ReadNetwork, expected: Expectation) -> dict[str, list[Box]]:
    """The packets of a `must` line that depend on a duplicate address or an unverified feature, by the sentence that says so."""
    found: dict[str, list[Box]] = {}
    for sentence, some in (each for part in _parts(network, expected) for each in doubts_of(network, part).items()):
        found.setdefault(sentence, []).extend(box for _, boxes in some for box in boxes)
    return found


def _undecided(network: ReadNetwork, expected: Expectation) -> list[Box]:
    """The packets of a `must` line that a physical router or a VM may forward to their receiver."""
    return [box for part in _parts(network, expected) for boxes, _ in undecided(network, part) for box in boxes]


def _depending(need: Dependency) -> str:
    return f"it would depend on {need.table} {need.row}: {need.sentence}"


def _assumed(parts: list[Reachability]) -> set[tuple[str, str]]:
    return {hop for part in parts for hop in part.assumed()}


def _new_ways_out(after: list[Reachability], before: list[Reachability], targets: set[str]) -> Iterator[str]:
    """The changes for traffic that goes to another availability zone, or to an address behind a VM. Its receivers may not follow them."""
    kept, known = {ip for ip, _ in _assumed(after)}, [(ip, port) for ip, port in sorted(_assumed(before)) if ip in targets]
    yield from (f"it would no longer send packets for {ip} to {port}" for ip, port in known if ip not in kept)
    new, old = ({ip for part in parts for ip in part.physical_targets()} for parts in (after, before))
    yield from (f"it would send some packets for {ip} to a physical network instead of {port}" for ip, port in known if ip in new - old)
    new, old = ({ip for part in parts for ip in part.sources_for_other_zones()} for parts in (after, before))
    yield from (f"another availability zone would need a route to {ip}" for ip in sorted(new - old))


def _behind(network: ReadNetwork, name: str) -> tuple[str, int] | str:
    """The physical network and VLAN of a localnet port, which other ports may share. For any other port, its name."""
    port = network.port(name)
    return network.segment(port) if port and port.kind == "localnet" else name


def _is_left_with(after: list[Reachability], before: list[Reachability], *, ipv6: bool) -> bool:
    """Whether some traffic passes only in this address family after the change, and passed in the other one before it."""
    single = [box for part in after for box in part.without_node_ports(part.only_by(ipv6=ipv6))]
    earlier = [box for part in before for each in part.passages if each.context.sender.ipv6 != ipv6 for box in each.answered]
    return not all(map(is_to_itself, subtract(single, subtract(single, earlier))))


def _is_on_link(network: ReadNetwork, text: str) -> bool:
    """Whether an address is in the subnet of a physical network, where external routers find it without a route."""
    address = parse_address(text)
    own = [each for switch in physical_ports(network) for _, each in network.routers(switch)]
    return address is not None and subnets(own, ipv6=address.ipv6).has(address.ip)


def _newly_shared(before: ReadNetwork, after: ReadNetwork) -> set[str]:
    """The addresses on physical networks that a further router gets although another one has them. Either may then answer ARP."""
    old, new = routers_by_address(before), routers_by_address(after)
    return {address for address, routers in new.items() if len(routers) > max(len(old.get(address, ())), 1) and _is_on_link(after, address)}


def _ambiguity(network: ReadNetwork, expected: Expectation) -> str:
    """The error for an ambiguous name in an expectation; empty if it has none."""
    try:
        groups_of(network, expected)
    except Unclear as error:
        return str(error) if isinstance(error, Ambiguous) else ""
    return ""


def _ends(network: ReadNetwork, expected: Expectation) -> list[EndSet]:
    """The senders and the targets of an expectation. Empty if its names cannot be resolved."""
    try:
        return list(map(ends_in, groups_of(network, expected)))
    except Unclear:
        return []


def _parts(network: ReadNetwork, expected: Expectation, *, on_hosts: bool = False) -> list[Reachability]:
    try:
        senders, targets = groups_of(network, expected)
        return survey(network, senders, targets, SurveyTerms(expected.traffic, on_hosts))
    except Unclear:
        return []
