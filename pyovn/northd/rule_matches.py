"""Makes the matches of users' rules safe to compile, so that a mistake in a rule never opens the network.

A host ignores a logical flow that it cannot compile. For a rule that drops, that lets the traffic pass. So the flows of
a faulty rule get another match, which every `ovn-controller` can compile:

| The rule | Its flows match |
| --- | --- |
| `ip4.src == $blocked`, if the set also has an IPv6 address | `ip4.src == $_fitting_32_blocked`, a set without it |
| `ip4.src != $admins`, if the set does not exist | The same with an empty set; but nothing if the rule allows |
| `outport == "web" && icmp4.tpye == 8`, if the rule drops | `outport == "web"` |

A rule keeps its own text wherever that has the same effect, so that its flows equal those of upstream's `ovn-northd`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, NamedTuple

from pyovn.logical.constants import Constant
from pyovn.logical.expression import Compare
from pyovn.logical.lexer import Token, respelled
from pyovn.logical.parser import Name, Scope
from pyovn.logical.templates import template_names
from pyovn.logical.user_rules import DROPS_WITHIN, ORIGINAL_MATCH, confined
from pyovn.logical.uses import match_uses, sets_in
from pyovn.logical.widening import Invalid, parse_error, syntax_error, widen
from pyovn.northd.flow import ALWAYS, Flow, quoted
from pyovn.northd.named_sets import Fitting, has_address_set, has_port_group, invalid_member, members, widest_misfit
from pyovn.ovsdb.row import Table
from pyovn.query import Engine, each, some
from pyovn.query.declared import Some
from pyovn.schemas.nb import ACL, LogicalRouterPolicy, LogicalSwitchPort, MirrorRule, PortGroup, QoS

Rule = ACL | LogicalRouterPolicy | MirrorRule | QoS
RULE_TABLES = (ACL, LogicalRouterPolicy, MirrorRule, QoS)

DROPPING = ("drop", "reject")
NOTHING = "0"
_NO_PORT = '"no-such-port"'
"""Stands for the members of a missing port group, because the language cannot express an empty list."""


class SetFault(NamedTuple):
    """A comparison with a set that does not exist, or that has a member which does not fit the field."""

    comparison: Compare
    name: Name
    misfit: Constant | None
    """None if the set does not exist."""

    @property
    def fitting(self) -> Fitting:
        return Fitting(self.name.name, self.comparison.symbol.bits)

    @property
    def is_negated(self) -> bool:
        return self.comparison.operator != "=="

    @property
    def voids_match(self) -> bool:
        """Whether hosts cannot compile the comparison."""
        return self.misfit is None or self.misfit.width > self.comparison.symbol.bits


class RuleMatch(NamedTuple):
    """The match for the flows of a rule, and the reasons why it differs from the rule's own."""

    original: str
    text: str
    invalid: tuple[Invalid, ...] = ()
    set_faults: tuple[SetFault, ...] = ()
    drops_within: str = ""
    """The value of the tag `DROPS_WITHIN`, if the flows need it."""

    @property
    def is_rewritten(self) -> bool:
        return self.text != self.original

    def applied_to(self, flow: Flow) -> Flow:
        """Put this match into a flow whose match ends with the original one, or with that in parentheses."""
        tags = []
        match = flow.match
        if self.is_rewritten:
            tags.append((ORIGINAL_MATCH, match))
            closing = "" if match == self.original else ")"
            match = match.removesuffix(self.original + closing) + self.text + closing
        if self.drops_within:
            tags.append((DROPS_WITHIN, self.drops_within))
        return flow._replace(match=match, tags=tuple(sorted((*flow.tags, *tags)))) if tags else flow


def drops(rule: Table) -> bool:
    return isinstance(rule, ACL | LogicalRouterPolicy) and rule.action in DROPPING


def rule_match(db: Engine, rule: Rule, port_group: str | None = None) -> RuleMatch:
    """The match for the flows of a rule. `port_group` is the UUID of the group through which an ACL applies."""
    text = rule.match
    invalid: tuple[Invalid, ...] = ()
    drops_within = ""
    if drops(rule) and not _is_plainly_valid(db, text):
        widened, invalid = widen(text, partial(_error_unless_template, db))
        within = _confinement(db, rule, port_group)
        if invalid:
            text = confined(widened, within)
        elif not template_names(text):
            # The match ends with a comment, which would swallow the parenthesis that a flow puts after it.
            text = widened
        if template_names(text):
            drops_within = within

    faults = set_faults(db, text)
    if faults:
        text = _without_set_faults(text, faults, is_dropping=drops(rule))
    if not drops(rule) and negated_invalid_set(db, rule.match):
        text = NOTHING
    return RuleMatch(rule.match, text, invalid, tuple(filter(None, faults)), drops_within)


# Conditions that do not parse


