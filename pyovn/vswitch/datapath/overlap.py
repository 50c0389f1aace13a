"""Decides, without a translation, that changed OpenFlow flows cannot affect a megaflow.

A flow affects a megaflow only if some packet of the megaflow matches the flow when its table is searched. Translation changes fields
between lookups, so the test uses all values that a field has had: its initial value, the values in `Megaflow.writes`, and 0, in case
it was cleared. If none of these values satisfies the flow's match on that field, no packet matches the flow. The test errs only
towards "affected", which costs a translation.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TypeAlias

from pyovn.openflow.match import Match
from pyovn.packet import slot
from pyovn.vswitch.datapath.megaflow import RECORDED_SLOTS, Megaflow
from pyovn.vswitch.model.bits import PIPELINE_END, is_pipeline
from pyovn.vswitch.model.changes import FlowChanges

_Term: TypeAlias = tuple[int, int, int]
Candidates: TypeAlias = dict[tuple[int, int], dict[int, "list[Match] | Candidates"]]
"""An index of changed matches: by the field and mask of their most selective term, and then by its value.

Matches that share this term, such as the learned addresses of one port, are indexed again by their next term.
"""

_PIPELINE = frozenset(filter(is_pipeline, range(slot.SLOTS)))
_ANY: _Term = (slot.IN_PORT, 0, 0)
_PORT_BITS = 15
"""A register term with at least this many bits is assumed to hold a logical port number."""


def may_affect(flows: FlowChanges, megaflow: Megaflow) -> bool:
    """Whether the changed flows might affect the megaflow. If False, a new translation would match the same flows."""
    # Key the cache by the id of the partitions tuple. The cache entry keeps the tuple alive, so the id is not reused.
    known = flows.by_route.get(id(megaflow.partitions))
    if known is None:
        known = flows.by_route[id(megaflow.partitions)] = _candidates(_on_route(flows, megaflow)), megaflow.partitions
    candidates: Candidates = known[0]
    return bool(candidates) and _History(megaflow).may_match_any(candidates)


class _History:
    """The values that the fields of a megaflow's packets have had during translation."""

    def __init__(self, megaflow: Megaflow) -> None:
        self._megaflow = megaflow
        self._slots = megaflow.writes[::2]

    def values(self, at: int) -> list[int] | None:
        """All values that field `at` may have had during translation; None if they are unknown."""
        if at not in RECORDED_SLOTS:
            return None
        megaflow, state = self._megaflow, self._megaflow.point.state
        first = megaflow.key[at] if at not in _PIPELINE else state.head[at] if at < PIPELINE_END else state.registers[at - slot.REG0]
        if at not in self._slots:
            return [first, 0]
        written = [value for where, value in zip(self._slots, megaflow.writes[1::2]) if where == at]
        return None if min(written) < 0 else [first, 0, *written]

    def certain(self, at: int) -> int:
        """The bits of field `at` that are equal in all packets of the megaflow."""
        if at in _PIPELINE:
            return -1
        for where, mask in self._megaflow.mask:
            if where == at:
                return mask
        return 0

    def may_match_any(self, candidates: list[Match] | Candidates) -> bool:
        if isinstance(candidates, list):
            return any(map(self.may_match, candidates))
        for (at, mask), by_value in candidates.items():
            values = self.values(at)
            is_certain = values is not None and self.certain(at) & mask == mask
            parts = [by_value.get(value & mask, []) for value in values or ()] if is_certain else by_value.values()
            if any(map(self.may_match_any, parts)):
                return True
        return False

    def may_match(self, match: Match) -> bool:
        for at, wanted, mask in match.terms:
            values, bits = self.values(at), mask & self.certain(at)
            if values is not None and all((value ^ wanted) & bits for value in values):
                return False
        return True


def _candidates(matches: Iterable[tuple[_Term, Match]], used: frozenset[_Term] = frozenset()) -> Candidates:
    by_term: dict[_Term, list[Match]] = {}
    for term, match in matches:
        by_term.setdefault(term, []).append(match)
    candidates: Candidates = {}
    for term, some in by_term.items():
        at, value, mask = term
        known = used | {term}
        further = ((_most_selective(other for other in match.terms if other not in known), match) for match in some)
        candidates.setdefault((at, mask), {})[value] = some if len(some) == 1 or term == _ANY else _candidates(further, known)
    return candidates


def _on_route(flows: FlowChanges, megaflow: Megaflow) -> Iterator[tuple[_Term, Match]]:
    """The changed matches in the table partitions that a megaflow's translation searched, each with its most selective term."""
    for partition in dict.fromkeys(megaflow.partitions):
        for metadata, matches in flows.matches.get(partition.table, {}).items():
            if metadata in (None, partition.metadata):
                yield from ((_most_selective(match.terms), match) for match in matches)
            elif partition.metadata is None:
                yield from ((next(term for term in match.terms if term[0] == slot.METADATA), match) for match in matches)


def _most_selective(terms: Iterable[_Term]) -> _Term:
    usable = (term for term in terms if term[0] in RECORDED_SLOTS and term[0] != slot.METADATA)
    return max(usable, key=lambda term: (term[0] in _PIPELINE and term[2].bit_count() >= _PORT_BITS, term[2].bit_count()), default=_ANY)
