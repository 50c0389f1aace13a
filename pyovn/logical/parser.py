"""Parses matches into expressions and checks their types. `annotate` then expands predicates and adds prerequisites.

The parser is a recursive descent: terms are factors joined by `&&` or `||`, and a factor is a primary with an optional
`!`. The result has no node for negation. Instead `negated` is passed down, and swaps the operators (De Morgan's laws).
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from types import MappingProxyType
from typing import NamedTuple

from pyovn.core.caches import clearable_cache
from pyovn.core.number import whole_number
from pyovn.core.value import Value
from pyovn.logical.constants import BadConstant, Constant, parse_constant
from pyovn.logical.expression import (
    FALSE,
    MIRRORED,
    OPPOSITE,
    TRUE,
    Compare,
    Expression,
    Resident,
    conjoin,
    disjoin,
)
from pyovn.logical.lexer import END, Cursor, LogicalError, classify, tokenize
from pyovn.logical.symbols import SYMBOLS, Level, Symbol

MAX_DEPTH = 100
"""Maximum depth of nested parentheses."""

_RELATIONS = frozenset(MIRRORED)


class Scope(Value, frozen=True):
    """The named sets that an expression may refer to."""

    address_sets: Mapping[str, Sequence[str]] = MappingProxyType({})
    """The members of each address set (`$name`), as text."""
    port_groups: Mapping[str, Sequence[str]] = MappingProxyType({})
    """The port names in each port group (`@name`)."""
    symbols: Mapping[str, Symbol] = MappingProxyType(SYMBOLS)
    keeps_names: bool = False
    """Whether each set, and each template variable for a number, becomes a `Name`. The result can be examined, but not
    compiled.
    """


class Name(str):
    """`$address_set`, `@port_group` or `^variable`, as the value of a comparison."""

    __slots__ = ()

    @property
    def name(self) -> str:
        return self[1:]

    @property
    def is_template(self) -> bool:
        return self[0] == "^"


class FieldRef(NamedTuple):
    """A symbol or some bits of it, as written in the text."""

    symbol: Symbol
    offset: int
    bits: int
    """The width; 0 for a string."""

    def __str__(self) -> str:
        if not self.bits:
            return self.symbol.name
        return self.symbol.name + bit_range(self.offset, self.bits)


class ConstantSet(NamedTuple):
    """The right side of a comparison."""

    values: Sequence[Constant | str]
    is_string: bool
    in_braces: bool


def bit_range(offset: int, bits: int) -> str:
    """Format a range of bits as `[first..last]`."""
    return f"[{offset}..{offset + bits - 1}]"


def parse_int(cursor: Cursor) -> int:
    """Parse a decimal number below 2**31, such as a bit index."""
    token = cursor.token
    if token.kind != "int" or whole_number(token.text, 0x80000000) > 0x7FFFFFFF:
        raise cursor.error("expecting small integer")
    cursor.at += 1
    return int(token.text)


def parse_field(cursor: Cursor, scope: Scope) -> FieldRef:
    """Parse `NAME`, `NAME[bit]` or `NAME[first..last]`."""
    token = cursor.token
    symbol = scope.symbols.get(token.name) if token.kind == "id" else None
    if symbol is None:
        raise cursor.error("expecting field name")
    cursor.at += 1
    if cursor.tokens[cursor.at].kind != "[":
        return FieldRef(symbol, 0, symbol.bits)
    cursor.at += 1
    if not symbol.bits:
        raise LogicalError(f"Cannot select subfield of string field {symbol.name}.")
    first = last = parse_int(cursor)
    if cursor.match(".."):
        last = parse_int(cursor)
    cursor.expect("]")
    if first > last:
        raise LogicalError(f"Invalid bit range {first} to {last}.")
    if last >= symbol.bits:
        raise LogicalError(f"Cannot select bits {first} to {last} of {symbol.bits}-bit field {symbol.name}.")
    if symbol.level is Level.NOMINAL and last - first + 1 != symbol.bits:
        raise LogicalError(f"Cannot select subfield of nominal field {symbol.name}.")
    return FieldRef(symbol, first, last - first + 1)


def _set_members(cursor: Cursor, scope: Scope) -> ConstantSet:
    """The members of the address set (`$name`) or port group (`@name`) at the cursor."""
    token = cursor.token
    if scope.keeps_names:
        return ConstantSet((Name(token.text),), token.kind == "@", False)
    if token.kind == "@":
        ports = scope.port_groups.get(token.name)
        if ports is None:
            raise cursor.error("expecting port group name")
        return ConstantSet(ports, True, False)
    texts = scope.address_sets.get(token.name)
    if texts is None:
        raise cursor.error("expecting address set name")
    return ConstantSet(tuple(filter(None, map(parse_member, texts))), False, False)


@clearable_cache(1 << 16)
def parse_member(text: str) -> Constant | None:
    """A member of an address set; None for an invalid one, which matches nothing and does not affect the others.

    As in upstream's ovn-controller, whatever follows the first address is ignored, such as a comment.
    """
    try:
        return parse_constant(text.strip())
    except BadConstant:
        first = tokenize(text)[0]
        return first.constant if first.kind == "int" else None


def is_valid_member(text: str) -> bool:
    """Whether a member of an address set is one address or number, and nothing else."""
    try:
        parse_constant(text.strip())
    except BadConstant:
        return False
    return True


def _one_constant(cursor: Cursor, scope: Scope, expected_type: str) -> ConstantSet:
    """Parse a number, a string, an address set or a port group; `expected_type` restricts the type within braces."""
    token = cursor.token
    kind = token.kind
    if kind in ("int", "$") or (kind == "^" and scope.keeps_names):
        if expected_type == "string":
            raise cursor.error("expecting string")
        constants = ConstantSet((token.constant,), False, False) if token.constant else _set_members(cursor, scope)
    elif kind in ("string", "@"):
        if expected_type == "integer":
            raise cursor.error("expecting integer")
        constants = ConstantSet((token.name,), True, False) if kind == "string" else _set_members(cursor, scope)
    else:
        raise cursor.error("expecting constant")
    cursor.at += 1
    return constants


def parse_constants(cursor: Cursor, scope: Scope) -> ConstantSet:
    """Parse one constant, or several in braces with optional commas."""
    if not cursor.match("{"):
        return _one_constant(cursor, scope, "")
    values: list[Constant | str] = []
    expected_type = ""
    while True:
        constants = _one_constant(cursor, scope, expected_type)
        is_string = constants.is_string
        expected_type = "string" if is_string else "integer"
        values += constants.values
        cursor.match(",")
        if cursor.match("}"):
            return ConstantSet(values, is_string, True)


def check_type(symbol: Symbol, constants: ConstantSet) -> None:
    """Raise LogicalError unless the constants have the symbol's type, and fit its width."""
    if constants.is_string:
        if symbol.bits:
            raise LogicalError(f"Integer field {symbol.name} is not compatible with string constant.")
        return
    if not symbol.bits:
        raise LogicalError(f"String field {symbol.name} is not compatible with integer constant.")
    for constant in constants.values:
        if isinstance(constant, Constant) and constant.width > symbol.bits:
            raise LogicalError(
                f"{constant.width}-bit constant is not compatible with {symbol.bits}-bit field {symbol.name}."
            )


