"""The flows of one table that have the same masks, and the probe that finds a packet among them.

A probe reads as few bits of the packet as it can, because the megaflow must match each bit that was read:

- It has four stages: metadata; layer 2 and connection tracking; layer 3; layer 4. It ends after the first stage that
  excludes all flows.
- Before it reads a whole IP address or transport port, it checks whether any flow has that value. If none has, it reads
  only the leading bits that show this. So a few megaflows cover all addresses of the internet, and a scan of all ports.
"""

from __future__ import annotations

from bisect import insort
from collections.abc import Callable, Container, Sequence
from functools import lru_cache
from operator import itemgetter
from typing import TYPE_CHECKING, NamedTuple, final

from pyovn.core.compiled import IS_COMPILED
from pyovn.packet import slot
from pyovn.packet.flow import PacketFields
from pyovn.vswitch.model.bits import SHIFTS, WIDTHS, Terms, packed
from pyovn.vswitch.model.prefixes import Prefixes
from pyovn.vswitch.model.rule import Rule

if TYPE_CHECKING:
    from pyovn.vswitch.words.index import WordIndex

type Key = tuple[int, ...]
type Shape = tuple[Key, Key]
"""The field indexes of a match, and their masks."""

_LAYER2 = range(slot.CT_STATE, slot.NW_SRC)
_LAYER3 = frozenset((*range(slot.NW_SRC, slot.TP_SRC), slot.ND_TARGET))
_LAYER4 = frozenset(range(slot.TP_SRC, slot.REG0)) - _LAYER3

_PREFIX_STEPS = {slot.NW_DST: 1, slot.IPV6_DST: 1, slot.NW_SRC: 1, slot.IPV6_SRC: 1, slot.TP_DST: 4, slot.TP_SRC: 4}
"""The fields whose prefixes are tracked, in the order of the checks, each with the number of bits by which a prefix
grows.

L4 ports get few prefix lengths, because each combination with the prefix lengths of the addresses is one more mask in
the datapath.
"""


class Stage(NamedTuple):
    """One stage of a subtable lookup, such as the layer 3 fields."""

    terms: Terms
    tracked: Terms
    """The terms whose prefixes are tracked, in the order of the checks."""
    bits: int
    """The bits of this stage and all earlier ones, as an integer."""
    end: int
    """The length of a key after this stage."""


