"""The keys of a subtable in a hash table of words. A probe reads the same bits as `Subtable.probe`."""

from __future__ import annotations

from functools import lru_cache
from typing import Final, final

from librt.vecs import append, vec
from mypy_extensions import i64, u64

from pyovn.packet import slot
from pyovn.vswitch.model.bits import WIDTHS, Terms, Unrepresentable, is_pipeline
from pyovn.vswitch.model.prefixes import Prefixes
from pyovn.vswitch.model.rule import Rule
from pyovn.vswitch.words.packet import HIGH, ONES, Words, high_word, mask_word, value_word

_MIX: Final[u64] = 0x9E37_79B9_7F4A_7C15
_ONLY_METADATA: Final[Terms] = ((slot.METADATA, WIDTHS[slot.METADATA]),)
_NO_KEY: Final = vec[u64]()
_NO_RULES: Final[list[Rule]] = []


@final
class _Term:
    """The bits of one word that a subtable matches. `place` is the field's position in the subtable's keys."""

    def __init__(self, at: i64, mask: u64, place: i64, is_high: bool) -> None:
        self.word: i64 = HIGH[at] if is_high else at
        self.mask = mask
        self.place = place
        self.is_high = is_high
        self.is_in_packet = not is_pipeline(at)


@final
class _Stage:
    """The terms of one stage, and the number of tracked prefixes in this stage and all earlier ones."""

    def __init__(self, terms: vec[_Term], prefixes_end: i64) -> None:
        self.terms = terms
        self.prefixes_end = prefixes_end


@final
class _Plan:
    """The stages of all subtables with the same masks."""

    def __init__(self, stages: tuple[tuple[Terms, Terms], ...]) -> None:
        self.stages = vec[_Stage]()
        self.terms = vec[_Term]()
        place = prefixes = 0
        first: i64 = 0
        for masks, tracked in stages:
            for at, mask in masks:
                self.terms = append(self.terms, _Term(at, mask_word(at, mask), place, False))
                if HIGH[at]:
                    self.terms = append(self.terms, _Term(at, high_word(mask), place, True))
                place += 1
            prefixes += len(tracked)
            if masks == _ONLY_METADATA and place == 1 and len(stages) > 1:
                # A partition has only subtables with flows for its `metadata`, so this stage would never end a probe.
                continue
            self.stages = append(self.stages, _Stage(self.terms[first:], prefixes))
            first = len(self.terms)


@lru_cache(maxsize=4096)
def _plan_of(stages: tuple[tuple[Terms, Terms], ...]) -> _Plan:
    return _Plan(stages)


@final
class _Entry:
    """A key with its flows. For a stage before the last, an entry only counts the keys that begin with values of its digest."""

    def __init__(self, digest: u64, key: vec[u64], rules: list[Rule]) -> None:
        self.digest = digest
        self.key = key
        self.rules = rules
        self.count: i64 = 0
        self.following: _Entry | None = None


def _mixed(digest: u64, value: u64) -> u64:
    digest = (digest ^ value) * _MIX & ONES
    return digest ^ digest >> 32


@final
class WordIndex:
    """The index for a subtable whose stages have these terms and tracked terms. `prefixes` are in the order of the latter."""

    def __init__(self, stages: tuple[tuple[Terms, Terms], ...], prefixes: list[Prefixes]) -> None:
        self._is_complete = True
        """Whether all masks and keys fit into words."""
        try:
            self._plan = _plan_of(stages)
        except Unrepresentable:
            self._plan, self._is_complete = _plan_of(()), False
        self._prefixes = vec[Prefixes](prefixes)
        self._cells = vec[_Entry | None]([None] * 4)
        self._entries: i64 = 0

    def probe(self, packet: Words) -> list[Rule]:
        """The flows that match a packet. The bits that show this are marked as read."""
        if not self._is_complete:
            raise Unrepresentable
        values = packet.values
        digest: u64 = _MIX
        checked: i64 = 0
        entry: _Entry | None = None
        for stage in self._plan.stages:
            while checked < stage.prefixes_end:
                if _rules_out(self._prefixes[checked], packet):
                    return _NO_RULES
                checked += 1
            for term in stage.terms:
                digest = _mixed(digest, values[term.word] & term.mask)
                if term.is_in_packet:
                    packet.read[term.word] |= term.mask & ~packet.known[term.word]
            entry = self._cells[self._cell_of(digest)]
            while entry is not None and entry.digest != digest:
                entry = entry.following
            if entry is None:
                return _NO_RULES
        # An equal digest was enough in the earlier stages, where a collision only narrows the megaflow.
        while entry is not None:
            if entry.digest == digest and self._has_key(values, entry.key):
                return entry.rules
            entry = entry.following
        return _NO_RULES

    def _has_key(self, values: vec[u64], key: vec[u64]) -> bool:
        if len(key) != len(self._plan.terms):
            return False
        for place in range(len(key)):
            term = self._plan.terms[place]
            if values[term.word] & term.mask != key[place]:
                return False
        return True

    def count(self, key: tuple[int, ...], rules: list[Rule], step: i64) -> None:
        """Record that the subtable has gained (`step` 1) or lost (-1) a key. `rules` is its list of flows, which it keeps up to date."""
        words = vec[u64](capacity=len(self._plan.terms))
        try:
            for term in self._plan.terms:
                words = append(words, high_word(key[term.place]) if term.is_high else value_word(term.word, key[term.place]))
        except Unrepresentable:
            self._is_complete = False
            return
        digest: u64 = _MIX
        place: i64 = 0
        for stage in self._plan.stages:
            for _ in stage.terms:
                digest = _mixed(digest, words[place])
                place += 1
            if place == len(words):
                self._count(digest, words, rules, step)
            else:
                self._count(digest, _NO_KEY, _NO_RULES, step)

    def _count(self, digest: u64, key: vec[u64], rules: list[Rule], step: i64) -> None:
        cell = self._cell_of(digest)
        previous: _Entry | None = None
        entry = self._cells[cell]
        while entry is not None and not (entry.digest == digest and entry.rules is rules):
            previous, entry = entry, entry.following
        if entry is None:
            entry = _Entry(digest, key, rules)
            self._add(entry)
        entry.count += step
        if entry.count:
            return
        self._entries -= 1
        if previous is None:
            self._cells[cell] = entry.following
        else:
            previous.following = entry.following

    def _add(self, entry: _Entry) -> None:
        self._entries += 1
        if self._entries > len(self._cells):
            cells, self._cells = self._cells, vec[_Entry | None]([None] * (2 * len(self._cells)))
            for first in cells:
                old = first
                while old is not None:
                    following = old.following
                    self._link(old)
                    old = following
        self._link(entry)

    def _link(self, entry: _Entry) -> None:
        cell = self._cell_of(entry.digest)
        entry.following = self._cells[cell]
        self._cells[cell] = entry

    def _cell_of(self, digest: u64) -> i64:
        return i64(digest & u64(len(self._cells) - 1))


def _rules_out(prefixes: Prefixes, packet: Words) -> bool:
    """Whether no flow has the packet's value. The bits that show this are then marked as read."""
    value = packet.get(prefixes.at) & prefixes.mask
    if value in prefixes.counts:
        return False
    packet.consult(prefixes.at, prefixes.distinguishing_bits(value))
    return True
