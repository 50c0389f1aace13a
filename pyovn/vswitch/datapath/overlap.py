"""Decides, without a translation, that changed OpenFlow flows cannot affect a megaflow.

A flow affects a megaflow only if some packet of the megaflow matches the flow when its table is searched. Translation
changes fields between lookups, so the test uses all values that a field has had: its initial value, the values in
`Megaflow.writes`, and 0, in case it was cleared. If none of these values satisfies the flow's match on that field, no
packet matches the flow.

Nor does a flow affect a megaflow if it is *outranked*: each lookup of the megaflow in that table has found a flow of a
higher priority. Both tests err only towards "affected", which costs a translation.

The changed flows of each table and `metadata` value are indexed once, a few at a time, by the checks that need them. So
one check never takes much longer than a translation, and flows that no megaflow can reach are not indexed at all.
"""

from __future__ import annotations

from typing import Final, final

from pyovn.packet import slot
from pyovn.vswitch.datapath.megaflow import RECORDED_SLOTS, UNKNOWN, Megaflow
from pyovn.vswitch.model.bits import PIPELINE_END, is_pipeline
from pyovn.vswitch.model.changes import MAX_MATCHES, ChangedFlows, FlowChanges
from pyovn.vswitch.model.classifier import Partition
from pyovn.vswitch.model.rule import Rule

type _Term = tuple[int, int, int]
type _Terms = tuple[_Term, ...]
type _Index = _Terms | dict[tuple[int, int], _Branch]
"""One changed match, or several by the field and mask of their most selective term.

Matches that share this term, such as the learned addresses of one port, are indexed again by their next term.
"""

MAX_INDEXED: Final = 100
MAX_COMPARED: Final = 300
"""A megaflow counts as affected if its check would have to index, or to compare, more matches than this."""

_PRIORITY: Final = -1
"""The last term of each flow in an index is (`_PRIORITY`, its priority, 0)."""
_NO_PRIORITY: Final = -1
_PORT_BITS: Final = 15
"""A register term with at least this many bits is assumed to hold a logical port number."""


@final
class _Branch:
    """The changed matches whose next term has the same field and mask."""

    def __init__(self, shared: _Terms) -> None:
        self.shared = shared
        """The bits on which all these matches agree."""
        self.by_value: dict[int, _Index] = {}


@final
class _OnRoute:
    """The changed flows in the tables that the megaflows of one route have searched."""

    def __init__(self, flows: FlowChanges, megaflow: Megaflow) -> None:
        self.partitions = megaflow.partitions
        """Keeps the tuple alive, because its id is the key in `FlowChanges.by_route`."""
        self.changed: list[ChangedFlows] = []
        self.by_metadata: list[dict[int | None, ChangedFlows]] = []
        """For each lookup in a common partition, whose value of `metadata` the route does not tell: all changed flows
        of the table.
        """
        seen: set[Partition] = set()
        for partition in megaflow.partitions:
            by_metadata = flows.matches.get(partition.table)
            if by_metadata is None or partition in seen:
                continue
            seen.add(partition)
            if None in by_metadata:
                self.changed.append(by_metadata[None])
            if partition.metadata is not None and partition.metadata in by_metadata:
                self.changed.append(by_metadata[partition.metadata])
            if partition.metadata is None and by_metadata.keys() != {None}:
                self.by_metadata.append(by_metadata)


def may_affect(flows: FlowChanges, megaflow: Megaflow) -> bool:
    """Whether the changed flows might affect the megaflow. If False, a new translation would match the same flows."""
    reachable = _reachable(flows, megaflow)
    if reachable is None:
        return True
    return bool(reachable) and (not _index_more(reachable) or _History(megaflow).may_match_indexed(reachable))


def prepare(flows: FlowChanges, megaflow: Megaflow) -> bool:
    """Index more changed flows, if `may_affect` needs that for an exact answer.

    Returns whether it may need even more.
    """
    reachable = _reachable(flows, megaflow)
    if not reachable or not any(changed.unindexed for changed in reachable):
        return False
    return not (_History(megaflow).may_match_indexed(reachable) or _index_more(reachable))


def _reachable(flows: FlowChanges, megaflow: Megaflow) -> list[ChangedFlows] | None:
    """The changed flows that the megaflow's lookups could find; None if they are not all known."""
    on_route: _OnRoute | None = flows.by_route.get(id(megaflow.partitions))
    if on_route is None:
        on_route = flows.by_route[id(megaflow.partitions)] = _OnRoute(flows, megaflow)
    reachable = on_route.changed
    if on_route.by_metadata:
        values = _History(megaflow).values(slot.METADATA)
        if values is None:
            return None
        reachable = reachable + [table[value] for table in on_route.by_metadata for value in values if value in table]
    for changed in reachable:
        if changed.count > MAX_MATCHES:
            return None
    return reachable


def _index_more(reachable: list[ChangedFlows]) -> bool:
    """Index up to `MAX_INDEXED` more matches. Returns whether the indexes are now complete."""
    left = MAX_INDEXED
    for changed in reachable:
        while changed.unindexed:
            if not left:
                return False
            changed.index = _insert(changed.index, _terms_of(changed.unindexed.pop()), 0)
            left -= 1
    return True


