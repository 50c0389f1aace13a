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
class _Plan:
    """The stages of all subtables with the same masks. A *term* is the bits of one word that they match."""

    def __init__(self, stages: tuple[tuple[Terms, Terms], ...]) -> None:
        self.words = vec[i64]()
        """The number of each term's word."""
        self.masks = vec[u64]()
        self.reads = vec[u64]()
        """The bits of each term that count as read: none, if its field belongs to the pipeline."""
        self.places = vec[i64]()
        """The position of each term's field in the subtable's keys."""
        self.term_ends = vec[i64]()
        self.prefix_ends = vec[i64]()
        """For each stage, the numbers of terms and of tracked prefixes in it and all earlier stages."""
        self.guard: i64 = -1
        """The first term, other than `metadata`, that a probe can compare without narrowing the megaflow, or -1."""
        place = prefixes = 0
        is_free = True
        for masks, tracked in stages:
            # Every megaflow matches the Ethernet type anyway.
            is_free = is_free and all(is_pipeline(at) or at == slot.ETH_TYPE for at, _ in masks)
            for at, mask in masks:
                if is_free and self.guard < 0 and at != slot.METADATA:
                    self.guard = len(self.words)
                self._add_term(at, mask_word(at, mask), place, not is_pipeline(at))
                if HIGH[at]:
                    self._add_term(HIGH[at], high_word(mask), place, not is_pipeline(at))
                place += 1
            prefixes += len(tracked)
            if masks == _ONLY_METADATA and place == 1 and len(stages) > 1:
                # A partition has only subtables with flows for its `metadata`, so this stage would never end a probe.
                continue
            self.term_ends = append(self.term_ends, len(self.words))
            self.prefix_ends = append(self.prefix_ends, prefixes)

    def _add_term(self, word: i64, mask: u64, place: i64, is_in_packet: bool) -> None:
        self.words = append(self.words, word)
        self.masks = append(self.masks, mask)
        self.reads = append(self.reads, mask if is_in_packet else 0)
        self.places = append(self.places, place)


@lru_cache(maxsize=4096)
def _plan_of(stages: tuple[tuple[Terms, Terms], ...]) -> _Plan:
    return _Plan(stages)


@final
class _Entry:
    """A key with its flows.

    For a stage before the last, an entry only counts the keys that begin with values of its digest.
    """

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
    """The index for a subtable whose stages have these terms and tracked terms.

    `prefixes` are in the order of the latter.
    """

    def __init__(self, stages: tuple[tuple[Terms, Terms], ...], prefixes: list[Prefixes]) -> None:
        self._is_complete = True
        """Whether all masks and keys fit into words."""
        try:
            self._plan = _plan_of(stages)
        except Unrepresentable:
            self._plan = _plan_of(())
            self._is_complete = False
        self._prefixes = vec[Prefixes](prefixes)
        self._cells = vec[_Entry | None]([None] * 4)
        self._entries: i64 = 0
        self.guard_word: i64 = self._plan.words[self._plan.guard] if self._plan.guard >= 0 else 0
        self.guard_mask: u64 = 0
        self.guard_value: u64 = 0
        """All keys have this value in the bits `guard_mask` of word `guard_word`. A probe for a packet with another
        value would find no flow, and read no new bit.
        """

    def probe(self, packet: Words) -> list[Rule]:
        """The flows that match a packet. The bits that show this are marked as read."""
        if not self._is_complete:
            raise Unrepresentable
        plan = self._plan
        digest: u64 = _MIX
        checked: i64 = 0
        term: i64 = 0
        entry: _Entry | None = None
        for stage in range(len(plan.term_ends)):
            while checked < plan.prefix_ends[stage]:
                if _rules_out(self._prefixes[checked], packet):
                    return _NO_RULES
                checked += 1
            end = plan.term_ends[stage]
            while term < end:
                word = plan.words[term]
                digest = _mixed(digest, packet.values[word] & plan.masks[term])
                if plan.reads[term]:
                    packet.read[word] |= plan.reads[term] & ~packet.known[word]
                term += 1
            entry = self._cells[self._cell_of(digest)]
            while entry is not None and entry.digest != digest:
                entry = entry.following
            if entry is None:
                return _NO_RULES
        # An equal digest was enough in the earlier stages, where a collision only narrows the megaflow.
        while entry is not None:
            if entry.digest == digest and self._has_key(packet, entry.key):
                return entry.rules
            entry = entry.following
        return _NO_RULES

    def _has_key(self, packet: Words, key: vec[u64]) -> bool:
        plan = self._plan
        if len(key) != len(plan.words):
            return False
        term: i64 = 0
        while term < len(key) and packet.values[plan.words[term]] & plan.masks[term] == key[term]:
            term += 1
        return term == len(key)

    def count(self, key: tuple[int, ...], rules: list[Rule], step: i64) -> None:
        """Record that the subtable has gained (`step` 1) or lost (-1) a key.

        `rules` is its list of flows, which it keeps up to date.
        """
        plan = self._plan
        words = vec[u64](capacity=len(plan.words))
        try:
            for term in range(len(plan.words)):
                word, value = plan.words[term], key[plan.places[term]]
                words = append(words, high_word(value) if word >= slot.SLOTS else value_word(word, value))
        except Unrepresentable:
            self._is_complete = False
            self.guard_mask = self.guard_value = 0
            return
        if plan.guard >= 0 and self._is_complete and step > 0:
            self._widen_guard(words[plan.guard], plan.masks[plan.guard])

        digest: u64 = _MIX
        place: i64 = 0
        for end in plan.term_ends:
            while place < end:
                digest = _mixed(digest, words[place])
                place += 1
            if place == len(words):
                self._count(digest, words, rules, step)
            else:
                self._count(digest, _NO_KEY, _NO_RULES, step)

    def _widen_guard(self, value: u64, mask: u64) -> None:
        """Let the guard admit a new key's value. It is not narrowed again when that key goes."""
        if self._entries:
            self.guard_mask &= ~(value ^ self.guard_value)
        else:
            self.guard_mask = mask
        self.guard_value = value & self.guard_mask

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
