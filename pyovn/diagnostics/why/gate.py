"""Finds the expectations that a change would newly break."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Any

from pyovn.diagnostics.reach.network import ReadNetwork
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
        self._doubtful = [(each, self._without(preview, each.ports)) for each in needs if each.ports]

    def _without(self, preview: Preview, names: Collection[str]) -> ReadNetwork:
        """The network after the change, without these ports."""
        northbound, southbound = preview.fetches
        return ReadNetwork(northbound, _hiding(southbound, {port.uuid for port in map(self._after.port, names) if port}))

    def newly_failing(self, expectations: Sequence[Expectation]) -> Iterator[CheckResult]:
        """The lines that hold only before the change, that fail for more traffic after it, or that then rely on a dependency."""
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
        """Whether a line that fails on both sides is violated by additional packets after the change."""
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
        new, old = ({hop for part in _parts(network, expected) for hop in part.assumed()} for network in (self._after, self._before))
        yield from (f"it would need a machine with the address {address} behind {port}" for address, port in sorted(new - old))
        named = {end.port.name for ends in _ends(self._after, expected) for end in ends if end.port}
        for need, network in self._doubtful:
            if named.intersection(need.ports) or check(network, expected, False).result != OK:
                yield f"it would depend on {need.table} {need.row}: {need.sentence}"


def _ends(network: ReadNetwork, expected: Expectation) -> list[EndSet]:
    """The senders and the targets of a line. Empty if it names no endpoint."""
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