def _is_plainly_valid(db: Engine, match: str) -> bool:
    return not (template_names(match) or _error(db, match) or _error(db, f"({match})"))


def _error(db: Engine, match: str) -> str:
    """The reason why a match does not parse, apart from missing sets and members that do not fit."""
    uses = match_uses(match)
    if uses.expression is None:
        return syntax_error(match)

    # `<` and the like are valid only if the set has members, and none of them has a mask.
    is_ordered = any(isinstance(each.value, Name) and each.operator not in ("==", "!=") for each in uses.comparisons)
    if not is_ordered:
        return ""
    address_sets = {name: members(db, name) for name in uses.address_sets}
    return parse_error(match, Scope(address_sets, dict.fromkeys(uses.port_groups, ())))


def _error_unless_template(db: Engine, condition: str) -> str:
    """Only a host knows whether a condition with a template variable is valid."""
    return "" if template_names(condition) else _error(db, condition)


def _error_or_template(db: Engine, condition: str) -> str:
    return "Unexpanded template." if template_names(condition) else _error(db, condition)


def _confinement(db: Engine, rule: Rule, port_group: str | None) -> str:
    """The match that keeps a widened ACL from affecting ports outside its port group."""
    group = db.get(PortGroup, port_group) if port_group else None
    if group is None or not isinstance(rule, ACL):
        return ALWAYS

    certain = widen(rule.match, partial(_error_or_template, db))
    conditions = match_uses(certain.match).conditions
    if group.name in sets_in(each for each in conditions if isinstance(each, Compare) and not each.symbol.bits):
        return ALWAYS

    reference = f"@{group.name}"
    field = "inport" if rule.direction == "from-lport" else "outport"
    if match_uses(reference).port_groups == (group.name,):
        return f"{field} == {reference}"
    # A match cannot name this group.
    ports = filter(None, (db.get(LogicalSwitchPort, ref) for ref in group.ports))
    names = sorted(quoted(port.name) for port in ports) or [_NO_PORT]
    return f"{field} == {{{', '.join(names)}}}"


# Address sets and port groups


def set_faults(db: Engine, match: str) -> list[SetFault | None]:
    """The fault of each set that a match names, in their order. Empty if all are sound, or the match does not parse."""
    if "$" not in match and "@" not in match:
        return []
    faults = []
    for comparison in match_uses(match).comparisons:
        name = comparison.value
        if isinstance(name, Name) and not name.is_template:
            faults.append(_set_fault(db, comparison, name))
    return faults if any(faults) else []


def negated_invalid_set(db: Engine, match: str) -> Name | None:
    """An address set that a match negates, and that has an invalid member. The rule may be meant to exclude it."""
    if "$" not in match or "!" not in match:
        return None
    negated = (each.value for each in match_uses(match).comparisons if each.operator != "==")
    names = (name for name in negated if isinstance(name, Name) and name.startswith("$"))
    return next((name for name in names if invalid_member(db, name.name) is not None), None)


def _set_fault(db: Engine, comparison: Compare, name: Name) -> SetFault | None:
    missing = SetFault(comparison, name, None)
    if name.startswith("@"):
        return None if has_port_group(db, name.name) else missing
    if not has_address_set(db, name.name):
        return missing
    misfit = widest_misfit(db, missing.fitting)
    return SetFault(comparison, name, misfit) if misfit else None


def _without_set_faults(match: str, faults: list[SetFault | None], *, is_dropping: bool) -> str:
    """Replace each faulty set by its members that fit."""
    found = list(filter(None, faults))
    if not is_dropping and any(fault.is_negated for fault in found):
        # The rule may be meant to exclude members that it cannot see.
        return match if any(fault.voids_match for fault in found) else NOTHING

    conditions = match_uses(match).conditions
    needs_missing_set = any(
        fault.misfit is None and not fault.is_negated and fault.comparison in conditions for fault in found
    )
    if needs_missing_set:
        # It matches nothing, whether or not a host compiles it.
        return match

    remaining = iter(faults)

    def spell(token: Token) -> str:
        fault = next(remaining) if token.kind in ("$", "@") else None
        if fault is None:
            return token.text
        return _NO_PORT if token.kind == "@" else f"${fault.fitting.name}"

    return respelled(match, spell)


def _fitting_sets_of(table: type[Any]) -> tuple[Some, Callable[[Engine, str], Iterator[Fitting]]]:
    def fitting_sets(db: Engine, ref: str) -> Iterator[Fitting]:
        rule = db.get(table, ref)
        match = rule_match(db, rule) if rule else None
        if match is not None and match.is_rewritten:
            named = match_uses(match.text).address_sets
            yield from (fault.fitting for fault in match.set_faults if fault.fitting.name in named)

    return some(table, lambda rule: "$" in rule.match), fitting_sets


FITTING_SETS = each(*map(_fitting_sets_of, RULE_TABLES))
"""The address sets that the flows name in place of faulty ones."""
