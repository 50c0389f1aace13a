"""A cache that compiles a match once for all matches that differ only in addresses, numbers and port names, and fills
in these constants.

A network has hundreds of thousands of matches, but only about a hundred *kinds*: the forms that remain when the
constants are removed. Most matches contain `FIELD == CONSTANT` for fields that occur nowhere else in the match. All
other matches are compiled one by one (see `compile`), with the same result.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import cache
from typing import NamedTuple

from pyovn.core.caches import clearable_cache, clearable_dict
from pyovn.core.value import Value
from pyovn.logical.annotate import annotate, field_needs
from pyovn.logical.compile import Compiled, Lookups, Part, Rule, Term, combine_terms, compile_match, terms_of
from pyovn.logical.expression import And, Compare, Expression, Resident, conjoin
from pyovn.logical.parser import parse
from pyovn.logical.symbols import SYMBOLS, Symbol
from pyovn.openflow.match import Match
from pyovn.packet import slot
from pyovn.packet.address import parse_ipv4, parse_ipv6

_OCTET = r"(?:0|[1-9]\d{0,2})"
_ADDRESS = rf"{_OCTET}(?:\.{_OCTET}){{3}}|[0-9a-f:]*::[0-9a-f:]*"
CONSTANT = rf'(?:({_ADDRESS})|((?:[0-9a-f]{{2}}:){{5}}[0-9a-f]{{2}})|(0|[1-9]\d{{0,4}})|"([^"\\]+)")'
"""A regular expression for an IP address, an Ethernet address, a small number, or a port name."""

_SIMPLE = re.compile(rf'([a-z][\w.]*) == {CONSTANT}(?:/(\d+))?|(!?)is_chassis_resident\("([^"\\]+)"\)')
SIMPLE_LOAD = re.compile(rf"([a-z][\w.]*(?:\[\d+\.\.\d+\])?) = {CONSTANT}")
"""`FIELD = CONSTANT`, as in actions."""

_NESTED_RESIDENT = re.compile(r'(?<=&& )is_chassis_resident\("([^"\\]+)"\)(?=\))')
_RESIDENT = {"": "resident", "!": "!resident"}
_PORT = 0xFFFFFFFF
_MAX_KINDS = 1 << 13


class FilledPart(Value, frozen=True, gc=False):
    """A `FIELD == CONSTANT` or `is_chassis_resident` part of a match, whose constant is filled into the cached OpenFlow
    matches.

    `about` is the field's name, "resident" or "!resident". A numeric constant is in `terms`. A port name is in `port`,
    and `slot` is the flow key position for that port's tunnel key (-1 for `is_chassis_resident`).
    """

    about: str
    terms: tuple[Term, ...] = ()
    port: str = ""
    slot: int = -1


class _Kind(NamedTuple):
    """The cached OpenFlow matches for all logical matches of one form, without the constants (`FilledPart`) in which
    these differ.
    """

    rules: tuple[tuple[tuple[Term, ...], int, tuple[Part, ...]], ...]
    conjunctions: int
    overlaps: bool
    """Whether the cached matches already test a field that is filled in later, for example through a prerequisite."""


NOTHING = Compiled((), 0)


def constant(address: str | None, mac: str | None, number: str | None) -> tuple[int, int] | None:
    """The value of a `CONSTANT` other than a port, and the width in bits that a field needs for it."""
    if mac:
        return int(mac.replace(":", ""), 16), 48
    if number:
        return int(number), int(number).bit_length()
    if address and ":" in address:
        value = parse_ipv6(address)
        width = 128
    else:
        value = parse_ipv4(address or "")
        width = 32
    return None if value is None else (value, width)


def _prefix(length: str | None, symbol: Symbol, bits: int) -> int:
    """The mask for a prefix `length`: all bits if there is no length, and 0 if the length does not suit the field."""
    if length is None:
        return symbol.full
    return symbol.full & ~(symbol.full >> int(length)) if symbol.bits == bits and int(length) <= bits else 0


@cache
def _layout(symbol: Symbol) -> tuple[tuple[int, int, int, int], ...]:
    """Where the flow key stores a symbol's value, as (position, right shift, left shift, mask) tuples.

    Empty if the symbol's constants cannot be filled into a cached match.
    """
    source = symbol.source
    if source is None or symbol.crossed or symbol.base.crossed or source.slot == slot.VLAN_TCI:
        return ()
    terms = terms_of(symbol.base, (symbol.full << symbol.offset, symbol.full << symbol.offset))
    shift = 0 if source.slot in (slot.TP_SRC, slot.TP_DST) or source.parts > 1 else source.shift
    return tuple((at, 32 * (source.slot + source.parts - 1 - at), shift, mask) for at, _, mask in terms)


def _fill_field(symbol: Symbol, value: int, mask: int) -> tuple[Term, ...]:
    wide = (value & mask) << symbol.offset
    terms = tuple([(at, wide >> right << left & full, full) for at, right, left, full in _layout(symbol)])
    if mask == symbol.full:
        return terms
    asked = [mask << symbol.offset >> right << left & full for _, right, left, full in _layout(symbol)]
    return tuple([(at, found, part) for (at, found, _), part in zip(terms, asked) if part])


@clearable_cache(1 << 12)
def read_part(text: str) -> FilledPart | None:
    """Parse `FIELD == CONSTANT` or `[!]is_chassis_resident("PORT")`; None for any other part of a match."""
    match = _SIMPLE.fullmatch(text[:-1].replace(" == {", " == ", 1) if text.endswith("}") and " == {" in text else text)
    if match is None:
        return None
    name, address, mac, number, port, length, negated, resident = match.groups()
    if resident:
        return FilledPart(_RESIDENT[negated], (), resident)
    symbol = SYMBOLS.get(name)
    if symbol is None or symbol.predicate:
        return None
    if port:
        assert symbol.source is not None
        return None if symbol.bits or length else FilledPart(name, (), port, symbol.source.slot)
    value = constant(address, mac, number)
    if value is None or value[1] > symbol.bits or not _layout(symbol) or (length and not address):
        return None
    mask = _prefix(length, symbol, value[1])
    return FilledPart(name, _fill_field(symbol, value[0], mask)) if mask else None


def parts_of(text: str) -> list[str]:
    """Split a match at each `&&` outside parentheses.

    Unbalanced parentheses in a port name can join several parts. That is harmless, because `read_part` rejects the
    result.
    """
    parts = text.split(" && ")
    if "(" not in text:
        return parts
    whole: list[str] = []
    depth = 0
    for part in parts:
        if depth:
            whole[-1] += " && " + part
        else:
            whole.append(part)
        depth += part.count("(") - part.count(")")
    return whole


def _is_filled_in(part: Expression, filled: Sequence[FilledPart]) -> bool:
    """Whether `part` of the parsed match corresponds to one of `filled`, and so must be left out of the cached OpenFlow
    matches.
    """
    if isinstance(part, Resident):
        about = _RESIDENT["!" if part.negated else ""]
        return any(other.port == part.port and other.about == about for other in filled)
    if not isinstance(part, Compare) or part.operator != "==":
        return False
    if isinstance(part.value, str):
        return any(each.about == part.symbol.name and each.port == part.value for each in filled)
    return any(each.about == part.symbol.name and bool(each.terms) for each in filled)


def _kind_of(match: str, filled: Sequence[FilledPart], needs: Expression | None) -> _Kind | None:
    """Compile `match` without the parts in `filled`, for the cache.

    None if matches of this form must be compiled one by one.
    """
    expression = parse(match)
    parts = expression.parts if isinstance(expression, And) else (expression,)
    rest = [part for part in parts if not _is_filled_in(part, filled)]
    slots = [at for each in filled if each.terms for at, *_ in _layout(SYMBOLS[each.about])] + [
        each.slot for each in filled if each.slot >= 0
    ]
    if len(rest) + len(filled) != len(parts) or len(set(slots)) < len(slots):
        return None
    needed = [
        found for each in filled if each.about in SYMBOLS and (found := field_needs(SYMBOLS[each.about])) is not None
    ]
    if needs is not None:
        needed.append(annotate(needs))
    common = compile_match(conjoin([annotate(conjoin(rest)), *needed]), Lookups())
    overlaps = {tuple(term for term in rule.match.terms if term[0] in slots) for rule in common.rules}
    if len(overlaps) > 1 or (any(overlaps) and common.conjunctions):
        return None
    return _Kind(
        tuple((rule.match.terms, rule.conjunction, rule.parts) for rule in common.rules),
        common.conjunctions,
        any(overlaps),
    )


_kinds: dict[tuple[object, ...], tuple[_Kind | None, Expression | None]] = clearable_dict()
"""The cache of compiled matches, keyed by the match's form and the actions' prerequisites."""


def compile_alike(
    match: str, needs: Expression | None, lookups: Lookups, besides: tuple[Term, ...] = ()
) -> Compiled | None:
    """Compile a match through the cache, adding the actions' prerequisites `needs` (not yet annotated) and the terms
    `besides`.

    Returns None if the match cannot use the cache, as when it names an address set or port group. Raises LogicalError
    for a syntax error.
    """
    filled: list[FilledPart] = []
    key: list[object] = [id(needs)]
    if "||" in match and "is_chassis_resident" in match:
        # Replace `is_chassis_resident` by its value. Otherwise each port name would make a new form in the cache.
        match = _NESTED_RESIDENT.sub(lambda found: "1" if lookups.is_resident(found[1]) else "0", match)
    for part in parts_of(match):
        found = read_part(part)
        if found is not None:
            key.append((found.about,))
            filled.append(found)
        elif '"' in part or "$" in part or "@" in part:
            return None
        else:
            key.append(part)
    name = tuple(key)
    known = _kinds.get(name)
    if known is None:
        if len(_kinds) >= _MAX_KINDS:
            _kinds.clear()
        # Store `needs` with the entry to keep it alive, so that Python does not reuse its `id`, which is part of the
        # key.
        known = _kinds[name] = _kind_of(match, filled, needs), needs
    kind = known[0]
    return None if kind is None else _fill(kind, filled, lookups, besides)


def _fill(kind: _Kind, filled: list[FilledPart], lookups: Lookups, terms: tuple[Term, ...]) -> Compiled:
    """The cached OpenFlow matches of `kind`, with the constants of `filled` and the extra `terms` added."""
    for part in filled:
        if not part.port:
            terms += part.terms
        elif part.slot < 0:
            if lookups.is_resident(part.port) is (part.about == "!resident"):
                return NOTHING
        else:
            number = lookups.port_key(part.port)
            if number is None:
                return NOTHING
            terms += ((part.slot, number, _PORT),)
    if kind.overlaps:
        return Compiled(
            tuple([Rule(match) for common, _, _ in kind.rules if (match := combine_terms(common, terms)) is not None]),
            0,
        )
    rules = [
        Rule(Match(tuple(sorted(common + terms)) if terms else common), number, parts)
        for common, number, parts in kind.rules
    ]
    return Compiled(tuple(rules), kind.conjunctions)
