"""Compiles matches to OpenFlow: a list of OpenFlow matches that together select the same packets."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from itertools import chain
from operator import attrgetter
from typing import NamedTuple

from pyovn.core.caches import clearable_cache
from pyovn.core.value import Value
from pyovn.logical.annotate import annotate
from pyovn.logical.expression import Expression
from pyovn.logical.normalize import Clause, Values, normalize
from pyovn.logical.parser import NO_SCOPE, Scope, parse
from pyovn.logical.sets import Cube
from pyovn.logical.simplify import simplify
from pyovn.logical.symbols import Symbol
from pyovn.openflow.fields import FIELDS, Field
from pyovn.openflow.match import Match
from pyovn.packet import slot

type Term = tuple[int, int, int]
"""One condition of a `Match`: (slot, value, mask). A slot is the index of a packet field in the flow key."""


class Part(NamedTuple):
    """One dimension of a conjunctive match.

    Within a logical flow, conjunctions are numbered from 1 and dimensions from 0.
    """

    conjunction: int
    dimension: int
    dimensions: int


class Rule(NamedTuple):
    """One OpenFlow match of a logical flow.

    If `parts` is set, the OpenFlow flow's actions must be `conjunction(…)`. If `conjunction` is nonzero, the flow also
    matches that `conj_id`.
    """

    match: Match
    conjunction: int = 0
    parts: tuple[Part, ...] = ()


class Compiled(NamedTuple):
    rules: tuple[Rule, ...]
    conjunctions: int
    """The number of conjunction ids in use. They are numbered from 1; `number_rule` shifts them to the ids allocated to
    the flow.
    """


class Lookups(Value, frozen=True):
    """The information about the datapath and the chassis that compiling a match needs."""

    port_key: Callable[[str], int | None] = lambda name: None
    """The tunnel key of a port or multicast group of the flow's datapath, by name."""
    is_resident: Callable[[str], bool] = lambda name: False
    """Whether the port is bound to this chassis."""
    scope: Scope = NO_SCOPE


_SHARED_SLOTS = (slot.TP_SRC, slot.TP_DST, slot.VLAN_TCI)
"""The positions in the flow key that several OpenFlow fields share, such as the TCP and UDP source port."""


@clearable_cache(1 << 14)
def _spread(source: Field, cube: Cube) -> tuple[Term, ...]:
    """The match terms for a field that shares its position in the flow key with other fields, or occupies several
    positions.
    """
    return Match.of({source: cube}).terms


def terms_of(symbol: Symbol, cube: Cube) -> tuple[Term, ...]:
    """The match terms that require `symbol` to match `cube`, a (value, mask) pair."""
    source = symbol.source
    assert source is not None, f"{symbol.name} is no OpenFlow field"
    if source.parts > 1 or source.slot in _SHARED_SLOTS or source.full != symbol.full:
        return _spread(source, cube)
    value, mask = cube
    return ((source.slot, value << source.shift, mask << source.shift),)


def combine_terms(*groups: tuple[Term, ...]) -> Match | None:
    """The match that requires all of the terms, or None if they contradict each other."""
    slots: dict[int, tuple[int, int]] = {}
    for at, value, mask in chain.from_iterable(groups):
        known = slots.get(at)
        if known is None:
            slots[at] = (value, mask)
            continue
        known_value, known_mask = known
        if (known_value ^ value) & known_mask & mask:
            return None
        slots[at] = (known_value | value, known_mask | mask)
    return Match(tuple((at, *slots[at]) for at in sorted(slots)))


def _add_terms(base: Match, slots: set[int], terms: tuple[Term, ...]) -> Match | None:
    """The match `base`, which constrains `slots`, with `terms` added; None if they contradict it."""
    if slots.isdisjoint([at for at, _, _ in terms]):
        return Match(tuple(sorted(base.terms + terms)))
    return combine_terms(base.terms, terms)


def _resolve(symbol: Symbol, values: Values, port_key: Callable[[str], int | None]) -> list[tuple[Term, ...]]:
    """The match terms for each of a symbol's values. Unknown port names are left out, since they match nothing."""
    if symbol.bits:
        return [terms_of(symbol, cube) for cube in values if not isinstance(cube, str)]
    keys = [port_key(name) for name in values if isinstance(name, str)]
    return [terms_of(symbol, (key, 0xFFFFFFFF)) for key in dict.fromkeys(keys) if key is not None]


