"""Finds the `must` and `never` expectations that a northbound change would newly break.

For example, `must web1 db1 tcp 5432` holds today, and fails after a new ACL: the gate reports it. If the line failed
before too, the gate reports it only if it now fails for more packets. A `must` line that still passes the logical flows
is reported as unclear if it would need something new of the hosts or of the outside; see `new_facts.py`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from itertools import chain

from pyovn.core.listing import some_of
from pyovn.diagnostics.engine.explain.listing import explained
from pyovn.diagnostics.engine.explain.survey import Reachability
from pyovn.diagnostics.engine.explain.unknown import MAX_TWINS, is_stranger, reviewed, undecided
from pyovn.diagnostics.engine.reach.space import (
    SENDER,
    TARGET,
    Box,
    divide,
    intersect,
    members,
    spread,
    subtract,
    to_others,
)
from pyovn.diagnostics.model.database.fetch import hiding
from pyovn.diagnostics.model.endpoints.translations import is_inside_address
from pyovn.diagnostics.model.network.errors import Ambiguous, Unclear
from pyovn.diagnostics.model.network.ranges import Undecidable
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.tools.policy.dependencies import Dependency
from pyovn.diagnostics.tools.policy.expectations import (
    FAILED,
    OK,
    UNCLEAR,
    CheckResult,
    Expectation,
    check,
    ends_of,
    groups_of,
    parts_of,
)
from pyovn.diagnostics.tools.policy.exposure import Arrival, ExposureTerms, arrivals
from pyovn.diagnostics.tools.policy.new_facts import LineFacts, changed_facts
from pyovn.diagnostics.tools.policy.preview import Preview
from pyovn.diagnostics.tools.policy.unusual import only_in
from pyovn.schemas import sb

WITH_UPSTREAM = (
    "it would fail with upstream's ovn-northd; if the network runs pyovn's, repeat the command on the machine where "
    "that is active"
)


class Gate:
    """Checks expectations on the logical networks before and after a change."""

    def __init__(
        self, preview: Preview, needs: Sequence[Dependency], *, well_behaved: bool = False, up: Collection[str] = ()
    ) -> None:
        """`up` has the names of the ports that are up, if the preview lacks the hosts' state."""
        self._before, self._after = preview.networks()
        self._upstream = preview.upstream_networks()
        self._well_behaved = well_behaved
        self._up = up
        self._at_risk = [(need, _without(self._after, need.ports)) for need in needs if need.ports]
        self._rebinds = any(
            each.old and each.new and each.table in (sb.PortBinding, sb.DatapathBinding) for each in preview.southbound
        )

    def newly_failing(self, expectations: Sequence[Expectation]) -> Iterator[CheckResult]:
        """The results of the expectations that hold only before the change, that fail for more traffic after it, or
        that hold after it only under a new assumption. An expectation with an ambiguous name is among them, because it
        cannot be checked.
        """
        for expected in expectations:
            if ambiguity := _ambiguity(self._after, expected):
                yield CheckResult(expected.line, expected.text, UNCLEAR, ambiguity)
            elif result := self._broken(self._before, self._after, expected):
                yield result
            elif self._upstream and self._broken(*self._upstream, expected):
                yield CheckResult(expected.line, expected.text, UNCLEAR, WITH_UPSTREAM)
            elif expected.must and (doubt := next(self._doubts(expected), "")):
                yield CheckResult(expected.line, expected.text, UNCLEAR, doubt)

    def partly_protected(self, expectations: Sequence[Expectation]) -> Iterator[str]:
        """A phrase for each of these lines that fails, is unclear or leaves the zone.

        They must not be among the newly failing ones.
        """
        for expected in expectations:
            found = check(self._after, expected, False, self._well_behaved)
            if not ends_of(self._after, expected):
                yield f"line {expected.line}, which protects nothing: {found.error}"
            elif found.result != OK:
                state = "is already unclear" if found.result == UNCLEAR else "already fails"
                yield f"some traffic of line {expected.line}, which {state}: {expected.text}"
            elif found.incomplete:
                yield f"the part of line {expected.line} that is in another availability zone: {expected.text}"

    def no_longer_covered(self, expectations: Sequence[Expectation]) -> Iterator[str]:
        """A phrase for each line that would stop naming some VMs, although their ports remain."""
        for expected in expectations:
            old = {end for end in chain(*ends_of(self._before, expected)) if end.port}
            kept = {end.key for end in chain(*ends_of(self._after, expected)) if end.port}
            if names := sorted(end.name for end in old if end.key not in kept and self._after.port(end.key)):
                yield f"{some_of(names)}, which would no longer be in the groups of line {expected.line}"

    def _broken(self, before: ReadNetwork, after: ReadNetwork, expected: Expectation) -> CheckResult | None:
        """The result after the change, if it is worse than before."""
        result = check(after, expected, False, self._well_behaved)
        if result.result == OK:
            return None
        earlier = check(before, expected, False, self._well_behaved).result
        is_newly_lost = expected.must and (earlier, result.result) == (UNCLEAR, FAILED)
        if earlier == OK or is_newly_lost:
            return result
        if expected.must:
            is_worse = _misses_more(before, after, expected)
        else:
            is_worse = self._lets_more_through(before, after, expected)
        return result if is_worse else None

    def _lets_more_through(self, before: ReadNetwork, after: ReadNetwork, expected: Expectation) -> bool:
        """Whether a `never` line that fails in both networks fails for additional packets after the change."""

        def arrivals_in(network: ReadNetwork) -> list[Arrival]:
            ends = ends_of(network, expected)
            terms = ExposureTerms(expected.traffic, self._well_behaved)
            return list(arrivals(network, ends[0], ends[1], terms)) if ends else []

        try:
            new = arrivals_in(after)
            old = arrivals_in(before)
        except Undecidable:
            return True
        return any(only_in(new, old, [], is_loss=False))

    def _doubts(self, expected: Expectation) -> Iterator[str]:
        """The reasons why a `must` line may fail after the change, although its logical flows are no worse."""
        # A physical router may deliver the traffic for a VIP or NAT address today. Without its row, it would count as a
        # machine outside.
        hoped = spread(_undecided(self._before, expected), TARGET)
        for part in parts_of(self._before, expected):
            for end in filter(None, map(part.targets.get, members(hoped))):
                if is_inside_address(self._before, end) and is_stranger(self._after, end):
                    yield f"no router would have the address {end.key}"
        expected = _passing_part(self._before, expected)
        if not _passes(self._before, expected):
            return
        before, after = (LineFacts(network, expected, self._up) for network in (self._before, self._after))
        yield from changed_facts(before, after)
        for need, network in self._at_risk:
            is_lost = any(port.name in need.ports for port in after.ports) or not _passes(network, expected)
            if (
                is_lost
                or any(self._lost_on_hosts(network, expected))
                or any(changed_facts(after, LineFacts(network, expected)))
            ):
                yield f"it would depend on {need.table} {need.row}: {need.sentence}"
        for reason in self._faults_of_hosts(expected):
            yield f"it would fail on the hosts as they are now: {reason}"

    def _faults_of_hosts(self, expected: Expectation) -> Iterator[str]:
        """The reasons why traffic that passes now would be lost on the hosts as they are, for example at an unbound
        port.
        """
        for part, lost in self._lost_on_hosts(self._after, expected):
            example = explained(self._after, part, min(lost), on_hosts=True)
            yield example.notes[0] if example.reached and example.notes else example.sentence
        if not self._rebinds:
            return
        # Hosts make flows of their own from the bindings, so send one packet of the line through their pipeline.
        for old, new in list(zip(parts_of(self._before, expected), parts_of(self._after, expected)))[:MAX_TWINS]:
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


