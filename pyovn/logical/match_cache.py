"""A cache that compiles a match once for all matches that differ only in addresses, numbers and port names, and fills
in these constants.

A network has hundreds of thousands of matches, but only about a hundred *kinds*: the forms that remain when the
constants are removed. Most matches contain `FIELD == CONSTANT` for fields that occur nowhere else in the match. All
other matches are compiled one by one (see `compile`), with the same result.

For example, `reg0[7] == 1 && (outport == @web && tcp.dst == 22)` has the same kind as the ACLs of other port groups
with other L4 ports. The kind is compiled with two placeholders for the group's members, and without `tcp.dst`.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from pyovn.core.caches import clearable_cache, clearable_dict
from pyovn.core.value import Value, replace
from pyovn.logical.annotate import annotate, field_needs
from pyovn.logical.compile import Compiled, Lookups, Part, Rule, Term, combine_terms, compile_match, terms_of
from pyovn.logical.expression import And, Compare, Expression, Resident, conjoin
from pyovn.logical.lexer import Cursor, LogicalError
from pyovn.logical.parser import NO_SCOPE, Scope, parse, parse_field
from pyovn.logical.placeholders import Gap, StandIn, are_apart, gaps_of
from pyovn.logical.symbols import SYMBOLS, Symbol
from pyovn.openflow.match import Match
from pyovn.packet import slot
from pyovn.packet.address import parse_ipv4, parse_ipv6

_OCTET = r"(?:0|[1-9]\d{0,2})"
_ADDRESS = rf"{_OCTET}(?:\.{_OCTET}){{3}}|[0-9a-f:]*::[0-9a-f:]*"
CONSTANT = rf'(?:({_ADDRESS})|((?:[0-9a-f]{{2}}:){{5}}[0-9a-f]{{2}})|(0|[1-9]\d{{0,4}})|"([^"\\]+)")'
"""A regular expression for an IP address, an Ethernet address, a small number, or a port name."""

_SIMPLE = re.compile(
    rf'([a-z][\w.]*(?:\[\d+\.\.\d+\])?) == {CONSTANT}(?:/(\d+))?|(!?)is_chassis_resident\("([^"\\]+)"\)'
)
_IN_SET = re.compile(r"([a-z][\w.]*) == \$([A-Za-z_][\w.]*)")
_IN_GROUP = re.compile(r"(inport|outport) == @([A-Za-z_][\w.]*)")
SIMPLE_LOAD = re.compile(rf"([a-z][\w.]*(?:\[\d+\.\.\d+\])?) = {CONSTANT}")
"""`FIELD = CONSTANT`, as in actions."""

_NESTED_RESIDENT = re.compile(r'(?<=&& )is_chassis_resident\("([^"\\]+)"\)(?=\))')
_RESIDENT = {"": "resident", "!": "!resident"}
_PORT = 0xFFFFFFFF
_MAX_KINDS = 1 << 13
_PLACEHOLDERS = {"first": 1, "second": 2}
"""The ports that stand for a group's members, with their keys. Two give the same conjunctions as many."""


class FilledPart(Value, frozen=True, gc=False):
    """A `FIELD == CONSTANT` or `is_chassis_resident` part of a match, whose constant is filled into the cached OpenFlow
    matches.

    `about` is the field as it is written, "resident" or "!resident". A numeric constant is in `terms`. A port name is
    in `port`, and `slot` is the flow key position for that port's tunnel key (-1 for `is_chassis_resident`).
    """

    about: str
    terms: tuple[Term, ...] = ()
    port: str = ""
    slot: int = -1


class _GroupPart(NamedTuple):
    """An `inport == @GROUP` or `outport == @GROUP` part of a match."""

    name: str
    slot: int
    keys: list[int]
    """The tunnel keys of the members. There is at least one."""


class _Kind(NamedTuple):
    """The cached OpenFlow matches for all logical matches of one form, without the constants (`FilledPart`) in which
    these differ.
    """

    rules: tuple[tuple[tuple[Term, ...], int, tuple[Part, ...]], ...]
    conjunctions: int
    overlaps: bool
    """Whether a field that is filled in is tested twice, for example also through a prerequisite."""
    gaps: tuple[Gap, ...]
    """The place of each address set's placeholders."""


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


