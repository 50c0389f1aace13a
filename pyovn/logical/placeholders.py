"""Compiles a match without the members of its address sets, so that adding a member costs one OpenFlow match and no
compilation.

Two placeholder addresses replace the members of each set. With two, the compiler produces the same conjunctions as with
many. A compiled match that contains the first placeholder is a pattern, into which each member is filled. This is
correct only if the match uses the set just to test whether a field is in it.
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
"""The first placeholder address of each format. Real members and matches may use the same addresses."""


class StandIn(NamedTuple):
    """The addresses `value` and `value + 1` in place of the members of the set `name`."""

    name: str
    format: Format
    value: int

    @property
    def texts(self) -> tuple[str, str]:
        """The two placeholder addresses as text, in the form of address set members."""
        return format_number(self.value, self.format), format_number(self.value + 1, self.format)


class Gap(NamedTuple):
    """A field that is compared with the address set `name`, and the match terms of the set's two
    placeholder addresses.
    """

    name: str
    symbol: Symbol
    first: Term
    second: Term


def stand_in(name: str, form: Format, number: int) -> StandIn:
    """The placeholder addresses for an address set. Each set in a match must have a different `number`."""
    return StandIn(name, form, _FIRST[form] + 2 * number)


@clearable_cache(1 << 16)
def _width(text: str) -> int:
    """The width in bits of a member that is an address or network; 0 for any other member, and for a /0 network."""
    member = parse_member(text)
    return member.format.value if member and member.format in _FIRST and member.mask != 0 else 0


def common_format(members: Collection[str]) -> Format | None:
    """The address format that all members of a set share.

    None if formats differ or a member is not suitable for placeholders.
    """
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
    """Find the fields that an annotated expression compares with a set's placeholders. The match names the set `uses`
    times.

    Returns None if the match must be compiled with the real members.
    """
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
    return [
        Gap(given.name, symbol, *(terms_of(symbol, (value, symbol.full))[0] for value in values)) for symbol in symbols
    ]


def are_apart(compiled: Compiled, gaps: Collection[Gap]) -> bool:
    """Whether no OpenFlow match contains two placeholders. Such a match would need a copy for every pair of members."""
    made_up = {gap.first for gap in gaps}
    return len(gaps) < 2 or all(len(made_up.intersection(rule.match.terms)) < 2 for rule in compiled.rules)


def fill(pattern: Match, gap: Gap, member: Constant) -> Match:
    """A copy of the OpenFlow match `pattern`, with `member` in place of the first placeholder address."""
    (term,) = terms_of(gap.symbol, (member.value, gap.symbol.full if member.mask is None else member.mask))
    return Match(tuple([term if each == gap.first else each for each in pattern.terms]))
