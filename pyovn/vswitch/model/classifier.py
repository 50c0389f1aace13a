"""Finds the flow with the highest priority that matches a packet: tuple-space search with staged look-ups and conjunctive matches.

Flows with the same masks share a subtable, where one dictionary look-up finds them. Every bit that the result depends on is recorded, so
that a megaflow can be made of it. Look-ups pass over the flows that are not visible (`tables/transaction.py`).
"""

from __future__ import annotations

from bisect import bisect, insort
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from itertools import chain
from operator import itemgetter
from typing import TypeAlias

from pyovn.openflow.match import Match
from pyovn.packet import slot
from pyovn.packet.flow import Flow
from pyovn.vswitch.model.rule import Rule

Masks: TypeAlias = list[int]
"""A mask for each slot of a `Flow`."""

Key: TypeAlias = tuple[int, ...]
Terms: TypeAlias = tuple[tuple[int, int], ...]
"""(slot, mask) pairs."""
Shape: TypeAlias = tuple[Key, Key]
"""The slots of a match, and their masks."""

# A look-up that fails in an early stage has read only that stage's fields: metadata, then layer 2 and
# connection tracking, then layer 3, then layer 4.
_LAYER2 = range(slot.CT_STATE, slot.NW_SRC)
_LAYER3 = frozenset((*range(slot.NW_SRC, slot.TP_SRC), slot.ND_TARGET))
_LAYER4 = frozenset(range(slot.TP_SRC, slot.REG0)) - _LAYER3


@dataclass(slots=True, eq=False)
class Ports:
    """The values of a transport port in a subtable's flows.

    A packet with another port only needs to be distinguished from them. So a scan of all ports creates a few megaflows instead of one
    for each port.
    """

    at: int
    mask: int
    place: int
    """The position in the subtable's keys."""
    values: list[int] = field(default_factory=list)
    counts: dict[int, int] = field(default_factory=dict)

    def count(self, value: int, step: int) -> None:
        """A flow key with this value was added or deleted."""
        before = self.counts.get(value, 0)
        self.counts[value] = before + step
        if not before:
            insort(self.values, value)
        elif not before + step:
            del self.counts[value]
            del self.values[bisect(self.values, value) - 1]

    def bits_that_tell(self, port: int) -> int:
        """The first 4, 8, 12 or 16 bits that distinguish a port from all values; 0 if it is one of them. Other numbers would create more
        masks, and each mask costs a look-up."""
        port &= self.mask
        if port in self.counts:
            return 0
        place = bisect(self.values, port)
        last = min((port ^ value).bit_length() for value in self.values[max(0, place - 1) : place + 1]) - 1 & ~3
        return self.mask >> last << last


@dataclass(slots=True, eq=False)
class Subtable:
    """The flows with the same masks."""

    stages: tuple[Terms, ...]
    key_of: Callable[[Key], Key]
    """Puts the values of a match in the order of the stages."""
    rules: dict[Key, list[Rule]] = field(default_factory=dict)
    """By the values of all stages; each list has descending priorities, and at most one visible flow of each."""
    early: tuple[tuple[Terms, dict[Key, int]], ...] = ()
    """Each stage but the last, with the number of keys of `rules` that begin with these values."""
    priorities: dict[int, int] = field(default_factory=dict)
    """The number of flows by priority."""
    max_priority: int = -1
    ports: Ports | None = None


@dataclass(slots=True, eq=False)
class Classifier:
    """The flows of one table."""

    subtables: dict[Shape, Subtable] = field(default_factory=dict)
    order: list[Subtable] = field(default_factory=list)
    """By descending `max_priority`, so that a search can stop early."""


def insert(classifier: Classifier, rule: Rule) -> None:
    """Add a flow."""
    shape, values = _split(rule.match)
    subtable = classifier.subtables.get(shape)
    if subtable is None:
        subtable = classifier.subtables[shape] = _subtable(shape)
        classifier.order.append(subtable)
    key = subtable.key_of(values)
    rules = subtable.rules.get(key)
    if rules is None:
        subtable.rules[key] = [rule]
        _count_prefixes(subtable, key, 1)
    else:
        insort(rules, rule, key=_descending)
    subtable.priorities[rule.priority] = subtable.priorities.get(rule.priority, 0) + 1
    if rule.priority > subtable.max_priority:
        subtable.max_priority = rule.priority
        classifier.order.sort(key=_by_priority)


