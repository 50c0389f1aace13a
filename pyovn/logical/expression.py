"""The expression of a match: comparisons joined by && and ||.

Negation is applied to the comparisons, so there is no `not`.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from pyovn.core.value import Value
from pyovn.logical.lexer import quote
from pyovn.logical.symbols import Symbol


class Compare(NamedTuple):
    """A comparison of a symbol, or some of its bits, with a constant.

    `mask` selects the bits that are compared. They must be contiguous for ordering operators such as `<`. A string has
    mask 0.
    """

    symbol: Symbol
    operator: str
    value: int | str
    mask: int


class And(Value, frozen=True):
    """All parts match; none of them is an `And`."""

    parts: tuple[Expression, ...]


class Or(Value, frozen=True):
    """At least one part matches; none of them is an `Or`."""

    parts: tuple[Expression, ...]


class Truth(Value, frozen=True):
    """The constant match `1` (true) or `0` (false)."""

    value: bool


class Resident(Value, frozen=True):
    """Whether a port is bound to this chassis (`is_chassis_resident`)."""

    port: str
    negated: bool = False


type Expression = Compare | And | Or | Truth | Resident

JOINTS = (And, Or)
"""The expression classes that have subexpressions, for `isinstance`."""

TRUE = Truth(True)
FALSE = Truth(False)

OPPOSITE = {"==": "!=", "!=": "==", "<": ">=", ">=": "<", ">": "<=", "<=": ">"}
"""The negation of each relational operator."""

MIRRORED = {"==": "==", "!=": "!=", "<": ">", ">": "<", "<=": ">=", ">=": "<="}
"""The equivalent of each relational operator when its operands are swapped."""


def conjoin(parts: Iterable[Expression]) -> Expression:
    """The conjunction of the parts, with nested conjunctions flattened."""
    flat: list[Expression] = []
    for part in parts:
        if type(part) is And:
            flat += part.parts
        else:
            flat.append(part)
    if len(flat) == 1:
        return flat[0]
    return And(tuple(flat)) if flat else TRUE


def disjoin(parts: Iterable[Expression]) -> Expression:
    """The disjunction of the parts, with nested disjunctions flattened."""
    flat: list[Expression] = []
    for part in parts:
        if type(part) is Or:
            flat += part.parts
        else:
            flat.append(part)
    if len(flat) == 1:
        return flat[0]
    return Or(tuple(flat)) if flat else FALSE


def negate(expression: Expression) -> Expression:
    """Negate an expression by De Morgan's laws, so that only its comparisons are negated."""
    if isinstance(expression, Compare):
        return expression._replace(operator=OPPOSITE[expression.operator])
    if isinstance(expression, And):
        return disjoin(negate(part) for part in expression.parts)
    if isinstance(expression, Or):
        return conjoin(negate(part) for part in expression.parts)
    if isinstance(expression, Resident):
        return Resident(expression.port, not expression.negated)
    return Truth(not expression.value)


def _hex(value: int) -> str:
    return hex(value) if value else "0"


def _format_compare(compare: Compare) -> str:
    symbol, operator, value, mask = compare
    if isinstance(value, str):
        return f"{symbol.name} {operator} {quote(value)}"
    offset = (mask & -mask).bit_length() - 1
    bits = mask.bit_length() - offset
    if not mask or mask >> offset != (1 << bits) - 1:
        return f"{symbol.name} {operator} {_hex(value)}/{_hex(mask)}"
    name = symbol.name
    if bits < symbol.bits:
        name += f"[{offset}]" if bits == 1 else f"[{offset}..{offset + bits - 1}]"
    if bits == 1 and operator in ("==", "!="):
        return name if (value != 0) == (operator == "==") else f"!{name}"
    return f"{name} {operator} {_hex(value >> offset)}"


def format_expression(expression: Expression) -> str:
    """The expression as text, as OVN prints it."""
    if isinstance(expression, Compare):
        return _format_compare(expression)
    if isinstance(expression, And | Or):
        joint = " && " if isinstance(expression, And) else " || "
        return joint.join(
            f"({format_expression(part)})" if isinstance(part, And | Or) else format_expression(part)
            for part in expression.parts
        )
    if isinstance(expression, Resident):
        sign = "!" if expression.negated else ""
        return f"{sign}is_chassis_resident({quote(expression.port)})"
    return "1" if expression.value else "0"
