"""`Fields` in lists of Python integers, which is the faster form without compilation. Traces use it too."""

from __future__ import annotations

from functools import cache
from typing import Any, final

from pyovn.packet import slot
from pyovn.packet.flow import PacketFields
from pyovn.vswitch.model import classifier
from pyovn.vswitch.model.bits import Masks, Terms, is_pipeline, terms_of, unpacked
from pyovn.vswitch.model.classifier import Partition
from pyovn.vswitch.model.frozen_state import FrozenState, is_tunnel, thaw
from pyovn.vswitch.model.rule import Rule
from pyovn.vswitch.xlate.fields import Fields
from pyovn.vswitch.xlate.loads import Loads


@final
class ListFields(Fields):
    """The fields of a packet that arrives at a recirculation point. With `is_plain`, searches use no generated code."""

    def __init__(self, state: FrozenState, packet: PacketFields, *, is_plain: bool = False) -> None:
        super().__init__()
        self.values = packet.copy()
        thaw(self.values, state)
        self._known = constant_bits(state.tracked or state.from_host, state.tunnelled).copy()
        self.read: Masks = [0] * slot.SLOTS
        self._is_plain = is_plain
        for at, _, mask in state.tunnel:
            self._known[at] |= mask
            self.tunnel[at] = mask

    def __getitem__(self, at: int) -> int:
        return self.values[at]

    def __setitem__(self, at: int, value: int) -> None:
        self.values[at] = value

    def consult(self, at: int, mask: int) -> None:
        self.read[at] |= mask & ~self._known[at]

    def consult_bits(self, bits: int) -> None:
        """Like `consult`, for the classifier's form of a set of bits."""
        read = self.read
        known = self._known
        for at, mask in unpacked(bits):
            read[at] |= mask & ~known[at]

    def set_known(self, at: int, value: int, mask: int) -> None:
        self.values[at] = self.values[at] & ~mask | value & mask
        self._known[at] |= mask

    def load(self, loads: Loads) -> None:
        values = self.values
        self.writes += loads.writes
        for load in loads.items:
            values[load.at] = values[load.at] & ~load.mask | load.value

    def search(self, partition: Partition) -> Rule | None:
        rule, bits = (
            classifier.lookup(partition, self.values) if self._is_plain else partition.search(partition, self.values)
        )
        if bits:
            self.consult_bits(bits)
        return rule

    def clear(self, first: int, end: int) -> None:
        self.values[first:end] = [0] * (end - first)
        self._known[first:end] = [-1] * (end - first)

    def span(self, first: int, end: int) -> PacketFields:
        return self.values[first:end]

    def save(self) -> Any:
        return self.values.copy(), self._known.copy()

    def restore(self, saved: Any) -> None:
        self.values, self._known = saved

    def mask(self) -> Terms:
        return terms_of(self.read)


@cache
def constant_bits(is_tracked: bool, is_tunnelled: bool) -> Masks:
    """The bits that are the same for all packets at a recirculation point."""
    known = []
    for at in range(slot.SLOTS):
        is_absent = (not is_tracked and slot.CT_STATE <= at < slot.ETH_SRC) or (not is_tunnelled and is_tunnel(at))
        known.append(-1 if is_pipeline(at) or is_absent else 0)
    return known