@final
class Subtable:
    """The flows with the same masks."""

    __slots__ = (
        "_places",
        "_word_index",
        "key_of",
        "max_priority",
        "prefixes",
        "priorities",
        "rules",
        "stage_keys",
        "stages",
    )

    def __init__(self, shape: Shape) -> None:
        self.stages, self.key_of, self._places = _layout_of(shape)
        self.rules: dict[Key, list[Rule]] = {}
        """The flows, keyed by their masked values. Each list is sorted by descending priority, with at most one visible
        flow per priority.
        """
        self.priorities: dict[int, int] = {}
        """The number of flows by priority."""
        self.max_priority = -1
        self.stage_keys: list[dict[Key, int]] = [{} for _ in self.stages[:-1]]
        """For each stage but the last, the number of keys that begin with these values."""
        self.prefixes = {
            at: Prefixes(at, mask, _PREFIX_STEPS[at]) for stage in self.stages for at, mask in stage.tracked
        }
        self._word_index: WordIndex | None = None
        if IS_COMPILED:
            # Let the index grow with the flows, so that no packet has to wait until a large one is built.
            self.word_index()

    def word_index(self) -> WordIndex:
        """The same flows in the form that compiled translation probes."""
        if self._word_index is None:
            from pyovn.vswitch.words.index import WordIndex

            self._word_index = WordIndex(
                tuple([(stage.terms, stage.tracked) for stage in self.stages]), list(self.prefixes.values())
            )
            for key, rules in self.rules.items():
                self._word_index.count(key, rules, 1)
        return self._word_index

    def rules_for_all(self, metadata: int | None) -> list[Rule] | None:
        """The flows that all packets with this `metadata` match; None if the subtable reads any other field.

        The list is kept up to date until it is empty.
        """
        if len(self.stages) > 1:
            return None
        terms = self.stages[0].terms
        if not terms:
            return self.rules.get(())
        if metadata is not None and terms == ((slot.METADATA, WIDTHS[slot.METADATA]),):
            return self.rules.get((metadata,))
        return None

    def rules_with(self, terms: Sequence[tuple[int, int, int]], keys: list[Key]) -> list[Rule]:
        """The flows of those `keys` that have the values of a match, whose masks this subtable must cover."""
        for at, value, mask in terms:
            place = self._places[at]
            keys = [key for key in keys if key[place] & mask == value]
        return [rule for key in keys for rule in self.rules.get(key, ())]

    def probe(self, flow: PacketFields) -> tuple[Sequence[Rule], int]:
        """The flows that match a packet, and the bits that were read."""
        key: Key = ()
        bits = 0
        known: tuple[Container[Key], ...] = (*self.stage_keys, self.rules)
        for stage, keys in zip(self.stages, known):
            for at, mask in stage.tracked:
                if flow[at] & mask not in self.prefixes[at].counts:
                    return (), bits | self.prefixes[at].distinguishing_bits(flow[at] & mask) << SHIFTS[at]
            for at, mask in stage.terms:
                key += (flow[at] & mask,)
            bits = stage.bits
            if key not in keys:
                return (), bits
        return self.rules[key], bits

    def add(self, key: Key, rule: Rule) -> None:
        rules = self.rules.get(key)
        if rules is None:
            rules = self.rules[key] = [rule]
            self._count_key(key, rules, 1)
        else:
            insort(rules, rule, key=_descending)
            # Move the key to the end, so that dumps list the newest flows of a subtable last, as upstream's do.
            self.rules[key] = self.rules.pop(key)
        self.priorities[rule.priority] = self.priorities.get(rule.priority, 0) + 1
        self.max_priority = max(self.max_priority, rule.priority)

    def remove(self, key: Key, rule: Rule) -> None:
        rules = self.rules[key]
        rules.remove(rule)
        if not rules:
            del self.rules[key]
            self._count_key(key, rules, -1)
        self.priorities[rule.priority] -= 1
        if not self.priorities[rule.priority]:
            del self.priorities[rule.priority]
            if rule.priority == self.max_priority:
                self.max_priority = max(self.priorities, default=-1)

    def _count_key(self, key: Key, rules: list[Rule], step: int) -> None:
        if self._word_index is not None:
            self._word_index.count(key, rules, step)
        for at, prefixes in self.prefixes.items():
            prefixes.count(key[self._places[at]], step)
        for stage, counts in zip(self.stages, self.stage_keys):
            start = key[: stage.end]
            if count := counts.get(start, 0) + step:
                counts[start] = count
            else:
                del counts[start]


def _descending(rule: Rule) -> int:
    return -rule.priority


@lru_cache(maxsize=4096)
def _layout_of(shape: Shape) -> tuple[tuple[Stage, ...], Callable[[Key], Key], dict[int, int]]:
    """The lookup stages for a set of masks, a function that reorders a match's values by stage, and each field's
    position in that order.
    """
    by_stage: tuple[dict[int, int], ...] = ({}, {}, {}, {})
    for at, mask in zip(*shape):
        by_stage[_stage_of(at)][at] = mask
    stages = []
    read = dict[int, int]()
    for masks in [masks for masks in by_stage if masks] or [{}]:
        read |= masks
        tracked = tuple((at, masks[at]) for at in _PREFIX_STEPS if at in masks)
        stages.append(Stage(tuple(masks.items()), tracked, packed(read.items()), len(read)))
    places = [shape[0].index(at) for at in read]
    return (
        tuple(stages),
        tuple if places == sorted(places) else itemgetter(*places),
        {at: place for place, at in enumerate(read)},
    )


def _stage_of(at: int) -> int:
    """The lookup stage that reads a slot: metadata comes first, then the headers from the outside in."""
    if at in _LAYER2:
        return 1
    if at in _LAYER3:
        return 2
    if at in _LAYER4:
        return 3
    return 0
