"""Finds the `must` and `never` expectations that a northbound change would newly break."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Any

from pyovn.diagnostics.reach.addresses import parse_address
from pyovn.diagnostics.reach.network import ReadNetwork
from pyovn.diagnostics.reach.outside import physical_ports, subnets
from pyovn.diagnostics.reach.ranges import Undecidable
from pyovn.diagnostics.reach.rows import Fetch
from pyovn.diagnostics.reach.space import is_to_itself, subtract
from pyovn.diagnostics.trace.network import Row
from pyovn.diagnostics.why.dependencies import Dependency
from pyovn.diagnostics.why.expectations import OK, UNCLEAR, CheckResult, Expectation, check, groups_of
from pyovn.diagnostics.why.exposure import ExposureTerms, arrivals
from pyovn.diagnostics.why.groups import EndSet, ends_in
from pyovn.diagnostics.why.preview import Preview
from pyovn.diagnostics.why.result import Unclear
from pyovn.diagnostics.why.survey import Reachability, SurveyTerms, survey
from pyovn.diagnostics.why.unusual import only_in


class Gate:
    """Checks expectations on the logical networks before and after a change."""

    def __init__(self, preview: Preview, needs: Sequence[Dependency], *, well_behaved: bool = False) -> None:
        self._before, self._after = preview.networks()
        self._well_behaved = well_behaved
        self._routed = [each for each in needs if each.column == "external_ip" and not _is_on_link(self._after, each.row)]
        self._doubtful = [(each, self._without(preview, each.ports)) for each in needs if each.ports]

    def _without(self, preview: Preview, names: Collection[str]) -> ReadNetwork:
        """The network after the change, without these ports."""
        northbound, southbound = preview.fetches
        return ReadNetwork(northbound, _hiding(southbound, {port.uuid for port in map(self._after.port, names) if port}))

    def newly_failing(self, expectations: Sequence[Expectation]) -> Iterator[CheckResult]:
        """The results of the expectations that hold only before the change, that fail for more traffic after it, or that hold after it
        only under a new assumption.
        """
        for expected in expectations:
            result = check(self._after, expected, False, self._well_behaved)
            if result.result == OK and not expected.must:
                continue
            held = check(self._before, expected, False, self._well_behaved).result == OK
            if result.result != OK and (held or self._is_worse(expected)):
                yield result
            elif result.result == OK and held and (doubt := next(self._doubts(expected), "")):
                yield CheckResult(expected.line, expected.text, UNCLEAR, doubt)

    def _is_worse(self, expected: Expectation) -> bool:
        """Whether an expectation that fails both before and after the change is violated by additional packets after it."""
        sides = self._after, self._before
        if expected.must:
            new, old = ([box for part in _parts(network, expected) for box in part.missing] for network in sides)
            return not all(map(is_to_itself, subtract(new, old)))
        terms = ExposureTerms(expected.traffic, self._well_behaved)
        try:
            some, others = (list(arrivals(each, ends[0], ends[1], terms)) if (ends := _ends(each, expected)) else [] for each in sides)
        except Undecidable:
            return True
        return any(only_in(some, others, [], is_loss=False))

    def _doubts(self, expected: Expectation) -> Iterator[str]:
        """The new assumptions that a `must` line needs after the change."""
        after, before = _parts(self._after, expected), _parts(self._before, expected)
        hops = _assumed(after)
        yield from (f"it would need a machine with the address {ip} behind {port}" for ip, port in sorted(hops - _assumed(before)))
        new, old = ({address for part in parts for address in part.external_addresses()} for parts in (after, before))
        yield from (_depending(need) for need in self._routed if str(parse_address(need.row)) in new - old)
        served, used = ({each for part in parts for each, _ in part.landings() if each.port} for parts in (after, before))
        ports = {each.port for each in used}
        yield from (f"it would need {name} to listen on port {port}" for name, _, port in sorted(served) if ports and port not in ports)
        named = {end.port.name for ends in _ends(self._after, expected) for end in ends if end.port}
        for need, network in self._doubtful:
            # The expectation relies on the dependency if it fails without these ports, or then needs a new assumed next hop. A new
            # next hop is assumed when a VM with `unknown` addresses stands in for a missing localnet port, which is not a real
            # alternative path.
            if named.intersection(need.ports) or check(network, expected, False).result != OK or _assumed(_parts(network, expected)) - hops:
                yield _depending(need)
        yield from (f"it would pass only by IPv{6 if ipv6 else 4}" for ipv6 in (False, True) if _is_left_with(after, before, ipv6=ipv6))


def _depending(need: Dependency) -> str:
    return f"it would depend on {need.table} {need.row}: {need.sentence}"


def _assumed(parts: list[Reachability]) -> set[tuple[str, str]]:
    return {hop for part in parts for hop in part.assumed()}


def _is_left_with(after: list[Reachability], before: list[Reachability], *, ipv6: bool) -> bool:
    """Whether some traffic passes only in this address family after the change, and passed in the other one before it."""
    single = [box for part in after for box in part.only_by(ipv6=ipv6)]
    earlier = [box for part in before for each in part.passages if each.context.sender.ipv6 != ipv6 for box in each.answered]
    return not all(map(is_to_itself, subtract(single, subtract(single, earlier))))


def _is_on_link(network: ReadNetwork, text: str) -> bool:
    """Whether an address is in the subnet of a physical network, where external routers find it without a route."""
    address = parse_address(text)
    own = [each for switch in physical_ports(network) for _, each in network.routers(switch)]
    return address is not None and subnets(own, ipv6=address.ipv6).has(address.ip)


def _ends(network: ReadNetwork, expected: Expectation) -> list[EndSet]:
    """The senders and the targets of an expectation. Empty if its names cannot be resolved."""
    try:
        return list(map(ends_in, groups_of(network, expected)))
    except Unclear:
        return []


def _parts(network: ReadNetwork, expected: Expectation) -> list[Reachability]:
    try:
        senders, targets = groups_of(network, expected)
        return survey(network, senders, targets, SurveyTerms(expected.traffic, False))
    except Unclear:
        return []


def _hiding(fetch: Fetch, uuids: Collection[str]) -> Fetch:
    def fetch_others(table: str, conditions: Sequence[list[Any]], columns: Sequence[str]) -> list[list[Row]]:
        return [[row for row in rows if row["_uuid"] not in uuids] for rows in fetch(table, conditions, columns)]

    return fetch_others
