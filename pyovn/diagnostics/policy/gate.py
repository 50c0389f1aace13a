"""Finds the `must` and `never` expectations that a northbound change would newly break."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from itertools import chain

from pyovn.core.listing import some_of
from pyovn.diagnostics.explain.unknown import reviewed, undecided
from pyovn.diagnostics.network.errors import Ambiguous, Unclear
from pyovn.diagnostics.network.ranges import Undecidable
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.policy.assumptions import Assumptions, ends_of, parts_of
from pyovn.diagnostics.policy.dependencies import Dependency
from pyovn.diagnostics.policy.expectations import FAILED, OK, UNCLEAR, CheckResult, Expectation, check, groups_of
from pyovn.diagnostics.policy.exposure import ExposureTerms, arrivals
from pyovn.diagnostics.policy.preview import Preview
from pyovn.diagnostics.policy.unusual import only_in
from pyovn.diagnostics.reach.space import Box, intersect, subtract, to_others

WITH_UPSTREAM = (
    "it would fail with upstream's ovn-northd; if the network runs pyovn's, repeat the command on the machine where that is active"
)


class Gate:
    """Checks expectations on the logical networks before and after a change."""

    def __init__(self, preview: Preview, needs: Sequence[Dependency], *, well_behaved: bool = False, up: Collection[str] = ()) -> None:
        """`up` has the names of the ports that are up, if the preview lacks the hosts' state."""
        self._before, self._after = networks = preview.networks()
        self._upstream, self._well_behaved = preview.upstream_networks(), well_behaved
        self._assumptions = Assumptions(preview, networks, needs, up)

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
            elif expected.must and (doubt := next(self._assumptions.of(expected), "")):
                yield CheckResult(expected.line, expected.text, UNCLEAR, doubt)

    def partly_protected(self, expectations: Sequence[Expectation]) -> Iterator[str]:
        """A phrase for each of these lines that fails or is unclear. They must not be among the newly failing ones."""
        for expected in expectations:
            found = check(self._after, expected, False, self._well_behaved)
            if not ends_of(self._after, expected):
                yield f"line {expected.line}, which protects nothing: {found.error}"
            elif found.result != OK:
                state = "is already unclear" if found.result == UNCLEAR else "already fails"
                yield f"some traffic of line {expected.line}, which {state}: {expected.text}"

    def no_longer_covered(self, expectations: Sequence[Expectation]) -> Iterator[str]:
        """A phrase for each line that would stop naming some VMs, although their ports remain."""
        for expected in expectations:
            old, new = ({end for ends in ends_of(each, expected) for end in ends if end.port} for each in (self._before, self._after))
            kept = {end.key for end in new}
            if names := sorted(end.name for end in old if end.key not in kept and self._after.port(end.key)):
                yield f"{some_of(names)}, which would no longer be in the groups of line {expected.line}"

    def _broken(self, before: ReadNetwork, after: ReadNetwork, expected: Expectation) -> CheckResult | None:
        """The result after the change, if it is worse than before."""
        result = check(after, expected, False, self._well_behaved)
        if result.result == OK:
            return None
        earlier = check(before, expected, False, self._well_behaved).result
        is_newly_lost = expected.must and (earlier, result.result) == (UNCLEAR, FAILED)
        return result if earlier == OK or is_newly_lost or self._is_worse((after, before), expected) else None

    def _is_worse(self, sides: tuple[ReadNetwork, ReadNetwork], expected: Expectation) -> bool:
        """Whether an expectation that fails in both networks is violated or unclear for additional packets in the first. Packets that
        are certainly lost there count too, if their outcome is unknown in the second.
        """
        if expected.must:
            new, old = ([box for part in reviewed(network, parts_of(network, expected)) for box in part.missing] for network in sides)
            doubts, known = (_doubted(network, expected) for network in sides)
            newly_doubted = (box for sentence, boxes in doubts.items() for box in subtract(boxes, known.get(sentence, [])))
            unknown, hoped = (_undecided(network, expected) for network in sides)
            ruled_out = subtract(intersect(hoped, new), unknown)
            return bool(to_others([*subtract([*new, *newly_doubted], old), *ruled_out]))
        terms = ExposureTerms(expected.traffic, self._well_behaved)
        try:
            some, others = (list(arrivals(each, ends[0], ends[1], terms)) if (ends := ends_of(each, expected)) else [] for each in sides)
        except Undecidable:
            return True
        return any(only_in(some, others, [], is_loss=False))


def _doubted(network: ReadNetwork, expected: Expectation) -> dict[str, list[Box]]:
    """The packets of a `must` line whose outcome is unknown, by the sentence that says why."""
    found: dict[str, list[Box]] = {}
    for boxes, answer in chain(*reviewed(network, parts_of(network, expected)).values()):
        found.setdefault(answer.sentence, []).extend(boxes)
    return found


def _undecided(network: ReadNetwork, expected: Expectation) -> list[Box]:
    """The packets of a `must` line that a physical router or a VM may forward to their receiver."""
    return [box for part in parts_of(network, expected) for boxes, _ in undecided(network, part) for box in boxes]


def _ambiguity(network: ReadNetwork, expected: Expectation) -> str:
    """The error for an ambiguous name in an expectation; empty if it has none."""
    try:
        groups_of(network, expected)
    except Unclear as error:
        return str(error) if isinstance(error, Ambiguous) else ""
    return ""