def _check_operator(symbol: Symbol, operator: str, constants: ConstantSet) -> None:
    """Raise if `<` and the like are used with a symbol or constant that has no order."""
    if operator in ("==", "!="):
        return
    if symbol.level is not Level.ORDINAL:
        raise LogicalError(f"Only == and != operators may be used with {symbol.level.value} field {symbol.name}.")
    if not constants.values:
        raise LogicalError("Only == and != operators may be used to compare a field against an empty value set.")
    if constants.in_braces:
        raise LogicalError("Only == and != operators may be used with value sets.")
    if any(isinstance(constant, Constant) and constant.mask is not None for constant in constants.values):
        raise LogicalError(
            "Only == and != operators may be used with masked constants.  Consider using subfields instead (e.g. "
            "eth.src[0..15] > 0x1111 in place of eth.src > 00:00:00:00:11:11/00:00:00:00:ff:ff)."
        )


def _check_nominal(symbol: Symbol, operator: str, value: int | str) -> None:
    """Raise LogicalError if a nominal symbol is tested for inequality, which the language does not allow."""
    if symbol.predicate:
        is_positive = (value != 0) == (operator == "==")
        if not is_positive:
            name = symbol.name
            raise LogicalError(
                f"Nominal predicate {name} may only be tested positively, "
                f"e.g. `{name}' or `{name} == 1' but not `!{name}' or `{name} == 0'."
            )
    elif operator != "==":
        raise LogicalError(
            f"Nominal field {symbol.name} may only be tested for equality (taking enclosing "
            "`!' operators into account)."
        )


