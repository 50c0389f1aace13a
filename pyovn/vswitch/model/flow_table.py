"""A flow table: its flows, table-miss behavior, limit and counters."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import NamedTuple

from pyovn.core.machine import NEVER
from pyovn.openflow.fields import Subfield
from pyovn.openflow.match import Match
from pyovn.openflow.message import TableMiss, TableReason
from pyovn.vswitch.model.classifier import Classifier, within
from pyovn.vswitch.model.rule import Rule


class TableSettings(NamedTuple):
    """The settings from a `Flow_Table` row."""

    name: str = ""
    limit: int | None = None
    evicts: bool = False
    groups: tuple[Subfield, ...] = ()
    """The fields by which flows are grouped for eviction."""


NO_SETTINGS = TableSettings()


@dataclass(eq=False)
class OpenFlowTable(Classifier):
    """A classifier with the settings of the database and of controllers."""

    count: int = 0
    """The number of visible flows."""
    settings: TableSettings = NO_SETTINGS
    miss: TableMiss | None = None
    """The configured table-miss behavior. If None, the packet goes to controllers with OpenFlow 1.2 or older, and is
    dropped if there are none.
    """
    given_name: str = ""
    may_evict: bool = False
    thresholds: tuple[int, int] | None = None
    """The free space, in percent, below and above which controllers get a vacancy event."""
    next_event: TableReason = TableReason.VACANCY_DOWN

    @property
    def name(self) -> str:
        """The table's name from the database, else the name that a controller has set."""
        return self.settings.name or self.given_name

    @property
    def vacancy(self) -> int:
        """The free space in percent."""
        limit = self.settings.limit
        return max(0, limit - self.count) * 100 // limit if limit else 100


def to_evict(table: OpenFlowTable, may_go: Callable[[Rule], bool]) -> Rule | None:
    """The flow to evict: in the largest group, the least important flow that expires first.

    Flows without a timeout are never evicted.
    """
    if not (table.may_evict or table.settings.evicts):
        return None
    groups: dict[tuple[int, ...], list[Rule]] = {}
    every_flow = [rule for rules in within(table, Match()) for rule in rules]
    for rule in every_flow:
        if rule.expires != NEVER and may_go(rule):
            key = tuple(rule.match.get(bits.field)[0] & bits.mask for bits in table.settings.groups)
            groups.setdefault(key, []).append(rule)
    largest = max(groups.values(), key=len, default=[])
    return min(largest, key=lambda rule: (rule.importance, rule.expires), default=None)
