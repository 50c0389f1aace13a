"""Decides whether a `must` line whose logical flows pass its traffic before and after a change may fail nevertheless.

It may if the traffic needs a fact about the outside that it did not need before, if it loses one of its addresses, if it needs a port that
the change puts at risk (`dependencies.py`), or if the hosts as they are would not carry it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from itertools import product

from pyovn.diagnostics.explain.listing import explained
from pyovn.diagnostics.explain.survey import Reachability, SurveyTerms, survey
from pyovn.diagnostics.explain.unknown import MAX_TWINS, is_stranger, undecided
from pyovn.diagnostics.network.errors import Unclear
from pyovn.diagnostics.network.fetch import hiding
from pyovn.diagnostics.network.groups import EndSet, ends_in
from pyovn.diagnostics.network.translations import is_inside_address
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.policy.claims import Claims
from pyovn.diagnostics.policy.dependencies import Dependency
from pyovn.diagnostics.policy.expectations import Expectation, groups_of
from pyovn.diagnostics.policy.new_facts import new_facts
from pyovn.diagnostics.policy.preview import Preview
from pyovn.diagnostics.reach.parties import Party
from pyovn.diagnostics.reach.passage import Passage
from pyovn.diagnostics.reach.space import SENDER, TARGET, Box, divide, intersect, members, spread, subtract, to_others
from pyovn.schemas import sb

_BINDINGS = (sb.PortBinding, sb.DatapathBinding)


class _Traffic:
    """The traffic of a `must` line, before and after a change."""

    def __init__(self, before: ReadNetwork, after: ReadNetwork, expected: Expectation) -> None:
        self.expected, self.before, self.after = expected, parts_of(before, expected), parts_of(after, expected)
        self.named = {end.port.name for ends in ends_of(after, expected) for end in ends if end.port}


class Assumptions:
    """The assumptions that one change adds to `must` lines."""

    def __init__(self, preview: Preview, networks: Sequence[ReadNetwork], needs: Sequence[Dependency], up: Collection[str]) -> None:
        """`up` has the names of the ports that are up, if the preview lacks the hosts' state."""
        (self._before, self._after), self._up = networks, up
        self._at_risk = [(need, self._without(preview, need.ports)) for need in needs if need.ports]
        self._claims = Claims(preview, self._before, self._after)
        self._rebinds = any(change.old and change.new and change.table in _BINDINGS for change in preview.southbound)

    def _without(self, preview: Preview, names: Collection[str]) -> ReadNetwork:
        """The network after the change, without these ports."""
        northbound, southbound = preview.fetches
        hidden = {port.uuid for port in map(self._after.port, names) if port}
        network = ReadNetwork(northbound, hiding(southbound, hidden), outside=preview.outside)
        network.end_number = self._after.end_number
        return network

    def of(self, expected: Expectation) -> Iterator[str]:
        """A sentence for each new assumption of the part of a line that passes before the change."""
        yield from self._deleted_targets(expected)
        expected = _passing_part(self._before, expected)
        if not _passes(self._before, expected):
            return
        traffic = _Traffic(self._before, self._after, expected)
        yield from self._meanings(traffic)
        yield from (
            f"it would need {fact.sentence}" for fact in new_facts((self._before, self._after), traffic.before, traffic.after, self._up)
        )
        yield from self._claims.conflicts(traffic.after)
        for need, network in self._at_risk:
            if not traffic.named.isdisjoint(need.ports) or self._is_worse_in(network, traffic):
                yield f"it would depend on {need.table} {need.row}: {need.sentence}"
        yield from (*_families(traffic), *_lost_addresses(traffic))
        yield from (f"it would fail on the hosts as they are now: {reason}" for reason in self._faults_of_hosts(traffic))

    def _deleted_targets(self, expected: Expectation) -> Iterator[str]:
        """The VIPs and NAT addresses that would be gone, if a physical router may deliver the line's traffic to them now."""
        for part in parts_of(self._before, expected):
            if part.missing:
                hoped = members(spread([box for boxes, _ in undecided(self._before, part) for box in boxes], TARGET))
                inside = (part.targets[each] for each in hoped if is_inside_address(self._before, part.targets[each]))
                yield from (f"no router would have the address {end.key}" for end in inside if is_stranger(self._after, end))

    def _meanings(self, traffic: _Traffic) -> Iterator[str]:
        """The addresses in a line that stand for a port on only one side of the change. The line then holds for other traffic."""
        for ends in zip(ends_of(self._before, traffic.expected), ends_of(self._after, traffic.expected)):
            old, new = ({end.key for end in some if end.port is None} for some in ends)
            yield from (f"{address} would become the address of a port" for address in sorted(old - new))
            yield from (f"{address} would no longer lead to its port" for address in sorted(new - old))

    def _is_worse_in(self, network: ReadNetwork, traffic: _Traffic) -> bool:
        """Whether a network without some ports loses any of the traffic or one of its families, or needs a new fact."""
        if not _passes(network, traffic.expected) or any(self._lost_on_hosts(network, traffic.expected)):
            return True
        without = _Traffic(self._after, network, traffic.expected)
        return any(new_facts((self._after, network), without.before, without.after, ())) or any(_families(without))

    def _faults_of_hosts(self, traffic: _Traffic) -> Iterator[str]:
        """The reasons why traffic that passes now would be lost on the hosts as they are, for example at an unbound port."""
        for part, lost in self._lost_on_hosts(self._after, traffic.expected):
            example = explained(self._after, part, min(lost), on_hosts=True)
            yield example.notes[0] if example.reached and example.notes else example.sentence
        if not self._rebinds:
            return
        # Hosts make flows of their own from the bindings, so send one packet of the line through their pipeline.
        for old, new in list(zip(traffic.before, traffic.after))[:MAX_TWINS]:
            for box in to_others(intersect(old.reliable, new.reliable))[:1]:
                example = explained(self._after, new, box, on_hosts=True, by_pipeline=True)
                if not example.reached and explained(self._before, old, box, on_hosts=True, by_pipeline=True).reached:
                    yield example.pipeline[-1]

    def _lost_on_hosts(self, network: ReadNetwork, expected: Expectation) -> Iterator[tuple[Reachability, list[Box]]]:
        """The packets that pass now, but not in `network` with the hosts as they are."""
        for part in parts_of(network, expected, on_hosts=True):
            if part.missing:
                passing = [box for each in parts_of(self._before, expected, on_hosts=True) for box in each.reliable]
                if lost := to_others(intersect(part.missing, passing)):
                    yield part, lost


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