def remove(classifier: Classifier, rule: Rule) -> None:
    """Remove a flow."""
    shape, values = _split(rule.match)
    subtable = classifier.subtables[shape]
    key = subtable.key_of(values)
    rules = subtable.rules[key]
    rules.remove(rule)
    subtable.priorities[rule.priority] -= 1
    if not subtable.priorities[rule.priority]:
        del subtable.priorities[rule.priority]
    if not rules:
        del subtable.rules[key]
        _count_prefixes(subtable, key, -1)
    if not subtable.rules:
        del classifier.subtables[shape]
        classifier.order.remove(subtable)
    elif rule.priority == subtable.max_priority and rule.priority not in subtable.priorities:
        subtable.max_priority = max(subtable.priorities)
        classifier.order.sort(key=_by_priority)


def find(classifier: Classifier, match: Match, priority: int) -> list[Rule]:
    """The flows with exactly this match and priority, visible or not."""
    shape, values = _split(match)
    subtable = classifier.subtables.get(shape)
    return [] if subtable is None else [rule for rule in subtable.rules.get(subtable.key_of(values), ()) if rule.priority == priority]


def every_rule(classifier: Classifier) -> Iterator[Rule]:
    """All visible flows, in no particular order."""
    for subtable in classifier.order:
        for rules in subtable.rules.values():
            yield from [rule for rule in rules if rule.visibility.is_visible]


def within(classifier: Classifier, match: Match) -> Iterator[Rule | None]:
    """The flows, visible or not, that match only packets which `match` matches, too (loose matching); None for each other one that had
    to be looked at. The classifier may change meanwhile."""
    for shape, subtable in list(classifier.subtables.items()):
        masks = dict(zip(*shape))
        if all(masks.get(at, 0) & mask == mask for at, _, mask in match.terms):
            for rule in _taken(list(chain.from_iterable(subtable.rules.values()))):
                yield rule if not match.terms or _agrees(rule.match, match) else None


def _taken(rules: list[Rule]) -> Iterator[Rule]:
    """Empties the list on the way, because freeing a long one at its end takes long."""
    rules.reverse()
    while rules:
        yield rules.pop()


def overlap(one: Match, other: Match) -> bool:
    """Whether some packet matches both."""
    asked = {at: (value, mask) for at, value, mask in other.terms}
    return not any((value ^ asked[at][0]) & mask & asked[at][1] for at, value, mask in one.terms if at in asked)


def lookup(classifier: Classifier, flow: Flow, known: Masks, wildcards: Masks) -> Rule | None:
    """The matching flow with the highest priority. Adds every bit that the result depends on to `wildcards`, except `known` ones, which the
    pipeline itself set."""
    hard: Rule | None = None
    soft: list[Rule] = []
    for subtable in classifier.order:
        if hard is not None and subtable.max_priority <= hard.priority:
            break
        for rule in _probe(subtable, flow, known, wildcards):
            if hard is not None and rule.priority <= hard.priority:
                break
            if not rule.visibility.is_visible:
                continue
            if not rule.conjunctions:
                hard = rule
                break
            soft.append(rule)
    if not soft:
        return hard
    return _conjunctive(classifier, flow, known, wildcards, soft=soft, hard=hard)


def _probe(subtable: Subtable, flow: Flow, known: Masks, wildcards: Masks) -> Iterable[Rule]:
    """The flows that match `flow`; stops after the first stage that excludes them all."""
    key: Key = ()
    for terms, prefixes in subtable.early:
        for at, mask in terms:
            wildcards[at] |= mask & ~known[at]
            key += (flow[at] & mask,)
        if key not in prefixes:
            return ()
    ports = subtable.ports
    if ports is not None and (bits := ports.bits_that_tell(flow[ports.at])):
        wildcards[ports.at] |= bits & ~known[ports.at]
        return ()
    for at, mask in subtable.stages[-1]:
        wildcards[at] |= mask & ~known[at]
        key += (flow[at] & mask,)
    return subtable.rules.get(key, ())