@clearable_cache(1 << 10)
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


@clearable_cache(1 << 10)
def _symbol(text: str) -> Symbol | None:
    """The symbol for `NAME`, or one for the bits `NAME[first..last]` of a register."""
    if "[" not in text:
        return SYMBOLS.get(text)
    try:
        whole, offset, bits = parse_field(Cursor(text), NO_SCOPE)
    except LogicalError:
        return None
    if not whole.name.startswith("reg"):
        return None
    return replace(whole, bits=bits, parent=whole, offset=whole.offset + offset, full=(1 << bits) - 1)


@clearable_cache(1 << 12)
def read_part(text: str) -> FilledPart | None:
    """Parse `FIELD == CONSTANT` or `[!]is_chassis_resident("PORT")`; None for any other part of a match."""
    match = _SIMPLE.fullmatch(text[:-1].replace(" == {", " == ", 1) if text.endswith("}") and " == {" in text else text)
    if match is None:
        return None
    name, address, mac, number, port, length, negated, resident = match.groups()
    if resident:
        return FilledPart(_RESIDENT[negated], (), resident)
    symbol = _symbol(name)
    if symbol is None or symbol.predicate:
        return None
    if port:
        assert symbol.source is not None
        return None if symbol.bits or length else FilledPart(name, (), port, symbol.source.slot)
    value = constant(address, mac, number)
    if value is None or value[1] > symbol.bits or not _layout(symbol) or (length and (not address or "[" in name)):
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


def _opened(parts: list[str]) -> Iterator[str]:
    """The parts of a match, and those of a conjunction in parentheses, such as the match of an ACL.

    The parentheses become parts of their own, so that different texts stay different.
    """
    for part in parts:
        if part.startswith("(") and part.endswith(")") and "||" not in part:
            yield from ("(", *parts_of(part[1:-1]), ")")
        else:
            yield part


def _read_group(text: str, lookups: Lookups) -> _GroupPart | None:
    """None for any other part of a match, and for a group without a known port."""
    found = _IN_GROUP.fullmatch(text)
    if found is None:
        return None
    field, name = found.groups()
    keys = dict.fromkeys(map(lookups.port_key, lookups.scope.port_groups.get(name, ())))
    known = [key for key in keys if key is not None]
    return _GroupPart(name, SYMBOLS[field].subfield().field.slot, known) if known else None


def _read_set(text: str, sets: Sequence[StandIn]) -> tuple[str, int] | None:
    """The field and the first placeholder of `FIELD == $SET`."""
    found = _IN_SET.fullmatch(text)
    return next(((found[1], each.value) for each in sets if each.name == found[2]), None) if found else None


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
    return any(_is_about(each.about, part) for each in filled if each.terms)


def _is_about(field: str, compare: Compare) -> bool:
    name, has_range, _ = field.partition("[")
    symbol = _symbol(field)
    assert symbol is not None
    if name != compare.symbol.name:
        return False
    return not has_range or compare.mask << compare.symbol.offset == symbol.full << symbol.offset


