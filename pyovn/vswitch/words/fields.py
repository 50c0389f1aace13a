"""`Fields` in 64-bit words, which is the faster form in compiled code."""

from __future__ import annotations

from typing import Any, Final, final

from librt.vecs import vec
from mypy_extensions import i64, u64

from pyovn.packet import slot
from pyovn.packet.flow import PacketFields
from pyovn.vswitch.model.bits import PIPELINE_END, Terms
from pyovn.vswitch.model.classifier import Partition, order_of, satisfied_conjunctions
from pyovn.vswitch.model.frozen_state import FrozenState
from pyovn.vswitch.model.rule import Rule
from pyovn.vswitch.model.subtable import Subtable
from pyovn.vswitch.words.index import WordIndex
from pyovn.vswitch.words.packet import Words, low_word, words_of
from pyovn.vswitch.xlate.fields import Fields
from pyovn.vswitch.xlate.list_fields import constant_bits
from pyovn.vswitch.xlate.loads import Loads

_CONSTANT_BITS: Final = vec[vec[u64]](
    [words_of(constant_bits(bool(number & 2), bool(number & 1))) for number in range(4)]
)


@final
class _Saved:
    def __init__(self, words: Words) -> None:
        self.values = words.values[:]
        self.known = words.known[:]


@final
class _Candidate:
    """A subtable in a `Partition.word_order`, which is dropped when a subtable joins, leaves or changes its rank."""

    def __init__(self, subtable: Subtable, partition: Partition) -> None:
        self.index: WordIndex = subtable.word_index()
        self.max_priority: i64 = subtable.max_priority
        self.rules = subtable.rules_for_all(partition.metadata)
        """The flows that every packet of the partition matches. Most look-ups end with these, and need no probe."""


@final
class WordFields(Fields):
    """The fields of a packet that arrives at a recirculation point. Its methods may raise `Unrepresentable`."""

    def __init__(self, state: FrozenState, packet: PacketFields) -> None:
        super().__init__()
        is_tracked = state.tracked or state.from_host
        is_tunnelled = state.tunnelled
        words = self._words = Words(_CONSTANT_BITS[2 * is_tracked + is_tunnelled])
        self._clauses: list[Rule] = []
        """The clauses of conjunctive matches that the last search has found."""
        values = words.values
        head = state.head
        registers = state.registers
        for at in range(i64(PIPELINE_END)):
            values[at] = low_word(packet[at] if at == slot.PKT_MARK or at == slot.DP_HASH else head[at])
        for at in range(i64(slot.REGISTERS)):
            values[slot.REG0 + at] = u64(registers[at])
        words.copy_from(packet, slot.CT_STATE if is_tracked else slot.ETH_SRC, slot.REG0)
        if is_tunnelled:
            words.copy_from(packet, slot.TUN_ID, slot.CT_STATE)
            words.copy_from(packet, slot.TUN_METADATA0, slot.SLOTS)
        for where, value, mask in state.tunnel:
            words.set_known(where, value, mask)
            self.tunnel[where] = mask

    def __getitem__(self, at: int) -> int:
        return self._words.get(at)

    def __setitem__(self, at: int, value: int) -> None:
        self._words.set(at, value)

    def consult(self, at: int, mask: int) -> None:
        self._words.consult(at, mask)

    def set_known(self, at: int, value: int, mask: int) -> None:
        self._words.set_known(at, value, mask)

    def load(self, loads: Loads) -> None:
        values = self._words.values
        if loads.writes:
            self.writes.extend(loads.writes)
        for load in loads.items:
            values[load.at] = values[load.at] & ~u64(load.mask) | u64(load.value)

    def search(self, partition: Partition) -> Rule | None:
        best = self._best(partition)
        if not self._clauses:
            return best
        clauses, self._clauses = self._clauses, []
        for conj_id in satisfied_conjunctions(clauses, best):
            self[slot.CONJ_ID] = conj_id
            found = self._best(partition)
            self[slot.CONJ_ID] = 0
            self._clauses.clear()
            if found is not None:
                return found
        return best

    def _best(self, partition: Partition) -> Rule | None:
        """The best matching flow that is not a clause. The clauses that may outrank it are added to `_clauses`."""
        best: Rule | None = None
        floor: i64 = -1
        words = self._words
        order: list[_Candidate] | None = partition.word_order
        if order is None:
            order = partition.word_order = [_Candidate(subtable, partition) for subtable in order_of(partition)]
        for candidate in order:
            if candidate.max_priority <= floor:
                break
            rules = candidate.rules
            if rules is None:
                index = candidate.index
                if words.values[index.guard_word] & index.guard_mask != index.guard_value:
                    continue
                rules = index.probe(words)
            for rule in rules:
                if rule.priority <= floor:
                    break
                if not rule.visibility.is_visible:
                    continue
                if not rule.conjunctions:
                    best = rule
                    floor = rule.priority
                    break
                self._clauses.append(rule)
        return best

    def clear(self, first: int, end: int) -> None:
        self._words.clear(first, end)

    def span(self, first: int, end: int) -> PacketFields:
        return self._words.span(first, end)

    def save(self) -> Any:
        return _Saved(self._words)

    def restore(self, saved: Any) -> None:
        copy: _Saved = saved
        self._words.values = copy.values
        self._words.known = copy.known

    def mask(self) -> Terms:
        return self._words.terms()
