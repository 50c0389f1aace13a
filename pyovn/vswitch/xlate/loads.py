"""Constant loads into registers, prepared once for each flow.

Most of OVN's flows only load registers and resubmit to a later table. Such a flow is a *link*, and translation follows
a chain of links in one loop.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, final

from pyovn.openflow import action as act
from pyovn.openflow import ports
from pyovn.openflow.action import Action
from pyovn.openflow.fields import Field
from pyovn.packet import slot
from pyovn.vswitch.datapath.megaflow import UNKNOWN
from pyovn.vswitch.model.bits import REGISTERS_END, WIDTHS
from pyovn.vswitch.model.bridge import Bridge, table_of
from pyovn.vswitch.model.classifier import Partition, partition_of
from pyovn.vswitch.model.rule import Rule

NO_TABLE: Final = -1
_NO_METADATA: Final = -1


@final
class Load:
    """Sets the bits of the field with index `at` under `mask`."""

    def __init__(self, at: int, value: int, mask: int) -> None:
        self.at = at
        self.value = value & mask
        self.mask = mask


@final
class Loads:
    """A sequence of loads, merged into one for each register."""

    def __init__(self, loads: Iterable[Load]) -> None:
        merged: dict[int, Load] = {}
        for load in loads:
            old = merged.get(load.at)
            merged[load.at] = (
                load if old is None else Load(load.at, old.value & ~load.mask | load.value, old.mask | load.mask)
            )
        self.items = list(merged.values())
        self.sets_metadata = slot.METADATA in merged
        self.writes: list[int] = []
        """The same loads in the format of `Megaflow.writes`."""
        for load in self.items:
            if load.mask != WIDTHS[load.at]:
                self.writes += load.at, UNKNOWN
            elif load.value:
                # A cleared register needs no record, because `datapath/overlap.py` assumes that every field may have
                # been 0.
                self.writes += load.at, load.value


@final
class Link:
    """Loads, followed by a resubmit to a table. That is `NO_TABLE` for a flow that does anything else."""

    def __init__(self, loads: Loads | None, table: int) -> None:
        self.loads = loads
        self.table = table
        self._last: Partition | None = None
        self._last_metadata = _NO_METADATA

    def partition(self, bridge: Bridge, metadata: int) -> Partition:
        """The partition of the next look-up.

        Most flows match one `metadata`, so it is the same as last time, unless that has no flows.
        """
        last = self._last
        if last is not None and self._last_metadata == metadata and last.counts:
            return last
        table = table_of(bridge, self.table) if last is None else last.table
        partition = self._last = partition_of(table, metadata)
        # Ask again after the common partition, because this `metadata` may get its own at any time.
        self._last_metadata = _NO_METADATA if partition.metadata is None else metadata
        return partition


_NO_LINK: Final = Link(None, NO_TABLE)


def link_of(rule: Rule) -> Link:
    """A flow as a `Link`."""
    link: Link | None = rule.link
    if link is None:
        link = _NO_LINK
        table = table_to_resubmit_to(rule.actions[-1]) if rule.actions else NO_TABLE
        others = rule.actions[:-1]
        if table > rule.table and all(is_load(action) for action in others):
            link = Link(loads_of(others) if others else None, table)
        rule.link = link
    return link


def table_to_resubmit_to(action: Action) -> int:
    """The table of a plain `resubmit(,TABLE)`; `NO_TABLE` for any other action."""
    if (
        type(action) is act.Resubmit
        and action.port == ports.IN_PORT
        and action.table != act.THIS_TABLE
        and not action.ct
    ):
        return action.table
    return NO_TABLE


def is_register(at: int) -> bool:
    """Whether the field with this index is a register or `metadata`."""
    return at == slot.METADATA or slot.REG0 <= at < REGISTERS_END


def is_load(action: Action) -> bool:
    return type(action) is act.SetField and is_register(action.field.slot)


def loads_of(actions: Iterable[Action]) -> Loads:
    """Merge actions for which `is_load` holds."""
    parts: list[Load] = []
    for action in actions:
        assert isinstance(action, act.SetField)
        parts += parts_of(action.field, action.value, action.mask)
    return Loads(parts)


def is_port(at: int) -> bool:
    """Whether the field with this index holds a 16-bit port number, even when it is accessed as a 32-bit OpenFlow
    field.
    """
    return at == slot.IN_PORT or at == slot.ACTSET_OUTPUT


def parts_of(field: Field, value: int, mask: int) -> list[Load]:
    """Split a masked write to an OpenFlow field into a `Load` for each entry of `PacketFields` that it changes."""
    first = field.slot
    count = field.parts
    if is_port(first):
        value &= 0xFFFF
    mask &= field.full
    if count == 1:
        shift = field.shift
        return [Load(first, value << shift, mask << shift)] if mask else []
    parts = []
    for index in range(count):
        shift = 32 * (count - 1 - index)
        if bits := mask >> shift & 0xFFFFFFFF:
            parts.append(Load(first + index, value >> shift, bits))
    return parts