def _families(traffic: _Traffic) -> Iterator[str]:
    """The address families in which alone some traffic would pass, although it passes in the other one before the change."""
    for ipv6 in (False, True):
        single = [box for part in traffic.after for box in part.without_node_ports(part.only_by(ipv6=ipv6))]
        other_family = [passage for part in traffic.before for passage in part.passages if passage.context.sender.ipv6 != ipv6]
        earlier = [box for passage in other_family for box in passage.answered]
        if to_others(intersect(single, earlier)):
            yield f"it would pass only by IPv{6 if ipv6 else 4}"


def _lost_addresses(traffic: _Traffic) -> Iterator[str]:
    """The addresses of VMs with several of one family that would lose traffic, unless a new address replaces them."""
    asked = [box for part in traffic.after for box in part.asked]
    for dimension, ipv6 in product((SENDER, TARGET), (False, True)):
        old, new = (_by_address(parts, dimension, ipv6=ipv6) for parts in (traffic.before, traffic.after))
        for element in old:
            if len(old[element]) > 1:
                losses = _losses(old[element], new.get(element, {}), divide(asked, dimension, 1 << element)[0])
                yield from (f"it would no longer pass {'from' if dimension == SENDER else 'to'} the address {each}" for each in losses)


def _losses(old: dict[str, list[Passage]], new: dict[str, list[Passage]], asked: list[Box]) -> Iterator[str]:
    """The addresses of one VM by which some of the packets in `asked` pass only before the change."""
    for address in old:
        if address in new or new.keys() <= old.keys():
            before, after = ([box for each in side.get(address, ()) for box in each.answered] for side in (old, new))
            if to_others(subtract(intersect(before, asked), after)):
                yield address


def _by_address(parts: list[Reachability], dimension: int, *, ipv6: bool) -> dict[int, dict[str, list[Passage]]]:
    """For each sender or target, the passages of each of its addresses."""
    by_party: dict[Party, list[Passage]] = {}
    for part in parts:
        for passage in part.passages:
            if passage.context.sender.ipv6 == ipv6:
                by_party.setdefault(passage.context.sender if dimension == SENDER else passage.context.receiver, []).append(passage)
    found: dict[int, dict[str, list[Passage]]] = {}
    for party, passages in by_party.items():
        for element, member in party.members.items():
            found.setdefault(element, {}).setdefault(str(member.address), []).extend(passages)
    return found