def _compare(ref: FieldRef, operator: str, constant: Constant | str) -> Compare:
    symbol = ref.symbol
    if isinstance(constant, str):
        compare = Compare(symbol, operator, constant, 0)
    else:
        ones = (1 << ref.bits) - 1
        value, mask, _ = constant
        mask = ones if mask is None else mask & ones
        compare = Compare(symbol, operator, (value & mask) << ref.offset, mask << ref.offset)
    if symbol.level is Level.NOMINAL:
        _check_nominal(symbol, operator, compare.value)
    return compare


def make_comparison(ref: FieldRef, operator: str, constants: ConstantSet, negated: bool) -> Expression:
    """The comparison of a field with a set of constants.

    `==` must hold for any of the constants, and other operators for all of them.
    """
    check_type(ref.symbol, constants)
    _check_operator(ref.symbol, operator, constants)
    join = conjoin if (operator == "==") == negated else disjoin
    if negated:
        operator = OPPOSITE[operator]
    if not constants.values and ref.symbol.level is Level.NOMINAL and not ref.symbol.predicate:
        # The comparison must not be valid only as long as its set is empty.
        _check_nominal(ref.symbol, operator, "")
    if len(constants.values) == 1:
        return _compare(ref, operator, constants.values[0])
    return join([_compare(ref, operator, constant) for constant in constants.values])


@clearable_cache(1 << 15)
def _cached_comparison(name: str, operator: str, text: str) -> Compare | None:
    """A comparison `FIELD == CONSTANT` of a standard symbol, or else None. Cached, because many flows contain it."""
    symbol = SYMBOLS.get(name)
    constant = classify(text) if text else END
    values = (constant.constant or constant.name,)
    if symbol is None or constant.kind not in ("int", "string"):
        return None

    ref = FieldRef(symbol, 0, symbol.bits)
    constants = ConstantSet(values, is_string=constant.kind == "string", in_braces=False)
    try:
        comparison = make_comparison(ref, operator, constants, negated=False)
    except LogicalError:
        return None
    return comparison if isinstance(comparison, Compare) else None


def _parse_bare_field(cursor: Cursor, ref: FieldRef, negated: bool) -> Expression:
    """Parse a field without an operator, which means `FIELD != 0`."""
    if not ref.bits or cursor.kind == "=":
        raise cursor.error("expecting relational operator")
    if ref.bits > 1 and not negated:
        raise LogicalError("Explicit `!= 0' is required for inequality test of multibit field against 0.")
    operator = "==" if negated else "!="
    if ref.symbol.level is Level.NOMINAL:
        _check_nominal(ref.symbol, "==", 0 if negated else 1)
    return Compare(ref.symbol, operator, 0, ((1 << ref.bits) - 1) << ref.offset)


def _parse_resident(cursor: Cursor, negated: bool) -> Expression:
    """Parse `is_chassis_resident("PORT")` after its name."""
    cursor.expect("(")
    token = cursor.token
    if token.kind != "string":
        raise cursor.error("expecting string")
    cursor.at += 1
    cursor.expect(")")
    return Resident(token.name, negated)


def _parse_relation(cursor: Cursor) -> str:
    kind = cursor.kind
    if kind not in _RELATIONS:
        raise cursor.error("expecting relational operator")
    cursor.at += 1
    return kind