def _misses_more(before: ReadNetwork, after: ReadNetwork, expected: Expectation) -> bool:
    """Whether a `must` line that fails in both networks is violated or unclear for additional packets after the change.

    Packets that are certainly lost after it count too, if their outcome was unknown before.
    """
    missing_after = _missing(after, expected)
    missing_before = _missing(before, expected)
    doubted_after = _doubted(after, expected)
    doubted_before = _doubted(before, expected)
    newly_doubted = list[Box]()
    for reason, boxes in doubted_after.items():
        newly_doubted += subtract(boxes, doubted_before.get(reason, []))
    newly_failing = subtract([*missing_after, *newly_doubted], missing_before)
    possible_after = _undecided(after, expected)
    possible_before = _undecided(before, expected)
    ruled_out = subtract(intersect(possible_before, missing_after), possible_after)
    return bool(to_others([*newly_failing, *ruled_out]))


def _missing(network: ReadNetwork, expected: Expectation) -> list[Box]:
    """The packets of a `must` line that do not pass."""
    return [box for part in reviewed(network, parts_of(network, expected)) for box in part.missing]


def _without(network: ReadNetwork, names: Collection[str]) -> ReadNetwork:
    """A network without these ports."""
    hidden = {port.uuid for port in map(network.port, names) if port}
    smaller = ReadNetwork(network.northbound.fetch, hiding(network.southbound.fetch, hidden), outside=network.outside)
    smaller.end_number = network.end_number
    return smaller


def _passes(network: ReadNetwork, expected: Expectation) -> bool:
    """Whether the logical flows pass all traffic of a `must` line. The line may still be unclear."""
    parts = parts_of(network, expected)
    return any(part.targets for part in parts) and not any(part.missing for part in parts)


def _passing_part(network: ReadNetwork, expected: Expectation) -> Expectation:
    """A `must` line without the targets that no sender reaches, and without the senders that miss any other target.

    If no VM reaches db2 and only web3 misses db1, `must web db` becomes the same line without db2 and web3.
    """
    parts = parts_of(network, expected)
    reached = spread((box for part in parts for box in part.reliable), TARGET)
    senders = set[str]()
    targets = set[str]()
    for part in parts:
        to_reached, to_unreached = divide(part.missing, TARGET, reached)
        senders.update(part.senders[each].key for each in members(spread(to_others(to_reached), SENDER)))
        targets.update(part.targets[each].key for each in members(spread(to_unreached, TARGET)))
    if not senders and not targets:
        return expected
    return expected._replace(left_out=(frozenset(senders), frozenset(targets)))


def _doubted(network: ReadNetwork, expected: Expectation) -> dict[str, list[Box]]:
    """The packets of a `must` line whose outcome is unknown, by the sentence that says why."""
    found: dict[str, list[Box]] = {}
    for boxes, answer in chain(*reviewed(network, parts_of(network, expected)).values()):
        found.setdefault(answer.sentence, []).extend(boxes)
    return found


def _undecided(network: ReadNetwork, expected: Expectation) -> list[Box]:
    """The packets of a `must` line that a physical router or a VM may forward to their receiver."""
    failing = (part for part in parts_of(network, expected) if part.missing)
    return [box for part in failing for boxes, _ in undecided(network, part) for box in boxes]


def _ambiguity(network: ReadNetwork, expected: Expectation) -> str:
    """The error for an ambiguous name in an expectation; empty if it has none."""
    try:
        groups_of(network, expected)
    except Unclear as error:
        return str(error) if isinstance(error, Ambiguous) else ""
    return ""