def _conjunctive(classifier: Classifier, flow: Flow, known: Masks, wildcards: Masks, *, soft: list[Rule], hard: Rule | None) -> Rule | None:
    """The flow of a conjunctive match whose parts are all in `soft`, if it has a higher priority than `hard`; else `hard`."""
    floor = -1 if hard is None else hard.priority
    for priority in sorted({rule.priority for rule in soft if rule.priority > floor}, reverse=True):
        for conj_id in sorted(_complete(rule for rule in soft if rule.priority == priority)):
            flow[slot.CONJ_ID] = conj_id
            found = _hardest(classifier, flow, known, wildcards)
            flow[slot.CONJ_ID] = 0
            if found is not None:
                return found
    return hard


def _complete(rules: Iterable[Rule]) -> Iterator[int]:
    """The conjunctions of which every part matches."""
    seen: dict[tuple[int, int], set[int]] = {}
    for rule in rules:
        for part in rule.conjunctions:
            seen.setdefault((part.conj_id, part.clauses), set()).add(part.clause)
    return (conj_id for (conj_id, clauses), present in seen.items() if len(present) == clauses)


def _hardest(classifier: Classifier, flow: Flow, known: Masks, wildcards: Masks) -> Rule | None:
    """A look-up without conjunctive matches."""
    best: Rule | None = None
    for subtable in classifier.order:
        if best is not None and subtable.max_priority <= best.priority:
            break
        rules = _probe(subtable, flow, known, wildcards)
        found = next((rule for rule in rules if not rule.conjunctions and rule.visibility.is_visible), None)
        if found is not None and (best is None or found.priority > best.priority):
            best = found
    return best


def _agrees(match: Match, wider: Match) -> bool:
    values = {at: value for at, value, _ in match.terms}
    return all(values[at] & mask == value for at, value, mask in wider.terms)


def _split(match: Match) -> tuple[Shape, Key]:
    slots, values, masks = zip(*match.terms) if match.terms else ((), (), ())
    return (slots, masks), values


def _subtable(shape: Shape) -> Subtable:
    stages = _stages(tuple(zip(*shape)))
    places = [shape[0].index(at) for stage in stages for at, _ in stage]
    key_of: Callable[[Key], Key] = tuple if places == sorted(places) else itemgetter(*places)
    return Subtable(stages, key_of, early=tuple((stage, {}) for stage in stages[:-1]), ports=_ports(stages))


def _stages(terms: Terms) -> tuple[Terms, ...]:
    stages: tuple[list[tuple[int, int]], ...] = ([], [], [], [])
    for at, mask in terms:
        stages[_stage_of(at)].append((at, mask))
    return tuple(tuple(stage) for stage in stages if stage) or ((),)


def _stage_of(at: int) -> int:
    if at in _LAYER2:
        return 1
    if at in _LAYER3:
        return 2
    return 3 if at in _LAYER4 else 0


def _ports(stages: tuple[Terms, ...]) -> Ports | None:
    """For a subtable with a transport port, which is in the last stage."""
    terms = [term for stage in stages for term in stage]
    return next((Ports(at, mask, place) for place, (at, mask) in enumerate(terms) if at in (slot.TP_SRC, slot.TP_DST)), None)


def _count_prefixes(subtable: Subtable, key: Key, step: int) -> None:
    if subtable.ports is not None:
        subtable.ports.count(key[subtable.ports.place], step)
    length = 0
    for stage, counts in subtable.early:
        length += len(stage)
        prefix = key[:length]
        if count := counts.get(prefix, 0) + step:
            counts[prefix] = count
        else:
            del counts[prefix]


def _descending(rule: Rule) -> int:
    return -rule.priority


def _by_priority(subtable: Subtable) -> int:
    return -subtable.max_priority
