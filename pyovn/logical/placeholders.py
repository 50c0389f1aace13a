"""Compiles a match without the members of its address sets, so that a member costs one OpenFlow match and no compilation.

Two made-up addresses stand in for the members of a set: two, so that conjunctions come out as for many. A compiled match with the first
one is a pattern, into which each member is filled. This is right if the match only asks whether a field is in the set.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator
from typing import NamedTuple

from pyovn.core.caches import clearable_cache
from pyovn.logical.compile import Compiled, Term, terms_of
from pyovn.logical.constants import Constant, Format, format_number
from pyovn.logical.expression import JOINTS, And, Compare, Expression
from pyovn.logical.parser import parse_member
from pyovn.logical.symbols import Symbol
from pyovn.openflow.match import Match

_FIRST = {Format.IPV4: 0xF5A5_0000, Format.IPV6: 0x0100 << 112 | 0xF5A5_0000, Format.ETHERNET: 0xFEA5_F5A5_0000}
"""Where the made-up addresses begin. Members and matches may have the same ones."""


class StandIn(NamedTuple):
    """The addresses `value` and `value + 1` in place of the members of the set `name`."""

    name: str
    format: Format
    value: int

    @property
    def texts(self) -> tuple[str, str]:
        """Both addresses as members of a set."""
        return format_number(self.value, self.format), format_number(self.value + 1, self.format)


class Gap(NamedTuple):
    """The field that is compared with the set `name`, and the terms that its two made-up addresses compile to."""

    name: str
    symbol: Symbol
    first: Term
    second: Term


def stand_in(name: str, form: Format, number: int) -> StandIn:
    """The addresses for a set; each set of a match has another `number`."""
    return StandIn(name, form, _FIRST[form] + 2 * number)


@clearable_cache(1 << 16)
def _width(text: str) -> int:
    """The bits of an address or network; 0 for other members, and for the network of all addresses."""
    member = parse_member(text)
    return member.format.value if member and member.format in _FIRST and member.mask != 0 else 0


def common_format(members: Collection[str]) -> Format | None:
    """The format of all members of a set, if they can be filled into the same patterns."""
    widths = set(map(_width, members))
    return Format(widths.pop()) if len(widths) == 1 and 0 not in widths else None


def _comparisons(expression: Expression) -> Iterator[Compare]:
    if isinstance(expression, Compare):
        yield expression
    elif isinstance(expression, JOINTS):
        for part in expression.parts:
            yield from _comparisons(part)


def _is_narrowed(expression: Expression, symbol: Symbol) -> bool:
    """Whether several comparisons of a symbol must hold at once."""
    if not isinstance(expression, JOINTS):
        return False
    parts = [part for part in expression.parts if any(compare.symbol is symbol for compare in _comparisons(part))]
    return (isinstance(expression, And) and len(parts) > 1) or any(_is_narrowed(part, symbol) for part in parts)


def gaps_of(expression: Expression, given: StandIn, uses: int) -> list[Gap] | None:
    """Where an annotated expression, which names a set `uses` times, has its made-up addresses; None if it needs the real members."""
    values = (given.value, given.value + 1)
    comparisons = list(_comparisons(expression))
    symbols = Counter(compare.symbol for compare in comparisons if compare.value in values)
    if symbols.total() != 2 * uses:
        return None
    if any(symbol.bits != given.format.value or symbol.source is None or symbol.source.parts > 1 for symbol in symbols):
        return None
    slots = {symbol.source.slot for symbol in symbols if symbol.source}
    for symbol, operator, value, mask in comparisons:
        if symbol not in symbols:
            if symbol.source and symbol.source.slot in slots:
                return None
        elif operator != "==" or (mask != symbol.full and any(each & mask == value for each in values)):
            return None
    if any(_is_narrowed(expression, symbol) for symbol in symbols) or len(slots) < len(symbols):
        return None
    return [Gap(given.name, symbol, *(terms_of(symbol, (value, symbol.full))[0] for value in values)) for symbol in symbols]


def are_apart(compiled: Compiled, gaps: Collection[Gap]) -> bool:
    """Whether no match has two gaps, which would need every pair of members."""
    made_up = {gap.first for gap in gaps}
    return len(gaps) < 2 or all(len(made_up.intersection(rule.match.terms)) < 2 for rule in compiled.rules)


def fill(pattern: Match, gap: Gap, member: Constant) -> Match:
    """A pattern with a member in place of the first made-up address."""
    (term,) = terms_of(gap.symbol, (member.value, gap.symbol.full if member.mask is None else member.mask))
    return Match(tuple([term if each == gap.first else each for each in pattern.terms]))
