"""Searches a timeline for the latest state in which the traffic passed, and reduces the changes after it to those that
matter.

The verdict may have changed several times, and a long log has too many states to test each. So the search goes
backwards through a sample of the states until one passes. It then bisects between all neighbors whose answers differ,
because the traffic may also have passed between two different faults.

A *position* is the number of commits that a state has, so commit 7 leads from position 7 to position 8. For example,
the traffic passes at position 7 and at no later one. Commit 7 adds ten ACLs, and `smallest` finds the one without which
it still passes. If taking that back from the present state does not help, later commits are causes too.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import cached_property
from itertools import islice, pairwise
from typing import NamedTuple

from pyovn.diagnostics.tools.history.edits import Edit, aligned, edits_between, edits_of, reverted
from pyovn.diagnostics.tools.history.rows import Rows
from pyovn.diagnostics.tools.history.suspects import Suspects
from pyovn.diagnostics.tools.history.timeline import Timeline
from pyovn.diagnostics.tools.history.trial import Grade, Outcome
from pyovn.ovsdb.storage.undo import PastCommit

ALL_STATES = 64
"""A log with up to this many transactions is searched state by state."""
MAX_SUSPECTS, EVEN_STEPS = 40, 12
"""The sample of a longer log has the states before so many suspect transactions, and so many at equal distances."""
MAX_BETWEEN_FAULTS = 40
"""The limit on tests between two states in neither of which the traffic passes."""
MAX_EDITS = 12
"""The reduction of a change stops when it has found so many necessary edits."""
BEFORE_LOG = -1


class Difference(NamedTuple):
    """The edits that matter between a state that passes and one that does not."""

    older: Rows
    newer: Rows
    edits: list[Edit]
    is_smallest: bool


class Cause(NamedTuple):
    commit: PastCommit | None
    """None for changes that precede the log."""
    difference: Difference
    is_repaired: bool = False
    """Whether only later causes keep the connection broken."""


class Finding(NamedTuple):
    position: int | None
    """The latest tested state in which the traffic passed; None for the backup."""
    before: Outcome
    """The outcome in that state."""
    causes: list[Cause]
    """The first one broke the connection. Any others keep it broken without the first."""


class Search:
    """The search for the cause of the present outcome.

    `test` gives the outcome of any state. With `positions`, the search is short: it begins only with these states, and
    accepts only one in which the traffic passes.
    """

    def __init__(
        self, timeline: Timeline, test: Callable[[Rows], Outcome], words: Sequence[str], positions: Sequence[int] = ()
    ) -> None:
        self.timeline = timeline
        self.test = test
        self.now = test(timeline.present)
        self.outcomes = {timeline.end: self.now}
        """The tested states, by position."""
        self.wanted = Grade.YES if self.now.grade >= Grade.PARTLY else Grade.PARTLY
        """The grade from which a state passes."""
        self._words = words
        self._positions = positions
        self._spare_tests = 0 if positions else MAX_BETWEEN_FAULTS

    @cached_property
    def _suspects(self) -> Suspects:
        return Suspects(self.timeline, self._words, self.now.answer)

    def find(self, backup: Rows | None, least: Grade = Grade.UNKNOWN) -> Finding | None:
        """The cause; None if no tested state is better than the present.

        If none has a *yes*, the best grade takes its place, unless it is below `least`.
        """
        if self.now.grade is Grade.YES:
            return None
        for position in self._sample():
            if self._passes_at(position):
                break
        if self._bisect() is not None:
            return self._in_log()
        if self._positions:
            return None
        saved = self.test(backup) if backup is not None else self.now
        best = max(outcome.grade for outcome in self.outcomes.values())
        best_of_all = max(best, saved.grade)
        if best_of_all <= self.now.grade or best_of_all < least:
            return None
        self.wanted = min(self.wanted, best_of_all)
        if backup is None or best >= self.wanted:
            return self._in_log()
        causes = self._attributed(self._difference(backup, self.timeline.present), 0)
        return self._in_log() if self._passes_before_any(causes) else Finding(None, saved, causes)

    def suspects(self, limit: int) -> Iterator[Cause]:
        """The latest commits that change rows near the path, with these edits. No test has shown that they matter."""
        for position in self._suspect_positions(limit):
            older = self.timeline.rows(position)
            newer = self.timeline.rows(position + 1)
            edits = list(filter(self._suspects.has, edits_between(older, newer)))
            yield Cause(self.timeline.commits[position], Difference(older, newer, edits, is_smallest=False))

    def _suspect_positions(self, limit: int) -> Iterator[int]:
        commits = self.timeline.commits
        return islice((at for at in reversed(range(len(commits))) if self._suspects.has_commit(commits[at])), limit)

    def _sample(self) -> list[int]:
        """The positions to test first, the latest first."""
        end = self.timeline.end
        if self._positions:
            return list(self._positions)
        if end <= ALL_STATES:
            return list(reversed(range(end)))
        at_doubling_distances = [end - 2**power for power in range(end.bit_length())]
        at_equal_distances = [end * step // EVEN_STEPS for step in range(EVEN_STEPS)]
        suspects = self._suspect_positions(MAX_SUSPECTS)
        return sorted({*at_doubling_distances, *at_equal_distances, *suspects}, reverse=True)

    def _passes_at(self, position: int) -> bool:
        if position not in self.outcomes:
            self.outcomes[position] = self.test(self.timeline.rows(position))
        return self.outcomes[position].grade >= self.wanted

    def _passes(self, rows: Rows) -> bool:
        return self.test(rows).grade >= self.wanted

    def _passes_before_any(self, causes: list[Cause]) -> bool:
        """Whether the traffic passed just before one of these commits, in a period that the sample has missed."""
        for position, commit in enumerate(self.timeline.commits):
            is_cause = any(cause.commit is commit for cause in causes)
            if is_cause and self._passes_at(position):
                return True
        return False

    def _in_log(self) -> Finding:
        """The finding, once a state of the log is known to pass."""
        timeline = self.timeline
        while True:
            good = self._bisect()
            assert good is not None
            # An undo has to restore all that worked then.
            self.wanted = self.outcomes[good].grade
            first = Cause(timeline.commits[good], self._difference(timeline.rows(good), timeline.rows(good + 1)))
            if good + 1 == timeline.end or self._passes_without(first.difference):
                return Finding(good, self.outcomes[good], [first])
            lasting = self._attributed(self._difference(timeline.rows(good), timeline.present), good)
            later = [cause for cause in lasting if cause.commit is not first.commit]
            if self._passes_before_any(later):
                # That state is a later one that passes, so begin again from there.
                continue
            first = first._replace(is_repaired=len(later) == len(lasting))
            return Finding(good, self.outcomes[good], [first, *later])

    def _passes_without(self, difference: Difference) -> bool:
        """Whether the traffic passes if these edits are taken back from the present state."""
        present = self.timeline.present
        return self._passes(reverted(present, aligned(difference.older, present), difference.edits))

    def _bisect(self) -> int | None:
        """Find the latest state that passes, and the transactions after it that change the answer.

        Returns its position, if there is one.
        """
        while True:
            passing = [position for position, outcome in self.outcomes.items() if outcome.grade >= self.wanted]
            good = max(passing, default=None)
            gap = self._latest_gap(good)
            if gap is None:
                return good
            earlier, later = gap
            if earlier != good:
                self._spare_tests -= 1
            self._passes_at((earlier + later) // 2)

    def _latest_gap(self, good: int | None) -> tuple[int, int] | None:
        """Two tested positions, from `good` on, between which an untested state may pass."""
        tested = sorted(position for position in self.outcomes if good is None or position >= good)
        for earlier, later in reversed(list(pairwise(tested))):
            if later == earlier + 1:
                continue
            if earlier == good or (self._spare_tests and self.outcomes[earlier].differs(self.outcomes[later])):
                return earlier, later
        return None

    def _difference(self, older: Rows, newer: Rows) -> Difference:
        """The fewest edits that must be taken back to restore the traffic, and the fewest others that they need to
        break it.
        """
        older = aligned(older, newer)
        edits = sorted(edits_between(older, newer), key=lambda edit: not self._suspects.has(edit))
        harmful, is_smallest = smallest(edits, lambda some: self._passes(reverted(newer, older, some)))
        rest = _without(edits, harmful)

        def breaks(some: list[Edit]) -> bool:
            """Whether the harmful edits and these make a valid state in which the traffic fails."""
            state = reverted(newer, older, _without(rest, some))
            return Grade.INVALID < self.test(state).grade < self.wanted

        if not rest or breaks([]):
            return Difference(older, newer, harmful, is_smallest)
        needed, are_fewest = smallest(rest, breaks)
        return Difference(older, newer, [*harmful, *needed], is_smallest and are_fewest)

    def _attributed(self, difference: Difference, start: int) -> list[Cause]:
        """Divide edits by the last commit from `start` on that has made them, the earliest commit first."""
        keys = {edit.key for edit in difference.edits}
        made_at = dict[Edit, int]()
        for position in range(start, self.timeline.end):
            for change in self.timeline.commits[position].changes:
                if (change.table, change.uuid) in keys:
                    made_at.update(dict.fromkeys(edits_of(change), position))
        groups: dict[int, list[Edit]] = {}
        for edit in difference.edits:
            of_whole_column = edit._replace(member=None)
            position = made_at.get(edit, made_at.get(of_whole_column, BEFORE_LOG))
            groups.setdefault(position, []).append(edit)
        causes = []
        for position in sorted(groups):
            commit = None if position == BEFORE_LOG else self.timeline.commits[position]
            causes.append(Cause(commit, difference._replace(edits=groups[position])))
        return causes


def _without(edits: list[Edit], some: list[Edit]) -> list[Edit]:
    removed = set(some)
    return [edit for edit in edits if edit not in removed]


def smallest(edits: list[Edit], suffice: Callable[[list[Edit]], bool]) -> tuple[list[Edit], bool]:
    """Reduce edits that suffice together, while none do not. Returns those that are needed, and whether the reduction
    has finished.

    Each round finds the shortest beginning of the list that suffices, whose last edit is therefore needed. If b and d
    of a, b, c, d, e are needed, the first round finds a, b, c, d and keeps d. The second finds a, b and keeps b.
    """
    needed: list[Edit] = []
    while edits and len(needed) < MAX_EDITS:
        too_few = 0
        enough = len(edits)
        while enough - too_few > 1:
            # The suspects come first, so try 1, 3, 7, … edits before bisecting.
            count = min(2 * too_few + 1, (too_few + enough) // 2)
            if suffice([*needed, *edits[:count]]):
                enough = count
            else:
                too_few = count
        needed = [*needed, edits[enough - 1]]
        edits = edits[: enough - 1]
        if edits and suffice(needed):
            return needed, True
    return [*needed, *edits], not edits