def _kind_of(
    match: str,
    filled: Sequence[FilledPart],
    groups: Sequence[_GroupPart],
    sets: Sequence[StandIn],
    needs: Expression | None,
) -> _Kind | None:
    """Compile `match` for the cache, without the parts in `filled`, and with placeholders in its groups and sets.

    None if matches of this form must be compiled one by one.
    """
    members = {group.name: list(_PLACEHOLDERS)[: len(group.keys)] for group in groups}
    expression = parse(match, Scope({each.name: each.texts for each in sets}, members))
    parts = expression.parts if isinstance(expression, And) else (expression,)
    rest = [part for part in parts if not _is_filled_in(part, filled)]
    symbols = [symbol for each in filled if each.terms and (symbol := _symbol(each.about))]
    slots = [at for symbol in symbols for at, *_ in _layout(symbol)]
    port_slots = [each.slot for each in filled if each.slot >= 0]
    slots += port_slots
    port_slots += [group.slot for group in groups]
    if len(rest) + len(filled) != len(parts) or len(set(port_slots)) < len(port_slots):
        return None
    # A number in `__inport` or `__outport` could be mistaken for a placeholder.
    if groups and "__" in match:
        return None
    needed = [
        found for each in filled if each.about in SYMBOLS and (found := field_needs(SYMBOLS[each.about])) is not None
    ]
    if needs is not None:
        needed.append(annotate(needs))
    expression = conjoin([annotate(conjoin(rest)), *needed])
    common = compile_match(expression, Lookups(_PLACEHOLDERS.get))
    gaps = [gap for each in sets for gap in gaps_of(expression, each, 1) or ()]
    if len(gaps) != len(sets) or not are_apart(common, gaps):
        return None
    # A dimension of a conjunction has all bits of its field, such as those of xxreg0 for reg0 and reg1.
    whole_fields = [at for symbol in symbols for at, *_ in _layout(symbol.base)]
    if common.conjunctions and len(_terms_at(common, whole_fields)) > 1:
        return None
    overlaps = _terms_at(common, slots)
    shares_slots = any(overlaps) or len(set(slots)) < len(slots)
    if len(overlaps) > 1 or (shares_slots and common.conjunctions):
        return None
    return _Kind(
        tuple((rule.match.terms, rule.conjunction, rule.parts) for rule in common.rules),
        common.conjunctions,
        shares_slots,
        tuple(gaps),
    )


def _terms_at(compiled: Compiled, slots: list[int]) -> set[tuple[Term, ...]]:
    """The different conditions that the matches have for these positions of the flow key."""
    return {tuple(term for term in rule.match.terms if term[0] in slots) for rule in compiled.rules}


_kinds: dict[tuple[object, ...], tuple[_Kind | None, Expression | None]] = clearable_dict()
"""The cache of compiled matches, keyed by the match's form and the actions' prerequisites."""


def compile_alike(
    match: str,
    needs: Expression | None,
    lookups: Lookups,
    besides: tuple[Term, ...] = (),
    sets: Sequence[StandIn] = (),
) -> tuple[Compiled, Sequence[Gap]] | None:
    """Compile a match through the cache, adding the actions' prerequisites `needs` (not yet annotated) and the terms
    `besides`. `sets` has the placeholders for its address sets, and the result has a `Gap` for each.

    Returns None if the match cannot use the cache, as when it names a set without placeholders. Raises LogicalError for
    a syntax error.
    """
    filled: list[FilledPart] = []
    groups: list[_GroupPart] = []
    key: list[object] = [id(needs)]
    if "||" in match and "is_chassis_resident" in match:
        # Replace `is_chassis_resident` by its value. Otherwise each port name would make a new form in the cache.
        match = _NESTED_RESIDENT.sub(lambda found: "1" if lookups.is_resident(found[1]) else "0", match)
    parts = parts_of(match)
    for part in _opened(parts) if "(" in match else parts:
        found = read_part(part)
        if found is not None:
            key.append((found.about,))
            filled.append(found)
        elif "@" in part and (group := _read_group(part, lookups)):
            key.append((group.slot, len(group.keys) > 1))
            groups.append(group)
        elif "$" in part and (in_set := _read_set(part, sets)):
            key.append(in_set)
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
        known = _kinds[name] = _kind_of(match, filled, groups, sets, needs), needs
    kind = known[0]
    if kind is None:
        return None
    compiled = _fill(kind, filled, lookups, besides)
    for group in groups:
        compiled = Compiled(tuple(_for_members(compiled.rules, group)), compiled.conjunctions)
    return compiled, [gap._replace(name=each.name) for gap, each in zip(kind.gaps, sets)] if sets else ()


def _for_members(rules: Sequence[Rule], group: _GroupPart) -> Iterator[Rule]:
    """Repeat the matches that have a group's first placeholder for each member, and drop those with the second."""
    first, second = ((group.slot, key, _PORT) for key in _PLACEHOLDERS.values())
    for rule in rules:
        terms = rule.match.terms
        if first in terms:
            at = terms.index(first)
            before, after = terms[:at], terms[at + 1 :]
            for key in group.keys:
                yield Rule(Match((*before, (group.slot, key, _PORT), *after)), rule.conjunction, rule.parts)
        elif second not in terms:
            yield rule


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
