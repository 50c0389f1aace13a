"""Address sets on this host.

A logical flow is compiled with a placeholder address for each large set (`logical/placeholders.py`). This module then
makes one OpenFlow flow for each member of the set.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import repeat
from typing import NamedTuple

from pyovn.controller.rule import Rule
from pyovn.core.caches import clearable_cache
from pyovn.logical.constants import Format
from pyovn.logical.parser import parse_member
from pyovn.logical.placeholders import Gap, StandIn, common_format, fill, stand_in
from pyovn.openflow.match import Match
from pyovn.query import Engine, query
from pyovn.schemas import sb

log = logging.getLogger("lflow")

SET_NAMES = re.compile(r"\$([\w.:-]+)")
LARGE = 3
"""The minimum size of a large address set. Smaller sets are compiled directly, because placeholders would
save no time.
"""


@query
def address_set(db: Engine, name: str) -> tuple[str, ...] | None:
    """The valid addresses of a set, or None if it does not exist."""
    ref = next(iter(db.find(sb.AddressSet, "name", name)), None)
    row = db.get(sb.AddressSet, ref) if ref else None
    if row is None:
        return None
    valid = tuple(filter(parse_member, row.addresses))
    if len(valid) < len(row.addresses):
        invalid = set(row.addresses).difference(valid)
        log.warning("Invalid constant set entry: '%s' in address set %s", min(invalid), name)
    return valid


@query
def _large_format(db: Engine, name: str) -> Format | None:
    """The format that all addresses of a large set have; None for a small or mixed set."""
    members = address_set(db, name) or ()
    return common_format(members) if len(members) >= LARGE else None


def stand_ins(db: Engine, match: str) -> list[StandIn]:
    """Placeholder addresses for the large sets of a match."""
    names = dict.fromkeys(SET_NAMES.findall(match))
    return [stand_in(name, form, number) for number, name in enumerate(names) if (form := _large_format(db, name))]


class RulePattern(NamedTuple):
    """An OpenFlow flow with a placeholder address, to be repeated for each member of an address set.

    `gap` locates the placeholder.
    """

    rule: Rule
    gap: Gap


def whole_rules(rules: Iterable[Rule], gaps: Sequence[Gap]) -> Iterable[Rule]:
    """The flows that contain no placeholder address."""
    if not gaps:
        return rules
    placeholder_terms = {term for gap in gaps for term in (gap.first, gap.second)}
    return [rule for rule in rules if placeholder_terms.isdisjoint(rule.match.terms)]


def patterns(rules: Iterable[Rule], gaps: Sequence[Gap]) -> Iterator[tuple[str, RulePattern]]:
    """The flows that contain a placeholder address, each paired with the name of the address set that it stands for."""
    return ((gap.name, RulePattern(rule, gap)) for rule in rules for gap in gaps if gap.first in rule.match.terms)


def set_members(db: Engine, name: str) -> tuple[tuple[str, str], ...]:
    """A (set name, address) pair for each member of a large address set; nothing for a small set."""
    if not _large_format(db, name):
        return ()
    addresses = address_set(db, name) or ()
    return tuple(zip(repeat(name), addresses))


def member_rule(pattern: RulePattern, text: str) -> tuple[Rule, ...]:
    """The flow of `pattern` with the address `text` in place of the placeholder; empty if the address does not fit."""
    rule, gap = pattern
    match = _with_member(rule.match, gap, text)
    return () if match is None else (Rule(rule.table, rule.priority, match, rule.actions, rule.cookie),)


@clearable_cache(1 << 10)
def _with_member(pattern: Match, gap: Gap, text: str) -> Match | None:
    """Cached, because the ACLs that name a set have the same matches for its addresses, and can then share them."""
    member = parse_member(text)
    # Skip a member of the wrong width: while a set changes its address family, its old members may meet the new flows.
    if member is None or member.format.value != gap.symbol.bits:
        return None
    return fill(pattern, gap, member)