def _plain_rules(factors: list[list[tuple[Term, ...]]]) -> Iterator[Rule]:
    """The matches of a clause in which at most one symbol has several values: one match for each value."""
    base = combine_terms(*(factor[0] for factor in factors if len(factor) == 1))
    if base is None:
        return
    several = [factor for factor in factors if len(factor) > 1]
    if not several:
        yield Rule(base)
        return
    slots = {at for at, _, _ in base.terms}
    for terms in several[0]:
        match = _add_terms(base, slots, terms)
        if match is not None:
            yield Rule(match)


def _conjunctive_rules(factors: list[list[tuple[Term, ...]]], number: int) -> Iterator[Rule]:
    """The conjunctive match (see ovs-fields(7)) for a clause in which several symbols have several values each.

    It needs one OpenFlow flow for each value, instead of one for each combination of values.
    """
    dimensions = [factor for factor in factors if len(factor) > 1]
    base = combine_terms(*(factor[0] for factor in factors if len(factor) == 1))
    if base is None:
        return
    yield Rule(base, number)
    slots = {at for at, _, _ in base.terms}
    for dimension, factor in enumerate(dimensions):
        for terms in factor:
            match = _add_terms(base, slots, terms)
            if match is not None:
                yield Rule(match, 0, (Part(number, dimension, len(dimensions)),))


def _add_rule(rules: dict[tuple[Match, int], Rule], rule: Rule) -> None:
    """Add a match to `rules`.

    An ordinary match takes precedence over an equal conjunction part, and equal parts are merged.
    """
    key = (rule.match, rule.conjunction)
    known = rules.get(key)
    if known is None or not rule.parts:
        rules[key] = rule
    elif known.parts:
        rules[key] = known._replace(parts=known.parts + rule.parts)


_BY_NAME = attrgetter("name")
"""Symbols are sorted by name, so that a flow's matches always come in the same order."""


def compile_clauses(clauses: list[Clause], port_key: Callable[[str], int | None]) -> Compiled:
    """Compile the clauses that `normalize` returns to OpenFlow matches."""
    rules: dict[tuple[Match, int], Rule] = {}
    conjunctions = 0
    for clause in clauses:
        symbols = sorted(clause, key=_BY_NAME) if len(clause) > 1 else clause
        # A factor lists the alternatives for one symbol. A packet must match one alternative of each factor.
        factors = [_resolve(symbol, clause[symbol], port_key) for symbol in symbols]
        if not all(factors):
            continue
        if sum(len(factor) > 1 for factor in factors) < 2:
            clause_rules = _plain_rules(factors)
        else:
            conjunctions += 1
            clause_rules = _conjunctive_rules(factors, conjunctions)
        for rule in clause_rules:
            _add_rule(rules, rule)
    return Compiled(tuple(rules.values()), conjunctions)


def parse_match(text: str, scope: Scope) -> Expression:
    """The annotated expression of a match. Raises LogicalError with the message for the user."""
    return annotate(parse(text, scope), scope)


_DEPENDENT = re.compile(r"[$@]|is_chassis_resident")
"""Finds address sets, port groups and `is_chassis_resident`, which make a match depend on its datapath or chassis."""


@clearable_cache(1 << 14)
def _compile_independent(text: str) -> tuple[list[Clause], Compiled | None]:
    """Compile a match that uses no address set, port group or `is_chassis_resident`.

    Returns the normalized clauses and the OpenFlow matches. The latter are None if the match names a port, whose tunnel
    key depends on the datapath. Cached, because many datapaths share such matches.
    """
    expression = simplify(parse_match(text, NO_SCOPE), lambda port: False)
    clauses = normalize(expression)
    names_port = any(not symbol.bits for clause in clauses for symbol in clause)
    if names_port:
        return clauses, None
    return clauses, compile_clauses(clauses, lambda name: None)


def compile_match(match: str | Expression, lookups: Lookups) -> Compiled:
    """The OpenFlow matches of a logical flow's match, given as text or as an annotated expression.

    Raises LogicalError for a syntax error.
    """
    if isinstance(match, str) and lookups.scope.symbols is NO_SCOPE.symbols and not _DEPENDENT.search(match):
        clauses, compiled = _compile_independent(match)
        return compiled or compile_clauses(clauses, lookups.port_key)
    expression = parse_match(match, lookups.scope) if isinstance(match, str) else match
    clauses = normalize(simplify(expression, lookups.is_resident))
    return compile_clauses(clauses, lookups.port_key)


def number_rule(rule: Rule, base: int) -> tuple[Match, tuple[Part, ...]]:
    """The rule's match and conjunction parts, with `base` added to make each conjunction id unique to the flow."""
    match = rule.match
    if rule.conjunction:
        match = match.with_fields({FIELDS["conj_id"]: rule.conjunction + base})
    return match, tuple(part._replace(conjunction=part.conjunction + base) for part in rule.parts)