def _parse_from_constant(cursor: Cursor, scope: Scope, negated: bool) -> tuple[Expression, bool]:
    """Parse `1`, `CONSTANT == FIELD` or `CONSTANT < FIELD < CONSTANT`; also returns whether a `!` may precede it."""
    token = cursor.token
    left = parse_constants(cursor, scope)
    if token.text in ("0", "1") and cursor.kind not in _RELATIONS:
        # Without a relational operator after them, "0" and "1" are the constants false and true.
        is_true = (token.text == "1") != negated
        return (TRUE if is_true else FALSE), True

    first = _parse_relation(cursor)
    ref = parse_field(cursor, scope)
    if cursor.kind not in _RELATIONS:
        return make_comparison(ref, MIRRORED[first], left, negated), False

    second = _parse_relation(cursor)
    right = parse_constants(cursor, scope)
    if first[0] != second[0] or first[0] not in "<>":
        raise LogicalError(
            "Range expressions must have the form `x < field < y' or `x > field > y', "
            "with each `<' optionally replaced by `<=' or `>' by `>=')."
        )
    sides = (make_comparison(ref, MIRRORED[first], left, negated), make_comparison(ref, second, right, negated))
    join = disjoin if negated else conjoin
    return join(sides), False


def _parse_primary(cursor: Cursor, scope: Scope, negated: bool, depth: int) -> tuple[Expression, bool]:
    """Parse a comparison or a parenthesised expression; also returns whether a `!` may precede it."""
    token = cursor.tokens[cursor.at]
    if token.kind == "id":
        if token.name == "is_chassis_resident" and cursor.peek() == "(":
            cursor.at += 1
            return _parse_resident(cursor, negated), True

        operator = cursor.tokens[cursor.at + 1].kind
        if operator in _RELATIONS and not negated and scope.symbols is NO_SCOPE.symbols:
            comparison = _cached_comparison(token.name, operator, cursor.tokens[cursor.at + 2].text)
            if comparison is not None:
                cursor.at += 3
                return comparison, False

        ref = parse_field(cursor, scope)
        operator = cursor.tokens[cursor.at].kind
        if operator not in _RELATIONS:
            return _parse_bare_field(cursor, ref, negated), True
        cursor.at += 1
        return make_comparison(ref, operator, parse_constants(cursor, scope), negated), False

    if token.kind == "(":
        if depth >= MAX_DEPTH:
            raise LogicalError("Parentheses nested too deeply.")
        cursor.at += 1
        inner = _parse_terms(cursor, scope, negated, depth + 1)
        cursor.expect(")")
        return inner, True
    return _parse_from_constant(cursor, scope, negated)


def _parse_factor(cursor: Cursor, scope: Scope, negated: bool, depth: int) -> Expression:
    """Parse a primary with an optional `!`."""
    if cursor.tokens[cursor.at].kind != "!":
        expression, _ = _parse_primary(cursor, scope, negated, depth)
        return expression
    cursor.at += 1
    expression, atomic = _parse_primary(cursor, scope, not negated, depth)
    if not atomic:
        raise LogicalError("Missing parentheses around operand of !.")
    return expression


def _parse_terms(cursor: Cursor, scope: Scope, negated: bool, depth: int) -> Expression:
    """Parse factors joined by && or by ||, but not by both."""
    first = _parse_factor(cursor, scope, negated, depth)
    joint = cursor.tokens[cursor.at].kind
    if joint not in ("&&", "||"):
        return first
    parts = [first]
    while cursor.match(joint):
        parts.append(_parse_factor(cursor, scope, negated, depth))
    if cursor.kind in ("&&", "||"):
        raise LogicalError("&& and || must be parenthesized when used together.")
    is_conjunction = (joint == "&&") != negated
    return conjoin(parts) if is_conjunction else disjoin(parts)


def parse_expression(cursor: Cursor, scope: Scope) -> Expression:
    """Parse the expression at the cursor."""
    return _parse_terms(cursor, scope, False, 0)


NO_SCOPE = Scope()


def parse(text: str, scope: Scope = NO_SCOPE) -> Expression:
    """Parse a whole text. Raises LogicalError with the message for the user."""
    cursor = Cursor(text)
    expression = parse_expression(cursor, scope)
    if cursor.kind:
        raise cursor.error("expecting end of input")
    return expression