def _insert(index: _Index, terms: _Terms, depth: int) -> _Index:
    """Add a match to an index whose matches all begin with the same `depth` terms as this one.

    Returns the new index.
    """
    if isinstance(index, tuple):
        if index == terms:
            return index
        return _insert(_insert({}, index, depth), terms, depth)
    at, value, mask = terms[depth]
    branch = index.get((at, mask))
    if branch is None:
        branch = index[at, mask] = _Branch(terms)
    else:
        branch.shared = _shared_bits(branch.shared, terms)
    below = branch.by_value.get(value)
    branch.by_value[value] = terms if below is None else _insert(below, terms, depth + 1)
    return index


def _shared_bits(one: _Terms, other: _Terms) -> _Terms:
    shared = []
    for at, value, mask in one:
        for other_at, other_value, other_mask in other:
            if at == other_at and (bits := mask & other_mask & ~(value ^ other_value)):
                shared.append((at, value & bits, bits))
    return tuple(shared)


def _terms_of(rule: Rule) -> _Terms:
    """The terms of a flow that a check can use, the most selective first, and then its priority."""
    terms = [term for term in rule.match.terms if term[0] in RECORDED_SLOTS]
    terms.sort(key=_selectivity, reverse=True)
    terms.append((_PRIORITY, rule.priority, 0))
    return tuple(terms)


def _selectivity(term: _Term) -> tuple[bool, bool, int]:
    at = term[0]
    bits = term[2].bit_count()
    return at != slot.METADATA, is_pipeline(at) and bits >= _PORT_BITS, bits


def _lowest_priority_found(megaflow: Megaflow, changed: ChangedFlows) -> int:
    """The priority below which no flow in the table of `changed` can alter the result of the megaflow's lookups.

    The flows that it has found in other bridges' tables with the same number count too, which only lowers the result.
    """
    if changed.table in megaflow.missed:
        return _NO_PRIORITY
    lowest = _NO_PRIORITY
    for rule in megaflow.rules:
        if rule.table != changed.number:
            continue
        if _matches_conj_id(rule):
            # The priority of its clauses has decided, and the megaflow does not record them.
            return _NO_PRIORITY
        if lowest == _NO_PRIORITY or rule.priority < lowest:
            lowest = rule.priority
    return lowest


def _matches_conj_id(rule: Rule) -> bool:
    return any(at == slot.CONJ_ID for at, _, _ in rule.match.terms)


@final
class _History:
    """The values that the fields of a megaflow's packets have had during translation."""

    def __init__(self, megaflow: Megaflow) -> None:
        self._megaflow = megaflow
        self._slots = megaflow.writes[::2]
        self._values: dict[int, list[int] | None] = {}
        self._compared = 0

    def values(self, at: int) -> list[int] | None:
        """All values that field `at` may have had during translation; None if they are unknown."""
        if at not in self._values:
            self._values[at] = self._read_values(at)
        return self._values[at]

    def _read_values(self, at: int) -> list[int] | None:
        megaflow = self._megaflow
        state = megaflow.point.state
        if not is_pipeline(at):
            first = megaflow.key[at]
        elif at < PIPELINE_END:
            first = state.head[at]
        else:
            first = state.registers[at - slot.REG0]
        values = [first, 0]
        if at not in self._slots:
            return values
        for position, where in enumerate(self._slots):
            if where == at:
                written = megaflow.writes[2 * position + 1]
                if written == UNKNOWN:
                    return None
                values.append(written)
        return values

    def certain(self, at: int) -> int:
        """The bits of field `at` that are equal in all packets of the megaflow."""
        if is_pipeline(at):
            return -1
        for where, mask in self._megaflow.mask:
            if where == at:
                return mask
        return 0

    def may_match_indexed(self, reachable: list[ChangedFlows]) -> bool:
        return any(self._may_hit_any(changed, changed.index) for changed in reachable)

    def _may_hit_any(self, changed: ChangedFlows, index: _Index) -> bool:
        """Whether a lookup may find one of the flows in `index`, which is a part of the index of `changed`."""
        if isinstance(index, tuple):
            return self._may_hit(changed, index)
        for (at, mask), branch in index.items():
            if not self._may_match(branch.shared):
                continue
            candidates = self._candidates(at, mask, branch)
            if candidates is None or any(self._may_hit_any(changed, each) for each in candidates):
                return True
        return False

    def _candidates(self, at: int, mask: int, branch: _Branch) -> list[_Index] | None:
        """The parts of a branch for the values that field `at` may have had; None if they are too many to compare."""
        by_value = branch.by_value
        values = None if at == _PRIORITY else self.values(at)
        if values is not None and self.certain(at) & mask == mask:
            return [by_value[value & mask] for value in values if value & mask in by_value]
        return None if len(by_value) > MAX_COMPARED else list(by_value.values())

    def _may_hit(self, changed: ChangedFlows, terms: _Terms) -> bool:
        if not self._may_match(terms):
            return False
        _, priority, _ = terms[-1]
        return self._compared > MAX_COMPARED or priority >= _lowest_priority_found(self._megaflow, changed)

    def _may_match(self, terms: _Terms) -> bool:
        self._compared += 1
        if self._compared > MAX_COMPARED:
            return True
        for at, wanted, mask in terms:
            if at == _PRIORITY:
                continue
            values = self.values(at)
            bits = mask & self.certain(at)
            if values is not None and all((value ^ wanted) & bits for value in values):
                return False
        return True
