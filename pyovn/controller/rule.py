"""An OpenFlow flow as ovn-controller compiles, compares and sends it."""

from __future__ import annotations

from functools import cache

from pyovn.core.caches import clearable_cache
from pyovn.core.value import Value
from pyovn.openflow import action
from pyovn.openflow.action import Action, Actions
from pyovn.openflow.fields import FIELDS, Subfield, whole
from pyovn.openflow.match import Match


class Rule(Value, frozen=True, gc=False, cache_hash=True):
    """An OpenFlow flow. Packets in `table` that match get `actions`, unless a flow of higher priority matches."""

    table: int
    priority: int
    match: Match
    actions: Actions
    cookie: int = 0
    """The first 32 bits of the UUID of the southbound row that caused the flow, so that traces can find that row."""


class RuleKey(Value, frozen=True, gc=False, cache_hash=True):
    """The identity of an OpenFlow flow: table, priority and match."""

    table: int
    priority: int
    match: Match


def place_of(rule: Rule) -> RuleKey:
    return RuleKey(rule.table, rule.priority, rule.match)


def cookie_of(uuid: str) -> int:
    """The first 32 bits of a row's uuid."""
    return int(uuid[:8], 16)


@cache
def resubmit(table: int) -> Action:
    """Continue in `table`."""
    return action.Resubmit(table=table)


@clearable_cache(1 << 12)
def put(field: str, value: int, mask: int | None = None) -> Action:
    """Set a field, or its bits under `mask`."""
    return action.set_field(field, value, mask)


def bits(field: str, offset: int, count: int) -> Subfield:
    """The subfield of `count` bits that starts at bit `offset` of a field."""
    return Subfield(FIELDS[field], offset, count)


def move(source: Subfield | str, target: Subfield | str) -> Action:
    """Copy a field or some of its bits."""
    return action.Move(
        whole(source) if isinstance(source, str) else source,
        whole(target) if isinstance(target, str) else target,
    )
